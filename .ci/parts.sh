# Sourced by .ci/run: the parts of the full run. selection.py assigns each test to one of them.
# shellcheck shell=bash disable=SC2154

all_parts=(lints macos packages quick simulation processes clients docker machines data releases terraform stacks opentofu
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
    sdk) cargo test --workspace --all-features --locked --test sdk 2>&1 | record_tests ;;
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

# run_parts [PART…]: goes on after a part that fails.
run_parts() {
    local part records
    records=$PWD/target/parts/$(tree_files | digest)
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
