//! EventBridge's table: event buses, rules and their targets.

mod bus;
mod diagnosis;
mod input;
mod invocation;
mod loops;
mod permissions;
mod policies;
mod rules;
mod tags;
mod targets;

pub(crate) use bus::{announce, envelope, fire_rule, publish_from_ecs};
use drydock_kit::Origin::Aws;
use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, WHOLE};
use drydock_kit::{AwsError, Protocol, SCHEMA_KEPT_DATA};
pub(crate) use invocation::{Cause, invoke, keep_trigger, measure, update_trigger};
pub(crate) use loops::problems;
pub(crate) use policies::{BUS_POLICY, STATEMENT};
pub(crate) use rules::{MISSING_BUS, PATTERN, RULES, follow, is_name, targets_of};
use serde_json::{Value, json};
pub use targets::task_request;
pub(crate) use targets::{Kind as TargetKind, check as check_target};

use crate::{activation, overview};

const ARCHIVE: &str = "archive";
const BUS: &str = "event bus";
const RULE: &str = "rule";
const TARGET: &str = "target";
const DEFAULT_BUS: &str = "default";

pub(crate) static TABLE: Table = Table {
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
            acts: true,
            promises: "see [events and schedules](../services/events.md)",
            ..Kind::PLAIN
        },
        Kind {
            name: TARGET,
            key: &["EventBusName", "Rule", "Id"],
            canonical: |_, name| last(name),
            defaults: r#"{ "EventBusName": "default" }"#,
            of: Some(RULE),
            makes_calls: true,
            holds: Some(("ValidationException", "Rule can't be deleted since it has targets.")),
            acts: true,
            promises: "tasks, queues, topics, functions, state machines, streams, pipelines, log groups and buses are invoked; any other target is only stored",
            ..Kind::PLAIN
        },
        Kind {
            name: BUS,
            key: &["Name"],
            canonical: |_, name| last(name),
            made: r#"{ "Arn": "arn:{partition}:events:{region}:{account}:event-bus/{Name}", "CreationTime": "{now}" }"#,
            changed: r#"{ "LastModifiedTime": "{now}" }"#,
            arn: "Arn",
            missing: ("ResourceNotFoundException", "Event bus {key} does not exist."),
            exists: ("ResourceAlreadyExistsException", "Event bus {Name} already exists."),
            acts: true,
            built_in: |records| vec![rules::default_bus(records)],
            promises: "it carries events; its encryption and logging are only stored",
            ..Kind::PLAIN
        },
        policies::KIND,
        Kind {
            name: ARCHIVE,
            key: &["ArchiveName"],
            made: r#"{
                "ArchiveArn": "arn:{partition}:events:{region}:{account}:archive/{ArchiveName}", "CreationTime": "{now}",
                "State": "ENABLED", "EventCount": 0, "SizeBytes": 0
            }"#,
            defaults: r#"{ "RetentionDays": 0 }"#,
            missing: ("ResourceNotFoundException", "Archive {key} does not exist."),
            exists: ("ResourceAlreadyExistsException", "Archive {ArchiveName} already exists."),
            promises: "no event is archived, and replays are refused",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::added("CreateEventBus", Does::Create, BUS, NEW_BUS)
            .prepared(rules::check_new_bus)
            .since(SCHEMA_KEPT_DATA, Some(&RELEASED_CREATE_BUS)),
        Operation::new("DescribeEventBus", Does::Answer(rules::describe_bus), BUS, "{}"),
        Operation::new("ListEventBuses", Does::Answer(rules::list_buses), BUS, "{}"),
        Operation::added("UpdateEventBus", Does::Change, BUS, WHOLE),
        Operation::added("DeleteEventBus", Does::Forget, BUS, "{}").prepared(rules::check_bus_is_unused),
        Operation::added("PutEvents", Does::Apply(bus::put_events), BUS, "{}"),
        Operation::added(bus::ANNOUNCE, Does::Apply(bus::announce_for_service), BUS, "{}").internal(),
        Operation::new("TestEventPattern", Does::Answer(rules::test_pattern), RULE, "{}"),
        Operation::new("ListRuleNamesByTarget", Does::Answer(rules::names_by_target), RULE, "{}"),
        Operation::new(overview::LIST, Does::Answer(overview::list), RULE, "{}").for_grpc(&[("skip", Value::is_u64)]),
        Operation::added(activation::ACTIVATE, Does::Apply(activation::activate), RULE, "{}")
            .for_grpc(&[("resources", Value::is_array)]),
        Operation::added(activation::ACTIVATE_ANY, Does::Apply(activation::activate), RULE, "{}")
            .since(drydock_kit::SCHEMA_KEPT_DATA, None)
            .for_grpc(&[("resources", Value::is_array)]),
        Operation::new("PutRule", Does::Put, RULE, r#"{ "RuleArn": "{Arn}" }"#)
            .on_leader(rules::screen_rule)
            .prepared(rules::check_rule)
            .then(rules::changed),
        Operation::new("DescribeRule", Does::Get, RULE, WHOLE),
        Operation::new("ListRules", Does::List, RULE, r#"{ "Rules": ["{*}"] }"#)
            .by(&[By::Is("EventBusName", "EventBusName"), By::Begins("NamePrefix", "Name")]),
        Operation::new("EnableRule", Does::Change, RULE, "{}").sets(r#"{ "State": "ENABLED" }"#).then(rules::changed),
        Operation::new("DisableRule", Does::Change, RULE, "{}").sets(r#"{ "State": "DISABLED" }"#).then(rules::changed),
        Operation::new("DeleteRule", Does::Forget, RULE, "{}").then(rules::changed),
        Operation::new("PutTargets", Does::Put, TARGET, NONE_FAILED)
            .each("Targets", "Id")
            .on_leader(rules::screen_targets)
            .prepared(rules::check_targets)
            .then(rules::target_changed),
        Operation::new("ListTargetsByRule", Does::List, TARGET, r#"{ "Targets": ["{*}"] }"#).by(&[By::Owner]),
        Operation::new("RemoveTargets", Does::Forget, TARGET, NONE_FAILED)
            .each("Ids", "Id")
            .then(rules::target_changed),
        Operation::added("PutPermission", Does::Decide(policies::put), policies::KIND.name, "{}")
            .since(SCHEMA_KEPT_DATA, None)
            .extended(&[(STATEMENT, Value::is_object)]),
        Operation::added("RemovePermission", Does::Decide(policies::remove), policies::KIND.name, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("CreateArchive", Does::Create, ARCHIVE, WHOLE)
            .since(SCHEMA_KEPT_DATA, None)
            .on_leader(rules::screen_archive),
        Operation::added("UpdateArchive", Does::Change, ARCHIVE, WHOLE)
            .since(SCHEMA_KEPT_DATA, None)
            .on_leader(rules::screen_archive),
        Operation::added("DeleteArchive", Does::Delete, ARCHIVE, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::new("DescribeArchive", Does::Get, ARCHIVE, WHOLE),
        Operation::new("ListArchives", Does::List, ARCHIVE, r#"{ "Archives": ["{*}"] }"#).by(&[
            By::Begins("NamePrefix", "ArchiveName"),
            By::Is("EventSourceArn", "EventSourceArn"),
            By::Is("State", "State"),
        ]),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#)
            .prepared(|records, given| tags::has_row(records, given).map(drop)),
        Operation::new("TagResource", Does::Decide(tags::add), "", "{}").since(SCHEMA_KEPT_DATA, Some(&tags::TAG)),
        Operation::new("UntagResource", Does::Decide(tags::remove), "", "{}")
            .since(SCHEMA_KEPT_DATA, Some(&tags::UNTAG)),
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

const RELEASED_CREATE_BUS: Operation =
    Operation::added("CreateEventBus", Does::Create, BUS, r#"{ "EventBusArn": "{Arn}" }"#)
        .prepared(rules::check_new_bus);
const NEW_BUS: &str = r#"{
    "EventBusArn": "{Arn}", "Description": "{Description}", "KmsKeyIdentifier": "{KmsKeyIdentifier}",
    "DeadLetterConfig": "{DeadLetterConfig}", "LogConfig": "{LogConfig}"
}"#;
const NONE_FAILED: &str = r#"{ "FailedEntryCount": 0, "FailedEntries": [] }"#;

/// What an ARN ends with.
fn last(name: &str) -> String {
    name.rsplit('/').next().unwrap_or_default().to_owned()
}

/// Rules of a bus of one's own have it in their ARNs.
fn of_bus(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    if !members.contains_key("ScheduleExpression") && !members.contains_key("EventPattern") {
        return Err(records.invalid(Aws, "Parameter(s) EventPattern or ScheduleExpression must be specified."));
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
