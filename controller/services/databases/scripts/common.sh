# The start of every engine's script. The script's first argument names the function to run.
# shellcheck shell=sh
set -eu

# The health check. Docker runs it every second, so it waits by itself once the server has answered.
ready() {
    [ ! -e /tmp/was-ready ] || sleep 20
    tries=400
    until answers >/dev/null 2>&1; do
        [ $((tries -= 1)) -gt 0 ] || return 1
        sleep 0.05
    done
    : >/tmp/was-ready
}
