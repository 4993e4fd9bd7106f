//! Rows of tasks: compact, since there may be a million. ARNs, images and names are rendered from the definition.

use std::borrow::Cow;
use std::net::Ipv4Addr;
use std::sync::Arc;

use drydock_model::managed_instances::DAEMON_PREFIX;
use drydock_model::resources::Needs;
use drydock_model::status::{ContainerStatus, DesiredStatus, HealthStatus, StopCause, StopCode, TaskStatus};
use drydock_proto::ecs;

use super::TargetRow;
use crate::key::{ClusterId, DefinitionKey, DeploymentKey, InstanceKey, Millis, RevisionKey, ServiceKey, TaskKey};

/// A task.
#[derive(Debug, Clone, PartialEq)]
pub struct TaskRow {
    /// Cluster and id.
    pub key: TaskKey,
    /// ECS's `version`: +1 on every change that emits an event.
    pub version: u64,
    /// What it runs.
    pub definition: DefinitionKey,
    /// How it was launched; shared by the tasks of a RunTask, and by those of a service revision.
    pub launch: Arc<TaskLaunch>,
    /// The service that owns it.
    pub service: Option<TaskOwner>,
    /// `family:…`, `service:…`, or what RunTask said.
    pub group: Arc<str>,
    /// `ecs-svc/…`, or what RunTask said.
    pub started_by: Option<Arc<str>>,
    /// Name of the capacity provider that was chosen for it.
    pub capacity_provider: Option<Arc<str>>,
    /// Id of the instance it is bound to; none while it waits for one of its capacity provider.
    pub instance: Option<u128>,
    /// The cluster that this instance is in, where it is another one: on Fargate.
    pub hosted_by: Option<ClusterId>,
    /// Zone of that instance.
    pub availability_zone: Option<Arc<str>>,
    /// Ids of the GPUs that it holds.
    pub gpus: Option<Arc<Vec<Box<str>>>>,
    /// How far it has come. Only grows.
    pub last_status: TaskStatus,
    /// Where it should go: from RUNNING to STOPPED, once.
    pub desired_status: DesiredStatus,
    /// As its agent last said.
    pub health: HealthStatus,
    /// When `health` became what it is.
    pub health_since: Option<Millis>,
    /// Why it stops or stopped.
    pub stop_code: Option<StopCode>,
    /// What decided it, where the controllers did.
    pub stop_cause: Option<StopCause>,
    /// In words.
    pub stopped_reason: Option<Arc<String>>,
    /// Sequence of the last report that was taken; a report with the same or a lower one is late and changes nothing.
    pub report_sequence: u64,
    /// When what happened.
    pub times: TaskTimes,
    /// What the agent said of the containers, in the order of the definition. Empty before its first report.
    pub containers: Arc<[ContainerRow]>,
    /// Network interfaces and volumes, as the agent reported them.
    pub attachments: Arc<[AttachmentRow]>,
    /// What load balancers lead to in it, as its agent last said.
    pub targets: Arc<[TargetRow]>,
    /// The address of its network interface (awsvpc), from when it is bound until it has ended.
    pub private_ipv4: Option<Ipv4Addr>,
    /// Its tags, with those that propagated to it when it was created.
    pub tags: Arc<[ecs::Tag]>,
    /// By when its status must have changed, whatever it is: the start limit before RUNNING, the stop limit once told to
    /// stop, the end of its retention when STOPPED; none while it RUNS.
    pub deadline: Option<Millis>,
    /// Scale-in protection: until then neither scale-in nor a deployment stops it. Unset once it is told to stop.
    pub protected_until: Option<Millis>,
    /// It holds none of its instance's CPU and memory. This is stored, because the instance's attributes may change while it runs.
    pub is_unreserved: bool,
}

// With its reference counts, a row fits the allocator's class of 512 bytes. The next class has 640 bytes. This is why the GPUs and the reason
// are behind thin pointers.
const _: () = assert!(size_of::<TaskRow>() <= 496);

/// The service, deployment and revision that a task belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TaskOwner {
    /// The service.
    pub service: ServiceKey,
    /// Number of the deployment or task set that started it.
    pub deployment: u64,
    /// Number of the revision that it runs.
    pub revision: u64,
}

/// A task's timestamps, each set at most once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[allow(missing_docs, reason = "named as in ECS's Task")]
pub struct TaskTimes {
    pub created_at: Millis,
    /// When the instance that it is bound to was told, at the latest; ECS's `connectivityAt`.
    pub connectivity_at: Option<Millis>,
    pub pull_started_at: Option<Millis>,
    pub pull_stopped_at: Option<Millis>,
    pub started_at: Option<Millis>,
    /// When it was told to stop.
    pub stopping_at: Option<Millis>,
    pub execution_stopped_at: Option<Millis>,
    pub stopped_at: Option<Millis>,
    /// When `lastStatus` last changed, by the log's time (the agent's clock has no say in decisions).
    pub status_since: Millis,
}

/// How a task was launched. Immutable.
#[derive(Debug, Clone, PartialEq)]
pub struct TaskLaunch {
    /// EC2, FARGATE or EXTERNAL.
    pub launch_type: ecs::LaunchType,
    /// FARGATE only.
    pub platform_version: Option<Box<str>>,
    /// What it takes of an instance.
    pub needs: Needs,
    /// As given to RunTask or StartTask.
    pub overrides: Option<ecs::TaskOverride>,
    /// awsvpc only.
    pub network_configuration: Option<ecs::NetworkConfiguration>,
    /// ECS Exec.
    pub enable_execute_command: bool,
    /// Whether ECS's own tags are added when rendering.
    pub enable_ecs_managed_tags: bool,
    /// As given to RunTask, for a task that waits for capacity; a service's are in its row.
    pub placement_constraints: Vec<ecs::PlacementConstraint>,
    /// The same of the strategies.
    pub placement_strategy: Vec<ecs::PlacementStrategy>,
    /// EBS volumes configured at launch.
    pub volume_configurations: Vec<ecs::TaskVolumeConfiguration>,
}

/// One container of a task, as its agent last reported it. Its name and image are the definition's.
#[derive(Debug, Clone, PartialEq)]
pub struct ContainerRow {
    /// PENDING, RUNNING or STOPPED.
    pub last_status: ContainerStatus,
    /// Where it has exited.
    pub exit_code: Option<i32>,
    /// Why it stopped or didn't start.
    pub reason: Option<Box<str>>,
    /// Of the container runtime.
    pub runtime_id: Option<Box<str>>,
    /// Digest of its image; shared by tasks of the same image.
    pub image_digest: Option<Arc<str>>,
    /// Of its health check.
    pub health: HealthStatus,
    /// Host ports.
    pub network_bindings: Box<[BindingRow]>,
    /// awsvpc addresses.
    pub network_interfaces: Box<[InterfaceRow]>,
    /// Restarts under its restart policy.
    pub restart_count: u32,
}

/// A host port that leads to a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BindingRow {
    /// Mostly `0.0.0.0`.
    pub bind_ip: Box<str>,
    /// In the container; 0 where a range was given.
    pub container_port: u16,
    /// On the instance; 0 where a range was given.
    pub host_port: u16,
    /// UDP, else TCP.
    pub udp: bool,
    /// `from-to`, in the container.
    pub container_port_range: Option<Box<str>>,
    /// `from-to`, on the instance.
    pub host_port_range: Option<Box<str>>,
}

impl BindingRow {
    /// Characters of an address or a range that are kept.
    const TEXT_CHARS_MAX: usize = 64;

    /// As an agent tells it. A port that is none counts as 0.
    #[must_use]
    pub fn of(binding: &ecs::NetworkBinding) -> Self {
        let port = |port: Option<i32>| port.and_then(|port| u16::try_from(port).ok()).unwrap_or_default();
        let kept = |text: &str| text.chars().take(Self::TEXT_CHARS_MAX).collect::<String>().into_boxed_str();
        Self {
            bind_ip: kept(binding.bind_ip()),
            container_port: port(binding.container_port),
            host_port: port(binding.host_port),
            udp: binding.protocol() == ecs::TransportProtocol::Udp,
            container_port_range: binding.container_port_range.as_deref().map(kept),
            host_port_range: binding.host_port_range.as_deref().map(kept),
        }
    }
}

/// An address of a container (awsvpc).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InterfaceRow {
    /// The attachment that brought it.
    pub attachment_id: Box<str>,
    /// Its private IPv4 address.
    pub private_ipv4: Option<Box<str>>,
    /// Its IPv6 address.
    pub ipv6: Option<Box<str>>,
}

/// A network interface or volume attached to a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttachmentRow {
    /// A UUID.
    pub id: Box<str>,
    /// `ElasticNetworkInterface` in the API's spelling.
    pub kind: Box<str>,
    /// PRECREATED … DELETED.
    pub status: Box<str>,
    /// Name and value pairs.
    pub details: Box<[(Box<str>, Box<str>)]>,
}

/// What a network interface's details are made from.
#[derive(Debug, Clone, Copy)]
pub struct Interface<'a> {
    /// Its address.
    pub private_ipv4: Ipv4Addr,
    /// For its id; as unique as the task's.
    pub number: u128,
    /// Where it is.
    pub region: &'a str,
}

/// As EC2 names what has an address in a VPC: of its oldest region without the region's name.
fn private_dns_name(address: Ipv4Addr, region: &str) -> String {
    let [a, b, c, d] = address.octets();
    match region {
        "us-east-1" => format!("ip-{a}-{b}-{c}-{d}.ec2.internal"),
        region => format!("ip-{a}-{b}-{c}-{d}.{region}.compute.internal"),
    }
}

impl AttachmentRow {
    /// `type` of a network interface in the API; events spell it `eni`.
    pub const NETWORK_INTERFACE: &str = "ElasticNetworkInterface";
    const PRECREATED: &str = "PRECREATED";
    const ATTACHED: &str = "ATTACHED";
    /// The name of the detail that ECS tells from the beginning.
    pub const SUBNET: &str = "subnetId";

    /// The network interface that a task will get: nobody has taken it up yet.
    #[must_use]
    pub fn precreated(id: &str) -> Self {
        Self {
            id: id.into(),
            kind: Self::NETWORK_INTERFACE.into(),
            status: Self::PRECREATED.into(),
            details: Box::default(),
        }
    }

    /// The same, in a subnet.
    #[must_use]
    pub fn placed_in(&self, subnet: &str) -> Self {
        Self { details: [(Self::SUBNET.into(), subnet.into())].into(), ..self.clone() }
    }

    /// The same, in a subnet, with all that is told of it.
    #[must_use]
    pub fn placed(&self, subnet: &str, interface: &Interface<'_>) -> Self {
        let mac_address = drydock_model::cidr::mac_address(interface.private_ipv4).map(|byte| format!("{byte:02x}"));
        let details = [
            (Self::SUBNET, subnet.to_owned()),
            ("networkInterfaceId", format!("eni-{:017x}", interface.number & 0xF_FFFF_FFFF_FFFF_FFFF)),
            ("macAddress", mac_address.join(":")),
            ("privateDnsName", private_dns_name(interface.private_ipv4, interface.region)),
            ("privateIPv4Address", interface.private_ipv4.to_string()),
        ];
        let details = details.into_iter().map(|(name, value)| (name.into(), value.into()));
        Self { details: details.collect(), ..self.clone() }
    }

    /// Whether nobody has taken it up: ECS tells the subnet alone then.
    #[must_use]
    pub fn is_untouched(&self) -> bool {
        *self.status == *Self::PRECREATED
    }

    /// The subnet that it is in.
    #[must_use]
    pub fn subnet(&self) -> Option<&str> {
        self.details.iter().find(|(name, _)| **name == *Self::SUBNET).map(|(_, value)| &**value)
    }

    /// Whether it hasn't come to an end.
    #[must_use]
    pub fn is_there(&self) -> bool {
        !matches!(&*self.status, "DELETED" | "FAILED")
    }

    /// The same, once it is there; what came after that stays.
    #[must_use]
    pub fn attached(&self) -> Self {
        let comes = matches!(&*self.status, "PRECREATED" | "CREATED" | "ATTACHING");
        if comes { Self { status: Self::ATTACHED.into(), ..self.clone() } } else { self.clone() }
    }

    /// The same as it is told now: one that was ATTACHED has been there, whoever said so.
    #[must_use]
    pub fn after(&self, known: &[Self]) -> Self {
        let was_attached = |known: &Self| known.id == self.id && *known.status == *Self::ATTACHED;
        if known.iter().any(was_attached) { self.attached() } else { self.clone() }
    }

    /// The same, which never came to be.
    #[must_use]
    pub fn failed(&self) -> Self {
        Self { status: "FAILED".into(), ..self.clone() }
    }

    /// The same, taken away with its task.
    #[must_use]
    pub fn deleted(&self) -> Self {
        Self { status: "DELETED".into(), ..self.clone() }
    }
}

impl TaskRow {
    /// The ids of the GPUs that the task holds.
    #[must_use]
    pub fn gpus(&self) -> &[Box<str>] {
        self.gpus.as_deref().map_or(&[], Vec::as_slice)
    }

    /// Why the task stopped, or an empty string.
    #[must_use]
    pub fn stopped_reason(&self) -> &str {
        self.stopped_reason.as_deref().map_or("", String::as_str)
    }

    /// The instance it is bound to.
    #[must_use]
    pub fn instance_key(&self) -> Option<InstanceKey> {
        self.instance.map(|id| InstanceKey { cluster: self.hosted_by.unwrap_or(self.key.cluster), id })
    }

    /// The deployment that started it.
    #[must_use]
    pub fn deployment_key(&self) -> Option<DeploymentKey> {
        self.service.map(|owner| owner.service.deployment(owner.deployment))
    }

    /// The service revision that it runs.
    #[must_use]
    pub fn revision_key(&self) -> Option<RevisionKey> {
        self.service.map(|owner| owner.service.revision(owner.revision))
    }

    /// Whether it waits for an instance of its capacity provider.
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        self.instance.is_none() && !self.is_told_to_stop() && !self.is_stopped()
    }

    /// The group by which placement counts it.
    #[must_use]
    pub fn placement_group(&self) -> Arc<str> {
        let fargate = self.launch.launch_type == ecs::LaunchType::Fargate;
        let provider = fargate.then(|| self.capacity_provider.as_deref().unwrap_or_default());
        placement_group(&self.group, provider, self.hosted_by.map(|_| self.key.cluster))
    }

    /// Whether the API shows it on its container instance: Fargate tasks are shown on none.
    #[must_use]
    pub fn is_shown_on_instance(&self) -> bool {
        self.launch.launch_type != ecs::LaunchType::Fargate
    }

    /// Whether it has ended.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.last_status == TaskStatus::Stopped
    }

    /// Whether it is told to stop, or has ended.
    #[must_use]
    pub fn is_told_to_stop(&self) -> bool {
        self.desired_status == DesiredStatus::Stopped
    }

    /// RUNNING by both of its statuses: what ECS's `runningCount` counts.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.last_status == TaskStatus::Running && self.desired_status == DesiredStatus::Running
    }

    /// What it holds of its instance until it is STOPPED.
    #[must_use]
    pub fn reservation(&self) -> Cow<'_, Needs> {
        let needs = &self.launch.needs;
        if self.is_unreserved { Cow::Owned(needs.without_size()) } else { Cow::Borrowed(needs) }
    }

    /// Whether scale-in protection holds at `now`.
    #[must_use]
    pub fn is_protected(&self, now: Millis) -> bool {
        self.protected_until.is_some_and(|until| until > now)
    }

    /// On its way to RUNNING: what ECS's `pendingCount` counts.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        self.last_status < TaskStatus::Running && self.desired_status == DesiredStatus::Running
    }

    /// Whether it counts where placement asks which tasks are where: it should run, and hasn't begun to end. As in ECS,
    /// a task that is told to stop doesn't count any more, even while it runs.
    #[must_use]
    pub fn counts_for_placement(&self) -> bool {
        self.desired_status == DesiredStatus::Running && self.last_status <= TaskStatus::Running
    }

    /// The name of the daemon that the task belongs to.
    #[must_use]
    pub fn daemon(&self) -> Option<&str> {
        // RunTask can give any group to a task, so the group alone proves nothing.
        self.definition.daemon_family().and(self.group.strip_prefix(DAEMON_PREFIX))
    }
}

impl ContainerRow {
    /// A container of which nothing was said yet.
    #[must_use]
    pub fn pending() -> Self {
        Self {
            last_status: ContainerStatus::Pending,
            exit_code: None,
            reason: None,
            runtime_id: None,
            image_digest: None,
            health: HealthStatus::Unknown,
            network_bindings: Box::default(),
            network_interfaces: Box::default(),
            restart_count: 0,
        }
    }
}

/// The group by which placement counts a task: its own, and on Fargate that with its capacity provider, or with none. FARGATE and
/// FARGATE_SPOT are spread each by itself (rule 2.4), and tasks of container instances know nothing of either.
#[must_use]
pub fn placement_group(group: &Arc<str>, fargate: Option<&str>, guest_of: Option<ClusterId>) -> Arc<str> {
    let group = match fargate {
        Some(name) => format!("{group} {name}").into(),
        None => Arc::clone(group),
    };
    // A space is in no name of a group.
    guest_of.map_or(group.clone(), |cluster| format!("{group} of {}", cluster.0).into())
}
