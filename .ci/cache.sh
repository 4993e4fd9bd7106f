# Sourced by .ci/run: copies the checkout into the build cache, and continues there under a lock.
#
# Cargo decides by paths and modification times what to rebuild, and a fresh clone has new ones. The copy always has the same path,
# and only files whose content differs get a new time.
# shellcheck shell=bash

# Cargo never removes outdated files, so a target folder of more than this many GiB is deleted.
target_max_gib=40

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
    if [ -d target ] && [ "$(du -s --block-size=1G target | cut -f1)" -gt "$target_max_gib" ]; then
        echo "The cache's target folder has grown past $target_max_gib GiB, and is deleted."
        rm -rf --one-file-system target
    fi
    echo "Building in $PWD"
}
