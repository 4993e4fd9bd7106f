//! The parts of a scenario that describe Managed Instances and daemons.

use std::collections::BTreeSet;

use drydock_proto::ecs::{CreateManagedInstancesProviderConfiguration, DaemonDeploymentConfiguration};
use drydock_state::row::FAST_DIVISOR;
use serde::{Deserialize, Serialize};

use super::{Scenario, Settings};
use crate::units::{Span, SpanRange};

/// The assumed time from a launch until the instance's agent starts, in milliseconds. It wasn't measured on AWS.
const BOOT_MS: [u64; 2] = [30_000, 60_000];

/// A Managed Instances capacity provider.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ManagedProvider {
    /// Its name. Its instances are called `NAME-1`, `NAME-2` and so on.
    pub name: String,
    /// The time from a launch until the instance's agent starts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub boot: Option<SpanRange>,
    /// The `managedInstancesProvider` of CreateCapacityProvider.
    pub request: Option<CreateManagedInstancesProviderConfiguration>,
}

impl ManagedProvider {
    /// The subnets in which it launches instances.
    pub fn subnets(&self) -> impl Iterator<Item = &String> {
        let templates = self.request.iter().flat_map(|request| &request.instance_launch_template);
        templates.flat_map(|template| &template.network_configuration).flat_map(|network| &network.subnets)
    }

    pub(crate) fn boot_time(&self, settings: Settings) -> SpanRange {
        let divisor = if settings.fast { FAST_DIVISOR } else { 1 };
        let [shortest, longest] = BOOT_MS.map(|ms| Span(ms / divisor));
        self.boot.unwrap_or(SpanRange(shortest, longest))
    }
}

/// A daemon.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Daemon {
    /// Its name.
    pub name: String,
    /// The file of a daemon task definition, relative to the scenario's folder.
    pub task_definition: String,
    /// The names of its providers. The default is all of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub providers: Vec<String>,
    /// As in CreateDaemon.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub critical: Option<bool>,
    /// As in CreateDaemon.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deployment_configuration: Option<DaemonDeploymentConfiguration>,
}

/// Another task definition for a daemon.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeployDaemon {
    /// The daemon's name.
    pub daemon: String,
    /// The file of a daemon task definition, relative to the scenario's folder.
    pub task_definition: String,
}

impl Scenario {
    /// Whether a Managed Instances provider has this name.
    #[must_use]
    pub fn has_managed_provider(&self, name: &str) -> bool {
        self.managed_instances.iter().any(|provider| provider.name == name)
    }

    /// The zones that have instances, or can get them.
    #[must_use]
    pub fn zones(&self) -> BTreeSet<String> {
        let subnets = self.managed_instances.iter().flat_map(ManagedProvider::subnets);
        let managed_zones = subnets.filter_map(|subnet| self.subnets.get(subnet));
        self.groups().map(|group| &group.zone).chain(managed_zones).cloned().collect()
    }

    /// The files of daemon task definitions, each after the path of the field that names it.
    pub fn daemon_files(&self) -> impl Iterator<Item = (String, &String)> {
        let daemons = self.daemons.iter().enumerate();
        let first_files =
            daemons.map(|(at, daemon)| (format!("daemons[{at}].task_definition"), &daemon.task_definition));
        let deployed_files = self.events.iter().enumerate().filter_map(|(at, event)| {
            let file = &event.deploy_daemon.as_ref()?.task_definition;
            Some((format!("events[{at}].deploy_daemon.task_definition"), file))
        });
        first_files.chain(deployed_files)
    }
}
