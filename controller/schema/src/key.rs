//! Keys of the tables. Region and account are part of every key (ARCHITECTURE §2.3): a cluster's number stands for its scope
//! and its name, and what lives in a cluster carries that number. Touches nothing.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use drydock_model::managed_instances::DAEMON_PREFIX;

use drydock_model::kind_name::KindName;

/// Milliseconds since 1970-01-01T00:00:00Z, as the proposer's clock said (never a clock read here).
pub type Millis = u64;

/// Number of a region and account; see `drydock_state::State::scope`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ScopeId(pub u32);

/// Number of a cluster: unique over all scopes, kept when a cluster of that name is created again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub u32);

/// A task. Sorted by cluster, so a cluster's tasks are one range of the table, and there as [`TaskId`]s are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct TaskKey {
    /// Where it runs.
    pub cluster: ClusterId,
    /// The 32 hex digits of its ARN.
    pub id: u128,
}

/// An id's upper and lower half.
#[allow(clippy::cast_possible_truncation, reason = "the halves are what is wanted")]
#[inline]
pub const fn split(id: u128) -> (u64, u64) {
    ((id >> 64) as u64, id as u64)
}

/// The id with these halves.
#[inline]
pub fn join(high: u64, low: u64) -> u128 {
    (u128::from(high) << 64) | u128::from(low)
}

/// The id of a task, sorted by when the task was made: rows that are written together lie together in the table and in each
/// index, and a version of the state that readers hold costs a few nodes instead of one for each task.
///
/// The digits show none of that. They are a random half, and the log's index under a mask that the first half gives.
/// This type holds the index without the mask, because a search compares an id dozens of times.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct TaskId {
    index: u64,
    random: u64,
}

impl TaskId {
    /// The first and the last of all.
    pub const MIN: Self = Self::from_digits(0);
    /// See [`Self::MIN`].
    pub const MAX: Self = Self::from_digits(u128::MAX);

    /// An id of an entry of the log; of `random`, the first 64 bits count.
    #[must_use]
    pub const fn new(index: u64, random: u128) -> Self {
        Self { index, random: split(random).0 }
    }

    /// The id that has these digits in its ARN.
    #[inline]
    #[must_use]
    pub const fn from_digits(digits: u128) -> Self {
        let (random, masked_index) = split(digits);
        Self { index: masked_index ^ Self::mask(random), random }
    }

    /// The digits of the task's ARN.
    #[inline]
    #[must_use]
    pub fn digits(self) -> u128 {
        join(self.random, self.index ^ Self::mask(self.random))
    }

    /// Mixes 64 bits (the finalizer of SplitMix64). None and all of them give 0, so that the least and the greatest number are
    /// the least and the greatest id.
    #[inline]
    const fn mask(half: u64) -> u64 {
        let mut bits = if half < !half { half } else { !half };
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ (bits >> 31)
    }
}

impl Ord for TaskId {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        join(self.index, self.random).cmp(&join(other.index, other.random))
    }
}

impl PartialOrd for TaskId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl TaskKey {
    /// A key with the same order that is cheaper to compare, for large maps.
    #[inline]
    #[must_use]
    pub const fn sort_key(self) -> (ClusterId, TaskId) {
        (self.cluster, TaskId::from_digits(self.id))
    }
}

impl Ord for TaskKey {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.sort_key().cmp(&other.sort_key())
    }
}

impl PartialOrd for TaskKey {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A container instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct InstanceKey {
    /// What it belongs to.
    pub cluster: ClusterId,
    /// The 32 hex digits of its ARN.
    pub id: u128,
}

/// One incarnation of a service: a name that is created again after DeleteService gets a new number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServiceKey {
    /// What it belongs to.
    pub cluster: ClusterId,
    /// Never used twice.
    pub number: u64,
}

/// A ServiceDeployment. Numbers grow: the latest of a service has the highest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DeploymentKey {
    /// Whose it is.
    pub service: ServiceKey,
    /// Never used twice.
    pub number: u64,
}

/// A task set. Its number is one of those of deployments: a task is owned by the one or the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskSetKey {
    /// Whose it is.
    pub service: ServiceKey,
    /// Never used twice.
    pub number: u64,
}

/// A ServiceRevision. Numbers grow: the latest of a service has the highest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RevisionKey {
    /// Whose it is.
    pub service: ServiceKey,
    /// Never used twice.
    pub number: u64,
}

/// A task definition: `family:revision` in a scope.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DefinitionKey {
    /// Region and account.
    pub scope: ScopeId,
    /// Its family.
    pub family: Arc<str>,
    /// From 1 on; never used twice, not even after deletion.
    pub revision: u32,
}

/// A family of task definitions.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FamilyKey {
    /// Region and account.
    pub scope: ScopeId,
    /// Its name.
    pub family: Arc<str>,
}

/// A capacity provider.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CapacityProviderKey {
    /// Region and account.
    pub scope: ScopeId,
    /// Its name.
    pub name: Arc<str>,
}

/// A subnet.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SubnetKey {
    /// Region and account.
    pub scope: ScopeId,
    /// `subnet-…`
    pub id: Arc<str>,
}

/// A document.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DocumentKey {
    /// Region and account.
    pub scope: ScopeId,
    /// `drydock_state::document::Document::KIND`.
    pub kind: KindName,
    /// Its name.
    pub name: Arc<str>,
}

/// A log group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogGroupKey {
    /// Region and account.
    pub scope: ScopeId,
    /// Its name.
    pub name: Arc<str>,
}

/// A parameter of the parameter store.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ParameterKey {
    /// Region and account.
    pub scope: ScopeId,
    /// Its name, with the slash that it may begin with.
    pub name: Arc<str>,
}

/// A secret of the secrets store.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SecretKey {
    /// Region and account.
    pub scope: ScopeId,
    /// Its name.
    pub name: Arc<str>,
}

/// A log stream.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogStreamKey {
    /// What it belongs to.
    pub group: LogGroupKey,
    /// Its name.
    pub name: Arc<str>,
}

/// What managed scaling decided for a capacity provider in a cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ScalingKey {
    /// The cluster.
    pub cluster: ClusterId,
    /// The provider's name.
    pub provider: Arc<str>,
}

/// Which operation a clientToken was given to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TokenKind {
    /// RunTask.
    RunTask = 1,
    /// CreateService.
    CreateService = 2,
    /// CreateTaskSet.
    CreateTaskSet = 3,
}

/// A remembered clientToken.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TokenKey {
    /// In which cluster it was given.
    pub cluster: ClusterId,
    /// To which operation.
    pub kind: TokenKind,
    /// The token.
    pub token: Arc<str>,
}

/// Any row that can be dirty, have a deadline, or be reaped.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Key {
    /// A cluster.
    Cluster(ClusterId),
    /// A container instance.
    Instance(InstanceKey),
    /// A service.
    Service(ServiceKey),
    /// A ServiceDeployment.
    Deployment(DeploymentKey),
    /// A ServiceRevision.
    Revision(RevisionKey),
    /// A task.
    Task(TaskKey),
    /// A task definition.
    Definition(DefinitionKey),
    /// A clientToken.
    Token(TokenKey),
    /// A task set.
    TaskSet(TaskSetKey),
    /// A capacity provider.
    CapacityProvider(CapacityProviderKey),
    /// A decision of managed scaling.
    Scaling(ScalingKey),
    /// A secret.
    Secret(SecretKey),
}

impl InstanceKey {
    /// The key of a task in the same cluster.
    #[must_use]
    pub const fn task(self, id: u128) -> TaskKey {
        TaskKey { cluster: self.cluster, id }
    }
}

impl ServiceKey {
    /// The key of a task in the same cluster.
    #[must_use]
    pub const fn task(self, id: u128) -> TaskKey {
        TaskKey { cluster: self.cluster, id }
    }

    /// One of its deployments.
    #[must_use]
    pub const fn deployment(self, number: u64) -> DeploymentKey {
        DeploymentKey { service: self, number }
    }

    /// One of its task sets.
    #[must_use]
    pub const fn task_set(self, number: u64) -> TaskSetKey {
        TaskSetKey { service: self, number }
    }

    /// One of its revisions.
    #[must_use]
    pub const fn revision(self, number: u64) -> RevisionKey {
        RevisionKey { service: self, number }
    }
}

impl DefinitionKey {
    /// Its family.
    #[must_use]
    pub fn family_key(&self) -> FamilyKey {
        FamilyKey { scope: self.scope, family: Arc::clone(&self.family) }
    }

    /// The family of the daemon task definition that this definition is a copy of.
    #[must_use]
    pub fn daemon_family(&self) -> Option<&str> {
        self.family.strip_prefix(DAEMON_PREFIX)
    }
}

/// `family:revision`.
impl fmt::Display for DefinitionKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.family, self.revision)
    }
}

/// The id as in its ARN: 32 hex digits.
impl fmt::Display for TaskKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:032x}", self.id)
    }
}

/// The id as in its ARN: 32 hex digits.
impl fmt::Display for InstanceKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:032x}", self.id)
    }
}
