//! ECS's side of CloudWatch, Application Auto Scaling and EventBridge: deployment alarms, changes of the desired count, and the
//! announcement of events.

use std::sync::Arc;

use drydock_model::error::AwsError;
use drydock_model::status::ServiceDeploymentStatus as Status;
use drydock_proto::ecs;

use super::Apply;
use crate::command::{Command, SCHEMA_STRICTER};
use crate::outcome::Halt;
use crate::plan::PutServiceEvent;
use crate::row::{DeploymentRow, MonitorStatus, ServiceRow};

impl Apply<'_> {
    /// Refuses the parameters that earlier releases refuse, as long as these releases may apply the entry.
    pub(super) fn check_monitoring_is_available(&self, command: &Command) -> Result<(), AwsError> {
        let is_enhanced = |settings: &[ecs::ClusterSetting]| settings.iter().any(|one| one.value() == "enhanced");
        let is_monitored = |deployments: &Option<ecs::DeploymentConfiguration>,
                            metrics: &Option<ecs::MonitoringConfiguration>| {
            deployments.iter().flat_map(|given| &given.alarms).any(ecs::DeploymentAlarms::enable)
                || metrics.iter().any(|given| !given.metric_configurations.is_empty())
        };
        let is_early = match command {
            _ if self.schema >= SCHEMA_STRICTER => false,
            Command::CreateCluster(request) => is_enhanced(&request.settings),
            Command::UpdateCluster(request) => is_enhanced(&request.settings),
            Command::UpdateClusterSettings(request) => is_enhanced(&request.settings),
            Command::PutAccountSetting(request) => request.value() == "enhanced",
            Command::PutAccountSettingDefault(request) => request.value() == "enhanced",
            Command::CreateService(request) => is_monitored(&request.deployment_configuration, &request.monitoring),
            Command::UpdateService(request) => is_monitored(&request.deployment_configuration, &request.monitoring),
            _ => false,
        };
        let text =
            "Deployment alarms, monitoring and enhanced Container Insights need this release on all controllers.";
        if is_early { Err(AwsError::unsupported(text)) } else { Ok(()) }
    }

    /// An alarm that is firing when a deployment starts turns all alarms off for that deployment, which may well be the fix.
    pub(super) fn initial_alarms(
        &self,
        given: &ecs::DeploymentConfiguration,
    ) -> Option<Arc<ecs::ServiceDeploymentAlarms>> {
        let alarm_names = given.alarms.as_ref().filter(|alarms| alarms.enable())?.alarm_names.clone();
        let is_firing =
            alarm_names.iter().filter_map(|name| self.state.alarm(self.scope, name)).any(|alarm| alarm.is_firing);
        let status = if is_firing { MonitorStatus::Disabled } else { MonitorStatus::Monitoring };
        Some(Arc::new(ecs::ServiceDeploymentAlarms { status: Some(status.into()), alarm_names, ..Default::default() }))
    }

    pub(super) fn warn_of_alarms(&mut self, row: &DeploymentRow) -> Result<(), Halt> {
        for name in row.alarms.iter().flat_map(|alarms| &alarms.alarm_names) {
            let problem = match self.state.alarm(self.scope, name) {
                None => format!("can't monitor the alarm {name}, which doesn't exist or is only recorded"),
                Some(alarm) if alarm.is_firing => format!("ignores its alarms, because {name} is already in ALARM"),
                Some(_) => continue,
            };
            let message = format!("(deployment {}) {problem}.", row.started_by);
            self.say(&PutServiceEvent { service: row.key.service, message, task_set: None })?;
        }
        Ok(())
    }

    /// Fails the deployments of the region that monitor an alarm. The reconciler then stops them or rolls them back.
    pub fn fail_deployments_of_alarm(&mut self, name: &str) {
        let state = &*self.state;
        let clusters = state.scope_id(self.scope).into_iter().flat_map(|scope| state.clusters(scope, None));
        let services = clusters.flat_map(|cluster| state.services(cluster.id, None));
        let monitors = |row: &&Arc<DeploymentRow>| {
            matches!(row.status, Status::Pending | Status::InProgress)
                && row.alarm_status() == MonitorStatus::Monitoring
                && row.alarms.iter().flat_map(|alarms| &alarms.alarm_names).any(|known| known == name)
        };
        let failed: Vec<_> =
            services.filter_map(|row| state.deployment(row.current_key())).filter(monitors).cloned().collect();
        for row in failed {
            let rolls_back = row.configuration.alarms.as_ref().is_some_and(ecs::DeploymentAlarms::rollback);
            let (status, verb) = if rolls_back {
                (Status::RollbackRequested, "rolled back")
            } else {
                (Status::StopRequested, "stopped")
            };
            self.ask_of_deployment(&row, |row| {
                row.status = status;
                row.status_reason =
                    Some(format!("Service deployment {verb} because the alarm {name} was triggered.").into());
                let alarms = Arc::make_mut(row.alarms.get_or_insert_default());
                alarms.set_status(MonitorStatus::Triggered);
                alarms.triggered_alarm_names = vec![name.to_owned()];
            });
        }
    }

    /// Calls UpdateService with a desired count.
    ///
    /// # Errors
    /// The reason why the count wasn't changed.
    pub fn scale_service(&mut self, service: &ServiceRow, count: u32) -> Result<(), String> {
        let request = ecs::UpdateServiceRequest {
            cluster: self.state.cluster(service.key.cluster).map(|cluster| cluster.name.to_string()),
            service: Some(service.name.to_string()),
            desired_count: Some(i32::try_from(count).unwrap_or(i32::MAX)),
            ..Default::default()
        };
        self.update_service(&request).map(drop).map_err(|failure| match failure {
            super::Fail::Refused(error) => error.message,
            super::Fail::Halt(halt) => halt.to_string(),
        })
    }

    /// Hands the entry's events to the services.
    pub(super) fn announce_events(&mut self) -> Result<(), crate::Halt> {
        if self.schema >= SCHEMA_STRICTER && !self.events.is_empty() {
            let events = std::mem::take(&mut self.events);
            self.announce("ECS's events", |service, apply| service.events_emitted(apply, &events))?;
            self.events = events;
        }
        Ok(())
    }
}
