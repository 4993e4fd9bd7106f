//! Lists the listeners that can share the AWS port.

use std::net::SocketAddrV4;

use drydock_kit::frontends::{self, Frontend, FrontendKind};
use drydock_kit::{Scope, State};
use drydock_model::published::{Application, CLOUDFRONT, Directory, ELB, ES, EXECUTE_API, LAMBDA_URL, Listener};
use drydock_proto::edge::{Gateway, GatewayKind};
use drydock_proto::elasticloadbalancingv2::{self as elb, LoadBalancer, ProtocolEnum};
use drydock_state::balancing::shares::rules_of;

use crate::listeners_of;

/// The load balancers, gateways and frontends of all regions.
#[must_use]
pub fn directory(state: &State) -> Directory {
    let mut directory = Directory::default();
    let mut balancers = Vec::new();
    for scope in state.scopes() {
        balancers.extend(state.documents::<LoadBalancer>(scope, "").into_iter().map(|balancer| (scope, balancer)));
        for gateway in state.documents::<Gateway>(scope, "") {
            directory.add(&of_gateway(scope, gateway));
        }
    }
    let has_authority = crate::issuing::authority(state).is_some();
    for (scope, frontend) in frontends::all(state) {
        add_frontend(&mut directory, scope, &frontend, has_authority);
    }
    // A namesake in another region must not take over the URL of an older load balancer.
    balancers.sort_by_key(|(_, balancer)| balancer.created_time.map(|time| (time.seconds, time.nanos)));
    for (scope, balancer) in balancers {
        let listeners = listeners_of(state, scope, balancer.load_balancer_arn());
        let application = Application {
            domain: ELB,
            name: balancer.load_balancer_name().to_owned(),
            region: scope.region.clone(),
            listeners: listeners.iter().filter_map(|listener| of_listener(&balancer, listener)).collect(),
        };
        directory.add(&application);
        // ECS has created these load balancers, whose rules have the host names of services.
        if application.name.starts_with("ecs-") {
            for listener in application.listeners.iter().filter(|listener| listener.is_tls) {
                let conditions = rules_of(state, scope, &listener.arn).into_iter().flat_map(|rule| rule.conditions);
                for host in
                    conditions.filter_map(|condition| condition.host_header_config).flat_map(|hosts| hosts.values)
                {
                    directory.add_service(&host, listener);
                }
            }
        }
    }
    directory
}

/// A distribution's viewers count as using HTTPS, as nearly all do on AWS. A search domain's clients need no certificate.
fn add_frontend(directory: &mut Directory, scope: &Scope, frontend: &Frontend, has_authority: bool) {
    let with_region = format!("{}.{}", frontend.name, scope.region);
    let (domain, port, names) = if frontend.kind() == FrontendKind::Distribution {
        let label = frontend.dns_name.split('.').take(1);
        (
            CLOUDFRONT,
            if has_authority { 443 } else { 80 },
            label.chain(frontend.aliases.iter().map(String::as_str)).collect(),
        )
    } else {
        (ES, frontends::MACHINE_PORT, vec![frontend.name.as_str(), &with_region])
    };
    let listener = frontends::listeners(frontend).into_iter().find(|listener| listener.port == port);
    if let Some((listener, address)) = listener.zip(socket_address(&frontend.address, port.into())) {
        directory.add_frontend(domain, &names, &Listener { arn: listener.arn, address, is_tls: listener.is_tls });
    }
}

fn of_listener(balancer: &LoadBalancer, listener: &elb::Listener) -> Option<Listener> {
    let is_tls = match listener.protocol() {
        ProtocolEnum::Http => false,
        ProtocolEnum::Https | ProtocolEnum::Tls => true,
        // Only the port hints at what the targets of a TCP listener speak.
        ProtocolEnum::Tcp | ProtocolEnum::TcpUdp => listener.port() == 443,
        _ => return None,
    };
    let address = socket_address(balancer.dns_name(), listener.port().into())?;
    Some(Listener { arn: listener.listener_arn().to_owned(), address, is_tls })
}

fn of_gateway(scope: &Scope, gateway: Gateway) -> Application {
    let domain = if gateway.kind() == GatewayKind::FunctionUrl { LAMBDA_URL } else { EXECUTE_API };
    let address = socket_address(&gateway.address, gateway.port.into());
    let listener = address.map(|address| Listener { arn: gateway.arn, address, is_tls: false });
    Application { domain, name: gateway.id, region: scope.region.clone(), listeners: Vec::from_iter(listener) }
}

fn socket_address(address: &str, port: i64) -> Option<SocketAddrV4> {
    Some(SocketAddrV4::new(address.parse().ok()?, port.try_into().ok()?))
}
