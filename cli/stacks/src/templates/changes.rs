//! The change set behind `diff` and `deploy`.

use std::collections::BTreeSet;

use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::{Table, secrets};
use drydock_client::pages;
use drydock_cloudformation::{FILES, FROM_FILE, SKIP_UNSUPPORTED, is_supported};
use drydock_kit::resources::{items, text};
use serde_json::{Value, json};

use super::source::Wanted;
use super::{call, find};

/// The parameters of a stack whose values aren't the defaults of its template.
async fn overridden(context: &Context, stack: &Value) -> Result<Vec<String>, Failure> {
    let summary = call(context, Kind::Read, "GetTemplateSummary", &json!({ "StackName": stack["StackId"] })).await?;
    let is_default = |given: &&Value| {
        let mut declared = items(&summary["Parameters"]).iter();
        declared
            .any(|one| one["ParameterKey"] == given["ParameterKey"] && one["DefaultValue"] == given["ParameterValue"])
    };
    Ok(items(&stack["Parameters"])
        .iter()
        .filter(|given| !is_default(given))
        .map(|given| text(&given["ParameterKey"]))
        .collect())
}

/// Creates a change set, and returns its description.
pub(super) async fn propose(wanted: &Wanted) -> Result<Value, Failure> {
    wanted.learn_secrets();
    let stack = find(&wanted.context, &wanted.name).await?.filter(|stack| stack["StackStatus"] != "REVIEW_IN_PROGRESS");
    let overridden = match &stack {
        Some(stack) if wanted.keeps_parameters => overridden(&wanted.context, stack).await?,
        _ => Vec::new(),
    };
    let parameters = wanted.declared.iter().filter_map(|name| match wanted.parameters.get(name) {
        Some(value) => Some(json!({ "ParameterKey": name, "ParameterValue": value })),
        None => overridden.contains(name).then(|| json!({ "ParameterKey": name, "UsePreviousValue": true })),
    });
    let token = client_token()?;
    let name = format!("drydock-{token}");
    let mut request = json!({
        "StackName": wanted.name, "ChangeSetName": name, "ClientToken": token, "ChangeSetType": if stack.is_some() { "UPDATE" } else { "CREATE" },
        "TemplateBody": wanted.body, FROM_FILE: true, FILES: wanted.files, "Parameters": parameters.collect::<Value>(),
        "Capabilities": ["CAPABILITY_NAMED_IAM", "CAPABILITY_AUTO_EXPAND"],
    });
    if wanted.skips_unsupported {
        request[SKIP_UNSUPPORTED] = true.into();
    }
    if !wanted.tags.is_empty() {
        request["Tags"] = wanted.tags.iter().map(|(key, value)| json!({ "Key": key, "Value": value })).collect();
    }
    call(&wanted.context, Kind::Idempotent, "CreateChangeSet", &request).await?;
    let request = json!({ "StackName": wanted.name, "ChangeSetName": name, "IncludePropertyValues": true });
    call(&wanted.context, Kind::Read, "DescribeChangeSet", &request).await
}

/// Deletes a change set, and the stack if it exists only for that change set.
pub async fn withdraw(wanted: &Wanted, proposed: &Value) -> Result<(), Failure> {
    let (context, stack) = (&wanted.context, json!({ "StackName": proposed["StackId"] }));
    call(
        context,
        Kind::Idempotent,
        "DeleteChangeSet",
        &json!({ "StackName": proposed["StackId"], "ChangeSetName": proposed["ChangeSetName"] }),
    )
    .await?;
    let is_new = find(context, &wanted.name).await?.is_some_and(|stack| stack["StackStatus"] == "REVIEW_IN_PROGRESS");
    if is_new && items(&call(context, Kind::Read, "ListChangeSets", &stack).await?["Summaries"]).is_empty() {
        call(context, Kind::Idempotent, "DeleteStack", &stack).await?;
        super::progress::await_end(context, &proposed["StackId"]).await?;
    }
    Ok(())
}

/// The changes of a described change set.
pub fn resource_changes(proposed: &Value) -> impl Iterator<Item = &Value> {
    items(&proposed["Changes"]).iter().map(|change| &change["ResourceChange"])
}

/// The types of the resources that a change set adds as placeholders.
pub fn unsupported_types(proposed: &Value) -> BTreeSet<String> {
    let additions = resource_changes(proposed).filter(|change| change["Action"] == "Add");
    let types = additions.map(|change| text(&change["ResourceType"]));
    types.filter(|kind| !is_supported(&drydock_services::ALL, kind)).collect()
}

/// The properties in a change's `BeforeContext` or `AfterContext`.
#[must_use]
pub fn properties(change: &Value, context: &str) -> Value {
    serde_json::from_str::<Value>(&text(&change[context]))
        .map(|mut whole| whole["Properties"].take())
        .unwrap_or_default()
}

/// The smallest parts in which two values differ.
fn differences(path: &str, before: &Value, after: &Value) -> Vec<String> {
    let shown = |value: &Value| match text(value) {
        text if text.is_empty() => "(none)".to_owned(),
        text => text.replace("{{changeSet:KNOWN_AFTER_APPLY}}", "(known later)"),
    };
    match (before, after) {
        _ if before == after => Vec::new(),
        (Value::Object(old), Value::Object(new)) => {
            let names = old.keys().chain(new.keys().filter(|name| !old.contains_key(*name)));
            names.flat_map(|name| differences(&format!("{path}.{name}"), &before[name], &after[name])).collect()
        }
        (Value::Array(old), Value::Array(new)) => (0..old.len().max(new.len()))
            .flat_map(|at| differences(&format!("{path}[{at}]"), &before[at], &after[at]))
            .collect(),
        _ => vec![format!("{}: {} → {}", path.trim_start_matches('.'), shown(before), shown(after))],
    }
}

pub(super) fn show(wanted: &Wanted, proposed: &Value) -> Result<(), Failure> {
    let screen = &wanted.context.screen;
    if resource_changes(proposed).next().is_none() {
        return screen.answer_line(&secrets::shown_document(proposed), || {
            format!("No resource of {} would change.", wanted.name)
        });
    }
    screen.answer(&secrets::shown_document(proposed), || {
        let mut table = Table::new(&["STACK", "ACTION", "RESOURCE", "TYPE", "CHANGE"]).spare(&["STACK", "TYPE"]);
        for change in resource_changes(proposed) {
            let action = match change["Replacement"].as_str() {
                Some("True") => "replace".to_owned(),
                Some("Conditional") => "may replace".to_owned(),
                _ => text(&change["Action"]).to_lowercase(),
            };
            let is_modified = change["Action"] == "Modify";
            let found = is_modified
                .then(|| differences("", &properties(change, "BeforeContext"), &properties(change, "AfterContext")));
            let is_real = is_supported(&drydock_services::ALL, &text(&change["ResourceType"]));
            let action = if is_real { action } else { format!("{action} placeholder") };
            for difference in found.filter(|all| !all.is_empty()).unwrap_or_else(|| vec![String::new()]) {
                table.row([
                    wanted.name.clone(),
                    action.clone(),
                    text(&change["LogicalResourceId"]),
                    text(&change["ResourceType"]),
                    difference,
                ]);
            }
        }
        table
    })
}

/// Names the services that the update would set back to the template's `DesiredCount`. The change set can't show that, because the
/// property itself doesn't change.
pub(super) async fn note_counts(context: &Context, proposed: &Value) -> Result<(), Failure> {
    let services = resource_changes(proposed).filter(|change| change["ResourceType"] == "AWS::ECS::Service");
    for change in services.filter(|change| items(&change["Scope"]).contains(&"Properties".into())) {
        let Some(count) = properties(change, "AfterContext")["DesiredCount"].as_i64() else { continue };
        let arn = text(&change["PhysicalResourceId"]);
        let cluster = arn.rsplit('/').nth(1).unwrap_or_default();
        let services = match pages::services(&context.client, cluster, std::slice::from_ref(&arn)).await {
            // A note must not stop a caller who may deploy but not describe.
            Err(Failure::Ecs { .. } | Failure::Refused { .. }) => continue,
            described => described?.0,
        };
        let Some(current) = services.first().map(|service| i64::from(service.desired_count())) else { continue };
        if current != count && properties(change, "BeforeContext")["DesiredCount"] != current {
            context.screen.note(&format!(
                "warning: this update changes the desired count of {} from {current} to {count}, because the template sets \
                 DesiredCount. Remove that property to keep the count that scaling has set.",
                text(&change["LogicalResourceId"])
            ));
        }
    }
    Ok(())
}
