#!/usr/bin/env bash
# Stands in for the entry points of the official images, as far as their manuals describe the variables that Drydock sets.
set -euo pipefail
shopt -s nullglob

if [ "$(id -u)" = 0 ]; then
    declare -A users=([postgres]=postgres [mariadbd]=mysql [mysqld]=mysql [redis-server]=redis [valkey-server]=valkey [memcached]=memcache)
    exec setpriv --reuid "${users[$1]}" --regid "$(id -g "${users[$1]}")" --clear-groups "$0" "$@"
fi

run_hooks() {
    # shellcheck disable=SC1090
    for hook in /docker-entrypoint-initdb.d/*.sh; do . "$hook"; done
}

if [ "$1" = postgres ] && [ ! -e "$PGDATA/PG_VERSION" ]; then
    initdb --username "$POSTGRES_USER" --pwfile <(echo "$POSTGRES_PASSWORD")
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
    arguments=("${@:2}" -c listen_addresses=)
    pg_ctl start --options "${arguments[*]@Q}"
    run_hooks
    pg_ctl stop
elif [ "$1" = mariadbd ] || [ "$1" = mysqld ]; then
    for argument; do
        case $argument in
        --datadir=*) data=${argument#*=} ;;
        --socket=*) socket=$argument ;;
        esac
    done
    if [ ! -d "$data/mysql" ]; then
        : "${MYSQL_ALLOW_EMPTY_PASSWORD:?}"
        if [ "$1" = mariadbd ]; then
            mariadb-install-db --auth-root-authentication-method=normal --skip-test-db "${@:2}"
            admin=(mariadb-admin --skip-ssl)
        else
            "$@" --initialize-insecure
            admin=(mysqladmin)
        fi
        "$@" --skip-networking &
        until "${admin[@]}" "$socket" -uroot ping >/dev/null 2>&1; do
            kill -0 $!
            sleep 0.1
        done
        run_hooks
        "${admin[@]}" "$socket" -uroot shutdown
        wait
    fi
fi
exec "$@"
