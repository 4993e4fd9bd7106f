//! `drydock automation`: lists what acts by itself, and activates what an earlier release only recorded.

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_client::tables;
use serde_json::{Value, json};

/// Resources that one request activates.
const BATCH: usize = 50;

/// The verbs of the command.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Lists scaling policies, alarms, rules, schedules, pipelines, log filters and bucket notifications, with their latest failures.
    List,
    /// Lists the resources that an earlier release only recorded. With --yes, activates them.
    Activate {
        /// Activates the listed resources. Services may be scaled, tasks started and pipelines run at once.
        #[arg(long)]
        yes: bool,
    },
}

/// Runs the command.
///
/// # Errors
/// Those of the calls.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    let mut all = fetch(context).await?;
    let Verb::Activate { yes } = verb else { return show(context, &all) };
    let is_waiting = |one: &Value| one["state"] == "RECORDED";
    all.retain(is_waiting);
    show(context, &all)?;
    for batch in all.chunks(BATCH).filter(|_| yes) {
        // Newer kinds name an operation that earlier controllers lack, and that activates the older kinds too.
        let operation = batch.iter().find_map(|resource| resource["activatedBy"].as_str()).unwrap_or("Activate");
        tables::call(&context.client, Kind::Idempotent, "events", operation, &json!({ "resources": batch })).await?;
    }
    let is_incomplete = yes && fetch(context).await?.iter().any(is_waiting);
    context.screen.note(match (all.is_empty(), yes) {
        (true, _) => "Nothing is waiting to be activated.",
        (false, true) if is_incomplete => "Some resources are still waiting. `drydock automation list` says why.",
        (false, true) => "These resources are now active.",
        (false, false) => {
            "Nothing has changed. Delete the resources that shouldn't take effect, and then run this command with --yes."
        }
    });
    Ok(())
}

async fn fetch(context: &Context) -> Result<Vec<Value>, Failure> {
    let mut all = Vec::new();
    loop {
        let page = tables::call(&context.client, Kind::Read, "events", "ListAutomation", &json!({ "skip": all.len() }))
            .await?;
        let Some(resources) = page["resources"].as_array().filter(|resources| !resources.is_empty()) else {
            return Ok(all);
        };
        all.extend_from_slice(resources);
    }
}

fn show(context: &Context, all: &[Value]) -> Result<(), Failure> {
    let text = |one: &Value, name: &str| one[name].as_str().unwrap_or_default().to_owned();
    context.screen.answer(&json!({ "resources": all }), || {
        let mut table = Table::new(&["KIND", "NAME", "REGION", "STATE", "NEXT", "INVOKED", "FAILED", "SUMMARY"])
            .spare(&["INVOKED", "FAILED", "REGION"]);
        for one in all {
            let [kind, name, region, state, next, summary] =
                ["kind", "name", "region", "state", "next", "summary"].map(|name| text(one, name));
            let count = |name| one["invocations"].get(name).map(Value::to_string).unwrap_or_default();
            table.row([kind, name, region, state, next, count("succeeded"), count("failed"), summary]);
        }
        table
    })?;
    for one in all.iter().filter(|one| one["problem"].is_string()) {
        context.screen.note(&format!("The latest problem of {}: {}", text(one, "name"), text(one, "problem")));
    }
    Ok(())
}
