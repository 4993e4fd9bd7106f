//! Where the ports of containers are that load balancers lead to.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use drydock_engine::{Answer, Probed, RuntimeError, TaskSpec, given_address};
use drydock_model::arn::short_name;
use drydock_model::cidr::Cidr;
use drydock_proto::agent::observation::Fact;
use drydock_proto::agent::{MachineFault, MachineFaultKind, RefusedCheck, Target};
use drydock_proto::ecs::NetworkMode;

use super::{DockerRuntime, connection, error, failed, routes, vpc};
use crate::runtime::probe::{self, Reply};

/// What a health check takes for the port that gets the traffic.
const TRAFFIC_PORT: &str = "traffic-port";

/// Asks a target as its health check does.
///
/// # Errors
/// Docker's; the container has no address.
pub(crate) async fn check(
    runtime: &DockerRuntime,
    task: &TaskSpec,
    target: &Target,
    runtime_id: &str,
) -> Result<Probed, RuntimeError> {
    let port = |port: u32| u16::try_from(port).map_err(|_| failed(format!("{port} is no port")));
    let address = address(runtime, task, port(target.container_port)?, runtime_id).await?;
    let Some(check) = &target.check else {
        return Ok(Probed { address: address.to_string(), answer: Answer::Connected });
    };
    let asked = match check.port.as_str() {
        TRAFFIC_PORT | "" => address,
        other => SocketAddr::new(address.ip(), other.parse().map_err(|_| failed(format!("{other} is no port")))?),
    };
    let reply = probe::ask(asked, check).await;
    // Docker's proxy accepts a connection to a published port, and then closes it if the container refuses.
    let is_refused = reply == Reply::Refused
        || (task.network_mode() == NetworkMode::Bridge && reply == Reply::Connected(Answer::Failed));
    let port = if asked == address { target.container_port } else { asked.port().into() };
    let refusal = Fact::RefusedCheck(RefusedCheck { target_group_arn: target.target_group_arn.clone(), port });
    let task_id = short_name(task.task_arn());
    let is_own_address = task.network_mode() == NetworkMode::Awsvpc;
    // Once a check has arrived, silence means that the server's queue of connections is full.
    let is_way_unknown = is_own_address && !runtime.containers.was_reached(runtime_id);
    let fault = is_way_unknown.then(|| fault_on_the_way(&reply, || has_route(asked.ip()))).flatten();
    if is_way_unknown && fault.is_none() {
        runtime.containers.note_reached(runtime_id);
        runtime.witness.retract(task_id, |_, fact| matches!(fact, Fact::MachineFault(_)));
    }
    if let Some(kind) = fault {
        let fault = MachineFault { kind: kind.into(), detail: asked.to_string() };
        runtime.witness.note(task_id, "", Fact::MachineFault(fault));
    } else if is_refused {
        runtime.witness.note(task_id, &target.container, refusal);
    } else if matches!(reply, Reply::Connected(Answer::Status(300..500))) {
        // The server has started and rejects the check, so more time wouldn't help.
        runtime.witness.retract(task_id, |_, fact| *fact == refusal);
    }
    let answer = match reply {
        Reply::Refused => Answer::Failed,
        Reply::Unreached(answer) | Reply::Connected(answer) => answer,
    };
    Ok(Probed { address: address.to_string(), answer })
}

/// Why a check hasn't arrived at its task. Without a route, a refusal comes from some other machine.
fn fault_on_the_way(reply: &Reply, has_route: impl FnOnce() -> bool) -> Option<MachineFaultKind> {
    match reply {
        Reply::Connected(_) => None,
        _ if !has_route() => Some(MachineFaultKind::NoRoute),
        Reply::Unreached(_) => Some(MachineFaultKind::NoResponse),
        Reply::Refused => None,
    }
}

fn has_route(task: IpAddr) -> bool {
    let IpAddr::V4(task) = task else { return false };
    routes::all().iter().any(|route| route.claims(Cidr::around(task, 32)))
}

/// The address at which this machine reaches a port of a container: its own, or else a port of the machine that Docker forwards.
async fn address(
    runtime: &DockerRuntime,
    task: &TaskSpec,
    port: u16,
    runtime_id: &str,
) -> Result<SocketAddr, RuntimeError> {
    match task.network_mode() {
        NetworkMode::Host => return Ok(SocketAddr::new(Ipv4Addr::LOCALHOST.into(), port)),
        NetworkMode::Awsvpc => {
            let own = given_address(task).map(|address| SocketAddr::new(address.private_ipv4.into(), port));
            return own.ok_or_else(|| failed("the task has no address"));
        }
        _ => {}
    }
    let seen = connection::inspect(&runtime.docker, runtime_id, None).await.map_err(|cause| error(&cause))?;
    let settings = seen.network_settings.unwrap_or_default();
    let published = settings.ports.as_ref().and_then(|ports| ports.get(&format!("{port}/tcp"))?.as_ref()?.first());
    // An agent in a container on the same bridge has the container's router, and none of the machine's ports.
    let mut routers = settings.networks.iter().flatten().filter_map(|(_, one)| one.gateway.as_deref());
    let is_beside =
        routers.any(vpc::is_default_router) || runtime.container.as_ref().is_some_and(|own| own.is_among_bridges());
    if let Some(host_port) =
        published.filter(|_| !is_beside).and_then(|binding| binding.host_port.as_ref()?.parse().ok())
    {
        let ip: IpAddr = runtime.settings.bind_ip.parse().unwrap_or(Ipv4Addr::LOCALHOST.into());
        return Ok(SocketAddr::new(if ip.is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { ip }, host_port));
    }
    let mut addresses =
        settings.networks.iter().flatten().filter_map(|(_, one)| one.ip_address.as_deref()?.parse().ok());
    let own: Option<IpAddr> = addresses.next();
    own.map(|ip| SocketAddr::new(ip, port)).ok_or_else(|| failed("the container has no address"))
}

#[cfg(test)]
mod tests {
    use super::{Answer, MachineFaultKind, Reply, fault_on_the_way};

    #[test]
    fn a_check_that_never_arrives_is_blamed_on_the_way() {
        for (reply, has_route, expected) in [
            (Reply::Connected(Answer::TimedOut), false, None),
            (Reply::Refused, true, None),
            (Reply::Refused, false, Some(MachineFaultKind::NoRoute)),
            (Reply::Unreached(Answer::Failed), false, Some(MachineFaultKind::NoRoute)),
            (Reply::Unreached(Answer::TimedOut), true, Some(MachineFaultKind::NoResponse)),
        ] {
            assert_eq!(fault_on_the_way(&reply, || has_route), expected, "{reply:?} {has_route}");
        }
    }
}
