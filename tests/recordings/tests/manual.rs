//! The manual's tables about recordings come from the cases. `UPDATE_EXPECT=1` writes them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use drydock_recordings::{CASES, Case, Library, Need};
use sha2::{Digest as _, Sha256};

const COMPATIBILITY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/compatibility.md");
const PARITY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/parity.md");
/// The folders of cases, with their subjects.
const SUBJECTS: [(&str, &str); 6] = [
    ("ecs", "ECS, also with other services"),
    ("balancers", "Load balancers"),
    ("ecr", "ECR"),
    ("discovery", "Cloud Map and Route 53"),
    ("cloudformation", "CloudFormation"),
    ("scaling", "Application Auto Scaling"),
];

/// The page with other rows in the table that has this head.
fn with_table(page: &str, head: &str, rows: &str) -> String {
    let (before, rest) = page.split_once(head).unwrap_or_else(|| panic!("no table {head}"));
    let after: Vec<&str> = rest.split('\n').skip_while(|line| line.starts_with('|')).collect();
    format!("{before}{head}{rows}{}", after.join("\n"))
}

fn count_checks<'a>(cases: impl Iterator<Item = &'a Case>) -> usize {
    cases.map(|case| case.checks.len()).sum()
}

#[test]
fn no_check_is_named_twice_or_is_one_that_must_stay_unread() {
    let library = Library::read(CASES).unwrap();
    let mut named = BTreeSet::new();
    for check in library.cases.iter().flat_map(|case| &case.checks) {
        assert!(named.insert(check), "{check} would count twice");
        let (_, name) = check.split_once('/').unwrap_or_else(|| panic!("{check} lacks its folder"));
        assert!(Sha256::digest(format!("check_{name}.py"))[0] >> 4 > 2, "{check} must stay unread");
    }
}

#[test]
fn the_compatibility_page_says_which_operations_are_confirmed() {
    let library = Library::read(CASES).unwrap();
    let page = std::fs::read_to_string(COMPATIBILITY).unwrap();
    // The house's tests compare this list with the protos.
    let (list, _) = page.split_once("\nOperations: ").unwrap().1.split_once('.').unwrap();
    let mut counts: BTreeMap<&str, (usize, usize)> = list.split(',').map(|name| (name.trim(), (0, 0))).collect();
    for case in &library.cases {
        for operation in case.examined_operations("ecs") {
            let (satisfied, differing) =
                counts.get_mut(operation).unwrap_or_else(|| panic!("no operation {operation}"));
            *(if case.difference.is_none() { satisfied } else { differing }) += case.checks.len();
        }
    }
    let mut rows = String::new();
    for (operation, (satisfied, differing)) in counts {
        let verdict = if satisfied > 0 { "yes" } else { "**no**" };
        writeln!(rows, "| {operation} | {verdict} | {satisfied} | {differing} |").unwrap();
    }
    let head = "| operation | confirmed | checks that pass | checks that differ |\n|---|---|---|---|\n";
    expect_test::expect_file![COMPATIBILITY].assert_eq(&with_table(&page, head, &rows));
}

#[test]
fn the_parity_page_has_the_figures_and_the_differences() {
    let library = Library::read(CASES).unwrap();
    let mut figures = String::new();
    for (folder, subject) in SUBJECTS {
        let cases = || library.cases.iter().filter(|case| case.file.starts_with(format!("{CASES}/{folder}")));
        let played = count_checks(cases().filter(|case| case.is_playable()));
        let satisfied = count_checks(cases().filter(|case| case.is_playable() && case.difference.is_none()));
        let machines = count_checks(cases().filter(|case| matches!(case.need, Need::Machine(_))));
        let services = count_checks(cases().filter(|case| matches!(case.need, Need::Service(_))));
        writeln!(figures, "| {subject} | {played} | {satisfied} | {machines} | {services} |").unwrap();
    }
    let mut differences = String::new();
    for case in &library.cases {
        if let Some(difference) = &case.difference {
            writeln!(differences, "| {} | {difference} |", case.title).unwrap();
        }
    }
    let page = std::fs::read_to_string(PARITY).unwrap();
    let head =
        "| subject | checks played | passed | need a real machine | need another service |\n|---|---|---|---|---|\n";
    let page = with_table(&with_table(&page, head, &figures), "| on AWS | here |\n|---|---|\n", &differences);
    expect_test::expect_file![PARITY].assert_eq(&page);
}
