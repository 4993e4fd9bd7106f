//! Load balancers of services. Those that a scenario or a live cluster names aren't here: each of their target groups gets one in its
//! place, with listeners of its own, so that tasks register, are checked and drain as they would.

use std::collections::BTreeMap;

use drydock_proto::ecs::{AdvancedConfiguration, LoadBalancer, NetworkMode};
use drydock_proto::elasticloadbalancingv2 as elb;
use drydock_state::command::Call;
use drydock_state::{Command, Outcome};
use prost::Message;

use super::Director;
use crate::EPOCH_MS;
use crate::rehearsal::{DEREGISTRATION_DELAY, scope};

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
        let like = self.scenario.target_groups.get(named).copied().unwrap_or_default();
        let request = elb::CreateTargetGroupInput {
            health_check_interval_seconds: like.interval_seconds,
            health_check_timeout_seconds: like.timeout_seconds,
            healthy_threshold_count: like.healthy_threshold,
            unhealthy_threshold_count: like.unhealthy_threshold,
            name: Some(format!("rehearsed-{}", self.balancers.groups.len())),
            protocol: Some(elb::ProtocolEnum::Http.into()),
            port: Some(80),
            vpc_id: Some("vpc-1".to_owned()),
            target_type: Some(kind.into()),
            ..Default::default()
        };
        let made: elb::CreateTargetGroupOutput = self.call("CreateTargetGroup", &request)?;
        let arn = made.target_groups.into_iter().next().and_then(|group| group.target_group_arn).unwrap_or_default();
        if let Some(delay) = like.deregistration_delay_seconds {
            let (key, value) = (Some(DEREGISTRATION_DELAY.to_owned()), Some(delay.to_string()));
            let (target_group_arn, attributes) = (Some(arn.clone()), vec![elb::TargetGroupAttribute { key, value }]);
            let request = elb::ModifyTargetGroupAttributesInput { target_group_arn, attributes };
            let _: elb::ModifyTargetGroupAttributesOutput = self.call("ModifyTargetGroupAttributes", &request)?;
        }
        self.balancers.groups.insert(named.to_owned(), arn.clone());
        Ok(arn)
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
        match self.ask(Command::Call(call))? {
            Outcome::Answered(answer) => A::decode(&*answer).map_err(|error| error.to_string()),
            _ => Err(format!("{operation} returned an unexpected response")),
        }
    }
}
