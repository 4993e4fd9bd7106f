# MySQL and MariaDB, in images that obey the official images' variables. The account root@localhost works only through the socket.
# shellcheck shell=sh
socket=--socket=/volume/run/mysqld.sock
if command -v mariadbd >/dev/null; then
    server=mariadbd client=mariadb dumper=mariadb-dump
else
    server=mysqld client=mysql dumper="mysqldump --set-gtid-purged=OFF"
fi

serve() {
    open_volume mysql
    export MYSQL_ALLOW_EMPTY_PASSWORD=yes MYSQL_ROOT_HOST=localhost
    exec docker-entrypoint.sh $server "$@" --datadir=/volume/data --port="$PORT" $socket --skip-name-resolve \
        --ssl-cert=/tmp/tls.pem --ssl-key=/tmp/tls.pem
}

sql() { $client $socket -uroot --batch --skip-column-names --binary-mode; }

# The server that runs during initialization doesn't listen on TCP.
answers() { [ "$(echo 'SELECT @@skip_networking + 0' | sql)" = 0 ]; }

# account CREATE|ALTER. The client has no variables, so the password is escaped here. Names have only letters, digits and underscores.
account() {
    printf "SET sql_mode = ''; %s USER '%s'@'%%' IDENTIFIED BY '%s';\n" "$1" "$MASTER_USER" "$(printenv PASSWORD | sed "s/[\\\\']/&&/g")"
}

initialize() {
    if [ -d /source ]; then
        sql </source/dump.sql
    else
        {
            account CREATE
            echo "GRANT ALL ON *.* TO '$MASTER_USER'@'%' WITH GRANT OPTION;"
            [ -z "$DATABASE" ] || echo "CREATE DATABASE IF NOT EXISTS \`$DATABASE\`;"
        } | sql
    fi
    : >"$marker"
    sync "$marker" /volume/data
}

set_password() { account ALTER | sql; }

dump_all() { dump --all-databases "$@"; }

dump() {
    [ $# -gt 0 ] || set -- "${DATABASE:---all-databases}"
    $dumper $socket -uroot --single-transaction --routines --events "$@"
}

connect() { exec $client $socket -uroot ${DATABASE:+--database="$DATABASE"} "$@"; }

"$@"
