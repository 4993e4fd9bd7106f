//! The documentation shows the real findings. `UPDATE_EXPECT=1` writes the tables of the troubleshooting page and of the rules' index.

use std::collections::{BTreeMap, BTreeSet};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/guides/troubleshooting.md");
const INDEX: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/rules/README.md");
const INDEX_HEADING: &str = "## All rules";
const FIRST_HEADING: &str = "## From AWS's message to the finding";

#[test]
fn the_troubleshooting_page_has_every_finding() {
    let mut meanings = BTreeMap::new();
    let mut names_by_error: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for rule in drydock_check::rules() {
        assert_eq!(meanings.insert(rule.name, rule.meaning), None, "two rules are called {}", rule.name);
        for error in rule.aws_errors {
            names_by_error.entry(error).or_default().insert(format!("[`{0}`](../rules/{0}.md)", rule.name));
        }
    }
    let mut errors = Vec::from_iter(names_by_error);
    errors.sort_by_key(|(error, _)| error.to_lowercase());

    let current = std::fs::read_to_string(PAGE).unwrap();
    let (introduction, _) = current.split_once(FIRST_HEADING).unwrap();
    let mut page = format!("{introduction}{FIRST_HEADING}\n\n| the message contains | findings |\n|---|---|\n");
    for (error, names) in errors {
        page += &format!("| `{error}` | {} |\n", Vec::from_iter(names).join(", "));
    }
    expect_test::expect_file![PAGE].assert_eq(&page);

    let current = std::fs::read_to_string(INDEX).unwrap();
    let (introduction, _) = current.split_once(INDEX_HEADING).unwrap();
    let mut index = format!("{introduction}{INDEX_HEADING}\n\n| name | meaning |\n|---|---|\n");
    for (name, meaning) in meanings {
        index += &format!("| [`{name}`]({name}.md) | {meaning} |\n");
    }
    expect_test::expect_file![INDEX].assert_eq(&index);
}

#[test]
fn the_readme_shows_the_only_finding_of_its_example() {
    let file = "examples/check/shop.yaml";
    let mut findings = crate::support::deploy(include_str!("../../../examples/check/shop.yaml")).findings();
    assert_eq!(findings.len(), 1, "{findings:#?}");
    findings[0].resource.as_mut().unwrap().file = file.to_owned();
    let printed = drydock_explain::findings::in_full(&findings[0]);
    let readme = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../README.md")).unwrap();
    let (_, shown) = readme.split_once(&format!("$ drydock check -f {file}\n")).unwrap();
    for excerpt in shown.lines().take_while(|line| *line != "```") {
        assert!(
            printed.iter().any(|line| line.starts_with(excerpt.trim_end_matches('…'))),
            "{excerpt} in {printed:#?}"
        );
    }
}
