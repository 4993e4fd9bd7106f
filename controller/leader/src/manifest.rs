//! What an agent is told about its tasks, from an immutable version of the state: the whole, in parts where it is large, or
//! what changed since it was last told. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_model::arn::{Scope, short_name};
use drydock_proto::agent::{AssignedTask, Delta, Manifest};
use drydock_proto::ecs::TaskDefinition;
use drydock_state::query::{Arns, agent};
use drydock_state::row::{InstanceRow, TaskRow};
use drydock_state::security_groups::SecurityGroups;
use drydock_state::{InstanceKey, Posts, State, TaskKey};
use prost::Message as _;

use crate::limits::MANIFEST_PART_BYTES;

/// What an agent was last told: which tasks, and where they should go.
#[derive(Debug, Clone, PartialEq)]
pub struct Sent {
    /// The manifest's sequence.
    pub sequence: u64,
    instance: InstanceKey,
    tasks: Posts,
    security_groups: SecurityGroups,
    /// Where routes lead.
    ways_out: Arc<BTreeMap<Arc<str>, drydock_state::WaysOut>>,
    /// As of which entry load balancers are.
    balancing_at: u64,
}

impl Sent {
    /// What there is to tell by a version of the state.
    #[must_use]
    pub fn of(state: &State, key: InstanceKey) -> Option<Self> {
        let sequence = state.instance(key)?.changed_at;
        Some(Self {
            sequence,
            instance: key,
            tasks: state.posts_on(key),
            security_groups: state.security_groups().clone(),
            ways_out: Arc::clone(state.ways_out()),
            balancing_at: state.balancing_at(),
        })
    }
}

/// The instance that registered with a token in a cluster of that name.
#[must_use]
pub fn find<'a>(state: &'a State, scope: &Scope, cluster: &str, token: &str) -> Option<&'a InstanceRow> {
    let cluster = state.cluster_by_name(state.scope_id(scope)?, cluster)?;
    state.instance_by_token(cluster.id, token).map(AsRef::as_ref)
}

/// Whether an ARN or id names the instance.
#[must_use]
pub fn is_named(key: InstanceKey, arn: &str) -> bool {
    short_name(arn) == key.to_string()
}

/// The instance's ARN.
#[must_use]
pub fn arn(state: &State, key: InstanceKey) -> Option<String> {
    let cluster = state.cluster(key.cluster)?;
    Some(Arns::new(state.scope(cluster.scope)?, &cluster.name).instance(key))
}

/// The whole manifest, in parts of at most [`MANIFEST_PART_BYTES`] where a single task allows that.
#[must_use]
pub fn parts(state: &State, key: InstanceKey) -> Vec<Manifest> {
    let Some(whole) = agent::manifest(state, key) else { return Vec::new() };
    if whole.encoded_len() <= MANIFEST_PART_BYTES {
        return vec![whole];
    }
    let sequence = whole.sequence;
    let mut definitions: BTreeMap<String, TaskDefinition> = whole
        .task_definitions
        .into_iter()
        .map(|definition| (definition.task_definition_arn.clone().unwrap_or_default(), definition))
        .collect();
    let part = |more| Manifest { sequence, more, ..Manifest::default() };
    let (mut parts, mut current, mut bytes) = (Vec::new(), part(true), 0);
    for task in whole.tasks {
        // A definition goes once, with the first task that names it.
        let definition = definitions.remove(&task.task_definition_arn);
        let weight = task.encoded_len() + definition.as_ref().map_or(0, prost::Message::encoded_len);
        if bytes > 0 && bytes + weight > MANIFEST_PART_BYTES {
            parts.push(std::mem::replace(&mut current, part(true)));
            bytes = 0;
        }
        bytes += weight;
        current.tasks.push(task);
        current.task_definitions.extend(definition);
    }
    current.more = false;
    parts.push(current);
    parts
}

/// The ARN of a task of an instance: it may be of another cluster.
fn task_arn(state: &State, key: TaskKey) -> Option<String> {
    let cluster = state.cluster(key.cluster)?;
    Some(Arns::new(state.scope(cluster.scope)?, &cluster.name).task(key))
}

/// What changed from `sent` to `now`; `None` where it is so much that a manifest in parts is better.
#[must_use]
pub fn delta(state: &State, sent: &Sent, now: &Sent) -> Option<Delta> {
    let row = |key: &TaskKey| state.task(*key).map(|row| &**row);
    let (changed, gone) = now.tasks.since(&sent.tasks);
    let mut others = if sent.ways_out != now.ways_out || sent.balancing_at != now.balancing_at {
        let is_reached =
            |key: &TaskKey| row(key).is_some_and(|row| row.private_ipv4.is_some() || !row.targets.is_empty());
        now.tasks.keys().filter(is_reached).collect()
    } else {
        state.tasks_in_any(&now.security_groups.changed_since(&sent.security_groups), Some(now.instance))
    };
    for key in &changed {
        others.remove(key);
    }
    let rows: Vec<&TaskRow> = changed.iter().chain(&others).filter_map(row).collect();
    let upserts: Vec<AssignedTask> = rows.iter().filter_map(|row| agent::assigned_task(state, row)).collect();
    let delta = Delta {
        from: sent.sequence,
        to: now.sequence,
        upserts,
        removed_task_arns: gone.into_iter().filter_map(|key| task_arn(state, key)).collect(),
        task_definitions: agent::definitions(state, rows.iter().map(|row| &row.definition)),
    };
    (delta.encoded_len() <= MANIFEST_PART_BYTES).then_some(delta)
}
