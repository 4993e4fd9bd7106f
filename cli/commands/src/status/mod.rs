//! `drydock status`: the services, findings, instances and controllers of all regions on one screen.

pub mod clusters;
pub mod overview;
pub mod problems;
mod progress;

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Format;
use drydock_explain::warnings;
use drydock_proto::control::{DescribeEdgesRequest, Finding, RecordedSummary, StatusResponse};
use serde::Serialize;

use self::clusters::{ClusterOverview, INSTANCES_SHOWN_MAX, notes, overview, stamped};
use self::problems::Problem;
use crate::shared::places::{clusters_in, regions, unless_deleted};
use crate::{container_instance, controller};

/// What `--output json` gives.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Overview {
    /// The control plane.
    pub control_plane: StatusResponse,
    /// Every cluster, of all regions unless `--region` names one.
    pub clusters: Vec<ClusterOverview>,
    /// What is wrong with their services.
    pub problems: Vec<Problem>,
    /// The same with hints, evidence and fixes.
    pub findings: Vec<Finding>,
    /// The resources of these regions that are only recorded.
    pub recorded_resources: Vec<RecordedSummary>,
}

/// Runs the command.
///
/// # Errors
/// Those of the calls. The control plane's own part is printed even where the clusters can't be read.
pub async fn run(context: &Context) -> Result<(), Failure> {
    let mut control_plane = progress::status(context).await?;
    let regions = regions(context, &control_plane);
    control_plane.other_regions.retain(|region| context.client.region() != Some(region));
    let well = match health(&control_plane) {
        Ok(()) => edges(context).await,
        unwell => unwell,
    };
    let service_problems = control_plane.service_problems.clone();
    let can_confirm = control_plane.leader_id != 0 && !control_plane.controllers.iter().any(|member| member.stalled);
    // Without a leader, or through a stalled controller, nobody can say what holds now. What it knew last is better than nothing.
    let client = if can_confirm { context.client.clone() } else { context.client.stale() };
    let context = &Context { client, ..context.clone() };
    let findings = problems::findings(context).await.map(Some).unwrap_or_else(|failure| {
        context.screen.note(&format!("warning: the findings couldn't be read: {failure}"));
        None
    });
    let shown = show_all(context, &control_plane, &regions, findings.as_deref().unwrap_or_default()).await;
    let mut faults = Vec::new();
    for problem in service_problems {
        // An error of the control plane takes the last line, so the faults are printed as warnings then.
        if problem.is_fault && well.is_ok() {
            faults.push(problem.message);
        } else if findings.is_none() || problem.kind == "held" {
            context.screen.note(&format!("warning: {}", problem.message));
        }
    }
    let well = if faults.is_empty() { well } else { Err(Failure::Partly(faults.join(" "))) };
    match shown {
        // Who reads only the beginning looks at the exit code all the same.
        Ok(()) | Err(Failure::OutputClosed) if well.is_err() => well,
        shown => shown,
    }
}

async fn show_all(
    context: &Context,
    control_plane: &StatusResponse,
    regions: &[String],
    findings: &[Finding],
) -> Result<(), Failure> {
    if context.screen.is_for_people() {
        return overview::show(context, control_plane, regions, findings).await;
    }
    let shown = show_clusters(context, control_plane, regions, findings).await;
    if context.screen.format == Format::Table {
        context.screen.table(&controller::table(&control_plane.controllers))?;
        context.screen.line(&summary(control_plane))?;
        notes(control_plane).iter().try_for_each(|line| context.screen.line(line))?;
    }
    shown
}

/// For programs: the whole document, or the tables above the controllers'.
async fn show_clusters(
    context: &Context,
    control_plane: &StatusResponse,
    regions: &[String],
    findings: &[Finding],
) -> Result<(), Failure> {
    let is_table = context.screen.format == Format::Table;
    let found = clusters_in(context, &control_plane.region, regions).await?;
    if is_table {
        if control_plane.leader_id == 0 {
            context.screen.line("no changes can be made; this is the last state known to one controller")?;
        }
        overview::show_services(context, &control_plane.region, &found).await?;
        problems::lines(findings).iter().for_each(|line| context.screen.note(line));
    }
    let mut clusters = Vec::new();
    for (place, cluster) in found {
        let context = context.at(&place, &control_plane.region)?;
        let Some(cluster) = unless_deleted(overview(&context.client, cluster).await)? else { continue };
        if is_table {
            show(&context, &cluster)?;
        }
        clusters.push(cluster);
    }
    if is_table {
        return Ok(());
    }
    let problems = findings.iter().flat_map(problems::of_finding).collect();
    let recorded_resources = problems::survey(context, regions).await?.recorded_resources;
    context.screen.document(&Overview {
        control_plane: control_plane.clone(),
        clusters,
        problems,
        findings: findings.to_vec(),
        recorded_resources,
    })
}

/// Whether the control plane is well, for scripts that look at the exit code.
///
/// # Errors
/// Nobody leads; or one more loss would have that effect, though it isn't made of one alone; or a controller is in trouble.
fn health(status: &StatusResponse) -> Result<(), Failure> {
    if status.leader_id == 0 {
        return Err(Failure::Unavailable("there is no leader: a majority of the controllers must be up".to_owned()));
    }
    let ill = status.controllers.iter().filter(|one| !one.trouble.is_empty());
    let mut troubles: Vec<String> = ill.map(|one| format!("{} {}", one.name, one.trouble)).collect();
    if !troubles.is_empty() {
        // What those say who are away may decide whose fault it is.
        troubles.extend(
            status.controllers.iter().filter(|one| !one.reachable).map(|one| format!("can't reach {}", one.name)),
        );
        return Err(Failure::Partly(troubles.join("; ")));
    }
    if let Some(gone) = status.controllers.iter().find(|one| one.id == status.leader_id && !one.reachable) {
        return Err(Failure::Partly(format!(
            "can't reach {}, the last leader: the others are electing a leader",
            gone.name
        )));
    }
    let voters: Vec<_> = status.controllers.iter().filter(|controller| controller.votes).collect();
    let away: Vec<&str> = voters.iter().filter(|voter| !voter.reachable).map(|voter| voter.name.as_str()).collect();
    if away.is_empty() && voters.len() == 2 {
        let text = "two controllers vote: if one is lost, no leader can be elected. Add a third, or remove one";
        return Err(Failure::Partly(text.to_owned()));
    }
    if !away.is_empty() && voters.len() - away.len() <= voters.len() / 2 + 1 {
        let names = away.join(", ");
        return Err(Failure::Partly(format!(
            "can't reach {names}: if one more controller is lost, no leader can be elected"
        )));
    }
    Ok(())
}

/// Whether every machine with targets has its edge. If the controllers can't say, nothing is known to be wrong.
async fn edges(context: &Context) -> Result<(), Failure> {
    let answer = context.client.ask(Kind::Read, DescribeEdgesRequest { own: false }).await.unwrap_or_default();
    let gaps: Vec<String> = answer.machines_without_edge.iter().map(|machine| warnings::no_edge(machine)).collect();
    if gaps.is_empty() { Ok(()) } else { Err(Failure::Partly(gaps.join("; "))) }
}

fn summary(status: &StatusResponse) -> String {
    let leader = status.controllers.iter().find(|c| c.id == status.leader_id).map(|c| c.name.as_str());
    let leader = leader.map_or("no leader".to_owned(), |name| format!("leader {name}"));
    let agents = status.connected_agents.map(|n| format!(", {n} agents connected")).unwrap_or_default();
    let time = stamped(status.time_ahead_ms.unwrap_or_default());
    format!(
        "{leader}, term {}, applied {}{agents}{time}, version {}",
        status.term, status.applied_index, status.version
    )
}

fn show(context: &Context, overview: &ClusterOverview) -> Result<(), Failure> {
    let cluster = &overview.cluster;
    let services = cluster.active_services_count.unwrap_or_default();
    let tasks: Vec<String> = overview.tasks_by_status.iter().map(|(status, n)| format!("{n} {status}")).collect();
    let tasks = if tasks.is_empty() { "no tasks".to_owned() } else { format!("tasks: {}", tasks.join(", ")) };
    let name = cluster.cluster_name.as_deref().unwrap_or_default();
    let status = cluster.status.as_deref().unwrap_or_default();
    let region = context.client.region().map(|region| format!("  in {region}")).unwrap_or_default();
    context.screen.line(&format!("cluster {name}  {status}  {services} services, {tasks}{region}"))?;
    let shown = overview.container_instances.len().min(INSTANCES_SHOWN_MAX);
    context.screen.rows(&container_instance::table(&overview.container_instances[..shown]))?;
    match overview.container_instances.len() - shown {
        0 => context.screen.line(""),
        more => context.screen.line(&format!("… and {more} more instances\n")),
    }
}
