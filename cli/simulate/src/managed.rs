//! Copies the Managed Instances providers and the daemons of a live cluster into a rehearsal. Changes nothing.

use std::collections::BTreeMap;

use drydock_client::failure::Failure;
use drydock_client::load::Shape;
use drydock_client::load::request::DAEMON_TASK_DEFINITION;
use drydock_client::pages;
use drydock_model::arn::short_name;
use drydock_model::capacity::is_fargate;
use drydock_proto::ecs::{self, DaemonStatus, RegisterDaemonTaskDefinitionRequest};
use drydock_rehearsal::Materials;
use drydock_rehearsal::scenario::{Daemon, ManagedProvider, Scenario};

use super::live::again;
use super::origin::{Origin, in_parallel};

const PROVIDER: Shape = Shape { wrapper: "managedInstancesProvider", read_only: &[] };

#[derive(Debug, Default)]
pub(super) struct Managed {
    pub(super) providers: Vec<ManagedProvider>,
    /// The cluster's other providers, by name.
    pub(super) auto_scaling: BTreeMap<String, ecs::AutoScalingGroupProvider>,
    daemons: Vec<Daemon>,
    /// By ARN.
    definitions: BTreeMap<String, RegisterDaemonTaskDefinitionRequest>,
    notes: Vec<String>,
}

impl Managed {
    pub(super) async fn read(origin: Origin<'_>, cluster: Option<&ecs::Cluster>) -> Result<Self, Failure> {
        let mut managed = Self::default();
        let Some(cluster) = cluster else { return Ok(managed) };
        let calls = cluster.capacity_providers.iter().filter(|name| !is_fargate(name)).map(|name| async move {
            let request =
                ecs::DescribeCapacityProvidersRequest { capacity_providers: vec![name.clone()], ..Default::default() };
            origin.optional("the scaling of capacity providers", origin.ask(request).await)
        });
        for provider in in_parallel(calls).await?.into_iter().flatten().flat_map(|response| response.capacity_providers)
        {
            let name = provider.name().to_owned();
            if let Some(configuration) = provider.managed_instances_provider {
                let request = Some(again(&name, &configuration, PROVIDER)?);
                managed.providers.push(ManagedProvider { name, boot: None, request });
            } else if let Some(configuration) = provider.auto_scaling_group_provider {
                managed.auto_scaling.insert(name, configuration);
            }
        }
        // Daemons need such a provider, so controllers of a release without daemons are never asked for them.
        if managed.providers.is_empty() {
            return Ok(managed);
        }
        let summaries = pages::all(async |next_token| {
            let request =
                ecs::ListDaemonsRequest { cluster_arn: cluster.cluster_arn.clone(), next_token, ..Default::default() };
            let page = origin.ask(request).await?;
            Ok((page.daemon_summaries_list, page.next_token))
        });
        for summary in origin.optional("daemons", summaries.await)?.iter().flatten() {
            if summary.status() == DaemonStatus::Active {
                origin.optional("daemons", managed.read_daemon(origin, summary.daemon_arn()).await)?;
            }
        }
        Ok(managed)
    }

    /// Adds a daemon with the revision that a new instance would get.
    async fn read_daemon(&mut self, origin: Origin<'_>, arn: &str) -> Result<(), Failure> {
        let name = short_name(arn);
        let missing = |part: &str| Failure::Other(format!("the daemon {name} has no {part}"));
        let request = ecs::DescribeDaemonRequest { daemon_arn: Some(arn.to_owned()) };
        let daemon = origin.ask(request).await?.daemon.ok_or_else(|| missing("description"))?;
        let request =
            ecs::DescribeDaemonDeploymentsRequest { daemon_deployment_arns: vec![daemon.deployment_arn().to_owned()] };
        let deployment = origin.ask(request).await?.daemon_deployments.pop();
        let deployment = deployment.ok_or_else(|| missing("deployment"))?;
        let wanted = wanted_revision(&deployment);
        let Some(current) = daemon.current_revisions.iter().find(|revision| Some(revision.arn()) == wanted) else {
            self.notes.push(format!("the daemon {name} is left out: it has no revision to run"));
            return Ok(());
        };
        let request = ecs::DescribeDaemonRevisionsRequest { daemon_revision_arns: vec![current.arn().to_owned()] };
        let revision = origin.ask(request).await?.daemon_revisions.pop().ok_or_else(|| missing("revision"))?;
        let task_definition = revision.daemon_task_definition_arn().to_owned();
        let request =
            ecs::DescribeDaemonTaskDefinitionRequest { daemon_task_definition: Some(task_definition.clone()) };
        let definition = origin.ask(request).await?.daemon_task_definition;
        let definition = definition.ok_or_else(|| missing("task definition"))?;
        self.definitions.insert(task_definition.clone(), again(name, &definition, DAEMON_TASK_DEFINITION)?);
        let mut deployment_configuration = deployment.deployment_configuration.clone();
        let alarms = deployment_configuration.as_mut().and_then(|configuration| configuration.alarms.take());
        if alarms.is_some_and(|alarms| alarms.enable()) {
            self.notes.push(format!("the alarms of the daemon {name} are left out"));
        }
        self.notes.push(format!("the times of the daemon {name} aren't learnt from its tasks: set them in `images`"));
        self.daemons.push(Daemon {
            name: name.to_owned(),
            task_definition,
            providers: current
                .capacity_providers
                .iter()
                .map(|provider| short_name(provider.arn()).to_owned())
                .collect(),
            critical: revision.critical,
            deployment_configuration,
        });
        Ok(())
    }

    /// Whether one of the providers has launched this instance.
    pub(super) fn owns(&self, instance: &ecs::ContainerInstance) -> bool {
        self.providers.iter().any(|provider| provider.name == instance.capacity_provider_name())
    }

    /// What the scenario says about a provider or a daemon of the same name takes precedence.
    pub(super) fn put_into(&self, scenario: &mut Scenario, materials: &mut Materials) {
        for provider in &self.providers {
            match scenario.managed_instances.iter_mut().find(|entry| entry.name == provider.name) {
                Some(entry) if entry.request.is_none() => entry.request.clone_from(&provider.request),
                Some(_) => {}
                None => scenario.managed_instances.push(provider.clone()),
            }
        }
        for daemon in &self.daemons {
            if scenario.daemons.iter().all(|entry| entry.name != daemon.name) {
                scenario.daemons.push(daemon.clone());
            }
        }
        materials.daemon_definitions.extend(self.definitions.clone());
        materials.notes.extend(self.notes.clone());
    }
}

/// The ARN of the revision that a daemon's latest deployment leads to.
fn wanted_revision(deployment: &ecs::DaemonDeployment) -> Option<&str> {
    match &deployment.rollback {
        Some(rollback) => rollback.rollback_target_daemon_revision_arn.as_deref(),
        None => deployment.target_daemon_revision.as_ref()?.arn.as_deref(),
    }
}
