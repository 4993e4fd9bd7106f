//! The steps of `drydock doctor` that deploy a correct stack and send it requests. Its container runs this program, so it needs no registry.

use std::time::{Duration, Instant};

use bollard::Docker;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::pages;
use drydock_commands::service::open;
use drydock_model::cidr::Cidr;
use drydock_node_agent::runtime::docker::free_range;
use drydock_proto::control::{CheckRequest, Finding, Verdict};
use drydock_stacks::templates;
use drydock_tls::plain_http;
use http::Uri;
use serde_json::json;

use super::report::Problem;

const TEMPLATE: &str = include_str!("stack.yaml");
/// The ranges of the template's VPC and subnets begin with this. If the machine uses that range, one of the others takes its place.
const NETWORK: &str = "10.213.";
const OTHER_NETWORKS: [&str; 4] = ["10.117.", "172.30.", "198.18.", "198.19."];
const SERVICE: &str = "web";
/// The time for the task to start, and then for each request to succeed. After it, the step fails.
const START_MAX: Duration = Duration::from_secs(120);
const RESPONSE_MAX: Duration = Duration::from_secs(30);
/// The time for one request.
const REQUEST_MAX: Duration = Duration::from_secs(8);
const POLL: Duration = Duration::from_millis(300);
const BODY_BYTES_MAX: u64 = 4_096;

const ENGINE_FIX: &str =
    "Correct what the message names. The engine's own log may have more, such as `journalctl -u docker`.";
const FIREWALL_FIX: &str =
    "Let this machine reach the engine's bridges and 127.31.0.0/16 in your firewall and your VPN.";
const NEIGHBOUR_FIX: &str = "Let the firewall forward packets between containers: `iptables -S FORWARD` shows its rules. If the name isn't \
                             found, let the engine run a helper with the capabilities SYS_ADMIN and NET_ADMIN, which Docker Desktop's \
                             Enhanced Container Isolation forbids.";

/// The stack, in a range that no network and no route uses.
async fn template(docker: &Docker) -> Result<String, Problem> {
    for network in std::iter::once(NETWORK).chain(OTHER_NETWORKS) {
        let range: Vec<Cidr> = format!("{network}0.0/16").parse().into_iter().collect();
        if free_range(docker, &range).await.map_err(|error| Problem::new(error, ENGINE_FIX))?.is_some() {
            return Ok(TEMPLATE.replace(NETWORK, network));
        }
    }
    // Tasks can also run in a range that overlaps a route.
    Ok(TEMPLATE.to_owned())
}

pub(super) async fn task(context: &Context, docker: &Docker, image: &str) -> Result<(String, ()), Problem> {
    let parameters = json!([{ "ParameterKey": "Image", "ParameterValue": image }]);
    let request = json!({ "StackName": "doctor", "TemplateBody": template(docker).await?, "Parameters": parameters });
    let creation = templates::call(context, Kind::Once, "CreateStack", &request).await;
    creation.map_err(|failure| Problem::new(failure, "Make sure that the image has this program's version."))?;
    let runs = async || {
        let services = pages::services(&context.client, &context.cluster, &[SERVICE.to_owned()]).await;
        let (services, _) = services.map_err(|failure| failure.to_string())?;
        let is_running = services.iter().any(|service| service.running_count() > 0);
        is_running.then_some(()).ok_or_else(|| format!("The task hasn't started within {} s", START_MAX.as_secs()))
    };
    retry(context, START_MAX, ENGINE_FIX, runs).await?;
    Ok(("A Fargate task runs, with its own address and a security group.".to_owned(), ()))
}

pub(super) async fn load_balancer(context: &Context) -> Result<(String, Uri), Problem> {
    let attempt = async || {
        let address = open::address(context, SERVICE).await.map_err(|failure| failure.to_string())?;
        let url: Uri = address.parse().map_err(|_| format!("The load balancer has no address: {address}"))?;
        get(&url, "/").await.map(|()| url)
    };
    let url = retry(context, RESPONSE_MAX, FIREWALL_FIX, attempt).await?;
    Ok((format!("The task responds at {url}"), url))
}

pub(super) async fn private_name(context: &Context, url: &Uri) -> Result<(String, ()), Problem> {
    retry(context, RESPONSE_MAX, NEIGHBOUR_FIX, async || get(url, "/name").await).await?;
    Ok(("The task reaches a second task by its name in Cloud Map.".to_owned(), ()))
}

/// Repeats an attempt until it succeeds, its time is up, or the cluster knows of a failure.
async fn retry<T>(
    context: &Context,
    time: Duration,
    fix: &str,
    attempt: impl AsyncFn() -> Result<T, String>,
) -> Result<T, Problem> {
    let deadline = Instant::now() + time;
    loop {
        let symptom = match attempt().await {
            Ok(value) => return Ok(value),
            Err(symptom) => symptom,
        };
        let findings = findings(context).await.map_err(|failure| Problem::new(failure, ENGINE_FIX))?;
        if let Some(failure) = findings.iter().find(|finding| finding.verdict() == Verdict::FailingHere) {
            return Err(Problem::new(describe(failure), fix));
        }
        if Instant::now() >= deadline {
            let hints = findings.iter().filter(|finding| finding.name == drydock_explain::findings::MACHINE_FAULT);
            let lines: Vec<String> = std::iter::once(symptom).chain(hints.map(describe)).collect();
            return Err(Problem::new(lines.join("\n"), fix));
        }
        tokio::time::sleep(POLL).await;
    }
}

async fn findings(context: &Context) -> Result<Vec<Finding>, Failure> {
    Ok(drydock_client::findings::ask(&context.client, CheckRequest::default()).await?.findings)
}

fn describe(finding: &Finding) -> String {
    let lines: Vec<&str> = std::iter::once(&finding.cause).chain(&finding.evidence).map(String::as_str).collect();
    lines.join("\n")
}

async fn get(url: &Uri, path: &str) -> Result<(), String> {
    let host = url.host().unwrap_or_default();
    // Browsers and curl resolve these names by themselves, but the system's resolver may not.
    let address = if host.ends_with(".localhost") { "127.0.0.1" } else { host };
    let authority = url.authority().map_or(host, |authority| authority.as_str());
    let request = plain_http::get((address, url.port_u16().unwrap_or(80)), authority, path, BODY_BYTES_MAX);
    let response = tokio::time::timeout(REQUEST_MAX, request).await.unwrap_or_else(|late| Err(late.into()));
    let response = response.map_err(|error| format!("{url} doesn't respond: {error}"))?;
    if response.status().is_success() {
        return Ok(());
    }
    let body = String::from_utf8_lossy(response.body());
    // The load balancer's own pages are HTML, and say no more than their status.
    let reason = body.lines().last().filter(|line| !line.contains('<')).unwrap_or_default();
    Err(format!("{url} responds with {}. {reason}", response.status()).trim_end().to_owned())
}
