//! Deploys templates through the cluster's own API, so no tool and no credentials are involved.

mod artifacts;
mod copy;
mod facts;
mod needs;
mod omissions;
mod requests;
mod supply;
mod survey;
mod tasks;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::templates;
use crate::templates::progress::{DEPLOYED, Observer};
use crate::templates::source::{Wanted, wrong};
use crate::templates::{changes, progress as events, source};
use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Screen;
use drydock_client::tables;
use drydock_kit::resources::{items, text};
use drydock_model::reasons::StackNotice;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use self::copy::{LEFT_OUT, NESTED_STACK};
use self::facts::Created;
use self::omissions::{Omission, Omissions, Refusal};
pub use self::requests::read_request;
use self::supply::Supplied;
use self::tasks::Registered;
use super::progress::Progress;
use super::{Deployed, Site, files};

/// CloudFormation waits for hours while a service's tasks fail. This wait fails after this time, and the operation continues.
const FAILING_MAX: Duration = Duration::from_secs(120);
/// Deployments of one stack that each leave out further resources. The last one's failure is reported.
const ATTEMPTS_MAX: usize = 12;
const WAITING: &str = "waiting for the stack";
const SERVICE_TYPE: &str = "AWS::ECS::Service";

/// A stack whose deployment this project has begun.
#[derive(Debug, Serialize, Deserialize)]
struct Record {
    name: String,
    region: String,
    /// Of the templates and parameters.
    digest: String,
    #[serde(default)]
    omissions: Vec<Omission>,
}

/// One deployment of a stack.
struct Attempt {
    number: usize,
    /// It continues from the earlier attempts.
    progress: Progress,
    refusals: Vec<Refusal>,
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
    wanted.learn_secrets();
    if site.is_check {
        wanted.note_matched_files();
    }
    Ok(vec![wanted])
}

/// Prints what the deployment would change. It needs the stand-ins too.
pub(super) async fn plan(mut stacks: Vec<Wanted>, site: &Site) -> Result<(), Failure> {
    for wanted in &mut stacks {
        let (copy, _) = Box::pin(prepare(wanted, site)).await?;
        supply::write_roots(wanted, &copy.roots)?;
    }
    Box::pin(templates::diff(&stacks)).await
}

async fn prepare(wanted: &mut Wanted, site: &Site) -> Result<(Supplied, Omissions), Failure> {
    wanted.skips_unsupported = true;
    wanted.keeps_parameters = false;
    let mut copy = Box::pin(supply::supply(wanted, site)).await?;
    let records: Vec<Record> = files::read_json(&records_file(site))?;
    let record = records.iter().find(|record| record.name == wanted.name && record.region == copy.scope.region);
    let omissions = Omissions::new(record.map_or(&[], |record| &record.omissions), wanted, &mut copy, site);
    Ok((copy, omissions))
}

pub(super) async fn deploy(mut stacks: Vec<Wanted>, site: &Site) -> Result<Deployed, Failure> {
    let mut deployed = Deployed::default();
    let has_several = stacks.len() > 1;
    for wanted in &mut stacks {
        let (mut copy, mut omissions) = Box::pin(prepare(wanted, site)).await?;
        let outcome = Box::pin(deploy_what_can_be(wanted, &mut copy, &mut omissions, site)).await;
        omissions.report(site);
        let created = list_resources(&wanted.context, &wanted.name).await;
        if let Ok(created) = &created {
            facts::add(created, wanted, &copy, site);
        }
        let description = outcome?;
        for resource in created? {
            match resource.type_name.as_str() {
                SERVICE_TYPE => deployed.services.push(resource.id),
                tasks::DEFINITION_TYPE => deployed.add_family(&resource.id),
                _ => {}
            }
        }
        let prefix = if has_several { format!("{}.", wanted.name) } else { String::new() };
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

/// Deploys a stack again for as long as its refused resources can become placeholders. Returns the stack's description.
async fn deploy_what_can_be(
    wanted: &mut Wanted,
    copy: &mut Supplied,
    omissions: &mut Omissions,
    site: &Site,
) -> Result<Value, Failure> {
    let progress = Progress::new(site.context.screen, WAITING);
    let mut attempt = Attempt { number: 1, progress, refusals: Vec::new() };
    loop {
        supply::write_roots(wanted, &copy.roots)?;
        let outcome = Box::pin(deploy_stack(wanted, copy, &omissions.all, &mut attempt, site)).await;
        let refusals = std::mem::take(&mut attempt.refusals);
        let findings = if refusals.is_empty() { Vec::new() } else { omissions::examine(wanted, copy)? };
        if outcome.is_ok() || attempt.number == ATTEMPTS_MAX || !omissions.extend(&refusals, &findings, copy) {
            for refusal @ Refusal { id, reason, .. } in &refusals {
                let place = refusal.place(&findings, wanted, copy, site);
                let place = place.map_or_default(|one| format!(" ({}:{})", one.file, one.line));
                site.context.screen.note(&format!("  {id}: {reason}{place}"));
            }
            return outcome;
        }
        attempt.number += 1;
    }
}

async fn deploy_stack(
    wanted: &Wanted,
    copy: &Supplied,
    omissions: &[Omission],
    attempt: &mut Attempt,
    site: &Site,
) -> Result<Value, Failure> {
    let context = &wanted.context;
    let (name, region) = (&wanted.name, copy.scope.region.as_str());
    let digest = files::digest(&(&wanted.body, &wanted.files, &wanted.parameters));
    let mut records: Vec<Record> = files::read_json(&records_file(site))?;
    let record = records.iter_mut().find(|record| record.name == *name && record.region == region);
    let existing = templates::find(context, name).await?.filter(|stack| stack["StackStatus"] != "REVIEW_IN_PROGRESS");
    let new = Record { name: name.clone(), region: region.to_owned(), digest, omissions: omissions.to_vec() };
    match (record, existing) {
        (None, Some(_)) => {
            return Err(Failure::Other(context.typed(&format!(
                "the cluster has a stack {name} that this project didn't deploy. `drydock stack delete {name}` deletes it"
            ))));
        }
        (None, None) => records.push(new),
        (Some(record), existing) => {
            if let Some(existing) = existing {
                settle(context, &existing, record.digest == new.digest).await?;
            }
            *record = new;
        }
    }
    files::write_json(&records_file(site), &records)?;

    let proposed = templates::begin(wanted, &mut Watcher::new(context.screen)).await?;
    let description = templates::find(context, name).await?;
    let description = description.ok_or_else(|| Failure::Missing { noun: "stack".to_owned(), name: name.clone() })?;
    let Some(proposed) = proposed else { return Ok(description) };
    if attempt.number == 1 {
        context.screen.note(&format!("Deploying the stack {name}."));
        for kind in changes::unsupported_types(&proposed).iter().filter(|kind| !kind.starts_with(LEFT_OUT)) {
            context.screen.note(&format!("note: Drydock doesn't support {kind}, so it deploys a placeholder."));
        }
    }
    // A stack that has never worked has nothing to return to. Without a rollback, it also meets all its refusals at once.
    let no_rollback =
        matches!(description["StackStatus"].as_str(), Some("REVIEW_IN_PROGRESS" | "CREATE_FAILED" | "UPDATE_FAILED"));
    let (sender, registered) = unbounded_channel();
    let executing = async {
        let mut watcher = Watcher::new(context.screen);
        watcher.collector = Some(Collector::new(sender, &mut attempt.refusals));
        std::mem::swap(&mut watcher.progress, &mut attempt.progress);
        let outcome = templates::execute(context, &proposed, no_rollback, &mut watcher).await;
        std::mem::swap(&mut watcher.progress, &mut attempt.progress);
        let description = outcome?;
        watcher.collector.iter_mut().for_each(Collector::release_definitions);
        attempt.progress.conclude();
        Ok::<_, Failure>(description)
    };
    let supplying = tasks::supply_registered(registered, &context.client, copy, site);
    Ok(tokio::try_join!(Box::pin(executing), Box::pin(supplying))?.0)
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

/// The resources of a stack and its nested stacks.
async fn list_resources(context: &Context, name: &str) -> Result<Vec<Created>, Failure> {
    let (mut stacks, mut all) = (vec![(Vec::new(), name.to_owned())], Vec::new());
    while let Some((path, stack_id)) = stacks.pop() {
        let request = json!({ "StackName": stack_id });
        let list = "StackResourceSummaries";
        for resource in tables::all(&context.client, templates::SERVICE, "ListStackResources", request, list).await? {
            let Some(id) = resource["PhysicalResourceId"].as_str().filter(|id| !id.is_empty()) else { continue };
            let (logical_id, type_name) = (text(&resource["LogicalResourceId"]), text(&resource["ResourceType"]));
            if type_name == NESTED_STACK {
                stacks.push(([&path[..], std::slice::from_ref(&logical_id)].concat(), id.to_owned()));
            }
            let stack = stack_id.split('/').nth(1).unwrap_or(&stack_id).to_owned();
            all.push(Created { path: path.clone(), stack, logical_id, type_name, id: id.to_owned() });
        }
    }
    Ok(all)
}

pub(super) async fn destroy(site: &Site) -> Result<(), Failure> {
    let mut records: Vec<Record> = files::read_json(&records_file(site))?;
    while let Some(record) = records.pop() {
        let context = Context { client: site.context.client.in_region(Some(&record.region))?, ..site.context.clone() };
        if let Some(description) = templates::find(&context, &record.name).await? {
            let request = json!({ "StackName": description["StackId"], "EnableTerminationProtection": false });
            if description["EnableTerminationProtection"] == true {
                templates::call(&context, Kind::Idempotent, "UpdateTerminationProtection", &request).await?;
            }
            if text(&description["StackStatus"]).starts_with("UPDATE_") {
                settle(&context, &description, false).await?;
            }
            context.screen.note(&format!("Deleting the stack {}.", record.name));
            templates::delete(&context, &description, &mut Watcher::new(context.screen)).await?;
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

/// Collects what a deployment acts on from its events.
struct Collector<'a> {
    /// The logical ids that lead to each nested stack, by its id.
    paths: BTreeMap<String, Vec<String>>,
    refusals: &'a mut Vec<Refusal>,
    /// They are held back until a service begins, because the stack may not have created its own secrets before.
    definitions: Vec<String>,
    sender: UnboundedSender<Registered>,
}

impl<'a> Collector<'a> {
    const fn new(sender: UnboundedSender<Registered>, refusals: &'a mut Vec<Refusal>) -> Self {
        Self { paths: BTreeMap::new(), refusals, definitions: Vec::new(), sender }
    }

    fn release_definitions(&mut self) {
        // The receiver ends only together with the deployment.
        self.definitions.drain(..).for_each(|arn| drop(self.sender.send(Registered::Definition(arn))));
    }

    /// Returns whether the event is a refusal.
    fn take(&mut self, event: &Value) -> bool {
        let [stack_id, physical_id, id, type_name, status, reason] = [
            "StackId",
            "PhysicalResourceId",
            "LogicalResourceId",
            "ResourceType",
            "ResourceStatus",
            "ResourceStatusReason",
        ]
        .map(|field| text(&event[field]));
        let path = self.paths.get(&stack_id).cloned().unwrap_or_default();
        match (type_name.as_str(), status.as_str()) {
            (NESTED_STACK, _) if physical_id != stack_id => {
                drop(self.paths.insert(physical_id, [path, vec![id]].concat()))
            }
            (NESTED_STACK, _) => {}
            (_, "CREATE_FAILED" | "UPDATE_FAILED") if StackNotice::of(&reason).is_none() => {
                self.refusals.push(Refusal { path, id, type_name, reason });
                return true;
            }
            (tasks::DEFINITION_TYPE, "CREATE_COMPLETE" | "UPDATE_COMPLETE") => self.definitions.push(physical_id),
            (tasks::CLUSTER_TYPE, "CREATE_COMPLETE") => drop(self.sender.send(Registered::Cluster(physical_id))),
            (SERVICE_TYPE, _) => self.release_definitions(),
            _ => {}
        }
        false
    }
}

/// Shows a stack's events as progress, and only its problems in full.
struct Watcher<'a> {
    collector: Option<Collector<'a>>,
    screen: Screen,
    progress: Progress,
    /// The services whose tasks fail, each with the start of its failures and the latest cause.
    failing: BTreeMap<String, (Instant, String)>,
    printed: BTreeSet<String>,
}

impl Watcher<'_> {
    fn new(screen: Screen) -> Self {
        let progress = Progress::new(screen, WAITING);
        Self { collector: None, screen, progress, failing: BTreeMap::new(), printed: BTreeSet::new() }
    }
}

impl Observer for Watcher<'_> {
    fn event(&mut self, event: &Value) {
        let is_collected = self.collector.as_mut().is_some_and(|collector| collector.take(event));
        if event["ResourceType"] == NESTED_STACK {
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
        let has_failed = status.ends_with("_FAILED") && !is_notice && !is_collected;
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
