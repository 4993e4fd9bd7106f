//! `drydock service describe`: a service with its deployments, where it is reached, its newest events, what it waits for, and what
//! went wrong last.

use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::{age, name_of, now, number, spelling, text};
use drydock_client::output::{Format, Room, Table, print};
use drydock_client::pages;
use drydock_explain::fit::all_wrapped;
use drydock_explain::service::{given_up, wait_lines, what_failed};
use drydock_proto::control::{CostSum, ExplainServiceResponse, GetCostsRequest, LogLine};
use drydock_proto::ecs::{DeploymentRolloutState, DescribeServicesResponse, ListTasksRequest, Service, Task};

use super::{express, open};
use crate::shared::wait::{event_for_people, event_line};
use crate::shared::{explain, lookups};
use crate::{cost, task, task_set};

/// Events that a description shows.
const EVENTS_SHOWN: usize = 10;
/// Addresses of tasks that it shows, if a line has room for them.
const ADDRESSES_SHOWN: usize = 10;

/// What is told of a service beside ECS's own answer.
#[derive(Debug, Default)]
pub struct Beside {
    /// What its tasks would cost on Fargate.
    pub cost: Option<CostSum>,
    /// How it stands; absent where that can't be had.
    pub explained: Option<ExplainServiceResponse>,
    /// The last words of the container that failed last.
    pub log: Vec<LogLine>,
    /// Where its tasks are reached.
    pub addresses: Vec<String>,
    /// The image, health check and scaling of an Express service.
    pub express: Vec<String>,
}

/// Prints services that were found.
///
/// # Errors
/// Those of the calls, or the output is closed.
pub async fn show(context: &Context, answer: &DescribeServicesResponse) -> Result<(), Failure> {
    let arns = answer.services.iter().filter_map(|service| service.service_arn.clone()).collect();
    let request = GetCostsRequest { cluster: context.cluster.clone(), services: arns, ..GetCostsRequest::default() };
    let costs = cost::costs(context, request).await?;
    if context.screen.format != Format::Table {
        return context.screen.document(&cost::WithCosts { answer, costs: &costs });
    }
    context.screen.rows(&table(&answer.services))?;
    for service in &answer.services {
        let name = service.service_name.as_deref().unwrap_or_default();
        // Beside what ECS says: where it can't be had the rest is shown.
        let (explained, log) = match explain::of_service(context, name).await {
            Ok((answer, log)) => (Some(answer), log),
            Err(_) => (None, Vec::new()),
        };
        let addresses = if context.screen.is_for_people() { addresses(context, service).await? } else { Vec::new() };
        let cost = costs.services.iter().find(|sum| Some(&sum.arn) == service.service_arn.as_ref()).cloned();
        let express = Box::pin(express::summary(context, service)).await.or_else(Failure::unless_denied)?;
        let beside = Beside { cost, explained, log, addresses, express };
        let text = description(service, &beside, context.screen.room(), context.screen.has_colour());
        print(&context.typed(&text))?;
    }
    Ok(())
}

/// Where a service is reached: by its load balancer, and each of its tasks that run.
async fn addresses(context: &Context, service: &Service) -> Result<Vec<String>, Failure> {
    let (cluster, service_name) = (context.in_cluster(), service.service_name.clone());
    let request = ListTasksRequest { cluster, service_name, ..Default::default() };
    let arns = pages::task_arns(&context.client, request).await?;
    let (tasks, _) = pages::tasks(&context.client, &context.cluster, &arns).await?;
    let run = tasks.iter().filter(|task| task.last_status() == "RUNNING");
    let mut found: Vec<(&Task, String)> =
        run.map(|task| (task, task::address(task))).filter(|(_, address)| !address.is_empty()).collect();
    // A task with an address of its own doesn't say at which port it listens: its definition does.
    let has_no_port = |(task, address): &(&Task, String)| {
        !address.contains(':') && task.task_definition_arn == service.task_definition
    };
    if found.iter().any(has_no_port)
        && let Some(port) = port(context, service).await
    {
        found.iter_mut().filter(|one| has_no_port(one)).for_each(|(_, address)| *address += &format!(":{port}"));
    }
    let mut addresses: Vec<String> = found.into_iter().map(|(_, address)| address).collect();
    addresses.sort_unstable();
    // Pretended instances have the same ports.
    addresses.dedup();
    // What people open. Where nothing leads there yet, the tasks have addresses all the same.
    if !service.load_balancers.is_empty()
        && let Ok(url) = open::address(context, service.service_name()).await
    {
        addresses.insert(0, url);
    }
    Ok(addresses)
}

/// The first port at which its containers listen; none where that can't be had.
async fn port(context: &Context, service: &Service) -> Option<i32> {
    let definition = lookups::found(context, service.task_definition.clone()?).await.ok()?;
    definition
        .container_definitions
        .iter()
        .flat_map(|container| &container.port_mappings)
        .find_map(|one| one.container_port)
}

/// A service in so much room.
#[must_use]
pub fn description(service: &Service, beside: &Beside, room: Room, colour: bool) -> String {
    let for_people = room != Room::Piped;
    let mut lines = vec![String::new()];
    // What of it is new to whoever has seen the table above takes a line and a half of a terminal.
    if !matches!(room, Room::Columns(_)) {
        lines.push(text(service.service_arn.as_deref()));
    }
    lines.extend_from_slice(&beside.express);
    lines.extend(beside.cost.as_ref().map(|sum| cost::of_all(sum, for_people)));
    lines.extend(reached_at(&beside.addresses, room));
    let in_room = |lines: &[String]| {
        let text = drydock_explain::ended(lines);
        if let Room::Columns(columns) = room { all_wrapped(&text, columns) } else { text }
    };
    let mut out = in_room(&lines);
    let rows = if service.task_sets.is_empty() { deployments(service) } else { task_set::table(&service.task_sets) };
    if !rows.is_empty() {
        out.push_str(&rows.fitted(room).render(colour));
    }
    // ECS gives the newest first.
    let event = if for_people { event_for_people } else { event_line };
    let mut lines: Vec<String> = service.events.iter().take(EVENTS_SHOWN).rev().map(event).collect();
    if let Some(explained) = &beside.explained {
        let waits = if explained.steady { Vec::new() } else { wait_lines(explained) };
        if !waits.is_empty() {
            lines.push("Waiting for:".to_owned());
        }
        lines.extend(waits);
        lines.extend(drydock_explain::scaling::lines(explained));
        lines.extend(drydock_explain::findings::lines(&explained.findings, drydock_explain::findings::Detail::Brief));
        lines.extend(given_up(explained));
        lines.extend(what_failed(explained, &beside.log));
    }
    out + &in_room(&lines)
}

/// Where its tasks are reached: as many of them as a line has room for.
fn reached_at(addresses: &[String], room: Room) -> Option<String> {
    let columns = if let Room::Columns(columns) = room { columns } else { usize::MAX };
    let told = |shown: usize| {
        let more = addresses.len() - shown;
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        format!("reached at {}{more}", addresses[..shown].join(", "))
    };
    let mut lines = (1..=addresses.len().min(ADDRESSES_SHOWN)).map(told);
    let first = lines.next()?;
    Some(lines.take_while(|line| line.chars().count() <= columns).last().unwrap_or(first))
}

fn deployments(service: &Service) -> Table {
    let heading = ["DEPLOYMENT", "STATUS", "ROLLOUT", "TASK DEFINITION", "DESIRED", "RUNNING", "PENDING", "FAILED"];
    let mut deployments = Table::new(&heading).spare(&["DEPLOYMENT", "PENDING"]).late(&["TASK DEFINITION"]);
    for deployment in &service.deployments {
        deployments.row([
            text(deployment.id.as_deref()),
            text(deployment.status.as_deref()),
            spelling::<DeploymentRolloutState>(deployment.rollout_state),
            name_of(deployment.task_definition.as_deref().unwrap_or_default()).to_owned(),
            number(deployment.desired_count),
            number(deployment.running_count),
            number(deployment.pending_count),
            number(deployment.failed_tasks),
        ]);
    }
    deployments
}

/// Services for people.
#[must_use]
pub fn table(services: &[Service]) -> Table {
    let heading = ["SERVICE", "STATUS", "DESIRED", "RUNNING", "PENDING", "TASK DEFINITION", "ROLLOUT", "AGE"];
    let mut table = Table::new(&heading).spare(&["AGE", "STATUS", "PENDING", "TASK DEFINITION", "ROLLOUT"]);
    let now = now();
    for service in services {
        table.row([
            text(service.service_name.as_deref()),
            text(service.status.as_deref()),
            number(service.desired_count),
            number(service.running_count),
            number(service.pending_count),
            name_of(service.task_definition.as_deref().unwrap_or_default()).to_owned(),
            rollout(service),
            age(now, service.created_at.as_ref()),
        ]);
    }
    table
}

fn rollout(service: &Service) -> String {
    let primary = service.deployments.iter().find(|d| d.status.as_deref() == Some("PRIMARY"));
    primary.map(|d| spelling::<DeploymentRolloutState>(d.rollout_state)).unwrap_or_default()
}
