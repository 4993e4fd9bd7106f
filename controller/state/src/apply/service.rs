//! CreateService, UpdateService, DeleteService (rule 2.3).

mod connectors;
mod handover;

use std::sync::Arc;

use drydock_model::error::Origin::{self, Aws};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::requests::deployment_configuration::check_bake_time;
use drydock_model::requests::services as requests;
use drydock_model::requests::task_sets::{is_code_deploy, is_external};
use drydock_model::status::ServiceStatus;
use drydock_proto::ecs;
use prost::Message as _;

use self::connectors::{Requester, check_connectors, check_express_update};
use super::external_service::{Blueprint, External};
use super::run_task::token_of;
use super::service_config::{Config, launch_type_of, sets_connectors};
use super::{Answer, Apply, Fail};
use crate::capacity::normalised;
use crate::command::{SCHEMA_ACCOUNTS, SCHEMA_CORRECTED, SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use crate::digest::digest_of;
use crate::event::{EventKind, Level};
use crate::key::{Key, Millis, ServiceKey, TokenKind};
use crate::outcome::{Halt, Outcome};
use crate::row::{ClusterRow, RevisionRow, ServiceProgress, ServiceRow, TokenResult, TokenRow};

/// Domain of the digests of requests.
const REQUEST: u8 = 129;

/// Services of a cluster that aren't INACTIVE (rule 2.7).
const SERVICES_MAX: u32 = 5_000;

/// A DAEMON is on each container instance that meets its constraints, wherever that comes from.
const DAEMON_WITH_STRATEGY: &str =
    "A capacity provider strategy is not supported when using the DAEMON scheduling strategy.";
/// The same of a new one, also where it would have the strategy of its cluster.
const NEW_DAEMON_WITH_STRATEGY: &str = "Specifying a capacity provider strategy is not supported when you create a service \
     using the DAEMON scheduling strategy.";

/// In entries before [`SCHEMA_STRICTER`], a CreateService without a client token is refused if it repeats a creation that is less than
/// this many milliseconds old.
const CREATION_RACE_MS: Millis = 200;

fn not_idempotent() -> AwsError {
    AwsError::invalid_parameter(Aws, "Creation of service was not idempotent.")
}

impl Apply<'_> {
    pub(super) fn create_service(&mut self, request: &ecs::CreateServiceRequest) -> Answer {
        let is_connected = !request.gateway_connectors.is_empty();
        self.with_routes(is_connected, |apply| apply.create_service_for(Requester::Client, request))
    }

    /// The same service again gives the one that is there; another one of its name is refused.
    fn create_service_for(&mut self, requester: Requester, request: &ecs::CreateServiceRequest) -> Answer {
        requests::create_service(request)?;
        check_connectors(&request.gateway_connectors, request.deployment_controller.as_ref())?;
        if self.schema < SCHEMA_ACCOUNTS {
            check_bake_time(request.deployment_configuration.as_ref())?;
        }
        let cluster = self.active_cluster(request.cluster.as_deref())?;
        let name = request.service_name.as_deref().unwrap_or_default();
        let token = request.client_token.as_deref().map(|text| token_of(cluster.id, TokenKind::CreateService, text));
        let digest = digest_of_create(request);
        let used_token = token.as_ref().and_then(|key| self.state.token(key));
        if let Some(known) = used_token.filter(|known| !self.has_outlived_service(known)) {
            let TokenResult::Service(key) = known.result else {
                return Err(self.contradiction("a token of CreateService that isn't one").into());
            };
            let row = self.state.service(key).filter(|_| known.request_digest == digest);
            return Ok(Outcome::Service(row.cloned().ok_or_else(not_idempotent)?));
        }
        let made = self.blueprint(&cluster, requester, request)?;
        let known = self.state.service_by_name(cluster.id, name).cloned();
        if let Some(row) = known.as_ref().filter(|row| row.status == ServiceStatus::Active) {
            let races = token.is_none() && self.now < row.created_at.saturating_add(CREATION_RACE_MS);
            if (races && self.schema < SCHEMA_STRICTER) || !self.is_same(row, &made)? {
                return Err(not_idempotent().into());
            }
            return Ok(Outcome::Service(Arc::clone(row)));
        }
        if known.is_some_and(|row| row.status == ServiceStatus::Draining) {
            return Err(AwsError::invalid_parameter(Aws, "Unable to Start a service that is still Draining.").into());
        }
        let counts = self.state.cluster_counts(cluster.id);
        if counts.active_services + counts.draining_services >= SERVICES_MAX {
            let text = format!("You've reached the limit on the number of services in a cluster: {SERVICES_MAX}.");
            return Err(AwsError::client(Origin::Quota, text).into());
        }
        let row = self.make_service(&cluster, name, &made)?;
        if let Some(key) = token {
            self.state.put_token(TokenRow {
                key,
                request_digest: digest,
                expires_at: self.now.saturating_add(self.state.settings().token_retention_ms),
                result: TokenResult::Service(row.key),
            });
        }
        Ok(Outcome::Service(row))
    }

    /// Some tools derive their token from the service's name, and so use it again after they have deleted the service.
    fn has_outlived_service(&self, token: &TokenRow) -> bool {
        let TokenResult::Service(key) = token.result else { return false };
        let is_deleted = self.state.service(key).is_none_or(|row| row.status == ServiceStatus::Inactive);
        is_deleted && self.schema >= SCHEMA_KEPT_DATA
    }

    fn blueprint(
        &mut self,
        cluster: &ClusterRow,
        requester: Requester,
        request: &ecs::CreateServiceRequest,
    ) -> Result<Blueprint, Fail> {
        self.check_launch_type(request.launch_type())?;
        if is_external(request.deployment_controller.as_ref()) {
            return Ok(Blueprint::External(Box::new(External::of_create(request))));
        }
        let definition = self.usable_definition(request.task_definition.as_deref().unwrap_or_default())?;
        let daemon = request.scheduling_strategy() == ecs::SchedulingStrategy::Daemon;
        let by_default =
            request.launch_type.is_none() && !cluster.document.default_capacity_provider_strategy.is_empty();
        let by_default = by_default && self.schema >= SCHEMA_ACCOUNTS;
        if daemon && (by_default || !request.capacity_provider_strategy.is_empty()) {
            return Err(AwsError::invalid_parameter(Aws, NEW_DAEMON_WITH_STRATEGY).into());
        }
        let launch_type = request.launch_type.map(|_| request.launch_type());
        let launch_type = launch_type.or(daemon.then_some(ecs::LaunchType::Ec2));
        let capacity = self.state.capacity_for(cluster, launch_type, &request.capacity_provider_strategy)?;
        self.check_network(request.network_configuration.as_ref(), capacity.launch_type)?;
        let mut config = Config::of_create(self, cluster.id, request, definition, &capacity)?;
        if requester == Requester::ExpressMode {
            config.document.set_resource_management_type(ecs::ResourceManagementType::Ecs);
        }
        if !request.gateway_connectors.is_empty() {
            self.add_routes(cluster, request.service_name(), &mut config)?;
        }
        self.check_load_balancers(&config.document.load_balancers, &config.definition.document)?;
        self.check_registries(&config.document.service_registries, &config.definition.document)?;
        self.settle_service_connect(cluster, request.service_name(), &mut config)?;
        if is_code_deploy(request.deployment_controller.as_ref()) {
            return Ok(Blueprint::CodeDeploy(Box::new(External::of_create(request)), Box::new(config)));
        }
        self.check_strategy(&config)?;
        Ok(Blueprint::Ecs(Box::new(config)))
    }

    fn is_same(&self, row: &ServiceRow, made: &Blueprint) -> Result<bool, Halt> {
        let counts = row.is_daemon() || row.desired_count == made.desired_count();
        let same = *row.document == *made.document() && counts;
        match made {
            Blueprint::External(_) => Ok(same),
            Blueprint::Ecs(config) | Blueprint::CodeDeploy(_, config) => {
                Ok(same && !config.differs(row, &*self.target_of(row)?, self.schema))
            }
        }
    }

    fn target_of(&self, row: &ServiceRow) -> Result<Arc<RevisionRow>, Halt> {
        let revision = self.state.revision(row.target_key()).cloned();
        revision.ok_or_else(|| self.contradiction("a service of no revision"))
    }

    fn make_service(&mut self, cluster: &ClusterRow, name: &str, made: &Blueprint) -> Result<Arc<ServiceRow>, Halt> {
        self.state.counters.services += 1;
        let row = ServiceRow {
            key: ServiceKey { cluster: cluster.id, number: self.state.counters.services },
            name: name.into(),
            status: ServiceStatus::Active,
            version: 1,
            generation: 1,
            desired_count: made.desired_count(),
            primary_deployment: 0,
            current_deployment: 0,
            target_revision: 0,
            completed_deployment: None,
            created_at: self.now,
            created_by: self.caller.into(),
            progress: ServiceProgress::default(),
            reap_at: None,
            document: Arc::new(made.document().clone()),
            group: ServiceRow::group_of(name),
        };
        match made {
            Blueprint::Ecs(config) => self.start_deployment(row, config),
            Blueprint::CodeDeploy(_, config) => self.start_first_task_set(row, config),
            Blueprint::External(_) => {
                self.mark(Key::Service(row.key));
                Ok(self.state.put_service(row))
            }
        }
    }

    pub(super) fn update_service(&mut self, request: &ecs::UpdateServiceRequest) -> Answer {
        self.update_service_for(Requester::Client, request)
    }

    fn update_service_for(&mut self, requester: Requester, request: &ecs::UpdateServiceRequest) -> Answer {
        requests::update_service(request)?;
        if self.schema < SCHEMA_ACCOUNTS {
            check_bake_time(request.deployment_configuration.as_ref())?;
        }
        let cluster = self.active_cluster(request.cluster.as_deref())?;
        let row = self.find_service(&cluster, request.service.as_deref().unwrap_or_default());
        let row = row.ok_or_else(|| AwsError::service_not_found(request.service()))?;
        if row.status != ServiceStatus::Active {
            return Err(AwsError::service_not_active().into());
        }
        if handover::changes_controller(&row, request) {
            return self.hand_over(&row, request);
        }
        check_connectors(&request.gateway_connectors, row.document.deployment_controller.as_ref())?;
        if requester == Requester::Client {
            check_express_update(&row, request)?;
        }
        if row.has_task_sets() {
            return self.update_service_of_task_sets(&row, request);
        }
        let revision = self.target_of(&row)?;
        let definition = match &request.task_definition {
            Some(text) if !self.is_revision(text, &revision.definition) => self.usable_definition(text)?,
            _ => {
                let known = self.state.definition(&revision.definition).cloned();
                known.ok_or_else(|| self.contradiction("a service revision of no task definition"))?
            }
        };
        let with_default = self.with_default_strategy(&cluster, &row, request);
        let request = with_default.as_ref().unwrap_or(request);
        self.check_new_strategy(&cluster, &row, request)?;
        let mut config = Config::of_update(self, &row, &revision, request, definition)?;
        self.check_network(request.network_configuration.as_ref(), launch_type_of(&config.document))?;
        // Scaling alone must not start a deployment, even if the cluster's gateways have changed.
        let reconnects = (!revision.document.gateway_connectors.is_empty() || !request.gateway_connectors.is_empty())
            && (sets_connectors(request)
                || request.task_definition.is_some()
                || request.load_balancers.is_some()
                || request.force_new_deployment()
                || config.differs(&row, &revision, self.schema));
        self.with_routes(reconnects, |apply| {
            if reconnects {
                apply.add_routes(&cluster, &row.name, &mut config)?;
            }
            apply.reconfigure_service(&cluster, &row, &revision, request, config)
        })
    }

    /// Only what changes the tasks starts a deployment, and `forceNewDeployment`.
    fn reconfigure_service(
        &mut self,
        cluster: &ClusterRow,
        row: &ServiceRow,
        revision: &RevisionRow,
        request: &ecs::UpdateServiceRequest,
        mut config: Config,
    ) -> Answer {
        if request.load_balancers.is_some() || request.task_definition.is_some() {
            self.check_load_balancers(&config.document.load_balancers, &config.definition.document)?;
        }
        if request.service_registries.is_some() {
            self.check_registries(&config.document.service_registries, &config.definition.document)?;
        }
        if self.schema >= SCHEMA_STRICTER && request.service_connect_configuration.is_some() {
            self.settle_service_connect(cluster, &row.name, &mut config)?;
        }
        let deploys = request.force_new_deployment() || config.differs(row, revision, self.schema);
        // A rollback may have restored load balancers that don't suit the strategy. Such a service must still be able to scale.
        if deploys || request.deployment_configuration.is_some() || self.schema < SCHEMA_STRICTER {
            self.check_strategy(&config)?;
        }
        let mut new = row.clone();
        new.version += 1;
        new.generation += 1;
        new.desired_count = config.desired_count;
        new.document = Arc::new(config.document.clone());
        new.progress.steady = false;
        // What was in the way of rebalancing may be what is changed.
        new.progress.rebalance_at = None;
        let new = if deploys { self.start_deployment(new, &config)? } else { self.state.put_service(new) };
        self.mark(Key::Service(new.key));
        Ok(Outcome::Service(new))
    }

    /// A service without a launch type that empties its strategy gets its cluster's default, as CloudFormation's reference says.
    fn with_default_strategy(
        &self,
        cluster: &ClusterRow,
        row: &ServiceRow,
        request: &ecs::UpdateServiceRequest,
    ) -> Option<ecs::UpdateServiceRequest> {
        let is_emptied = request.capacity_provider_strategy.as_ref()?.items.is_empty();
        if !is_emptied || row.document.launch_type.is_some() || self.schema < crate::command::SCHEMA_FAIR_STORES {
            return None;
        }
        let mut request = request.clone();
        request
            .capacity_provider_strategy
            .as_mut()?
            .items
            .clone_from(&cluster.document.default_capacity_provider_strategy);
        Some(request)
    }

    /// Another strategy, or none any more, needs a new deployment (rule 2.3): tasks move with it.
    fn check_new_strategy(
        &self,
        cluster: &ClusterRow,
        row: &ServiceRow,
        request: &ecs::UpdateServiceRequest,
    ) -> Result<(), AwsError> {
        let Some(given) = &request.capacity_provider_strategy else { return Ok(()) };
        if normalised(&given.items) == row.document.capacity_provider_strategy {
            return Ok(());
        }
        if row.is_daemon() && !given.items.is_empty() && self.schema >= SCHEMA_CORRECTED {
            return Err(AwsError::invalid_parameter(Aws, DAEMON_WITH_STRATEGY));
        }
        if !request.force_new_deployment() {
            return Err(AwsError::invalid_parameter(
                Aws,
                "When switching from launch type to capacity provider strategy on an existing service, or making a \
                 change to a capacity provider strategy on a service that is already using one, you must force a new \
                 deployment.",
            ));
        }
        if given.items.is_empty() {
            if row.document.launch_type.is_none() {
                return Err(AwsError::invalid_parameter(
                    Aws,
                    "No launch type to fall back to for empty capacity provider strategy. Your service was not created \
                     with a launch type.",
                ));
            }
            return Ok(());
        }
        self.state.capacity_for(cluster, None, &given.items).map(drop)
    }

    /// ACTIVE → DRAINING; the reconcilers stop its tasks and make it INACTIVE.
    pub(super) fn delete_service(&mut self, request: &ecs::DeleteServiceRequest) -> Answer {
        requests::delete_service(request)?;
        let cluster = self.active_cluster(request.cluster.as_deref())?;
        let row = self.find_service(&cluster, request.service.as_deref().unwrap_or_default());
        // ECS says nothing more.
        let missing = || AwsError::new(Origin::missing(&request.service()), ExceptionName::ServiceNotFound, "");
        let row = row.ok_or_else(missing)?;
        match row.status {
            ServiceStatus::Inactive if self.schema < SCHEMA_STRICTER => return Err(missing().into()),
            ServiceStatus::Inactive | ServiceStatus::Draining => return Ok(Outcome::Service(row)),
            ServiceStatus::Active => {}
        }
        let replica = row.scheduling_strategy() == ecs::SchedulingStrategy::Replica;
        if replica && row.desired_count > 0 && !request.force() {
            let text = "The service cannot be stopped while it is scaled above 0.";
            return Err(AwsError::invalid_parameter(Aws, text).into());
        }
        if row.has_task_sets() {
            self.check_has_no_task_sets(&row, request.force())?;
            self.drain_task_sets(&row)?;
        }
        let revision = self.state.revision(row.target_key());
        let is_connected = revision.is_some_and(|revision| !revision.document.gateway_connectors.is_empty());
        self.with_routes(is_connected, |apply| Ok(Outcome::Service(apply.drain_service(&row))))
    }

    fn drain_service(&mut self, row: &ServiceRow) -> Arc<ServiceRow> {
        self.stop_deployment_of_deleted(row);
        let mut row = row.clone();
        row.status = ServiceStatus::Draining;
        row.desired_count = 0;
        if row.has_task_sets() {
            (row.primary_deployment, row.target_revision) = (0, 0);
        }
        row.version += 1;
        row.generation += 1;
        row.progress = ServiceProgress::default();
        self.mark(Key::Service(row.key));
        self.state.put_service(row)
    }

    pub(super) fn tag_service(&mut self, row: &ServiceRow, tags: Vec<ecs::Tag>) {
        let mut row = row.clone();
        let mut document = (*row.document).clone();
        document.tags = tags;
        row.document = Arc::new(document);
        row.version += 1;
        self.state.put_service(row);
    }

    /// The scheduler, and not a user, has changed how many tasks there should be: of a DAEMON service, or of a task set.
    pub(super) fn emit_count_updated(&mut self, service: &Arc<ServiceRow>) -> Result<(), Halt> {
        let name = "SERVICE_DESIRED_COUNT_UPDATED";
        let action = Action { level: Level::Info, name, reason: "", instances: &[], capacity_providers: &[] };
        self.emit_action(service, &action)
    }

    /// Emits "ECS Service Action".
    pub(super) fn emit_action(&mut self, service: &Arc<ServiceRow>, action: &Action<'_>) -> Result<(), Halt> {
        self.emit(
            service.key.cluster,
            EventKind::ServiceAction {
                service: Arc::clone(service),
                level: action.level,
                name: action.name.into(),
                reason: (!action.reason.is_empty()).then(|| action.reason.into()),
                instances: action.instances.into(),
                capacity_providers: action.capacity_providers.iter().map(|name| name.as_str().into()).collect(),
            },
        )
    }
}

/// What an "ECS Service Action" says.
pub(super) struct Action<'a> {
    pub(super) level: Level,
    pub(super) name: &'a str,
    pub(super) reason: &'a str,
    pub(super) instances: &'a [u128],
    pub(super) capacity_providers: &'a [String],
}

fn digest_of_create(request: &ecs::CreateServiceRequest) -> u64 {
    let mut request = request.clone();
    request.client_token = None;
    digest_of(REQUEST, &request.encode_to_vec())
}
