//! The list of what wasn't checked.

use drydock_explain::findings::{Detail, lines};
use drydock_proto::control::{Finding, FindingResource, Verdict};

fn unchecked(name: &str, subnet: &str, cause: &str) -> Finding {
    let resource =
        FindingResource { resource_type: "AWS::EC2::Subnet".into(), name: subnet.into(), ..Default::default() };
    let verdict = Verdict::NotChecked.into();
    Finding { name: name.into(), verdict, resource: Some(resource), cause: cause.into(), ..Default::default() }
}

#[test]
fn suspected_failures_come_first_and_a_cause_has_one_line() {
    let mut findings =
        Vec::from(["a", "a", "b", "c"].map(|subnet| unchecked("unknown-network", subnet, "It is unknown.")));
    findings.push(Finding { symptom: "Tasks stop.".into(), ..unchecked("no-route", "d", "It may lack a route.") });
    let expected = [
        "Not checked:",
        "- no-route: subnet d. It may lack a route.",
        "- unknown-network: subnet a, subnet b and 1 more. It is unknown.",
    ];
    assert_eq!(lines(&findings, Detail::Usual), expected);
}

#[test]
fn a_long_line_is_cut_and_keeps_its_advice() {
    let findings =
        [Finding { fix: "Give values.".into(), ..unchecked("unknown-value", "a", &"Größe, ".repeat(200)) }];
    let line = &lines(&findings, Detail::Usual)[1];
    assert!(line.chars().count() <= 303 && line.ends_with("Größe, … Give values."), "{line}");
    assert!(lines(&findings, Detail::Full).concat().len() > 1_400);
}
