//! The mail that both APIs hold.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_world::{World, done, refused};
use serde_json::{Value, json};

fn simple(to: &str, subject: &str) -> Value {
    let message = json!({ "Subject": { "Data": subject }, "Body": { "Text": { "Data": "text" }, "Html": { "Data": "<b>html</b>" } } });
    json!({ "Source": "Shop <shop@shop.test>", "Destination": { "ToAddresses": [to] }, "Message": message })
}

fn subjects(world: &mut World, to: &str) -> Vec<Value> {
    let listed = done(world, "ses:ListMail", json!({ "limit": 10_000, "to": to }));
    listed["mail"].as_array().unwrap().iter().map(|mail| mail["subject"].clone()).collect()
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
    let mail = done(world, "ses:GetMail", json!({ "id": first["MessageId"] }));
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
    let mail = done(world, "ses:GetMail", json!({ "id": sent["MessageId"] }));
    assert_eq!([&mail["subject"], &mail["to"][0], &mail["text"]], ["Grüße", "ann@shop.test", "hello"]);
    assert_eq!(mail["attachments"], json!([{ "name": "a.pdf", "bytes": 5 }]));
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
