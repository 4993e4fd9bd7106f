# Sourced by .ci/run: runs its steps in the foreground or background, and reports their times and the tests' results.
# shellcheck shell=bash disable=SC2154

declare -A background=()
# Each line has the numbers of passed and failed tests of one run.
touch "$scratch/counts"
# Each line names a test that was left out.
touch "$scratch/unmet"
mkfifo "$scratch/first-test"
# Open at both ends, so that neither side blocks if the other side has ended.
exec 9<>"$scratch/first-test"

strictly() { (set -e && "$@"); }

# attempt NAME COMMAND…: runs the command in a subshell, and records its elapsed time and processor time, even if it fails.
# The command inherits neither the engines' lifeline nor the cache's lock, so a process that a test leaves behind keeps neither.
attempt() {
    local name=$1 status
    shift
    printf '\n=== %s (after %d s)\n' "$name" "$SECONDS"
    set +e
    (
        TIMEFORMAT="%R %U %S $name"
        { time strictly "$@" 2>&3 3>&- 7>&- 8>&-; } 3>&2 2>>"$scratch/steps"
    )
    status=$?
    set -e
    [ $status = 0 ] || echo "$name" >>"$scratch/failed"
}

# The same, but a failure ends the run. Call neither in a condition, where the shell would ignore the errors inside the command.
step() {
    attempt "$@"
    ! grep -qsxF "$1" "$scratch/failed"
}

# in_background NAME COMMAND…: starts the command with its output in a file.
in_background() {
    local name=$1
    shift
    "$@" </dev/null >"$scratch/$name.log" 2>&1 &
    background[$name]=$!
}

# await NAME: waits for that background command, and shows its output if it has failed.
await() {
    local status=0
    wait "${background[$1]}" || status=$?
    [ $status = 0 ] || cat "$scratch/$1.log"
    return $status
}

await_first_test() { read -r _ <&9; }

# Passes cargo's output on, and records the time of each test program, the output of failed tests and the sum of the results.
# A second call adds to these records.
record_tests() {
    local options=()
    # mawk otherwise waits for a full buffer, which can hide an hour's output after one long line.
    [[ $(realpath "$(command -v awk)") != *mawk ]] || options=(-W interactive)
    awk "${options[@]}" -v scratch="$scratch" '
        { print; fflush() }
        /^ +Running / {
            if (!programs++) { print "" >(scratch "/first-test"); close(scratch "/first-test") }
            program = $0
            sub(/-[0-9a-f]+\)$/, "", program)
            sub(/.*\//, "", program)
        }
        /^---- .* stdout ----$/ { in_failure = 1; lines_left = 25 }
        /^failures:$/ { in_failure = 0; lines_left = 0 }
        # The error that a test returns follows the logs of its processes, which must not crowd it out.
        in_failure && /^Error: |panicked at / { lines_left = 25 }
        lines_left && NF && $2 != "INFO" { lines_left--; print substr($0, 1, 400) >>(scratch "/failures") }
        /^test result: / {
            passed += $4; failed += $6
            printf "%6.0f s  %s\n", $NF, program >>(scratch "/programs")
        }
        END { print passed + 0, failed + 0 >>(scratch "/counts") }'
}

report() {
    if [ -s "$scratch/unmet" ]; then
        printf '\nThese tests were skipped, because their needs are unmet:\n'
        cat "$scratch/unmet"
    fi
    if [ -e "$scratch/costs" ]; then
        printf '\nThe costliest tests, in processor and elapsed seconds. %s has all that nextest has run.\n' "$PWD/target/test-costs.txt"
        sort -rn "$scratch/costs" | sed -n 1,8p
    fi
    if [ -e "$scratch/programs" ]; then
        printf '\nThe slowest test programs:\n'
        sort -rn "$scratch/programs" | sed -n 1,8p
    fi
    if [ -e "$scratch/failures" ]; then
        printf '\nFrom the output of the failed tests:\n'
        sed -n 1,150p "$scratch/failures"
    fi
    printf '\n%8s %10s  %s\n' elapsed processor step
    awk -v elapsed="$SECONDS" -v budget="$budget_minutes" '
        function clock(seconds) { return sprintf("%d:%02d", seconds / 60, seconds % 60) }
        {
            name = $0
            sub(/^[^ ]+ [^ ]+ [^ ]+ /, "", name)
            printf "%8s %10s  %s\n", clock($1), clock($2 + $3), name
            total += $2 + $3
            if (name ~ /README.s tests/) tests = ($2 + $3) / 60
        }
        END {
            printf "%8s %10s  total\n", clock(elapsed), clock(total)
            if (tests) {
                printf "\nThe tests without needs took %.1f processor minutes of a budget of %d.\n", tests, budget
                if (tests > budget) print "That is over budget: make tests cheaper, or mark the heaviest with #[ignore = \"full\"]."
            }
        }' "$scratch/steps"
}

descendants() {
    local child
    for child in $(pgrep --parent "$1"); do
        echo "$child"
        descendants "$child"
    done
}

# Ends whatever still runs, and prints the report. The last line is the tests' summary.
finish() {
    local status=$?
    set +e
    # shellcheck disable=SC2046
    kill $(descendants $$) 2>/dev/null
    stop_engines
    [ ! -e "$scratch/steps" ] || report
    echo
    if [ -e "$scratch/passed" ]; then
        echo "All steps passed."
    else
        echo "FAILED: $(paste -sd , "$scratch/failed" 2>/dev/null || echo "the run was interrupted")"
    fi
    awk -v unmet="$(wc -l <"$scratch/unmet")" '
        { passed += $1; failed += $2 }
        END { printf "%d passed, %d failed, %d skipped\n", passed, failed, unmet }' "$scratch/counts"
    rm -rf --one-file-system "$scratch"
    exit $status
}
