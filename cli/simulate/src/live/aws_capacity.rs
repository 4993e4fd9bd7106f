//! The container instances and Auto Scaling capacity providers of a cluster on AWS. A rehearsal has no Auto Scaling groups, so an attribute
//! keeps each service on its providers' instances, and spare instances stand in for managed scaling.

use std::collections::BTreeSet;

use drydock_proto::ecs::{
    Attribute, ContainerInstance, LaunchType, ManagedScalingStatus, PlacementConstraint, PlacementConstraintType,
};
use drydock_rehearsal::scenario::{InstanceGroup, Serves};
use drydock_rehearsal::units::Dollars;
use drydock_stand_ins::adapt::is_on_fargate;
use serde::Deserialize;
use serde_json::json;

use super::{Live, ZONE};
use crate::aws::Aws;
use crate::origin::Call;

/// The attribute that names an instance's capacity provider.
const PROVIDER: &str = "capacity-provider";
/// Up to its maximum size, a group may double, which suffices for any deployment. A smaller group may grow by this many instances.
const SMALL_GROUP_SPARES: u32 = 10;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AutoScalingGroup {
    auto_scaling_group_name: String,
    max_size: u32,
    #[serde(default)]
    availability_zones: Vec<String>,
}

pub(super) fn add_attributes(instance: &mut ContainerInstance) {
    let attribute = |name: &str, value: &str| Attribute {
        name: Some(name.to_owned()),
        value: Some(value.to_owned()),
        ..Default::default()
    };
    // Instances of ECS Anywhere have no zone.
    if instance.attributes.iter().all(|attribute| attribute.name() != ZONE) {
        instance.attributes.push(attribute(ZONE, "external"));
    }
    if let Some(provider) = &instance.capacity_provider_name {
        instance.attributes.push(attribute(PROVIDER, provider));
    }
}

impl Live {
    /// Puts each service on the instances that it may use on AWS, and leaves out the services that have none.
    pub(super) fn assign_instances(&mut self) {
        for group in &mut self.instances {
            group.serves = Some(Serves::Ec2);
        }
        for request in self.services.iter_mut().filter(|request| !is_on_fargate(request)) {
            let providers: Vec<String> =
                request.capacity_provider_strategy.iter().map(|item| item.capacity_provider().to_owned()).collect();
            if self.managed.providers.iter().any(|managed| providers.contains(&managed.name)) {
                continue;
            }
            let is_usable = |group: &InstanceGroup| {
                providers.is_empty() || group.attributes.get(PROVIDER).is_some_and(|name| providers.contains(name))
            };
            if !self.instances.iter().any(is_usable) {
                let reason = "it has no ACTIVE container instances whose agents are connected";
                self.left_out.insert(request.service_name().to_owned(), reason.to_owned());
            } else if !providers.is_empty() {
                request.capacity_provider_strategy.clear();
                request.launch_type = Some(LaunchType::Ec2.into());
                request.placement_constraints.push(PlacementConstraint {
                    r#type: Some(PlacementConstraintType::MemberOf.into()),
                    expression: Some(format!("attribute:{PROVIDER} in [{}]", providers.join(", "))),
                });
            }
        }
    }

    /// Without spare instances, a deployment to a tightly packed group would seem to be stuck.
    pub(super) async fn add_spare_instances(&mut self, aws: &Aws) {
        let mut scaled = Vec::new();
        for (provider, configuration) in &self.managed.auto_scaling {
            if configuration
                .managed_scaling
                .as_ref()
                .is_some_and(|scaling| scaling.status() == ManagedScalingStatus::Enabled)
            {
                let arn = configuration.auto_scaling_group_arn();
                scaled.push((provider, arn.split_once(":autoScalingGroupName/").map_or(arn, |(_, name)| name)));
            }
        }
        if scaled.is_empty() {
            return;
        }
        let request = json!({ "AutoScalingGroupNames": Vec::from_iter(scaled.iter().map(|(_, name)| name)) });
        let listed = aws.list(Call::AUTO_SCALING_GROUPS, None, &request, "AutoScalingGroups").await;
        let listed = aws.optional("the maximum sizes of Auto Scaling groups", listed);
        let groups: Vec<_> =
            listed.iter().flatten().filter_map(|group| AutoScalingGroup::deserialize(group).ok()).collect();
        for (provider, name) in scaled {
            let group = groups.iter().find(|group| group.auto_scaling_group_name == name);
            let spares = spares(provider, &self.instances, group);
            let count: u32 = spares.iter().filter_map(|spare| spare.count).sum();
            if count > 0 {
                let reason = format!("spare instances ({count}) are assumed to be running already");
                aws.skip(&format!("the time that {provider} takes to scale out"), &reason);
            }
            self.instances.extend(spares);
        }
    }
}

/// Copies of the provider's smallest instance, spread over the group's zones.
fn spares(provider: &String, fleet: &[InstanceGroup], group: Option<&AutoScalingGroup>) -> Vec<InstanceGroup> {
    let members = || fleet.iter().filter(|instances| instances.attributes.get(PROVIDER) == Some(provider));
    let Some(template) = members().min_by_key(|instances| instances.memory_mib) else { return Vec::new() };
    let size: u32 = members().filter_map(|instances| instances.count).sum();
    let headroom = group.map_or(u32::MAX, |group| group.max_size.saturating_sub(size));
    let mut zones: BTreeSet<&String> = members().map(|instances| &instances.zone).collect();
    zones.extend(group.into_iter().flat_map(|group| &group.availability_zones));
    let mut spares: Vec<InstanceGroup> = Vec::new();
    for (_, zone) in (0..headroom.min(size.max(SMALL_GROUP_SPARES))).zip(zones.iter().copied().cycle()) {
        match spares.iter_mut().find(|spare| spare.zone == *zone) {
            Some(spare) => spare.count = spare.count.map(|count| count + 1),
            None => spares.push(InstanceGroup {
                name: Some(format!("{provider}-spare-{zone}")),
                zone: zone.clone(),
                count: Some(1),
                price_an_hour: Some(Dollars::default()),
                ..template.clone()
            }),
        }
    }
    spares
}
