//! What is left of one replica becomes a cluster of its own, with all that its log holds; also where that was cut short.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, missing_docs)]

use std::fs;
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use crate::common::{Cluster, Nobody, Payloads, Tape, cipher, propose, wait_for};
use drydock_consensus::offline::{self, Founder, Remains};
use drydock_consensus::{Config, Identity, Node, NodeOptions, OnSync, Role, Start, StateMachine as _, StoreKind};
use tempfile::TempDir;

const MOST: Duration = Duration::from_secs(60);
const NEW: Identity = Identity { fingerprint: 0xf1, raft_id: 77, marker: 0xc3 };

/// The folder of a replica of three that led, and what was acknowledged.
fn lost(kind: StoreKind) -> (TempDir, Vec<Vec<u8>>) {
    let config = Config { snapshot_every_entries: 20, trailing_entries: 5, ..Config::default() };
    let mut cluster = Cluster::new(kind, config);
    cluster.start_all(3);
    let written: Vec<Vec<u8>> = (0..50_u8).map(|number| vec![number, 1]).collect();
    for payload in &written {
        propose(&cluster, payload, MOST);
    }
    let leader = cluster.leader().unwrap();
    cluster.kill(leader);
    let folder = TempDir::new().unwrap();
    copy(&cluster.options(leader).data_dir, folder.path());
    cluster.stop_all();
    (folder, written)
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let to = to.join(entry.file_name());
        if entry.path().is_dir() { copy(&entry.path(), &to) } else { fs::copy(entry.path(), to).map(drop).unwrap() }
    }
}

fn read(folder: &Path) -> Remains<Tape> {
    offline::read(folder, &cipher(), Tape { payloads: Payloads::default() }).unwrap().unwrap()
}

fn founder(remains: &Remains<Tape>) -> Founder {
    let gone = remains.membership.members().keys().copied().collect();
    Founder { identity: NEW, index: remains.index, term: remains.term, context: b"new".to_vec(), gone }
}

fn start(folder: &Path, kind: StoreKind) -> Result<(Node, drydock_consensus::Handle<u64>, Payloads), String> {
    let options = NodeOptions {
        data_dir: folder.to_owned(),
        store: kind,
        identity: NEW,
        expected_marker: None,
        start: Start::Restart,
        config: Config::default(),
        seed: 1,
        on_sync: OnSync::default(),
        cipher: cipher(),
    };
    let payloads = Payloads::default();
    let tape = Tape { payloads: payloads.clone() };
    let started = Node::start(options, tape, Nobody, |fatal| panic!("{fatal}"));
    started.map(|(node, handle)| (node, handle, payloads)).map_err(|error| error.to_string())
}

/// It leads alone, has all that was written, and goes on.
fn goes_on(folder: &Path, kind: StoreKind, written: &[Vec<u8>]) {
    let (node, handle, payloads) = start(folder, kind).unwrap();
    wait_for(MOST, || handle.status().role == Role::Leader);
    assert_eq!(*payloads.lock().unwrap(), written);
    assert_eq!(handle.membership().voters().collect::<Vec<_>>(), [NEW.raft_id]);
    assert_eq!(handle.membership().removed().len(), 3, "none of before can come back");
    let (sender, receiver) = mpsc::channel();
    handle.propose(b"more".to_vec(), move |result| sender.send(result).unwrap());
    assert!(receiver.recv_timeout(MOST).unwrap().is_ok());
    handle.stop();
    node.join();
}

#[test]
fn one_folder_of_three_becomes_a_cluster_of_one() {
    for kind in [StoreKind::RaftEngine, StoreKind::Sled] {
        let (folder, written) = lost(kind);
        let remains = read(folder.path());
        assert_eq!(*remains.state_machine.payloads.lock().unwrap(), written);
        let error = offline::read(folder.path(), &cipher(), Tape { payloads: Payloads::default() }).unwrap_err();
        assert!(error.to_string().contains("in use by another process"), "{error}");
        let founder = founder(&remains);
        let aside = remains.recover(&founder).unwrap();
        goes_on(folder.path(), kind, &written);
        assert_eq!(*read(&aside).state_machine.payloads.lock().unwrap(), written, "the old disk is kept");
    }
}

#[test]
fn a_recovery_that_was_cut_short_is_carried_to_its_end() {
    let kind = StoreKind::RaftEngine;
    let (origin, written) = lost(kind);
    for moved in 0..3 {
        let folder = TempDir::new().unwrap();
        let folder = folder.path();
        copy(origin.path(), folder);
        let remains = read(folder);
        let founder = founder(&remains);
        let (old, mut state) = (remains.identity.raft_id, remains.state_machine.snapshot());
        drop(remains);
        let new = folder.join("recovering");
        offline::found(&new, kind, &cipher(), &founder, state.as_mut()).unwrap();
        let aside = folder.join(format!("before-recovery-{old}"));
        fs::create_dir(&aside).unwrap();
        let steps = [
            (folder.join("raft-engine"), aside.join("raft-engine")),
            (new.join("raft-engine"), folder.join("raft-engine")),
        ];
        for (from, to) in steps.iter().take(moved) {
            fs::rename(from, to).unwrap();
        }
        if moved > 0 {
            start(folder, kind).map(drop).expect_err("a mixture of two disks");
        }
        assert_eq!(read(folder).identity, NEW);
        goes_on(folder, kind, &written);
    }
}

#[test]
fn a_recovery_that_was_only_begun_changes_nothing() {
    let (folder, written) = lost(StoreKind::RaftEngine);
    let new = folder.path().join("recovering");
    fs::create_dir_all(new.join("raft-engine")).unwrap();
    let remains = read(folder.path());
    assert_eq!(*remains.state_machine.payloads.lock().unwrap(), written);
    assert!(remains.identity != NEW && !new.exists());
}
