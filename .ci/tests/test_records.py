"""Which edits make the full run repeat what has passed."""

import re

import pytest
from conftest import CI

PRELUDE = """
mode=--full checkout=$PWD scratch=$(mktemp -d) released=target/released built_releases=../shared/released
export DRYDOCK_TEST_STACKS=stacks DRYDOCK_TEST_RELEASED=$PWD/$released
export DRYDOCK_TEST_DEFINITIONS=../shared/definitions DRYDOCK_TEST_SAMPLES=../shared/cases
for file in steps checks records; do source "$CI_SCRIPTS/$file.sh"; done
read_inputs
part() { choose_records "$1" && unless_recorded "$@"; }
"""
PARTS = """
part unwatched true
part reader watching_pages grep -q text docs/a.md
part other watching_pages ls docs
part source ignoring_pages cp -r docs "$scratch"
part samples watching_pages true
"""
ALL = ["unwatched", "reader", "other", "source", "samples"]


def repeated(tree, parts=PARTS):
    return re.findall(r"^=== (\S+)", tree.run(PRELUDE + parts), re.MULTILINE)


@pytest.fixture
def passed(tree):
    tree.write(".ci/pages.py", (CI / "pages.py").read_text())
    for name in ["docs/a.md", "docs/b.md", "docs/rules/rule.md", "src/lib.rs", "README.md", "../shared/cases/one"]:
        tree.write(name)
    tree.commit()
    assert repeated(tree) == ALL
    return tree


@pytest.mark.parametrize(
    ("edit", "expected"),
    [
        ("true", []),
        ("echo more >>docs/a.md", ["unwatched", "reader"]),
        ("echo more >>docs/b.md && git -c user.name=a -c user.email=a@example.invalid commit -qam b", ["unwatched"]),
        ("echo more >>docs/rules/rule.md", ALL),
        ("echo more >>README.md", ALL),
        ("mv docs/b.md docs/c.md", ALL),
        ("chmod +x src/lib.rs", ALL),
        ("echo same >../shared/cases/one", ["samples"]),
        (
            "git rm -q --cached src/lib.rs && git -c user.name=a -c user.email=a@example.invalid commit -qm b",
            ["source"],
        ),
    ],
)
def test_an_edit_repeats_only_what_it_can_affect(passed, edit, expected):
    passed.run(edit)
    assert repeated(passed) == expected


def test_a_failure_leaves_no_record(passed):
    passed.write("docs/a.md", "wrong\n")
    assert repeated(passed) == ["unwatched", "reader"]
    assert repeated(passed) == ["reader"]


def test_a_failure_that_ignores_pages_leaves_no_record(passed):
    parts = "fails() { false; true; }; part guest ignoring_pages fails"
    assert repeated(passed, parts) == repeated(passed, parts) == ["guest"]


def test_other_seeds_have_other_records(passed):
    assert repeated(passed, "export SEEDS=1; read_inputs" + PARTS) == ALL


def test_recorded_tests_are_counted_again(passed):
    parts = 'count() { echo 7 0 >>"$scratch/counts"; }; part counted count >/dev/null; cat "$scratch/counts"'
    assert passed.run(PRELUDE + parts) == passed.run(PRELUDE + parts) == "7 0\n"
