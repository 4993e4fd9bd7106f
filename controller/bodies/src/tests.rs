//! The file of bodies, on a real disk.

use drydock_consensus::node::SNAPSHOTS;
use drydock_state::bodies::{BodyStore as _, Place};
use tempfile::TempDir;

use super::file::BodyFile;
use super::tidy_up;

fn folder() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join(SNAPSHOTS)).unwrap();
    folder
}

fn file_bytes(folder: &TempDir) -> u64 {
    std::fs::metadata(folder.path().join("snapshots/bodies.sqlite")).unwrap().len()
}

#[test]
fn a_start_keeps_only_the_bodies_of_its_snapshot() {
    let bodies: [&[u8]; 5] = [b"a", b"b", b"c", b"d", b"e"];
    for (at, body) in bodies.iter().enumerate() {
        let folder = folder();
        let places = BodyFile::within(folder.path()).write(&bodies).unwrap();
        let file = BodyFile::within(folder.path());
        file.keep_only(vec![places[3], places[1]]);
        assert_eq!(file.read(places[at]), [1, 3].contains(&at).then(|| body.to_vec()));
    }
}

#[test]
fn a_controller_without_bodies_has_no_file() {
    let folder = folder();
    let file = BodyFile::within(folder.path());
    file.keep_only(Vec::new());
    assert!(!tidy_up(&file, &mut Vec::new()));
    assert!(!file.exists() && file.fault().is_none());
}

#[test]
fn the_file_of_another_snapshot_is_damage_and_loses_nothing() {
    let folder = folder();
    let places = BodyFile::within(folder.path()).write(&[b"a", b"b"]).unwrap();
    let file = BodyFile::within(folder.path());
    file.keep_only(vec![Place { checksum: places[0].checksum, ..places[1] }]);
    assert!(file.fault().unwrap().is_for_good());
    assert_eq!(file.write(&[b"c"]), None);
    drop(file);
    assert_eq!(BodyFile::within(folder.path()).read(places[0]).unwrap(), b"a");
}

#[test]
fn garbage_is_deleted_in_steps_and_the_file_shrinks() {
    let folder = folder();
    let file = BodyFile::within(folder.path());
    let body = vec![7; 1 << 20];
    let mut garbage = file.write(&[&body[..]; 40]).unwrap();
    let kept = garbage.pop().unwrap();
    assert!(tidy_up(&file, &mut garbage));
    assert_eq!(garbage.len(), 39 - 16);
    while tidy_up(&file, &mut garbage) {}
    assert!((12 << 20..18 << 20).contains(&file_bytes(&folder)), "{}", file_bytes(&folder));
    assert_eq!(file.read(kept), Some(body));
}
