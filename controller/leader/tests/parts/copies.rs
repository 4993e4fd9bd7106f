//! A model of one blob in a cluster whose members come and go. Every order of uploads, copies, promotions, removals and faults is
//! explored with the rules that controllers use, and once more for each planted bug, which must lose the blob.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use drydock_leader::copies::{Missing, is_stored};

/// Controllers that ever take part. The first three found the cluster.
const CONTROLLERS: u64 = 5;
const BLOB: &str = "blob";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Bug {
    /// A learner votes before it has the blobs.
    EarlyPromotion,
    /// A voter is removed whatever the others hold.
    UncheckedRemoval,
    /// A damaged file counts towards an upload's majority.
    DamagedCopyCounts,
    /// An upload is acknowledged by the majority of a membership that has changed since.
    StaleMajority,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Upload {
    Copying,
    Stored,
    /// The state refers to the blob.
    Committed,
    Acknowledged,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct World {
    voters: BTreeSet<u64>,
    learner: Option<u64>,
    next_id: u64,
    intact: BTreeSet<u64>,
    /// Files of the same name that an earlier upload left, and that have been damaged since.
    damaged: BTreeSet<u64>,
    upload: Upload,
}

impl World {
    fn members(&self) -> impl Iterator<Item = u64> {
        self.voters.iter().copied().chain(self.learner)
    }

    fn referenced(&self) -> BTreeSet<String> {
        (self.upload >= Upload::Committed).then(|| BLOB.to_owned()).into_iter().collect()
    }

    /// What the members report, apart from a member that is down.
    fn missing(&self, down: Option<u64>) -> Missing {
        let lacks = |id| if self.intact.contains(&id) { BTreeSet::new() } else { self.referenced() };
        Missing(self.members().filter(|id| Some(*id) != down).map(|id| (id, lacks(id))).collect())
    }

    /// Whether losing a minority of the voters' disks, which the log survives, could lose an acknowledged blob.
    fn is_unsafe(&self) -> bool {
        let tolerated = (self.voters.len() - 1) / 2;
        self.upload == Upload::Acknowledged && self.voters.intersection(&self.intact).count() <= tolerated
    }

    fn steps(&self, bug: Option<Bug>) -> Vec<(String, Self)> {
        let mut steps = Vec::new();
        let mut step = |name: String, change: &dyn Fn(&mut Self)| {
            let mut next = self.clone();
            change(&mut next);
            steps.push((name, next));
        };
        if self.members().any(|id| self.intact.contains(&id)) {
            for id in self.members() {
                step(format!("copy to {id}"), &|next| {
                    next.damaged.remove(&id);
                    next.intact.insert(id);
                });
            }
        }
        let holders =
            if bug == Some(Bug::DamagedCopyCounts) { &self.intact | &self.damaged } else { self.intact.clone() };
        let has_majority = is_stored(&self.voters, &holders);
        let upload = match self.upload {
            Upload::Copying if has_majority => Upload::Stored,
            Upload::Stored => Upload::Committed,
            Upload::Committed if has_majority || bug == Some(Bug::StaleMajority) => Upload::Acknowledged,
            unchanged => unchanged,
        };
        step(format!("{upload:?}"), &|next| next.upload = upload);
        if self.learner.is_none() && self.next_id < CONTROLLERS {
            step("join".to_owned(), &|next| (next.learner, next.next_id) = (Some(self.next_id), self.next_id + 1));
        }
        if let Some(id) =
            self.learner.filter(|id| bug == Some(Bug::EarlyPromotion) || self.missing(None).may_promote(*id))
        {
            step(format!("promote {id}"), &|next| next.voters.extend(next.learner.take()));
        }
        for &id in self.voters.iter().filter(|_| self.voters.len() > 1) {
            let left = &self.voters - &BTreeSet::from([id]);
            // A disk may be lost while a majority is left. The controller is then down until it is removed.
            let down = [None].into_iter().chain((self.voters.len() > 2).then_some(Some(id)));
            for down in down {
                if bug == Some(Bug::UncheckedRemoval) || self.missing(down).at_risk(&self.referenced(), &left) == 0 {
                    let name = if down.is_some() { "lose and remove" } else { "remove" };
                    step(format!("{name} {id}"), &|next| {
                        next.voters.remove(&id);
                        next.intact.remove(&id);
                        next.damaged.remove(&id);
                    });
                }
            }
        }
        steps
    }
}

/// The shortest way to an unsafe world, if there is any, and the number of worlds in which the blob was acknowledged.
fn explore(bug: Option<Bug>) -> (Option<Vec<String>>, usize) {
    let start = |damaged: &[u64]| World {
        voters: BTreeSet::from([0, 1, 2]),
        learner: None,
        next_id: 3,
        intact: BTreeSet::from([0]),
        damaged: damaged.iter().copied().collect(),
        upload: Upload::Copying,
    };
    let mut queue = VecDeque::from([start(&[]), start(&[1])]);
    let mut ways: BTreeMap<World, Vec<String>> = queue.iter().map(|world| (world.clone(), Vec::new())).collect();
    while let Some(world) = queue.pop_front() {
        let way = ways[&world].clone();
        if world.is_unsafe() {
            return (Some(way), 0);
        }
        for (name, next) in world.steps(bug) {
            if !ways.contains_key(&next) {
                ways.insert(next.clone(), way.iter().cloned().chain([name]).collect());
                queue.push_back(next);
            }
        }
    }
    (None, ways.keys().filter(|world| world.upload == Upload::Acknowledged).count())
}

#[test]
fn an_acknowledged_blob_survives_every_loss_that_the_log_survives() {
    let (way, acknowledged) = explore(None);
    assert_eq!(way, None);
    assert!(acknowledged > 100, "only {acknowledged} worlds");
}

#[test]
fn each_planted_bug_is_found() {
    for bug in [Bug::EarlyPromotion, Bug::UncheckedRemoval, Bug::DamagedCopyCounts, Bug::StaleMajority] {
        assert!(explore(Some(bug)).0.is_some(), "{bug:?} isn't found");
    }
}

#[test]
fn a_blob_that_is_lost_everywhere_delays_no_change() {
    let lost = BTreeSet::from([BLOB.to_owned()]);
    let missing = Missing((0..3).map(|id| (id, lost.clone())).collect());
    assert!(missing.may_promote(2));
    assert!(!missing.may_promote(3), "a learner that doesn't answer");
    assert_eq!(missing.at_risk(&lost, &BTreeSet::from([0, 1])), 0);
}

#[test]
fn the_last_copies_are_verified_before_their_other_holder_leaves() {
    let lacks = |digests: &[&str]| digests.iter().map(|digest| (*digest).to_owned()).collect();
    let missing = Missing([(0, lacks(&["b"])), (1, lacks(&[])), (2, lacks(&["a", "b"]))].into());
    assert_eq!(missing.to_verify(0, &BTreeSet::from([1, 2])), [(1, "a".to_owned())]);
}
