//! Checks the names by which providers, daemons and services refer to each other. The control plane checks their requests.

use std::collections::BTreeSet;

use super::{Check, on_fargate};
use crate::fleet::group_name;
use crate::scenario::Begin;
use crate::{Materials, PROVIDERS_MAX, request_of, request_path};

impl Check<'_> {
    pub(super) fn providers(&mut self, materials: &Materials) {
        let scenario = self.scenario;
        if scenario.managed_instances.len() > PROVIDERS_MAX {
            self.fault("managed_instances", format!("a scenario can have {PROVIDERS_MAX} providers at most"));
        }
        // Instances are named after their group or their provider.
        let mut names: BTreeSet<&str> = scenario.groups().map(group_name).collect();
        for (at, provider) in scenario.managed_instances.iter().enumerate() {
            if !names.insert(&provider.name) {
                let message = format!("another provider or group of instances is called {}, too", provider.name);
                self.fault(format!("managed_instances[{at}].name"), message);
            }
        }
        let Some(provider) = scenario.managed_instances.first() else { return };
        if scenario.groups().next().is_some() || scenario.begin == Some(Begin::Settled) {
            return;
        }
        for (at, service) in scenario.services.iter().enumerate() {
            let request = request_of(service, materials);
            if request.capacity_provider_strategy.is_empty() && !on_fargate(&request) {
                let message = format!(
                    "the service has nowhere to run: add instances, or name {} in its capacityProviderStrategy",
                    provider.name
                );
                self.fault(request_path(&format!("services[{at}]"), service), message);
            }
        }
    }

    pub(super) fn daemons(&mut self) {
        let scenario = self.scenario;
        if scenario.daemons.len() > PROVIDERS_MAX {
            self.fault("daemons", format!("a scenario can have {PROVIDERS_MAX} daemons at most"));
        }
        if !scenario.daemons.is_empty() && scenario.managed_instances.is_empty() {
            self.fault("daemons", "daemons run only on Managed Instances: add a provider to managed_instances");
        }
        let mut names = BTreeSet::new();
        for (at, daemon) in scenario.daemons.iter().enumerate() {
            if !names.insert(&daemon.name) {
                self.fault(format!("daemons[{at}].name"), format!("another daemon is called {}, too", daemon.name));
            }
            if let Some(name) = daemon.providers.iter().find(|name| !scenario.has_managed_provider(name)) {
                self.fault(format!("daemons[{at}].providers"), format!("there is no provider {name}"));
            }
        }
        for (at, event) in scenario.events.iter().enumerate() {
            if let Some(deploy) = event.deploy_daemon.as_ref().filter(|deploy| !names.contains(&deploy.daemon)) {
                self.fault(
                    format!("events[{at}].deploy_daemon.daemon"),
                    format!("there is no daemon {}", deploy.daemon),
                );
            }
        }
    }
}
