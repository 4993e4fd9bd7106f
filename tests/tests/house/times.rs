//! `SetClock` moves the times of the documents that implement `shift_times`. The compiler doesn't miss that method, so this test does.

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
    // Their time of modification is only shown.
    "FunctionEventInvokeConfig",
    "LambdaMapping",
];

/// Whether there is a timestamp in the message of this full name, however deep.
fn has_time(set: &FileDescriptorSet, name: &str) -> bool {
    let Some((package, own)) = name.trim_start_matches('.').rsplit_once('.') else { return false };
    let messages = set.file.iter().filter(|file| file.package() == package).flat_map(|file| &file.message_type);
    let mut fields = messages.filter(|message| message.name() == own).flat_map(|message| &message.field);
    name == ".google.protobuf.Timestamp"
        || fields.any(|field| field.type_name() != name && has_time(set, field.type_name()))
}

/// The folder in which the messages of a package are made documents. Several packages have a message of the same name.
fn folder(package: &str) -> &str {
    match package.split('.').nth(1).unwrap_or_default() {
        "state" => "",
        "elasticloadbalancingv2" => "balancing",
        name => name,
    }
}

#[test]
fn every_kind_with_a_time_moves_with_the_clock() {
    let set = FileDescriptorSet::decode(&*drydock_services::ALL.descriptors().collect::<Vec<_>>().concat())
        .expect("our own descriptors");
    let (mut timed, mut missing) = (0, Vec::new());
    for file in workspace::files(&[".rs"]).expect("the tree can be read") {
        for implementation in file.text.split("\nimpl Document for ").skip(1) {
            let (kind, body) =
                implementation.split("\n}").next().and_then(|all| all.split_once(" {")).expect("a block");
            if set.file.iter().any(|proto| {
                has_time(&set, &format!(".{}.{kind}", proto.package())) && file.path.contains(folder(proto.package()))
            }) {
                timed += 1;
                if !body.contains("fn shift_times") && !UNTIMED.contains(&kind) {
                    missing.push(kind.to_owned());
                }
            }
        }
    }
    assert!(timed > 0, "no kind with a time was found");
    assert!(missing.is_empty(), "these documents need `shift_times`: {missing:?}");
}
