//! The tasks of an instance with where each should go: what its agent is told. A version of them costs nothing to keep, and two
//! are compared in the time that their differences take, however many tasks there are.

use drydock_model::status::DesiredStatus;
use imbl::OrdMap;
use imbl::ordmap::DiffItem;

use crate::key::{ClusterId, TaskId, TaskKey};
use crate::row::TaskRow;

/// One task's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Post {
    /// The cluster that it was started in.
    pub(crate) cluster: ClusterId,
    pub(crate) desired: DesiredStatus,
    has_drained: bool,
    address: Option<std::net::Ipv4Addr>,
}

impl Post {
    pub(crate) fn of(row: &TaskRow) -> Self {
        Self {
            cluster: row.key.cluster,
            desired: row.desired_status,
            has_drained: row.has_drained(),
            address: row.private_ipv4,
        }
    }
}

/// Tasks of an instance, as of a version of the state.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Posts(pub(crate) OrdMap<TaskId, Post>);

impl Posts {
    /// The number of tasks.
    #[must_use]
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// All of them, the oldest first.
    pub fn keys(&self) -> impl Iterator<Item = TaskKey> {
        self.0.iter().map(key)
    }

    /// What changed since an earlier version: those that are new or should go elsewhere, and those that are gone.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> (Vec<TaskKey>, Vec<TaskKey>) {
        let (mut changed, mut gone) = (Vec::new(), Vec::new());
        for item in earlier.0.diff(&self.0) {
            match item {
                DiffItem::Add(id, post) | DiffItem::Update { new: (id, post), .. } => changed.push(key((id, post))),
                DiffItem::Remove(id, post) => gone.push(key((id, post))),
            }
        }
        (changed, gone)
    }
}

fn key((id, post): (&TaskId, &Post)) -> TaskKey {
    TaskKey { cluster: post.cluster, id: id.digits() }
}
