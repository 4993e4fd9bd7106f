//! Pools of shared load balancers. A load balancer is created for its first route, and deleted with its last.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::Premise;
use drydock_kit::{Apply, AwsError, Scope, State};
use drydock_model::published::ECS;
use drydock_proto::ecs::{self, GatewayAlbDesyncMitigationMode, GatewayElbIpAddressType};
use drydock_proto::elasticloadbalancingv2::{Listener, LoadBalancer};
use drydock_proto::json::WireEnum as _;
use drydock_state::Fail;
use drydock_state::balancing::health::is_in_zone;
use serde_json::{Value, json};

use crate::calls::{ACM, CallError, ELB, ManagedTags, WAF};
use crate::proto::state::{IngressRoute, SharedBalancer};
use crate::security_groups::{self, HTTPS_PORT};
use crate::{network, require};

/// Routes of a load balancer, each of which takes one of its listener's certificates. The next route gets another load balancer.
const ROUTES_MAX: usize = 25;
const PROTECTION: &str = "deletion_protection.enabled";

/// The load balancers of a gateway, or those of the public or the private Express services of a VPC.
pub(crate) struct Pool {
    /// The secondary key of its load balancers.
    pub(crate) name: String,
    /// The gateway's name. It is empty for Express Mode.
    pub(crate) gateway: String,
    pub(crate) subnets: Vec<String>,
    pub(crate) is_public: bool,
    pub(crate) is_protected: bool,
    /// Its subnets and its scheme don't count here.
    pub(crate) options: ecs::HostSharedAlbConfiguration,
    pub(crate) tags: ManagedTags,
}

impl Pool {
    pub(crate) fn inbound_group(&self) -> Option<&str> {
        let group = self.options.network_configuration.as_ref()?.inbound_security_group.as_deref();
        group.filter(|group| !group.is_empty())
    }

    pub(crate) fn test_header(&self) -> Option<&ecs::GatewayTestTrafficHeader> {
        self.options.test_traffic_rules.as_ref()?.header.as_ref()
    }

    /// The default is dual-stack, but the default VPC has no IPv6, so the default must depend on the subnets.
    fn address_type(&self, state: &State, scope: &Scope) -> &'static str {
        let chosen = self.options.network_configuration.as_ref().and_then(|network| network.ip_address_type);
        match chosen.and_then(GatewayElbIpAddressType::spelling) {
            Some(spelling) => spelling,
            None if network::have_ipv6(state, scope, &self.subnets) => "dualstack",
            None => "ipv4",
        }
    }
}

pub(crate) const fn scheme(is_public: bool) -> &'static str {
    if is_public { "internet-facing" } else { "internal" }
}

pub(crate) fn of_pool(state: &State, scope: &Scope, pool: &str) -> Vec<SharedBalancer> {
    state.documents_by::<SharedBalancer>(scope, pool).into_iter().map(|(_, balancer)| balancer).collect()
}

/// Gives a route a place on a load balancer of the pool.
pub(crate) fn join(apply: &mut Apply<'_>, pool: &Pool, route_id: &str) -> Result<SharedBalancer, Fail> {
    let mut balancer = match with_room(apply.state, apply.scope, pool)? {
        Some(balancer) => balancer,
        None => create(apply, pool)?,
    };
    balancer.route_ids.push(route_id.to_owned());
    apply.put_document(apply.scope, &balancer.arn, &balancer);
    Ok(balancer)
}

/// Returns `None` if the pool needs another load balancer and may have it.
fn with_room(state: &State, scope: &Scope, pool: &Pool) -> Result<Option<SharedBalancer>, AwsError> {
    let mut balancers = of_pool(state, scope, &pool.name);
    // A user can delete a load balancer or its listener.
    balancers.retain(|balancer| state.document::<Listener>(scope, &balancer.listener_arn).is_some());
    for balancer in balancers.iter().filter(|balancer| balancer.route_ids.len() < ROUTES_MAX) {
        if covers_zones(state, scope, &balancer.arn, &pool.subnets)? {
            return Ok(Some(balancer.clone()));
        }
    }
    if let Some(count_max) = pool.options.max_alb_count {
        let has_room = usize::try_from(count_max).is_ok_and(|count_max| balancers.len() < count_max);
        require(
            has_room,
            Aws,
            format!("The gateway {} is full. Raise its maxAlbCount, which is {count_max}.", pool.gateway),
        )?;
    }
    Ok(None)
}

/// Whether a load balancer is in the zones of all these subnets.
///
/// # Errors
/// It isn't, and the user has chosen the zones, so it wouldn't be on AWS either.
pub(crate) fn covers_zones(state: &State, scope: &Scope, arn: &str, subnets: &[String]) -> Result<bool, AwsError> {
    let Some(balancer) = state.document::<LoadBalancer>(scope, arn) else { return Ok(false) };
    let located = state.locate(scope, subnets);
    let Some((subnet, zone)) = located.iter().find(|(_, zone)| !is_in_zone(&balancer, zone)) else { return Ok(true) };
    let mut involved = balancer.availability_zones.iter().map(|zone| zone.subnet_id()).chain([&**subnet]);
    require(
        !involved.all(|subnet| network::has_chosen_zone(state, subnet)),
        Origin::Given(Premise::Zones),
        format!(
            "The subnet {subnet} is in {zone}, which is not an Availability Zone of the shared load balancer {arn}."
        ),
    )?;
    Ok(false)
}

fn create(apply: &mut Apply<'_>, pool: &Pool) -> Result<SharedBalancer, Fail> {
    let prefix = if pool.gateway.is_empty() { "ecs-express-gateway-alb" } else { "ecs-gateway-alb" };
    let name = format!("{prefix}-{:.8}", apply.ids.hex32());
    let vpc = network::vpc_of(apply.state, &pool.subnets)?;
    let security_group = security_groups::create(apply, &name, &vpc, &pool.tags)?;
    let request = json!({
        "Name": name,
        "Scheme": scheme(pool.is_public),
        "Subnets": pool.subnets,
        "SecurityGroups": [security_group],
        "IpAddressType": pool.address_type(apply.state, apply.scope),
        "Tags": pool.tags.list(),
    });
    let arn = ELB.create(apply, "CreateLoadBalancer", &request, "/LoadBalancers/0/LoadBalancerArn")?;
    let certificate_arn = request_certificate(apply, &format!("{name}.{ECS}.localhost"), &[], &pool.tags)?;
    let request = json!({
        "LoadBalancerArn": arn,
        "Protocol": "HTTPS",
        "Port": HTTPS_PORT,
        "Certificates": [{ "CertificateArn": certificate_arn }],
        "DefaultActions": [{ "Type": "fixed-response", "FixedResponseConfig": { "StatusCode": "404", "ContentType": "text/plain" } }],
        "Tags": pool.tags.list(),
    });
    let listener_arn = ELB.create(apply, "CreateListener", &request, "/Listeners/0/ListenerArn")?;
    let mut balancer = SharedBalancer {
        arn,
        pool: pool.name.clone(),
        listener_arn,
        security_group,
        certificate_arn,
        ..Default::default()
    };
    configure(apply, pool, &mut balancer)?;
    Ok(balancer)
}

pub(crate) fn request_certificate(
    apply: &mut Apply<'_>,
    host: &str,
    aliases: &[String],
    tags: &ManagedTags,
) -> Result<String, CallError> {
    let request = json!({ "DomainName": host, "SubjectAlternativeNames": aliases, "ValidationMethod": "DNS", "Tags": tags.list() });
    ACM.create(apply, "RequestCertificate", &request, "/CertificateArn")
}

/// Gives a load balancer the settings that UpdateGateway can change. The caller stores the document.
pub(crate) fn configure(apply: &mut Apply<'_>, pool: &Pool, balancer: &mut SharedBalancer) -> Result<(), CallError> {
    let groups: Vec<&str> = [balancer.security_group.as_str()].into_iter().chain(pool.inbound_group()).collect();
    ELB.change(apply, "SetSecurityGroups", &json!({ "LoadBalancerArn": balancer.arn, "SecurityGroups": groups }))?;
    if pool.inbound_group().is_some() {
        for rule_id in std::mem::take(&mut balancer.client_rule_ids) {
            security_groups::revoke_rule(apply, &balancer.security_group, &rule_id)?;
        }
    } else if balancer.client_rule_ids.is_empty() {
        let has_ipv6 = pool.address_type(apply.state, apply.scope) != "ipv4";
        balancer.client_rule_ids = security_groups::admit_clients(apply, &balancer.security_group, has_ipv6)?;
    }

    let destination = pool.options.access_logs.as_ref().and_then(|logs| logs.destination.as_ref()?.s3.as_ref());
    let mut attributes =
        vec![attribute(PROTECTION, &pool.is_protected), attribute("access_logs.s3.enabled", &destination.is_some())];
    if let Some(destination) = destination {
        attributes.push(attribute("access_logs.s3.bucket", &destination.bucket()));
        attributes.push(attribute("access_logs.s3.prefix", &destination.prefix()));
    }
    if let Some(mode) = pool.options.http_desync.and_then(GatewayAlbDesyncMitigationMode::spelling) {
        attributes.push(attribute("routing.http.desync_mitigation_mode", &mode));
    }
    ELB.change(
        apply,
        "ModifyLoadBalancerAttributes",
        &json!({ "LoadBalancerArn": balancer.arn, "Attributes": attributes }),
    )?;

    match pool.options.web_acl_arn.as_deref() {
        None => Ok(()),
        Some("") => WAF.change(apply, "DisassociateWebACL", &json!({ "ResourceArn": balancer.arn })),
        Some(acl) => WAF.change(apply, "AssociateWebACL", &json!({ "ResourceArn": balancer.arn, "WebACLArn": acl })),
    }
}

pub(crate) fn attribute(key: &str, value: &dyn ToString) -> Value {
    json!({ "Key": key, "Value": value.to_string() })
}

/// Frees a route's place.
pub(crate) fn leave(apply: &mut Apply<'_>, route: &IngressRoute) -> Result<(), CallError> {
    let Some(mut balancer) = apply.state.document::<SharedBalancer>(apply.scope, &route.balancer_arn) else {
        return Ok(());
    };
    balancer.route_ids.retain(|id| *id != route.id);
    if !balancer.route_ids.is_empty() {
        apply.put_document(apply.scope, &balancer.arn, &balancer);
        return Ok(());
    }
    // A gateway protects its load balancers from users. In Express Mode, only a user can have turned the protection on.
    if !route.gateway.is_empty() {
        let request = json!({ "LoadBalancerArn": balancer.arn, "Attributes": [attribute(PROTECTION, &false)] });
        ELB.remove(apply, "ModifyLoadBalancerAttributes", &request)?;
    }
    WAF.remove(apply, "DisassociateWebACL", &json!({ "ResourceArn": balancer.arn }))?;
    ELB.remove(apply, "DeleteLoadBalancer", &json!({ "LoadBalancerArn": balancer.arn }))?;
    ACM.remove(apply, "DeleteCertificate", &json!({ "CertificateArn": balancer.certificate_arn }))?;
    security_groups::delete(apply, &balancer.security_group)?;
    apply.remove_document::<SharedBalancer>(apply.scope, &balancer.arn);
    Ok(())
}
