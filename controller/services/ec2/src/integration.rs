//! EC2's answers to the questions of ECS and other services.

use std::sync::Arc;

use drydock_kit::{
    Apply, AwsError, ClockShift, Integration, Query, SCHEMA_FAIR_STORES, SCHEMA_STRICTER, Scope, State, table,
};
use drydock_state::Event;
use drydock_state::network::MadeWithRules;
use drydock_state::query::component::{Category, Component};

use crate::autoscaling::fleet::Group;
use crate::autoscaling::records;
use crate::proto::ec2::{Address, SecurityGroup, Subnet, Vpc};
use crate::{for_tasks, managed, recorded};

pub(crate) struct Ec2;

impl Integration for Ec2 {
    fn public_parameter(&self, scope: &Scope, name: &str) -> Option<String> {
        crate::published::parameter(scope, name)
    }

    fn public_parameters(&self, scope: &Scope, path: &str) -> Option<std::collections::BTreeMap<String, String>> {
        Some(crate::published::parameters(scope, path))
    }

    fn provider_of_machine(&self, state: &State, scope: &Scope, id: &str) -> Option<Arc<str>> {
        if let Some(provider) = managed::reads::provider_of_machine(state, scope, id) {
            return Some(provider);
        }
        let records = records(state, scope, state.now(), 0);
        let groups = if id.is_empty() { Vec::new() } else { Group::all(&records) };
        let group = groups.into_iter().find(|group| group.fleet.machines.iter().any(|machine| machine.id == id))?;
        group.provider(&records).map(|row| Arc::clone(&row.key.name))
    }

    fn managed_provider_changed(&self, apply: &mut Apply<'_>, provider: &str) {
        managed::writes::provider_changed(apply, provider);
    }

    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        let mut components = recorded::volumes::components(query, category);
        if category == Category::Infrastructure {
            components.extend(managed::reads::components(query));
        }
        components
    }

    fn events_emitted(&self, apply: &mut Apply<'_>, events: &[Event]) {
        recorded::volumes::follow_tasks(apply, events);
    }

    fn refuses_kept_volumes(&self, state: &State, scope: &Scope, count: usize) -> Option<AwsError> {
        recorded::volumes::refuse_kept(state, scope, count)
    }

    fn least_instances(&self, state: &State, scope: &Scope, group: &str) -> Option<u32> {
        let found = Group::called(&records(state, scope, state.now(), 0), group)?;
        Some(u32::try_from(found.least()).unwrap_or(u32::MAX))
    }

    fn group_arn(&self, state: &State, scope: &Scope, group: &str) -> Option<String> {
        Group::called(&records(state, scope, state.now(), 0), group).map(|group| group.arn().to_owned())
    }

    fn machines_in(&self, state: &State, scope: &Scope, target_group: &str) -> Option<Vec<(String, String)>> {
        Some(crate::autoscaling::balancing::targets(&records(state, scope, state.now(), 0), target_group))
    }

    fn zone_of_instance(&self, state: &State, scope: &Scope, id: &str) -> Option<String> {
        let zone = recorded::zone_of_instance(state, scope, id);
        if zone.is_some() || state.schema() < SCHEMA_FAIR_STORES {
            return zone;
        }
        managed::reads::zone_of_machine(state, scope, id).or_else(|| {
            let groups = Group::all(&records(state, scope, state.now(), 0));
            let mut machines = groups.into_iter().flat_map(|group| group.fleet.machines);
            machines.find(|machine| machine.id == id).map(|machine| machine.zone)
        })
    }

    fn elastic_ip(&self, state: &State, scope: &Scope, allocation: &str) -> Option<String> {
        state.document::<Address>(scope, allocation)?.public_ip
    }

    fn has_ipv6(&self, state: &State, scope: &Scope, id: &str) -> Option<bool> {
        if let Some(vpc) = state.document::<Vpc>(scope, id).filter(|_| id != state.vpc_id()) {
            return Some(!vpc.ipv6_cidr_block_association_set.is_empty());
        }
        // A document without a range only has the attributes of a subnet that wasn't created here.
        let subnet = state.document::<Subnet>(scope, id).filter(|subnet| subnet.cidr_block.is_some())?;
        Some(!subnet.ipv6_cidr_block_association_set.is_empty())
    }

    fn security_group_name(&self, state: &State, scope: &Scope, id: &str) -> Option<String> {
        state.document::<SecurityGroup>(scope, id)?.group_name
    }

    fn network(&self, state: &State) -> Option<MadeWithRules> {
        Some(for_tasks::made(state))
    }

    fn clock_set(&self, apply: &mut Apply<'_>, shift: &ClockShift) {
        let scopes: Vec<_> = apply.state.scopes().filter(|_| apply.schema >= SCHEMA_STRICTER).cloned().collect();
        for scope in &scopes {
            let records = records(apply.state, scope, apply.now, 0);
            let changes = Group::all(&records).into_iter().filter_map(|group| group.shifted(shift).put(&records).ok());
            let changes = changes.collect();
            table::make(apply, scope, changes);
        }
    }
}
