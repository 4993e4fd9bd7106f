//! `SetClock` moves the times of the kinds that `apply/clock.rs` lists. No compiler misses one there, so this does.

use drydock_tests::workspace;
use prost::Message as _;
use prost_types::FileDescriptorSet;

/// Kinds whose message has a time that needn't move.
const UNTIMED: &[&str] = &[
    // Taken from its deployments when it is read.
    "CodeDeployGroup",
    // Taken from its task when it is read.
    "NetworkInterface",
    // Only its version's number is read again.
    "CreatePolicyVersionResponse",
];

/// Whether there is a timestamp in the message of this full name, however deep.
fn has_time(set: &FileDescriptorSet, name: &str) -> bool {
    let Some((package, own)) = name.trim_start_matches('.').rsplit_once('.') else { return false };
    let messages = set.file.iter().filter(|file| file.package() == package).flat_map(|file| &file.message_type);
    let mut fields = messages.filter(|message| message.name() == own).flat_map(|message| &message.field);
    name == ".google.protobuf.Timestamp" || fields.any(|field| has_time(set, field.type_name()))
}

#[test]
fn every_kind_with_a_time_moves_with_the_clock() {
    let set = FileDescriptorSet::decode(drydock_proto::DESCRIPTORS).expect("our own descriptors");
    let clock =
        std::fs::read_to_string(workspace::root().join("controller/state/src/apply/clock.rs")).expect("clock.rs");
    let (mut timed, mut missing) = (0, Vec::new());
    for file in workspace::files(&[".rs"]).expect("the tree can be read") {
        let service = file.path.strip_prefix("controller/state/src/services/").and_then(|rest| rest.split_once('/'));
        let Some((service, _)) = service else { continue };
        for kind in file.text.lines().filter_map(|line| line.strip_prefix("impl Document for ")?.strip_suffix(" {")) {
            if [service, "state"].iter().any(|package| has_time(&set, &format!(".drydock.{package}.v1.{kind}"))) {
                timed += 1;
                if !clock.contains(&format!("document::<{kind}>")) && !UNTIMED.contains(&kind) {
                    missing.push(kind.to_owned());
                }
            }
        }
    }
    assert!(timed > 0, "no kind with a time was found");
    assert!(missing.is_empty(), "apply/clock.rs needs `timed!` and a place in `kinds` for {missing:?}");
}
