# The steps that all databases share. The volume holds the data, and the socket by which chores reach the server.
# shellcheck shell=sh

# An engine's `initialize` creates this file last.
marker=/volume/data/drydock-initialized

# open_volume USER: prepares the volume for an engine that runs as this user.
open_volume() {
    if [ ! -e $marker ] && { $DRYDOCK_INITIALIZED || { [ -d /source ] && [ ! -e /source/dump.sql ]; }; }; then
        echo "The volume has lost its data. Drydock doesn't replace it with an empty database." >&2
        exit 66
    fi
    # A task that was only declared stopped may still run. Only MySQL's image may lack flock, and InnoDB has a lock of its own.
    exec 9>/volume/lock
    if command -v flock >/dev/null; then flock 9; fi
    [ -e $marker ] || rm -rf /volume/data
    # The engine gets the ids of the agent's user, who can then copy and remove the files.
    owner=$(stat -c %u:%g /volume)
    [ "${owner%:*}" = 0 ] || sed -i "s/^$1:x:[0-9]*:[0-9]*:/$1:x:$owner:/" /etc/passwd
    rm -rf /volume/run
    mkdir -p /volume/run /volume/data /docker-entrypoint-initdb.d
    printf '%s' "$TLS_PEM" >/tmp/tls.pem
    chmod 600 /tmp/tls.pem
    chmod 755 /volume
    chown "$1" /volume/run /volume/data /tmp/tls.pem
    # shellcheck disable=SC2016
    echo 'sh -c "$DRYDOCK_SCRIPT" drydock initialize' >/docker-entrypoint-initdb.d/0-drydock.sh
}

# omit SETTING REASON: reports a setting that RDS accepts, and that would keep this image's server from starting.
omit() { printf 'Drydock: warning: the server runs without %s, because %s.\n' "$1" "$2" >&2; }

snapshot() {
    dump_all >/target/partial.sql
    chmod 755 /target
    sync /target/partial.sql
    mv /target/partial.sql /target/dump.sql
    sync /target
}
