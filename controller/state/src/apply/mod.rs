//! `apply`: one log entry changes the state, or is refused and changes nothing. One file a noun; the rules that hold
//! here are in the crate's documentation.

mod account_setting;
mod address_conflict;
mod agent;
mod agent_update;
mod attribute;
mod balancing;
mod capacity_provider;
mod clock;
mod cluster;
mod contained;
mod daemon_task;
mod definition;
mod deployment;
mod external_service;
mod file_systems;
mod functions;
mod instance;
mod lifecycle;
mod log;
mod lookup;
mod managed;
mod managed_instances;
mod monitoring;
mod outside;
mod parameter;
mod plan;
mod plan_set;
mod protection;
mod reap;
mod registries;
mod report;
mod reset;
mod run_task;
mod secret;
mod secret_settings;
mod service;
mod service_config;
mod service_connect;
mod service_deployment;
mod spot;
mod stored_only;
mod system;
mod tag;
mod task_set;
mod traffic;

use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) use agent_update::PENDING_UPDATE;
pub use clock::ClockShift;
pub use daemon_task::DaemonTask;
pub use deployment::DEPLOYMENTS_KEPT_MAX;
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::ids::Ids;
use drydock_model::lineage::Lineage;
use drydock_model::rules::Rules;
use drydock_proto::ecs::LaunchType;
pub use instance::is_as_told;
pub use log::{LOG_GROUPS_MAX, LOG_STREAMS_MAX};
pub use managed::ManagedTask;
pub use parameter::{PARAMETER_VERSIONS_MAX, PARAMETERS_MAX};
pub(crate) use secret::marked_for_deletion;
pub use secret::{SECRET_VERSIONS_MAX, SECRETS_MAX};
pub use task_set::TASK_SETS_MAX;

use self::balancing::Registrations;
use crate::codec;
use crate::command::{Command, Envelope, SCHEMA_ACCOUNTS, SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use crate::containment::OnPanic;
use crate::damage::{Damaged, reading};
use crate::event::{Event, EventKind};
use crate::key::{ClusterId, Key, Millis, ScopeId};
use crate::outcome::{Applied, Halt, Outcome};
use crate::tables::State;
use crate::texts::Texts;

/// The digest of the state is remembered each time the log crosses a multiple of this many entries.
pub const CHECKPOINT_EVERY: u64 = 256;

/// So many digests are remembered; the oldest goes first. A Checkpoint of an older index is answered `Checked(false)`.
pub const CHECKPOINTS_MAX: usize = 64;

/// Why a command isn't carried out.
pub enum Fail {
    /// A business error: an outcome.
    Refused(AwsError),
    /// The state contradicts itself.
    Halt(Halt),
}

impl From<AwsError> for Fail {
    fn from(error: AwsError) -> Self {
        Self::Refused(error)
    }
}

impl From<Halt> for Fail {
    fn from(halt: Halt) -> Self {
        Self::Halt(halt)
    }
}

/// What a handler answers.
pub type Answer = Result<Outcome, Fail>;

/// One entry being applied. A handler checks all that can be refused before it changes anything.
pub struct Apply<'a> {
    /// The state. Services change it only through the methods of this type.
    pub state: &'a mut State,
    pub(crate) index: u64,
    /// The entry's time.
    pub now: Millis,
    /// Ids drawn from the entry's seed.
    pub ids: Ids,
    /// [`Envelope::schema`].
    pub schema: u32,
    /// The request's region and account.
    pub scope: &'a Scope,
    /// [`Envelope::caller`].
    pub caller: &'a str,
    /// Counts the calls that this entry has fanned out to, so that a service can bound them.
    pub fan_out: usize,
    /// See [`Self::lineage`].
    lineage: Lineage,
    on_panic: OnPanic,
    pub(crate) panics: Vec<String>,
    /// See [`Applied::refused_call`].
    pub(crate) refused_call: Option<String>,
    pub(crate) texts: Texts,
    events: Vec<Event>,
    dirty: BTreeSet<Key>,
    registrations: Registrations,
}

impl State {
    /// Applies the bytes of a log entry: see [`Self::apply`].
    ///
    /// # Errors
    /// As [`Self::apply`], and where they can't be decoded.
    pub fn apply_bytes(&mut self, index: u64, term: u64, bytes: &[u8]) -> Result<Applied, Halt> {
        let (envelope, invocation) = codec::decode_invoked(index, bytes)?;
        Ok(Applied { invocation, ..self.apply(index, term, &envelope)? })
    }

    /// Applies one log entry of `term` at `index`. Entries come in order; indices that raft uses for itself are left
    /// out, or told by [`Self::skip`].
    ///
    /// # Errors
    /// [`Halt`] where going on would make this replica differ from the others: it must stop, with the error as evidence.
    pub fn apply(&mut self, index: u64, term: u64, envelope: &Envelope) -> Result<Applied, Halt> {
        self.apply_entry(index, term, envelope, OnPanic::Halt)
    }

    pub(crate) fn apply_entry(
        &mut self,
        index: u64,
        term: u64,
        envelope: &Envelope,
        on_panic: OnPanic,
    ) -> Result<Applied, Halt> {
        let applied = self
            .index
            .damage
            .check_indexed()
            .and_then(|()| reading(|| self.run_entry(index, term, envelope, on_panic)));
        applied.unwrap_or_else(|Damaged(key)| Err(Halt::Damaged { index, key }))
    }

    fn run_entry(&mut self, index: u64, term: u64, envelope: &Envelope, on_panic: OnPanic) -> Result<Applied, Halt> {
        self.skip(index, term)?;
        if envelope.schema >= SCHEMA_ACCOUNTS && envelope.schema > self.counters.schema {
            self.counters.schema = envelope.schema;
            if envelope.schema >= crate::command::SCHEMA_FAIR_STORES {
                // The network's index depends on the schema, and must equal the index that a replica derives from a snapshot.
                self.settle_network();
            }
        }
        if envelope.epoch != term {
            return Ok(Applied {
                outcome: Outcome::Superseded,
                events: Vec::new(),
                dirty: BTreeSet::new(),
                invocation: 0,
                panics: Vec::new(),
                refused_call: None,
            });
        }
        let now = self.counters.last_now.max(envelope.now_ms);
        self.counters.last_now = now;
        let mut apply = Apply {
            state: self,
            index,
            now,
            ids: Ids::new(envelope.seed),
            schema: envelope.schema,
            scope: &envelope.scope,
            caller: &envelope.caller,
            fan_out: 0,
            lineage: Lineage::default(),
            on_panic,
            panics: Vec::new(),
            refused_call: None,
            texts: Texts::default(),
            events: Vec::new(),
            dirty: BTreeSet::new(),
            registrations: Registrations::default(),
        };
        let outcome = match apply.command(&envelope.command) {
            Ok(outcome) => {
                apply.say_registrations()?;
                apply.announce_events()?;
                outcome
            }
            Err(Fail::Refused(error)) => Outcome::Refused(error),
            Err(Fail::Halt(halt)) => return Err(halt),
        };
        let Apply { events, dirty, panics, refused_call, .. } = apply;
        Ok(Applied { outcome, events, dirty, invocation: 0, panics, refused_call })
    }

    /// Notes that the log has got to `index` with an entry that isn't a command (raft's own).
    ///
    /// # Errors
    /// [`Halt::OutOfOrder`] where that was applied already.
    pub fn skip(&mut self, index: u64, term: u64) -> Result<(), Halt> {
        let last = self.counters.applied_index;
        if index <= last {
            return Err(Halt::OutOfOrder { index, last });
        }
        if last > 0 && index / CHECKPOINT_EVERY != last / CHECKPOINT_EVERY {
            self.take_checkpoint(last);
        }
        self.counters.applied_index = index;
        self.counters.applied_term = term;
        Ok(())
    }
}

impl Apply<'_> {
    pub(crate) fn command(&mut self, command: &Command) -> Answer {
        self.check_settings_can_be_stored(command)?;
        self.check_monitoring_is_available(command)?;
        match command {
            Command::CreateCluster(request) => self.create_cluster(request),
            Command::DeleteCluster(request) => self.delete_cluster(request),
            Command::UpdateCluster(request) => self.update_cluster(request),
            Command::UpdateClusterSettings(request) => self.update_cluster_settings(request),
            Command::RegisterTaskDefinition(request) => self.register_task_definition(request),
            Command::DeregisterTaskDefinition(request) => self.deregister_task_definition(request),
            Command::DeleteTaskDefinitions(request) => self.delete_task_definitions(request),
            Command::CreateService(request) => self.create_service(request),
            Command::UpdateService(request) => self.update_service(request),
            Command::DeleteService(request) => self.delete_service(request),
            Command::RunTask(run) => self.run_task(run),
            Command::StartTask(request) => self.start_task(request),
            Command::StopTask(request) => self.stop_task(request),
            Command::DeregisterContainerInstance(request) => self.deregister_instance(request),
            Command::UpdateContainerInstancesState(request) => self.update_instances_state(request),
            Command::PutAttributes(request) => self.put_attributes(request),
            Command::DeleteAttributes(request) => self.delete_attributes(request),
            Command::TagResource(request) => self.tag_resource(request),
            Command::UntagResource(request) => self.untag_resource(request),
            Command::UpdateTaskProtection(request) => self.update_task_protection(request),
            Command::StopServiceDeployment(request) => self.stop_service_deployment(request),
            Command::ContinueServiceDeployment(request) => self.continue_service_deployment(request),
            Command::PutAccountSetting(request) => self.put_account_setting(request),
            Command::PutAccountSettingDefault(request) => self.put_account_setting_default(request),
            Command::DeleteAccountSetting(request) => self.delete_account_setting(request),
            Command::CreateTaskSet(request) => self.create_task_set(request),
            Command::UpdateTaskSet(request) => self.update_task_set(request),
            Command::DeleteTaskSet(request) => self.delete_task_set(request),
            Command::UpdateServicePrimaryTaskSet(request) => self.update_primary_task_set(request),
            Command::CreateCapacityProvider(request) => self.create_capacity_provider(request),
            Command::UpdateCapacityProvider(request) => self.update_capacity_provider(request),
            Command::DeleteCapacityProvider(request) => self.delete_capacity_provider(request),
            Command::PutClusterCapacityProviders(request) => self.put_cluster_capacity_providers(request),
            Command::RegisterContainerInstance(request) => self.register_container_instance(request),
            Command::SubmitTaskStateChange(request) => self.submit_task_state_change(request),
            Command::SubmitContainerStateChange(request) => self.submit_container_state_change(request),
            Command::SubmitAttachmentStateChanges(request) => self.submit_attachment_state_changes(request),
            Command::InterruptTask(interrupt) => self.interrupt_task(interrupt),
            Command::RegisterInstance(register) => self.register_instance(register),
            Command::InstanceConnected(key) => self.instance_connected(*key),
            Command::InstanceDisconnected(key) => self.instance_disconnected(*key),
            Command::ReportStatuses(reports) => self.report_statuses(reports),
            Command::Plan(plan) => self.plan(plan),
            Command::Reap(keys) => Ok(self.reap(keys)),
            Command::Checkpoint { index, digest } => self.checkpoint(*index, *digest),
            Command::PutSettings(settings) => self.put_settings(settings),
            Command::Reset => self.reset(),
            Command::Logs(change) => self.change_logs(change),
            Command::PutNames(names) => self.put_names(names),
            Command::Parameter(change) => self.change_parameter(change),
            Command::Secret(change) => self.change_secret(change),
            Command::Call(call) => self.call(call),
            Command::ForDocument(call) => self.for_document(call),
            Command::SetClock(to) => self.set_clock(*to),
            Command::NewEpoch => Ok(self.new_epoch()),
        }
    }

    /// Refuses a launch type that earlier releases refuse, as long as they may apply this entry.
    fn check_launch_type(&self, launch_type: LaunchType) -> Result<(), AwsError> {
        if launch_type == LaunchType::External && self.schema < SCHEMA_STRICTER {
            return Err(AwsError::unsupported("The launch type EXTERNAL needs this release on all controllers."));
        }
        Ok(())
    }

    /// What a request of this entry is held to.
    const fn rules(&self) -> Rules {
        match self.schema {
            ..SCHEMA_ACCOUNTS => Rules::First,
            SCHEMA_ACCOUNTS..SCHEMA_STRICTER => Rules::Accounts,
            SCHEMA_STRICTER..SCHEMA_KEPT_DATA => Rules::Stricter,
            SCHEMA_KEPT_DATA..crate::command::SCHEMA_FAIR_STORES => Rules::Wider,
            _ => Rules::Recorded,
        }
    }

    /// A refusal whose words have been corrected. Stacks and workflows store refusals, so earlier entries must keep the `former` words.
    fn reworded(&self, former: AwsError, recorded: AwsError) -> AwsError {
        if self.rules() < Rules::Recorded { former } else { recorded }
    }

    /// The number of the envelope's scope, given now where it has none. Changes the state: only after all checks.
    fn scope_for_write(&mut self) -> ScopeId {
        self.number_of(self.scope)
    }

    /// The number of any scope, which is assigned now if the scope has none.
    pub fn number_of(&mut self, scope: &Scope) -> ScopeId {
        if let Some(id) = self.state.scope_id(scope) {
            return id;
        }
        self.state.counters.scopes += 1;
        let id = ScopeId(self.state.counters.scopes);
        self.state.put_scope(id, Arc::new(scope.clone()));
        id
    }

    /// Carries out a part of an entry in another region, where it looks up what has a name.
    pub fn in_scope<T>(&mut self, scope: &Scope, act: impl FnOnce(&mut Apply<'_>) -> T) -> T {
        let mut inner = Apply {
            state: &mut *self.state,
            index: self.index,
            now: self.now,
            ids: self.ids.clone(),
            schema: self.schema,
            scope,
            caller: self.caller,
            fan_out: self.fan_out,
            lineage: self.lineage.clone(),
            on_panic: self.on_panic,
            panics: Vec::new(),
            refused_call: None,
            texts: std::mem::take(&mut self.texts),
            events: std::mem::take(&mut self.events),
            dirty: std::mem::take(&mut self.dirty),
            registrations: std::mem::take(&mut self.registrations),
        };
        let done = act(&mut inner);
        self.fan_out = inner.fan_out;
        self.panics.append(&mut inner.panics);
        let Apply { ids, texts, events, dirty, registrations, .. } = inner;
        (self.ids, self.texts, self.events, self.dirty, self.registrations) =
            (ids, texts, events, dirty, registrations);
        done
    }

    /// The chain of rules that has led to the current work. It is empty before [`SCHEMA_KEPT_DATA`], so storing it needs no gate.
    #[must_use]
    pub const fn lineage(&self) -> &Lineage {
        &self.lineage
    }

    /// Does a part of an entry as the consequence of a chain of rules. With `None`, the current chain stays.
    pub fn caused_by<T>(&mut self, lineage: Option<Lineage>, act: impl FnOnce(&mut Self) -> T) -> T {
        let Some(lineage) = lineage else { return act(self) };
        let outer = std::mem::take(&mut self.lineage);
        self.set_lineage(lineage);
        let result = act(self);
        self.lineage = outer;
        result
    }

    pub(crate) fn set_lineage(&mut self, lineage: Lineage) {
        if self.schema >= SCHEMA_KEPT_DATA {
            self.lineage = lineage;
        }
    }

    /// The principal to store for automation that this entry sets up ([`crate::timer::Actor::creator`]). It is empty before
    /// [`SCHEMA_KEPT_DATA`].
    #[must_use]
    pub fn creator(&self) -> String {
        if self.schema >= SCHEMA_KEPT_DATA { self.caller.to_owned() } else { String::new() }
    }

    /// Tells the reconcilers to look at a row.
    pub fn mark(&mut self, key: Key) {
        self.dirty.insert(key);
    }

    /// Emits an event about something in a cluster.
    fn emit(&mut self, cluster: ClusterId, kind: EventKind) -> Result<(), Halt> {
        let id = self.ids.bits();
        let row = self.state.cluster(cluster).ok_or_else(|| self.contradiction("an event of no cluster"))?;
        let scope = self.state.scope(row.scope).ok_or_else(|| self.contradiction("a cluster of no scope"))?;
        self.events.push(Event {
            index: self.index,
            ordinal: u32::try_from(self.events.len()).unwrap_or(u32::MAX),
            at: self.now,
            id,
            scope: Arc::clone(scope),
            cluster: Arc::clone(&row.name),
            kind,
        });
        Ok(())
    }

    /// The halt for a state that contradicts itself.
    pub fn contradiction(&self, what: impl Into<String>) -> Halt {
        Halt::Contradiction { index: self.index, what: what.into() }
    }
}
