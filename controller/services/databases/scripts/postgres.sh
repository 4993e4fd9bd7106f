# PostgreSQL, in an image that obeys the official image's variables. The superuser rdsadmin is used only through the socket.
# shellcheck shell=sh
export PGPORT="$PORT" PGDATA=/volume/data

serve() {
    open_volume postgres
    # The image demands a password.
    POSTGRES_PASSWORD=$(cat /proc/sys/kernel/random/uuid)
    export POSTGRES_USER=rdsadmin POSTGRES_PASSWORD POSTGRES_DB=postgres
    exec docker-entrypoint.sh postgres "$@" -c unix_socket_directories=/var/run/postgresql,/volume/run \
        -c ssl=on -c ssl_cert_file=/tmp/tls.pem -c ssl_key_file=/tmp/tls.pem
}

# The server that runs during initialization doesn't listen on TCP.
answers() { pg_isready -h 127.0.0.1 -U rdsadmin -d postgres; }

sql() { psql -Xq -v ON_ERROR_STOP=1 -h /volume/run -U rdsadmin -d postgres -v user="$MASTER_USER" -v database="$DATABASE"; }

initialize() {
    if [ -d /source ]; then
        # The pipe would hide a failure of sed, so psql gets an invalid statement instead.
        { sed '1,/^\\connect/{/^CREATE ROLE rdsadmin;$/d;}' /source/dump.sql || echo 'the dump is unreadable;'; } | sql >/dev/null
    else
        sql <<'SQL'
SET log_statement = none;
\set password `printenv PASSWORD`
CREATE ROLE rds_superuser;
CREATE ROLE rds_iam;
CREATE ROLE :"user" LOGIN SUPERUSER PASSWORD :'password' IN ROLE rds_superuser;
SELECT format('CREATE DATABASE %I OWNER %I', :'database', :'user') WHERE :'database' NOT IN ('', 'postgres') \gexec
SQL
    fi
    : >"$marker"
    sync "$marker" /volume/data
}

set_password() {
    sql <<'SQL'
SET default_transaction_read_only = off;
SET log_statement = none;
\set password `printenv PASSWORD`
ALTER ROLE :"user" PASSWORD :'password';
SQL
}

dump_all() { pg_dumpall -h /volume/run -U rdsadmin "$@"; }

dump() { PGDATABASE=${DATABASE:-postgres} exec pg_dump -h /volume/run -U "$MASTER_USER" "$@"; }

connect() { PGDATABASE=${DATABASE:-postgres} exec psql -h /volume/run -U "$MASTER_USER" "$@"; }

"$@"
