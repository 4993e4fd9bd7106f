//! What the end of `up` waits for: tasks whose containers take their time. Asks the controllers, which end last.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_client::output::words::tasks;
use drydock_client::pages;
use drydock_proto::control::LocateRequest;
use drydock_proto::ecs::{ContainerDefinition, DescribeTaskDefinitionRequest, DesiredStatus, ListTasksRequest, Task};

use super::console::Console;

/// For which the controllers are waited for.
const PATIENCE: Duration = Duration::from_secs(1);
/// Tasks of a cluster that are looked at; of more only the number is told.
const TASKS_MAX: usize = 2_000;
/// Seconds that a container has to end where it has no `stopTimeout`.
const STOP_TIMEOUT_S: u64 = 30;
/// What is no faster than that is told of: most tasks end at once.
const SOON: Duration = Duration::from_secs(1);

/// Says which tasks are being stopped, and how long that may take; never ends. It is said once, since agents that end report nothing
/// more.
pub async fn tell(client: &Client, console: &Console) {
    let (client, since) = (client.patient(PATIENCE), Instant::now());
    tokio::time::sleep(SOON).await;
    if let Ok((left, definitions)) = left(&client).await
        && !left.is_empty()
    {
        let at_most = at_most(&client, definitions).await.saturating_sub(since.elapsed().as_secs());
        let at_most = if at_most > 0 { format!("; the slowest may take {at_most} s") } else { String::new() };
        console.line(&format!("stopping {left}: containers have their stopTimeout to end{at_most}"));
    }
    std::future::pending().await
}

/// Seconds that the containers of such tasks may take: one after the other where they depend on each other. 0 where that can't be had.
async fn at_most(client: &Client, definitions: BTreeSet<String>) -> u64 {
    let mut longest = 0;
    for arn in definitions {
        let Ok(client) = client.in_region(arn.split(':').nth(3)) else { return 0 };
        let request = DescribeTaskDefinitionRequest { task_definition: Some(arn), ..Default::default() };
        let Ok(answer) = client.ask(Kind::Read, request).await else { return 0 };
        let containers = answer.task_definition.unwrap_or_default().container_definitions;
        let waits = |one: &ContainerDefinition| {
            one.stop_timeout.and_then(|timeout| u64::try_from(timeout).ok()).unwrap_or(STOP_TIMEOUT_S)
        };
        let in_turn = containers.iter().any(|one| !one.depends_on.is_empty());
        let all = containers.iter().map(waits);
        longest = longest.max(if in_turn { all.sum() } else { all.max().unwrap_or_default() });
    }
    longest
}

/// `3 tasks (web 2, job 1)`, or nothing; and their task definitions.
async fn left(client: &Client) -> Result<(String, BTreeSet<String>), Failure> {
    let mut definitions = BTreeSet::new();
    let mut by_group: BTreeMap<String, u32> = BTreeMap::new();
    for place in client.ask(Kind::Read, LocateRequest::default()).await?.clusters {
        let client = &client.in_region(Some(&place.region))?;
        let cluster = place.cluster;
        let mut arns = Vec::new();
        for status in [DesiredStatus::Running, DesiredStatus::Stopped] {
            let (cluster, desired_status) = (Some(cluster.clone()), Some(status.into()));
            arns.extend(
                pages::task_arns(client, ListTasksRequest { cluster, desired_status, ..Default::default() }).await?,
            );
        }
        if arns.len() > TASKS_MAX {
            return Ok((format!("the tasks of {}", drydock_client::output::words::name_of(&cluster)), definitions));
        }
        let (found, _) = pages::tasks(client, &cluster, &arns).await?;
        for task in found.iter().filter(|task| is_there(task)) {
            definitions.extend(task.task_definition_arn.clone());
            let group = task.group.as_deref().unwrap_or_default();
            *by_group.entry(group.rsplit(':').next().unwrap_or(group).to_owned()).or_default() += 1;
        }
    }
    let all = by_group.values().sum();
    let groups: Vec<String> = by_group.iter().map(|(group, count)| format!("{group} {count}")).collect();
    let text = if all == 0 { String::new() } else { format!("{} ({})", tasks(all), groups.join(", ")) };
    Ok((text, definitions))
}

/// Whether it has containers that run, or may.
fn is_there(task: &Task) -> bool {
    !matches!(task.last_status.as_deref(), Some("STOPPED" | "PROVISIONING") | None)
}
