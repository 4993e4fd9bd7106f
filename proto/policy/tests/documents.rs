//! The facts about a document that services ask for. Replicas depend on most of these results.

use drydock_policy::{Document, Effect, Element, Statement, written_statements};
use serde_json::{Value, json};

use crate::{ROOT, document, statement};

fn read(written: &Value) -> Statement {
    Document::from_json(&json!({ "Statement": [written] })).unwrap().statements().unwrap()[0].clone()
}

#[test]
fn a_document_is_plausible_with_a_statement_of_any_form() {
    for (text, is_plausible, count) in [
        (r#"{"Statement": null}"#, true, None),
        (r#"{"Statement": []}"#, true, Some(0)),
        (r#"{"Statement": {}}"#, true, Some(1)),
        (r#"{"Statement": [1, {}]}"#, true, Some(2)),
        ("{}", false, None),
        ("[]", false, None),
    ] {
        assert_eq!(Document::is_plausible(text), is_plausible, "{text}");
        assert_eq!(Document::parse(text).and_then(|read| read.statements().map(<[_]>::len)).ok(), count, "{text}");
        assert_eq!(written_statements(&text.parse().unwrap()).len(), count.unwrap_or(0), "{text}");
    }
}

#[test]
fn an_element_is_present_even_if_it_is_null() {
    for (element, name) in
        [(Element::Principal, "Principal"), (Element::Action, "Action"), (Element::Resource, "Resource")]
    {
        let opposite = format!("Not{name}");
        for (written, expected) in [
            (json!({}), (false, false)),
            (json!({ name: null }), (true, false)),
            (json!({ name: "*" }), (true, true)),
            (json!({ &opposite: [] }), (true, true)),
            (json!({ name: "*", &opposite: null }), (true, true)),
            (json!({ name: "*", &opposite: "*" }), (true, false)),
        ] {
            assert_eq!((read(&written).has(element), read(&written).has_one(element)), expected, "{written}");
        }
    }
}

#[test]
fn a_statement_gives_its_texts_and_skips_other_values() {
    let written =
        json!({ "Sid": "A", "Effect": "Deny", "Action": ["a", 1], "NotAction": "b", "Principal": { "AWS": ROOT } });
    let statement = read(&written);
    assert_eq!((statement.id(), statement.effect()), (Some("A"), Some(Effect::Deny)));
    assert_eq!([statement.actions(), statement.excepted_actions(), statement.identities()], [["a"], ["b"], [ROOT]]);
}

#[test]
fn a_whole_statement_has_all_that_its_evaluation_needs() {
    for (changes, expected) in [
        (json!({}), true),
        (json!({ "Effect": "ALLOW", "Sid": 1, "Condition": { "Resembles": { "a": "b" } } }), true),
        (json!({ "Effect": "Alow" }), false),
        (json!({ "Action": null }), false),
        (json!({ "NotResource": "*" }), false),
        (json!({ "Conditions": {} }), false),
        (json!({ "Condition": "a" }), false),
    ] {
        let read = Document::parse(&document(&changes)).unwrap().with_effects_in_any_case();
        assert_eq!(read.statements().unwrap()[0].is_whole(), expected, "{changes}");
    }
    let mut without_condition = statement(&json!({}));
    without_condition["Condition"] = Value::Null;
    assert!(read(&without_condition).is_whole());
}

#[test]
fn a_policy_is_public_unless_a_fixed_value_confines_it() {
    let when = |operator: &str, key: &str, value: Value| json!({ "Principal": "*", "Condition": { operator: { key: value } } });
    for (changes, is_open, is_public) in [
        (json!({ "Principal": "*" }), true, true),
        (json!({ "Principal": { "AWS": ["*", ROOT] } }), true, true),
        (json!({ "Principal": { "AWS": [ROOT, "*"] } }), true, true),
        (json!({ "Principal": { "AWS": ROOT, "Service": "s3.amazonaws.com" } }), false, false),
        (json!({ "Principal": "*", "Effect": "Deny" }), false, false),
        (json!({ "Principal": { "Federated": "graph.facebook.com" } }), false, true),
        (json!({ "NotPrincipal": { "AWS": ROOT } }), false, true),
        (when("StringEquals", "aws:SourceVpc", json!("vpc-91237329")), false, false),
        (when("StringLike", "aws:SourceVpc", json!(["vpc-1", "vpc-*"])), false, true),
        (when("StringEquals", "aws:SourceAccount", json!("${aws:PrincipalAccount}")), false, true),
        (when("ForAnyValue:StringNotEquals", "aws:SourceVpc", json!("vpc-1")), false, true),
        (when("StringEqualsIfExists", "aws:SourceVpc", json!("vpc-1")), false, true),
        (when("Null", "aws:SourceVpc", json!(false)), false, true),
        (when("Bool", "aws:SecureTransport", json!(true)), false, true),
        (when("ForAnyValue:StringLike", "aws:PrincipalOrgPaths", json!("o-1/*")), false, false),
        (when("ArnLike", "s3:DataAccessPointArn", json!("arn:aws:s3:*:123456789012:accesspoint/*")), false, false),
        (when("ArnLike", "aws:SourceArn", json!("arn:aws:sns:*:*:news")), false, true),
        (when("ArnLike", "aws:SourceArn", json!("arn:aws:s3:::*")), false, true),
        (when("IpAddress", "aws:SourceIp", json!(["11.0.0.0/8", "2001:db8::/32", "1.2.3.4"])), false, false),
        (when("IpAddress", "aws:SourceIp", json!("0.0.0.0/7")), false, true),
        (when("IpAddress", "aws:SourceIp", json!("2001:db8::/31")), false, true),
    ] {
        let read = Document::parse(&document(&changes)).unwrap();
        assert_eq!(
            (read.statements().unwrap()[0].is_open_to_everybody(), read.is_public()),
            (is_open, is_public),
            "{changes}"
        );
    }
}
