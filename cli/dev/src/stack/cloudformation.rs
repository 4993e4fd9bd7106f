//! Deploys templates through the cluster's own API, so no tool and no credentials are involved.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Screen;
use drydock_client::tables;
use drydock_commands::stack;
use drydock_commands::stack::progress::{DEPLOYED, Observer};
use drydock_commands::stack::source::{Wanted, wrong};
use drydock_commands::stack::{changes, progress as events, source};
use drydock_kit::resources::{items, text};
use drydock_model::reasons::StackNotice;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::progress::Progress;
use super::{Deployed, Site, files};

/// CloudFormation waits for hours while a service's tasks fail. This wait fails after this time, and the operation continues.
const FAILING_MAX: Duration = Duration::from_secs(120);
const STACK_TYPE: &str = "AWS::CloudFormation::Stack";
const SERVICE_TYPE: &str = "AWS::ECS::Service";

/// A stack whose deployment this project has begun.
#[derive(Debug, Serialize, Deserialize)]
struct Record {
    name: String,
    region: String,
    /// Of the templates and parameters.
    digest: String,
}

fn records_file(site: &Site) -> PathBuf {
    site.state_folder.join("stacks.json")
}

pub(super) fn read(file: &Path, parameters: &BTreeMap<String, String>, site: &Site) -> Result<Vec<Wanted>, Failure> {
    let mut wanted = Wanted::new(site.context.clone(), site.project.clone(), file)?;
    if let Some(name) = parameters.keys().find(|name| !wanted.declared.contains(name)) {
        return Err(wrong(file, format!("the template has no parameter {name}")));
    }
    wanted.parameters.clone_from(parameters);
    Ok(vec![wanted])
}

pub(super) fn prepare(mut stacks: Vec<Wanted>, site: &Site) -> Result<Vec<Wanted>, Failure> {
    for wanted in &mut stacks {
        wanted.skips_unsupported = true;
        wanted.keeps_parameters = false;
    }
    source::prepare(&site.context, &mut stacks)?;
    Ok(stacks)
}

pub(super) async fn deploy(stacks: &[Wanted], site: &Site) -> Result<Deployed, Failure> {
    let mut deployed = Deployed::default();
    for wanted in stacks {
        let description = Box::pin(deploy_stack(wanted, site)).await?;
        add_resources(&wanted.context, &description["StackId"], &mut deployed).await?;
        let prefix = if stacks.len() > 1 { format!("{}.", wanted.name) } else { String::new() };
        for output in items(&description["Outputs"]) {
            let name = text(&output["OutputKey"]);
            // The CDK generates these for references between stacks.
            if !name.starts_with("ExportsOutput") {
                deployed.outputs.insert(format!("{prefix}{name}"), text(&output["OutputValue"]));
            }
        }
    }
    for service in deployed.describe_services(&site.context).await? {
        deployed.add_family(service.task_definition());
    }
    Ok(deployed)
}

/// Returns the stack's description.
async fn deploy_stack(wanted: &Wanted, site: &Site) -> Result<Value, Failure> {
    let context = &wanted.context;
    let name = &wanted.name;
    let status = context.client.ask(Kind::Read, drydock_proto::control::StatusRequest {}).await?;
    let region = context.client.region().unwrap_or(&status.region).to_owned();
    let digest = files::digest(&(&wanted.body, &wanted.files, &wanted.parameters));
    let mut records: Vec<Record> = files::read_json(&records_file(site))?;
    let record = records.iter_mut().find(|record| record.name == *name && record.region == region);
    let existing = stack::find(context, name).await?.filter(|stack| stack["StackStatus"] != "REVIEW_IN_PROGRESS");
    match (record, existing) {
        (None, Some(_)) => {
            return Err(Failure::Other(context.typed(&format!(
                "the cluster has a stack {name} that this project didn't deploy. `drydock stack delete {name}` deletes it"
            ))));
        }
        (None, None) => records.push(Record { name: name.clone(), region, digest }),
        (Some(record), existing) => {
            if let Some(existing) = existing {
                settle(context, &existing, record.digest == digest).await?;
            }
            record.digest = digest;
        }
    }
    files::write_json(&records_file(site), &records)?;

    let Some(proposed) = stack::begin(wanted, &mut Watcher::new(context.screen)).await? else {
        let description = stack::find(context, name).await?;
        return description.ok_or_else(|| Failure::Missing { noun: "stack".to_owned(), name: name.clone() });
    };
    context.screen.note(&format!("Deploying the stack {name}."));
    for kind in changes::unsupported_types(&proposed) {
        context.screen.note(&format!("note: Drydock doesn't support {kind}, so it deploys a placeholder."));
    }
    let mut watcher = Watcher::new(context.screen);
    let description = stack::execute(context, &proposed, false, &mut watcher).await?;
    watcher.progress.conclude();
    Ok(description)
}

/// Ends an operation that an earlier run has left behind. An outdated one is cancelled, because it may never succeed.
async fn settle(context: &Context, description: &Value, is_current: bool) -> Result<(), Failure> {
    let status = text(&description["StackStatus"]);
    if !status.ends_with("_IN_PROGRESS") {
        return Ok(());
    }
    let name = text(&description["StackName"]);
    let id = &description["StackId"];
    let cancellation = match status.as_str() {
        "CREATE_IN_PROGRESS" if !is_current => Some("DeleteStack"),
        "UPDATE_IN_PROGRESS" if !is_current => Some("CancelUpdateStack"),
        _ => None,
    };
    let goals = [&DEPLOYED[..], &["DELETE_COMPLETE", "ROLLBACK_COMPLETE", "UPDATE_ROLLBACK_COMPLETE"]].concat();
    let mut watcher = Watcher::new(context.screen);
    if let Some(operation) = cancellation {
        context.screen.note(&format!("Cancelling the previous deployment of the stack {name}."));
        let request = json!({ "StackName": id, "ClientRequestToken": client_token()? });
        return events::follow(context, operation, &request, &goals, &mut watcher).await.map(drop);
    }
    context.screen.note(&format!("Waiting for the previous deployment of the stack {name} to end."));
    events::rejoin(context, id, &goals, &mut watcher).await.map(drop)
}

/// Adds the services and task definitions of a stack and its nested stacks.
async fn add_resources(context: &Context, stack_id: &Value, deployed: &mut Deployed) -> Result<(), Failure> {
    let mut stack_ids = vec![text(stack_id)];
    while let Some(stack_id) = stack_ids.pop() {
        let request = json!({ "StackName": stack_id });
        let list = "StackResourceSummaries";
        for resource in tables::all(&context.client, stack::SERVICE, "ListStackResources", request, list).await? {
            let Some(id) = resource["PhysicalResourceId"].as_str() else { continue };
            match resource["ResourceType"].as_str() {
                Some(STACK_TYPE) => stack_ids.push(id.to_owned()),
                Some(SERVICE_TYPE) => deployed.services.push(id.to_owned()),
                Some("AWS::ECS::TaskDefinition") => deployed.add_family(id),
                _ => {}
            }
        }
    }
    Ok(())
}

pub(super) async fn destroy(site: &Site) -> Result<(), Failure> {
    let mut records: Vec<Record> = files::read_json(&records_file(site))?;
    while let Some(record) = records.pop() {
        let context = Context { client: site.context.client.in_region(Some(&record.region))?, ..site.context.clone() };
        if let Some(description) = stack::find(&context, &record.name).await? {
            let request = json!({ "StackName": description["StackId"], "EnableTerminationProtection": false });
            if description["EnableTerminationProtection"] == true {
                stack::call(&context, Kind::Idempotent, "UpdateTerminationProtection", &request).await?;
            }
            if text(&description["StackStatus"]).starts_with("UPDATE_") {
                settle(&context, &description, false).await?;
            }
            context.screen.note(&format!("Deleting the stack {}.", record.name));
            stack::delete(&context, &description, &mut Watcher::new(context.screen)).await?;
        }
        files::write_json(&records_file(site), &records)?;
    }
    Ok(())
}

pub(super) fn is_input(template: &Path, changed: &Path) -> bool {
    source::local_inputs(template).iter().any(|input| {
        // A function's code may be the whole project, with the files of Git.
        let relative = changed.strip_prefix(files::normalized(input));
        relative.is_ok_and(|relative| relative.iter().all(|name| !name.as_encoded_bytes().starts_with(b".")))
    })
}

/// Shows a stack's events as progress, and only its problems in full.
struct Watcher {
    screen: Screen,
    progress: Progress,
    /// The services whose tasks fail, each with the start of its failures and the latest cause.
    failing: BTreeMap<String, (Instant, String)>,
    printed: BTreeSet<String>,
}

impl Watcher {
    fn new(screen: Screen) -> Self {
        let progress = Progress::new(screen, "waiting for the stack");
        Self { screen, progress, failing: BTreeMap::new(), printed: BTreeSet::new() }
    }
}

impl Observer for Watcher {
    fn event(&mut self, event: &Value) {
        if event["ResourceType"] == STACK_TYPE {
            return;
        }
        let name = text(&event["LogicalResourceId"]);
        let status = text(&event["ResourceStatus"]);
        let reason = text(&event["ResourceStatusReason"]);
        let is_pending = status.ends_with("_IN_PROGRESS");
        if is_pending {
            self.progress.begin(&name);
        } else {
            self.progress.finish(&name);
            self.failing.remove(&name);
        }
        let is_notice = StackNotice::of(&reason).is_some();
        let is_routine = reason.is_empty() || is_notice;
        let has_failing_tasks = is_pending && event["ResourceType"] == SERVICE_TYPE && !is_routine;
        let has_failed = status.ends_with("_FAILED") && !is_notice;
        let line = format!("  {name}: {reason}");
        if (has_failing_tasks || has_failed) && self.printed.insert(line.clone()) {
            self.screen.note(&line);
        }
        if has_failing_tasks {
            let start = self.failing.get(&name).map_or_else(Instant::now, |(start, _)| *start);
            self.failing.insert(name, (start, reason));
        }
    }

    fn pause(&mut self) -> Result<(), Failure> {
        self.progress.report_if_due();
        match self.failing.iter().find(|(_, (start, _))| start.elapsed() > FAILING_MAX) {
            Some((name, (_, cause))) => Err(Failure::Wait(format!("the stack still waits for {name}: {cause}"))),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_templates_and_their_code_are_inputs() {
        let root = "Resources: {A: {Type: 'AWS::CloudFormation::Stack', Properties: {TemplateURL: parts/a.yaml}}}";
        let nested = "Resources: {F: {Type: 'AWS::Lambda::Function', Properties: {Code: ../code}}}";
        let (_guard, folder) = files::tree(&[("root.yaml", root), ("parts/a.yaml", nested)]);
        let is_input = |name| is_input(&folder.join("root.yaml"), &folder.join(name));
        assert_eq!(["root.yaml", "parts/a.yaml", "code/index.py"].map(is_input), [true; 3]);
        assert_eq!(["parts/b.yaml", "app/main.py", "code/.git/index"].map(is_input), [false; 3]);
    }
}
