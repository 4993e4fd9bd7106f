"""Read what the built tests declare, and choose the tests of a run.

A test's declaration is the reason of its `#[ignore]`, such as `full; needs aws, docker`. `cargo test` therefore leaves
the test out and says why, and nothing has to decide at run time whether to skip it.
"""

import argparse
import json
import re
import subprocess
import sys
from dataclasses import asdict, dataclass, replace
from pathlib import Path

DECLARATION = re.compile(r"full|(?:full; )?needs (?P<needs>[a-z0-9-]+(?:, [a-z0-9-]+)*)")
# Such a test only prints a report for whoever asks for it.
REPORT = "report: "
# The first row with one of a test's needs names its part.
PARTS_BY_NEED = {
    "definitions": "samples",
    "samples": "samples",
    "current-docker": "current-engine",
    "opentofu": "opentofu",
    "cdk": "cdk",
    "sam": "cdk",
    "stacks": "stacks",
    "terraform": "terraform",
    "releases": "releases",
    "engines": "data",
    "dockerd": "machines",
    "docker": "docker",
}
MANUAL_MODULES = {"documents", "operations"}
# The tests that read pages, by the starts of their names. Their records are separate from those of their parts. Records
# have the pages that were really opened, so a missing row only makes an edit of its page repeat a whole part.
READERS = (
    "aws::every_answer_is_as_botocore_models_it",
    "aws::terraform_applies_though_leaders_are_killed",
    "buckets::the_aws_cli_copies_in_parts",
    "documents::",
    "from_aws::the_guides_policy",
    "laptops::one_port::the_manuals_recipes_work",
    "manual::",
    "metrics::figures_rise_with_what_happens",
    "operations::the_operators_page_works_as_typed",
    "settings::every_setting_of_",
    "stacks::templates::the_manual_lists_exactly_the_types_that_exist",
    "throttle::tests::the_page_on_throttling",
    "watching::figures_have_the_names_of_cloudwatch",
)
# The tests of containers in these modules depend on the engine's behaviour, and run on the current engine too.
ENGINE_MODULES = {
    "builds",
    "clean",
    "containers",
    "databases",
    "discovery",
    "docker",
    "docker_agent",
    "docker_metadata",
    "docker_network",
    "drivers",
    "exec",
    "functions",
    "images",
    "laptops",
    "logs",
    "networks",
    "pushes",
    "shared_ports",
    "targets",
}
# Many of its tests walk the whole tree.
HOUSE = "drydock-tests::house"
PROGRAMS_WITH_PROCESSES = {"drydock-tests::suite", "drydock-cli::cli", "drydock-controller::controller"}
TESTS_ALONE = {
    # It starts a cluster for each page at once, which would starve the tests on other engines.
    "documents::every_command_of_the_other_pages_works",
    # It occupies every processor itself. With other tests on top, the shop's tasks can fail their health checks.
    "laptops::one_port::twenty_saves_of_the_shop_on_a_busy_machine_lose_no_request",
    # Its checks of many stacks occupy a controller, whose deployments then miss their deadlines beside other tests.
    "rule_pages::only_the_failing_example_of_each_page_gets_its_finding_on_a_cluster",
    # Its three controllers need both cores. The test's own lock doesn't reach tests in other network namespaces.
    "slow_members::large_writes_through_the_followers_lose_no_leader",
}
# Each private engine may load more than a gigabyte of images. Further tests wait for a free engine.
ENGINES_MAX = 8
# run-test gives each slot of this group an engine.
NEXTEST_SETTINGS = """\
[test-groups]
engine = {{ max-threads = {engines} }}

[profile.default]
default-filter = "{all}"
fail-fast = false
failure-output = "final"
slow-timeout = {{ period = "5m", terminate-after = 6 }}

[[profile.default.overrides]]
filter = "{with_engine}"
test-group = "engine"

[[profile.default.overrides]]
filter = "{alone}"
threads-required = "num-test-threads"
"""
# Tests that took longer than these seconds last time start first, so that a run doesn't end with one of them alone.
SECONDS_BY_PRIORITY = {3: 240, 2: 120, 1: 60}
PRIORITY = """
[[profile.default.overrides]]
filter = "{tests}"
priority = {priority}
"""
COSTS = Path("target/test-costs.txt")


@dataclass
class Test:
    """One test, with its declaration."""

    program: str
    name: str
    is_full: bool
    needs: list[str]

    @property
    def module(self) -> str:
        """The outermost module that has this test."""
        return self.name.split("::")[0]

    @property
    def uses_engine(self) -> bool:
        """Whether it runs containers."""
        return "docker" in self.needs or "dockerd" in self.needs

    @property
    def part(self) -> str:
        """The part of the full run that has this test."""
        if not self.is_full and not self.needs:
            return "quick"
        if self.module in MANUAL_MODULES:
            return "manual"
        for need, part in PARTS_BY_NEED.items():
            if need in self.needs:
                return part
        if self.needs:
            return "clients"
        return "processes" if self.program in PROGRAMS_WITH_PROCESSES else "simulation"

    @property
    def second_part(self) -> str | None:
        """The part that repeats this test on the current engine."""
        if not self.uses_engine or self.module not in ENGINE_MODULES:
            return None
        if "dockerd" in self.needs:
            return "current-machines"
        return "current-data" if "engines" in self.needs else "current-engine"

    def share(self, part: str) -> str:
        """Name the tests of the part that run and are recorded together with this one."""
        if part == "quick" and (self.program == HOUSE or self.name.startswith(READERS)):
            # Together, these take only about a minute.
            return "quick:pages"
        return f"{part}:{self.name}" if self.name.startswith(READERS) else part


def output_of(*command: str) -> str:
    """Run a command that must succeed."""
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def read_program(program: str, path: str, known_needs: set[str]) -> list[Test]:
    """List a program's tests. A wrong declaration ends the run, because no part might ever run that test."""
    listed = re.compile(r"^(\S+): test$", re.MULTILINE)
    names = listed.findall(output_of(path, "--list"))
    ignored = listed.findall(output_of(path, "--list", "--ignored"))
    tests = [Test(program, name, is_full=False, needs=[]) for name in names if name not in ignored]
    if not ignored:
        return tests
    # Only a run prints the reasons. This one has only ignored tests, so it starts none.
    printed = output_of(path, "--exact", *ignored)
    reasons = dict(re.findall(r"^test (\S+) .* ignored, (.*)$", printed, re.MULTILINE))
    for name in ignored:
        reason = reasons.get(name, "")
        if reason.startswith(REPORT):
            continue
        declaration = DECLARATION.fullmatch(reason)
        if declaration is None:
            sys.exit(f"{name} is ignored with {reason!r}. Write 'full', 'needs a, b' or 'full; needs a, b'.")
        needs = declaration["needs"].split(", ") if declaration["needs"] else []
        if unknown := set(needs) - known_needs:
            sys.exit(f"{name} needs {', '.join(sorted(unknown))}, which .ci/needs.sh doesn't know.")
        tests.append(Test(program, name, reason.startswith("full"), needs))
    return tests


def read(folder: Path, known_needs: set[str], known_parts: set[str]) -> None:
    """Write the catalog of the programs in nextest's list."""
    tests = []
    for program, binary in json.loads((folder / "binaries.json").read_text())["rust-binaries"].items():
        tests += read_program(program, binary["binary-path"], known_needs)
    if unknown := {part for test in tests for part in (test.part, test.second_part) if part} - known_parts:
        sys.exit(f"Tests belong to {', '.join(sorted(unknown))}, which .ci/parts.sh would never run.")
    if stale := ENGINE_MODULES - {test.module for test in tests if test.uses_engine}:
        sys.exit(f"ENGINE_MODULES names {', '.join(sorted(stale))}, but no test of containers is there.")
    if stale := TESTS_ALONE - {test.name for test in tests}:
        sys.exit(f"TESTS_ALONE names {', '.join(sorted(stale))}, which is no test.")
    if gone := [start for start in READERS if not any(test.name.startswith(start) for test in tests)]:
        sys.exit(f"READERS names {', '.join(gone)}, with which no test's name starts.")
    (folder / "catalog.json").write_text(json.dumps([asdict(test) for test in tests]))


def is_selected(test: Test, options: argparse.Namespace) -> bool:
    """Whether the command line asks for a test."""
    if options.gate:
        return bool(test.needs) and not test.is_full and test.part != options.except_part
    if options.part:
        return options.part in (test.part, test.second_part) and options.share in (None, test.share(options.part))
    return options.name in test.name


def filterset(tests: list[Test]) -> str:
    """Name exactly these tests in nextest's language."""
    names: dict[str, list[str]] = {}
    for test in tests:
        names.setdefault(test.program, []).append(test.name)
    terms = [f"(binary_id(={program}) & test(/^({'|'.join(own)})$/))" for program, own in names.items()]
    return " | ".join(terms) or "none()"


def priorities(tests: list[Test]) -> str:
    """Write nextest's settings for the order of the tests."""
    rows = [line.split() for line in COSTS.read_text().splitlines()] if COSTS.exists() else []
    elapsed = {name: float(seconds) for _, seconds, _, name in rows}
    settings = ""
    for priority, seconds in SECONDS_BY_PRIORITY.items():
        slow = [test for test in tests if elapsed.get(test.name, 0) > seconds]
        settings += PRIORITY.format(tests=filterset(slow), priority=priority)
    return settings


def plan(folder: Path, tests: list[Test], unmet: set[str], has_private_engines: bool) -> int:
    """Write nextest's settings for the tests that can run, and return their number. List the others."""
    runnable = []
    with (folder / "unmet").open("a") as left_out:
        for test in tests:
            if missing := unmet.intersection(test.needs):
                print(f"{test.name} needs {', '.join(sorted(missing))}", file=left_out)
            else:
                runnable.append(test)
    # A private engine comes with a network namespace, which also keeps other people's tools away from the internet.
    with_engine = [test for test in runnable if (test.needs if has_private_engines else test.uses_engine)]
    engines = ENGINES_MAX if has_private_engines else 1
    alone = [test for test in runnable if test.name in TESTS_ALONE]
    settings = NEXTEST_SETTINGS.format(
        all=filterset(runnable), with_engine=filterset(with_engine), engines=engines, alone=filterset(alone)
    )
    (folder / "with-images").write_text("".join(f"{test.name}\n" for test in runnable if "engines" in test.needs))
    (folder / "nextest.toml").write_text(settings + priorities(runnable))
    return len(runnable)


def main() -> None:
    """Carry out one step for tests.sh."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="the run's temporary folder")
    parser.add_argument("step", choices=["read", "shares", "needs", "plan"])
    parser.add_argument("needs", nargs="*", help="the known needs for `read`, and the unmet ones for `plan`")
    parser.add_argument("--parts", nargs="*", default=[], help="the known parts, for `read`")
    parser.add_argument("--private-engines", action="store_true", help="tests of containers may run side by side")
    parser.add_argument("--share", help="with --part, only the tests of this share")
    parser.add_argument("--except-part", help="with --gate, not the tests of this part")
    selection = parser.add_mutually_exclusive_group()
    selection.add_argument("--gate", action="store_true", help="the gate's tests that `cargo test` leaves out")
    selection.add_argument("--part", help="the tests of a part")
    selection.add_argument("--name", default="", help="the tests whose names contain this text")
    options = parser.parse_args()
    if options.step == "read":
        read(options.folder, set(options.needs), set(options.parts))
        return
    catalog = [Test(**fields) for fields in json.loads((options.folder / "catalog.json").read_text())]
    tests = [test for test in catalog if is_selected(test, options)]
    if not tests:
        sys.exit("No test matches.")
    if options.part and options.part.startswith("current-"):
        tests = [replace(test, needs=[*test.needs, "current-docker"]) for test in tests]
    if options.step == "shares":
        print(*sorted({test.share(options.part) for test in tests}))
    elif options.step == "needs":
        print(*sorted({need for test in tests for need in test.needs}))
    else:
        print(plan(options.folder, tests, set(options.needs), options.private_engines))


if __name__ == "__main__":
    main()
