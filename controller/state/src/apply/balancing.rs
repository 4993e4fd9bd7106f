//! What load balancers mean to services: what may be asked of them, what agents say of their targets, and the events of tasks that
//! come and go there (rule 2.3).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::arn::short_name;
use drydock_model::error::AwsError;
use drydock_model::error::Origin::{self, Aws};
use drydock_model::error::Premise;
use drydock_model::field::{At as _, each};
use drydock_model::status::{DesiredStatus, TaskStatus};
use drydock_proto::ecs;
use drydock_proto::edge::Drained;
use drydock_proto::elasticloadbalancingv2::{
    TargetHealth, TargetHealthReasonEnum, TargetHealthStateEnum, TargetTypeEnum,
};
use prost::Message as _;

use super::{Answer, Apply};
use crate::balancing;
use crate::balancing::groups::{load_balancer_of, misplaced, target_group};
use crate::balancing::shares::is_there;
use crate::command::{SCHEMA_CALLS, SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use crate::key::{Millis, ServiceKey, TaskKey};
use crate::outcome::{Halt, Outcome};
use crate::plan::PutServiceEvent;
use crate::row::{TargetRow, TaskRow, list};

/// Targets that came and went with one entry of the log, by service: it is said once how many.
#[derive(Debug, Clone, Default)]
pub(crate) struct Registrations {
    registered: BTreeMap<(ServiceKey, Arc<str>), u32>,
    deregistered: BTreeMap<(ServiceKey, Arc<str>), u32>,
    /// Tasks, by their deployment or task set.
    draining: BTreeMap<(ServiceKey, u64), u32>,
    /// What services are to hear of rules that somebody else has changed.
    pub(super) overruled: Vec<PutServiceEvent>,
}

impl Apply<'_> {
    /// Whether the load balancers of a service can lead to tasks of its definition.
    pub(super) fn check_load_balancers(
        &self,
        balancers: &[ecs::LoadBalancer],
        definition: &ecs::TaskDefinition,
    ) -> Result<(), AwsError> {
        if self.schema < SCHEMA_CALLS && !balancers.is_empty() {
            // What members of the first release answer, who apply this entry, too.
            return Err(AwsError::unsupported("loadBalancers isn't supported: there are no load balancers yet."));
        }
        each("loadBalancers", balancers, |balancer| self.check_load_balancer(balancer, definition))
    }

    fn check_load_balancer(
        &self,
        balancer: &ecs::LoadBalancer,
        definition: &ecs::TaskDefinition,
    ) -> Result<(), AwsError> {
        let refused = |origin, text: String| Err(AwsError::invalid_parameter(origin, text));
        let (arn, name) = (balancer.target_group_arn(), balancer.container_name());
        let Some(group) = target_group(self.state, self.scope, arn) else {
            // CodeDeploy stores the refusal of a task set, so older entries keep the older text.
            return refused(Origin::missing(arn), match self.schema {
                SCHEMA_STRICTER.. => format!("The target group {arn} does not exist."),
                _ => "Unable to assume role and validate the specified targetGroupArn. Please verify that the ECS service role \
                      being passed has the proper permissions."
                    .to_owned(),
            }).at("targetGroupArn");
        };
        if load_balancer_of(self.state, self.scope, &group).is_none() {
            return refused(Origin::Given(Premise::Resource(arn.into())), alone(arn)).at("targetGroupArn");
        }
        if let Some(advanced) = &balancer.advanced_configuration {
            self.check_alternate(advanced).at("advancedConfiguration")?;
        }
        if name.is_empty() {
            return refused(Aws, "Container Name can not be blank.".to_owned());
        }
        let Some(container) = definition.container_definitions.iter().find(|container| container.name() == name) else {
            return refused(Aws, format!("The container {name} does not exist in the task definition."))
                .at("containerName");
        };
        let port = balancer.container_port();
        if container.port_mappings.iter().all(|mapping| mapping.container_port() != port) {
            return refused(Aws, format!("The container {name} did not have a container port {port} defined."))
                .at("containerPort");
        }
        let is_dynamic = |mapping: &ecs::PortMapping| mapping.container_port() == port && mapping.host_port() == 0;
        let has_dynamic_port =
            matches!(definition.network_mode(), ecs::NetworkMode::Bridge | ecs::NetworkMode::Unspecified)
                && container.port_mappings.iter().any(is_dynamic);
        if has_dynamic_port && group.health_check_port().parse::<u16>().is_ok() && self.schema >= SCHEMA_STRICTER {
            let text = format!(
                "The task definition is configured to use a dynamic host port, but the target group with targetGroupArn {arn} has a \
                 health check port specified."
            );
            return refused(Aws, text);
        }
        let by_address = definition.network_mode() == ecs::NetworkMode::Awsvpc;
        let kind = match group.target_type() {
            TargetTypeEnum::Ip => "ip",
            TargetTypeEnum::Lambda => "lambda",
            TargetTypeEnum::Alb => "alb",
            _ => "instance",
        };
        if kind != if by_address { "ip" } else { "instance" } {
            let mode = if by_address { "awsvpc" } else { mode_name(definition.network_mode()) };
            return refused(
                Aws,
                format!(
                    "The provided target group {arn} has target type {kind}, which is incompatible with the {mode} network mode \
                     specified in the task definition."
                ),
            ).at("targetGroupArn");
        }
        Ok(())
    }

    fn check_alternate(&self, advanced: &ecs::AdvancedConfiguration) -> Result<(), AwsError> {
        let refused = |origin, text: String| Err(AwsError::invalid_parameter(origin, text));
        let other = advanced.alternate_target_group_arn();
        let found = target_group(self.state, self.scope, other);
        // Without a load balancer, the group fails a deployment instead of this request.
        let is_accepted = found.is_some_and(|group| {
            self.schema >= SCHEMA_KEPT_DATA || load_balancer_of(self.state, self.scope, &group).is_some()
        });
        if !is_accepted {
            return refused(Origin::missing(other), alone(other));
        }
        // An empty one counts as none.
        let rules = [advanced.production_listener_rule(), advanced.test_listener_rule()];
        let mut rules = rules.into_iter().enumerate().filter(|(at, rule)| *at == 0 || !rule.is_empty());
        if let Some((_, rule)) = rules.find(|(_, rule)| !is_there(self.state, self.scope, rule)) {
            return refused(Origin::missing(rule), format!("The listener rule {rule} does not exist."));
        }
        Ok(())
    }

    /// Takes over what an agent says of a task's targets. One that turns unhealthy is told.
    pub(super) fn fold_targets(&mut self, row: &mut TaskRow, told: &[TargetRow]) -> Result<(), Halt> {
        // A task that ends says no more of them; how they were stays known.
        if self.schema < SCHEMA_CALLS || told.is_empty() || row.has_drained() {
            return Ok(());
        }
        let mut unwell = Vec::new();
        let fold = |told: &TargetRow| {
            let health = misplaced(self.state, row, &told.group, self.schema).unwrap_or_else(|| told.health.clone());
            let told = TargetRow { health, ..told.clone() };
            let is_same = |known: &&TargetRow| {
                (&known.group, &known.container, known.port) == (&told.group, &told.container, told.port)
            };
            let known = row.targets.iter().find(is_same);
            let same = known.filter(|known| known.health.state() == told.health.state());
            if told.is_unhealthy() && same.is_none() {
                unwell.push(told.clone());
            }
            TargetRow { since: same.map_or(self.now, |known| known.since), ..told }
        };
        let targets: Vec<TargetRow> = told.iter().map(fold).collect();
        row.targets = list(targets);
        let Some(owner) = row.service.filter(|_| row.desired_status == DesiredStatus::Running) else { return Ok(()) };
        for target in unwell {
            let (id, port) = balancing::place(self.state, row, &target);
            let who = if row.private_ipv4.is_some() { format!("task {}", row.key) } else { format!("instance {id}") };
            let (group, reason) = (&target.group, target.health.description());
            let message =
                format!("({who}) (port {port}) is unhealthy in (target-group {group}) due to (reason {reason}).");
            self.say(&PutServiceEvent { service: owner.service, message, task_set: None })?;
        }
        Ok(())
    }

    /// Marks the tasks as unhealthy whose zones a load balancer has left. Their checks still pass, so their agents report nothing.
    ///
    /// # Errors
    /// The state contradicts itself.
    pub fn zones_changed(&mut self, load_balancer: &str) -> Result<(), Halt> {
        if self.schema < SCHEMA_KEPT_DATA {
            return Ok(());
        }
        for group in balancing::associations::groups_of(self.state, self.scope, load_balancer) {
            let tasks: Vec<Arc<TaskRow>> = balancing::members_of(self.state, group.into()).cloned().collect();
            for task in tasks {
                let mut row = (*task).clone();
                self.fold_targets(&mut row, &task.targets)?;
                if row.targets != task.targets {
                    self.put_changed_task(row)?;
                }
            }
        }
        Ok(())
    }

    /// Notes that a task came to its load balancers and its registry, or left them.
    pub(super) fn note_registration(&mut self, old: &TaskRow, new: &TaskRow) {
        let serves =
            |row: &TaskRow| row.last_status == TaskStatus::Running && row.desired_status == DesiredStatus::Running;
        let Some(owner) = new.service.filter(|_| serves(old) != serves(new)) else { return };
        self.announce_registration(new);
        let groups: Vec<Arc<str>> = balancing::groups_of(self.state, new);
        if groups.is_empty() {
            return;
        }
        let counts =
            if serves(new) { &mut self.registrations.registered } else { &mut self.registrations.deregistered };
        for group in groups {
            *counts.entry((owner.service, group)).or_default() += 1;
        }
        if !serves(new) && new.last_status <= TaskStatus::Deactivating {
            *self.registrations.draining.entry((owner.service, owner.deployment)).or_default() += 1;
        }
    }

    /// Says what [`Self::note_registration`] has noted.
    pub(super) fn say_registrations(&mut self) -> Result<(), Halt> {
        let Registrations { registered, deregistered, draining, overruled } = std::mem::take(&mut self.registrations);
        overruled.iter().try_for_each(|event| self.say(event))?;
        let verbs = registered.into_iter().map(|of| ("registered", of));
        for (verb, ((service, group), count)) in verbs.chain(deregistered.into_iter().map(|of| ("deregistered", of))) {
            let message = format!("{verb} {count} targets in (target-group {group})");
            self.say(&PutServiceEvent { service, message, task_set: None })?;
        }
        for ((service, deployment), count) in draining {
            let message = format!("has begun draining connections on {count} tasks.");
            self.say(&PutServiceEvent { service, message, task_set: Some(deployment) })?;
        }
        Ok(())
    }

    /// Takes tasks out of their target groups before the deregistration delay is over: their agents hear that there is none.
    pub(crate) fn end_drains(&mut self, request: &[u8]) -> Answer {
        let mut health = TargetHealth::default();
        health.set_state(TargetHealthStateEnum::Unused);
        health.set_reason(TargetHealthReasonEnum::TargetNotRegistered);
        let named: BTreeSet<String> = Drained::decode(request).unwrap_or_default().task_arns.into_iter().collect();
        let ids: BTreeSet<&str> = named.iter().map(|arn| short_name(arn)).collect();
        let keys = self.state.index.targets.iter().map(|(_, key)| *key);
        let keys: BTreeSet<TaskKey> = keys.filter(|key| ids.contains(key.to_string().as_str())).collect();
        for key in keys {
            let Some(row) = self.state.task(key).filter(|row| row.desired_status == DesiredStatus::Stopped) else {
                continue;
            };
            let targets =
                row.targets.iter().map(|target| TargetRow { health: health.clone(), ..target.clone() }).collect();
            let row = TaskRow { targets, ..(**row).clone() };
            self.touch_manifest(&row)?;
            self.put_changed_task(row)?;
        }
        Ok(Outcome::Done)
    }

    /// How long a task that is told to stop may go on serving its load balancers and the clients of its registry, in milliseconds.
    pub(super) fn drain_ms(&self, row: &TaskRow) -> Millis {
        let delays = balancing::targets(self.state, row).into_iter().map(|target| target.deregistration_delay_s);
        Millis::from(delays.fold(self.state.registry_drain_s(row, self.schema), u32::max)) * 1_000
    }
}

fn mode_name(mode: ecs::NetworkMode) -> &'static str {
    match mode {
        ecs::NetworkMode::Host => "host",
        ecs::NetworkMode::None => "none",
        _ => "bridge",
    }
}

fn alone(arn: &str) -> String {
    format!("The target group with targetGroupArn {arn} does not have an associated load balancer.")
}
