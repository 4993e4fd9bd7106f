//! Load balancers, listeners, target groups and certificates.

use drydock_client::failure::Failure;
use drydock_elb::proto::acm::{ListCertificatesRequest, RequestCertificateRequest, ValidationMethod};
use drydock_proto::elasticloadbalancingv2::{
    Action, ActionTypeEnum, Certificate, CreateListenerInput, CreateLoadBalancerInput, CreateTargetGroupInput,
    DescribeListenersInput, DescribeLoadBalancersInput, DescribeTargetGroupsInput, FixedResponseActionConfig, Listener,
    LoadBalancerTypeEnum, Matcher, ProtocolEnum, TargetTypeEnum,
};
use serde_json::Value;

use super::{Provided, Visit, some};
use crate::kind::{DOMAIN, Kind, Literal, StandIn};
use crate::names::subject_of;
use crate::names::words::{mention, split};
use crate::values::Slot;

/// The ports from here on are for listeners whose usual port is taken, or that have none.
const SPARE_PORTS: i32 = 8_100;
/// The exceptions for an ARN that is malformed, or names nothing.
const NO_LISTENER: &[&str] =
    &["ListenerNotFoundException", "LoadBalancerNotFoundException", "ValidationError", "ValidationException"];

/// The part of an ARN that is a dimension of CloudWatch's metrics.
pub(crate) fn arn_suffix(arn: &str) -> &str {
    let resource = arn.rsplit(':').next().unwrap_or(arn);
    resource.strip_prefix("loadbalancer/").unwrap_or(resource)
}

pub(super) fn is_network(slot: &Slot, asked: Option<&str>) -> bool {
    match asked.filter(|asked| asked.starts_with("arn:")) {
        Some(arn) => arn.contains("/net/"),
        None => mention(&split(&format!("{} {}", slot.leaf(), asked.unwrap_or_default())), "nlb"),
    }
}

/// The load balancer of all sources that don't name one, so that a listener belongs to the host that a stack's records point at.
pub(super) fn shared_name(slot: &Slot) -> String {
    let is_internal = mention(&split(slot.leaf()), "internal private");
    let traits = (is_network(slot, None), is_internal, slot.index.unwrap_or_default());
    Kind::LoadBalancer.invented_name(&format!("load balancer {traits:?}"))
}

/// The security group of all stand-in load balancers.
pub(super) fn group_name() -> String {
    Kind::SecurityGroup.invented_name("load balancer")
}

fn listener(listener: &Listener) -> StandIn {
    StandIn::new(listener.listener_arn(), listener.listener_arn(), "")
        .with("load_balancer_arn", listener.load_balancer_arn())
        .with("port", listener.port())
        .with("protocol", serde_json::to_value(listener).unwrap_or_default()["Protocol"].take())
}

impl Visit<'_> {
    /// A stack admits its load balancer by that group, so the first source that seems to mean it gets it.
    pub(super) fn is_balancers_group(&mut self, slot: &Slot) -> bool {
        let series = format!("{} groups of load balancers", self.scope.region);
        mention(&split(&slot.source), "alb lb elb nlb balancer loadbalancer")
            && self.ledger.position(&series, &subject_of(&slot.seed())) == 0
    }

    pub(super) async fn certificates(&self) -> Result<Vec<StandIn>, Failure> {
        let (mut all, mut next_token) = (Vec::new(), None);
        loop {
            let page = self.read(ListCertificatesRequest { next_token, ..Default::default() }).await?;
            all.extend(page.certificate_summary_list.iter().map(|one| {
                StandIn::new(one.certificate_arn(), one.certificate_arn(), one.domain_name())
                    .with("domain", one.domain_name())
                    .with("status", "ISSUED")
            }));
            next_token = page.next_token;
            if next_token.is_none() {
                return Ok(all);
            }
        }
    }

    pub(super) async fn create_certificate(&self, domain: &str) -> Result<(), Failure> {
        let parent = if domain.ends_with(DOMAIN) { DOMAIN } else { domain.trim_start_matches("*.") };
        let request = RequestCertificateRequest {
            domain_name: some(domain),
            subject_alternative_names: [format!("*.{parent}")].into_iter().filter(|name| name != domain).collect(),
            validation_method: Some(ValidationMethod::Dns.into()),
            ..Default::default()
        };
        self.write(request).await.map(drop)
    }

    pub(super) async fn balancers(&self) -> Result<Vec<StandIn>, Failure> {
        let (mut all, mut marker) = (Vec::new(), None);
        loop {
            let page = self.read(DescribeLoadBalancersInput { marker, ..Default::default() }).await?;
            all.extend(page.load_balancers.iter().map(|one| {
                let is_network = one.r#type() == LoadBalancerTypeEnum::Network;
                StandIn::new(one.load_balancer_arn(), one.load_balancer_arn(), one.load_balancer_name())
                    .with("arn_suffix", arn_suffix(one.load_balancer_arn()))
                    .with("dns_name", one.dns_name())
                    .with("url", format!("http://{}", one.dns_name()))
                    .with("zone_id", one.canonical_hosted_zone_id())
                    .with("vpc_id", one.vpc_id())
                    .with("load_balancer_type", if is_network { "network" } else { "application" })
                    .with("security_groups", one.security_groups.clone())
                    .with("subnets", one.availability_zones.iter().map(|zone| zone.subnet_id()).collect::<Value>())
            }));
            marker = page.next_marker;
            if marker.is_none() {
                return Ok(all);
            }
        }
    }

    pub(super) async fn create_balancer(&mut self, name: &str, is_network: bool) -> Result<(), Failure> {
        let group = self.named(Kind::SecurityGroup, &group_name(), false).await?.stand_in;
        let kind = if is_network { LoadBalancerTypeEnum::Network } else { LoadBalancerTypeEnum::Application };
        let request = CreateLoadBalancerInput {
            name: some(name),
            subnets: self.subnet_ids().await?,
            security_groups: vec![group.id],
            r#type: Some(kind.into()),
            ..Default::default()
        };
        self.write(request).await.map(drop)
    }

    pub(super) async fn target_groups(&self) -> Result<Vec<StandIn>, Failure> {
        let (mut all, mut marker) = (Vec::new(), None);
        loop {
            let page = self.read(DescribeTargetGroupsInput { marker, ..Default::default() }).await?;
            all.extend(page.target_groups.iter().map(|one| {
                StandIn::new(one.target_group_arn(), one.target_group_arn(), one.target_group_name())
                    .with("arn_suffix", arn_suffix(one.target_group_arn()))
                    .with("port", one.port())
                    .with("vpc_id", one.vpc_id())
                    .with("load_balancer_arns", one.load_balancer_arns.clone())
            }));
            marker = page.next_marker;
            if marker.is_none() {
                return Ok(all);
            }
        }
    }

    pub(super) async fn create_target_group(&mut self, name: &str) -> Result<(), Failure> {
        let request = CreateTargetGroupInput {
            name: some(name),
            protocol: Some(ProtocolEnum::Http.into()),
            port: Some(80),
            vpc_id: Some(self.network().await?.vpc.id),
            target_type: Some(TargetTypeEnum::Ip.into()),
            // The application's own path isn't known, so any response but a server's error is healthy.
            matcher: Some(Matcher { http_code: some("200-499"), ..Default::default() }),
            health_check_interval_seconds: Some(10),
            healthy_threshold_count: Some(2),
            ..Default::default()
        };
        self.write(request).await.map(drop)
    }

    /// ECS refuses a target group that no load balancer uses.
    pub(super) async fn attach_target_group(&mut self, group: &mut StandIn) -> Result<(), Failure> {
        let is_used =
            group.attributes.get("load_balancer_arns").and_then(Value::as_array).is_some_and(|all| !all.is_empty());
        if is_used || !self.ledger.claims.contains(&self.claim(Kind::TargetGroup, &group.name)) {
            return Ok(());
        }
        let balancer = self.named(Kind::LoadBalancer, &shared_name(&Slot::of("")), false).await?.stand_in;
        let taken = self.listeners(&balancer).await?;
        // From the top, because listeners without a group count upwards.
        let port = (SPARE_PORTS..SPARE_PORTS + 900).rev().find(|port| taken.iter().all(|one| one.port() != *port));
        let request = CreateListenerInput {
            load_balancer_arn: some(&balancer.arn),
            protocol: Some(ProtocolEnum::Http.into()),
            port,
            default_actions: vec![forward(&group.arn)],
            ..Default::default()
        };
        self.write(request).await?;
        group.attributes.insert("load_balancer_arns".to_owned(), vec![balancer.arn].into());
        Ok(())
    }

    async fn listeners(&self, balancer: &StandIn) -> Result<Vec<Listener>, Failure> {
        Ok(self
            .read(DescribeListenersInput { load_balancer_arn: some(&balancer.arn), ..Default::default() })
            .await?
            .listeners)
    }

    pub(super) async fn find_listener(&self, arn: &str) -> Result<Option<StandIn>, Failure> {
        if !Literal::of(arn).is_some_and(|literal| literal.kind == Kind::Listener && self.scope.contains(&literal.arn))
        {
            return Ok(None);
        }
        let request = DescribeListenersInput { listener_arns: vec![arn.to_owned()], ..Default::default() };
        Ok(self.read_unless(NO_LISTENER, request).await?.and_then(|found| found.listeners.first().map(listener)))
    }

    pub(super) async fn listener(&mut self, slot: &Slot, asked: Option<&str>) -> Result<Provided, Failure> {
        let (owner, port) = owner_and_port(asked.unwrap_or_default());
        let balancer = self.provide(Kind::LoadBalancer, slot, owner.as_deref()).await?;
        let port = port.unwrap_or_else(|| {
            let words = split(&slot.source);
            let usual = if mention(&words, "http 80") && !mention(&words, "https") { 80 } else { 443 };
            // Two listeners may get rules with the same priority, so they must differ.
            let key = asked.map_or_else(|| subject_of(&slot.seed()), str::to_owned);
            match self.ledger.position(&format!("{} {usual}", balancer.stand_in.arn), &key) {
                0 => usual,
                _ => {
                    let position = self.ledger.position(&format!("{} spare", balancer.stand_in.arn), &key);
                    SPARE_PORTS.saturating_add(i32::try_from(position).unwrap_or_default())
                }
            }
        });
        let claim = self.claim(Kind::Listener, &format!("{} {port}", balancer.stand_in.name));
        if let Some(found) = self.listeners(&balancer.stand_in).await?.iter().find(|one| one.port() == port) {
            return Ok(Provided {
                stand_in: listener(found),
                is_invented: balancer.is_invented || self.ledger.claims.contains(&claim),
            });
        }
        self.ledger.claims.insert(claim);
        self.save()?;
        self.create_listener(&balancer.stand_in, port).await.map(Provided::invented)
    }

    async fn create_listener(&mut self, balancer: &StandIn, port: i32) -> Result<StandIn, Failure> {
        let mut request =
            CreateListenerInput { load_balancer_arn: some(&balancer.arn), port: Some(port), ..Default::default() };
        let protocol = if balancer.text("load_balancer_type") == "network" {
            // Such a listener can only forward. Creating the same group again returns it.
            let group = CreateTargetGroupInput {
                name: Some(Kind::TargetGroup.invented_name(&format!("{} {port}", balancer.name))),
                protocol: Some(ProtocolEnum::Tcp.into()),
                port: Some(port),
                vpc_id: some(balancer.text("vpc_id")),
                target_type: Some(TargetTypeEnum::Ip.into()),
                ..Default::default()
            };
            let groups = self.write(group).await?.target_groups;
            request.default_actions = groups.iter().map(|group| forward(group.target_group_arn())).collect();
            ProtocolEnum::Tcp
        } else {
            let response = FixedResponseActionConfig {
                status_code: some("404"),
                content_type: some("text/plain"),
                message_body: None,
            };
            let r#type = Some(ActionTypeEnum::FixedResponse.into());
            request.default_actions =
                vec![Action { r#type, fixed_response_config: Some(response), ..Default::default() }];
            if port % 100 == 80 { ProtocolEnum::Http } else { ProtocolEnum::Https }
        };
        if protocol == ProtocolEnum::Https {
            let name = Kind::Certificate.invented_name("listeners");
            let certificate_arn = Some(self.named(Kind::Certificate, &name, false).await?.stand_in.arn);
            request.certificates = vec![Certificate { certificate_arn, ..Default::default() }];
        }
        request.protocol = Some(protocol.into());
        self.write(request).await?.listeners.first().map(listener).ok_or_else(|| Failure::incomplete("listener"))
    }
}

fn forward(group: &str) -> Action {
    Action { r#type: Some(ActionTypeEnum::Forward.into()), target_group_arn: some(group), ..Default::default() }
}

/// The load balancer and the port in a listener's name.
fn owner_and_port(asked: &str) -> (Option<String>, Option<i32>) {
    if Kind::of_literal(asked) == Some(Kind::Listener) {
        let owner = asked.rsplit_once('/').map(|(owner, _)| owner.replacen(":listener/", ":loadbalancer/", 1));
        return (owner, None);
    }
    let (owner, port) = asked.rsplit_once(':').unwrap_or(("", asked));
    let (owner, port) = port.parse::<u16>().map_or((asked, None), |port| (owner, Some(port.into())));
    ((!owner.is_empty()).then(|| owner.to_owned()), port)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listeners_name_tells_its_load_balancer_and_its_port() {
        let balancer = "arn:aws:elasticloadbalancing:r:1:loadbalancer/app/web/1";
        let table = [
            ("arn:aws:elasticloadbalancing:r:1:listener/app/web/1/2".to_owned(), Some(balancer), None),
            (format!("{balancer}:8443"), Some(balancer), Some(8443)),
            (balancer.to_owned(), Some(balancer), None),
            ("80".to_owned(), None, Some(80)),
            (String::new(), None, None),
        ];
        for (asked, owner, port) in table {
            assert_eq!(owner_and_port(&asked), (owner.map(str::to_owned), port), "{asked}");
        }
    }
}
