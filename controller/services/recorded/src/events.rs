//! EventBridge: rules and their targets. No event comes, and no time either.

use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, WHOLE};
use drydock_kit::{AwsError, Protocol};
use serde_json::{Value, json};

const RULE: &str = "rule";
const TARGET: &str = "target";
const DEFAULT_BUS: &str = "default";

pub(super) const TABLE: Table = Table {
    name: "events",
    title: "EventBridge",
    endpoint: Endpoint::new(&[Protocol::Json11], "events", "AWSEvents."),
    kinds: &[
        Kind {
            name: RULE,
            key: &["EventBusName", "Rule|Name"],
            canonical: |_, name| last(name),
            made: r#"{
                "Arn": "arn:{partition}:events:{region}:{account}:rule/{Name}",
                "CreatedBy": "{account}"
            }"#,
            defaults: r#"{ "EventBusName": "default", "State": "ENABLED" }"#,
            completed: of_bus,
            arn: "Arn",
            missing: ("ResourceNotFoundException", "Rule {key} does not exist on EventBus {EventBusName}."),
            promises: "neither schedule nor pattern starts anything",
            ..Kind::PLAIN
        },
        Kind {
            name: TARGET,
            key: &["EventBusName", "Rule", "Id"],
            canonical: |_, name| last(name),
            defaults: r#"{ "EventBusName": "default" }"#,
            of: Some(RULE),
            holds: Some(("ValidationException", "Rule can't be deleted since it has targets.")),
            promises: "it is never called",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::new("PutRule", Does::Put, RULE, r#"{ "RuleArn": "{Arn}" }"#),
        Operation::new("DescribeRule", Does::Get, RULE, WHOLE),
        Operation::new("ListRules", Does::List, RULE, r#"{ "Rules": ["{*}"] }"#)
            .by(&[By::Is("EventBusName", "EventBusName"), By::Begins("NamePrefix", "Name")]),
        Operation::new("EnableRule", Does::Change, RULE, "{}").sets(r#"{ "State": "ENABLED" }"#),
        Operation::new("DisableRule", Does::Change, RULE, "{}").sets(r#"{ "State": "DISABLED" }"#),
        Operation::new("DeleteRule", Does::Forget, RULE, "{}"),
        Operation::new("PutTargets", Does::Put, TARGET, NONE_FAILED).each("Targets", "Id"),
        Operation::new("ListTargetsByRule", Does::List, TARGET, r#"{ "Targets": ["{*}"] }"#).by(&[By::Owner]),
        Operation::new("RemoveTargets", Does::Forget, TARGET, NONE_FAILED).each("Ids", "Id"),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#),
        Operation::new("TagResource", Does::Tag, "", "{}"),
        Operation::new("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceARN",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("ResourceNotFoundException", "The resource {arn} doesn't exist."),
    },
    pages: Pages { size: "Limit", from: "NextToken", next: "NextToken" },
    invalid: "ValidationException",
    limit: "LimitExceededException",
};

const NONE_FAILED: &str = r#"{ "FailedEntryCount": 0, "FailedEntries": [] }"#;

/// What an ARN ends with.
fn last(name: &str) -> String {
    name.rsplit('/').next().unwrap_or_default().to_owned()
}

/// Rules of a bus of one's own have it in their ARNs.
fn of_bus(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    if !members.contains_key("ScheduleExpression") && !members.contains_key("EventPattern") {
        return Err(records.invalid("Parameter(s) EventPattern or ScheduleExpression must be specified."));
    }
    let bus = members.get("EventBusName").and_then(Value::as_str).map(last).unwrap_or_default();
    if bus != DEFAULT_BUS {
        let arn = format!("arn:{{partition}}:events:{{region}}:{{account}}:rule/{bus}/{{Name}}");
        let arn = records.filling(&[members]).text(&arn);
        members.insert("Arn".to_owned(), json!(arn));
    }
    members.insert("EventBusName".to_owned(), json!(bus));
    Ok(())
}
