//! EventBridge Scheduler: schedules and their groups. Their times pass without them.

use drydock_kit::table::template::join;
use drydock_kit::table::{
    Answered, By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, WHOLE,
};
use drydock_kit::{AwsError, Protocol};
use serde_json::{Value, json};

const GROUP: &str = "schedule group";
const SCHEDULE: &str = "schedule";
/// The group that every region has.
const DEFAULT_GROUP: &str = "default";

pub(super) const TABLE: Table = Table {
    name: "scheduler",
    title: "EventBridge Scheduler",
    endpoint: Endpoint::new(&[Protocol::RestJson], "scheduler", ""),
    kinds: &[
        Kind {
            name: GROUP,
            key: &["GroupName|Name"],
            made: r#"{
                "Arn": "arn:{partition}:scheduler:{region}:{account}:schedule-group/{Name}",
                "CreationDate": "{now}",
                "State": "ACTIVE"
            }"#,
            changed: r#"{ "LastModificationDate": "{now}" }"#,
            arn: "Arn",
            missing: ("ResourceNotFoundException", "Schedule group {key} does not exist."),
            exists: ("ConflictException", "Schedule group {Name} already exists."),
            promises: "its schedules start nothing",
            ..Kind::PLAIN
        },
        Kind {
            name: SCHEDULE,
            key: &["GroupName", "Name"],
            made: r#"{
                "Arn": "arn:{partition}:scheduler:{region}:{account}:schedule/{GroupName}/{Name}",
                "CreationDate": "{now}"
            }"#,
            defaults: r#"{
                "GroupName": "default", "State": "ENABLED", "ScheduleExpressionTimezone": "UTC",
                "ActionAfterCompletion": "NONE"
            }"#,
            changed: r#"{ "LastModificationDate": "{now}" }"#,
            completed: in_its_group,
            missing: ("ResourceNotFoundException", "Schedule {key} does not exist."),
            exists: ("ConflictException", "Schedule {Name} already exists."),
            promises: "its target is never called",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::new("CreateScheduleGroup", Does::Create, GROUP, r#"{ "ScheduleGroupArn": "{Arn}" }"#)
            .forgets(&["ClientToken"]),
        Operation::new("GetScheduleGroup", Does::Answer(group), "", "{}"),
        Operation::new("ListScheduleGroups", Does::List, GROUP, r#"{ "ScheduleGroups": ["{*}"] }"#)
            .by(&[By::Begins("NamePrefix", "Name")]),
        Operation::new("DeleteScheduleGroup", Does::Delete, GROUP, "{}"),
        Operation::new("CreateSchedule", Does::Create, SCHEDULE, ARN).forgets(&["ClientToken"]),
        Operation::new("GetSchedule", Does::Get, SCHEDULE, WHOLE),
        Operation::new("ListSchedules", Does::List, SCHEDULE, r#"{ "Schedules": ["{*}"] }"#).by(&[
            By::Is("GroupName", "GroupName"),
            By::Begins("NamePrefix", "Name"),
            By::Is("State", "State"),
        ]),
        Operation::new("UpdateSchedule", Does::Replace, SCHEDULE, ARN).forgets(&["ClientToken"]),
        Operation::new("DeleteSchedule", Does::Delete, SCHEDULE, "{}"),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#),
        Operation::new("TagResource", Does::Tag, "", "{}"),
        Operation::new("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceArn",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("ResourceNotFoundException", "The resource {arn} does not exist."),
    },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: "ValidationException",
    limit: "ServiceQuotaExceededException",
};

const ARN: &str = r#"{ "ScheduleArn": "{Arn}" }"#;

/// What a target does again where nothing is said, and a group that must be there.
fn in_its_group(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let group = members.get("GroupName").cloned().unwrap_or_default();
    if group != DEFAULT_GROUP {
        records.named(records.kind(GROUP), &Members::from_iter([("Name".to_owned(), group)]))?;
    }
    let Some(Value::Object(target)) = members.get_mut("Target") else { return Ok(()) };
    let policy = json!({ "RetryPolicy": { "MaximumEventAgeInSeconds": 86_400, "MaximumRetryAttempts": 185 } });
    let Value::Object(mut whole) = policy else { return Ok(()) };
    join(&mut whole, std::mem::take(target));
    *target = whole;
    Ok(())
}

/// GetScheduleGroup. The default group was always there.
fn group(records: &Records<'_>, given: &Members) -> Answered {
    let kind = records.kind(GROUP);
    if given.get("Name").is_some_and(|name| name == DEFAULT_GROUP) {
        return Ok(records.filling(&[given]).members(
            r#"{
                "Arn": "arn:{partition}:scheduler:{region}:{account}:schedule-group/default", "Name": "default",
                "State": "ACTIVE"
            }"#,
        ));
    }
    records.named(kind, given).map(|(_, found)| found.members)
}
