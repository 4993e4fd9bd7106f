# PostgreSQL, in an image that obeys the official image's variables. The superuser rdsadmin is used only through the socket.
# shellcheck shell=sh
export PGPORT="$PORT" PGDATA=/volume/data

serve() {
    open_volume postgres
    # The image demands a password.
    POSTGRES_PASSWORD=$(cat /proc/sys/kernel/random/uuid)
    export POSTGRES_USER=rdsadmin POSTGRES_PASSWORD POSTGRES_DB=postgres
    requires_tls=false
    for setting; do
        shift
        [ "$setting" != -c ] || continue
        translate
        [ -z "$setting" ] || set -- "$@" -c "$setting"
    done
    if $requires_tls; then
        printf '%s\n' 'local all all trust' 'hostssl all all all md5' >/tmp/hba.conf
        set -- "$@" -c hba_file=/tmp/hba.conf
    fi
    # RDS preloads this library unless a parameter, which comes later, has another list.
    set -- -c "shared_preload_libraries=$(installed pg_stat_statements)" "$@"
    exec docker-entrypoint.sh postgres "$@" -c unix_socket_directories=/var/run/postgresql,/volume/run \
        -c ssl=on -c ssl_cert_file=/tmp/tls.pem -c ssl_key_file=/tmp/tls.pem
}

# Rewrites $setting, which is NAME=VALUE as RDS accepts it, for the image's server. The setting becomes empty if it is omitted.
translate() {
    value=${setting#*=}
    reason=
    case $setting in
    *_preload_libraries=*) setting=${setting%%=*}=$(installed "$value") ;;
    rds.force_ssl=*) if is_on "$value"; then requires_tls=true; else requires_tls=false; fi ;;
    rds.logical_replication=*) if is_on "$value"; then setting=wal_level=logical; else setting=wal_level=replica; fi ;;
    huge_pages=*) if is_on "$value"; then setting=huge_pages=try; fi ;;
    lc_*) [ -z "$(env LC_ALL="$value" locale 2>&1 >/dev/null)" ] || reason="the image lacks this locale" ;;
    *[Tt]ime[Zz]one=*/*) [ -n "$(find /usr/share/zoneinfo/ -ipath "*/$value")" ] || reason="the image lacks this zone" ;;
    ansi_*) reason="only Aurora has this parameter" ;;
    *=/rdsdb*) reason="the folder exists only on RDS" ;;
    esac
    if [ -n "$reason" ]; then
        omit "$setting" "$reason"
        setting=
    fi
}

is_on() { printf '%s\n' "$1" | grep -Eqix '1|on|true|yes'; }

# installed LIST: prints the libraries of a comma-separated list that the image has.
installed() {
    folder=$(pg_config --pkglibdir)
    printf '%s\n' "$1" | tr -d "\"' " | tr , '\n' | grep . | while read -r library; do
        # shellcheck disable=SC2016
        file=${library#'$libdir/'}
        if (cd "$folder" && [ -e "${file%.so}.so" ]); then
            printf '%s\n' "$library"
        else
            omit "$library" "the image lacks this library"
        fi
    done | paste -sd , -
}

# The server that runs during initialization doesn't listen on TCP.
answers() { pg_isready -h 127.0.0.1 -U rdsadmin -d postgres; }

# The parameter group's defaults are meant for applications.
sql() {
    PGOPTIONS='-c default_transaction_read_only=off -c statement_timeout=0' \
        psql -Xq -v ON_ERROR_STOP=1 -h /volume/run -U rdsadmin -d postgres -v user="$MASTER_USER" -v database="$DATABASE"
}

# The dump empties the search path, which breaks constraints and indices whose functions use unqualified names. Rows stay untouched.
read_dump() {
    LC_ALL=C sed -e '1,/^\\connect/{/^CREATE ROLE rdsadmin;$/d;}' -e '/^COPY .* FROM stdin;$/,/^\\\.$/b' \
        -e "s/^\(SELECT pg_catalog.set_config('search_path', \)''/\1'public'/" /source/dump.sql
}

initialize() {
    if [ -d /source ]; then
        # The pipe would hide a failure of sed, so psql gets an invalid statement instead.
        { read_dump || echo 'the dump is unreadable;'; } | sql >/dev/null
    else
        sql <<'SQL'
SET log_statement = none;
\set password `printenv PASSWORD`
CREATE ROLE rds_superuser;
CREATE ROLE rds_iam;
SELECT format('CREATE ROLE %I', name) FROM unnest('{rds_ad,rds_password,rds_replication}'::text[]) name WHERE name <> :'user' \gexec
CREATE ROLE :"user" LOGIN SUPERUSER PASSWORD :'password' IN ROLE rds_superuser;
SELECT format('CREATE DATABASE %I OWNER %I', :'database', :'user') WHERE :'database' NOT IN ('', 'postgres') \gexec
SQL
    fi
    : >"$marker"
    sync "$marker" /volume/data
}

set_password() {
    sql <<'SQL'
SET log_statement = none;
\set password `printenv PASSWORD`
ALTER ROLE :"user" PASSWORD :'password';
SQL
}

dump_all() { pg_dumpall -h /volume/run -U rdsadmin "$@"; }

dump() { PGDATABASE=${DATABASE:-postgres} exec pg_dump -h /volume/run -U "$MASTER_USER" "$@"; }

connect() { PGDATABASE=${DATABASE:-postgres} exec psql -h /volume/run -U "$MASTER_USER" "$@"; }

"$@"
