//! Makes the health checks of a service's target groups on a task that isn't registered with them.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use drydock_client::balancers;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::sessions::{Dialled, Tunnel};
use drydock_node_agent::runtime::probe::{Answer, accepted_codes, ask_through};
use drydock_proto::agent::TargetCheck;
use drydock_proto::ecs::{Service, Task};
use drydock_rehearsal::scenario::Deploy;
use drydock_state::balancing::groups::check_of;
use tokio::net::{TcpListener, TcpStream};

/// A target group's check, with the deployment's changes.
pub(super) struct Target {
    group: String,
    container: String,
    port: u16,
    check: TargetCheck,
}

/// Why a check has failed.
pub(super) struct Miss {
    /// A clause.
    pub(super) cause: String,
    /// Nothing took the connection, so the server may still be starting.
    pub(super) is_closed: bool,
}

pub(super) async fn of(context: &Context, service: &Service, deploy: &Deploy) -> Result<Vec<Target>, Failure> {
    let mut targets = Vec::new();
    for balancer in service.load_balancers.iter().filter(|balancer| balancer.target_group_arn.is_some()) {
        let mut group = balancers::target_group(context, balancer.target_group_arn()).await?;
        if let Some(change) = deploy.target_groups.get(balancer.target_group_arn()).map(|change| change.request.clone())
        {
            group.health_check_protocol = change.health_check_protocol.or(group.health_check_protocol);
            group.health_check_port = change.health_check_port.or(group.health_check_port);
            group.health_check_path = change.health_check_path.or(group.health_check_path);
            group.health_check_interval_seconds =
                change.health_check_interval_seconds.or(group.health_check_interval_seconds);
            group.health_check_timeout_seconds =
                change.health_check_timeout_seconds.or(group.health_check_timeout_seconds);
            group.unhealthy_threshold_count = change.unhealthy_threshold_count.or(group.unhealthy_threshold_count);
            group.matcher = change.matcher.or(group.matcher);
        }
        let Some(check) = check_of(&group) else { continue };
        let traffic_port =
            u16::try_from(balancer.container_port()).map_err(|_| Failure::incomplete("container port"))?;
        targets.push(Target {
            group: group.target_group_name().to_owned(),
            container: balancer.container_name().to_owned(),
            port: check.port.parse().unwrap_or(traffic_port),
            check,
        });
    }
    Ok(targets)
}

/// Two ends of a connection on this machine, because the agent's own checker speaks to a socket.
async fn socket_pair() -> std::io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let near = TcpStream::connect(listener.local_addr()?).await?;
    loop {
        let (far, peer) = listener.accept().await?;
        // Another program of this machine must not get into the task.
        if peer == near.local_addr()? {
            return Ok((near, far));
        }
    }
}

impl Target {
    /// The time after which the group declares a new target unhealthy.
    pub(super) fn patience(&self) -> Duration {
        Duration::from_secs(u64::from(self.check.interval_s) * u64::from(self.check.unhealthy_threshold))
    }

    /// `None` if the check passes.
    pub(super) async fn ask(&self, context: &Context, task: &Task) -> Result<Option<Miss>, Failure> {
        let Self { group, container, port, check } = self;
        let miss = |what: String, is_closed| {
            Some(Miss { cause: format!("the health check of target group {group} {what}"), is_closed })
        };
        let closed = || miss(format!("finds port {port} of container {container} closed"), true);
        let tunnel = match Tunnel::dial(context, task.task_arn(), container, *port).await {
            Ok(Dialled::Open(tunnel)) => tunnel,
            Err(failure) if failure.is_denial() || !matches!(failure, Failure::Ecs { .. }) => return Err(failure),
            // The container may have just exited, which the next look at the task shows.
            Ok(Dialled::Failed(_)) | Err(_) => return Ok(closed()),
        };
        // A load balancer names the task's address as the host, which some frameworks refuse.
        let mut interfaces = task.containers.iter().flat_map(|container| &container.network_interfaces);
        let address = interfaces
            .find_map(|interface| interface.private_ipv4_address().parse().ok())
            .unwrap_or(Ipv4Addr::LOCALHOST);
        let (near, far) = socket_pair().await.map_err(Failure::system("can't open a local connection"))?;
        let relaying = async {
            // A broken session closes the connection, which fails the check.
            drop(tunnel.relay(far).await);
            std::future::pending().await
        };
        let answer = tokio::select! {
            answer = Box::pin(ask_through(near, SocketAddr::from((address, *port)), check)) => answer,
            never = Box::pin(relaying) => never,
        };
        Ok(match answer {
            Answer::Connected => None,
            Answer::Status(code) if accepted_codes(&check.matcher).any(|codes| codes.contains(&code)) => None,
            Answer::Status(code) => {
                miss(format!("gets {code} from {}, but expects {}", check.path, check.matcher), false)
            }
            Answer::TimedOut => {
                miss(format!("gets no response from {} within {} s", check.path, check.timeout_s), false)
            }
            Answer::Failed => miss(format!("gets no valid {} response on port {port}", check.protocol), false),
        })
    }
}
