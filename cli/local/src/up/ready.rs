//! When the local cluster is ready: all controllers agree on a leader, and every agent has a session and its instance is
//! ACTIVE. Asks the controllers' API.

use std::time::{Duration, Instant};

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_client::output::reminder::Reminder;
use drydock_client::pages;
use drydock_proto::control::{StatusRequest, StatusResponse};
use drydock_proto::ecs::{ContainerInstanceStatus, CreateClusterRequest, ListClustersRequest};
use futures_util::future::join_all;

use super::children::Children;
use super::loading::{LOADING_MAX, Progress, Stage};

/// Wait between two questions.
const POLL: Duration = Duration::from_millis(25);
/// Patience of one question: it is asked again anyway.
const ASK: Duration = Duration::from_millis(20);
/// The wait for a leader while no controller makes progress. Then the start fails.
const LEADER_MAX: Duration = Duration::from_secs(60);
/// The same where so many are lost that the rest can hardly have one (they do where the lost ones were removed before).
const MINORITY_MAX: Duration = Duration::from_secs(10);
/// Wait for the instances after that, and a second more for each so many.
const INSTANCES_MAX: Duration = Duration::from_secs(60);
const INSTANCES_A_SECOND: usize = 100;
/// The cluster that agents join.
pub const CLUSTER: &str = "default";

/// Waits until every controller that isn't lost names the same leader in the same term, and has applied its log. Returns the status of one.
///
/// # Errors
/// No controller makes progress for a minute (10 s if half of them are lost), or all are lost. The text says what each reported last.
pub async fn leader(children: &Children) -> Result<StatusResponse, Failure> {
    let layout = children.layout();
    let start = Instant::now();
    let mut last_progress = start;
    let mut progress = Progress::default();
    let _reminder = Reminder::start("the controllers to load their data and elect a leader");
    let mut clients = Vec::new();
    for place in &layout.controllers {
        clients.push((place, Client::new(&place.api_address(layout.listen), false)?));
    }
    loop {
        let gone = children.lost();
        let mut found: Vec<Result<StatusResponse, Failure>> = Vec::new();
        let left = || clients.iter().filter(|(place, _)| !gone.contains(&place.name));
        for (place, client) in left() {
            let response = client.stale().patient(ASK).ask(Kind::Read, StatusRequest {}).await;
            if let Some(process) = children.process_of(&place.name) {
                let stage = match &response {
                    Ok(status) => Some(Stage::Serving { applied_index: status.applied_index }),
                    Err(_) => Stage::of_process(process),
                };
                if stage.is_some_and(|stage| progress.observe(process, stage)) {
                    last_progress = Instant::now();
                }
            }
            found.push(response);
        }
        let agreed = |status: &StatusResponse| {
            let same = |other: &Result<StatusResponse, Failure>| {
                other.as_ref().is_ok_and(|other| (other.leader_id, other.term) == (status.leader_id, status.term))
            };
            status.leader_id != 0 && found.iter().all(same)
        };
        if let Some(Ok(status)) = found.first()
            && agreed(status)
            && !join_all(left().map(|(_, client)| is_behind(client))).await.contains(&true)
        {
            return Ok(status.clone());
        }
        let limit = match gone.len() * 2 >= clients.len() {
            _ if found.is_empty() => Duration::ZERO,
            true => MINORITY_MAX,
            false => LEADER_MAX,
        };
        if last_progress.elapsed() >= limit || start.elapsed() >= LOADING_MAX {
            let said = left().zip(&found).map(|((place, _), found)| format!("\n  {}: {}", place.name, said(found)));
            let gone = gone.iter().map(|name| format!("\n  {name}: ended, and can't come back as it is"));
            return Err(Failure::Other(format!(
                "the controllers haven't elected a leader{}",
                said.chain(gone).collect::<String>()
            )));
        }
        tokio::time::sleep(POLL).await;
    }
}

/// A strong read waits until the controller has applied all that is committed.
async fn is_behind(client: &Client) -> bool {
    let request = ListClustersRequest { max_results: Some(1), ..Default::default() };
    matches!(client.ask(Kind::Read, request).await, Err(Failure::Unavailable(_)))
}

fn said(found: &Result<StatusResponse, Failure>) -> String {
    match found {
        Ok(status) if status.leader_id == 0 => format!("knows no leader in term {}", status.term),
        Ok(status) => format!("follows {} in term {}", status.leader_id, status.term),
        Err(failure) => failure.to_string(),
    }
}

/// Creates the cluster that agents join, where it is missing.
///
/// # Errors
/// Those of the call.
pub async fn cluster(client: &Client) -> Result<(), Failure> {
    let request = CreateClusterRequest { cluster_name: Some(CLUSTER.to_owned()), ..Default::default() };
    client.ask(Kind::Idempotent, request).await.map(|_| ())
}

/// Waits until `wanted` agents have a session and as many instances are ACTIVE and connected; or until `refused` names agents
/// that won't be: `false` then.
///
/// # Errors
/// They aren't within a minute (and a second for each hundred), or the calls fail.
pub async fn instances(client: &Client, wanted: usize, refused: impl Fn() -> Vec<String>) -> Result<bool, Failure> {
    let limit = u32::try_from(wanted / INSTANCES_A_SECOND).unwrap_or(u32::MAX);
    let limit = INSTANCES_MAX + Duration::from_secs(limit.into());
    let _reminder = Reminder::start("the container instances to join");
    let deadline = Instant::now() + limit;
    loop {
        let status = client.ask(Kind::Read, StatusRequest {}).await?;
        let sessions = usize::try_from(status.connected_agents.unwrap_or_default()).unwrap_or_default();
        let mut connected = 0;
        if sessions >= wanted {
            let arns = pages::instance_arns(client, CLUSTER, Some(ContainerInstanceStatus::Active), None).await?;
            let (found, _) = pages::instances(client, CLUSTER, &arns).await?;
            connected = found.iter().filter(|instance| instance.agent_connected.unwrap_or_default()).count();
            if connected >= wanted {
                return Ok(true);
            }
        }
        if !refused().is_empty() {
            return Ok(false);
        }
        if Instant::now() > deadline {
            let limit = limit.as_secs();
            let text = format!("{connected} of {wanted} container instances are ACTIVE after {limit} s");
            return Err(Failure::Other(text));
        }
        tokio::time::sleep(POLL).await;
    }
}
