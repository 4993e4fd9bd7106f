# Sourced by .ci/run and run-test: the private Docker engines of a run, which let tests of containers run side by side.
#
# An engine starts when a test first needs it, and serves later tests too. It stops when nothing holds the pipe $ENGINES_LIFELINE open
# for writing, which also happens if the run is killed.
# shellcheck shell=bash disable=SC2154

# The run holds the pipe as file descriptor 7.
prepare_engines() {
    export ENGINES_LIFELINE=$scratch/lifeline
    mkfifo "$ENGINES_LIFELINE"
    exec 7<>"$ENGINES_LIFELINE"
}

is_answering() {
    nsenter --target "$(<"$1.pid")" --mount curl --silent --fail --max-time 60 --unix-socket /run/docker.sock localhost/_ping >/dev/null
}

# start_engine PATH: returns when the engine answers. PATH.pid then names a process in its namespaces.
start_engine() {
    local engine=$1 answer
    if [ -e "$engine.pid" ] && ! flock --nonblock "$engine.lock" true; then
        ! is_answering "$engine" || return 0
        # Otherwise one dead engine would fail all later tests of its slot.
        kill -KILL "$(<"$engine.pid")"
    fi
    # shellcheck disable=SC2016
    read -r answer < <(
        exec setsid flock "$engine.lock" "${BASH_SOURCE[0]%/*}/with-engine" ${ENGINE_PACKAGES:+--packages "$ENGINE_PACKAGES"} \
            sh -c 'echo "$ENGINE_PID"; exec cat >/dev/null' <"$ENGINES_LIFELINE" 2>"$engine.log"
    ) || { cat "$engine.log" >&2 && return 1; }
    echo "$answer" >"$engine.pid"
}

# load_images [COMMAND…]: gives an engine the images of databases and functions. The command enters the engine's namespaces.
load_images() {
    "$@" docker image inspect "$DRYDOCK_TEST_ENGINES"{,-mysql,-node} &>/dev/null || "$@" docker load --quiet --input "$TEST_IMAGES"
}

stop_engines() {
    local lock
    exec 7>&-
    for lock in "$scratch"/engines-*/*.lock; do
        [ ! -e "$lock" ] || flock --timeout 60 "$lock" true
    done
}
