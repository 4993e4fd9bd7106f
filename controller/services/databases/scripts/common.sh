# The start of every engine's script. The script's first argument names the function to run.
# shellcheck shell=sh
set -eu

# The health check. Docker runs it every second, so it waits by itself once the server has answered.
ready() {
    [ ! -e /tmp/was-ready ] || sleep 20
    started=$(date +%s)
    until output=$(answers 2>&1); do
        waited=$(($(date +%s) - started))
        if [ $waited -ge 20 ]; then
            echo "${output:-the server does not listen on its port}"
            return 1
        fi
        # Only the start of the wait is polled quickly, because each attempt opens a connection.
        if [ $waited -lt 10 ]; then sleep 0.05; else sleep 0.5; fi
    done
    # A restored server no longer needs its downloaded dump.
    rm -f /volume/source/dump.sql
    : >/tmp/was-ready
}
