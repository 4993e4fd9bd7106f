# Sourced: reads the version and the repository from the workspace's manifest, without Cargo.
# shellcheck shell=bash disable=SC2034

tree=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
setting() { sed -n "/^\[workspace.package\]/,/^\[workspace.dep/s/^$1 = \"\(.*\)\"\$/\1/p" "$tree/Cargo.toml"; }
version=$(setting version)
repository=$(setting repository)

# Whether an owner has replaced the placeholder.
is_published() { [[ $repository == https://github.com/* ]]; }

fail() {
    echo "error: $*" >&2
    exit 2
}
