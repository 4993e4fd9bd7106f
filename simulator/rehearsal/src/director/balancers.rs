//! Load balancers of services. Those that a scenario or a live cluster names aren't here: each of their target groups gets one in its
//! place, with listeners of its own, so that tasks register, are checked and drain as they would.

use std::collections::BTreeMap;

use drydock_proto::ecs::{AdvancedConfiguration, LoadBalancer, NetworkMode};
use drydock_proto::elasticloadbalancingv2 as elb;
use drydock_simulator::EPOCH_MS;
use drydock_state::command::Call;
use drydock_state::{Command, Outcome};
use prost::Message;

use super::Director;
use crate::scenario::{TargetGroup, TargetGroupChange};
use crate::{DEREGISTRATION_DELAY, scope};

/// Where ELB's operations are.
const PATH: &str = "/drydock.elasticloadbalancingv2.v1.ElasticLoadBalancingV2/";
/// Listeners of a load balancer, as AWS has it; the next ones get another.
const LISTENERS_MAX: usize = 50;
/// Ports of listeners begin here.
const PORTS: i32 = 10_000;

/// The load balancers of a rehearsal.
#[derive(Debug, Default)]
pub(super) struct Balancers {
    /// ARNs of target groups, by those of the scenario.
    groups: BTreeMap<String, String>,
    /// ARNs of rules, by those of the scenario.
    rules: BTreeMap<String, String>,
    load_balancer: String,
    listeners: usize,
    /// The twins of the groups that were changed, by the scenario's ARNs.
    twins: BTreeMap<String, Twin>,
}

/// A target group without targets, on which ELB validates changes. The group that has the targets can't do that: it always uses HTTP,
/// and simulated containers know nothing about the application's paths and status codes.
#[derive(Debug, Clone)]
struct Twin {
    arn: String,
    settings: TargetGroup,
}

/// The nearest settings that an HTTP group accepts. Unlike a TCP group, it needs a timeout that is shorter than the interval.
fn over_http(settings: TargetGroup) -> TargetGroup {
    if !settings.network {
        return settings;
    }
    let timeout = settings.timeout().min(settings.interval().saturating_sub(1));
    TargetGroup { timeout_seconds: Some(timeout), network: false, ..settings }
}

fn change_to(settings: TargetGroup) -> TargetGroupChange {
    let request = elb::ModifyTargetGroupInput {
        health_check_interval_seconds: settings.interval_seconds,
        health_check_timeout_seconds: settings.timeout_seconds,
        healthy_threshold_count: settings.healthy_threshold,
        unhealthy_threshold_count: settings.unhealthy_threshold,
        ..Default::default()
    };
    let delay = settings.deregistration_delay_seconds.map(|delay| (DEREGISTRATION_DELAY.to_owned(), delay.to_string()));
    TargetGroupChange { request, attributes: delay.into_iter().collect() }
}

impl Director<'_> {
    /// Puts the rehearsal's own load balancers into a request of a service, whose tasks have such a network.
    pub(super) fn balance(&mut self, named: &mut [LoadBalancer], network: NetworkMode) -> Result<(), String> {
        for one in named.iter_mut().filter(|one| !one.target_group_arn().is_empty()) {
            let group = self.target_group(one.target_group_arn(), network)?;
            let Some(advanced) = &mut one.advanced_configuration else {
                if !self.balancers.rules.contains_key(&group) {
                    let rule = self.listener(&[&group])?;
                    self.balancers.rules.insert(group.clone(), rule);
                }
                one.target_group_arn = Some(group);
                continue;
            };
            let other = self.target_group(advanced.alternate_target_group_arn(), network)?;
            let mut rule = |named: &Option<String>| match named.as_deref().filter(|named| !named.is_empty()) {
                Some(named) => self.rule(named, &[&group, &other]).map(Some),
                None => Ok(None),
            };
            *advanced = AdvancedConfiguration {
                production_listener_rule: rule(&advanced.production_listener_rule)?,
                test_listener_rule: rule(&advanced.test_listener_rule)?,
                alternate_target_group_arn: Some(other.clone()),
                role_arn: advanced.role_arn.take(),
            };
            one.target_group_arn = Some(group);
        }
        Ok(())
    }

    fn rule(&mut self, named: &str, groups: &[&str]) -> Result<String, String> {
        if let Some(known) = self.balancers.rules.get(named) {
            return Ok(known.clone());
        }
        let made = self.listener(groups)?;
        self.balancers.rules.insert(named.to_owned(), made.clone());
        Ok(made)
    }

    fn target_group(&mut self, named: &str, network: NetworkMode) -> Result<String, String> {
        if let Some(known) = self.balancers.groups.get(named) {
            return Ok(known.clone());
        }
        let by_address = network == NetworkMode::Awsvpc;
        let kind = if by_address { elb::TargetTypeEnum::Ip } else { elb::TargetTypeEnum::Instance };
        let settings = self.scenario.target_groups.get(named).copied().unwrap_or_default();
        let name = format!("rehearsed-{}", self.balancers.groups.len());
        let arn = self.create_target_group(name, kind, over_http(settings))?;
        self.balancers.groups.insert(named.to_owned(), arn.clone());
        Ok(arn)
    }

    fn create_target_group(
        &mut self,
        name: String,
        kind: elb::TargetTypeEnum,
        settings: TargetGroup,
    ) -> Result<String, String> {
        let protocol = if settings.network { elb::ProtocolEnum::Tcp } else { elb::ProtocolEnum::Http };
        let request = elb::CreateTargetGroupInput {
            health_check_protocol: Some(elb::ProtocolEnum::Http.into()),
            health_check_interval_seconds: settings.interval_seconds,
            health_check_timeout_seconds: Some(settings.timeout()),
            healthy_threshold_count: settings.healthy_threshold,
            unhealthy_threshold_count: settings.unhealthy_threshold,
            name: Some(name),
            protocol: Some(protocol.into()),
            port: Some(80),
            vpc_id: Some("vpc-1".to_owned()),
            target_type: Some(kind.into()),
            ..Default::default()
        };
        let made: elb::CreateTargetGroupOutput = self.call("CreateTargetGroup", &request)?;
        let arn = made.target_groups.into_iter().next().and_then(|group| group.target_group_arn).unwrap_or_default();
        self.set_attributes(&arn, change_to(settings).attributes)?;
        Ok(arn)
    }

    /// Validates a change to one of the scenario's target groups, and applies the settings that a rehearsal models.
    pub(super) fn change_target_group(&mut self, named: &str, change: &TargetGroupChange) -> Result<(), String> {
        let arn = self.balancers.groups.get(named).cloned();
        let arn = arn.ok_or_else(|| format!("no service uses the target group {named}"))?;
        if !self.balancers.twins.contains_key(named) {
            let settings = self.scenario.target_groups.get(named).copied().unwrap_or_default();
            let name = format!("twin-{}", self.balancers.twins.len());
            let arn = self.create_target_group(name, elb::TargetTypeEnum::Ip, settings)?;
            self.balancers.twins.insert(named.to_owned(), Twin { arn, settings });
        }
        let twin = self.balancers.twins[named].clone();
        self.modify_target_group(&twin.arn, change.clone())?;
        let settings = twin.settings.after(change);
        self.balancers.twins.insert(named.to_owned(), Twin { settings, ..twin });
        self.modify_target_group(&arn, change_to(over_http(settings)))
    }

    fn modify_target_group(&mut self, arn: &str, change: TargetGroupChange) -> Result<(), String> {
        let request = elb::ModifyTargetGroupInput { target_group_arn: Some(arn.to_owned()), ..change.request };
        let _: elb::ModifyTargetGroupOutput = self.call("ModifyTargetGroup", &request)?;
        self.set_attributes(arn, change.attributes)
    }

    fn set_attributes(&mut self, arn: &str, attributes: BTreeMap<String, String>) -> Result<(), String> {
        if attributes.is_empty() {
            return Ok(());
        }
        let attribute = |(key, value)| elb::TargetGroupAttribute { key: Some(key), value: Some(value) };
        let request = elb::ModifyTargetGroupAttributesInput {
            target_group_arn: Some(arn.to_owned()),
            attributes: attributes.into_iter().map(attribute).collect(),
        };
        let _: elb::ModifyTargetGroupAttributesOutput = self.call("ModifyTargetGroupAttributes", &request)?;
        Ok(())
    }

    /// A listener whose traffic goes to the first of these groups. Gives the ARN of its rule.
    fn listener(&mut self, groups: &[&str]) -> Result<String, String> {
        if self.balancers.listeners.is_multiple_of(LISTENERS_MAX) {
            self.balancers.load_balancer = self.load_balancer()?;
        }
        self.balancers.listeners += 1;
        let tuple = |(at, group): (usize, &&str)| elb::TargetGroupTuple {
            target_group_arn: Some((*group).to_owned()),
            weight: Some(i32::from(at == 0)),
        };
        let target_groups = groups.iter().enumerate().map(tuple).collect();
        let forward = elb::ForwardActionConfig { target_groups, target_group_stickiness_config: None };
        let request = elb::CreateListenerInput {
            load_balancer_arn: Some(self.balancers.load_balancer.clone()),
            protocol: Some(elb::ProtocolEnum::Http.into()),
            port: Some(PORTS + i32::try_from(self.balancers.listeners).unwrap_or_default()),
            default_actions: vec![elb::Action {
                r#type: Some(elb::ActionTypeEnum::Forward.into()),
                forward_config: Some(forward),
                ..Default::default()
            }],
            ..Default::default()
        };
        let made: elb::CreateListenerOutput = self.call("CreateListener", &request)?;
        let listener_arn = made.listeners.into_iter().next().and_then(|listener| listener.listener_arn);
        let request = elb::DescribeRulesInput { listener_arn, ..Default::default() };
        let (state, operation) = (self.state(), format!("{PATH}DescribeRules"));
        let now = EPOCH_MS + self.world.now;
        let answer = state.read(&scope(), now, &operation, &request.encode_to_vec());
        let answer = answer.ok_or("ELB has no rules")?.map_err(|error| error.to_string())?;
        let found = elb::DescribeRulesOutput::decode(&*answer).map_err(|error| error.to_string())?;
        found.rules.into_iter().next().and_then(|rule| rule.rule_arn).ok_or_else(|| "a listener has no rule".to_owned())
    }

    /// In every zone of the fleet.
    fn load_balancer(&mut self) -> Result<String, String> {
        let name = format!("rehearsed-{}", self.balancers.listeners / LISTENERS_MAX);
        let subnets: Vec<String> = self.zones().into_iter().map(|zone| super::subnet_of(&zone)).collect();
        let request = elb::CreateLoadBalancerInput { name: Some(name), subnets, ..Default::default() };
        let made: elb::CreateLoadBalancerOutput = self.call("CreateLoadBalancer", &request)?;
        let made = made.load_balancers.into_iter().next().and_then(|one| one.load_balancer_arn);
        made.ok_or_else(|| "no load balancer was made".to_owned())
    }

    fn call<Q: Message, A: Message + Default>(&mut self, operation: &str, request: &Q) -> Result<A, String> {
        let call = Call { operation: format!("{PATH}{operation}"), request: request.encode_to_vec() };
        let name_operation = |why: String| why.replacen("Call is refused", &format!("{operation} is refused"), 1);
        match self.ask(Command::Call(call)).map_err(name_operation)? {
            Outcome::Answered(answer) => A::decode(&*answer).map_err(|error| error.to_string()),
            _ => Err(format!("{operation} returned an unexpected response")),
        }
    }
}
