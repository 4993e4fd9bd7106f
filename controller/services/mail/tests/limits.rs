//! What is refused, cut off and dropped.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_world::{World, ask, done, refused};
use serde_json::{Value, json};

use crate::sending::{held, simple, subjects};

const BODY_BYTES_MAX: usize = 128 * 1_024;

fn send_text(world: &mut World, subject: &str, text: &str) -> Value {
    let mut request = simple("ann@shop.test", subject);
    request["Message"]["Body"]["Text"]["Data"] = text.into();
    let sent = done(world, "ses:SendEmail", request);
    held(world, &sent)
}

#[test]
fn an_address_needs_a_user_and_a_domain_in_ascii() {
    let world = &mut crate::world();
    let of_length = |bytes: usize| format!("{}@a.test", "a".repeat(bytes - 7));
    for address in ["a+b@my-shop.test", "\"a b\"@a.test", "\"@a.test", "Jürgen <j@a.test>", &of_length(640)] {
        assert!(ask(world, "ses:SendEmail", &simple(address, "a")).is_ok(), "{address}");
    }
    let bad_users = ["@a.test", "a b@a.test", "a,b@a.test", "\"a b@a.test", "a b\"@a.test", "\"ü\"@a.test"];
    let others = ["a@test", "a@a..test", "a@a!.test", "A\nB <a@a.test>", &of_length(641)];
    for address in bad_users.into_iter().chain(others) {
        refused(world, "ses:SendEmail", simple(address, "a"), "InvalidParameterValue");
    }
}

#[test]
fn a_message_has_at_most_50_addresses_for_replies() {
    let world = &mut crate::world();
    let with_replies = |count: usize| {
        let mut request = simple("ann@shop.test", "a");
        request["ReplyToAddresses"] = json!(vec!["help@shop.test"; count]);
        request
    };
    done(world, "ses:SendEmail", with_replies(50));
    refused(world, "ses:SendEmail", with_replies(51), "InvalidParameterValue");
}

#[test]
fn a_raw_message_of_the_first_api_has_at_most_10_mib() {
    let world = &mut crate::world();
    let of_size = |bytes: usize| {
        let mut raw = b"From: shop@shop.test\r\nTo: ann@shop.test\r\n\r\n".to_vec();
        raw.resize(bytes, b'a');
        json!({ "RawMessage": { "Data": STANDARD.encode(raw) } })
    };
    done(world, "ses:SendRawEmail", of_size(10 << 20));
    refused(world, "ses:SendRawEmail", of_size((10 << 20) + 1), "InvalidParameterValue");
}

#[test]
fn a_long_text_is_cut_between_characters_and_says_so() {
    let world = &mut crate::world();
    assert_eq!(send_text(world, "a", &"a".repeat(BODY_BYTES_MAX))["isCut"], false);
    let whole = "a".repeat(BODY_BYTES_MAX - 1);
    let mail = send_text(world, "a", &format!("{whole}ü"));
    assert!(mail["text"] == whole && mail["isCut"] == true);
}

#[test]
fn the_oldest_messages_give_way_to_the_newest() {
    let world = &mut crate::world();
    send_text(world, "oldest", "text");
    let recipients = vec![json!({ "Destination": { "ToAddresses": ["bob@shop.test"] } }); 50];
    let bulk =
        json!({ "Source": "shop@shop.test", "Template": "t", "DefaultTemplateData": "{}", "Destinations": recipients });
    for _ in 0..20 {
        assert_eq!(subjects(world, "ann@"), ["oldest"]);
        done(world, "ses:SendBulkTemplatedEmail", bulk.clone());
    }
    assert!(subjects(world, "ann@").is_empty());
    assert_eq!(drydock_mail::held::count(&world.state), 1_000);

    // Each has a little more than its text, so one less than 16 MiB / 128 KiB fits.
    for _ in 0..128 {
        send_text(world, "large", &"a".repeat(BODY_BYTES_MAX));
    }
    assert_eq!(subjects(world, ""), ["large"; 127]);
}

#[test]
fn the_quota_counts_the_mail_of_the_last_day() {
    let world = &mut crate::world();
    let sent = |world: &mut World| done(world, "ses:GetSendQuota", json!({}))["SentLast24Hours"].as_f64();
    send_text(world, "a", "text");
    world.now += 86_400_000 / 2;
    send_text(world, "b", "text");
    assert_eq!(sent(world), Some(2.0));
    world.now += 86_400_000 * 3 / 4;
    assert_eq!(sent(world), Some(1.0));
    assert_eq!(done(world, "sesv2:GetAccount", json!({}))["SendQuota"]["SentLast24Hours"].as_f64(), Some(1.0));
}
