//! A service with planted panics, whose documents are named after the place where they panic.

use drydock_kit::{
    Apply, Call, Document, DocumentKind, Integration, Next, Outcome, Query, Refusal, SCHEMA_STRICTER, Service, Timed,
    Timer,
};
use drydock_leader::limits::TIMER_PARKED_MS;
use drydock_leader::timers::{Timers, Turn};
use drydock_state::containment::{Batch, internal_failure};
use drydock_state::{Answer, Applied, Command, Event, codec};
use drydock_world::{World, scope};
use prost::Message;
use serde_json::json;

#[derive(Clone, Message)]
struct Job {
    #[prost(bool, tag = "1")]
    is_done: bool,
}

/// Its bytes aren't a [`Job`].
#[derive(Clone, Message)]
struct Garbage {
    #[prost(string, tag = "1")]
    text: String,
}

impl Document for Job {
    const KIND: &'static str = "jobs:job";
}

impl Document for Garbage {
    const KIND: &'static str = Job::KIND;
}

impl Timed for Job {
    fn next(&self, name: &str, _: &Query<'_>) -> Next {
        assert_ne!(name, "in-next");
        if self.is_done { Next::Idle } else { Next::call("ecs", "CreateCluster", json!({})) }
    }

    fn complete(self, name: &str, apply: &mut Apply<'_>, _: Result<&Outcome, &Refusal>) {
        apply.put_document(apply.scope, name, &Self { is_done: true });
        assert_ne!(name, "in-complete");
    }
}

struct Listener;

impl Integration for Listener {
    fn events_emitted(&self, apply: &mut Apply<'_>, _: &[Event]) {
        drop(put(apply, b"in-write"));
    }
}

fn put(apply: &mut Apply<'_>, name: &[u8]) -> Answer {
    match std::str::from_utf8(name).unwrap() {
        "garbage" => apply.put_document(apply.scope, "damaged", &Garbage { text: "text".into() }),
        "removal" => apply.remove_document::<Job>(apply.scope, "in-next"),
        name => apply.put_document(apply.scope, name, &Job::default()),
    }
    assert_ne!(name, b"in-write");
    Ok(Outcome::Done)
}

static JOBS: Service = Service {
    internal: &[("put", put)],
    kinds: &[DocumentKind::of::<Job>()],
    timers: &[Timer::of::<Job>()],
    integration: Some(&Listener),
    ..Service::new(&[], &[], |_| SCHEMA_STRICTER)
};

fn job(name: &str) -> Command {
    Command::Call(Call { operation: "put".to_owned(), request: name.into() })
}

fn world_with(jobs: &[&str]) -> World {
    let mut world = World::with(&[&JOBS]);
    jobs.iter().for_each(|name| drop(world.apply(job(name))));
    world
}

fn apply_batch(world: &mut World, commands: &[Command]) -> Vec<Applied> {
    let mut batch = Batch::after(&world.state);
    let apply = |command: &Command| {
        let payload = codec::encode(&world.envelope(command.clone())).unwrap();
        let index = world.state.applied_index() + 1;
        batch.apply(&mut world.state, index, world.term, &payload).unwrap()
    };
    commands.iter().map(apply).collect()
}

fn names(world: &World) -> Vec<&str> {
    world.state.documents_from::<Job>(&scope(), "", "").map(|(name, _)| name).collect()
}

#[test]
fn a_write_that_panics_fails_alone_however_the_entries_are_batched() {
    let commands = ["a", "in-write", "b", "in-write", "c"].map(job);
    let mut leader = world_with(&[]);
    let applied = apply_batch(&mut leader, &commands);
    assert_eq!(applied[1].outcome, Outcome::Refused(internal_failure()));
    assert_eq!(applied[1].panics, ["a call of put"]);
    assert_eq!(names(&leader), ["a", "b", "c"]);
    let mut follower = world_with(&[]);
    commands.chunks(2).for_each(|batch| drop(apply_batch(&mut follower, batch)));
    assert!(follower.state == leader.state && leader.reimported() == leader.state);
}

#[test]
fn a_panic_in_an_announcement_leaves_the_change_in_place() {
    let mut source = World::default();
    source.cluster("default");
    source.join(
        "host",
        drydock_model::resources::Available { cpu: 1_024, memory_mib: 1_024, ..Default::default() },
        "a",
    );
    let commands: Vec<Command> = source.log.iter().map(|entry| codec::decode(1, entry).unwrap().command).collect();
    let mut world = world_with(&[]);
    let joined = apply_batch(&mut world, &commands).remove(1);
    assert_eq!(joined.panics, ["the announcement of ECS's events"]);
    assert_eq!(joined.events.len(), source.events.len());
    assert_eq!(world.state.all_instances().count(), 1);
    assert!(names(&world).is_empty());
}

#[test]
fn a_call_is_undone_if_its_document_panics_over_the_result() {
    let mut world = world_with(&["in-complete"]);
    let mut timers = Timers::default();
    let Turn::Call(due) = timers.next(&world.state, world.now, None) else { panic!("nothing is due") };
    let digest = world.state.digest();
    let command = world.command_for(&due);
    let applied = apply_batch(&mut world, &[command]).remove(0);
    assert_eq!(applied.panics, [r#"a call for the document jobs:job "in-complete" in eu-west-1"#]);
    assert_eq!(world.state.digest(), digest);
    timers.park(&due.key, world.now);
    assert!(matches!(timers.next(&world.state, world.now + TIMER_PARKED_MS - 1, None), Turn::Until(_)));
    assert!(matches!(timers.next(&world.state, world.now + TIMER_PARKED_MS, None), Turn::Call(_)));
    assert!(timers.parked().is_empty());
}

/// Runs the timers, and returns the names of the documents in the order of their calls.
fn calls(world: &mut World, timers: &mut Timers) -> Vec<String> {
    let mut callers = Vec::new();
    loop {
        match timers.next(&world.state, world.now, None) {
            Turn::Call(due) => {
                world.apply(world.command_for(&due));
                callers.push(due.key.name.to_string());
            }
            Turn::Again => {}
            Turn::Until(_) => return callers,
        }
    }
}

#[test]
fn a_timer_that_panics_is_parked_until_its_document_is_gone() {
    let mut world = world_with(&["a", "in-next", "z"]);
    let mut timers = Timers::default();
    assert_eq!(calls(&mut world, &mut timers), ["a", "z"]);
    assert_eq!(timers.parked().iter().map(|key| &*key.name).collect::<Vec<_>>(), ["in-next"]);
    world.apply(job("removal"));
    assert!(calls(&mut world, &mut timers).is_empty() && timers.parked().is_empty());
}

#[test]
fn owners_take_turns_and_keep_their_own_order() {
    let mut world = world_with(&["busy/1", "busy/2", "busy/3", "quiet/1"]);
    assert_eq!(calls(&mut world, &mut Timers::default()), ["busy/1", "quiet/1", "busy/2", "busy/3"]);
}

#[test]
fn a_document_that_cannot_be_decoded_is_named_until_it_is_replaced() {
    let mut world = world_with(&["a", "garbage"]);
    world.state = world.reimported();
    assert_eq!(names(&world), ["a"]);
    assert_eq!(calls(&mut world, &mut Timers::default()), ["a"]);
    world.apply(Command::SetClock(world.now + 100_000));
    assert!(
        super::problems(&world)
            .starts_with(r#"fault undecodable: Drydock can't decode the document jobs:job "damaged""#)
    );
    world.apply(job("damaged"));
    assert_eq!(super::problems(&world), "");
}
