"""Which builds a full cache drops."""

import os

MIB = "x" * 2**20


def drop(tree, max_mib):
    tree.run(f'source "$CI_SCRIPTS/cache.sh" && builds_max_mib={max_mib} && drop_old_builds')


def test_the_least_recently_used_builds_go_first(tree):
    def unit(profile, name, built, used):
        tree.write(f"target/{profile}/.cargo-build-lock")
        folder = tree.write(f"target/{profile}/build/crate/{name}/out/lib.rlib", MIB).parents[1]
        os.utime(tree.write(folder / "fingerprint/lib-crate"), (used, built))
        os.utime(folder, (built, built))
        return folder

    state = tree.write("target/debug/incremental/crate-1/session/cache", MIB).parents[1]
    os.utime(state, (3000, 3000))
    builds = [unit("debug", "early", 1000, 5000), unit("macos/triple/debug", "other", 4000, 4000), state]
    builds.append(unit("debug", "late", 2000, 2000))
    others = [tree.write("target/tool/build/crate/1/out/large", MIB * 9), tree.write("target/parts/1/quick")]
    for kept in [4, 3, 2, 1]:
        drop(tree, kept + 1)
        assert [build.exists() for build in builds] == [place < kept for place in range(4)]
    assert all(file.exists() for file in others)


def test_a_cache_without_builds_is_left_alone(tree):
    tool = tree.write("target/tool/program")
    drop(tree, 0)
    assert tool.exists()
