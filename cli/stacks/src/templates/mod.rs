//! Reads templates and cloud assemblies with their nested templates and assets, and deploys them as they are through the cluster's API.

pub mod assembly;
pub(crate) mod assets;
pub mod changes;
mod inputs;
pub(crate) mod layout;
pub(crate) mod packaging;
pub mod progress;
pub mod source;
mod update;
pub(crate) mod uploaded;

use std::time::Duration;

use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::tables;
use drydock_model::reasons::missing_stack;
pub use inputs::StackInputs;
use progress::Observer;
use serde_json::{Value, json};
use source::Wanted;

/// The package of CloudFormation's operations.
pub const SERVICE: &str = drydock_cloudformation::PACKAGE;

/// The operations that compile a template, and the time after which they fail.
const COMPILING: [&str; 2] = ["CreateChangeSet", "GetTemplateSummary"];

const COMPILING_MAX: Duration = Duration::from_secs(60);

/// Calls an operation of CloudFormation.
pub async fn call(context: &Context, kind: Kind, operation: &str, request: &Value) -> Result<Value, Failure> {
    let patient =
        COMPILING.contains(&operation).then(|| context.client.patient(COMPILING_MAX).for_slow_answer(COMPILING_MAX));
    tables::call(patient.as_ref().unwrap_or(&context.client), kind, SERVICE, operation, request).await
}

/// The description of a stack, if it exists.
pub async fn find(context: &Context, name: &str) -> Result<Option<Value>, Failure> {
    match call(context, Kind::Read, "DescribeStacks", &json!({ "StackName": name })).await {
        Err(Failure::Ecs { message, .. }) if message == missing_stack(name) => Ok(None),
        found => Ok(Some(found?["Stacks"][0].take())),
    }
}

/// Deletes a described stack, and follows the deletion.
pub async fn delete(context: &Context, stack: &Value, observer: &mut dyn Observer) -> Result<(), Failure> {
    let request = json!({ "StackName": stack["StackId"], "ClientRequestToken": client_token()? });
    progress::follow(context, "DeleteStack", &request, &["DELETE_COMPLETE"], observer).await.map(drop)
}

/// Prints what the deployment of each stack would change.
pub async fn diff(stacks: &[Wanted]) -> Result<(), Failure> {
    for wanted in stacks {
        let proposed = changes::propose(wanted).await?;
        let shown = changes::show(wanted, &proposed);
        changes::withdraw(wanted, &proposed).await?;
        shown?;
        changes::note_counts(&wanted.context, &proposed).await?;
        update::warn(wanted, &proposed).await;
    }
    Ok(())
}

/// Publishes the assets, and returns the change set to execute, unless the stack is up to date.
pub async fn begin(wanted: &Wanted, observer: &mut dyn Observer) -> Result<Option<Value>, Failure> {
    let context = &wanted.context;
    if let Some(failed) = find(context, &wanted.name).await?.filter(|stack| stack["StackStatus"] == "ROLLBACK_COMPLETE")
    {
        context
            .screen
            .note(&format!("The creation of {} has failed before, so that stack is deleted first.", wanted.name));
        delete(context, &failed, observer).await?;
    }
    assembly::publish(wanted).await?;
    let proposed = changes::propose(wanted).await?;
    if proposed["Status"] == "FAILED" {
        context.screen.note(&format!("The stack {} is up to date.", wanted.name));
        changes::withdraw(wanted, &proposed).await?;
        return Ok(None);
    }
    changes::note_counts(context, &proposed).await?;
    Ok(Some(proposed))
}

/// Executes a change set, and returns the stack once it is deployed.
pub async fn execute(
    context: &Context,
    proposed: &Value,
    no_rollback: bool,
    observer: &mut dyn Observer,
) -> Result<Value, Failure> {
    let request = json!({
        "StackName": proposed["StackId"], "ChangeSetName": proposed["ChangeSetName"], "DisableRollback": no_rollback,
        "ClientRequestToken": client_token()?,
    });
    progress::follow(context, "ExecuteChangeSet", &request, &progress::DEPLOYED, observer).await
}
