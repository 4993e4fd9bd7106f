#!/usr/bin/env bash
# Copies the checkout into the build cache, and continues .ci/run there under a lock.
#
# Cargo decides by paths and modification times what to rebuild, and a fresh clone has new ones. The copy always has the same path,
# and only files whose content differs get a new time.
set -euo pipefail
source .ci/tools.sh

# Cargo never removes outdated files, so a target folder of more than this many GiB is deleted.
size_max_gib=15

cache=${XDG_CACHE_HOME:-${HOME:-}/.cache}/drydock-ci

if [ "${1:-}" = --locked ]; then
    shift
    rsync --recursive --links --perms --checksum --delete \
        --exclude=/target --exclude=/.git --exclude=/drydock-data --exclude=__pycache__ ./ "$cache/tree/"
    cd "$cache/tree"
    # Interrupted runs leave the folders of their tests behind.
    rm -rf --one-file-system target/tmp
    if [ -d target ] && [ "$(du -s --block-size=1G target | cut -f1)" -gt "$size_max_gib" ]; then
        echo "The cache has grown past $size_max_gib GiB, and is deleted."
        rm -rf --one-file-system target
    fi
    echo "Building in $PWD"
    exec bash .ci/run "$@"
fi

export DRYDOCK_CI_CHECKOUT=$PWD
need_package rsync rsync || true
if command -v rsync >/dev/null && command -v flock >/dev/null && mkdir -p "$cache" && touch "$cache/lock"; then
    flock --nonblock "$cache/lock" true || echo "Waiting for another run that uses $cache"
    # With --close, a process that a test leaves behind doesn't keep the lock.
    exec flock --close "$cache/lock" bash .ci/cache.sh --locked "$@"
fi
echo "Building in the checkout: the cache needs rsync, flock and permission to write to $cache"
exec bash .ci/run "$@"
