//! Timers and their calls, with a service whose documents each register a task definition a few times. Every registration makes a
//! new revision, so a call that is repeated or lost shows in the number of revisions.

use drydock_kit::{
    Apply, ClockShift, Document, DocumentKind, Keys, Next, Outcome, Query, Refusal, SCHEMA_STRICTER, Service, Timed,
    Timer, apply_message,
};
use drydock_leader::timers::{Timers, Turn};
use drydock_state::Command;
use drydock_state::command::Call;
use drydock_world::script::check_replay;
use drydock_world::{World, done, scope};
use prost::Message;
use serde_json::json;

#[derive(Clone, Message)]
struct Job {
    #[prost(string, tag = "1")]
    family: String,
    #[prost(uint64, tag = "2")]
    due_at: u64,
    /// The result of each call so far: the revision, or the exception.
    #[prost(string, repeated, tag = "3")]
    results: Vec<String>,
}

impl Document for Job {
    const KIND: &'static str = "jobs:job";
    const KEYS: Option<Keys<Self>> = Some(|job| job.results.last().cloned().into_iter().collect());

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.due(&mut self.due_at);
    }
}

impl Timed for Job {
    fn next(&self, _: &str, query: &Query<'_>) -> Next {
        let containers = json!([{ "name": "app", "image": "app", "memory": 64 }]);
        match self.results.len() {
            3.. => Next::Idle,
            _ if query.now < self.due_at => Next::At(self.due_at),
            _ => Next::call(
                "ecs",
                "RegisterTaskDefinition",
                json!({ "family": self.family, "containerDefinitions": containers }),
            ),
        }
    }

    fn complete(mut self, name: &str, apply: &mut Apply<'_>, result: Result<&Outcome, &Refusal>) {
        self.results.push(match result {
            Ok(Outcome::Definition(row)) => row.key.revision.to_string(),
            Ok(other) => format!("{other:?}"),
            Err(refusal) => refusal.exception.clone(),
        });
        apply.put_document(apply.scope, name, &self);
    }
}

fn put(apply: &mut Apply<'_>, job: &Job) -> Result<(), drydock_kit::AwsError> {
    apply.put_document(apply.scope, &job.family, job);
    Ok(())
}

static JOBS: Service = Service {
    internal: &[("put", |apply, request| apply_message(apply, request, put))],
    kinds: &[DocumentKind::of::<Job>()],
    timers: &[Timer::of::<Job>()],
    ..Service::new(&[], &[], |_| SCHEMA_STRICTER)
};

fn add_job(world: &mut World, family: &str, wait_ms: u64) {
    let request = Job { family: family.to_owned(), due_at: world.now + wait_ms, results: Vec::new() }.encode_to_vec();
    world.apply(Command::Call(Call { operation: "put".to_owned(), request }));
}

fn results(world: &World, family: &str) -> Vec<String> {
    world.state.document::<Job>(&scope(), family).unwrap().results
}

/// What becomes of the entry that the leader proposed just before it was killed.
#[derive(Debug, Clone, Copy)]
enum Ending {
    Lost,
    Committed,
    /// The leader learned nothing about the entry and proposed it again, and both entries are committed.
    CommittedTwice,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Bug {
    /// An entry applies to whichever version the document has by then.
    VersionIgnored,
    /// The call and its result are two entries, and the leader dies between them.
    ResultApart,
}

/// Runs two jobs, and kills the leader at one entry. Returns whether every call happened exactly once and reached its document.
fn is_exactly_once(killed_at: usize, ending: Ending, bug: Option<Bug>) -> bool {
    let (mut world, mut timers) = (World::with(&[&JOBS]), Timers::default());
    add_job(&mut world, "a", 0);
    add_job(&mut world, "b", 0);
    for entry in 0.. {
        let Turn::Call(due) = timers.next(&world.state, world.now, None) else { break };
        let Command::ForDocument(mut call) = world.command_for(&due) else { panic!("the call has no document") };
        let commits = if entry == killed_at { ending as usize } else { 1 };
        for _ in 0..commits {
            if bug == Some(Bug::VersionIgnored) {
                let key = world.state.timed_documents().into_iter().find(|key| *key.name == call.name).unwrap();
                call.version = world.state.document_row(&key).unwrap().version();
            }
            let is_apart = bug == Some(Bug::ResultApart) && entry == killed_at;
            world.apply(if is_apart { call.command.clone().unwrap() } else { Command::ForDocument(call.clone()) });
        }
        if entry == killed_at {
            // The next leader starts from a snapshot, and knows nothing of what was proposed.
            (world.state, world.term, timers) = (world.reimported(), world.term + 1, Timers::default());
        }
    }
    let revisions = done(&mut world, "ecs:ListTaskDefinitions", json!({}))["taskDefinitionArns"].take();
    revisions.as_array().unwrap().len() == 6
        && ["a", "b"].iter().all(|family| results(&world, family) == ["1", "2", "3"])
}

#[test]
fn a_call_happens_exactly_once_wherever_the_leader_is_killed() {
    let endings = [Ending::Lost, Ending::Committed, Ending::CommittedTwice];
    let cases = || (0..6).flat_map(|entry| endings.map(|ending| (entry, ending)));
    for (entry, ending) in cases() {
        assert!(is_exactly_once(entry, ending, None), "killed at entry {entry}: {ending:?}");
    }
    for bug in [Bug::VersionIgnored, Bug::ResultApart] {
        assert!(cases().any(|(entry, ending)| !is_exactly_once(entry, ending, Some(bug))), "{bug:?} wasn't found");
    }
}

#[test]
fn a_document_waits_as_long_as_it_said_even_if_the_clock_is_set() {
    let (mut world, mut timers) = (World::with(&[&JOBS]), Timers::default());
    assert!(matches!(timers.next(&world.state, world.now, None), Turn::Until(None)));
    add_job(&mut world, "a", 5_000);
    for to in [world.now, world.now + 900_000, world.now - 900_000] {
        world.apply(Command::SetClock(to));
        world.now = to;
        assert!(matches!(timers.next(&world.state, to, None), Turn::Until(Some(at)) if at == to + 5_000));
    }
    assert!(matches!(timers.next(&world.state, world.now + 5_000, None), Turn::Call(_)));
}

#[test]
fn a_call_that_changes_nothing_is_repeated_less_and_less_often() {
    let (mut world, mut timers) = (World::with(&[&JOBS]), Timers::default());
    add_job(&mut world, "a", 0);
    for wait in [200, 400, 800] {
        assert!(matches!(timers.next(&world.state, world.now, None), Turn::Call(_)));
        assert!(matches!(timers.next(&world.state, world.now, None), Turn::Until(Some(at)) if at == world.now + wait));
        world.now += wait;
    }
}

#[test]
fn refusals_reach_the_document_and_secondary_keys_follow_it() {
    let mut world = World::with(&[&JOBS]);
    add_job(&mut world, "a", 0);
    add_job(&mut world, "no family", 0);
    assert_eq!(world.run_timers(), 6);
    assert_eq!(results(&world, "no family"), ["ClientException"; 3]);
    let found =
        |key| world.state.documents_by::<Job>(&scope(), key).into_iter().map(|(name, _)| name).collect::<Vec<_>>();
    assert_eq!([found("2"), found("3"), found("ClientException")], [vec![], vec!["a"], vec!["no family"]]);
    check_replay(&world);
}
