# Sourced by .ci/run: the records of what has passed in the full run, and the inputs for which they count.
#
# A record's folder is named after all inputs except the texts of the pages (see pages.py). The record itself has the checksums of the
# pages that can affect its result. These are all pages, unless its command has listed fewer in $scratch/pages-read.
# shellcheck shell=bash disable=SC2154

# Lists the pages that the command opens.
watching_pages() {
    if [ "$mode" = --full ]; then python3 .ci/pages.py "$scratch" watch "$@"; else "$@"; fi
}

# Only for commands whose files `pages.py check` searches.
ignoring_pages() {
    "$@"
    : >"$scratch/pages-read"
}

# The checksums of the files below those of these folders that exist. The run itself makes $released from other inputs.
sums_below() {
    local folder
    for folder in "$@"; do
        [[ $folder == "$PWD/$released" || ! -d $folder ]] || find -L "$folder" -name __pycache__ -prune -o -type f -exec sha256sum {} +
    done | LC_ALL=C sort
}

# The inputs of all parts. A run with fewer seeds, for example, must not count for a run with all of them.
read_inputs() {
    python3 .ci/pages.py "$scratch" list >"$scratch/pages"
    xargs -d '\n' sha256sum <"$scratch/pages" >"$scratch/page-sums"
    {
        tree_files | grep -vxFf "$scratch/pages" | digest
        tree_files | xargs -d '\n' stat --format '%A %N' | cut -c 1,4,11-
        # DRYDOCK_TEST_STACK follows the commit's id, and the part `stacks` applies every stack anyway.
        env | grep -E '^(DRYDOCK_TEST_|PROPTEST_|SEEDS?=)' | grep -v ^DRYDOCK_TEST_STACK= | LC_ALL=C sort
        sums_below "$DRYDOCK_TEST_STACKS" "$DRYDOCK_TEST_RELEASED" "$built_releases"
    } >"$scratch/inputs"
}

own_inputs() {
    case $1 in
    # It installs the last commit, which may differ from the tree. Without a commit, the part fails.
    source) git -C "$checkout" ls-tree -r HEAD | awk -F '\t' 'NR == FNR { page[$0]; next } !($2 in page)' "$scratch/pages" - || true ;;
    samples) sums_below "$DRYDOCK_TEST_DEFINITIONS" "$DRYDOCK_TEST_SAMPLES" ;;
    esac
}

choose_records() {
    records=$PWD/target/parts/$({ cat "$scratch/inputs" && own_inputs "$1"; } | sha256sum | cut -c 1-16)
    mkdir -p "$records"
}

# run_and_record FILE COMMAND…: only a command that has passed leaves the file, and its tests' counts beside it.
run_and_record() {
    local earlier read=$scratch/pages-read
    earlier=$(wc -l <"$scratch/counts")
    rm -f "$read"
    "${@:2}"
    [ -e "$read" ] || cp "$scratch/pages" "$read"
    tail -n "+$((earlier + 1))" "$scratch/counts" >"$1.counts"
    # A line of sha256sum has the name from this column on.
    awk -v list="$read" 'BEGIN { while ((getline page <list) > 0) read[page] } substr($0, 67) in read' "$scratch/page-sums" >"$1.new"
    mv "$1.new" "$1"
}

# unless_recorded NAME COMMAND…
unless_recorded() {
    local record=$records/$1 changed
    if [ -e "$record" ]; then
        changed=$(LC_ALL=C comm -23 <(LC_ALL=C sort "$record") <(LC_ALL=C sort "$scratch/page-sums") | cut -c 67- | paste -sd ' ')
        if [ -z "$changed" ]; then
            echo "$1 has already passed with these inputs. To repeat it, delete $record."
            cat "$record.counts" >>"$scratch/counts"
            return
        fi
        printf '\n%s is repeated for the changes of %s.\n' "$1" "$changed"
    fi
    attempt "$1" run_and_record "$record" "${@:2}"
}
