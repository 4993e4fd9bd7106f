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
        file.keep_only(vec![places[3], places[1]]).unwrap();
        assert_eq!(file.read(places[at]), [1, 3].contains(&at).then(|| body.to_vec()));
    }
}

#[test]
fn a_controller_without_bodies_has_no_file() {
    let folder = folder();
    let file = BodyFile::within(folder.path());
    file.keep_only(Vec::new()).unwrap();
    assert!(!tidy_up(&file, &mut Vec::new()));
    assert!(!file.exists() && file.fault().is_none());
}

#[test]
fn the_file_of_another_snapshot_is_damage_and_loses_nothing() {
    let folder = folder();
    let places = BodyFile::within(folder.path()).write(&[b"a", b"b"]).unwrap();
    let file = BodyFile::within(folder.path());
    let foreign = places.iter().map(|place| Place { checksum: 7, ..*place }).collect();
    file.refuse(file.keep_only(foreign).unwrap_err());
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

/// Bodies of many sizes, some of which share a page and some of which have several. A third of them is deleted again.
fn mixed_bodies(folder: &TempDir) -> Vec<(Place, Vec<u8>)> {
    let bodies: Vec<Vec<u8>> = (0..90_u8).map(|number| vec![number; 20 + usize::from(number % 10).pow(4)]).collect();
    let file = BodyFile::within(folder.path());
    let places = file.write(&bodies.iter().map(Vec::as_slice).collect::<Vec<_>>()).unwrap();
    let (deleted, kept): (Vec<_>, Vec<_>) = places.into_iter().zip(bodies).partition(|(place, _)| place.id % 3 == 0);
    assert!(file.delete(&deleted.iter().map(|(place, _)| *place).collect::<Vec<_>>()));
    kept
}

#[test]
fn a_flipped_bit_in_the_structure_never_changes_a_body_or_ends_the_writing() {
    let original = folder();
    let kept = mixed_bodies(&original);
    let intact = std::fs::read(original.path().join("snapshots/bodies.sqlite")).unwrap();
    // Each page begins with its pointers, and the first also has the file's header.
    let of_pages = (0..intact.len()).step_by(4_096).zip((0..12).cycle()).map(|(page, offset)| page + offset);
    let (mut refused, mut with_losses) = (0, 0);
    for (at, bit) in (16..60).step_by(2).chain(of_pages).zip((0..8).cycle()) {
        let folder = folder();
        let mut bytes = intact.clone();
        bytes[at] ^= 1 << bit;
        std::fs::write(folder.path().join("snapshots/bodies.sqlite"), bytes).unwrap();
        let file = BodyFile::within(folder.path());
        if file.keep_only(kept.iter().map(|(place, _)| *place).collect()).is_err() {
            refused += 1;
            continue;
        }
        let readable = || {
            kept.iter()
                .filter(|(place, body)| file.read(*place).inspect(|found| assert_eq!(found, body)).is_some())
                .count()
        };
        let before = readable();
        assert_eq!(file.damaged().len(), kept.len() - before, "byte {at}");
        with_losses += usize::from(before < kept.len());

        // A write that finds the damage fails, and leaves its bodies in memory for the next move.
        let new = [&[9; 30_000][..]; 4];
        let places = file.write(&new).or_else(|| file.write(&new)).unwrap_or_else(|| panic!("byte {at}"));
        assert!(places.iter().all(|place| file.read(*place).as_deref() == Some(new[0])), "byte {at}");
        // Damage that no read has met isn't looked for before a write, which can then turn it into a loss.
        let after = readable();
        assert!(after == before || before == kept.len(), "byte {at}: known damage has spread");
        assert_eq!(file.damaged().len(), kept.len() - after, "byte {at}");
        assert!(file.fault().is_none(), "byte {at}");
    }
    assert!(refused > 0 && with_losses > 0, "{refused} files were refused, and {with_losses} had losses");
}

#[test]
fn bodies_are_encrypted_and_those_in_plain_text_stay_readable() {
    let (folder, cipher) = (folder(), drydock_consensus::Cipher::default());
    let file = BodyFile::within(folder.path()).with_cipher(&cipher);
    let earlier = b"DRYSEAL1 is only the beginning of this body";
    let plain = file.write(&[earlier]).unwrap()[0];
    cipher.seal_with(&drydock_consensus::cipher::Key { id: 1, bytes: [1; 32] });
    let sealed = file.write(&[b"correct horse"]).unwrap()[0];
    assert_eq!(file.read(plain).unwrap(), earlier);
    assert_eq!(file.read(sealed).unwrap(), b"correct horse");
    drop(file);
    let bytes = std::fs::read(folder.path().join("snapshots/bodies.sqlite")).unwrap();
    assert!(!String::from_utf8_lossy(&bytes).contains("correct horse"));
    assert_eq!(BodyFile::within(folder.path()).read(sealed), None);
}

#[test]
fn a_released_body_is_found_for_a_peer_until_a_snapshot_is_recorded() {
    let folder = folder();
    let file = BodyFile::within(folder.path());
    let place = file.write(&[b"replaced"]).unwrap()[0];
    file.release(place);
    assert_eq!(file.take_garbage(9, Some(8)), (Vec::new(), 8));
    assert_eq!(file.read_released(place.size, place.checksum).unwrap(), b"replaced");
    assert_eq!(file.take_garbage(10, Some(9)), (vec![place], 0));
    assert_eq!(file.read_released(place.size, place.checksum), None);
}
