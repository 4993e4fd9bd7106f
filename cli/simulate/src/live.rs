//! The beginning of a rehearsal from a live cluster: its ACTIVE instances whose agents are connected, its services, what these
//! run, and where their subnets lie, as Drydock or AWS describes them. Changes nothing.

mod aws_capacity;
mod aws_services;
mod trial;

use std::collections::{BTreeMap, BTreeSet};

use drydock_client::failure::Failure;
use drydock_client::load::Shape;
use drydock_client::load::request::{SERVICE, TASK_DEFINITION, from_text};
use drydock_client::output::{Format, document};
use drydock_model::capacity::is_fargate;
use drydock_proto::ecs::{
    ContainerInstance, CreateServiceRequest, DescribeTaskDefinitionRequest, LoadBalancer,
    RegisterTaskDefinitionRequest, SchedulingStrategy, Service,
};
use drydock_proto::elasticloadbalancingv2::{
    DescribeTargetGroupAttributesInput, DescribeTargetGroupsInput, ProtocolEnum,
};
use drydock_rehearsal::scenario::{self, Begin, InstanceGroup, Scenario, Serves, TargetGroup};
use drydock_rehearsal::{ARCHITECTURE, ARM64, DEREGISTRATION_DELAY, Materials};
use drydock_stand_ins::adapt::is_on_fargate;
use futures_util::future::{try_join3, try_join4};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::managed::Managed;
use super::origin::{Origin, in_parallel};
use super::policies::Policies;

pub(super) use aws_services::drop_hardware_needs;

/// The attribute that names an instance's zone.
const ZONE: &str = "ecs.availability-zone";
/// ELB's limit on the ARNs of one DescribeTargetGroups.
const TARGET_GROUPS_A_CALL: usize = 20;

/// What the command line wants rehearsed.
#[derive(Debug, Default)]
pub(super) struct Subjects {
    /// The services that it names.
    pub(super) services: Vec<String>,
    /// Whether an outage or a scenario file may concern the other services too.
    pub(super) whole_cluster: bool,
}

/// What a cluster holds.
#[derive(Debug, Default)]
pub(super) struct Live {
    /// The instances as ECS describes them, by what the rehearsal calls them.
    pub(super) named: BTreeMap<String, ContainerInstance>,
    /// The services as ECS describes them.
    pub(super) described: Vec<Service>,
    instances: Vec<InstanceGroup>,
    services: Vec<CreateServiceRequest>,
    /// By ARN.
    definitions: BTreeMap<String, RegisterTaskDefinitionRequest>,
    capacity_providers: Vec<String>,
    /// Zones of the subnets that the services name.
    subnets: BTreeMap<String, String>,
    /// What the target groups of the services have of their own, by ARN.
    target_groups: BTreeMap<String, TargetGroup>,
    policies: Policies,
    managed: Managed,
    pub(super) is_on_aws: bool,
    subjects: Subjects,
    /// Why each of these services on AWS can't be copied.
    left_out: BTreeMap<String, String>,
    notes: Vec<String>,
}

/// Reads the cluster of the command.
///
/// # Errors
/// Those of the calls.
pub(super) async fn read(origin: Origin<'_>, subjects: Subjects) -> Result<Live, Failure> {
    let cluster = origin.cluster().await?;
    let lists = try_join3(Managed::read(origin, cluster.as_ref()), origin.active_instances(), origin.services());
    let (managed, mut instances, mut services) = Box::pin(lists).await?;
    let mut live = Live { managed, subjects, is_on_aws: matches!(origin, Origin::Aws(_)), ..Live::default() };
    let providers = cluster.into_iter().flat_map(|cluster| cluster.capacity_providers);
    live.capacity_providers = providers.filter(|name| is_fargate(name)).collect();
    if live.is_on_aws {
        instances.iter_mut().for_each(aws_capacity::add_attributes);
        services.iter_mut().for_each(aws_services::take_task_set);
    }
    // What ECS has given up for now isn't there, whatever its status says.
    let connected = instances.iter().filter(|instance| instance.agent_connected());
    // The rehearsal's providers launch instances of their own.
    (live.instances, live.named) = groups(connected.filter(|instance| !live.managed.owns(instance)));
    // One with an EXTERNAL controller has no task definition: its task sets are somebody else's to make.
    services.retain(|service| service.status() == "ACTIVE" && service.task_definition.is_some());
    live.services = services.iter().map(creation_request).collect::<Result<_, _>>()?;
    live.services.sort_by(|a, b| a.service_name.cmp(&b.service_name));
    live.described = services;
    if let Origin::Aws(aws) = origin {
        live.drop_unrelated_services();
        live.replace_aws_features(aws);
        live.assign_instances();
        live.add_spare_instances(aws).await;
    }
    Box::pin(read_details(origin, &mut live)).await?;
    if let Origin::Aws(aws) = origin {
        live.assume_zones(aws);
    }
    Ok(live)
}

fn creation_request(service: &Service) -> Result<CreateServiceRequest, Failure> {
    let mut request: CreateServiceRequest = again(service.service_name(), service, SERVICE)?;
    request.cluster = None;
    if service.scheduling_strategy() == SchedulingStrategy::Daemon {
        // It follows from the instances.
        request.desired_count = None;
    }
    if let Some(primary) = service.deployments.iter().find(|deployment| deployment.status() == "PRIMARY") {
        request.volume_configurations.clone_from(&primary.volume_configurations);
    }
    Ok(request)
}

/// Reads what the services refer to.
async fn read_details(origin: Origin<'_>, live: &mut Live) -> Result<(), Failure> {
    let arns: BTreeSet<&str> = live.services.iter().map(CreateServiceRequest::task_definition).collect();
    let definitions = in_parallel(arns.into_iter().map(|arn| async move { Ok((arn, definition(origin, arn).await)) }));
    let groups = target_groups(origin, &live.services);
    let policies = Policies::read(origin, &live.services);
    let (definitions, groups, policies, zones) =
        try_join4(definitions, groups, policies, subnets(origin, live)).await?;
    for (arn, definition) in definitions {
        if let Err(Failure::AwsRefused { message, .. }) = &definition {
            let users = live.services.iter().filter(|service| service.task_definition() == arn);
            live.left_out.extend(users.map(|service| (service.service_name().to_owned(), message.clone())));
        } else {
            live.definitions.insert(arn.to_owned(), definition?);
        }
    }
    live.target_groups = groups;
    live.policies = policies;
    live.subnets = zones;
    Ok(())
}

/// A registered task definition, as the request that would lead to it.
///
/// # Errors
/// Those of the call.
pub(super) async fn definition(origin: Origin<'_>, name: &str) -> Result<RegisterTaskDefinitionRequest, Failure> {
    let request = DescribeTaskDefinitionRequest { task_definition: Some(name.to_owned()), ..Default::default() };
    let definition = origin.ask(request).await?.task_definition;
    let definition = definition.ok_or_else(|| Failure::Other(format!("the description of {name} is empty")))?;
    again(name, &definition, TASK_DEFINITION)
}

/// How the targets of the services are checked, and how long they drain.
async fn target_groups(
    origin: Origin<'_>,
    services: &[CreateServiceRequest],
) -> Result<BTreeMap<String, TargetGroup>, Failure> {
    let balancers = services.iter().flat_map(|service| &service.load_balancers);
    let alternate =
        |balancer: &LoadBalancer| balancer.advanced_configuration.as_ref()?.alternate_target_group_arn.clone();
    let arns: BTreeSet<String> =
        balancers.flat_map(|balancer| [balancer.target_group_arn.clone(), alternate(balancer)]).flatten().collect();
    let calls = arns.into_iter().map(|arn| async move {
        let response = origin.ask(DescribeTargetGroupAttributesInput { target_group_arn: Some(arn.clone()) }).await;
        // A deleted group would make a whole batch of descriptions fail.
        let exists = !response.as_ref().is_err_and(|failure| failure.is_exception("TargetGroupNotFound"));
        let response = origin.optional("deregistration delays, for which the default is assumed", response)?;
        let mut attributes = response.into_iter().flat_map(|response| response.attributes);
        let delay = attributes.find(|attribute| attribute.key() == DEREGISTRATION_DELAY);
        let deregistration_delay_seconds = delay.and_then(|delay| delay.value().parse().ok());
        Ok(exists.then(|| (arn, TargetGroup { deregistration_delay_seconds, ..TargetGroup::default() })))
    });
    let mut copies: BTreeMap<String, TargetGroup> = in_parallel(calls).await?.into_iter().flatten().collect();
    let arns: Vec<String> = copies.keys().cloned().collect();
    let calls = arns.chunks(TARGET_GROUPS_A_CALL).map(|arns| async move {
        let request = DescribeTargetGroupsInput { target_group_arns: arns.to_vec(), ..Default::default() };
        origin.optional("target groups' health checks, for which the defaults are assumed", origin.ask(request).await)
    });
    for group in in_parallel(calls).await?.into_iter().flatten().flat_map(|response| response.target_groups) {
        let Some(copy) = copies.get_mut(group.target_group_arn()) else { continue };
        copy.network = !matches!(group.protocol(), ProtocolEnum::Http | ProtocolEnum::Https);
        copy.interval_seconds = group.health_check_interval_seconds;
        copy.timeout_seconds = group.health_check_timeout_seconds;
        copy.healthy_threshold = group.healthy_threshold_count;
        copy.unhealthy_threshold = group.unhealthy_threshold_count;
    }
    Ok(copies)
}

/// Where the subnets lie that services and providers name, as far as that is known.
async fn subnets(origin: Origin<'_>, live: &Live) -> Result<BTreeMap<String, String>, Failure> {
    let networks = live.services.iter().filter_map(|service| service.network_configuration.as_ref());
    let networks = networks.filter_map(|network| network.awsvpc_configuration.as_ref());
    let mut named: BTreeSet<&String> = networks.flat_map(|network| &network.subnets).collect();
    for provider in &live.managed.providers {
        named.extend(provider.subnets());
    }
    origin.zones(&named).await
}

/// An answer as the request that would lead to it.
pub(super) fn again<T: DeserializeOwned>(name: &str, answer: &impl Serialize, shape: Shape) -> Result<T, Failure> {
    let text = document(answer, Format::Json)?;
    Ok(from_text(&format!("{name}.json"), &text, shape)?.request)
}

/// How much of a resource an instance has.
pub(super) fn resource(instance: &ContainerInstance, name: &str) -> u32 {
    let found = instance.registered_resources.iter().find(|resource| resource.name.as_deref() == Some(name));
    found.and_then(|resource| u32::try_from(resource.integer_value?).ok()).unwrap_or_default()
}

/// Instances that are alike, in the order of their zones; and each by the name that it gets in a rehearsal.
fn groups<'a>(
    instances: impl Iterator<Item = &'a ContainerInstance>,
) -> (Vec<InstanceGroup>, BTreeMap<String, ContainerInstance>) {
    let mut alike: BTreeMap<_, Vec<&ContainerInstance>> = BTreeMap::new();
    for instance in instances {
        let attribute = |name: &str| {
            let found = instance.attributes.iter().find(|attribute| attribute.name.as_deref() == Some(name));
            found.and_then(|attribute| attribute.value.clone())
        };
        let zone = attribute(ZONE).unwrap_or_default();
        // Those that begin so are the agent's own, and every pretended agent has them.
        let is_agents = |name: &str| name.starts_with("ecs.") || name.starts_with("com.amazonaws.ecs.capability.");
        let is_arm = |name: &str, value: &str| (name, value) == (ARCHITECTURE, ARM64);
        let own = instance.attributes.iter().filter(|one| !is_agents(one.name()) || is_arm(one.name(), one.value()));
        let own: BTreeMap<String, String> =
            own.map(|attribute| (attribute.name().to_owned(), attribute.value().to_owned())).collect();
        let key = (zone, attribute("ecs.instance-type"), resource(instance, "CPU"), resource(instance, "MEMORY"), own);
        alike.entry(key).or_default().push(instance);
    }
    let (mut named, mut in_zone) = (BTreeMap::new(), BTreeMap::<&String, u32>::new());
    for (zone, instance) in alike.iter().flat_map(|(key, all)| all.iter().map(move |one| (&key.0, *one))) {
        let number = in_zone.entry(zone).or_default();
        *number += 1;
        named.insert(format!("{zone}-{number}"), instance.clone());
    }
    let group = |((zone, instance_type, cpu, memory, attributes), all): (_, Vec<_>)| InstanceGroup {
        name: None,
        zone,
        instance_type,
        count: u32::try_from(all.len()).ok(),
        cpu: Some(cpu),
        memory_mib: Some(memory),
        price_an_hour: None,
        spot: false,
        attributes,
        serves: Some(Serves::Both),
    };
    (alike.into_iter().map(group).collect(), named)
}

impl Live {
    /// Takes the place of a scenario's fleet and services. Hosts of Fargate's stay beside it: no call tells of them.
    ///
    /// # Errors
    /// The scenario has others of its own, the cluster has no services, or none of them has anywhere to run.
    pub(super) fn put_into(&self, scenario: &mut Scenario, materials: &mut Materials) -> Result<(), String> {
        let hosts = std::mem::take(&mut scenario.instances);
        if hosts.iter().any(|group| group.serves != Some(Serves::Fargate)) || !scenario.services.is_empty() {
            let flag = if self.is_on_aws { "--from-aws" } else { "--from-cluster" };
            return Err(format!(
                "with {flag}, instances and services come from the cluster: remove them from the scenario, except for \
                 instances with `serves: FARGATE`"
            ));
        }
        let mut instances = self.instances.clone();
        if !hosts.is_empty() {
            // Who has hosts for Fargate has the others for EC2.
            instances.iter_mut().for_each(|group| group.serves = Some(Serves::Ec2));
        }
        instances.extend(hosts);
        self.managed.put_into(scenario, materials);
        let has_capacity = !instances.is_empty() || !scenario.managed_instances.is_empty();
        if self.services.is_empty() || !has_capacity && !self.services.iter().any(is_on_fargate) {
            let what = if self.services.is_empty() {
                "ACTIVE services with a task definition"
            } else {
                "ACTIVE container instances whose agents are connected"
            };
            return Err(format!("the cluster has no {what}: there is nothing to rehearse"));
        }
        // What isn't steady now need not get so.
        scenario.begin.get_or_insert(Begin::Settled);
        scenario.instances = instances;
        // Those of the scenario are there for its deployments.
        scenario.capacity_providers.retain(|name| !self.capacity_providers.contains(name));
        scenario.capacity_providers.extend(self.capacity_providers.clone());
        materials.subnets = self.subnets.clone();
        for (arn, group) in &self.target_groups {
            scenario.target_groups.entry(arn.clone()).or_insert(*group);
        }
        materials.definitions.extend(self.definitions.clone());
        for request in self.services.clone() {
            let name = request.service_name.clone().unwrap_or_default();
            let described = self.described.iter().find(|service| service.service_name() == name);
            // Without a load, the policies have nothing to follow, and a load with `most` sets the count itself.
            let has_load = scenario.load.iter().any(|load| load.service == name && load.most.is_none());
            let has_traffic = scenario.load.iter().any(|load| load.service == name);
            let scaling = described.and_then(|service| self.policies.scaling(service));
            if scaling.is_some() && !has_load {
                materials
                    .notes
                    .push(format!("the auto scaling of {name} is left out: it needs a `load` without `most`"));
            }
            scenario.services.push(scenario::Service {
                name: Some(name.clone()),
                task_definition: request.task_definition.clone().unwrap_or_default(),
                file: Some(name.clone()),
                request: None,
                desired_count: None,
                scaling: scaling.filter(|_| has_load),
                alarms: described.map(|service| self.policies.alarms(service, has_traffic)).unwrap_or_default(),
            });
            materials.services.insert(name, request);
        }
        materials.notes.extend(self.notes.clone());
        if self.is_on_aws { self.drop_refused(scenario, materials) } else { Ok(()) }
    }
}
