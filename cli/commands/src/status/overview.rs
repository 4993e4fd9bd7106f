//! `drydock status` on a terminal: first the services and findings, then the instances, and the controllers last.

use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::{Room, Table, print};
use drydock_explain::findings::{counts, is_outside};
use drydock_explain::fit::{middle, wrapped};
use drydock_explain::short::{name_of, times};
use drydock_explain::warnings;
use drydock_model::requests::clusters::DEFAULT_CLUSTER;
use drydock_proto::control::{Finding, Location, StatusResponse};
use drydock_proto::ecs::{Cluster, ContainerInstance};

use super::clusters::{ClusterOverview, INSTANCES_SHOWN_MAX, notes, overview, stamped};
use super::problems;
use crate::shared::places::{clusters_in, unless_deleted};
use crate::{container_instance, controller, ps};

/// Characters that the leader's name keeps at least.
const NAME_MIN: usize = 8;

/// Prints all of it, for these regions.
///
/// # Errors
/// Those of the calls.
pub async fn show(
    context: &Context,
    control_plane: &StatusResponse,
    regions: &[String],
    findings: &[Finding],
) -> Result<(), Failure> {
    let (room, colour) = (context.screen.room(), context.screen.has_colour());
    let mut all = match clusters_in(context, &control_plane.region, regions).await {
        Ok(all) => all,
        // The controllers' states usually show why the clusters can't be read.
        Err(failure) => return print(&of_controllers(control_plane, room, colour)).and(Err(failure)),
    };
    let mut shown = findings.to_vec();
    let named = name_of(&context.cluster);
    if named != DEFAULT_CLUSTER && all.iter().any(|(place, _)| place.cluster == named) {
        all.retain(|(place, _)| place.cluster == named);
        shown.retain(|finding| !is_outside(finding, named));
    }
    show_services(context, &control_plane.region, &all).await?;
    if !shown.is_empty() {
        let mut lines = problems::lines(&shown);
        lines.extend((!lines.is_empty()).then(String::new));
        lines.push(format!("findings: {} (drydock check)", counts(&shown)));
        lines.push(String::new());
        print(&drydock_client::findings::painted(&lines, &context.screen))?;
    }
    for (place, cluster) in all {
        let context = context.at(&place, &control_plane.region)?;
        let Some(found) = unless_deleted(overview(&context.client, cluster).await)? else { continue };
        print(&of_cluster(&found, context.client.region(), room, colour))?;
    }
    if room == Room::Wide {
        let survey = problems::survey(context, regions).await?;
        let recorded = survey.recorded_resources.iter().map(|resource| warnings::recorded(resource) + ".");
        print(&paragraph(recorded, room))?;
    }
    print(&of_controllers(control_plane, room, colour))
}

/// Prints the first services of each cluster with their URLs. `home` is the controllers' region.
pub(crate) async fn show_services(
    context: &Context,
    home: &str,
    clusters: &[(Location, Cluster)],
) -> Result<(), Failure> {
    let details = ps::Details::read(context).await;
    let mut rows = Vec::new();
    let mut total = 0;
    for (place, _) in clusters {
        let context = context.at(place, home)?;
        let Some((services, count)) = unless_deleted(problems::first_services(&context).await)? else {
            continue;
        };
        total += count;
        for service in &services {
            rows.push(details.service_row(&context, place, service).await);
        }
    }
    print(&of_services(&rows, total, context.screen.room(), context.screen.has_colour()))
}

/// The table of these services, out of `total`.
#[must_use]
pub fn of_services(rows: &[ps::rows::Row], total: usize, room: Room, colour: bool) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let mut table = ps::rows::table(rows, "SERVICE", room);
    table.leave_out("KIND");
    table.leave_out("OVERRIDES");
    table.render(colour) + &more(total.saturating_sub(rows.len()), "services (drydock ps)") + "\n"
}

/// Sentences, each beginning a line, and an empty line below them.
fn paragraph(sentences: impl Iterator<Item = String>, room: Room) -> String {
    let columns = if let Room::Columns(columns) = room { columns } else { usize::MAX };
    let lines: Vec<String> = sentences.flat_map(|sentence| wrapped(&sentence, columns)).collect();
    if lines.is_empty() { String::new() } else { lines.join("\n") + "\n\n" }
}

/// A cluster, with its region unless that is the controllers': its tasks and its instances.
#[must_use]
pub fn of_cluster(found: &ClusterOverview, region: Option<&str>, room: Room, colour: bool) -> String {
    let tasks: Vec<String> = found.tasks_by_status.iter().map(|(status, count)| format!("{count} {status}")).collect();
    let tasks = if tasks.is_empty() { "no tasks".to_owned() } else { format!("tasks: {}", tasks.join(", ")) };
    let name = found.cluster.cluster_name.as_deref().unwrap_or_default();
    let region = region.map(|region| format!(" in {region}")).unwrap_or_default();
    let mut out = format!("cluster {name}{region}: {tasks}\n");
    let shown = |table: Table| if table.is_empty() { String::new() } else { table.fitted(room).render(colour) };
    let instances: &[ContainerInstance] = &found.container_instances;
    let listed = instances.get(..INSTANCES_SHOWN_MAX).unwrap_or(instances);
    out.push_str(&shown(container_instance::table(listed)));
    out.push_str(&more(instances.len() - listed.len(), "instances (drydock container-instance list)"));
    out + "\n"
}

fn more(count: usize, what: &str) -> String {
    if count == 0 { String::new() } else { format!("… and {count} more {what}\n") }
}

/// The control plane in a line, and a table of it where a controller isn't well.
#[must_use]
pub fn of_controllers(status: &StatusResponse, room: Room, colour: bool) -> String {
    let controllers = &status.controllers;
    let well = controllers.iter().filter(|one| one.reachable && one.trouble.is_empty()).count();
    // Who led before is told until another does.
    let leads = controllers.iter().find(|one| one.id == status.leader_id && one.reachable);
    let agents =
        status.connected_agents.map(|count| format!(", {} connected", times(count, "agent"))).unwrap_or_default();
    let time = stamped(status.time_ahead_ms.unwrap_or_default());
    let line =
        format!("controllers: {well} of {} healthy{agents}{time}; version {}; ", controllers.len(), status.version);
    let columns = if let Room::Columns(columns) = room { columns } else { usize::MAX };
    let left = columns.saturating_sub(line.chars().count() + " leads".len()).max(NAME_MIN);
    let leads = leads.map_or("none leads".to_owned(), |leader| format!("{} leads", middle(&leader.name, left)));
    let notes: String = notes(status).into_iter().map(|line| line + "\n").collect();
    let line = line + &leads + "\n" + &notes;
    if well == controllers.len() { line } else { line + &controller::table(controllers).fitted(room).render(colour) }
}
