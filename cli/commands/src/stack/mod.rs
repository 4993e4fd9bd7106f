//! `drydock stack`: deploys CloudFormation templates and the CDK's cloud assemblies.

mod findings;
mod rehearsal;
mod source;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_client::output::reminder::Reminder;
use drydock_client::{flags, tables};
use drydock_kit::resources::{items, text};
use drydock_stacks::templates::progress::{self, EventLines};
use drydock_stacks::templates::source::{Wanted, validate};
use drydock_stacks::templates::{SERVICE, begin, call, changes, delete, diff, execute, find};
use serde_json::{Value, json};
use source::Source;

use crate::findings::Gate;

/// The verbs of the command.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Checks templates without a cluster.
    Validate {
        /// Templates in JSON or YAML.
        #[arg(required = true)]
        templates: Vec<PathBuf>,
        /// Accepts resources of types that Drydock doesn't support, and lists them.
        #[arg(long)]
        skip_unsupported: bool,
    },
    /// Shows the resources that a deployment would add, change, replace or remove, and warns of rollbacks, lost data and downtime.
    Diff(Source),
    /// Creates or updates a stack, shows its events until the operation has ended, and then its findings.
    ///
    /// The template may create IAM resources. In an update, a parameter that you leave out keeps its value, unless that value was the default.
    Deploy {
        /// The template.
        #[command(flatten)]
        source: Source,
        /// Rehearses each service's new task definition in virtual time first. If an expectation fails, asks for confirmation on a
        /// terminal, and otherwise deploys nothing.
        #[arg(long, value_name = "SCENARIO", require_equals = true)]
        #[allow(clippy::option_option, reason = "clap's way to take a flag with an optional value")]
        rehearse: Option<Option<PathBuf>>,
        /// Keeps the resources after a failure, so that you can inspect them and deploy again.
        #[arg(long)]
        no_rollback: bool,
        /// Stops waiting after this time, such as 10m, and exits with code 4. The stack's operation continues.
        #[arg(long, value_name = "DURATION", value_parser = flags::duration)]
        timeout: Option<Duration>,
        /// What the findings decide.
        #[command(flatten)]
        gate: Gate,
    },
    /// Lists the region's stacks.
    List,
    /// Shows a stack's events, the oldest first.
    Events {
        /// The stack's name.
        stack: String,
    },
    /// Compares a stack's resources with its template. Exits with 1 if any resource has drifted.
    Drift {
        /// The stack's name.
        stack: String,
    },
    /// Deletes a stack with its resources.
    Delete {
        /// The stack's name.
        stack: String,
    },
}

/// Runs the command.
///
/// # Errors
/// Those of the calls; a template is wrong; or the stack's operation has failed.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Validate { templates, skip_unsupported } => {
            templates.iter().try_for_each(|path| validate(context, path, skip_unsupported))
        }
        Verb::Diff(source) => diff(&source.read(context).await?).await,
        Verb::Deploy { source, rehearse, no_rollback, timeout, gate } => {
            let (begun, timeout) = (Instant::now(), timeout.unwrap_or(Duration::MAX));
            let stacks = source.read(context).await?;
            for (position, wanted) in stacks.iter().enumerate() {
                let mut failures = Vec::new();
                let deploying = Box::pin(deploy(wanted, rehearse.as_ref().map(Option::as_ref), no_rollback));
                let deployed = tokio::select! {
                                    result = tokio::time::timeout(timeout.saturating_sub(begun.elapsed()), deploying) => result,
                                    never = findings::watch(wanted, &gate, &mut failures) => match never {},
                };
                if deployed.is_err() {
                    // After a timeout the resources still exist, so the check at the end knows more.
                    failures.clear();
                }
                let deployed = deployed.unwrap_or_else(|_| Err(timed_out(&wanted.name)));
                if matches!(deployed, Err(Failure::Wait(_))) {
                    return deployed.and(findings::conclude(context, &stacks[..=position], &gate, failures).await);
                }
                deployed?;
            }
            // A later stack can complete an earlier one, so all of them are checked at the end.
            findings::conclude(context, &stacks, &gate, Vec::new()).await
        }
        Verb::List => list(context).await,
        Verb::Events { stack } => progress::show_all(context, &stack).await,
        Verb::Drift { stack } => drift(context, &stack).await,
        Verb::Delete { stack } => {
            let found =
                find(context, &stack).await?.ok_or(Failure::Missing { noun: "stack".to_owned(), name: stack })?;
            let _reminder = Reminder::start("the stack to be deleted");
            delete(context, &found, &mut EventLines(context.screen)).await
        }
    }
}

fn timed_out(stack: &str) -> Failure {
    Failure::Wait(format!(
        "timed out while waiting for the stack {stack}. `drydock stack events {stack}` shows its progress"
    ))
}

#[allow(clippy::option_option, reason = "the flag with its optional value")]
async fn deploy(wanted: &Wanted, rehearse: Option<Option<&PathBuf>>, no_rollback: bool) -> Result<(), Failure> {
    let context = &wanted.context;
    let mut observer = EventLines(context.screen);
    let stack = if let Some(proposed) = begin(wanted, &mut observer).await? {
        if let Some(scenario) = rehearse
            && let Err(failure) = Box::pin(rehearsal::rehearse(context, &proposed, scenario)).await
        {
            changes::withdraw(wanted, &proposed).await?;
            return Err(failure);
        }
        let _reminder = Reminder::start(format!("the stack {}", wanted.name));
        execute(context, &proposed, no_rollback, &mut observer).await?
    } else {
        find(context, &wanted.name).await?.unwrap_or_default()
    };
    if items(&stack["Outputs"]).is_empty() && context.screen.is_for_people() {
        return Ok(());
    }
    context.screen.answer(&stack, || {
        let mut table = Table::new(&["OUTPUT", "VALUE"]);
        items(&stack["Outputs"]).iter().for_each(|one| table.row([text(&one["OutputKey"]), text(&one["OutputValue"])]));
        table
    })
}

async fn list(context: &Context) -> Result<(), Failure> {
    let all = tables::all(&context.client, SERVICE, "DescribeStacks", json!({}), "Stacks").await?;
    context.screen.answer(&json!({ "Stacks": all }), || {
        let mut table = Table::new(&["NAME", "STATUS", "DRIFT", "REASON"]).spare(&["DRIFT"]);
        for one in &all {
            table.row(
                [
                    &one["StackName"],
                    &one["StackStatus"],
                    &one["DriftInformation"]["StackDriftStatus"],
                    &one["StackStatusReason"],
                ]
                .map(text),
            );
        }
        table
    })
}

async fn drift(context: &Context, stack: &str) -> Result<(), Failure> {
    let request = json!({ "StackName": stack });
    call(context, Kind::Idempotent, "DetectStackDrift", &request).await?;
    let all =
        tables::all(&context.client, SERVICE, "DescribeStackResourceDrifts", request, "StackResourceDrifts").await?;
    let drifted: Vec<&Value> = all.iter().filter(|one| one["StackResourceDriftStatus"] != "IN_SYNC").collect();
    if drifted.is_empty() {
        let line = || format!("The {} resources of {stack} that can be compared match the template.", all.len());
        return context.screen.answer_line(&json!({ "StackResourceDrifts": all }), line);
    }
    context.screen.answer(&json!({ "StackResourceDrifts": all }), || {
        let mut table = Table::new(&["RESOURCE", "DRIFT", "PROPERTY", "EXPECTED", "ACTUAL"]);
        for one in &drifted {
            let differences =
                Some(items(&one["PropertyDifferences"])).filter(|all| !all.is_empty()).unwrap_or(&[Value::Null]);
            for difference in differences {
                let [path, expected, actual] =
                    ["PropertyPath", "ExpectedValue", "ActualValue"].map(|name| text(&difference[name]));
                table.row([
                    text(&one["LogicalResourceId"]),
                    text(&one["StackResourceDriftStatus"]),
                    path,
                    expected,
                    actual,
                ]);
            }
        }
        table
    })?;
    Err(Failure::Wait(format!("the stack {stack} has drifted from its template")))
}
