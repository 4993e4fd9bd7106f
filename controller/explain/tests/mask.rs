//! A mask finds its values in every form, and leaves the rest of a text readable.

use drydock_explain::findings::{printable, printable_lines};
use drydock_explain::mask::Mask;
use drydock_explain::secrets::is_likely_secret;
use drydock_proto::control::{
    CheckResponse, Comparison, Coverage, Finding, FindingResource, MissingFact, ResourceChange, ServiceCoverage,
};

fn mask_of(values: &[&str]) -> Mask {
    let mut mask = Mask::new();
    mask.extend(values);
    mask
}

#[test]
fn a_value_is_found_in_every_form() {
    let odd = "a<b> \"c\" & d\\e";
    let lines = "first line here\r\n  second line here\n";
    for (value, text, expected) in [
        ("hunter2", "arn:x/hunter2suffix, HUNTER2.", "arn:x/****suffix, ****."),
        ("hunter2", "aHVudGVyMg==", "****=="),
        ("Größe-geheim", "GRÖSSE-GEHEIM", "****"),
        (odd, r#"{"v":"a<b> \"c\" & d\\e"}"#, r#"{"v":"****"}"#),
        (odd, r#"a\u003cb\u003e \"c\" \u0026 d\\e"#, "****"),
        (odd, r#"a<b> \\\"c\\\" & d\\\\e"#, "****"),
        (odd, "?q=a%3Cb%3E+%22c%22+%26+d%5Ce&r", "?q=****&r"),
        (odd, "a&lt;b&gt; &quot;c&quot; &amp; d\\e", "****"),
        (lines, "got first line here second line here.", "got ****."),
        (lines, r"got first line here\r\n  second line here\n", r"got ****\n"),
        (lines, "only second line here", "only ****"),
        ("correct horse battery staple", "it is correct horse …", "it is **** …"),
        ("abcdefghijklmnopqrstuvwxyz", "'abcdefghijklmn' is long", "'****' is long"),
        ("ghp_0123456789abcdefghij", "ends in …6789abcdefghij", "ends in …****"),
        ("postgres://app:swordfish@db/shop", "app at db with swordfish", "app at db with ****"),
        (r#"{"engine": "mysql", "password": "swordfish"}"#, "mysql with swordfish", "mysql with ****"),
    ] {
        assert_eq!(mask_of(&[value]).hide(text), expected, "{value}");
    }
    assert_eq!(mask_of(&["abc-123-def", "def-456-ghi"]).hide("(abc-123-def-456-ghi)"), "(****)");
}

#[test]
fn short_values_and_common_starts_leave_a_report_readable() {
    let arn = "arn:aws:ssm:eu-central-1:123456789012:parameter/token";
    let mask = mask_of(&["1", "true", "", " ", "-", "abc", "admin", arn]);
    let text = "1 of 10 is true - abc, administrator, eu-central-1, arn:aws:ssm:eu-central-1:123456789012:parameter/*";
    assert_eq!(mask.hide(text), text);
    assert_eq!(mask.hide("Value (abc) for admin is \"1\""), "Value (****) for **** is \"****\"");
}

#[test]
fn settings_are_told_from_secrets() {
    for value in ["production", "8080", "1.25.3", "10.0.0.0/16", "eu-west-1", "arn:aws:iam::1:role/a", ""] {
        assert!(!is_likely_secret("VALUE", value), "{value}");
    }
    for (name, value) in [("VALUE", "hunter2"), ("VALUE", "made-up"), ("DB_PASSWORD", "letmein"), ("card_pin", "1234")]
    {
        assert!(is_likely_secret(name, value), "{name}={value}");
    }
    assert!(!is_likely_secret("SECRET_NAME", "shop"));
}

#[test]
fn no_field_of_a_report_keeps_a_secret_or_a_control() {
    let text = || "a hunter2 \u{202e}b\u{1b}".to_owned();
    let place = "main\u{2066}.tf".to_owned();
    let resource = FindingResource {
        resource_type: "AWS::ECS::Service".into(),
        id: format!("service/{}/a", text()),
        name: text(),
        stack: text(),
        logical_id: place.clone(),
        file: place.clone(),
        ..FindingResource::default()
    };
    let finding = Finding {
        resource: Some(resource.clone()),
        affected: vec![FindingResource { id: text(), ..FindingResource::default() }],
        cause: text(),
        symptom: text(),
        evidence: vec![text()],
        fix: text(),
        ..Finding::default()
    };
    let missing_facts = vec![MissingFact { name: text(), ..MissingFact::default() }];
    let service = ServiceCoverage { service: Some(resource.clone()), missing_facts, ..ServiceCoverage::default() };
    let change = ResourceChange { resource: Some(resource), properties: vec![place.clone()], ..Default::default() };
    let mut report = CheckResponse {
        findings: vec![finding],
        coverage: Some(Coverage { services: vec![service], assumptions: vec![text()] }),
        comparison: Some(Comparison { base: place, changes: vec![change], ..Comparison::default() }),
        ..CheckResponse::default()
    };
    mask_of(&["hunter2", "main"]).hide_in_report(&mut report);
    let json = serde_json::to_string(&report).unwrap();
    assert!(json.is_ascii() && !json.contains("hunter2") && !json.contains("\\u"), "{json}");
    assert_eq!(report.findings[0].cause, "a ****  b ");
    assert_eq!(report.findings[0].resource.as_ref().unwrap().file, "main .tf");
}

#[test]
fn only_characters_that_change_the_display_are_removed() {
    assert_eq!(printable("a\u{202e}b\u{2067}c\u{61c}d\u{2028}e\u{9b}f\u{e0041}g\n"), "a b c d e f g ");
    assert_eq!(printable("שלום 👩\u{200d}🚀 é"), "שלום 👩\u{200d}🚀 é");
    assert_eq!(printable_lines("a\r\n\tb\rc\u{1b}[2J\n"), "a\n\tb c [2J\n");
}
