//! What an agent is told: the tasks of its instance, the definitions that they name, and the digest over them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use drydock_model::account_settings::root;
use drydock_model::arn::Scope;
use drydock_model::cidr::Cidr;
use drydock_model::security_group::{DEFAULT_GROUP, Ingress, Source};
use drydock_proto::elasticloadbalancingv2::LoadBalancer;
use drydock_proto::{agent, ecs};

use super::{Arns, Query, definition, task, time};
use crate::balancing;
use crate::key::{ClusterId, DefinitionKey, InstanceKey};
use crate::row::{AttachmentRow, DefinitionRow, TaskRow};
use crate::security_groups::Rules;
use crate::tables::State;

/// Bits of the range that is told of an address whose subnet isn't known any more.
const OLD_SUBNET_PREFIX: u8 = 24;

/// All that an instance should know: every task of it that isn't STOPPED, and each definition once.
///
/// `None` where the instance, its cluster or its scope isn't there. The sequence is the log index at which the
/// instance's set of tasks last changed, so that any leader goes on counting where the last one was.
#[must_use]
pub fn manifest(state: &State, instance: InstanceKey) -> Option<agent::Manifest> {
    let row = state.instance(instance)?;
    let tasks: Vec<&Arc<TaskRow>> = state.live_tasks_on(instance).collect();
    Some(agent::Manifest {
        sequence: row.changed_at,
        tasks: tasks.iter().filter_map(|row| assigned_task(state, row)).collect(),
        task_definitions: definitions(state, tasks.iter().map(|row| &row.definition)),
        more: false,
    })
}

/// One task with all that its agent needs, but for the task definition.
#[must_use]
pub fn assigned_task(state: &State, row: &TaskRow) -> Option<agent::AssignedTask> {
    let (scope, name) = home(state, row.key.cluster)?;
    row.instance.is_some().then(|| assigned(state, Arns::new(scope, name), row))
}

/// The task definitions of these keys, each once, as an agent gets them.
#[must_use]
pub fn definitions<'a>(state: &State, keys: impl IntoIterator<Item = &'a DefinitionKey>) -> Vec<ecs::TaskDefinition> {
    let once: BTreeMap<&DefinitionKey, ()> = keys.into_iter().map(|key| (key, ())).collect();
    once.into_keys()
        .filter_map(|key| Some(definition::render(state.scope(key.scope)?, state.definition(key)?)))
        .collect()
}

/// The bytes that the digest of an instance's manifest is taken over: its tasks by ARN, each as ARN, NUL,
/// desiredStatus, NUL. The digest is CRC-32C over them.
#[must_use]
pub fn digest_input(state: &State, instance: InstanceKey) -> Option<Vec<u8>> {
    state.instance(instance)?;
    let mut tasks = BTreeMap::new();
    for row in state.live_tasks_on(instance) {
        let (scope, name) = home(state, row.key.cluster)?;
        tasks.insert(Arns::new(scope, name).task(row.key), row.desired_status);
    }
    let mut bytes = Vec::new();
    for (arn, desired) in &tasks {
        for part in [arn.as_str(), desired.as_str()] {
            bytes.extend_from_slice(part.as_bytes());
            bytes.push(0);
        }
    }
    Some(bytes)
}

/// CRC-32C of an instance's manifest, as four bytes, big endian: what `Hello.manifest_digest` is compared with.
#[must_use]
pub fn manifest_digest(state: &State, instance: InstanceKey) -> Option<[u8; 4]> {
    digest_input(state, instance).map(|bytes| crc32c::crc32c(&bytes).to_be_bytes())
}

fn home(state: &State, cluster: ClusterId) -> Option<(&Arc<Scope>, &Arc<str>)> {
    let cluster = state.cluster(cluster)?;
    Some((state.scope(cluster.scope)?, &cluster.name))
}

fn assigned(state: &State, arns: Arns<'_>, row: &TaskRow) -> agent::AssignedTask {
    let definition = state.definition(&row.definition);
    let containers = definition.iter().flat_map(|row| row.document.container_definitions.iter()).enumerate();
    let container_arns = containers.filter_map(|(at, container)| {
        let name = container.name.clone()?;
        Some((name, arns.container(row.key, u32::try_from(at).unwrap_or(u32::MAX))))
    });
    agent::AssignedTask {
        task_arn: arns.task(row.key),
        task_definition_arn: arns.definition(&row.definition),
        desired_status: row.desired_status.to_string(),
        cluster: arns.cluster_name().to_owned(),
        group: row.group.to_string(),
        started_by: row.started_by.as_deref().unwrap_or_default().to_owned(),
        launch_type: row.launch.launch_type.into(),
        overrides: row.launch.overrides.clone(),
        network_configuration: network(state, row),
        tags: task::tags(row, arns.cluster_name()),
        availability_zone: row.availability_zone.as_deref().unwrap_or_default().to_owned(),
        container_arns: container_arns.collect(),
        enable_execute_command: row.launch.enable_execute_command,
        created_at: Some(time::timestamp(row.times.created_at)),
        image_digests: image_digests(state, row),
        attachments: row.attachments.iter().map(task::whole_attachment).collect(),
        lacking_log_group: lacking_log_group(state, row),
        subnet_cidr: subnet_cidr(state, row).map(|cidr| cidr.to_string()).unwrap_or_default(),
        ingress: filter(state, row),
        vpc_id: vpc(state, row),
        gpus: gpus(row, definition.map(|row| &**row)),
        blocks_on_logs: blocks_on_logs(state, row),
        targets: balancing::targets(state, row),
        registry_drain_s: state.registry_drain_s(row, state.schema()),
        service_connect: state.service_connect_of(row),
        ebs_volume: row.ebs_volume_for_agent(),
        is_unreserved: row.is_unreserved,
        // The leader fills these in, because the models of AWS are in a crate above this one.
        start_failure: String::new(),
        has_fargate_restrictions: false,
        local_overrides: BTreeMap::new(),
        withholds_registry_logins: false,
        holds_aws_calls: false,
        root_certificate: String::new(),
        access_point_roots: access_points(state, row).map(|(volume, (root, _))| (volume, root)).collect(),
        access_point_creations: access_points(state, row)
            .filter_map(|(volume, (_, how))| Some((volume, how?)))
            .collect(),
    }
}

/// Each volume that has an access point, with the access point's root directory.
fn access_points(
    state: &State,
    row: &TaskRow,
) -> impl Iterator<Item = (String, (String, Option<drydock_proto::agent::RootCreation>))> {
    let volumes = state.definition(&row.definition).into_iter().flat_map(|row| &row.document.volumes);
    let root = move |volume: &ecs::Volume| {
        let id = volume.efs_volume_configuration.as_ref()?.authorization_config.as_ref()?.access_point_id.as_ref()?;
        let scope = state.scope(row.definition.scope)?;
        Some((volume.name().to_owned(), state.ask(|service| service.root_of_access_point(state, scope, id))?))
    };
    volumes.filter_map(root)
}

/// Whether the account wants its containers to wait for their log drivers.
fn blocks_on_logs(state: &State, row: &TaskRow) -> bool {
    let scope = state.scope(row.definition.scope);
    let name = ecs::SettingName::DefaultLogDriverMode;
    scope.is_some_and(|scope| Query::new(state, scope).account_setting(&root(scope), name).value() == "blocking")
}

/// The GPUs of each container that has some.
fn gpus(row: &TaskRow, definition: Option<&DefinitionRow>) -> BTreeMap<String, agent::GpuIds> {
    let containers = definition.into_iter().flat_map(|row| &row.document.container_definitions);
    let all = containers.zip(task::gpus(row, definition)).filter(|(_, ids)| !ids.is_empty());
    all.map(|(container, ids)| (container.name().to_owned(), agent::GpuIds { ids })).collect()
}

/// The network of a task: of the subnets that it may be in, its agent is told the one that it is in. The default VPC's own group has one
/// name there, whichever a client used; that of another VPC is told by its id.
fn network(state: &State, row: &TaskRow) -> Option<ecs::NetworkConfiguration> {
    let mut network = row.launch.network_configuration.clone();
    let subnet = row.attachments.iter().find_map(AttachmentRow::subnet);
    if let (Some(subnet), Some(vpc)) = (subnet, network.as_mut().and_then(|all| all.awsvpc_configuration.as_mut())) {
        vpc.subnets = vec![subnet.to_owned()];
    }
    if let Some(vpc) = network.as_mut().and_then(|all| all.awsvpc_configuration.as_mut()) {
        let own = state.group_names_of(row);
        vpc.security_groups = if own == [DEFAULT_GROUP] && vpc.security_groups.is_empty() { Vec::new() } else { own };
    }
    network
}

/// The VPC that a task's address is of.
fn vpc(state: &State, row: &TaskRow) -> String {
    let subnet = row.attachments.iter().find_map(AttachmentRow::subnet).filter(|_| row.private_ipv4.is_some());
    subnet.map(|subnet| state.vpc_of(subnet)).unwrap_or_default()
}

/// The containers that can't start for want of their log group.
fn lacking_log_group(state: &State, row: &TaskRow) -> Vec<String> {
    let account = state.scope(row.definition.scope).map(|scope| scope.account.as_str()).unwrap_or_default();
    let definition = state.definition(&row.definition);
    let containers = definition.iter().flat_map(|row| row.document.container_definitions.iter());
    let lacking = containers.filter(|container| state.lacks_log_group(account, container));
    lacking.map(|container| container.name().to_owned()).collect()
}

/// The range that a task's address is from. Its subnet may have been described anew since.
fn subnet_cidr(state: &State, row: &TaskRow) -> Option<Cidr> {
    let address = row.private_ipv4?;
    let subnet = row.attachments.iter().find_map(AttachmentRow::subnet)?;
    let range = state.subnet_range(state.cluster(row.key.cluster)?.scope, &Arc::from(subnet));
    Some(range.filter(|range| range.contains(address)).unwrap_or_else(|| Cidr::around(address, OLD_SUBNET_PREFIX)))
}

/// What passes a task's network interface. `None`: everything.
fn filter(state: &State, row: &TaskRow) -> Option<agent::Ingress> {
    let groups = rules_of(state, row);
    let (ingress, reachable) = (groups.as_deref().map(|groups| ingress(state, row, groups)), reachable(state, row));
    if ingress.is_none() && reachable.is_none() {
        return None;
    }
    let everything = || {
        let all = agent::IngressRule {
            ip_protocol: "-1".to_owned(),
            cidr_ipv4: "0.0.0.0/0".to_owned(),
            ..Default::default()
        };
        vec![all]
    };
    Some(agent::Ingress {
        rules: ingress.unwrap_or_else(everything),
        reachable: reachable.unwrap_or_default(),
        egress: groups.and_then(|groups| egress(&groups)),
    })
}

/// The ranges that a task has routes to, its VPC first. `None`: all.
fn reachable(state: &State, row: &TaskRow) -> Option<Vec<String>> {
    let ways = state.ways_out().get(row.attachments.iter().find_map(AttachmentRow::subnet)?)?;
    let asked = row.launch.network_configuration.as_ref().and_then(|network| network.awsvpc_configuration.as_ref());
    let is_public = asked.is_some_and(|vpc| vpc.assign_public_ip() == ecs::AssignPublicIp::Enabled);
    let outside = ways.by_nat.iter().chain(ways.by_gateway.iter().filter(|_| is_public));
    let all: Vec<Cidr> = std::iter::once(Cidr::around(row.private_ipv4?, 32).vpc()).chain(outside.copied()).collect();
    let is_everything = |range: &Cidr| range.first() == Ipv4Addr::UNSPECIFIED && range.last() == Ipv4Addr::BROADCAST;
    (!all.iter().any(is_everything)).then(|| all.iter().map(ToString::to_string).collect())
}

/// The rules of each of a task's security groups. `None` allows everything: the rules of a group aren't known.
fn rules_of<'a>(state: &'a State, row: &TaskRow) -> Option<Vec<&'a Rules>> {
    let known = state.security_groups();
    if row.private_ipv4.is_none() || known.is_empty() {
        return None;
    }
    row.launch.network_configuration.as_ref()?.awsvpc_configuration.as_ref()?;
    state.group_names_of(row).iter().map(|group| known.get(group)).collect()
}

fn ingress(state: &State, row: &TaskRow, groups: &[&Rules]) -> Vec<agent::IngressRule> {
    let unique: BTreeSet<&Ingress> = groups.iter().flat_map(|group| &group.ingress).collect();
    let mut from_balancers = by_balancers(state, row, &unique);
    from_balancers.extend(balancing::frontends::ingress_of_engine(row));
    unique.into_iter().chain(&from_balancers).map(rule).collect()
}

/// The outgoing traffic that groups allow together. `None` means everything.
#[must_use]
pub fn egress(groups: &[&Rules]) -> Option<agent::Egress> {
    let all: Vec<&Vec<Ingress>> = groups.iter().map(|group| group.egress.as_ref()).collect::<Option<_>>()?;
    let unique: BTreeSet<&Ingress> = all.into_iter().flatten().collect();
    Some(agent::Egress { rules: unique.into_iter().map(rule).collect() })
}

/// What rules for a security group mean for load balancers that are in it: their requests come from the machine, whose address is the
/// first of the VPC.
fn by_balancers(state: &State, row: &TaskRow, rules: &BTreeSet<&Ingress>) -> Vec<Ingress> {
    let scope = state.cluster(row.key.cluster).and_then(|cluster| state.scope(cluster.scope));
    let Some((address, scope)) = row.private_ipv4.zip(scope) else { return Vec::new() };
    let [a, b, ..] = address.octets();
    let machine = Cidr::around(Ipv4Addr::new(a, b, 0, 1), 32);
    let has_balancer = |id: &str| {
        !state.documents_by::<LoadBalancer>(scope, id).is_empty() || balancing::gateways::has_link_in(state, scope, id)
    };
    let is_for_one = |rule: &&&Ingress| match &rule.source {
        Source::Group(group) => {
            has_balancer(group) || (**group == *DEFAULT_GROUP && has_balancer(&state.default_group()))
        }
        Source::Range(_) => false,
    };
    rules.iter().filter(is_for_one).map(|rule| Ingress { source: Source::Range(machine), ..(**rule).clone() }).collect()
}

/// A rule as agents and resolvers get it.
#[must_use]
pub fn rule(rule: &Ingress) -> agent::IngressRule {
    let (range, group) = match &rule.source {
        Source::Range(range) => (range.to_string(), String::new()),
        Source::Group(group) => (String::new(), group.to_string()),
    };
    agent::IngressRule {
        ip_protocol: rule.protocol.as_str().to_owned(),
        from_port: rule.ports.0.into(),
        to_port: rule.ports.1.into(),
        cidr_ipv4: range,
        referenced_group_id: group,
    }
}

/// What the images of a service's task must be: the digests that the deployment's first task found.
fn image_digests(state: &State, row: &TaskRow) -> BTreeMap<String, String> {
    let revision = row.service.and_then(|owner| state.revision(owner.service.revision(owner.revision)));
    revision.map(|row| (*row.image_digests).clone()).unwrap_or_default()
}
