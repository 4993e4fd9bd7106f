# Valkey and Redis. ENGINE is the start of their programs' names.
# shellcheck shell=sh
[ -z "${PASSWORD:-}" ] || export REDISCLI_AUTH="$PASSWORD"

serve() {
    if [ -n "${TLS_PEM:-}" ]; then
        printf '%s' "$TLS_PEM" >/tmp/tls.pem
        set -- "$@" --port 0 --tls-port "$PORT" --tls-auth-clients no --tls-cluster yes \
            --tls-cert-file /tmp/tls.pem --tls-key-file /tmp/tls.pem --tls-ca-cert-file /tmp/tls.pem
    fi
    [ -z "${PASSWORD:-}" ] || set -- "$@" --requirepass "$PASSWORD"
    if $CLUSTER_MODE; then set -- "$@" --cluster-enabled yes --cluster-announce-ip "$(hostname -i)"; fi
    exec docker-entrypoint.sh "$ENGINE-server" --port "$PORT" --protected-mode no --save '' "$@"
}

connect() { "$ENGINE-cli" -p "$PORT" ${TLS_PEM:+--tls --insecure} "$@"; }

answers() {
    reply=$(connect ping)
    echo "$reply"
    [ "$reply" = PONG ] || return
    $CLUSTER_MODE || return 0
    # shellcheck disable=SC2046
    case $(connect cluster info) in
    *cluster_state:ok*) return 0 ;;
    *cluster_slots_assigned:0*) connect cluster addslots $(seq 0 16383) ;;
    esac
    return 1
}

"$@"
