//! The pages' examples are the tests of their rules. The suite's `rule_pages` runs the examples that need a cluster.

use drydock_check::offline::{Deployment, Stack};
use drydock_check::{Consequence, Finding, Rule, is_failure};
use drydock_kit::Scope;

use super::{Example, PAGES, Page, find};

const NOW_MS: u64 = 1_750_000_000_000;
/// This rule has a consequence, but reports only a failure of Drydock's own.
const OF_DRYDOCK: &str = "snapshot-failed";
const PARTS: usize = 4;

fn deploy(page: Page<'_>, example: Example) -> (Deployment, Vec<Stack>) {
    let stack = |name: &str, template: String| Stack { name: name.to_owned(), template, ..Stack::default() };
    let mut stacks = vec![stack("app", page.template(example).unwrap().unwrap())];
    stacks.extend(page.code("Other stack", "yaml").map(|template| stack("other", template.to_owned())));
    let scope = Scope { region: "us-east-1".to_owned(), account: "000000000000".to_owned() };
    let mut deployment = Deployment::new(scope, NOW_MS).unwrap();
    let account = page.code("Saved account", "json").map(|file| drydock_account::SavedAccount::parse(file).unwrap());
    let account = account.map(|account| drydock_account::Catalog::new(account).into());
    deployment.learn(&drydock_check::offline::Outside { account, ..Default::default() });
    stacks.iter().for_each(|stack| deployment.deploy(stack).unwrap());
    (deployment, stacks)
}

fn findings(page: Page<'_>, example: Example) -> Vec<Finding> {
    let (deployment, stacks) = deploy(page, example);
    let mut findings = deployment.findings();
    if page.has(Example::Earlier) {
        let change = deploy(page, Example::Earlier).0.update(&stacks, &deployment, None).unwrap();
        findings.extend(drydock_stacks::in_memory::findings_of(&change));
    }
    findings
}

fn mistakes(rule: &Rule) -> Vec<String> {
    let page = find(rule.name).unwrap();
    // On a cluster, a template must still be complete, and must not fail for another reason.
    let needs_cluster = page.section("On a cluster").is_some();
    let mut mistakes = Vec::new();
    for example in [Example::Failing, Example::Passing].into_iter().filter(|example| page.has(*example)) {
        if needs_cluster {
            page.template(example).unwrap();
            continue;
        }
        let (own, others): (Vec<_>, Vec<_>) =
            findings(page, example).into_iter().partition(|one| one.name == rule.name);
        if own.is_empty() == (example == Example::Failing) {
            mistakes.push(format!("the {example:?} example of {} gives {own:?}", rule.name));
        }
        mistakes.extend(others.iter().filter(|one| is_failure(one)).map(|one| format!("{}: {one:?}", rule.name)));
    }
    mistakes
}

#[test]
fn each_example_fails_or_passes_as_its_page_says() {
    let mistakes: Vec<String> = std::thread::scope(|scope| {
        let part = |first| {
            scope.spawn(move || Vec::from_iter(drydock_check::rules().skip(first).step_by(PARTS).flat_map(mistakes)))
        };
        Vec::from_iter((0..PARTS).map(part)).into_iter().flat_map(|part| part.join().unwrap()).collect()
    });
    assert!(mistakes.is_empty(), "{mistakes:#?}");
}

#[test]
fn each_rule_has_a_page_with_its_reason_an_example_and_a_source() {
    assert_eq!(PAGES.len(), drydock_check::rules().count(), "a page has no rule, or a rule has no page");
    for rule in drydock_check::rules() {
        let (name, page) = (rule.name, find(rule.name).unwrap());
        assert!(page.0.starts_with(&format!("# {name}\n\n{}\n\n## Reason\n", rule.meaning)), "{name}");
        assert!(
            page.has(Example::Failing) && page.has(Example::Passing) || page.section("Example").is_some(),
            "{name}"
        );
        // A rule that says something about AWS needs a public source. Without one, make its findings hints.
        let link = if rule.consequence == Consequence::Unspecified || name == OF_DRYDOCK { "](" } else { "](https://" };
        assert!(page.section("Sources").is_some_and(|sources| sources.contains(link)), "{name} has no source");
    }
}

#[test]
fn a_hunk_that_does_not_fit_is_an_error() {
    let template =
        |diff: &str| Page(&format!("#\n## Failing example\n```diff\n{diff}\n```")).template(Example::Failing);
    let changed =
        template("@@ Targets\n-      Protocol: HTTP\n+      Protocol: TCP\n@@\n+  Last: {}").unwrap().unwrap();
    assert!(
        changed.contains("Protocol: TCP\n      Port: 8080") && changed.contains("Protocol: HTTP\n      Port: 80\n")
    );
    assert!(changed.ends_with("\n  Last: {}\n"));
    assert!(template("@@ Target\n-      Port: 80").unwrap_err().contains("no resource Target"));
    assert!(template("@@ Service\n-      Port: 80").unwrap_err().contains("lacks the lines"));
    assert_eq!(Page("#\n## Reason\n").template(Example::Failing), Ok(None));
}

#[test]
fn a_misspelled_name_gets_a_suggestion() {
    assert!(find("no-rout").err().unwrap().to_string().ends_with("Did you mean no-route?"));
}
