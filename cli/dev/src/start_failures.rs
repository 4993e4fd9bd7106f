//! Lets the services fail that couldn't start on AWS. The cluster spares their tasks during a deployment, because it learns only afterwards
//! which resources are stand-ins.

use std::collections::BTreeSet;
use std::time::{Duration, Instant, SystemTime};

use drydock_client::client::Kind;
use drydock_client::failure::Failure;
use drydock_explain::findings::{printable, resources};
use drydock_proto::control::{CheckRequest, Consequence, ExplainServiceRequest, Finding, StatusRequest, Verdict};
use drydock_proto::ecs::Task;

use super::services::{LOOK_PAUSE, Service};
use super::session::Session;

/// A replacement that has neither failed nor begun to serve after this time is left to the ordinary wait.
const REPLACEMENT_MAX: Duration = Duration::from_secs(30);

fn is_since(time: Option<impl TryInto<SystemTime>>, start: SystemTime) -> bool {
    time.and_then(|time| time.try_into().ok()).is_some_and(|time| time >= start)
}

/// A dismissal doesn't prevent a failure.
fn dooms(finding: &Finding, service_arn: &str) -> bool {
    finding.verdict() == Verdict::WouldFailOnAws
        && finding.consequence() == Consequence::NeverSteady
        && resources(finding).any(|resource| resource.id == service_arn)
}

/// Replaces the tasks that have started since `deployment_start` although they would fail on AWS.
///
/// # Errors
/// [`Failure::Wait`] with AWS's reason, once a replacement has failed.
pub(super) async fn provoke(
    session: &Session,
    services: &[Service],
    deployment_start: SystemTime,
) -> Result<(), Failure> {
    let client = &session.context.client;
    if !client.ask(Kind::Read, StatusRequest {}).await?.like_aws {
        return Ok(());
    }
    let findings = drydock_client::findings::ask(client, CheckRequest::default()).await?.findings;
    let (stop, mut replaced) = (SystemTime::now(), Vec::new());
    for service in services.iter().filter(|service| findings.iter().any(|finding| dooms(finding, service.arn()))) {
        let is_new = |task: &Task| is_since(task.created_at, deployment_start);
        let spared: BTreeSet<String> =
            service.tasks().await?.into_iter().filter(is_new).filter_map(|task| task.task_arn).collect();
        if !spared.is_empty() {
            service.stop(&spared).await?;
            replaced.push(service);
        }
    }
    let start = Instant::now();
    while !replaced.is_empty() && start.elapsed() < REPLACEMENT_MAX {
        tokio::time::sleep(LOOK_PAUSE).await;
        for service in std::mem::take(&mut replaced) {
            if let Some(reason) = failure_since(service, stop).await? {
                return Err(Failure::Wait(format!("the tasks of {} fail: {}", service.name(), printable(&reason))));
            }
            if !service.is_serving().await? {
                replaced.push(service);
            }
        }
    }
    Ok(())
}

async fn failure_since(service: &Service, start: SystemTime) -> Result<Option<String>, Failure> {
    let cluster = service.context.cluster.clone();
    let request = ExplainServiceRequest { cluster, service: service.name().to_owned(), skip_check: true };
    let failure = service.context.client.ask(Kind::Read, request).await?.last_failure;
    Ok(failure.filter(|failure| is_since(failure.at, start)).and_then(|failure| failure.task?.stopped_reason))
}
