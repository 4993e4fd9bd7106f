//! Predicts what goes wrong in a stack's update, as `drydock check --against` does. The earlier version is the one that the cluster has.

use std::collections::BTreeMap;

use drydock_check::Finding;
use drydock_check::offline::{Deployment, Stack};
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_cloudformation::to_json;
use drydock_explain::findings::{Detail, lines};
use drydock_kit::resources::{items, text};
use drydock_kit::{AwsError, Scope};
use serde_json::{Value, json};

use super::source::Wanted;
use super::{call, find};
use crate::in_memory;

const NESTED_STACK: &str = "AWS::CloudFormation::Stack";

/// The values of a described stack or change set. A hidden value stays unknown.
fn parameters(described: &Value) -> BTreeMap<String, String> {
    let all =
        items(&described["Parameters"]).iter().map(|one| (text(&one["ParameterKey"]), text(&one["ParameterValue"])));
    all.filter(|(_, value)| value != "****").collect()
}

/// The deployed templates of a stack and of its nested stacks, by the stacks' ids. Each names its nested templates by those ids.
async fn templates(context: &Context, root: &str) -> Result<BTreeMap<String, String>, Failure> {
    let mut all = BTreeMap::new();
    let mut pending = vec![root.to_owned()];
    while let Some(id) = pending.pop() {
        let request = json!({ "StackName": id, "TemplateStage": "Original" });
        let mut body = text(&call(context, Kind::Read, "GetTemplate", &request).await?["TemplateBody"]);
        let resources = call(context, Kind::Read, "DescribeStackResources", &json!({ "StackName": id })).await?;
        for nested in items(&resources["StackResources"]).iter().filter(|one| one["ResourceType"] == NESTED_STACK) {
            let mut template = to_json(&body).map_err(Failure::Other)?;
            for name in ["TemplateURL", "Location"] {
                let pointer = format!("/Resources/{}/Properties/{name}", text(&nested["LogicalResourceId"]));
                template
                    .pointer_mut(&pointer)
                    .into_iter()
                    .for_each(|url| url.clone_from(&nested["PhysicalResourceId"]));
            }
            body = template.to_string();
            pending.extend(nested["PhysicalResourceId"].as_str().map(str::to_owned));
        }
        all.insert(id, body);
    }
    Ok(all)
}

/// The stacks that import each of a stack's exports.
async fn importers(context: &Context, stack: &Value) -> Result<BTreeMap<String, Vec<String>>, Failure> {
    let mut all = BTreeMap::new();
    for name in items(&stack["Outputs"]).iter().filter_map(|output| output["ExportName"].as_str()) {
        match call(context, Kind::Read, "ListImports", &json!({ "ExportName": name })).await {
            // This is CloudFormation's response for an export that nobody imports.
            Err(Failure::Ecs { exception, .. }) if exception == "ValidationError" => {}
            listed => drop(all.insert(name.to_owned(), items(&listed?["Imports"]).iter().map(text).collect())),
        }
    }
    Ok(all)
}

fn failed(error: AwsError) -> Failure {
    Failure::Other(error.message)
}

async fn predict(wanted: &Wanted, proposed: &Value) -> Result<Vec<Finding>, Failure> {
    let context = &wanted.context;
    let stack = find(context, &wanted.name).await?.filter(|stack| stack["StackStatus"] != "REVIEW_IN_PROGRESS");
    let Some(stack) = stack else { return Ok(Vec::new()) };
    let id = text(&stack["StackId"]);
    let mut files = templates(context, &id).await?;
    let template = files.remove(&id).unwrap_or_default();
    let importers = importers(context, &stack).await?;

    let [region, account] = [3, 4].map(|field| id.split(':').nth(field).unwrap_or_default().to_owned());
    let mut old = Deployment::new(Scope { region, account }, in_memory::now()).map_err(failed)?;
    let mut fresh = old.clone();
    old.deploy(&Stack { name: wanted.name.clone(), template, parameters: parameters(&stack), files })
        .map_err(failed)?;
    let new = Stack { parameters: parameters(proposed), ..in_memory::stack_of(wanted) };
    fresh.deploy(&new).map_err(failed)?;
    let mut change = old.update(&[new], &fresh, Some(&importers)).map_err(failed)?;
    change.resources_mut().filter(|one| one.stack == wanted.name).for_each(|one| one.file.clone_from(&wanted.file));
    Ok(in_memory::findings_of(&change))
}

/// Prints the findings on stderr. A caller who may propose a change but not read the stack still gets the difference.
pub(super) async fn warn(wanted: &Wanted, proposed: &Value) {
    let screen = wanted.context.screen;
    match Box::pin(predict(wanted, proposed)).await {
        Ok(findings) => lines(&findings, Detail::Usual).iter().for_each(|line| screen.note(line)),
        Err(failure) => screen.note(&format!("warning: the update of {} wasn't checked: {failure}", wanted.name)),
    }
}
