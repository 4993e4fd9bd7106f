//! How many controllers must hold a blob, and which changes of the membership would leave too few copies. Blobs bypass the log, so raft
//! doesn't protect them. These rules keep a copy of each acknowledged blob through every loss of disks that the log survives. Pure.

use std::collections::{BTreeMap, BTreeSet};

/// Whether a new blob may be acknowledged: a majority of the voters hold it.
#[must_use]
pub fn is_stored(voters: &BTreeSet<u64>, holders: &BTreeSet<u64>) -> bool {
    voters.intersection(holders).count() > voters.len() / 2
}

/// The blobs that each controller lacks, by the controller's id. A controller that didn't answer has no entry, and counts as holding
/// nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Missing(pub BTreeMap<u64, BTreeSet<String>>);

impl Missing {
    fn holds(&self, id: u64, digest: &str) -> bool {
        self.0.get(&id).is_some_and(|missing| !missing.contains(digest))
    }

    /// A blob that no controller holds can't be copied, so it must not delay a change forever.
    fn exists(&self, digest: &str) -> bool {
        self.0.values().any(|missing| !missing.contains(digest))
    }

    /// Whether a learner may vote: it holds every blob that it could get.
    #[must_use]
    pub fn may_promote(&self, learner: u64) -> bool {
        self.0.get(&learner).is_some_and(|missing| !missing.iter().any(|digest| self.exists(digest)))
    }

    /// The copies that must be verified before `leaving` is removed: those of blobs that it holds and that one of the voters `left` lacks.
    /// A report only says that a file exists.
    #[must_use]
    pub fn to_verify(&self, leaving: u64, left: &BTreeSet<u64>) -> Vec<(u64, String)> {
        let lacked: BTreeSet<&String> = left.iter().filter_map(|id| self.0.get(id)).flatten().collect();
        let scarce = lacked.into_iter().filter(|digest| self.holds(leaving, digest));
        let copies = scarce.flat_map(|digest| left.iter().map(move |id| (*id, digest.clone())));
        copies.filter(|(id, digest)| self.holds(*id, digest)).collect()
    }

    /// How many of the `referenced` blobs would be at risk if only the voters `left` remained. A blob needs one copy more than the number
    /// of voters whose loss the log survives.
    #[must_use]
    pub fn at_risk(&self, referenced: &BTreeSet<String>, left: &BTreeSet<u64>) -> usize {
        let copies = |digest: &str| left.iter().filter(|id| self.holds(**id, digest)).count();
        referenced.iter().filter(|digest| self.exists(digest) && copies(digest) < left.len().div_ceil(2)).count()
    }
}
