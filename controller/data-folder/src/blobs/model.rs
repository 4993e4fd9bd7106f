//! A model test of one blob in the real folders of three controllers. Storing and verifying are the product's code; fetching, upkeep,
//! backups and restores are modelled here, and the suite tests them with real processes. Seeded histories of these steps and of damage
//! run once as they should, and once for each planted bug. The model of changes to the membership is in the tests of `drydock-leader`.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::path::PathBuf;
use std::sync::Arc;

use super::{FOLDER, Folder, digits, troubles};

const CONTENT: &[u8] = b"{\"serial\": 7}";
const HISTORIES: u64 = 12;
const STEPS: usize = 40;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Bug {
    /// A file is served as it is on the disk.
    UnverifiedRead,
    /// Files are verified only when a client reads them.
    NoScrub,
    /// A backup has only the state.
    BackupWithoutBlobs,
    /// A controller that can't get a blob reports nothing.
    HiddenLoss,
}

struct Cluster {
    root: tempfile::TempDir,
    folders: Vec<Arc<Folder>>,
    digest: String,
    backup: Option<Vec<Vec<u8>>>,
    bug: Option<Bug>,
}

impl Cluster {
    fn new(bug: Option<Bug>) -> Self {
        let root = tempfile::tempdir().unwrap();
        let folders =
            (0..3).map(|at| Arc::new(Folder::open(&root.path().join(at.to_string()), &Default::default()))).collect();
        let mut cluster = Self { root, folders, digest: String::new(), backup: None, bug };
        cluster.digest = (0..3).map(|at| cluster.store(at, CONTENT)).collect::<Vec<_>>().remove(0);
        cluster
    }

    fn store(&self, at: usize, bytes: &[u8]) -> String {
        let mut incoming = self.folders[at].begin().unwrap();
        incoming.write(bytes).unwrap();
        incoming.finish(None).unwrap().digest
    }

    fn file(&self, at: usize) -> PathBuf {
        self.root.path().join(at.to_string()).join(FOLDER).join(digits(&self.digest).unwrap())
    }

    fn intact_copies(&self) -> usize {
        (0..3).filter(|at| std::fs::read(self.file(*at)).is_ok_and(|bytes| bytes == CONTENT)).count()
    }

    fn own_copy(&self, at: usize) -> Option<Vec<u8>> {
        let parts: Result<Vec<_>, _> = self.folders[at].read(&self.digest, 0..u64::MAX).ok()?.collect();
        Some(parts.ok()?.concat())
    }

    /// Reads the blob at a controller, which fetches it from the others if its own copy is missing or damaged.
    fn read(&self, at: usize) -> Option<Vec<u8>> {
        if !self.folders[at].is_intact(&self.digest).unwrap() {
            self.store(at, &(0..3).find_map(|other| self.own_copy(other))?);
        }
        self.own_copy(at)
    }

    /// One round of a controller's scrub and repair. Returns whether it then reports trouble.
    fn upkeep(&self, at: usize) -> bool {
        if self.bug != Some(Bug::NoScrub) {
            self.own_copy(at);
        }
        let is_missing = !self.folders[at].digests().contains(&self.digest) && self.read(at).is_none();
        troubles(u64::from(is_missing && self.bug != Some(Bug::HiddenLoss)), false).next().is_some()
    }

    /// Takes a step, and names the guarantee that it breaks.
    fn step(&mut self, kind: u64, at: usize) -> Option<&'static str> {
        let exists = self.intact_copies() > 0;
        match kind {
            0..4 if self.file(at).exists() => std::fs::write(self.file(at), b"{\"serial\": 9}").unwrap(),
            4 => {
                let unverified = std::fs::read(self.file(at)).ok().filter(|_| self.bug == Some(Bug::UnverifiedRead));
                let served = unverified.or_else(|| self.read(at));
                return (served.as_deref() != exists.then_some(CONTENT)).then_some("a read returns the content");
            }
            5 => {
                let reports = (0..3).filter(|at| self.upkeep(*at)).count();
                let is_right = (self.intact_copies(), reports) == if exists { (3, 0) } else { (0, 3) };
                return (!is_right).then_some(if exists { "upkeep repairs" } else { "a loss is reported" });
            }
            6 if exists => {
                let blobs = self.read(at).filter(|_| self.bug != Some(Bug::BackupWithoutBlobs));
                self.backup = Some(blobs.into_iter().collect());
            }
            7 => {
                let blobs = self.backup.as_ref()?;
                (0..3).for_each(|at| drop(std::fs::remove_file(self.file(at))));
                blobs.iter().for_each(|bytes| drop(self.store(at, bytes)));
                return (self.intact_copies() == 0).then_some("a restore brings the blob back");
            }
            _ => {}
        }
        None
    }
}

/// The guarantees that the histories break.
fn broken(bug: Option<Bug>) -> Vec<&'static str> {
    let history = |seed: u64| {
        let (mut cluster, mut bits) = (Cluster::new(bug), seed);
        (0..STEPS).find_map(|_| {
            bits = bits.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            cluster.step(bits >> 61, usize::try_from((bits >> 32) % 3).unwrap())
        })
    };
    (0..HISTORIES).filter_map(history).collect()
}

#[test]
fn a_damaged_blob_is_repaired_or_reported_and_never_served() {
    assert_eq!(broken(None), [""; 0]);
}

#[test]
fn each_planted_bug_is_found() {
    for (bug, guarantee) in [
        (Bug::UnverifiedRead, "a read returns the content"),
        (Bug::NoScrub, "upkeep repairs"),
        (Bug::BackupWithoutBlobs, "a restore brings the blob back"),
        (Bug::HiddenLoss, "a loss is reported"),
    ] {
        assert!(broken(Some(bug)).contains(&guarantee), "{bug:?} isn't found");
    }
}
