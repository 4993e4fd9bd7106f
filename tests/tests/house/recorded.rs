//! docs/reference/resources.md lists what is declared of recorded services, and AWS's model of each has the same operations.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use drydock_services::ALL;
use drydock_tests::workspace;

const RESOURCES: &str = "| service | resource | status | what to expect |\n|---|---|---|---|\n";
const OPERATIONS: &str = "| service | operations |\n|---|---|\n";

/// The page with one of its tables as it should be.
fn with_table(page: &str, head: &str, rows: &str) -> String {
    let (before, rest) = page.split_once(head).expect(head);
    let after: String = rest.split_inclusive('\n').skip_while(|line| line.starts_with('|')).collect();
    format!("{before}{head}{rows}{after}")
}

#[test]
fn every_recorded_resource_is_told() {
    let path = workspace::root().join("docs/reference/resources.md");
    let page = std::fs::read_to_string(&path).expect("docs/reference/resources.md");
    let (mut resources, mut all) = (String::new(), String::new());
    for service in ALL.tables() {
        for kind in service.kinds {
            let verdict = if kind.acts { "works" } else { "recorded" };
            let _ = writeln!(resources, "| {} | {} | {verdict} | {} |", service.title, kind.name, kind.promises);
        }
        let names: Vec<&str> = service.public_operations().map(|operation| operation.name).collect();
        let _ = writeln!(all, "| {} | {} |", service.title, names.join(", "));
    }
    let expected = with_table(&with_table(&page, RESOURCES, &resources), OPERATIONS, &all);
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(&path, expected).expect("docs/reference/resources.md");
    } else {
        assert!(page == expected, "docs/reference/resources.md is out of date: UPDATE_EXPECT=1 writes its tables anew");
    }
}

#[test]
fn every_operation_is_of_aws_s_model() {
    for service in ALL.tables() {
        let (_, wire) = ALL.wires().find(|(package, _)| *package == service.name).expect(service.name);
        let lines = wire.lines().filter_map(|line| line.strip_prefix("operation ")?.split(' ').next());
        let modelled: BTreeSet<&str> = lines.collect();
        for name in service.public_operations().map(|operation| operation.name) {
            assert!(modelled.contains(name), "{} has no wire for {name}: run proto/from_botocore.py", service.name);
        }
    }
}
