# Sourced by .ci/run: the parts of the full run. selection.py assigns each test to one of them.
# shellcheck shell=bash disable=SC2154

all_parts=(lints macos packages guest source quick simulation processes clients docker machines data releases terraform stacks opentofu
    cdk manual sdk current-engine current-machines current-data samples)

is_part() { [[ $1 != *" "* && " ${all_parts[*]} " == *" $1 "* ]]; }

installed_packages() {
    build_tests
    first_command
    packages
    plugin
}

sdk() { watching_pages cargo test --workspace --all-features --locked --test sdk -- --include-ignored 2>&1 | record_tests; }

# Tests that read pages have records of their own, so that an edit of a page doesn't repeat the rest of the part.
tests_of_part() {
    local shares share
    [ -e "$scratch/catalog.json" ] || attempt "build for $1" build_tests
    [ -e "$scratch/catalog.json" ] || return 0
    shares=$(python3 .ci/selection.py "$scratch" shares --part "$1")
    for share in $shares; do
        unless_recorded "$share" run_selection --part "$1" --share "$share"
    done
}

run_part() {
    case $1 in
    lints) unless_recorded lints all_lints ;;
    macos) unless_recorded macos .ci/macos --quiet ;;
    packages)
        unless_recorded packages ignoring_pages installed_packages
        unless_recorded packages:manual packaged_manual
        ;;
    guest) unless_recorded guest ignoring_pages guest ;;
    source) unless_recorded source ignoring_pages from_source ;;
    sdk) unless_recorded sdk sdk ;;
    *) tests_of_part "$1" ;;
    esac
}

# run_parts [PART…]: goes on after a part that fails.
run_parts() {
    local part
    [ $# != 0 ] || set -- "${all_parts[@]}"
    read_inputs
    for part in "$@"; do
        choose_records "$part"
        run_part "$part"
    done
}
