//! The ways in which Drydock itself falls short: lost agents, split file systems, recorded resources, limits and defects.

use std::collections::{BTreeMap, BTreeSet};

use drydock_explain::short::{short_id, tasks};
use drydock_explain::warnings;
use drydock_model::status::InstanceStatus;
use drydock_proto::control::{Finding, FindingResource, ServiceProblem, SplitFileSystem, Verdict};
use drydock_state::query::component::Condition;
use drydock_state::row::ClusterRow;
use serde::Deserialize;
use serde_json::json;

use super::rules::{
    AGENT_DISCONNECTED, EVENT_LOOP, INTERNAL_FAULT, INVOCATION_FAILED, LIMIT_REACHED, ONLY_RECORDED, RECORDS_LOST,
    SNAPSHOT_FAILED, SPLIT_FILE_SYSTEM, TASK_NOT_PLACED,
};
use super::{Facts, List, components, service_resource, services_in};
use crate::{Account, Draft, Unreadable};

/// The type of the resource of a finding that concerns a whole region.
pub(super) const ACCOUNT: &str = "AWS::Organizations::Account";
const ONLY_HERE: &str = "Nothing fails. The cause lies in this Drydock cluster.";

pub(super) fn owner(account: &Account<'_>) -> FindingResource {
    account.resource(ACCOUNT, &account.query.scope.account, "")
}

/// Stands for the findings that a panic has cost. It is a failure, so that no job passes without having been checked.
#[must_use]
pub fn interrupted(account: &Account<'_>) -> Finding {
    let problem = drydock_state::containment::panic_problem("a check");
    INTERNAL_FAULT.failing(owner(account), problem.message).symptom(ONLY_HERE).0
}

pub(super) fn examine(facts: &Facts<'_>, list: &mut List<'_, '_>) {
    let account = list.account;
    let state = account.query.state;
    let region = &account.query.scope.region;
    for cluster in facts.survey.clusters().into_iter().filter(|cluster| state.region_of(cluster.id) == region) {
        examine_fleet(cluster, list);
    }
    // Standalone tasks mount file systems too.
    for file_system in state.split_file_systems().iter().filter(|file_system| file_system.region == *region) {
        let mut draft = split(account, file_system);
        for service in facts.survey.services() {
            if facts.survey.split_file_systems(service).contains(file_system) {
                draft.0.affected.extend(service_resource(account, service));
            }
        }
        list.add(draft);
    }
    examine_dependencies(facts, list);
    if let Err(error) = examine_snapshots(list) {
        list.add(SNAPSHOT_FAILED.not_checked(owner(account), format!("{error}.")));
    }
    for problem in facts.problems {
        let is_here = problem.resource.as_ref().map_or(facts.is_home, |resource| resource.region == *region);
        if let Some(draft) = of_problem(account, problem).filter(|_| is_here) {
            list.add(draft);
        }
    }
}

fn examine_fleet(cluster: &ClusterRow, list: &mut List<'_, '_>) {
    let account = list.account;
    let state = account.query.state;
    let arns = account.query.arns(cluster);
    let resource = account.resource("AWS::ECS::Cluster", &arns.cluster(), &cluster.name);
    let instances = state.instances(cluster.id).filter(|row| row.status != InstanceStatus::Inactive);
    // An instance that has registered through ECS's API never has a session.
    for instance in instances.filter(|row| !row.agent_connected && !row.is_registered_by_api()) {
        let mut draft = AGENT_DISCONNECTED
            .failing(resource.clone(), format!("Cluster {} has instances whose agent isn't connected.", cluster.name))
            .symptom(ONLY_HERE)
            .evidence(format!("No agent is connected on instance {}.", short_id(&arns.instance(instance.key))))
            .fix("Start the agents again, or deregister their instances.");
        let services: BTreeSet<_> =
            state.live_tasks_on(instance.key).filter_map(|task| Some(task.service?.service)).collect();
        draft.0.affected.extend(services.into_iter().filter_map(|key| service_resource(account, state.service(key)?)));
        list.add(draft);
    }
    let waiting = state.waiting_count(cluster.id);
    if waiting > 0 {
        let draft = TASK_NOT_PLACED
            .hint(resource, format!("There is no machine yet for {}.", tasks(waiting)))
            .symptom("The tasks stay in PROVISIONING until their capacity provider has scaled out.")
            .fix("If no instance joins, check the size limits and the instance types of the capacity provider.");
        list.add(draft);
    }
}

#[derive(Deserialize)]
struct Snapshot {
    name: String,
    region: String,
    status: String,
    problem: Option<String>,
    unhealthy: bool,
}

fn examine_snapshots(list: &mut List<'_, '_>) -> Result<(), Unreadable> {
    let query = list.account.query;
    let snapshots: Vec<Snapshot> = list.account.list("rds:ListDatabases", json!({}), "unreplicatedSnapshots")?;
    for snapshot in snapshots.into_iter().filter(|snapshot| snapshot.unhealthy && snapshot.region == query.scope.region)
    {
        let Snapshot { name, status, problem, .. } = snapshot;
        let resource = query.finding_resource("AWS::RDS::DBSnapshot", "rds", &format!("snapshot:{name}"), &name);
        let mut draft = SNAPSHOT_FAILED
            .failing(resource, format!("Snapshot {name} isn't replicated, and has the status {status}."));
        draft.0.evidence.extend(problem);
        list.add(
            draft
                .symptom(ONLY_HERE)
                .fix("Correct the problem that `drydock database list` shows, or delete the snapshot."),
        );
    }
    Ok(())
}

fn split(account: &Account<'_>, file_system: &SplitFileSystem) -> Draft {
    let id = &file_system.file_system_id;
    let places = file_system.places.join(" and ");
    let cause = format!("EFS file system {id} is split between {places}, which don't share their docker.efs_folder.");
    SPLIT_FILE_SYSTEM
        .failing(account.resource("AWS::EFS::FileSystem", id, ""), cause)
        .symptom(ONLY_HERE)
        .fix("Move its files into one folder, and restart these agents.")
}

fn examine_dependencies(facts: &Facts<'_>, list: &mut List<'_, '_>) {
    let recorded = facts
        .topology
        .components
        .iter()
        .filter(|component| component.condition == Condition::Warning && component.status == "recorded");
    let by_name: BTreeMap<_, _> =
        recorded.map(|component| ((component.region.clone(), component.name.clone()), component)).collect();
    for (row, service) in services_in(list.account, facts.survey) {
        for dependency in facts.survey.recorded_dependencies(row) {
            let Some(summary) = dependency.resource else { continue };
            let cause = warnings::recorded(&summary) + ".";
            let component = by_name.get(&(summary.region, summary.name));
            let resource = component.map_or_else(|| service.clone(), |component| components::resource(component));
            let mut draft = ONLY_RECORDED.not_checked(resource, cause).affects(&service);
            if !dependency.source.is_empty() {
                draft = draft.evidence(format!("Service {} depends on it (see {}).", row.name, dependency.source));
            }
            list.add(draft);
        }
    }
}

fn of_problem(account: &Account<'_>, problem: &ServiceProblem) -> Option<Draft> {
    let resource = problem.resource.clone().unwrap_or_else(|| owner(account));
    let verdict = if problem.is_fault { Verdict::FailingHere } else { Verdict::Hint };
    let message = &problem.message;
    Some(match problem.kind.as_str() {
        // The model of permissions reports the recorded denials.
        "permission" => return None,
        // The daemon's component has the same problem, and is joined with its cause.
        "daemon" => return None,
        // Neither a hold of `drydock dev` nor an outdated edge is a fault of the stack.
        "held" | "upgrade" => return None,
        "disk" => crate::machine::fault(verdict, resource, message)
            .fix("Repair the disk of the agent's data folder, or make room on it. The agent's log names the folder."),
        "loop" => EVENT_LOOP
            .failing(resource, message)
            .symptom("The rule or filter fires without end, which causes charges and throttling.")
            .fix("Exclude the events that its own targets cause from its pattern."),
        "delivery" => INVOCATION_FAILED
            .failing(resource, message)
            .symptom("Such a delivery fails without an error for the sender."),
        "limit" => LIMIT_REACHED
            .found(verdict, resource, message)
            .symptom("AWS has other limits, but the backlog grows there too."),
        drydock_kit::shards::LOSS => RECORDS_LOST
            .found(verdict, resource, message)
            .symptom("Unread records expire on AWS too, but none is evicted before the end of its retention."),
        _ => INTERNAL_FAULT.found(verdict, resource, message).symptom(ONLY_HERE),
    })
}
