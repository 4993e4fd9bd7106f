//! The filters of a check.

use std::collections::BTreeSet;

use drydock_explain::findings::{is_outside, resources};
use drydock_explain::short::name_of;
use drydock_kit::Origin;
use drydock_kit::{AwsError, ExceptionName, Query};
use drydock_proto::control::{CheckRequest, Finding, ServiceCoverage};
use drydock_state::row::TaskRow;
use serde::Deserialize;
use serde_json::json;

use super::platform::ACCOUNT;
use crate::Account;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Stack {
    stack_id: String,
    stack_name: String,
    parent_id: Option<String>,
}

/// What the filters of a request name, in all regions that it covers.
#[derive(Default)]
struct Named {
    has_cluster: bool,
    services: BTreeSet<String>,
    tasks: BTreeSet<String>,
    stack_ids: BTreeSet<String>,
    /// Each with its region.
    stack_names: BTreeSet<(String, String)>,
}

/// The ids of the resources whose findings concern a task. The findings of a service are about its present revision.
#[must_use]
pub fn ids_of_task(query: &Query<'_>, task: &TaskRow) -> Vec<String> {
    let Some(cluster) = query.state.cluster(task.key.cluster) else { return Vec::new() };
    let arns = query.arns(cluster);
    let starter = match task.service {
        None => Some(match task.daemon() {
            Some(name) => crate::workload::daemon_arn(query, cluster, name),
            None => arns.definition(&task.definition),
        }),
        Some(owner) => {
            let service = query.state.service(owner.service);
            let current =
                service.filter(|service| service.has_task_sets() || service.target_revision == owner.revision);
            current.map(|service| arns.service(&service.name))
        }
    };
    [arns.task(task.key)].into_iter().chain(starter).collect()
}

/// Keeps the findings that pass the filters for a cluster, a service, a task and a stack.
///
/// # Errors
/// A filter names nothing in these regions. A misspelt name must not pass as a check without findings.
pub fn select(regions: &[Query<'_>], request: &CheckRequest, findings: &mut Vec<Finding>) -> Result<(), AwsError> {
    findings.retain(filter(regions, request)?);
    Ok(())
}

/// Like [`select`], for the services of a check's coverage.
///
/// # Errors
/// Those of [`select`].
pub fn select_services(
    regions: &[Query<'_>],
    request: &CheckRequest,
    services: &mut Vec<ServiceCoverage>,
) -> Result<(), AwsError> {
    let passes = filter(regions, request)?;
    services.retain(|entry| passes(&Finding { resource: entry.service.clone(), ..Finding::default() }));
    Ok(())
}

fn filter<'r>(
    regions: &[Query<'_>],
    request: &'r CheckRequest,
) -> Result<impl Fn(&Finding) -> bool + use<'r>, AwsError> {
    let mut named = Named::default();
    for query in regions {
        named.find_in_clusters(query, request);
        if !request.stack.is_empty() {
            named.find_stacks(query, &request.stack)?;
        }
    }
    for (noun, name, exists) in [
        ("cluster", &request.cluster, named.has_cluster),
        ("service", &request.service, !named.services.is_empty()),
        ("task", &request.task, !named.tasks.is_empty()),
        ("stack", &request.stack, !named.stack_ids.is_empty()),
    ] {
        if !name.is_empty() && !exists {
            return Err(AwsError::new(
                Origin::missing(&name),
                ExceptionName::ResourceNotFound,
                format!("There is no {noun} {name:.300}."),
            ));
        }
    }
    Ok(move |finding: &Finding| {
        named.includes(finding) && (request.cluster.is_empty() || !is_outside(finding, name_of(&request.cluster)))
    })
}

impl Named {
    fn find_in_clusters(&mut self, query: &Query<'_>, request: &CheckRequest) {
        let state = query.state;
        let clusters: Vec<_> = match request.cluster.as_str() {
            "" => state.scope_id(query.scope).into_iter().flat_map(|scope| state.clusters(scope, None)).collect(),
            name => query.cluster(Some(name)).into_iter().collect(),
        };
        for cluster in clusters {
            self.has_cluster = true;
            if let Ok(service) = query.service(cluster, &request.service) {
                self.services.insert(query.arns(cluster).service(&service.name));
            }
            if let Ok(task) = query.task(cluster, &request.task) {
                self.tasks.extend(ids_of_task(query, task));
            }
        }
    }

    fn find_stacks(&mut self, query: &Query<'_>, name: &str) -> Result<(), AwsError> {
        let stacks: Vec<Stack> = Account::new(*query)
            .list("cloudformation:DescribeStacks", json!({}), "Stacks")
            .map_err(|error| AwsError::new(Origin::Machine, ExceptionName::Server, error.to_string()))?;
        let mut pending: Vec<&Stack> =
            stacks.iter().filter(|stack| stack.stack_name == name || stack.stack_id == name).collect();
        while let Some(parent) = pending.pop() {
            self.stack_ids.insert(parent.stack_id.clone());
            self.stack_names.insert((query.scope.region.clone(), parent.stack_name.clone()));
            pending.extend(stacks.iter().filter(|stack| stack.parent_id.as_ref() == Some(&parent.stack_id)));
        }
        Ok(())
    }

    fn includes(&self, finding: &Finding) -> bool {
        let passes =
            |ids: &BTreeSet<String>| ids.is_empty() || resources(finding).any(|resource| ids.contains(&resource.id));
        let is_in_stack = resources(finding)
            .any(|resource| self.stack_names.contains(&(resource.region.clone(), resource.stack.clone())));
        // A gap in the whole check is a gap in every part of it.
        resources(finding).all(|resource| resource.resource_type == ACCOUNT)
            || (passes(&self.services) && passes(&self.tasks) && (passes(&self.stack_ids) || is_in_stack))
    }
}
