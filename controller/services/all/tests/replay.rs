//! Logs that released programs wrote, with every write of every service, replay with the digests of their own checkpoints.
//! `replay/record.py` recorded them. If a test here fails, a change to `apply` lacks its schema gate: never record a log again for that.

use std::collections::BTreeSet;

use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_kit::{Handler, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, SCHEMA_STRICTER, table};
use drydock_services::ALL;
use drydock_state::services::Services as _;
use drydock_state::{Command, Outcome, State, codec};
use prost::Message as _;

use crate::generated::player::history::entries;

/// The writes of schema 6 that have no successful entry of their own in the logs, each with the reason.
const UNRECORDED: &[(&str, &str)] = &[
    ("/drydock.ec2.v1.Ec2/DisassociateAddress", "it is always refused"),
    ("cloudformation:CloseCustomRequest", "its timer waits for hours"),
    ("events:Activate", "only data of release 0.2.0 needs it"),
    ("events:AnnounceEvent", "it runs inside the entries of builds and executions"),
    ("sqs:DiscardPart", "only a leader that dies in the middle of a large request leaves parts behind"),
];

/// The same for the writes that schema 7 has added.
const UNRECORDED_IN_SCHEMA_7: &[(&str, &str)] = &[
    ("/drydock.daemons/Forget", "its timer waits for an hour"),
    ("/drydock.kms/MeetDeadlines", "its timer waits for days"),
    ("/drydock.managed/AppendArchive", "it needs a database on Docker"),
    ("/drydock.resourcegroupstaggingapi.v1.ResourceGroupsTaggingApi/TagResources", "it becomes other writes"),
    ("/drydock.resourcegroupstaggingapi.v1.ResourceGroupsTaggingApi/UntagResources", "it becomes other writes"),
    ("access:DeleteLocalProject", "only `drydock dev` calls it"),
    ("access:PutLocalProject", "only `drydock dev` calls it"),
    ("dynamodb:AdoptTable", "only data of earlier releases needs it"),
    ("dynamodb:BatchExecuteStatement", "its effects are in the entries of /drydock.dynamodb/Attempt"),
    ("dynamodb:BatchWriteItem", "its effects are in the entries of /drydock.dynamodb/Attempt"),
    ("dynamodb:CommitItems", "its effects are in the entries of /drydock.dynamodb/Attempt"),
    ("dynamodb:ExecuteStatement", "its effects are in the entries of /drydock.dynamodb/Attempt"),
    ("dynamodb:ExecuteTransaction", "its effects are in the entries of /drydock.dynamodb/Attempt"),
    ("dynamodb:TransactWriteItems", "its effects are in the entries of /drydock.dynamodb/Attempt"),
    ("dynamodb:UpdateItem", "its effects are in the entries of /drydock.dynamodb/Attempt"),
    ("dynamodbstreams:ForgetStream", "its timer waits for a day"),
    ("events:ActivateAnyKind", "only data of earlier releases needs it"),
    ("kms:ImportKeyMaterial", "record.py can't wrap key material"),
    ("rds:AdoptVolume", "it needs a database on Docker"),
];

/// The same for schema 8.
const UNRECORDED_IN_SCHEMA_8: &[(&str, &str)] = &[("/drydock.dynamodb/AttemptInReserve", "it needs a full store")];

/// Replays a log, and returns the names of the commands that succeeded.
fn replay(name: &str) -> BTreeSet<String> {
    let mut state = State::default().with_services(&ALL);
    let mut succeeded = BTreeSet::new();
    let mut last_checked = 0;
    for (index, term, payload) in entries(name) {
        if payload.is_empty() {
            state.skip(index, term).unwrap();
            continue;
        }
        match state.apply_bytes(index, term, &payload).unwrap_or_else(|halt| panic!("{name}: {halt}")).outcome {
            Outcome::Checked(was_compared) => {
                assert!(was_compared, "{name}: {index}");
                last_checked = index;
                // The indices that were updated entry by entry equal those that are derived from a snapshot.
                assert!(State::import(state.export()).unwrap().with_services(&ALL) == state, "{name}: {index}");
            }
            Outcome::Refused(_) | Outcome::Stale | Outcome::Superseded => {}
            _ => succeeded.extend(name_of(&codec::decode(index, &payload).unwrap().command)),
        }
    }
    assert_eq!(last_checked, state.applied_index(), "{name} must end with a checkpoint");
    succeeded
}

fn name_of(command: &Command) -> Option<String> {
    match command {
        Command::ForDocument(call) => name_of(call.command.as_ref().ok()?),
        Command::Call(call) if call.operation == table::WRITE => {
            let request = WriteResourceRequest::decode(&call.request[..]).unwrap();
            Some(format!("{}:{}", request.service, request.operation))
        }
        Command::Call(call) => Some(call.operation.clone()),
        command => Some(command.name().to_owned()),
    }
}

/// The writes that the services have in a schema.
fn writes_in(schema: u32) -> BTreeSet<String> {
    let rpcs = ALL.rpcs().filter(|rpc| matches!(rpc.handler, Handler::Write(_))).map(|rpc| rpc.path);
    let internal = ALL.services().flat_map(|service| service.internal).map(|(path, _)| *path);
    let paths = rpcs.chain(internal).filter(|path| *path != table::WRITE && ALL.since(path) <= schema);
    let mut writes: BTreeSet<String> = paths.map(str::to_owned).collect();
    for table in ALL.tables() {
        let operations = table.operations.iter().filter_map(|operation| operation.in_schema(schema));
        let table_writes = operations.filter(|operation| operation.does.is_write());
        writes.extend(table_writes.map(|operation| format!("{}:{}", table.name, operation.name)));
    }
    writes
}

#[test]
fn a_log_of_the_second_release_replays_with_the_same_digests() {
    replay("1292517");
}

#[test]
fn logs_of_the_third_release_replay_with_the_same_digests_and_have_every_write() {
    let logs = ["dccfcb3-calls", "dccfcb3-stacks", "dccfcb3-applications"];
    let succeeded: BTreeSet<String> = logs.into_iter().flat_map(replay).collect();
    assert!(succeeded.contains("SetClock") && succeeded.contains("Reset"));
    let writes = writes_in(SCHEMA_STRICTER);
    let missing: Vec<&str> = writes.difference(&succeeded).map(String::as_str).collect();
    let excused: Vec<&str> = UNRECORDED.iter().map(|(name, _)| *name).collect();
    assert_eq!(missing, excused, "of {} writes; a new write must name a later schema", writes.len());
}

#[test]
fn logs_of_the_fourth_release_replay_with_the_same_digests_and_have_its_new_writes() {
    let logs = ["calls", "stacks", "applications", "stores", "transcripts"];
    let succeeded: BTreeSet<String> = logs.into_iter().flat_map(|log| replay(&format!("2459d48-{log}"))).collect();
    assert!(succeeded.contains("SetClock"));
    let writes = &writes_in(SCHEMA_KEPT_DATA) - &writes_in(SCHEMA_STRICTER);
    let missing: Vec<&str> = writes.difference(&succeeded).map(String::as_str).collect();
    let excused: Vec<&str> = UNRECORDED_IN_SCHEMA_7.iter().map(|(name, _)| *name).collect();
    assert_eq!(missing, excused, "of {} writes; a new write must name a later schema", writes.len());
}

#[test]
fn logs_of_the_fifth_release_replay_with_the_same_digests_and_have_its_new_writes() {
    let logs = ["calls", "stacks", "applications", "stores", "transcripts", "fronts"];
    let succeeded: BTreeSet<String> = logs.into_iter().flat_map(|log| replay(&format!("57737d3c-{log}"))).collect();
    assert!(succeeded.contains("SetClock"));
    let writes = &writes_in(SCHEMA_FAIR_STORES) - &writes_in(SCHEMA_KEPT_DATA);
    let missing: Vec<&str> = writes.difference(&succeeded).map(String::as_str).collect();
    let excused: Vec<&str> = UNRECORDED_IN_SCHEMA_8.iter().map(|(name, _)| *name).collect();
    assert_eq!(missing, excused, "of {} writes; a new write must name a later schema", writes.len());
}
