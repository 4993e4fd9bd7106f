"""Earlier releases come from the repository's history."""

import lzma

import pytest
from conftest import CI

ASSEMBLE = "PATH=$PWD/bin:$PATH tests/released/assemble . ../shared"


@pytest.fixture
def release(tree):
    """Make a release whose `build` copies its source, and return its place in the assembled folder."""
    tree.write("main.rs", "old\n")
    tree.write("service/proto/api.proto", "old\n")
    commit = tree.commit()
    tree.write("main.rs", "new\n")
    tree.write(f"tests/released/{commit}/data.tar.xz")
    tree.write("tests/released/assemble", (CI.parent / "tests/released/assemble").read_text()).chmod(0o755)
    tree.write("bin/rustup", "#!/bin/sh\n").chmod(0o755)
    tree.write("bin/cargo", "#!/bin/sh\nmkdir -p target/debug && cp main.rs target/debug/drydock\n").chmod(0o755)
    return tree.root / "target/released" / commit


def test_a_release_is_built_once(tree, release):
    assert "Building" in tree.run(ASSEMBLE)
    assert tree.run(ASSEMBLE) == ""
    assert lzma.decompress((release / "drydock.xz").read_bytes()) == b"old\n"
    assert (release / "proto/service/proto/api.proto").read_text() == "old\n"


def test_a_given_program_is_used(tree, release):
    tree.write(f"../shared/{release.name}/drydock.xz", "given\n")
    assert tree.run(ASSEMBLE) == ""
    assert (release / "drydock.xz").read_text() == "given\n"


def test_a_failed_build_leaves_no_program(tree, release):
    tree.write("bin/cargo", "#!/bin/sh\nexit 101\n")
    tree.run(ASSEMBLE, status=101)
    assert not (release / "drydock.xz").exists()


def test_a_clone_without_the_commit_is_refused(tree, release):
    release.parents[2].joinpath("tests/released", release.name).rename(tree.root / "tests/released/0000000")
    assert "whole history" in tree.run(ASSEMBLE, status=1)
