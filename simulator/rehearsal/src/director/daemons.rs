//! Daemons in a rehearsal: the director creates and deploys them, and follows their deployments through ECS's API.

use std::collections::BTreeMap;

use drydock_model::arn::short_name;
use drydock_proto::Operation;
use drydock_proto::ecs::{
    CreateDaemonRequest, DaemonDeploymentStatus, DescribeDaemonDeploymentsRequest, UpdateDaemonRequest,
};
use drydock_simulator::{arn, rpcs};
use drydock_state::Outcome;
use prost::Message as _;
use serde::Serialize;

use super::Director;
use crate::CLUSTER;
use crate::check::Fault;
use crate::record::Kind;
use crate::scenario::{Daemon, DeployDaemon};
use crate::units::Span;

#[derive(Debug, Default)]
pub(super) struct Daemons {
    /// The ARNs of the registered definitions, by file.
    definitions: BTreeMap<String, String>,
    /// The request that would deploy each daemon again, by the daemon's name.
    updates: BTreeMap<String, UpdateDaemonRequest>,
    /// The deployments that haven't ended.
    deployments: Vec<Deployment>,
}

#[derive(Debug)]
struct Deployment {
    arn: String,
    /// How the timeline calls it.
    title: String,
    /// The last status in the timeline.
    status: DaemonDeploymentStatus,
}

impl Deployment {
    fn new(arn: &str, daemon: &str, definition: &str) -> Self {
        let title = format!("deployment of the daemon {daemon} ({})", short_name(definition));
        Self { arn: arn.to_owned(), title, status: DaemonDeploymentStatus::Unspecified }
    }

    fn has_ended(&self) -> bool {
        use DaemonDeploymentStatus::{RollbackFailed, RollbackSuccessful, Stopped, Successful};
        matches!(self.status, Successful | Stopped | RollbackSuccessful | RollbackFailed)
    }
}

impl Director<'_> {
    pub(super) fn create_daemons(&mut self) -> Result<(), Fault> {
        for (at, daemon) in self.scenario.daemons.iter().enumerate() {
            let outcome = self.create_daemon(daemon, at);
            self.world.sound()?;
            outcome.map_err(|refusal| Fault::at(format!("daemons[{at}]"), refusal))?;
        }
        Ok(())
    }

    fn create_daemon(&mut self, daemon: &Daemon, number: usize) -> Result<(), String> {
        let definition = self.register_daemon_definition(&daemon.task_definition)?;
        let providers = self.scenario.managed_instances.iter().map(|provider| &provider.name);
        let providers = providers.filter(|name| daemon.providers.is_empty() || daemon.providers.contains(name));
        let request = CreateDaemonRequest {
            daemon_name: Some(daemon.name.clone()),
            cluster_arn: Some(arn("ecs", &format!("cluster/{CLUSTER}"))),
            daemon_task_definition_arn: Some(definition.clone()),
            capacity_provider_arns: providers.map(|name| arn("ecs", &format!("capacity-provider/{name}"))).collect(),
            deployment_configuration: daemon.deployment_configuration.clone(),
            critical: daemon.critical,
            client_token: Some(format!("create-daemon-{number}")),
            ..Default::default()
        };
        let response = self.call_daemons("CreateDaemon", &request)?;
        self.daemons.deployments.push(Deployment::new(response.deployment_arn(), &daemon.name, &definition));
        let update = UpdateDaemonRequest {
            daemon_arn: response.daemon_arn,
            capacity_provider_arns: request.capacity_provider_arns,
            deployment_configuration: request.deployment_configuration,
            critical: request.critical,
            ..Default::default()
        };
        self.daemons.updates.insert(daemon.name.clone(), update);
        Ok(())
    }

    pub(super) fn deploy_daemon(&mut self, deploy: &DeployDaemon) {
        let at = self.at();
        self.place.push_str(".deploy_daemon");
        match self.update_daemon(deploy) {
            Ok(definition) => {
                let text = format!("{} is deployed to the daemon {}", short_name(&definition), deploy.daemon);
                self.observer.tell(at, Kind::Script, None, text);
            }
            Err(refusal) => self.refuse(at, None, refusal),
        }
    }

    /// Returns the ARN of the deployed definition.
    fn update_daemon(&mut self, deploy: &DeployDaemon) -> Result<String, String> {
        let definition = self.register_daemon_definition(&deploy.task_definition)?;
        let request = self.daemons.updates.get(&deploy.daemon).cloned();
        let mut request = request.ok_or_else(|| format!("there is no daemon {}", deploy.daemon))?;
        request.daemon_task_definition_arn = Some(definition.clone());
        let response = self.call_daemons("UpdateDaemon", &request)?;
        self.daemons.deployments.push(Deployment::new(response.deployment_arn(), &deploy.daemon, &definition));
        Ok(definition)
    }

    /// Registers a file once, and returns the definition's ARN.
    fn register_daemon_definition(&mut self, file: &str) -> Result<String, String> {
        if let Some(definition) = self.daemons.definitions.get(file) {
            return Ok(definition.clone());
        }
        let request = self.materials.daemon_definitions.get(file).ok_or_else(|| format!("{file} isn't read"))?;
        let response = self.call_daemons("RegisterDaemonTaskDefinition", request);
        let definition =
            response.map_err(|refusal| format!("{file}: {refusal}"))?.daemon_task_definition_arn().to_owned();
        self.daemons.definitions.insert(file.to_owned(), definition.clone());
        Ok(definition)
    }

    fn call_daemons<R: Operation + Serialize>(&mut self, operation: &str, request: &R) -> Result<R::Answer, String> {
        match self.call_ecs(operation, request)? {
            Outcome::Answered(bytes) => R::Answer::decode(&*bytes).map_err(|error| error.to_string()),
            _ => Err(format!("{operation} returned an unexpected response")),
        }
    }

    /// Adds the deployments whose status has changed to the timeline.
    pub(super) fn tell_of_daemons(&mut self, at: Span) {
        for deployment in &mut self.daemons.deployments {
            let request = DescribeDaemonDeploymentsRequest { daemon_deployment_arns: vec![deployment.arn.clone()] };
            let response = match rpcs::read(&self.seen, &request) {
                Ok(response) => response,
                Err(refusal) => return self.world.violate(refusal),
            };
            // The state that is looked at may precede the deployment.
            let Some(description) = response.daemon_deployments.first() else { continue };
            if description.status() != deployment.status {
                deployment.status = description.status();
                let status = deployment.status.as_str_name().trim_start_matches("DAEMON_DEPLOYMENT_STATUS_");
                let reason =
                    description.status_reason.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));
                self.observer.tell(at, Kind::Daemon, None, format!("{}: {status}{reason}", deployment.title));
            }
        }
        self.daemons.deployments.retain(|deployment| !deployment.has_ended());
    }
}
