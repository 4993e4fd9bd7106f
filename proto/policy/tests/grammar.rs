//! The rules of IAM's policy grammar, for each kind of policy.

use drydock_policy::{Flaw, Grammar};
use serde_json::{Value, json};

use crate::{ROOT, document};

const KINDS: [Grammar; 5] =
    [Grammar::Identity, Grammar::Trust, Grammar::Resource, Grammar::ImpliedResource, Grammar::Key];

/// A correct statement of a kind, with changes.
fn changed(kind: Grammar, changes: &Value) -> Value {
    let mut all = match kind {
        Grammar::Identity => json!({}),
        Grammar::Trust => json!({ "Principal": { "AWS": ROOT }, "Resource": null }),
        _ => json!({ "Principal": "*" }),
    };
    all.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    all
}

fn flaw(kind: Grammar, changes: &Value) -> Option<Flaw> {
    kind.check(&document(&changed(kind, changes))).err()
}

#[test]
fn every_kind_has_the_same_rules_for_a_statement() {
    let condition = |operator: &str, value: Value| json!({ "Condition": { operator: { "aws:SourceVpc": value } } });
    for (changes, expected) in [
        (json!({}), None),
        (json!({ "Sid": "", "Effect": "Deny", "Action": null, "NotAction": ["s3:Get*"], "Condition": {} }), None),
        (condition("ForAnyValue:StringLikeIfExists", json!(["a", 1, -1, 1.5, true])), None),
        (json!({ "Effect": "Alow" }), Some(Flaw::UnknownEffect("Alow".into()))),
        (json!({ "Effect": "allow" }), Some(Flaw::UnknownEffect("allow".into()))),
        (json!({ "Effect": true }), Some(Flaw::UnknownEffect("true".into()))),
        (json!({ "Effect": null }), Some(Flaw::Missing("Effect"))),
        (json!({ "Actions": "*" }), Some(Flaw::UnknownElement("Actions".into()))),
        (json!({ "Sid": 1 }), Some(Flaw::Malformed("Sid"))),
        (json!({ "NotAction": "s3:*" }), Some(Flaw::Contradictory("Action"))),
        (json!({ "Action": ["s3:*", 1] }), Some(Flaw::Malformed("Action"))),
        (json!({ "Action": "GetObject" }), Some(Flaw::InvalidAction("GetObject".into()))),
        (json!({ "Action": ":GetObject" }), Some(Flaw::InvalidAction(":GetObject".into()))),
        (json!({ "Action": "s3::GetObject" }), Some(Flaw::InvalidAction("s3::GetObject".into()))),
        (json!({ "Resource": {} }), Some(Flaw::Malformed("Resource"))),
        (json!({ "Resource": "*", "NotResource": "*" }), Some(Flaw::Contradictory("Resource"))),
        (json!({ "Condition": [] }), Some(Flaw::Malformed("Condition"))),
        (json!({ "Condition": { "Bool": true } }), Some(Flaw::Malformed("Condition"))),
        (condition("StringEquals", json!({})), Some(Flaw::Malformed("Condition"))),
        (condition("StringEquals", json!([null])), Some(Flaw::Malformed("Condition"))),
        (condition("StringEqual", json!("a")), Some(Flaw::UnknownOperator("StringEqual".into()))),
        (condition("NullIfExists", json!(true)), Some(Flaw::UnknownOperator("NullIfExists".into()))),
    ] {
        for kind in KINDS {
            assert_eq!(flaw(kind, &changes), expected, "{kind:?} {changes}");
        }
    }
}

#[test]
fn every_kind_has_the_same_rules_for_a_document() {
    for kind in KINDS {
        let correct = document(&changed(kind, &json!({})));
        let starting = |start: &str| correct.replacen('{', &format!("{{{start},"), 1);
        for (text, expected) in [
            (starting(r#""Id": "a""#), None),
            (correct.replace("2012", "2008"), None),
            (correct.replace("2012", "2013"), Some(Flaw::UnknownVersion("\"2013-10-17\"".into()))),
            (starting(r#""Id": 1"#), Some(Flaw::Malformed("Id"))),
            (starting(r#""Comment": null"#), Some(Flaw::UnknownElement("Comment".into()))),
            (
                document(&json!([changed(kind, &json!({}))])).replace("\"Effect\"", r#""Effect": "Deny", "Effect""#),
                Some(Flaw::RepeatedKey),
            ),
            ("{".into(), Some(Flaw::NotJson)),
            ("[]".into(), Some(Flaw::NotJson)),
            ("{}".into(), Some(Flaw::Missing("Statement"))),
            (r#"{"Statement": []}"#.into(), Some(Flaw::Missing("Statement"))),
            (r#"{"Statement": "a"}"#.into(), Some(Flaw::Malformed("Statement"))),
            (r#"{"Statement": ["a"]}"#.into(), Some(Flaw::Malformed("Statement"))),
        ] {
            assert_eq!(kind.check(&text).err(), expected, "{kind:?} {text}");
        }
    }
}

#[test]
fn the_kind_decides_which_elements_a_statement_needs() {
    let missing = |name| Some(Flaw::Missing(name));
    let prohibited = |name| Some(Flaw::Prohibited(name));
    let invalid_id = || Some(Flaw::InvalidId("Read all".into()));
    for (changes, expected) in [
        (
            json!({ "Principal": null }),
            [None, missing("Principal"), missing("Principal"), missing("Principal"), missing("Principal")],
        ),
        (json!({ "Principal": "*" }), [prohibited("Principal"), None, None, None, None]),
        (
            json!({ "Principal": null, "NotPrincipal": "*" }),
            [prohibited("Principal"), prohibited("NotPrincipal"), None, None, None],
        ),
        (json!({ "Action": [] }), [missing("Action"), missing("Action"), missing("Action"), missing("Action"), None]),
        (json!({ "Resource": null }), [missing("Resource"), None, missing("Resource"), None, None]),
        (json!({ "Resource": "*" }), [None, prohibited("Resource"), None, None, None]),
        (json!({ "Sid": "Read all" }), [invalid_id(), invalid_id(), None, None, None]),
    ] {
        assert_eq!(KINDS.map(|kind| flaw(kind, &changes)), expected, "{changes}");
    }
    let twice = |kind: Grammar, other: &str| {
        let statements = ["A1", other].map(|id| changed(kind, &json!({ "Sid": id })));
        kind.check(&document(&json!(statements))).err()
    };
    assert_eq!(KINDS.map(|kind| twice(kind, "A1")), [Some(Flaw::RepeatedId), Some(Flaw::RepeatedId), None, None, None]);
    assert_eq!(twice(Grammar::Identity, "B"), None);
}

#[test]
fn a_principal_is_a_star_or_a_map_of_whole_names() {
    for (principal, expected) in [
        (json!({ "AWS": [ROOT, "*"], "Service": "s3.amazonaws.com" }), None),
        (json!({ "Federated": "accounts.google.com" }), None),
        (json!({ "CanonicalUser": "79a5" }), None),
        (json!({ "AWS": [] }), Some(Flaw::Missing("Principal"))),
        (json!(ROOT), Some(Flaw::Malformed("Principal"))),
        (json!({ "AWS": 123 }), Some(Flaw::Malformed("Principal"))),
        (json!({ "Role": ROOT }), Some(Flaw::UnknownPrincipalType("Role".into()))),
        (json!({ "AWS": "arn:aws:iam::1:role/*" }), Some(Flaw::PartialPrincipal("arn:aws:iam::1:role/*".into()))),
    ] {
        assert_eq!(flaw(Grammar::Resource, &json!({ "Principal": principal })), expected, "{principal}");
    }
    assert_eq!(flaw(Grammar::Resource, &json!({ "NotPrincipal": "*" })), Some(Flaw::Contradictory("Principal")));
}
