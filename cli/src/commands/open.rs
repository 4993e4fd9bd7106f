//! `drydock service open`: the address at which a service answers, and a browser there.

use std::io::IsTerminal as _;
use std::process::{Command, Stdio};

use drydock_proto::control::{DescribeEdgesRequest, ListenerPlace};
use drydock_proto::ecs::DescribeServicesRequest;
use drydock_words::address::{leads_to, target_groups, url};

use super::{Context, balancers};
use crate::client::{ControlApi, EcsApi, Kind};
use crate::failure::Failure;

/// Prints the address of a service; opens it where there is a desktop and somebody reads.
///
/// # Errors
/// It has no load balancer, none leads to it, or those of the calls.
pub async fn run(context: &Context, service: String) -> Result<(), Failure> {
    let address = address(context, &service).await?;
    context.screen.text(&format!("{address}\n"))?;
    let desktop =
        ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|name| std::env::var_os(name).is_some_and(|one| !one.is_empty()));
    if desktop && std::io::stdout().is_terminal() {
        // Where there is no such program, the address is there all the same.
        let _ = Command::new("xdg-open")
            .arg(&address)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
    }
    Ok(())
}

/// The address of a service, by the first of its target groups that something leads to.
///
/// # Errors
/// As [`run`].
pub async fn address(context: &Context, service: &str) -> Result<String, Failure> {
    let request = DescribeServicesRequest {
        cluster: context.in_cluster(),
        services: vec![service.to_owned()],
        ..Default::default()
    };
    let call = async |mut ecs: EcsApi, request| ecs.describe_services(request).await;
    let answer = context.client.ecs(Kind::Read, request, call).await?;
    context.none_failed(&answer.failures)?;
    let groups: Vec<String> = answer.services.iter().flat_map(target_groups).collect();
    if groups.is_empty() {
        return Err(Failure::Partly(format!(
            "{service} has no load balancer: name a target group in its loadBalancers"
        )));
    }
    let call = async |mut control: ControlApi, request| control.describe_edges(request).await;
    let edges = context.client.control(Kind::Read, DescribeEdgesRequest { own: false }, call).await?;
    let places: Vec<ListenerPlace> = edges.edges.into_iter().flat_map(|edge| edge.listeners).collect();
    for group in &groups {
        let found = balancers::target_group(context, group).await?;
        let Some(owner) = found.load_balancer_arns.first() else { continue };
        let owner = balancers::load_balancer(context, owner).await?;
        for listener in balancers::listeners(context, owner.load_balancer_arn()).await? {
            let rules = balancers::rules(context, listener.listener_arn()).await?;
            if let Some(rule) = rules.iter().find(|rule| leads_to(rule, group)) {
                return Ok(url(&owner, &listener, rule, &places));
            }
        }
    }
    Err(Failure::Partly(format!("no listener leads to {service}")))
}
