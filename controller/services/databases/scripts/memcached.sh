# Memcached. Its image has no client.
# shellcheck shell=sh

serve() {
    if [ -n "${TLS_PEM:-}" ]; then
        printf '%s' "$TLS_PEM" >/tmp/tls.pem
        set -- "$@" --enable-ssl -o ssl_chain_cert=/tmp/tls.pem,ssl_key=/tmp/tls.pem
    fi
    exec docker-entrypoint.sh memcached -u memcache -p "$PORT" "$@"
}

answers() { grep "00000000:$(printf %04X "$PORT") 00000000:0000 0A" /proc/net/tcp; }

"$@"
