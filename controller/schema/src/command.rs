//! What the log carries: an envelope with one command. API writes are the ECS requests themselves.
//!
//! Encoded by [`crate::codec`] alone: the shape of these types is free to change, the encoding isn't.

use drydock_model::arn::Scope;
use drydock_model::capacity::Serves;
use drydock_model::doubts::Doubtful as _;
use drydock_model::error::AwsError;
use drydock_model::requests::deployment_configuration::has_idle_bake_time;
use drydock_model::resources::Available;
use drydock_model::status::{ContainerStatus, HealthStatus, StopCode, TaskStatus};
use drydock_proto::{ecs, logs, secretsmanager as sm, ssm};

use crate::key::{InstanceKey, Key, Millis, TaskKey};
use crate::plan::Plan;
use crate::row::{AttachmentRow, BindingRow, InterfaceRow, Names, Sealed, Settings, TargetRow};

/// The version of the command encoding that this build writes, and the highest that it reads. Since 2, ids of new tasks sort by
/// their age; entries of 1 give the ids that they gave when they were written. Since 3, rules that were obeyed
/// in part are obeyed in full: whatever is behind [`SCHEMA_CORRECTED`]. Since 4, requests do what they do on real accounts, where
/// the first release did something else: whatever is behind [`SCHEMA_ACCOUNTS`]. Since 5, there are [`Command::Call`] and documents.
/// Since 6, more requests behave as on AWS: whatever is behind [`SCHEMA_STRICTER`]. Since 7, the state knows where applications' data is:
/// whatever is behind [`SCHEMA_KEPT_DATA`]. Since 8, stores are shared fairly: whatever is behind [`SCHEMA_FAIR_STORES`].
/// Since 9, credentials are sealed: whatever is behind [`SCHEMA_SEALED`].
///
/// A release that adds a write to any service has a new schema.
pub const SCHEMA: u32 = 9;
/// The first whose tasks have such ids.
pub const SCHEMA_AGED_IDS: u32 = 2;
/// The first whose rollbacks restore the whole revision, whose deadlines have room for the timeouts of containers, and whose
/// overrides are checked as a registration is.
pub const SCHEMA_CORRECTED: u32 = 3;
/// The first that the first release can't read. An entry of an earlier schema has the effect that it has there, to the byte: members
/// of both releases apply it side by side.
pub const SCHEMA_ACCOUNTS: u32 = 4;
/// The first with [`Command::Call`].
pub const SCHEMA_CALLS: u32 = 5;
/// The first that release 0.2.0 can't read. It obeys parameters that the release ignored, and refuses requests that AWS refuses.
pub const SCHEMA_STRICTER: u32 = 6;
/// The first that release 0.3.0 can't read. Snapshots of databases are blobs, and tasks stay with the data of their file systems.
pub const SCHEMA_KEPT_DATA: u32 = 7;
/// The first that release 0.4.0 can't read. Retention counts running time, and the resource that fills a store pays for it.
pub const SCHEMA_FAIR_STORES: u32 = 8;
/// The first that release 0.5.0 can't read. Credentials are sealed before they enter the log.
pub const SCHEMA_SEALED: u32 = 9;
/// What the first release writes, and the highest that it reads.
pub const SCHEMA_FIRST_RELEASE: u32 = 3;
/// The schema of the latest release. Entries up to this schema must keep their effect, so a new or changed write needs a higher
/// [`SCHEMA`].
pub const SCHEMA_RELEASED: u32 = 8;
const _: () = assert!(SCHEMA_RELEASED <= SCHEMA);

/// Largest encoded envelope, in bytes: a larger one is refused by [`crate::codec::encode`] before it is proposed. It is
/// the most that one entry of the log may have.
pub const ENVELOPE_BYTES_MAX: usize = 512 * 1024;

/// One log entry.
#[derive(Debug, Clone, PartialEq)]
pub struct Envelope {
    /// The proposer's term. An entry of another term is refused at apply: its proposer was no longer the leader.
    pub epoch: u64,
    /// The state's time as the proposer has it; apply uses the largest since the last [`Command::SetClock`].
    pub now_ms: Millis,
    /// All ids that this command makes come from it.
    pub seed: u128,
    /// [`SCHEMA`] of the writer.
    pub schema: u32,
    /// Region and account in which the request is made.
    pub scope: Scope,
    /// Who asked: ARN of a principal, or the name of a part of the control plane. Shown as `createdBy`.
    pub caller: String,
    /// What to do.
    pub command: Command,
}

/// The closed set of commands.
#[derive(Debug, Clone, PartialEq)]
#[allow(missing_docs, reason = "API writes are named as ECS's operations")]
pub enum Command {
    CreateCluster(Box<ecs::CreateClusterRequest>),
    DeleteCluster(ecs::DeleteClusterRequest),
    UpdateCluster(Box<ecs::UpdateClusterRequest>),
    UpdateClusterSettings(ecs::UpdateClusterSettingsRequest),
    RegisterTaskDefinition(Box<ecs::RegisterTaskDefinitionRequest>),
    DeregisterTaskDefinition(ecs::DeregisterTaskDefinitionRequest),
    DeleteTaskDefinitions(ecs::DeleteTaskDefinitionsRequest),
    CreateService(Box<ecs::CreateServiceRequest>),
    UpdateService(Box<ecs::UpdateServiceRequest>),
    DeleteService(ecs::DeleteServiceRequest),
    /// Its placement was decided by the leader; apply checks that it fits.
    RunTask(Box<RunTask>),
    StartTask(Box<ecs::StartTaskRequest>),
    StopTask(ecs::StopTaskRequest),
    DeregisterContainerInstance(ecs::DeregisterContainerInstanceRequest),
    UpdateContainerInstancesState(ecs::UpdateContainerInstancesStateRequest),
    PutAttributes(ecs::PutAttributesRequest),
    DeleteAttributes(ecs::DeleteAttributesRequest),
    TagResource(ecs::TagResourceRequest),
    UntagResource(ecs::UntagResourceRequest),
    UpdateTaskProtection(ecs::UpdateTaskProtectionRequest),
    StopServiceDeployment(ecs::StopServiceDeploymentRequest),
    ContinueServiceDeployment(ecs::ContinueServiceDeploymentRequest),
    PutAccountSetting(ecs::PutAccountSettingRequest),
    PutAccountSettingDefault(ecs::PutAccountSettingDefaultRequest),
    DeleteAccountSetting(ecs::DeleteAccountSettingRequest),
    CreateTaskSet(Box<ecs::CreateTaskSetRequest>),
    UpdateTaskSet(ecs::UpdateTaskSetRequest),
    DeleteTaskSet(ecs::DeleteTaskSetRequest),
    UpdateServicePrimaryTaskSet(ecs::UpdateServicePrimaryTaskSetRequest),
    CreateCapacityProvider(Box<ecs::CreateCapacityProviderRequest>),
    UpdateCapacityProvider(Box<ecs::UpdateCapacityProviderRequest>),
    DeleteCapacityProvider(ecs::DeleteCapacityProviderRequest),
    PutClusterCapacityProviders(ecs::PutClusterCapacityProvidersRequest),

    RegisterContainerInstance(Box<ecs::RegisterContainerInstanceRequest>),
    SubmitTaskStateChange(Box<ecs::SubmitTaskStateChangeRequest>),
    SubmitContainerStateChange(ecs::SubmitContainerStateChangeRequest),
    SubmitAttachmentStateChanges(ecs::SubmitAttachmentStateChangesRequest),

    /// Takes a Spot task's capacity away, as AWS would.
    InterruptTask(InterruptTask),

    /// An agent joins; one with a known token is the same instance again.
    RegisterInstance(Box<RegisterInstance>),
    /// An agent's session began.
    InstanceConnected(InstanceKey),
    /// An agent's session ended, or its deadline passed.
    InstanceDisconnected(InstanceKey),
    /// What agents said of tasks, folded to the latest of each.
    ReportStatuses(Vec<TaskReport>),

    /// What reconcilers decided.
    Plan(Plan),
    /// Rows whose retention is over.
    Reap(Vec<Key>),

    /// Compares digests: see `drydock_state::State::latest_checkpoint`.
    Checkpoint {
        index: u64,
        digest: u64,
    },
    /// Replaces all settings.
    PutSettings(Settings),
    /// Removes all that requests made; agents stay.
    Reset,
    /// Changes the log groups and streams of CloudWatch Logs.
    Logs(LogChange),
    /// Replaces the names of an account that isn't here.
    PutNames(Box<Names>),
    /// Changes the parameter store.
    Parameter(ParameterChange),
    /// Changes the secrets store.
    Secret(SecretChange),
    /// A write of a service beside ECS, which the attached `drydock_state::services::Services` apply.
    Call(Call),
    /// A write whose result reaches the document that asked for it. Since [`SCHEMA_STRICTER`].
    ForDocument(Box<ForDocument>),
    /// Sets the state's time, in milliseconds since 1970: the only one that may set it back, or far ahead. Since
    /// [`SCHEMA_ACCOUNTS`]. What waits goes on waiting for as long as it had left.
    SetClock(Millis),
    /// The first entry of a leader's term: once it is applied, all earlier ones are.
    NewEpoch,
}

/// A write as the client sent it, or as its service has prepared it for the log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Call {
    /// The path of its rpc: `/drydock.iam.v1.Iam/CreateRole`.
    pub operation: String,
    /// The message.
    pub request: Vec<u8>,
}

/// A write of CloudWatch Logs, but for events: those never enter the log.
#[derive(Debug, Clone, PartialEq)]
pub enum LogChange {
    /// CreateLogGroup.
    CreateGroup(logs::CreateLogGroupRequest),
    /// DeleteLogGroup.
    DeleteGroup(logs::DeleteLogGroupRequest),
    /// PutRetentionPolicy.
    PutRetention(logs::PutRetentionPolicyRequest),
    /// DeleteRetentionPolicy.
    DeleteRetention(logs::DeleteRetentionPolicyRequest),
    /// CreateLogStream.
    CreateStream(logs::CreateLogStreamRequest),
    /// DeleteLogStream.
    DeleteStream(logs::DeleteLogStreamRequest),
    /// TagResource.
    Tag(logs::TagResourceRequest),
    /// UntagResource.
    Untag(logs::UntagResourceRequest),
    /// An agent keeps the events of a stream from now on.
    Place {
        /// The group's name.
        group: String,
        /// The stream's.
        stream: String,
        /// The agent's instance.
        instance: InstanceKey,
    },
}

/// A write of Systems Manager's parameter store.
#[derive(Debug, Clone, PartialEq)]
pub enum ParameterChange {
    /// PutParameter.
    Put(Box<PutParameter>),
    /// DeleteParameter: one that isn't there is refused.
    Delete(ssm::DeleteParameterRequest),
    /// DeleteParameters.
    DeleteAll(ssm::DeleteParametersRequest),
    /// AddTagsToResource.
    Tag(ssm::AddTagsToResourceRequest),
    /// RemoveTagsFromResource.
    Untag(ssm::RemoveTagsFromResourceRequest),
}

/// A write of Secrets Manager. Requests are as the client sent them, without their values.
#[derive(Debug, Clone, PartialEq)]
pub enum SecretChange {
    /// CreateSecret, with the first version where it has one.
    Create(Box<sm::CreateSecretRequest>, Option<NewSecretValue>),
    /// PutSecretValue.
    Put(sm::PutSecretValueRequest, NewSecretValue),
    /// UpdateSecret, with a new version where it has one.
    Update(sm::UpdateSecretRequest, Option<NewSecretValue>),
    /// DeleteSecret.
    Delete(sm::DeleteSecretRequest),
    /// RestoreSecret.
    Restore(sm::RestoreSecretRequest),
    /// TagResource.
    Tag(sm::TagResourceRequest),
    /// UntagResource.
    Untag(sm::UntagResourceRequest),
    /// UpdateSecretVersionStage.
    Stage(sm::UpdateSecretVersionStageRequest),
    /// PutResourcePolicy.
    PutPolicy(sm::PutResourcePolicyRequest),
    /// DeleteResourcePolicy.
    DeletePolicy(sm::DeleteResourcePolicyRequest),
    /// RotateSecret.
    Rotate(sm::RotateSecretRequest),
    /// CancelRotateSecret.
    CancelRotation(sm::CancelRotateSecretRequest),
    /// ReplicateSecretToRegions.
    Replicate(sm::ReplicateSecretToRegionsRequest),
    /// RemoveRegionsFromReplication.
    RemoveReplicas(sm::RemoveRegionsFromReplicationRequest),
}

/// A version of a secret to come.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NewSecretValue {
    /// The client's token, or one that the proposer has made.
    pub version_id: String,
    /// Whether the value is bytes, and not text.
    pub binary: bool,
    /// The value, sealed for this secret and this version: the same value is the same bytes.
    pub value: Sealed,
}

/// PutParameter, whose value the proposer has sealed.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PutParameter {
    /// As the client sent it, without the value.
    pub request: ssm::PutParameterRequest,
    /// The value.
    pub value: Sealed,
}

/// RunTask with the placement that the leader decided.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct RunTask {
    /// As the client sent it.
    pub request: ecs::RunTaskRequest,
    /// An instance for each task of `count`; or for some, and why the others have none.
    pub placements: Vec<Placement>,
}

/// Where one task of a RunTask goes, or why some go nowhere.
#[derive(Debug, Clone, PartialEq)]
pub enum Placement {
    /// On the instance with this id, in the request's cluster.
    On(u128),
    /// By a capacity provider.
    Provided {
        /// Its name.
        provider: Box<str>,
        /// An instance of it; none where the task waits for one.
        instance: Option<u128>,
    },
    /// A failure of the answer: of one instance that took none.
    Failed(ecs::Failure),
}

/// A Spot interruption.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InterruptTask {
    /// Name or ARN; empty: the default one.
    pub cluster: String,
    /// Id or ARN.
    pub task: String,
}

/// Most reports in one ReportStatuses; the dispatcher splits above.
pub const REPORTS_MAX: usize = 10_000;

/// Most keys in one Reap; the collector splits above.
pub const REAP_MAX: usize = 1_000;

/// An agent's registration.
#[derive(Debug, Clone, PartialEq)]
pub struct RegisterInstance {
    /// Name of the cluster. `default` is created where it is missing, as ECS's agent does.
    pub cluster: String,
    /// Random, made at the agent's first start.
    pub token: String,
    /// What it has; the taken ports are those it reserves.
    pub capacity: Available,
    /// Built-in, capability and custom attributes.
    pub attributes: Vec<ecs::Attribute>,
    /// EC2's id; empty where there is none.
    pub ec2_instance_id: String,
    /// The agent's version.
    pub agent_version: String,
    /// Docker's version; empty with the simulated runtime.
    pub docker_version: String,
    /// `docker` or `simulated`.
    pub runtime: String,
    /// Its tags.
    pub tags: Vec<ecs::Tag>,
    /// Which tasks it is there for.
    pub serves: Serves,
    /// The capacity provider whose group it is of; empty where it is of none.
    pub capacity_provider: String,
}

/// What an agent said of one task.
#[derive(Debug, Clone, PartialEq)]
pub struct TaskReport {
    /// Which.
    pub task: TaskKey,
    /// The instance whose session it came by: only that of the task counts.
    pub instance: u128,
    /// Grows with each report of the task.
    pub sequence: u64,
    /// How far it is.
    pub last_status: TaskStatus,
    /// Of the task.
    pub health: HealthStatus,
    /// Why it stops.
    pub stop_code: Option<StopCode>,
    /// In words; empty where there is nothing to say.
    pub stopped_reason: String,
    /// When what happened, by the agent's clock.
    pub times: ReportTimes,
    /// Its containers, by name.
    pub containers: Vec<ContainerReport>,
    /// All its attachments; empty leaves those that are known.
    pub attachments: Vec<AttachmentRow>,
    /// All its targets.
    pub targets: Vec<TargetRow>,
}

/// Timestamps of a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[allow(missing_docs, reason = "named as in ECS's Task")]
pub struct ReportTimes {
    pub pull_started_at: Option<Millis>,
    pub pull_stopped_at: Option<Millis>,
    pub started_at: Option<Millis>,
    pub stopping_at: Option<Millis>,
    pub execution_stopped_at: Option<Millis>,
    pub stopped_at: Option<Millis>,
}

/// What an agent said of one container.
#[derive(Debug, Clone, PartialEq)]
pub struct ContainerReport {
    /// As in the task definition; others are ignored.
    pub name: String,
    /// How far it is.
    pub last_status: ContainerStatus,
    /// Where it has exited.
    pub exit_code: Option<i32>,
    /// Empty where there is nothing to say.
    pub reason: String,
    /// Of the runtime; empty before it is created.
    pub runtime_id: String,
    /// Empty before the pull.
    pub image_digest: String,
    /// Of its health check.
    pub health: HealthStatus,
    /// Host ports.
    pub network_bindings: Vec<BindingRow>,
    /// awsvpc addresses.
    pub network_interfaces: Vec<InterfaceRow>,
    /// Restarts under its restart policy.
    pub restart_count: u32,
}

impl LogChange {
    const fn name(&self) -> &'static str {
        match self {
            Self::CreateGroup(_) => "CreateLogGroup",
            Self::DeleteGroup(_) => "DeleteLogGroup",
            Self::PutRetention(_) => "PutRetentionPolicy",
            Self::DeleteRetention(_) => "DeleteRetentionPolicy",
            Self::CreateStream(_) => "CreateLogStream",
            Self::DeleteStream(_) => "DeleteLogStream",
            Self::Tag(_) => "TagLogGroup",
            Self::Untag(_) => "UntagLogGroup",
            Self::Place { .. } => "PlaceLogStream",
        }
    }
}

impl SecretChange {
    /// Whether the change has settings that releases before [`SCHEMA_KEPT_DATA`] refuse or don't know.
    #[must_use]
    pub fn has_settings(&self) -> bool {
        match self {
            Self::Create(request, _) => {
                !request.add_replica_regions.is_empty()
                    || request.force_overwrite_replica_secret()
                    || !request.r#type().is_empty()
            }
            Self::Update(request, _) => !request.r#type().is_empty(),
            Self::Put(request, _) => request.rotation_token.is_some(),
            Self::Delete(_) | Self::Restore(_) | Self::Tag(_) | Self::Untag(_) | Self::Stage(_) => false,
            Self::PutPolicy(_)
            | Self::DeletePolicy(_)
            | Self::Rotate(_)
            | Self::CancelRotation(_)
            | Self::Replicate(_)
            | Self::RemoveReplicas(_) => true,
        }
    }
}

impl Command {
    /// The first schema that has it: before all controllers read that, it can't be written. `of_call` says it for a service's operation.
    #[must_use]
    pub fn since(&self, of_call: &dyn Fn(&str) -> u32) -> u32 {
        match self {
            Self::Secret(change) if change.has_settings() => SCHEMA_KEPT_DATA,
            Self::Parameter(ParameterChange::Put(put))
                if drydock_model::requests::parameters::has_policies(&put.request) =>
            {
                SCHEMA_KEPT_DATA
            }
            Self::SetClock(_) => SCHEMA_ACCOUNTS,
            Self::Call(call)
                if call.operation == <ecs::UpdateContainerAgentRequest as drydock_proto::Operation>::PATH =>
            {
                SCHEMA_KEPT_DATA
            }
            Self::Call(call) => of_call(&call.operation),
            Self::CreateTaskSet(request) if !request.service_registries.is_empty() => SCHEMA_STRICTER,
            Self::CreateService(request)
                if request.deployment_configuration.as_ref().is_some_and(has_idle_bake_time) =>
            {
                SCHEMA_FAIR_STORES
            }
            Self::CreateService(request) if request.doubt().is_some() => SCHEMA_FAIR_STORES,
            Self::UpdateService(request) if request.doubt().is_some() => SCHEMA_FAIR_STORES,
            Self::UpdateTaskProtection(request) if request.doubt().is_some() => SCHEMA_FAIR_STORES,
            Self::RegisterTaskDefinition(request) if request.doubt().is_some() => SCHEMA_FAIR_STORES,
            Self::ForDocument(call) => {
                call.command.as_ref().map_or(0, |command| command.since(of_call)).max(SCHEMA_STRICTER)
            }
            _ => SCHEMA_FIRST_RELEASE,
        }
    }

    /// Its name, for logs and metrics.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::CreateCluster(_) => "CreateCluster",
            Self::DeleteCluster(_) => "DeleteCluster",
            Self::UpdateCluster(_) => "UpdateCluster",
            Self::UpdateClusterSettings(_) => "UpdateClusterSettings",
            Self::RegisterTaskDefinition(_) => "RegisterTaskDefinition",
            Self::DeregisterTaskDefinition(_) => "DeregisterTaskDefinition",
            Self::DeleteTaskDefinitions(_) => "DeleteTaskDefinitions",
            Self::CreateService(_) => "CreateService",
            Self::UpdateService(_) => "UpdateService",
            Self::DeleteService(_) => "DeleteService",
            Self::RunTask(_) => "RunTask",
            Self::StartTask(_) => "StartTask",
            Self::StopTask(_) => "StopTask",
            Self::DeregisterContainerInstance(_) => "DeregisterContainerInstance",
            Self::UpdateContainerInstancesState(_) => "UpdateContainerInstancesState",
            Self::PutAttributes(_) => "PutAttributes",
            Self::DeleteAttributes(_) => "DeleteAttributes",
            Self::TagResource(_) => "TagResource",
            Self::UntagResource(_) => "UntagResource",
            Self::UpdateTaskProtection(_) => "UpdateTaskProtection",
            Self::StopServiceDeployment(_) => "StopServiceDeployment",
            Self::ContinueServiceDeployment(_) => "ContinueServiceDeployment",
            Self::PutAccountSetting(_) => "PutAccountSetting",
            Self::PutAccountSettingDefault(_) => "PutAccountSettingDefault",
            Self::DeleteAccountSetting(_) => "DeleteAccountSetting",
            Self::CreateTaskSet(_) => "CreateTaskSet",
            Self::UpdateTaskSet(_) => "UpdateTaskSet",
            Self::DeleteTaskSet(_) => "DeleteTaskSet",
            Self::UpdateServicePrimaryTaskSet(_) => "UpdateServicePrimaryTaskSet",
            Self::CreateCapacityProvider(_) => "CreateCapacityProvider",
            Self::UpdateCapacityProvider(_) => "UpdateCapacityProvider",
            Self::DeleteCapacityProvider(_) => "DeleteCapacityProvider",
            Self::PutClusterCapacityProviders(_) => "PutClusterCapacityProviders",
            Self::RegisterContainerInstance(_) => "RegisterContainerInstance",
            Self::SubmitTaskStateChange(_) => "SubmitTaskStateChange",
            Self::SubmitContainerStateChange(_) => "SubmitContainerStateChange",
            Self::SubmitAttachmentStateChanges(_) => "SubmitAttachmentStateChanges",
            Self::InterruptTask(_) => "InterruptTask",
            Self::RegisterInstance(_) => "RegisterInstance",
            Self::InstanceConnected(_) => "InstanceConnected",
            Self::InstanceDisconnected(_) => "InstanceDisconnected",
            Self::ReportStatuses(_) => "ReportStatuses",
            Self::Plan(_) => "Plan",
            Self::Reap(_) => "Reap",
            Self::Checkpoint { .. } => "Checkpoint",
            Self::PutSettings(_) => "PutSettings",
            Self::Reset => "Reset",
            Self::PutNames(_) => "PutNames",
            Self::Logs(change) => change.name(),
            Self::Parameter(change) => match change {
                ParameterChange::Put(_) => "PutParameter",
                ParameterChange::Delete(_) => "DeleteParameter",
                ParameterChange::DeleteAll(_) => "DeleteParameters",
                ParameterChange::Tag(_) => "AddTagsToResource",
                ParameterChange::Untag(_) => "RemoveTagsFromResource",
            },
            Self::Secret(change) => match change {
                SecretChange::Create(..) => "CreateSecret",
                SecretChange::Put(..) => "PutSecretValue",
                SecretChange::Update(..) => "UpdateSecret",
                SecretChange::Delete(_) => "DeleteSecret",
                SecretChange::Restore(_) => "RestoreSecret",
                SecretChange::Tag(_) => "TagSecret",
                SecretChange::Untag(_) => "UntagSecret",
                SecretChange::Stage(_) => "UpdateSecretVersionStage",
                SecretChange::PutPolicy(_) => "PutResourcePolicy",
                SecretChange::DeletePolicy(_) => "DeleteResourcePolicy",
                SecretChange::Rotate(_) => "RotateSecret",
                SecretChange::CancelRotation(_) => "CancelRotateSecret",
                SecretChange::Replicate(_) => "ReplicateSecretToRegions",
                SecretChange::RemoveReplicas(_) => "RemoveRegionsFromReplication",
            },
            Self::Call(_) => "Call",
            Self::ForDocument(_) => "ForDocument",
            Self::SetClock(_) => "SetClock",
            Self::NewEpoch => "NewEpoch",
        }
    }
}

/// A write that a document asked for. The document is in the envelope's region and account.
#[derive(Debug, Clone, PartialEq)]
pub struct ForDocument {
    /// The document's kind.
    pub kind: String,
    /// The document's name.
    pub name: String,
    /// The [version](crate::row::DocumentRow::version) that asked.
    pub version: u64,
    /// The write, or the reason why the leader refused the request.
    pub command: Result<Command, Refusal>,
}

/// Why a call for a document was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// AWS's name of the exception: `ServiceNotFoundException`.
    pub exception: String,
    /// The exception's message.
    pub message: String,
}

impl From<AwsError> for Refusal {
    fn from(error: AwsError) -> Self {
        Self { exception: error.name.as_str().to_owned(), message: error.message }
    }
}
