//! `drydock status` on a terminal: first what runs, then what it runs on, then who controls it.

use drydock_model::requests::clusters::DEFAULT_CLUSTER;
use drydock_proto::control::StatusResponse;
use drydock_proto::ecs::{ContainerInstance, ListServicesRequest, Service};
use drydock_words::fit::{middle, wrapped};
use drydock_words::short::name_of;
use drydock_words::trouble;

use super::status::{ClusterOverview, INSTANCES_SHOWN_MAX, notes, overview, stamped};
use super::{Context, container_instance, controller, explain, pages, service};
use crate::client::Client;
use crate::failure::Failure;
use crate::output::{Room, Table, print};

/// Services of a cluster that are listed; the others are counted.
const SERVICES_SHOWN_MAX: usize = 50;
/// Characters that the leader's name keeps at least.
const NAME_MIN: usize = 8;

/// Prints all of it.
///
/// # Errors
/// Those of the calls.
pub async fn show(context: &Context, client: &Client, control_plane: &StatusResponse) -> Result<(), Failure> {
    let (room, colour) = (context.screen.room(), context.screen.has_colour());
    let mut arns = pages::cluster_arns(client).await?;
    let named = name_of(&context.cluster);
    if named != DEFAULT_CLUSTER && arns.iter().any(|arn| name_of(arn) == named) {
        arns.retain(|arn| name_of(arn) == named);
    }
    for cluster in pages::clusters(client, &arns).await?.0 {
        let found = overview(client, cluster).await?;
        let context = within(context, client, &found);
        let (services, all) = first_services(&context).await?;
        print(&of_cluster(&found, &services, all, room, colour))?;
        print(&troubles(&context, &services).await)?;
    }
    print(&of_controllers(control_plane, room, colour))
}

/// Says on stderr which services of a cluster aren't well: what programs read has no place for that.
pub(super) async fn note_troubles(context: &Context, client: &Client, cluster: &ClusterOverview) {
    let context = within(context, client, cluster);
    let Ok((services, _)) = first_services(&context).await else { return };
    troubles(&context, &services)
        .await
        .lines()
        .filter(|line| !line.is_empty())
        .for_each(|line| context.screen.note(line));
}

fn within(context: &Context, client: &Client, found: &ClusterOverview) -> Context {
    Context { client: client.clone(), cluster: found.cluster.cluster_name().to_owned(), ..context.clone() }
}

/// The services that are shown, and how many there are.
async fn first_services(context: &Context) -> Result<(Vec<Service>, usize), Failure> {
    let request = ListServicesRequest { cluster: Some(context.cluster.clone()), ..Default::default() };
    let arns = pages::service_arns(&context.client, request).await?;
    let shown = arns.get(..SERVICES_SHOWN_MAX).unwrap_or(&arns);
    Ok((pages::services(&context.client, &context.cluster, shown).await?.0, arns.len()))
}

/// Why services aren't well, a sentence each.
async fn troubles(context: &Context, services: &[Service]) -> String {
    let columns = if let Room::Columns(columns) = context.screen.room() { columns } else { usize::MAX };
    let mut lines = Vec::new();
    for name in services.iter().map(Service::service_name) {
        // Its row has been shown: what can't be had is left out.
        let why = explain::ask(context, name).await.ok().and_then(|answer| trouble::of(&answer));
        lines.extend(why.into_iter().flat_map(|why| wrapped(&format!("{name} {why}."), columns)));
    }
    if lines.is_empty() { String::new() } else { lines.join("\n") + "\n\n" }
}

/// A cluster: its services, of which there are so many, and its instances.
#[must_use]
pub fn of_cluster(found: &ClusterOverview, services: &[Service], all: usize, room: Room, colour: bool) -> String {
    let tasks: Vec<String> = found.tasks_by_status.iter().map(|(status, count)| format!("{count} {status}")).collect();
    let tasks = if tasks.is_empty() { "no tasks".to_owned() } else { format!("tasks: {}", tasks.join(", ")) };
    let name = found.cluster.cluster_name.as_deref().unwrap_or_default();
    let mut out = format!("cluster {name}: {tasks}\n");
    let shown = |table: Table| if table.is_empty() { String::new() } else { table.fitted(room).render(colour) };
    out.push_str(&shown(service::table(services)));
    out.push_str(&more(all - services.len().min(all), "services (drydock service list)"));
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
    let agents = status.connected_agents.map(|count| format!(", {count} agents connected")).unwrap_or_default();
    let time = stamped(status.time_ahead_ms.unwrap_or_default());
    let line = format!("controllers: {well} of {} well{agents}{time}; version {}; ", controllers.len(), status.version);
    let columns = if let Room::Columns(columns) = room { columns } else { usize::MAX };
    let left = columns.saturating_sub(line.chars().count() + " leads".len()).max(NAME_MIN);
    let leads = leads.map_or("none leads".to_owned(), |leader| format!("{} leads", middle(&leader.name, left)));
    let notes: String = notes(status).into_iter().map(|line| line + "\n").collect();
    let line = line + &leads + "\n" + &notes;
    if well == controllers.len() { line } else { line + &controller::table(controllers).fitted(room).render(colour) }
}
