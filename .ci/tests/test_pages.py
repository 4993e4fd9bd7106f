"""The guard against uses of pages that the full run can't watch."""

import pytest

CHECK = 'find . -type f -printf "%P\\n" >../files && python3 "$CI_SCRIPTS/pages.py" .. check'
PACKAGING = ["cli/package/make", "clients/python/a", "tests/guest/run", "tests/packages/a", "Dockerfile", "action.yml"]


@pytest.fixture(autouse=True)
def packaging(tree):
    for name in PACKAGING:
        tree.write(name)


@pytest.mark.parametrize(
    ("file", "text"),
    [
        ("new/src/lib.rs", 'const A: &str = include_str!(concat!(\n    env!("DIR"),\n    "/../docs/a.md"\n));'),
        ("new/src/lib.rs", '#![doc = include_str!("../../ARCHITECTURE.md")]'),
        ("new/build.rs", 'let folder = root.join("docs");'),
        ("tests/guest/run", "sh docs/guides/install.md"),
        ("cli/package/make", 'head "$tree/CHANGELOG.md"'),
    ],
)
def test_an_unwatched_use_is_named(tree, file, text):
    tree.write(file, text)
    assert f"{file}: " in tree.run(CHECK, status=1)


def test_rules_comments_and_running_tests_are_accepted(tree):
    tree.write("a/build.rs", '// See docs/a.md.\nlet folder = root.join("../docs/rules");')
    tree.write("a/tests/all.rs", 'let a = include_str!("a.yaml");\nlet page = read_to_string("docs/a.md");')
    assert tree.run(CHECK) == ""


def test_a_moved_folder_is_noticed(tree):
    assert "tests/guest/" in tree.run("mv tests/guest tests/vm && " + CHECK, status=1)
