//! The reads of stacks, their resources, their events and their templates.

use std::collections::BTreeSet;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::resources::{entries, text};
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, Members, Records, rows};
use drydock_kit::{AwsError, Millis, Registry, time_text};
use drydock_model::ids;
use serde_json::{Value, json};

use super::{answer, change_sets, field, page, some};
use crate::proto::state::{Stack, StackDrift, StackEvent, StackResource, StackSet};
use crate::store::{DELETED, UPDATING, inflate_text};
use crate::template::{Template, iam_capability, parameters};
use crate::{FILES, Unsupported, adoption, invalid, json, prepare};

fn named(records: &Records<'_>, given: &Members) -> Result<Stack, AwsError> {
    Stack::named(records.state, records.scope, &field(given, "StackName"))
}

/// All stacks of the region, the newest first.
fn all(records: &Records<'_>) -> impl Iterator<Item = (String, Stack)> {
    records
        .state
        .documents::<Stack>(records.scope, "")
        .into_iter()
        .map(|stack| (format!("{:020} {}", u64::MAX - stack.created_at, stack.id), stack))
}

fn time(at: Millis) -> Option<Value> {
    seconds(at).filter(|_| at > 0)
}

fn brief(stack: &Stack) -> Value {
    let drift = json(&stack.drift);
    json!({
        "StackId": stack.id, "StackName": stack.name, "CreationTime": seconds(stack.created_at), "LastUpdatedTime": time(stack.updated_at),
        "DeletionTime": time(stack.deleted_at), "StackStatus": stack.status, "StackStatusReason": some(&stack.reason),
        "ParentId": some(&stack.parent_id), "RootId": some(&stack.root_id),
        "DriftInformation": { "StackDriftStatus": drift["StackDriftStatus"].as_str().unwrap_or("NOT_CHECKED"), "LastCheckTimestamp": drift["Timestamp"] },
    })
}

pub(super) fn describe(records: &Records<'_>, given: &Members) -> Answered {
    let found = match given.contains_key("StackName") {
        true => vec![(String::new(), named(records, given)?)],
        false => all(records).filter(|(_, stack)| stack.status != DELETED).collect(),
    };
    page(given, "Stacks", found, |stack| {
        let (mut shown, plan, options) =
            (brief(&stack), stack.summary(records.state, records.scope), json(&stack.options));
        let exists = stack.status != DELETED;
        let outputs = stack.outputs.iter().map(|one| {
            json!({ "OutputKey": one.key, "OutputValue": one.value, "Description": some(&one.description), "ExportName": some(&one.export_name) })
        });
        let more = json!({
            "Description": plan["Description"], "ChangeSetId": some(&stack.change_set_id).filter(|_| exists),
            "EnableTerminationProtection": exists.then_some(stack.is_protected),
            "Parameters": Some(&plan["Parameters"]).filter(|all| all.get(0).is_some()), "Outputs": Some(outputs.collect::<Vec<_>>()).filter(|all| !all.is_empty()),
            "Tags": plan.get("Tags").unwrap_or(&json!([])), "NotificationARNs": plan.get("NotificationARNs").unwrap_or(&json!([])),
            "DisableRollback": options["DisableRollback"] == true || options["OnFailure"] == "DO_NOTHING",
            "RollbackConfiguration": options.get("RollbackConfiguration").unwrap_or(&json!({})),
        });
        entries(&more).for_each(|(name, value)| shown[name] = value.clone());
        ["Capabilities", "RoleARN", "TimeoutInMinutes", "RetainExceptOnCreate"]
            .iter()
            .for_each(|name| shown[name] = options[name].clone());
        shown
    })
}

pub(super) fn list(records: &Records<'_>, given: &Members) -> Answered {
    let wanted = rows::items(given, "StackStatusFilter");
    let found = all(records).filter(|(_, stack)| wanted.is_empty() || wanted.contains(&stack.status.as_str().into()));
    page(given, "StackSummaries", found, |stack| {
        let mut shown = brief(&stack);
        shown["TemplateDescription"] = stack.summary(records.state, records.scope)["Description"].clone();
        shown
    })
}

/// A stack's events with their numbers, the newest first.
fn events_of(records: &Records<'_>, stack: &Stack) -> impl Iterator<Item = (String, (u64, StackEvent))> {
    let all = records.state.documents::<StackEvent>(records.scope, &stack.path(""));
    (0..stack.events)
        .rev()
        .zip(all.into_iter().rev())
        .map(|(number, event)| (format!("{:020}", u64::MAX - number), (number, event)))
}

/// No two events of a stack have the same time.
fn event_id(stack: &Stack, number: u64, event: &StackEvent) -> String {
    if !event.has_aws_id {
        return format!("{}-{}-{number}", event.logical_id, event.status);
    }
    if event.physical_id != stack.id {
        return format!("{}-{}-{}", event.logical_id, event.status, time_text(event.at, "Z"));
    }
    let bits = stack.key().bytes().fold(u128::from(number), |bits, byte| ids::hash(bits, byte.into()));
    ids::uuid(bits, 0)
}

fn event(stack: &Stack, (number, event): &(u64, StackEvent)) -> Value {
    json!({
        "StackId": stack.id, "StackName": stack.name, "EventId": event_id(stack, *number, event),
        "OperationId": some(&event.operation_id), "LogicalResourceId": event.logical_id, "PhysicalResourceId": event.physical_id,
        "ResourceType": event.r#type, "Timestamp": seconds(event.at), "ResourceStatus": event.status, "ResourceStatusReason": some(&event.reason),
        "ResourceProperties": some(&event.properties), "ClientRequestToken": some(&event.token),
    })
}

pub(super) fn events(records: &Records<'_>, given: &Members) -> Answered {
    let stack = named(records, given).map_err(|_| {
        invalid(
            Origin::missing(&field(given, "StackName")),
            format!("Stack [{}] does not exist", field(given, "StackName")),
        )
    })?;
    page(given, "StackEvents", events_of(records, &stack), |one| event(&stack, &one))
}

/// DescribeEvents. A change set has no events of its own, because it is validated at once.
pub(super) fn operation_events(records: &Records<'_>, given: &Members) -> Answered {
    let (operation, only_failed) =
        (field(given, "OperationId"), given.get("Filters").is_some_and(|filters| filters["FailedEvents"] == true));
    let stack = match all(records).find(|(_, stack)| !operation.is_empty() && stack.operation_id == operation) {
        _ if given.contains_key("ChangeSetName") => {
            change_sets::find(records.state, records.scope, given).map(|_| Stack::default())?
        }
        Some((_, stack)) => stack,
        None => named(records, given)?,
    };
    let is_wanted = |one: &StackEvent| {
        (operation.is_empty() || one.operation_id == operation) && (!only_failed || one.status.ends_with("_FAILED"))
    };
    page(given, "OperationEvents", events_of(records, &stack).filter(|(_, (_, one))| is_wanted(one)), |one| {
        let mut shown = event(&stack, &one);
        let kind = if one.1.status.ends_with("_FAILED") { "PROVISIONING_ERROR" } else { "PROGRESS_EVENT" };
        shown["EventType"] = if one.1.physical_id == stack.id { "STACK_EVENT" } else { kind }.into();
        shown["StackName"].take();
        shown
    })
}

fn shown(records: &Records<'_>, stack: &Stack, resource: &StackResource, time_field: &str) -> Value {
    let drift = json(
        &records
            .state
            .document::<StackDrift>(records.scope, &stack.path(&resource.logical_id))
            .unwrap_or_default()
            .json,
    );
    let status = drift["StackResourceDriftStatus"].as_str().unwrap_or("NOT_CHECKED");
    json!({
        "StackName": stack.name, "StackId": stack.id, "LogicalResourceId": resource.logical_id, "PhysicalResourceId": some(&resource.physical_id),
        "ResourceType": resource.r#type, time_field: seconds(resource.updated_at), "ResourceStatus": resource.status,
        "ResourceStatusReason": some(&resource.reason), "DriftInformation": { "StackResourceDriftStatus": status, "LastCheckTimestamp": drift["Timestamp"] },
    })
}

pub(super) fn resource(records: &Records<'_>, given: &Members) -> Answered {
    let stack_name = field(given, "StackName");
    let stack = named(records, given)
        .map_err(|_| invalid(Origin::missing(&stack_name), format!("Stack '{stack_name}' does not exist")))?;
    let name = field(given, "LogicalResourceId");
    let found = stack.resources(records.state, records.scope).into_iter().find(|one| one.logical_id == name);
    let resource = found.ok_or_else(|| {
        invalid(Origin::missing(&name), format!("Resource {name} does not exist for stack {stack_name}"))
    })?;
    let mut detail = shown(records, &stack, &resource, "LastUpdatedTimestamp");
    detail["Metadata"] = json(&resource.attributes).get("Metadata").map_or_else(|| "{}".to_owned(), text).into();
    Ok(answer(json!({ "StackResourceDetail": detail })))
}

pub(super) fn resources(records: &Records<'_>, given: &Members) -> Answered {
    let (logical_id, physical_id) = (field(given, "LogicalResourceId"), field(given, "PhysicalResourceId"));
    let stack = match some(&physical_id) {
        Some(id) => {
            let owner = records.state.documents_by::<StackResource>(records.scope, id).pop();
            let key =
                owner.and_then(|(name, resource)| Some(name.strip_suffix(&resource.key())?.trim_end_matches('/')));
            key.and_then(|key| records.state.document(records.scope, key))
                .ok_or_else(|| invalid(Origin::missing(&id), format!("Stack for {id} does not exist")))?
        }
        None => named(records, given)?,
    };
    let found = stack
        .resources(records.state, records.scope)
        .into_iter()
        .filter(|one| logical_id.is_empty() || one.logical_id == logical_id);
    Ok(answer(
        json!({ "StackResources": found.take(super::PAGE_MAX).map(|one| shown(records, &stack, &one, "Timestamp")).collect::<Value>() }),
    ))
}

pub(super) fn list_resources(records: &Records<'_>, given: &Members) -> Answered {
    let stack = named(records, given)?;
    let found = stack.resources(records.state, records.scope).into_iter().map(|one| (one.logical_id.clone(), one));
    page(given, "StackResourceSummaries", found, |one| shown(records, &stack, &one, "LastUpdatedTimestamp"))
}

pub(super) fn policy(records: &Records<'_>, given: &Members) -> Answered {
    let stack = named(records, given)?;
    let options = json(&stack.options);
    let temporary = options["StackPolicyDuringUpdateBody"].as_str().filter(|_| stack.status == UPDATING);
    Ok(answer(json!({ "StackPolicyBody": temporary.or(some(&stack.policy)) })))
}

pub(super) fn template(records: &Records<'_>, given: &Members) -> Answered {
    let change_set = field(given, "ChangeSetName");
    if !given.contains_key("StackName") && !change_set.starts_with("arn:") {
        return Err(invalid(
            Aws,
            match change_set.as_str() {
                "" => "StackName is required if ChangeSetName is not specified.",
                _ => "StackName is a required parameter.",
            },
        ));
    }
    let plan = match given.contains_key("ChangeSetName") {
        true => change_sets::find(records.state, records.scope, given)?.1.plan.unwrap_or_default(),
        false => named(records, given)?.current_plan(records.state, records.scope),
    };
    // The default stage is `Processed`.
    let is_original = plan.processed.is_empty() || field(given, "TemplateStage") == "Original";
    let body = if is_original { &plan.body } else { &plan.processed };
    Ok(rows::set(json!({ "TemplateBody": inflate_text(body), "StagesAvailable": ["Original", "Processed"] })))
}

/// GetTemplateSummary and ValidateTemplate.
pub(super) fn summary(records: &Records<'_>, given: &Members) -> Answered {
    summarize(records, given).map_err(|error| prepare::worded(given.contains_key(FILES), error))
}

fn summarize(records: &Records<'_>, given: &Members) -> Answered {
    let body = match (given.contains_key("StackName"), given.get("StackSetName").map(text)) {
        (true, _) => inflate_text(&named(records, given)?.current_plan(records.state, records.scope).body),
        (false, Some(name)) => {
            text(&json(&StackSet::named(records.state, records.scope, &name)?.fields)["TemplateBody"])
        }
        (false, None) => prepare::body(&Value::Object(given.clone()))?.to_owned(),
    };
    // A stack in REVIEW_IN_PROGRESS has no template yet.
    if body.is_empty() && given.contains_key("StackName") {
        return Ok(answer(json!({ "Parameters": [] })));
    }
    let template = Template::parse(&body)?.lenient_preview();
    template.validate()?;
    if !given.contains_key("StackName") {
        Unsupported::in_any_case(&template, Registry::of(records.state))
            .check(&template, records.state.settings().skip_unsupported)?;
    }
    let declared = entries(&template.root["Parameters"]).map(|(name, one)| {
        let allowed = one["AllowedValues"].as_array().map(|all| all.iter().map(text).collect::<Vec<_>>());
        json!({
            "ParameterKey": name, "DefaultValue": one.get("Default").map(text), "ParameterType": one["Type"], "NoEcho": parameters::is_hidden(one),
            "Description": one.get("Description").map(text), "ParameterConstraints": { "AllowedValues": allowed },
        })
    });
    let (root, iam) = (&template.root, iam_capability(&template.root));
    let kinds: BTreeSet<&str> = entries(&root["Resources"]).filter_map(|(_, one)| one["Type"].as_str()).collect();
    let why = |(_, kinds): &(_, BTreeSet<String>)| {
        format!("The following resource(s) require capabilities: [{}]", Vec::from_iter(kinds.clone()).join(", "))
    };
    Ok(answer(json!({
        "Parameters": declared.collect::<Value>(), "Description": root.get("Description").map(text), "ResourceTypes": kinds, "Version": "2010-09-09",
        "Capabilities": iam.as_ref().map(|(needed, _)| [needed]), "CapabilitiesReason": iam.as_ref().map(why),
        "ResourceIdentifierSummaries": adoption::summaries(&root["Resources"]),
        "Metadata": root.get("Metadata").map(text), "DeclaredTransforms": Some(template.transforms()).filter(|all| !all.is_empty()),
    })))
}

pub(super) fn exports(records: &Records<'_>, given: &Members) -> Answered {
    let found = records
        .state
        .keys_from::<Stack>(records.scope, "export ", "")
        .map(|(name, key)| (name.to_owned(), (name, key)));
    page(given, "Exports", found, |(name, key)| {
        let stack = records.state.document::<Stack>(records.scope, key).unwrap_or_default();
        json!({ "ExportingStackId": stack.id, "Name": name, "Value": stack.outputs.iter().find(|one| one.export_name == name).map(|one| &one.value) })
    })
}

pub(super) fn imports(records: &Records<'_>, given: &Members) -> Answered {
    let name = field(given, "ExportName");
    let users = Stack::by(records.state, records.scope, "import", &name);
    if users.is_empty() {
        return Err(invalid(Aws, format!("Export '{name}' is not imported by any stack.")));
    }
    page(given, "Imports", users.into_iter().map(|stack| (stack.name.clone(), stack.name)), Value::from)
}

/// DescribeStackDriftDetectionStatus, which knows each stack's latest detection.
pub(super) fn detection(records: &Records<'_>, given: &Members) -> Answered {
    let id = field(given, "StackDriftDetectionId");
    let found =
        all(records).map(|(_, stack)| json(&stack.drift)).find(|detection| detection["StackDriftDetectionId"] == id);
    found.map(answer).ok_or_else(|| invalid(Origin::missing(&id), format!("Drift detection [{id:.64}] does not exist")))
}

pub(super) fn drifts(records: &Records<'_>, given: &Members) -> Answered {
    let (stack, wanted) = (named(records, given)?, rows::items(given, "StackResourceDriftStatusFilters"));
    let found = records
        .state
        .documents::<StackDrift>(records.scope, &stack.path(""))
        .into_iter()
        .map(|one| (one.logical_id, json(&one.json)));
    page(
        given,
        "StackResourceDrifts",
        found.filter(|(_, one)| wanted.is_empty() || wanted.contains(&one["StackResourceDriftStatus"])),
        |one| one,
    )
}
