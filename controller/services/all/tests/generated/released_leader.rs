//! Asks the timers again in each state in which the released leader made a call for a document. A replay can't test the leader's code,
//! such as CloudFormation's resource types, because the log has only its results.
//!
//! Most known differences come from things that only a controller has: keys, code, metrics and the exact time of a decision.
//! The leader may change without a schema. `UPDATE_EXPECT=1` accepts a difference that is intended.
//!
//! A handler recognizes its earlier calls by their requests. If a round lacks a released call, a new leader may make that call a second
//! time, so accept such a difference only for an operation that can be repeated.

use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::proto::state::{Stack, StackRound};
use drydock_kit::functions::Invocation;
use drydock_kit::{Document as _, Next, Query};
use drydock_kit::{Leader, MockKeyring};
use drydock_requests::entrance;
use drydock_requests::path;
use drydock_services::ALL;
use drydock_state::timer::ForDocument;
use drydock_state::{Command, DocumentKey, KindName};
use prost::Message as _;

use super::history::{LOGS, Moment, moments, request_of};

/// A stack's round contains the time at which it was decided, which is a little earlier than its entry.
fn time_of_round(recorded: &ForDocument) -> Option<u64> {
    let round = match &recorded.command {
        Ok(Command::Call(call)) if recorded.kind == Stack::KIND => StackRound::decode(&*call.request).unwrap(),
        _ => return None,
    };
    let steps = round.put.iter().filter_map(|resource| resource.step.as_ref());
    steps.map(|step| step.started_at).chain(round.put.iter().map(|resource| resource.updated_at)).max()
}

/// The operations of the released calls that today's round lacks, and the types of the resources that it stores differently.
fn compare_rounds(current: &[u8], released: &[u8]) -> String {
    let [current, released] = [current, released].map(|bytes| StackRound::decode(bytes).unwrap());
    let lacking = released.calls.iter().filter(|call| current.calls.iter().all(|own| own.name != call.name));
    let operations: BTreeSet<&String> = lacking.map(|call| &call.operation).collect();
    let differing = released.put.iter().filter(|resource| !current.put.contains(resource));
    let types: BTreeSet<&String> = differing.map(|resource| &resource.r#type).collect();
    format!("a round lacks the calls {operations:?} and differs in the resources {types:?}")
}

/// How today's call compares with the recorded call.
fn compare(moment: &Moment, recorded: &ForDocument) -> String {
    let Moment { state, envelope } = moment;
    let key = DocumentKey {
        scope: state.scope_id(&envelope.scope).unwrap(),
        kind: KindName::Decoded(recorded.kind.as_str().into()),
        name: recorded.name.as_str().into(),
    };
    let Some(row) = state.document_row(&key).filter(|row| row.version() == recorded.version) else {
        return "was stale".to_owned();
    };
    let timer = state.timers().into_iter().find(|timer| timer.is_for(&key)).unwrap();
    let query = Query::at(state, &envelope.scope, time_of_round(recorded).unwrap_or(envelope.now_ms));
    let (name, command) = match (timer.next)(row, &query) {
        Next::Idle | Next::At(_) => return "isn't due".to_owned(),
        Next::Write(call) => (call.operation.clone(), Command::Call(call)),
        Next::Call { service, operation, request: fields } => {
            let name = format!("{service}:{operation}");
            let actor = (timer.actor)(row, &query);
            let request = entrance::read_call(&ALL, actor.as_ref(), &service, &operation, &fields)
                .unwrap_or_else(|refusal| panic!("the entrance refuses {name} {fields}: {refusal}"));
            let is_invocation = Invocation::of(&service, &operation, &fields).is_some_and(|call| !call.is_event);
            if is_invocation || matches!(&*service, "logs" | "secretsmanager" | "ssm") {
                return format!("{service} needs a controller");
            }
            match path::command(&Leader::new(query, &MockKeyring(envelope.seed), envelope.seed), request) {
                Ok(command) => (name, command),
                Err(refusal) if refusal.origin == drydock_kit::Origin::Machine => {
                    return format!("{name} needs the release's key");
                }
                Err(refusal) => return format!("{name} is refused: {refusal}"),
            }
        }
    };
    if recorded.command.as_ref() == Ok(&command) {
        return "is the same".to_owned();
    }
    if let (Command::Call(current), Ok(Command::Call(released))) = (&command, &recorded.command)
        && recorded.kind == Stack::KIND
    {
        return compare_rounds(&current.request, &released.request);
    }
    let Some(((_, current), (_, released))) = request_of(&command).zip(request_of(&envelope.command)) else {
        return format!("{name} differs");
    };
    let fields = [&current, &released].into_iter().flat_map(|request| request.as_object().unwrap().keys());
    let differing: BTreeSet<&String> = fields.filter(|field| current[field] != released[field]).collect();
    format!("{name} differs in {differing:?}")
}

#[test]
fn timers_make_the_calls_of_the_third_release_and_the_entrance_admits_them() {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for moment in LOGS.into_iter().flat_map(|log| moments(log).values()) {
        if let Command::ForDocument(call) = &moment.envelope.command {
            *counts.entry(format!("{}: {}", call.kind, compare(moment, call))).or_default() += 1;
        }
    }
    let lines: Vec<String> = counts.iter().map(|(result, count)| format!("{count:4} {result}\n")).collect();
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/generated/released_leader.txt");
    expect_test::expect_file![path].assert_eq(&lines.concat());
}
