//! Why a task found no instance, as data: what RunTask's `failures[]` and the service event are made of.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_model::resources::Lacking;
use drydock_state::file_systems::OUT_OF_REACH;
use drydock_state::quotas::NO_VCPUS;

use super::pool::Pool;

/// Why one instance doesn't take a task. In the order of the filters: the later, the closer the instance came.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Refusal {
    /// It doesn't belong to the pool that is asked.
    Pool,
    /// It doesn't have the data of an EFS file system that the task mounts.
    FileSystem,
    /// Its agent isn't connected.
    Agent,
    /// Its disk takes no more.
    Disk,
    /// It is in another zone than the task's subnets.
    Location,
    /// It lacks an attribute that the task definition requires.
    Attribute,
    /// It hasn't enough left.
    Lacking(Lacking),
    /// It doesn't meet a `memberOf`: which of [`Unplaced::expressions`].
    MemberOf(u8),
    /// It has a task of the group already (`distinctInstance`).
    DistinctInstance,
}

impl Refusal {
    /// `failures[].reason` (rule 2.4).
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Pool => "NO ACTIVE INSTANCES",
            Self::FileSystem => OUT_OF_REACH,
            Self::Agent => "AGENT",
            Self::Disk => "RESOURCE:DISK",
            Self::Location => "LOCATION",
            Self::Attribute => "ATTRIBUTE",
            Self::Lacking(lacking) => lacking.reason(),
            Self::MemberOf(_) => "MemberOf placement constraint unsatisfied",
            Self::DistinctInstance => "DistinctInstance placement constraint unsatisfied",
        }
    }

    /// What the service event says after "The closest matching (container-instance ID)" (rule 2.3).
    #[must_use]
    pub const fn explanation(self) -> &'static str {
        match self {
            Self::Pool => "encountered error \"NO ACTIVE INSTANCES\".",
            Self::FileSystem => "doesn't have the data of an EFS file system.",
            Self::Agent => "encountered error \"AGENT\".",
            Self::Disk => "has insufficient disk space available.",
            Self::Location => "encountered error \"LOCATION\".",
            Self::Attribute => "is missing an attribute required by your task.",
            Self::Lacking(lacking) => lacking.explanation(),
            Self::MemberOf(_) => "encountered error \"MemberOf placement constraint unsatisfied.\".",
            Self::DistinctInstance => "encountered error \"DistinctInstance placement constraint unsatisfied.\".",
        }
    }
}

/// What keeps a task from being started wherever there may be room.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// Something that it is configured with is gone: what ECS says of that.
    Configuration(Arc<str>),
    /// Fargate gives the account no more vCPUs.
    Quota,
    /// The data of an EFS file system rules instances out. The text says where the data is.
    Data(Arc<str>),
}

impl Fault {
    /// In ECS's words.
    #[must_use]
    pub fn text(&self) -> &str {
        match self {
            Self::Configuration(error) | Self::Data(error) => error,
            Self::Quota => NO_VCPUS,
        }
    }
}

/// No instance took the task.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Unplaced {
    /// The instance that came closest, and what it refused for; `None` where the cluster has no instance of the pool that
    /// could ever take a task.
    pub closest: Option<(u128, Refusal)>,
    /// How many instances of the pool each filter removed, in the order of the filters: each instance counts at the first.
    pub removed: BTreeMap<Refusal, u32>,
    /// The expressions of `memberOf`, those of the task definition first.
    pub expressions: Box<[Arc<str>]>,
    /// Instances that would take the task if others went: all that they lack is room.
    pub full: u32,
    /// The instances that were asked.
    pub pool: Pool,
    /// It isn't for the instances that the task isn't started.
    pub fault: Option<Box<Fault>>,
}

impl Unplaced {
    /// The one instance that was asked refused.
    #[must_use]
    pub fn on(instance: u128, refusal: Refusal) -> Self {
        let full = u32::from(matches!(refusal, Refusal::Lacking(_) | Refusal::DistinctInstance));
        let (closest, removed) = (Some((instance, refusal)), [(refusal, 1)].into());
        Self { closest, removed, full, ..Self::default() }
    }

    /// No instance was asked, or none matters.
    #[must_use]
    pub fn by(fault: Fault, pool: Pool) -> Self {
        Self { fault: Some(Box::new(fault)), pool, ..Self::default() }
    }

    /// Whether stopping other tasks could help.
    #[must_use]
    pub const fn is_capacity(&self) -> bool {
        self.full > 0
    }

    /// Whether a refusal is that of an agent which is too old for load balancers, and of no constraint that the user gave.
    #[must_use]
    pub fn is_of_old_agent(&self, refusal: Refusal) -> bool {
        self.expression(refusal) == Some(super::ask::CHECKS_TARGETS)
    }

    /// The expression that a `memberOf` refusal is about.
    #[must_use]
    pub fn expression(&self, refusal: Refusal) -> Option<&str> {
        match refusal {
            Refusal::MemberOf(at) => self.expressions.get(usize::from(at)).map(|text| &**text),
            _ => None,
        }
    }
}
