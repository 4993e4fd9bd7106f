//! Adapts the services and task definitions of a rehearsal to its simulated cluster, and provides Fargate's capacity. Each change
//! becomes a note in the timeline. Pure.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::capacity::is_fargate;
use drydock_proto::ecs::CpuArchitecture;
use drydock_rehearsal::scenario::{InstanceGroup, Scenario, Serves};
use drydock_rehearsal::{ARCHITECTURE, ARM64, Materials, complete_providers, request_of, scope};
use drydock_stand_ins::adapt::{Resource, adapt_definition, adapt_service, is_on_fargate};

use super::connectors;
use super::live::{Live, drop_hardware_needs};

/// CPU units of an assumed Fargate host: 4,096 vCPUs, a little more than AWS's default quota for a whole region.
const HOST_CPU: u32 = 4_096 * 1_024;
/// Its memory in MiB: 8 GiB for each vCPU, the most that a Fargate task can have.
const HOST_MEMORY_MIB: u32 = HOST_CPU * 8;

pub(super) fn adapt(scenario: &mut Scenario, materials: &mut Materials, live: Option<&Live>) {
    // A live cluster would lack a missing architecture too.
    let has_real_instances = live.is_some_and(|live| !live.named.is_empty());
    let is_on_aws = live.is_some_and(|live| live.is_on_aws);
    if is_on_aws {
        drop_hardware_needs(scenario, materials);
    }
    connectors::replace(scenario, materials);
    services(scenario, materials);
    complete_providers(scenario, materials);
    let uses_fargate = scenario.services.iter().any(|service| is_on_fargate(&request_of(service, materials)));
    // On AWS, Fargate has room beside a cluster's own instances.
    let lacks_hosts = scenario.instances.iter().all(|group| is_on_aws && group.serves == Some(Serves::Ec2));
    if uses_fargate && lacks_hosts {
        assume_hosts(scenario, materials);
    }
    let has = |architecture: CpuArchitecture| {
        let is_arm = |group: &InstanceGroup| group.attributes.get(ARCHITECTURE).is_some_and(|name| name == ARM64);
        scenario.instances.iter().any(|group| is_arm(group) == (architecture == CpuArchitecture::Arm64))
    };
    // Simulated containers read no secrets or files and write no logs, so these need no replacement.
    let mut exists = |resource| match resource {
        Resource::Architecture(architecture) => {
            !uses_fargate || has_real_instances || !scenario.managed_instances.is_empty() || has(architecture)
        }
        _ => true,
    };
    for (name, definition) in &mut materials.definitions {
        let changes = adapt_definition(definition, &[], &mut exists);
        materials.notes.extend(changes.iter().map(|change| format!("{name}: {}", change.text)));
    }
}

fn services(scenario: &mut Scenario, materials: &mut Materials) {
    let alarms: Vec<_> = scenario
        .services
        .iter()
        .flat_map(|service| &service.alarms)
        .filter_map(|alarm| alarm.get("AlarmName").cloned())
        .collect();
    let providers = &mut scenario.capacity_providers;
    let mut exists = |resource| match resource {
        // The rehearsal creates target groups of its own, and lets Lambda hooks succeed.
        Resource::TargetGroup(_) | Resource::Function(_) => true,
        Resource::Alarm(name) => alarms.contains(&name.into()),
        Resource::CapacityProvider(name) if is_fargate(&name) => {
            if !providers.contains(&name) {
                providers.push(name);
            }
            true
        }
        Resource::CapacityProvider(name) => scenario.managed_instances.iter().any(|provider| provider.name == name),
        _ => false,
    };
    for service in &mut scenario.services {
        let of_file = service.file.as_ref().and_then(|file| materials.services.get_mut(file));
        let Some(request) = service.request.as_mut().or(of_file) else { continue };
        let changes = adapt_service(request, &mut exists);
        let name = service.name.as_deref().unwrap_or(request.service_name());
        materials.notes.extend(changes.iter().map(|change| format!("service {name}: {}", change.text)));
    }
}

/// No request lists Fargate's hosts, and its users don't think of any. Each zone of the services' subnets gets ample room, for
/// each architecture that a task definition may need.
fn assume_hosts(scenario: &mut Scenario, materials: &mut Materials) {
    let mut zones: BTreeSet<String> = materials.subnets.values().chain(scenario.subnets.values()).cloned().collect();
    if zones.is_empty() {
        zones.extend(['a', 'b', 'c'].map(|letter| format!("{}{letter}", scope().region)));
    }
    let mut platforms = materials.definitions.values().filter_map(|definition| definition.runtime_platform);
    let needs_arm = platforms.any(|platform| platform.cpu_architecture() == CpuArchitecture::Arm64);
    let host = |name: String, zone: &String, attributes| InstanceGroup {
        name: Some(name),
        zone: zone.clone(),
        instance_type: None,
        count: None,
        cpu: Some(HOST_CPU),
        memory_mib: Some(HOST_MEMORY_MIB),
        price_an_hour: None,
        spot: false,
        attributes,
        serves: Some(Serves::Fargate),
    };
    for zone in &zones {
        scenario.instances.push(host(format!("fargate-{zone}"), zone, BTreeMap::new()));
        if needs_arm {
            let attributes = BTreeMap::from([(ARCHITECTURE.to_owned(), ARM64.to_owned())]);
            scenario.instances.push(host(format!("fargate-{ARM64}-{zone}"), zone, attributes));
        }
    }
    let zones = Vec::from_iter(zones).join(", ");
    materials.notes.push(format!("Fargate is assumed to have room for all tasks in {zones}"));
}
