//! Topics: the requests that AWS refuses or treats as repetitions, pending subscriptions, permissions, and the forms of links.

use drydock_kit::SCHEMA_KEPT_DATA;
use drydock_kit::outbox::{self, HttpDelivery};
use drydock_messaging::{TRACE_HEADER, hide_pending_arns};
use drydock_world::{ask_as_controller, refused, scope};

use super::*;

const TOPIC: &str = "arn:aws:sns:eu-west-1:123456789012:news";
const ELSEWHERE: &str = "arn:aws:sns:us-east-1:123456789012:news";

fn with_topic(mut world: World) -> World {
    done(&mut world, "sns:CreateTopic", json!({ "Name": "news" }));
    create(&mut world, "q", json!({}));
    world
}

fn subscription(attributes: Value) -> Value {
    json!({ "TopicArn": TOPIC, "Protocol": "sqs", "Endpoint": arn("q"), "Attributes": attributes })
}

fn message(name: &str, attribute: Value) -> Value {
    json!({ "Id": "1", "TopicArn": TOPIC, "Message": "a", "MessageAttributes": { name: attribute } })
}

fn batch(entries: Value) -> Value {
    json!({ "TopicArn": TOPIC, "PublishBatchRequestEntries": entries })
}

fn attributes(world: &mut World, subscription: &Value) -> Value {
    done(world, "sns:GetSubscriptionAttributes", subscription.clone())["Attributes"].take()
}

#[test]
fn mistakes_get_the_errors_of_aws() {
    // 26 values count three times on the third level, and two values of the first level double that.
    let policy = json!({ "a": { "b": { "c": vec![1; 26] } }, "d": [1, 2] }).to_string();
    let without_label = json!({ "DataType": "String.", "StringValue": "a" });
    let rename = json!({ "TopicArn": ELSEWHERE, "AttributeName": "DisplayName", "AttributeValue": "News" });
    for (operation, request, ending) in [
        ("SetTopicAttributes", rename, "Invalid parameter: TopicArn"),
        ("Unsubscribe", json!({ "SubscriptionArn": "pending confirmation" }), "at least 6 elements, not 1"),
        ("Unsubscribe", json!({ "SubscriptionArn": TOPIC }), "SubscriptionId"),
        ("Subscribe", json!({ "TopicArn": TOPIC, "Protocol": "sms", "Endpoint": "+49--30" }), "endpoint: +49--30"),
        ("Subscribe", subscription(json!({ "RawMessageDelivery": "" })), "Invalid value []. Must be true or false."),
        (
            "Subscribe",
            subscription(json!({ "FilterPolicy": policy, "FilterPolicyScope": "MessageBody" })),
            "too complex",
        ),
        ("Publish", message("a", without_label), "Binary, Number, and String."),
        ("PublishBatch", batch(json!([message("a", json!({ "DataType": "String" }))])), "attribute type 'String'."),
        (
            "PublishBatch",
            batch(json!([{ "Id": "1", "Message": "{}", "MessageStructure": "json" }])),
            "JSON message body",
        ),
    ] {
        let (world, operation) = (&mut with_topic(world()), &format!("sns:{operation}"));
        let refusal = ask(world, operation, &request).unwrap_err();
        assert!(refusal.ends_with(ending), "{refusal}");
    }
}

#[test]
fn refusals_have_the_words_of_aws() {
    let world = &mut with_topic(world());
    let valid = json!({ "DataType": "String", "StringValue": "a" });
    let entry = |id: &str| json!({ "Id": id, "Message": "a" });
    for (operation, request, part) in [
        (
            "Publish",
            json!({ "TopicArn": "a:b", "Message": "a" }),
            "TopicArn Reason: An ARN must have at least 6 elements, not 2",
        ),
        ("Publish", json!({ "TopicArn": ELSEWHERE, "Message": "a" }), "Invalid parameter: TopicArn"),
        ("Publish", json!({ "PhoneNumber": "none", "Message": "a" }), "none is not valid to publish to"),
        ("Publish", message("a b", valid.clone()), "Invalid non-alphanumeric character '#x20'"),
        ("Publish", message("a.", valid), "ending with character '.'"),
        ("Publish", message("a", json!({ "DataType": "Binary", "StringValue": "a" })), "must use field 'Binary'"),
        ("PublishBatch", batch(json!([entry("a"), entry("a")])), "have the same Id"),
        ("PublishBatch", batch(json!([entry("a"), entry("b c")])), "an impermissible character: b c"),
        ("PublishBatch", batch(json!([entry(&"a".repeat(81))])), "is too long"),
        (
            "Subscribe",
            subscription(json!({ "RedrivePolicy": "{" })),
            "Attributes Reason: RedrivePolicy: failed to parse JSON.",
        ),
        ("ConfirmSubscription", json!({ "TopicArn": TOPIC, "Token": "guess" }), ": Invalid token"),
        ("ConfirmSubscription", json!({ "TopicArn": format!("{TOPIC}2"), "Token": "ab" }), "Invalid parameter: Token"),
    ] {
        let refusal = ask(world, &format!("sns:{operation}"), &request).unwrap_err();
        assert!(refusal.contains(part), "{refusal}");
    }
}

#[test]
fn a_repeated_request_may_spell_its_attributes_differently() {
    let world = &mut with_topic(world());
    done(world, "sns:CreateTopic", json!({ "Name": "news", "Attributes": { "FifoTopic": "false" } }));
    let first = done(world, "sns:Subscribe", subscription(json!({ "RawMessageDelivery": "TRUE" })));
    let same = json!({ "RawMessageDelivery": "true", "FilterPolicyScope": "MessageAttributes", "FilterPolicy": "" });
    assert_eq!(done(world, "sns:Subscribe", subscription(same)), first);
    for other in [json!({ "RawMessageDelivery": "false" }), json!({ "FilterPolicyScope": "MessageBody" })] {
        refused(world, "sns:Subscribe", subscription(other), "InvalidParameterException");
    }
    let mut change = first.clone();
    change["AttributeName"] = json!("FilterPolicyScope");
    change["AttributeValue"] = json!("MessageBody");
    done(world, "sns:SetSubscriptionAttributes", change);
    let shown = attributes(world, &first);
    assert_eq!((&shown["RawMessageDelivery"], &shown["FilterPolicyScope"]), (&json!("true"), &Value::Null));
}

#[test]
fn a_pending_subscription_has_its_arn_only_on_request() {
    for (protocol, endpoint) in [("email", "ann@example.com"), ("http", "http://127.0.0.1:1")] {
        let world = &mut with_topic(world());
        let mut request = json!({ "TopicArn": TOPIC, "Protocol": protocol, "Endpoint": endpoint });
        assert_eq!(done(world, "sns:Subscribe", request.clone())["SubscriptionArn"], "pending confirmation");
        request["ReturnSubscriptionArn"] = json!(true);
        let pending = done(world, "sns:Subscribe", request);
        assert_eq!(attributes(world, &pending)["PendingConfirmation"], "true");

        let confirmed = done(world, "sns:Subscribe", subscription(json!({})));
        let mut listed = done(world, "sns:ListSubscriptions", json!({}));
        hide_pending_arns(listed.as_object_mut().unwrap());
        let listed = listed["Subscriptions"].as_array().unwrap();
        let arn_of =
            |protocol: &str| &listed.iter().find(|one| one["Protocol"] == protocol).unwrap()["SubscriptionArn"];
        assert_eq!((arn_of(protocol), arn_of("sqs")), (&json!("PendingConfirmation"), &confirmed["SubscriptionArn"]));
    }
}

#[test]
fn tokens_and_links_have_the_forms_of_aws_and_earlier_tokens_still_confirm() {
    for (earlier, token_chars, link) in [(false, 288, "/_drydock/sns/?Action="), (true, 64, "/_drydock/sns?Action=")] {
        let current = world().schema;
        let world = &mut with_topic(world().at_schema(if earlier { SCHEMA_KEPT_DATA } else { current }));
        done(
            world,
            "sns:Subscribe",
            json!({ "TopicArn": TOPIC, "Protocol": "http", "Endpoint": "http://127.0.0.1:1" }),
        );
        let name = outbox::schedule(&world.state, &scope()).next().unwrap().1.to_owned();
        let delivery: HttpDelivery = world.state.document(&scope(), &name).unwrap();
        let body: Value = delivery.body.parse().unwrap();
        assert_eq!(text(&body, "/Token").len(), token_chars);
        assert!(text(&body, "/SubscribeURL").contains(link), "{body}");
        world.schema = current;
        let confirmed = done(world, "sns:ConfirmSubscription", body);
        assert_eq!(attributes(world, &confirmed)["PendingConfirmation"], "false");
    }
}

#[test]
fn a_copy_has_the_trace_and_the_signature_version_and_only_a_standard_topics_group() {
    let header = "Root=1-5759e988-bd862e3fe1be46a994272793";
    for (name, settings, group) in [
        ("plain", json!({ "SignatureVersion": "2" }), json!("g")),
        ("ordered.fifo", json!({ "FifoTopic": "true", "ContentBasedDeduplication": "true" }), Value::Null),
    ] {
        let world = &mut with_topic(world());
        let topic = done(world, "sns:CreateTopic", json!({ "Name": name, "Attributes": settings }))["TopicArn"].take();
        done(world, "sns:Subscribe", json!({ "TopicArn": topic, "Protocol": "sqs", "Endpoint": arn("q") }));
        let request = json!({ "TopicArn": topic, "Message": "a", "MessageGroupId": "g", TRACE_HEADER: header });
        ask_as_controller(world, "sns:Publish", &request).unwrap();
        let copy = &receive(world, "q", 1)[0];
        assert_eq!(
            (&copy["Attributes"]["MessageGroupId"], &copy["Attributes"]["AWSTraceHeader"]),
            (&group, &json!(header))
        );
        let body: Value = text(copy, "/Body").parse().unwrap();
        assert_eq!(body["SignatureVersion"], settings["SignatureVersion"]);
    }
}

#[test]
fn a_permission_is_a_statement_of_the_topics_policy() {
    let world = &mut with_topic(world());
    let policy = |world: &mut World| -> Value {
        text(&done(world, "sns:GetTopicAttributes", json!({ "TopicArn": TOPIC })), "/Attributes/Policy")
            .parse()
            .unwrap()
    };
    let before = policy(world);
    let permission = |label: &str, action: &str| json!({ "TopicArn": TOPIC, "Label": label, "AWSAccountId": ["111122223333"], "ActionName": [action] });
    done(world, "sns:AddPermission", permission("partner", "Publish"));
    let principal = json!({ "AWS": "arn:aws:iam::111122223333:root" });
    let statement = json!({ "Sid": "partner", "Effect": "Allow", "Principal": principal, "Action": "SNS:Publish", "Resource": TOPIC });
    assert_eq!(policy(world)["Statement"][1], statement);
    refused(world, "sns:AddPermission", permission("partner", "Subscribe"), "InvalidParameterException");
    refused(world, "sns:AddPermission", permission("other", "SendMessage"), "InvalidParameterException");
    done(world, "sns:RemovePermission", json!({ "TopicArn": TOPIC, "Label": "partner" }));
    assert_eq!(policy(world), before);
}
