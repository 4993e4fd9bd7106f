//! What "roll back" means where nobody names a task definition: a return to an earlier service revision, with all of its settings.

use drydock_proto::ecs::{
    CapacityProviderStrategyItemList, LoadBalancerList, ServiceConnectConfiguration, ServiceRegistryList,
    ServiceRevision, ServiceVolumeConfigurationList, UpdateServiceRequest,
};

/// The revision to return to, of those that succeeded (the newest first). If the present revision is itself the last success, this is
/// the revision before its first success, so that rolling back twice leads further back and not to the revision that was just left.
#[must_use]
pub fn before<'a>(succeeded: &'a [ServiceRevision], present: &ServiceRevision) -> Option<&'a ServiceRevision> {
    let is_present = |revision: &ServiceRevision| {
        restore(present, revision) == UpdateServiceRequest::default() && express_path(present, revision).is_none()
    };
    let first = match succeeded.first() {
        Some(last) if is_present(last) => succeeded.iter().rposition(is_present)?,
        _ => 0,
    };
    succeeded[first..].iter().find(|revision| !is_present(revision))
}

/// The health check path to which an Express service must return, if the path differs. UpdateService can't change it.
#[must_use]
pub fn express_path(present: &ServiceRevision, to: &ServiceRevision) -> Option<String> {
    fn path(revision: &ServiceRevision) -> Option<&str> {
        let resources = revision.ecs_managed_resources.as_ref().filter(|_| revision.gateway_connectors.is_empty())?;
        resources.ingress_paths.first()?.target_groups.first()?.health_check_path.as_deref()
    }
    path(to).filter(|_| path(to) != path(present)).map(str::to_owned)
}

/// The update that takes a service from its present revision to another. It has only the fields that differ, and names no service.
#[must_use]
pub fn restore(present: &ServiceRevision, to: &ServiceRevision) -> UpdateServiceRequest {
    fn changed<T: Clone + PartialEq>(present: &T, to: &T) -> Option<T> {
        (present != to).then(|| to.clone())
    }
    let service_connect = |revision: &ServiceRevision| {
        let enabled = revision.service_connect_configuration.clone().filter(|configuration| configuration.enabled());
        enabled.unwrap_or(ServiceConnectConfiguration { enabled: Some(false), ..Default::default() })
    };
    // Target groups that take turns belong to the deployment strategy, which isn't part of a revision.
    let take_turns =
        present.load_balancers.iter().chain(&to.load_balancers).any(|one| one.advanced_configuration.is_some());
    let balancers = changed(&present.load_balancers, &to.load_balancers).filter(|_| !take_turns);
    let strategy = changed(&present.capacity_provider_strategy, &to.capacity_provider_strategy);
    let registries = changed(&present.service_registries, &to.service_registries);
    let volumes = changed(&present.volume_configurations, &to.volume_configurations);
    let connectors = changed(&present.gateway_connectors, &to.gateway_connectors);
    let removes_connectors = connectors.as_ref().is_some_and(Vec::is_empty);
    UpdateServiceRequest {
        task_definition: changed(&present.task_definition, &to.task_definition).flatten(),
        network_configuration: changed(&present.network_configuration, &to.network_configuration).flatten(),
        platform_version: changed(&present.platform_version, &to.platform_version).flatten(),
        load_balancers: balancers.map(|items| LoadBalancerList { items }),
        service_registries: registries.map(|items| ServiceRegistryList { items }),
        service_connect_configuration: changed(&service_connect(present), &service_connect(to)),
        volume_configurations: volumes.map(|items| ServiceVolumeConfigurationList { items }),
        gateway_connectors: connectors.unwrap_or_default(),
        given_empty: Vec::from_iter(removes_connectors.then(|| "gatewayConnectors[]".to_owned())),
        // ECS changes a strategy only together with a forced deployment.
        force_new_deployment: strategy.is_some().then_some(true),
        capacity_provider_strategy: strategy.map(|items| CapacityProviderStrategyItemList { items }),
        ..UpdateServiceRequest::default()
    }
}

#[cfg(test)]
mod tests {
    use drydock_proto::ecs::{AwsVpcConfiguration, NetworkConfiguration, ServiceRevision, UpdateServiceRequest};

    use super::{before, restore};

    /// `web:3`, or with a security group `web:3 sg-a`.
    fn revision(text: &str) -> ServiceRevision {
        let mut words = text.split(' ').map(str::to_owned);
        let task_definition = words.next();
        let network = AwsVpcConfiguration { security_groups: words.collect(), ..Default::default() };
        let network_configuration = Some(NetworkConfiguration { awsvpc_configuration: Some(network) });
        ServiceRevision { task_definition, network_configuration, ..Default::default() }
    }

    #[test]
    fn volumes_and_connectors_are_restored_and_removed() {
        let plain = revision("web:1");
        let mut equipped = plain.clone();
        equipped.volume_configurations.push(Default::default());
        equipped.gateway_connectors.push(Default::default());
        for (present, to, count) in [(&plain, &equipped, 1), (&equipped, &plain, 0)] {
            let request = restore(present, to);
            assert_eq!(request.volume_configurations.map(|list| list.items.len()), Some(count));
            assert_eq!(request.gateway_connectors.len(), count);
            assert_eq!(request.given_empty == ["gatewayConnectors[]"], count == 0);
        }
    }

    #[test]
    fn to_go_back_twice_leads_further_back() {
        let cases: [(&[&str], &str, Option<&str>); 8] = [
            (&["web:3", "web:2", "web:1"], "web:3", Some("web:2")),
            (&["web:2", "web:3", "web:2", "web:1"], "web:2", Some("web:1")),
            (&["web:1", "web:2", "web:1"], "web:1", None),
            // The present one has failed.
            (&["web:2", "web:1"], "web:3", Some("web:2")),
            (&["web:2", "web:1"], "web:1", Some("web:2")),
            (&[], "web:1", None),
            // Only a setting has changed.
            (&["web:4 wrong", "web:4 right", "web:3 right"], "web:4 wrong", Some("web:4 right")),
            (&["web:4 right", "web:3 right"], "web:4 wrong", Some("web:4 right")),
        ];
        for (succeeded, present, expected) in cases {
            let succeeded: Vec<_> = succeeded.iter().map(|text| revision(text)).collect();
            assert_eq!(
                before(&succeeded, &revision(present)),
                expected.map(revision).as_ref(),
                "{succeeded:?}, now {present}"
            );
        }
    }

    #[test]
    fn the_update_restores_settings_together_with_the_task_definition() {
        let to = revision("web:3 right");
        let expected = UpdateServiceRequest {
            task_definition: to.task_definition.clone(),
            network_configuration: to.network_configuration.clone(),
            ..Default::default()
        };
        assert_eq!(restore(&revision("web:4 wrong"), &to), expected);
    }
}
