# Sourced by .ci/run: copies the checkout into the build cache, and continues there under a lock.
#
# Cargo decides by paths and modification times what to rebuild, and a fresh clone has new ones. The copy always has the same path,
# and only files whose content differs get a new time.
# shellcheck shell=bash

# Cargo never removes outdated builds, so the least recently used ones beyond this many MiB are deleted. Tools don't count.
builds_max_mib=$((30 * 1024))

# builds_in PROFILE: prints times of use, each with a folder that can be deleted alone. That is an incremental state, or a unit's
# artifacts together with its fingerprint, which Cargo reads whenever it needs the unit.
builds_in() {
    find "$1/build" -mindepth 2 -maxdepth 2 -printf '%T@ %p\n'
    find "$1/build" -mindepth 4 -maxdepth 4 -path '*/fingerprint/*' -printf '%A@ %h\n' | sed 's|/fingerprint$||'
    [ ! -d "$1/incremental" ] || find "$1/incremental" -mindepth 1 -maxdepth 1 -printf '%T@ %p\n'
}

drop_old_builds() {
    local profiles profile
    mapfile -t profiles < <(find target -maxdepth 4 -name .cargo-build-lock -printf '%h\n')
    [ ${#profiles[@]} != 0 ] || return 0
    # du counts a folder that is listed twice, or a file with several links, only at its first place, which is its latest use.
    for profile in "${profiles[@]}"; do builds_in "$profile"; done | LC_ALL=C sort -rn | cut -d ' ' -f 2- | tr '\n' '\0' |
        du --summarize --block-size=1K --files0-from=- | awk -F '\t' -v max=$((builds_max_mib * 1024)) '(kib += $1) > max { print $2 }' |
        xargs --no-run-if-empty -d '\n' rm -rf --one-file-system
    # Linux records a file's access only once a day, unless the file has changed since. This counts as a change, but not for Cargo.
    find "${profiles[@]/%//build}" -mindepth 4 -maxdepth 4 -path '*/fingerprint/*' -exec chmod u+r {} +
}

# Changes to the copy, unless there can be no cache. The lock is file descriptor 8, and lasts as long as the run.
enter_cache() {
    local cache
    cache=$(realpath -m "${XDG_CACHE_HOME:-${HOME:-}/.cache}/drydock-ci")
    need_package rsync rsync || true
    if ! { command -v rsync && command -v flock && mkdir -p "$cache" && touch "$cache/lock"; } >/dev/null; then
        echo "Building in the checkout: the cache needs rsync, flock and permission to write to $cache"
        return
    fi
    exec 8>"$cache/lock"
    flock --nonblock 8 || { echo "Waiting for another run that uses $cache" && flock 8; }
    # The cache keeps the settings for editing once it has them, because a fresh clone would otherwise rebuild every crate.
    # The last pattern is for a cache that lies inside the checkout.
    rsync --recursive --links --perms --checksum --delete --force --exclude=/target --exclude=/.git --exclude=/drydock-data \
        --filter='P /.cargo/config.toml' --filter='-p __pycache__' --exclude="${cache#"$(pwd -P)"}" ./ "$cache/tree/"
    cd "$cache/tree" || exit
    # Interrupted runs leave the folders of their tests behind.
    rm -rf --one-file-system target/tmp
    [ ! -d target ] || drop_old_builds
    echo "Building in $PWD"
}
