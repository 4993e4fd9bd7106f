# Sourced by .ci/run: the parts of the full run. selection.py assigns each test to one of them.
# shellcheck shell=bash disable=SC2154

all_parts=(lints macos packages guest source quick simulation processes clients docker machines data releases terraform stacks opentofu
    cdk manual sdk current-engine current-machines current-data)

is_part() { [[ $1 != *" "* && " ${all_parts[*]} " == *" $1 "* ]]; }

run_part() {
    case $1 in
    lints) all_lints ;;
    macos) .ci/macos --quiet ;;
    packages)
        build_tests
        first_command
        packages
        plugin
        ;;
    guest) guest ;;
    source) from_source ;;
    sdk) cargo test --workspace --all-features --locked --test sdk -- --include-ignored 2>&1 | record_tests ;;
    *)
        build_tests
        run_selection --part "$1"
        ;;
    esac
}

# run_and_record PART FILE: only a part that has passed leaves the file, which has its tests' counts.
run_and_record() {
    local earlier
    earlier=$(wc -l <"$scratch/counts")
    run_part "$1"
    tail -n "+$((earlier + 1))" "$scratch/counts" >"$2"
}

# Everything that decides what a part examines. A run with fewer seeds, for example, must not count for a run with all of them.
inputs_of_parts() {
    tree_files | digest
    tree_files | xargs -d '\n' stat --format '%A %N' | cut -c 1,4,11-
    # DRYDOCK_TEST_STACK follows the commit's id, and the part `stacks` applies every stack anyway.
    env | grep -E '^(DRYDOCK_TEST_|PROPTEST_|SEEDS?=)' | grep -v ^DRYDOCK_TEST_STACK= | LC_ALL=C sort
    find -H "$DRYDOCK_TEST_DEFINITIONS" "$DRYDOCK_TEST_STACKS" "$DRYDOCK_TEST_RELEASED" -type f -printf '%p %s\n' 2>/dev/null |
        LC_ALL=C sort || true
}

# run_parts [PART…]: goes on after a part that fails.
run_parts() {
    local part records
    records=$PWD/target/parts/$(inputs_of_parts | sha256sum | cut -c 1-16)
    mkdir -p "$records"
    [ $# != 0 ] || set -- "${all_parts[@]}"
    for part in "$@"; do
        if [ -e "$records/$part" ]; then
            echo "The part $part has already passed on this tree. To repeat it, delete $records/$part."
            cat "$records/$part" >>"$scratch/counts"
        else
            attempt "$part" run_and_record "$part" "$records/$part"
        fi
    done
}
