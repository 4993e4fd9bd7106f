//! Conditions, variables, actions and resources, each with three possible values.

use drydock_policy::{Context, Policy, Principal, Request};
use serde_json::{Value, json};

use crate::{QUEUE, ROLE, document, policy, role, summary};

const LOGS: Principal<'_> = Principal::Service { name: "logs.amazonaws.com", region: "eu-west-1" };

fn context() -> Context {
    let mut context = Context::default();
    for (key, value) in [
        ("name", "jobs"),
        ("number", "1.2"),
        ("time", "86400"),
        ("ip", "10.1.2.3"),
        ("ip6", "2001:db8::1"),
        ("flag", "true"),
        ("star", "*"),
        ("empty", ""),
        ("arn", "arn:aws:x:us-east-2:999:store/abc:111:finance/a"),
        ("forgotten", "a"),
    ] {
        context.set(key, value);
    }
    context.set_all("list", ["a", "b"]);
    context.add("Pair", "a");
    context.add("PAIR", "b");
    context.set_absent("absent");
    context.forget("Forgotten");
    context.complete("Tag/");
    context.complete("pairs:");
    context
}

fn decide(principal: Principal<'_>, mut context: Context, policy: &Policy, resource: Option<&str>) -> String {
    context.recognise_placeholders(|text| text.contains("invented"));
    let request = Request { principal, action: "sqs:SendMessage", resource, context: &context };
    summary(&request.decide(policy)).split(' ').next().unwrap().to_owned()
}

/// The rows are `OPERATOR KEY VALUES RESULT`.
fn assert_conditions(principal: Principal<'_>, context: &Context, table: &str) {
    for row in table.split([';', '\n']) {
        let [operator, key, values, expected] = row.split_whitespace().collect::<Vec<_>>()[..] else { panic!("{row}") };
        let values: Value = values.parse().unwrap();
        let policy = policy(&json!({ "Principal": "*", "Condition": { operator: { key: values } } }));
        assert_eq!(decide(principal, context.clone(), &policy, Some(QUEUE)), expected, "{row}");
    }
}

const OPERATORS: &str = r#"StringEquals NAME ["a","jobs"] yes; StringEquals name "Jobs" no; StringEquals name "j*" no
    StringNotEquals name ["a","jobs"] no; StringNotEquals name "a" yes; StringEqualsIgnoreCase name "JOBS" yes
    StringNotEqualsIgnoreCase name "JOBS" no; StringLike name "j?b*" yes; StringNotLike name "j*" no; StringEquals name [] no
    BinaryEquals name "jobs" yes; StringEquals star "${*}" yes; StringLike star "${*}" yes; StringLike name "${*}" no
    StringLike name "job${?}" no; StringLike arn "arn:aws:x:*:111:finance/*" yes; ArnLike arn "arn:aws:x:*:111:finance/*" no
    ArnEquals arn "arn:aws:x:*:999:store*/a" yes; ArnNotLike arn "arn:aws:x:*:999:*" no; ArnNotEquals arn "arn:aws:y:*:*:*" yes
    ArnLike arn "*" yes; ArnLike arn "arn:aws:x:*" yes; ArnEquals name "j*" yes; ArnLike name "arn:*:*:*:*:*" no
    NumericLessThan number 1.2 no; NumericLessThan number 2 yes; NumericLessThanEquals number "1.20" yes
    NumericGreaterThan number 1.11 yes; NumericGreaterThan number 1.2 no; NumericGreaterThanEquals number 2 no
    NumericGreaterThanEquals number 1.2 yes; NumericNotEquals number -1.2 yes; NumericEquals number "x" maybe
    NumericEquals number "1.200000000" yes; NumericEquals number "1.2000000000" maybe; NumericEquals number ".2" maybe
    DateEquals time "1970-01-02" yes; DateLessThan time "1970-01-02T00:00:01Z" yes; DateGreaterThan time 90000 no
    DateNotEquals time 86400 no; DateEquals time "soon" maybe
    Bool flag true yes; Bool flag "false" no; Bool absent false no; BoolIfExists absent false yes
    IpAddress ip "10.0.0.0/15" yes; IpAddress ip "10.0.0.0/16" no; NotIpAddress ip "10.1.2.3" no; IpAddress ip "::/0" no
    IpAddress ip6 "2001:db8::/32" yes; IpAddress ip "10.0.0.0/33" maybe; IpAddress name "10.0.0.0/8" maybe
    Null absent true yes; Null absent false no; Null name true no; Null name false yes; Null other true maybe
    StringNotEquals absent "a" yes; StringEqualsIfExists name "a" no; StringEqualsIfExists other "a" maybe
    StringNotEqualsIfExists absent "a" yes; StringEquals forgotten "a" maybe; StringEquals name "invented" maybe
    ForAllValues:StringEquals absent "a" yes; ForAllValues:StringEquals empty "a" yes; ForAllValues:StringEquals name "a" no
    ForAllValues:StringEquals list ["a","b","c"] yes; ForAllValues:StringEquals list "a" no; ForAllValues:StringEquals pair "b" no
    ForAllValues:StringNotEquals list "c" yes; ForAllValues:StringNotEquals list "a" no
    ForAnyValue:StringEquals list "b" yes; ForAnyValue:StringEquals list "c" no; ForAnyValue:StringNotEquals list "a" yes
    ForAnyValue:StringNotEquals absent "a" no; ForAnyValue:StringEqualsIfExists absent "a" yes; ForAnyValue:StringLike empty "a" no
    StringEquals list ["a","b"] yes; StringEquals list "c" no; StringEquals list "a" maybe
    StringEquals tag/team "a" no; StringEquals tag/aws:stack "a" maybe; StringEquals pairs:aws:s3:arn "a" no
    Resembles name "jobs" maybe; ForSome:StringEquals name "jobs" maybe; NullIfExists name false maybe"#;

#[test]
fn every_operator_compares_as_iams_guide_says() {
    assert_conditions(LOGS, &context(), OPERATORS);
}

#[test]
fn a_stored_context_gives_the_same_decisions() {
    let mut restored = Context::default();
    restored.extend(&Context::from_record(&context().to_record(usize::MAX)));
    assert_conditions(LOGS, &restored, OPERATORS);
}

#[test]
fn the_keys_that_a_record_has_no_room_for_become_unknown() {
    let mut context = Context::default();
    context.set("a:x", "12345");
    context.set("b:x", "123456");
    context.set("c:x", "12345");
    context.complete("a:");
    context.complete("b:");
    let record = context.to_record(16);
    assert_eq!(json!(record), json!({ "a:x": "12345", "c:x": "12345", "*a:": "" }));
    let table = "Null a:y true yes; Null b:x true maybe; Null c:x true no";
    assert_conditions(LOGS, &Context::from_record(&record), table);
    assert_conditions(LOGS, &Context::from_record(&[("[]a".into(), "[".into())].into()), "Null a true maybe");
}

#[test]
fn some_keys_follow_from_the_principal() {
    let mut context = Context::default();
    let of_role = format!(
        r#"ArnEquals aws:PrincipalArn "{ROLE}" yes; StringEquals aws:PrincipalAccount "123456789012" yes
        StringEquals kms:CallerAccount "1" no; StringEquals aws:PrincipalType "AssumedRole" yes; Bool aws:PrincipalIsAWSService false yes
        Null aws:username true yes; StringEquals aws:PrincipalTag/Team "shop" yes"#
    );
    assert_conditions(Principal::Role(&role()), &context, &format!("{of_role}; Null aws:PrincipalTag/x true maybe"));
    let of_service = r#"Bool aws:PrincipalIsAWSService true yes; StringEquals sts:ExternalId "a" no; Null aws:SourceArn true maybe
        StringEquals aws:PrincipalServiceName "logs.amazonaws.com" yes"#;
    assert_conditions(LOGS, &context, of_service);
    assert_conditions(Principal::Anonymous, &context, "Null aws:PrincipalArn true yes; Null aws:SourceIp true maybe");
    assert_conditions(Principal::Unknown, &context, "Null aws:PrincipalArn true maybe");
    context.complete("aws:PrincipalTag/");
    assert_conditions(Principal::Role(&role()), &context, &format!("{of_role}; Null aws:PrincipalTag/x true yes"));
}

#[test]
fn all_conditions_of_a_statement_must_hold() {
    for (condition, expected) in [
        (json!({ "StringEquals": { "name": "jobs", "flag": "true" }, "Null": { "absent": true } }), "yes"),
        (json!({ "StringEquals": { "name": "jobs", "flag": "false" } }), "no"),
        (json!({ "StringEquals": { "other": "a" }, "Bool": { "flag": false } }), "no"),
        (json!({ "StringEquals": "name" }), "maybe"),
    ] {
        let policy = policy(&json!({ "Principal": "*", "Condition": condition }));
        assert_eq!(decide(LOGS, context(), &policy, Some(QUEUE)), expected, "{condition}");
    }
}

#[test]
fn actions_ignore_case_and_resources_do_not() {
    for (mut changes, expected) in [
        (json!({ "Action": "SQS:send*" }), "yes"),
        (json!({ "Action": "sqs:SendMessage?" }), "no"),
        (json!({ "Action": "invented" }), "maybe"),
        (json!({ "Action": null, "NotAction": "iam:*" }), "yes"),
        (json!({ "Action": null, "NotAction": ["iam:*", "sqs:*"] }), "no"),
        (json!({ "Resource": "arn:aws:sqs:*:JOBS" }), "no"),
        (json!({ "Resource": null, "NotResource": "*:other" }), "yes"),
        (json!({ "Resource": null, "NotResource": "*:jobs" }), "no"),
    ] {
        changes["Principal"] = "*".into();
        assert_eq!(decide(LOGS, context(), &policy(&changes), Some(QUEUE)), expected, "{changes}");
    }
}

#[test]
fn variables_and_placeholders_leave_only_their_own_part_open() {
    let long = format!("{}${{other}}", "x".repeat(2_048));
    for (pattern, resource, expected) in [
        ("*:${name}", Some(QUEUE), "yes"),
        ("*:${absent}*", Some(QUEUE), "no"),
        ("*:${absent, 'jobs'}", Some(QUEUE), "yes"),
        ("*:${name, 'other'}", Some(QUEUE), "yes"),
        ("*:${other}", Some(QUEUE), "maybe"),
        ("*:${list}", Some(QUEUE), "maybe"),
        ("*:${star}", Some(QUEUE), "maybe"),
        ("*:${other}-dead", Some(QUEUE), "no"),
        ("*:j${other}s", Some(QUEUE), "maybe"),
        ("a${other}c", Some("abbc"), "maybe"),
        ("a${other}c", Some("ac"), "maybe"),
        ("a${other}c", Some("bac"), "no"),
        ("a${$}", Some("a$"), "yes"),
        ("*:${name", Some(QUEUE), "no"),
        (&long, Some(QUEUE), "maybe"),
        (&long[1..], Some(QUEUE), "no"),
        ("invented", Some(QUEUE), "maybe"),
        ("invented", Some("invented"), "yes"),
        ("secret-abcdef", Some("secret-??????"), "maybe"),
        ("secret-abcde", Some("secret-??????"), "no"),
        ("a/b/c/d", Some("a/invented/d"), "maybe"),
        ("a/b/c/e", Some("a/invented/d"), "no"),
        ("a/d", Some("a/invented/d"), "maybe"),
        ("A/?", Some("a/invented"), "maybe"),
        ("arn:*:sns:*:*:*", Some("arn:aws:sqs:eu-west-1:1:invented"), "no"),
        ("arn:*:sqs:*:*:j?bs", Some("arn:aws:sqs:eu-west-1:1:invented"), "maybe"),
        ("arn:*:1:jobs", Some("arn:aws:sqs:eu-west-1:1:invented"), "maybe"),
        ("arn:aws:invented:::invented", Some(QUEUE), "maybe"),
        ("arn:aws:invented:::invented", Some("arn:aws:sqs:eu-west-1:1:invented"), "yes"),
        (QUEUE, None, "maybe"),
        (QUEUE, Some("*"), "no"),
        ("*", None, "yes"),
    ] {
        let policy = policy(&json!({ "Principal": "*", "Resource": pattern }));
        assert_eq!(decide(LOGS, context(), &policy, resource), expected, "{pattern} {resource:?}");
    }
    let old_language = document(&json!({ "Principal": "*", "Resource": "*:${name}" })).replace("2012", "2008");
    for (text, expected) in [(old_language.as_str(), "no"), ("{", "maybe"), ("{}", "no")] {
        assert_eq!(decide(LOGS, context(), &Policy::parse("the policy", text), Some(QUEUE)), expected, "{text}");
    }
}
