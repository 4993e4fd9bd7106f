//! Nested stacks, wait conditions, and the types that exist only as a row of their stack.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{ResourceType, Run, Step, Stop, entries, text};
use drydock_model::reasons::StackNotice;
use serde_json::{Value, json};

use crate::proto::state::Stack;
use crate::store::{CLEANING, CLEANING_REVERTED, DELETED, REVERTING};

pub(crate) const TYPES: &[ResourceType] = &[
    ResourceType::new("AWS::CloudFormation::Stack", put_stack, delete_stack).modifier(),
    ResourceType::new("AWS::CloudFormation::WaitConditionHandle", put_row, |_| Ok(()))
        .note("The handle isn't a URL in Drydock. Signal the wait condition with SignalResource."),
    ResourceType::new("AWS::CloudFormation::WaitCondition", put_wait_condition, |_| Ok(())),
    ResourceType::new("AWS::CDK::Metadata", put_row, |_| Ok(())),
];

/// A resource that is nothing but its properties.
#[allow(clippy::unnecessary_wraps, reason = "the signature of a handler")]
pub(super) fn put_row(run: &Run<'_>) -> Step {
    drop(run.request("*", json!({ "Tags": run.tags() })));
    run.created(run.name, "Id");
    Ok(())
}

fn put_wait_condition(run: &Run<'_>) -> Step {
    put_row(run)?;
    run.set("Data", "{}");
    let number = |property: &str| text(run.get(property)).parse::<u32>().ok();
    let own = number("Timeout").map(|seconds| (number("Count").unwrap_or(1) as usize, u64::from(seconds) * 1_000));
    match run.wanted_signals().or(own).filter(|_| run.is_new()) {
        Some((count, timeout)) => {
            run.wait_until(run.signals >= count, timeout, &format!("signals. Received {} of {count}", run.signals))
        }
        None => Ok(()),
    }
}

fn child(run: &Run<'_>) -> Step<Stack> {
    Stack::find(run.query.state, run.query.scope, &run.id())
        .filter(|stack| stack.status != DELETED)
        .ok_or_else(|| run.missing())
}

fn put_stack(run: &Run<'_>) -> Step {
    let parameters: Vec<Value> = entries(run.get("Parameters"))
        .map(|(key, value)| json!({ "ParameterKey": key, "ParameterValue": text(value) }))
        .collect();
    let parent = Stack::find(run.query.state, run.query.scope, run.stack_id).ok_or_else(|| run.missing())?;
    let options = crate::json(&parent.options);
    let fixed = json!({
        "StackName": run.name, "ParentId": run.stack_id, "Parameters": parameters, "Capabilities": options["Capabilities"],
        "Tags": run.tag_list(["Key", "Value"]).as_array().cloned().unwrap_or_default(), "RetainExceptOnCreate": options["RetainExceptOnCreate"],
    });
    let mut request = run.request("NotificationARNs TemplateURL", fixed);
    if run.is_new() {
        // The parent decides about a rollback, and then deletes the child.
        (request["DisableRollback"], request["TimeoutInMinutes"]) = (true.into(), run.get("TimeoutInMinutes").clone());
        run.created(run.call("cloudformation:CreateStack", request)?["StackId"].take(), "StackId");
    } else {
        // A child that the failed update has touched rolls itself back.
        if run.is_first && child(run)?.is_busy() {
            return Err(Stop::Wait(String::new()));
        }
        // The object at the URL may have been overwritten with the template that has just failed.
        let is_restored = run.properties == run.before || child(run)?.status == "UPDATE_ROLLBACK_COMPLETE";
        if run.is_first && parent.status == REVERTING && is_restored {
            return outputs(run);
        }
        match run.call("cloudformation:UpdateStack", request) {
            Err(Stop::Failed(refusal)) if StackNotice::of(&refusal.message) == Some(StackNotice::NoUpdates) => {
                return outputs(run);
            }
            result => result.map(drop)?,
        }
    }
    let child = child(run)?;
    match &*child.status {
        "CREATE_COMPLETE" | "UPDATE_COMPLETE" | CLEANING => outputs(run),
        _ if child.is_busy() && child.status != CLEANING_REVERTED => Err(Stop::Wait(String::new())),
        status => {
            let cause = child.first_failure(run.query.state, run.query.scope);
            let verb = if run.is_new() { "created" } else { "updated" };
            Err(Stop::failed(
                Aws,
                format!(
                    "Embedded stack {} was not successfully {verb}. Currently in {status}. {}",
                    child.id,
                    cause.unwrap_or(child.reason)
                ),
            ))
        }
    }
}

fn outputs(run: &Run<'_>) -> Step {
    run.report.borrow_mut().attributes.retain(|name, _| !name.starts_with("Outputs."));
    child(run)?.outputs.into_iter().for_each(|output| run.set(&format!("Outputs.{}", output.key), output.value));
    Ok(())
}

fn delete_stack(run: &Run<'_>) -> Step {
    if run.is_first && child(run).is_ok_and(|child| child.is_busy() && child.status.starts_with("UPDATE")) {
        return Err(Stop::Wait(String::new()));
    }
    run.call("cloudformation:DeleteStack", json!({ "StackName": run.id(), "ParentId": run.stack_id }))?;
    match child(run) {
        Ok(child) if child.is_busy() => Err(Stop::Wait(String::new())),
        Ok(child) => Err(Stop::failed(
            Aws,
            format!("Embedded stack {} was not successfully deleted: {}", child.id, child.reason),
        )),
        Err(_) => Ok(()),
    }
}
