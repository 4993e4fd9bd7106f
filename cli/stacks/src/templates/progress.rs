//! A stack's events, as they happen or afterwards.

use std::collections::BTreeSet;
use std::time::Duration;

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::clock;
use drydock_client::output::{Screen, Table};
use drydock_client::tables;
use drydock_kit::resources::{items, text};
use drydock_kit::timestamp;
use drydock_model::reasons::StackNotice;
use serde_json::{Value, json};

use super::{SERVICE, call, find};

const POLL: Duration = Duration::from_millis(200);
/// The statuses of a stack whose deployment has succeeded.
pub const DEPLOYED: [&str; 2] = ["CREATE_COMPLETE", "UPDATE_COMPLETE"];

/// Shows an operation while it runs.
pub trait Observer: Send {
    /// Gets each event of the stack and its nested stacks.
    fn event(&mut self, event: &Value);

    /// Is called between two looks at the stack. An error ends the wait, but not the operation.
    fn pause(&mut self) -> Result<(), Failure> {
        Ok(())
    }
}

/// Prints a line for each event.
pub struct EventLines(pub Screen);

impl Observer for EventLines {
    fn event(&mut self, event: &Value) {
        let [time, status, name, kind, reason] = cells(event);
        if StackNotice::of(&reason) != Some(StackNotice::Initiated) {
            self.0.note(format!("{time}  {status:18}  {name} ({kind})  {reason}").trim_end());
        }
    }
}

fn seconds(event: &Value) -> f64 {
    event["Timestamp"].as_f64().unwrap_or_default()
}

fn cells(event: &Value) -> [String; 5] {
    let millis = Duration::try_from_secs_f64(seconds(event)).unwrap_or_default().as_millis();
    let [name, kind, status, reason] =
        ["LogicalResourceId", "ResourceType", "ResourceStatus", "ResourceStatusReason"].map(|name| text(&event[name]));
    [clock(Some(&timestamp(u64::try_from(millis).unwrap_or_default()))), status, name, kind, reason]
}

/// Prints all events of a stack.
pub async fn show_all(context: &Context, stack: &str) -> Result<(), Failure> {
    let all =
        tables::all(&context.client, SERVICE, "DescribeStackEvents", json!({ "StackName": stack }), "StackEvents")
            .await?;
    context.screen.answer(&json!({ "StackEvents": all }), || {
        let mut table = Table::new(&["TIME", "STATUS", "RESOURCE", "TYPE", "REASON"]).spare(&["TYPE"]);
        all.iter().rev().for_each(|event| table.row(cells(event)));
        table
    })
}

/// A stack's events, the oldest first, back to the first event that `is_new` refuses.
async fn newer(context: &Context, stack: &str, is_new: impl Fn(&Value) -> bool) -> Result<Vec<Value>, Failure> {
    let (mut request, mut all) = (json!({ "StackName": stack }), Vec::new());
    loop {
        let page = call(context, Kind::Read, "DescribeStackEvents", &request).await?;
        let (events, before) = (items(&page["StackEvents"]), all.len());
        all.extend(events.iter().take_while(|event| is_new(event)).cloned());
        let Some(token) = page.get("NextToken").filter(|_| all.len() - before == events.len()) else { break };
        request["NextToken"] = token.clone();
    }
    all.reverse();
    Ok(all)
}

async fn described(context: &Context, stack: &Value) -> Result<(Value, bool), Failure> {
    let found = find(context, &text(stack)).await?.unwrap_or_default();
    let has_ended = !text(&found["StackStatus"]).ends_with("_IN_PROGRESS");
    Ok((found, has_ended))
}

pub(super) async fn await_end(context: &Context, stack: &Value) -> Result<(), Failure> {
    while !described(context, stack).await?.1 {
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

/// Starts an operation, and observes it until it has ended. Returns the stack.
pub async fn follow(
    context: &Context,
    operation: &str,
    request: &Value,
    goals: &[&str],
    observer: &mut dyn Observer,
) -> Result<Value, Failure> {
    let latest = call(context, Kind::Read, "DescribeStackEvents", &json!({ "StackName": request["StackName"] }))
        .await?["StackEvents"][0]
        .take();
    call(context, Kind::Idempotent, operation, request).await?;
    observe(context, &request["StackName"], &latest, goals, observer).await
}

/// Like [`follow`], for an operation that is in progress. The observer first gets the events since the stack's last change of status.
pub async fn rejoin(
    context: &Context,
    stack_id: &Value,
    goals: &[&str],
    observer: &mut dyn Observer,
) -> Result<Value, Failure> {
    let request = json!({ "StackName": stack_id });
    let events = tables::all(&context.client, SERVICE, "DescribeStackEvents", request, "StackEvents").await?;
    let start = events.iter().find(|event| event["PhysicalResourceId"] == *stack_id).unwrap_or(&Value::Null);
    observe(context, stack_id, start, goals, observer).await
}

/// Observes the events after `latest`, until the stack's operation has ended.
async fn observe(
    context: &Context,
    stack_id: &Value,
    latest: &Value,
    goals: &[&str],
    observer: &mut dyn Observer,
) -> Result<Value, Failure> {
    let key = |event: &Value| [text(&event["StackId"]), text(&event["EventId"])];
    let (mut seen, mut stacks, mut cause) = (BTreeSet::from([key(latest)]), BTreeSet::from([text(stack_id)]), None);
    loop {
        let ((stack, has_ended), known) = (described(context, stack_id).await?, stacks.clone());
        let mut events = Vec::new();
        for id in &known {
            let is_new = |event: &Value| !seen.contains(&key(event)) && seconds(event) >= seconds(latest);
            events.extend(newer(context, id, is_new).await?);
        }
        events.sort_by(|one, other| seconds(one).total_cmp(&seconds(other)));
        for event in &events {
            seen.insert(key(event));
            let [_, status, name, kind, reason] = cells(event);
            if kind == "AWS::CloudFormation::Stack" {
                stacks.extend(event["PhysicalResourceId"].as_str().filter(|id| !id.is_empty()).map(str::to_owned));
            }
            if cause.is_none()
                && !reason.is_empty()
                && (status.ends_with("_FAILED") || status.ends_with("ROLLBACK_IN_PROGRESS"))
            {
                cause = Some(format!(". {name}: {reason}"));
            }
            observer.event(event);
        }
        let status = text(&stack["StackStatus"]);
        if has_ended && known == stacks {
            let cause = cause.unwrap_or_else(|| format!(". {}", text(&stack["StackStatusReason"])));
            let failure =
                Failure::Wait(format!("the stack {} is in the state {status}{cause}", text(&stack["StackName"])));
            return if goals.contains(&status.as_str()) { Ok(stack) } else { Err(failure) };
        }
        observer.pause()?;
        tokio::time::sleep(POLL).await;
    }
}
