//! SNS: topics and their subscriptions. Nothing is published.

use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging};
use drydock_kit::{AwsError, Protocol};
use serde_json::{Value, json};

const TOPIC: &str = "topic";
const SUBSCRIPTION: &str = "subscription";

pub(super) const TABLE: Table = Table {
    name: "sns",
    title: "SNS",
    endpoint: Endpoint::new(&[Protocol::Query], "sns", ""),
    kinds: &[
        Kind {
            name: TOPIC,
            key: &["TopicArn|Name"],
            canonical: |_, name| name.rsplit(':').next().unwrap_or_default().to_owned(),
            made: r#"{
                "TopicArn": "arn:{partition}:sns:{region}:{account}:{Name}",
                "Attributes": {
                    "TopicArn": "arn:{partition}:sns:{region}:{account}:{Name}",
                    "Owner": "{account}",
                    "SubscriptionsConfirmed": "0", "SubscriptionsPending": "0", "SubscriptionsDeleted": "0"
                }
            }"#,
            defaults: r#"{ "Attributes": { "DisplayName": "" } }"#,
            maps: &["Attributes"],
            completed: with_policy,
            arn: "TopicArn",
            missing: ("NotFoundException", "Topic does not exist"),
            exists: (
                "InvalidParameterException",
                "Invalid parameter: Attributes Reason: Topic already exists with different attributes",
            ),
            promises: "nothing can be published to it",
            ..Kind::PLAIN
        },
        Kind {
            name: SUBSCRIPTION,
            key: &["SubscriptionArn"],
            id: Some(("SubscriptionArn", "{TopicArn}:{uuid}")),
            made: r#"{
                "Owner": "{account}",
                "Attributes": {
                    "SubscriptionArn": "{SubscriptionArn}", "TopicArn": "{TopicArn}", "Owner": "{account}",
                    "Protocol": "{Protocol}", "Endpoint": "{Endpoint}",
                    "ConfirmationWasAuthenticated": "true", "PendingConfirmation": "false"
                }
            }"#,
            defaults: r#"{ "Attributes": { "RawMessageDelivery": "false" } }"#,
            maps: &["Attributes"],
            unique: &["TopicArn", "Protocol", "Endpoint"],
            missing: ("NotFoundException", "Subscription does not exist"),
            exists: (
                "InvalidParameterException",
                "Invalid parameter: Attributes Reason: Subscription already exists with different attributes",
            ),
            of: Some(TOPIC),
            promises: "nothing is delivered, and nobody is asked to confirm",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::new("CreateTopic", Does::Ensure, TOPIC, r#"{ "TopicArn": "{TopicArn}" }"#),
        Operation::new("GetTopicAttributes", Does::Get, TOPIC, ATTRIBUTES),
        Operation::new("SetTopicAttributes", Does::Change, TOPIC, "{}").sets(ONE_ATTRIBUTE),
        Operation::new("DeleteTopic", Does::Forget, TOPIC, "{}"),
        Operation::new("ListTopics", Does::List, TOPIC, r#"{ "Topics": [{ "TopicArn": "{TopicArn}" }] }"#),
        Operation::new("Subscribe", Does::Ensure, SUBSCRIPTION, r#"{ "SubscriptionArn": "{SubscriptionArn}" }"#)
            .forgets(&["ReturnSubscriptionArn"]),
        Operation::new("GetSubscriptionAttributes", Does::Get, SUBSCRIPTION, ATTRIBUTES),
        Operation::new("SetSubscriptionAttributes", Does::Change, SUBSCRIPTION, "{}").sets(ONE_ATTRIBUTE),
        Operation::new("Unsubscribe", Does::Forget, SUBSCRIPTION, "{}"),
        Operation::new("ListSubscriptions", Does::List, SUBSCRIPTION, SUBSCRIPTIONS),
        Operation::new("ListSubscriptionsByTopic", Does::List, SUBSCRIPTION, SUBSCRIPTIONS).by(&[By::Owner]),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#),
        Operation::new("TagResource", Does::Tag, "", "{}"),
        Operation::new("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceArn",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("ResourceNotFoundException", "Resource does not exist"),
    },
    pages: Pages { size: "", from: "NextToken", next: "NextToken" },
    invalid: "InvalidParameterException",
    limit: "TopicLimitExceededException",
};

const ATTRIBUTES: &str = r#"{ "Attributes": "{Attributes}" }"#;
const SUBSCRIPTIONS: &str = r#"{ "Subscriptions": ["{*}"] }"#;
/// Of a request that has one by its name.
const ONE_ATTRIBUTE: &str = r#"{
    "Attributes": { "{AttributeName}": "{AttributeValue}" }, "AttributeName": null, "AttributeValue": null
}"#;

/// What the policy that SNS gives to a new topic lets its owner do.
const ACTIONS: [&str; 8] = [
    "SNS:GetTopicAttributes",
    "SNS:SetTopicAttributes",
    "SNS:AddPermission",
    "SNS:RemovePermission",
    "SNS:DeleteTopic",
    "SNS:Subscribe",
    "SNS:ListSubscriptionsByTopic",
    "SNS:Publish",
];

fn with_policy(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let arn = members.get("TopicArn").cloned().unwrap_or_default();
    let Some(Value::Object(attributes)) = members.get_mut("Attributes") else { return Ok(()) };
    let policy = json!({
        "Version": "2008-10-17",
        "Id": "__default_policy_ID",
        "Statement": [{
            "Sid": "__default_statement_ID", "Effect": "Allow", "Principal": { "AWS": "*" }, "Action": ACTIONS,
            "Resource": arn, "Condition": { "StringEquals": { "AWS:SourceOwner": records.scope.account } },
        }],
    });
    attributes.entry("Policy").or_insert_with(|| json!(ordered(policy)));
    Ok(())
}

/// As text, in an order that no setting of a library changes.
fn ordered(mut document: Value) -> String {
    document.sort_all_objects();
    document.to_string()
}
