//! The mail that both APIs hold.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_world::{World, done, refused};
use serde_json::{Value, json};

pub(crate) fn simple(to: &str, subject: &str) -> Value {
    let message = json!({ "Subject": { "Data": subject }, "Body": { "Text": { "Data": "text" }, "Html": { "Data": "<b>html</b>" } } });
    json!({ "Source": "Shop <shop@shop.test>", "Destination": { "ToAddresses": [to] }, "Message": message })
}

pub(crate) fn subjects(world: &mut World, to: &str) -> Vec<Value> {
    let listed = done(world, "ses:ListMail", json!({ "limit": 10_000, "to": to }));
    listed["mail"].as_array().unwrap().iter().map(|mail| mail["subject"].clone()).collect()
}

/// The message of a response, or of one of its results.
pub(crate) fn held(world: &mut World, sent: &Value) -> Value {
    done(world, "ses:GetMail", json!({ "id": sent["MessageId"] }))
}

#[test]
fn the_messages_of_both_apis_are_listed_from_the_newest_until_they_are_cleared() {
    let world = &mut crate::world();
    let first = done(world, "ses:SendEmail", simple("Ann@shop.test", "first"));
    let second = simple("bob@shop.test", "second");
    let second = json!({ "FromEmailAddress": second["Source"], "Destination": second["Destination"], "Content": { "Simple": second["Message"] } });
    done(world, "sesv2:SendEmail", second);
    assert_eq!(subjects(world, ""), ["second", "first"]);
    assert_eq!(subjects(world, "ann@"), ["first"]);
    let mail = held(world, &first);
    assert_eq!([&mail["from"], &mail["text"], &mail["html"]], ["Shop <shop@shop.test>", "text", "<b>html</b>"]);
    assert_eq!(world.reimported().digest(), world.state.digest());
    assert_eq!(done(world, "ses:ClearMail", json!({}))["cleared"], 2);
    refused(world, "ses:GetMail", json!({ "id": first["MessageId"] }), "NotFoundException");
}

#[test]
fn a_raw_message_is_decoded_and_keeps_only_the_names_of_its_files() {
    let world = &mut crate::world();
    let raw = "From: shop@shop.test\r\nTo: ann@shop.test\r\nSubject: =?UTF-8?Q?Gr=C3=BC=C3=9Fe?=\r\n\
        Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\nContent-Type: text/plain\r\n\r\nhello\r\n\
        --b\r\nContent-Type: application/pdf\r\nContent-Disposition: attachment; filename=a.pdf\r\n\r\n12345\r\n--b--\r\n";
    let sent = done(world, "ses:SendRawEmail", json!({ "RawMessage": { "Data": STANDARD.encode(raw) } }));
    let mail = held(world, &sent);
    assert_eq!([&mail["subject"], &mail["to"][0], &mail["text"]], ["Grüße", "ann@shop.test", "hello"]);
    assert_eq!(mail["attachments"], json!([{ "name": "a.pdf", "bytes": 5 }]));
}

#[test]
fn an_image_is_listed_once_however_it_is_shown() {
    let world = &mut crate::world();
    for disposition in ["Content-Disposition: attachment\r\n", "Content-Disposition: inline\r\n", ""] {
        let raw = format!(
            "From: shop@shop.test\r\nTo: ann@shop.test\r\nSubject: s\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n\
            --b\r\nContent-Type: text/plain\r\n\r\nhello\r\n\
            --b\r\nContent-Type: image/png; name=logo.png\r\n{disposition}\r\n12345\r\n--b--\r\n"
        );
        let sent = done(world, "ses:SendRawEmail", json!({ "RawMessage": { "Data": STANDARD.encode(raw) } }));
        assert_eq!(held(world, &sent)["attachments"], json!([{ "name": "logo.png", "bytes": 5 }]), "{disposition}");
    }
}

#[test]
fn a_message_that_ses_would_refuse_is_not_held() {
    let world = &mut crate::world();
    let with_recipients = |count: usize| {
        let mut request = simple("", "many");
        request["Destination"]["ToAddresses"] = json!(vec!["ann@shop.test"; count]);
        request
    };
    for request in [simple("nobody", "a"), with_recipients(0), with_recipients(51)] {
        refused(world, "ses:SendEmail", request, "InvalidParameterValue");
    }
    done(world, "ses:SendEmail", with_recipients(50));
    assert_eq!(subjects(world, ""), ["many"]);
}

#[test]
fn the_requests_addresses_replace_those_of_a_raw_message() {
    let world = &mut crate::world();
    let raw = "From: Shop <shop@shop.test>\r\nTo: Ann <ann@shop.test>, al@shop.test\r\nCc: bob@shop.test\r\n\
        Reply-To: help@shop.test\r\nContent-Type: text/html\r\n\r\n<b>hello</b>";
    let raw = json!({ "Data": STANDARD.encode(raw) });
    let mut send = |operation, request| {
        let sent = done(world, operation, request);
        let mail = held(world, &sent);
        assert_eq!(
            json!([mail["text"], mail["html"], mail["replyTo"]]),
            json!([null, "<b>hello</b>", ["help@shop.test"]])
        );
        json!([mail["from"], mail["to"], mail["cc"], mail["bcc"]])
    };
    let request = json!({ "Source": "a@shop.test", "Destinations": ["ANN@shop.test", "bob@shop.test", "cy@shop.test"], "RawMessage": raw });
    assert_eq!(
        send("ses:SendRawEmail", request),
        json!(["a@shop.test", ["ANN@shop.test"], ["bob@shop.test"], ["cy@shop.test"]])
    );
    let request = json!({ "Destination": { "CcAddresses": ["cy@shop.test"] }, "Content": { "Raw": raw } });
    assert_eq!(send("sesv2:SendEmail", request), json!(["Shop <shop@shop.test>", [], ["cy@shop.test"], []]));
    let request = json!({ "Destination": {}, "Content": { "Raw": raw } });
    assert_eq!(send("sesv2:SendEmail", request)[1], json!(["Ann <ann@shop.test>", "al@shop.test"]));
}

#[test]
fn each_message_of_a_template_has_its_own_data_or_the_default() {
    let world = &mut crate::world();
    let (to, own) = (json!({ "ToAddresses": ["ann@shop.test"] }), json!({ "ReplacementTemplateData": r#"{"a":1}"# }));
    let entries = json!([{ "Destination": to }, { "Destination": to, "ReplacementTemplateData": r#"{"a":1}"# }]);
    let request =
        json!({ "Source": "shop@shop.test", "Template": "t", "DefaultTemplateData": "{}", "Destinations": entries });
    let first = done(world, "ses:SendBulkTemplatedEmail", request)["Status"].take();
    let entries = json!([{ "Destination": to }, { "Destination": to, "ReplacementEmailContent": { "ReplacementTemplate": own } }]);
    let content = json!({ "Template": { "TemplateName": "t", "TemplateData": "{}" } });
    let request =
        json!({ "FromEmailAddress": "shop@shop.test", "DefaultContent": content, "BulkEmailEntries": entries });
    let second = done(world, "sesv2:SendBulkEmail", request)["BulkEmailEntryResults"].take();
    for results in [first, second] {
        let [usual, changed] = [0, 1].map(|index| held(world, &results[index]));
        assert_eq!([&usual["template"], &usual["templateData"], &changed["templateData"]], ["t", "{}", r#"{"a":1}"#]);
    }
    let single = |data| json!({ "Source": "shop@shop.test", "Destination": to, "Template": "t", "TemplateData": data });
    let sent = done(world, "ses:SendTemplatedEmail", single("{}"));
    assert_eq!(held(world, &sent)["to"], to["ToAddresses"]);
    refused(world, "ses:SendTemplatedEmail", single("[]"), "InvalidParameterValue");
}

#[test]
fn an_inline_template_is_held_with_its_files() {
    let world = &mut crate::world();
    let template = json!({
        "TemplateContent": { "Subject": "Hello {{name}}", "Text": "text", "Html": "html" }, "TemplateData": "{}",
        "Attachments": [{ "FileName": "a.pdf", "RawContent": STANDARD.encode("1234567") }],
    });
    let to = json!({ "ToAddresses": ["ann@shop.test"] });
    let request =
        json!({ "FromEmailAddress": "shop@shop.test", "Destination": to, "Content": { "Template": template } });
    let sent = done(world, "sesv2:SendEmail", request);
    let mail = held(world, &sent);
    assert_eq!([&mail["subject"], &mail["text"], &mail["html"]], ["Hello {{name}}", "text", "html"]);
    assert_eq!(mail["attachments"], json!([{ "name": "a.pdf", "bytes": 7 }]));
}
