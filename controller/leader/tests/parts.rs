//! A session from its hello on, and the reconcilers' turns, over a real state: what is wanted, step by step.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

#[path = "parts/copies.rs"]
mod copies;

use std::collections::BTreeSet;

use drydock_leader::fleet::Fleet;
use drydock_leader::reconciler::Reconciler;
use drydock_leader::session::{Act, End, Input, Place, Session};
use drydock_leader::{Fate, Next, Sight, Standstill};
use drydock_model::arn::Scope;
use drydock_proto::agent::agent_message::Message as Up;
use drydock_proto::agent::controller_message::Message as Down;
use drydock_proto::agent::{AgentMessage, Capacity, Hello, StopVerification};
use drydock_proto::ecs;
use drydock_state::command::{SCHEMA, SCHEMA_FIRST_RELEASE};
use drydock_state::{Change, Command, Envelope, InstanceKey, Key, Outcome, Settings, State};

fn scope() -> Scope {
    Scope { region: "us-east-1".to_owned(), account: "000000000000".to_owned() }
}

fn apply(state: &mut State, command: Command) -> Outcome {
    let (index, seed) = (state.applied_index() + 1, u128::from(state.applied_index()) + 7);
    let caller = "test".to_owned();
    let envelope = Envelope { epoch: 1, now_ms: 1_000, seed, schema: SCHEMA, scope: scope(), caller, command };
    state.apply(index, 1, &envelope).unwrap().outcome
}

/// A state with a cluster in it.
fn state() -> State {
    let mut state = State::default();
    apply(&mut state, Command::CreateCluster(Box::default()));
    state
}

fn says(message: Up) -> Input {
    Input::Message(Box::new(AgentMessage { message: Some(message) }))
}

fn hello() -> Up {
    Up::Hello(Hello {
        cluster: "default".to_owned(),
        instance_token: "t".to_owned(),
        capacity: Some(Capacity { cpu: 65_536, memory_mib: 65_536, ..Capacity::default() }),
        ..Hello::default()
    })
}

fn end(acts: &[Act]) -> Option<&End> {
    acts.iter().find_map(|act| if let Act::End(end) = act { Some(end) } else { None })
}

fn deregister(state: &mut State, key: InstanceKey) {
    let request = ecs::DeregisterContainerInstanceRequest {
        container_instance: Some(key.to_string()),
        force: Some(true),
        ..Default::default()
    };
    apply(state, Command::DeregisterContainerInstance(request));
}

/// A session whose agent is welcome.
fn open(state: &mut State) -> Session {
    let mut session = Session::new(scope(), 0);
    assert!(matches!(session.step(says(hello()), state, 1)[..], [Act::Read]));
    let mut acts = session.step(Input::Confirmed(Ok(())), state, 2);
    let Some(Act::Propose(command)) = acts.pop() else { panic!("{acts:?}") };
    let outcome = apply(state, command);
    let acts = session.step(Input::Settled(Fate::Applied { index: 2, outcome }), state, 3);
    assert!(matches!(acts[..], [Act::Join(_)]), "{acts:?}");
    assert!(session.instance().is_none() && session.waits());
    let place = Place {
        number: 1,
        heartbeat_ms: 5_000,
        controllers: vec!["c".to_owned()],
        membership: 1,
        aws_url_for_tasks: String::new(),
        default_aws_url: String::new(),
    };
    let acts = session.step(Input::Joined(Some(place)), state, 4);
    assert!(matches!(acts[..], [Act::Send(Down::Welcome(_)), Act::Send(Down::Manifest(_))]), "{acts:?}");
    assert!(session.instance().is_some() && !session.waits());
    session
}

#[test]
fn a_hello_registers_and_is_told_everything() {
    let mut state = state();
    let mut session = open(&mut state);
    assert!(session.step(Input::Changed, &state, 5).is_empty(), "nothing changed");
    let acts = session.step(says(hello()), &state, 6);
    assert!(matches!(end(&acts), Some(End::Malformed(_))), "a second hello: {acts:?}");
    assert!(session.step(Input::Changed, &state, 7).is_empty(), "it is over");
}

/// What happens, and which end it must have.
type Case = (&'static str, Vec<Input>, fn(&End) -> bool);

#[test]
fn an_agent_is_told_that_its_instance_was_deregistered_and_no_other_is() {
    let mut state = state();
    open(&mut state);
    let key = state.all_instances().next().unwrap().key;
    let ends = |state: &State, id: &str| {
        let Up::Hello(hello) = hello() else { panic!("a hello") };
        let container_instance_arn = format!("arn:aws:ecs:us-east-1:000000000000:container-instance/default/{id}");
        let hello = Up::Hello(Hello { container_instance_arn, instance_token: "u".to_owned(), ..hello });
        let mut session = Session::new(scope(), 0);
        session.step(says(hello), state, 1);
        end(&session.step(Input::Confirmed(Ok(())), state, 2)).cloned()
    };
    assert!(matches!(ends(&state, &key.to_string()), Some(End::Refused(_))), "it is there");
    deregister(&mut state, key);
    assert_eq!(ends(&state, &key.to_string()), Some(End::Deregistered(key)));
    assert!(matches!(ends(&state, "0000000000000000000000000000002a"), Some(End::Refused(_))), "another's");
}

/// Its agent would leave its containers running for good.
#[test]
fn an_instance_that_is_deregistered_as_its_agent_comes_back_is_told_so() {
    let mut state = state();
    open(&mut state);
    let key = state.all_instances().next().unwrap().key;
    apply(&mut state, Command::InstanceDisconnected(key));
    let mut session = Session::new(scope(), 0);
    session.step(says(hello()), &state, 1);
    let mut acts = session.step(Input::Confirmed(Ok(())), &state, 2);
    let Some(Act::Propose(command @ Command::InstanceConnected(_))) = acts.pop() else { panic!("{acts:?}") };
    deregister(&mut state, key);
    let outcome = apply(&mut state, command);
    let acts = session.step(Input::Settled(Fate::Applied { index: 9, outcome }), &state, 3);
    assert_eq!(end(&acts), Some(&End::Deregistered(key)), "{acts:?}");

    // Or once it has been found.
    let mut session = Session::new(scope(), 0);
    session.step(says(hello()), &state, 4);
    let mut acts = session.step(Input::Confirmed(Ok(())), &state, 5);
    let outcome =
        apply(&mut state, if let Some(Act::Propose(command)) = acts.pop() { command } else { panic!("{acts:?}") });
    let acts = session.step(Input::Settled(Fate::Applied { index: 10, outcome }), &state, 6);
    let [Act::Join(key)] = acts[..] else { panic!("{acts:?}") };
    deregister(&mut state, key);
    let place = Place {
        number: 2,
        heartbeat_ms: 5_000,
        controllers: Vec::new(),
        membership: 1,
        aws_url_for_tasks: String::new(),
        default_aws_url: String::new(),
    };
    let acts = session.step(Input::Joined(Some(place)), &state, 7);
    assert!(matches!(acts[..], [Act::End(End::Deregistered(gone))] if gone == key), "{acts:?}");
}

#[test]
fn a_session_ends_for_what_it_is() {
    let table: [Case; 5] = [
        ("no hello first", vec![says(Up::Heartbeat(Default::default()))], |end| matches!(end, End::Malformed(_))),
        ("silence", vec![Input::Tick], |end| *end == End::Silent),
        ("no leader any more", vec![says(hello()), Input::Confirmed(Err(Fate::Unavailable(String::new())))], |end| {
            *end == End::NotLeader
        }),
        ("it doesn't wait", vec![says(hello()), says(hello())], |end| matches!(end, End::Malformed(_))),
        (
            "not known whether it is written",
            vec![says(hello()), Input::Confirmed(Ok(())), Input::Settled(Fate::Unknown(String::new()))],
            |end| matches!(end, End::Unknown(_)),
        ),
    ];
    let state = state();
    for (what, inputs, fits) in table {
        let mut session = Session::new(scope(), 0);
        let mut acts = Vec::new();
        for input in inputs {
            acts = session.step(input, &state, 60_000);
        }
        assert!(end(&acts).is_some_and(fits), "{what}: {acts:?}");
    }
}

#[test]
fn what_may_stop_is_told_by_a_confirmed_state_alone() {
    let mut state = state();
    let mut session = open(&mut state);
    let task_arns = vec!["arn:aws:ecs:us-east-1:000000000000:task/default/0000000000000000000000000000002a".to_owned()];
    let asked = StopVerification { manifest_sequence: 3, task_arns: task_arns.clone() };
    assert!(matches!(session.step(says(Up::StopVerification(asked)), &state, 5)[..], [Act::Read]));
    assert!(session.waits());
    let acts = session.step(Input::Confirmed(Ok(())), &state, 6);
    let [Act::Send(Down::StopConfirm(confirm)), Act::Send(Down::Manifest(_))] = &acts[..] else { panic!("{acts:?}") };
    assert_eq!((&confirm.stop_task_arns, confirm.manifest_sequence), (&task_arns, 3));
    assert!(confirm.keep_task_arns.is_empty());
}

/// The command that is proposed at a time, if one is.
fn proposed(reconciler: &mut Reconciler, state: &State, now: u64) -> Option<Command> {
    match reconciler.next(&Sight { state, index: 1, now, now_ms: 2_000, seed: u128::from(now) + 9 }) {
        Next::Propose(proposal) => Some(proposal.command),
        _ => None,
    }
}

/// A state with a connected instance and a service that wants a task.
fn with_service() -> State {
    let mut state = state();
    open(&mut state);
    let container_definitions = vec![ecs::ContainerDefinition {
        name: Some("app".to_owned()),
        image: Some(format!("app@sha256:{:064x}", 7)),
        cpu: Some(1),
        memory: Some(6),
        ..Default::default()
    }];
    let family = Some("app".to_owned());
    let definition = ecs::RegisterTaskDefinitionRequest { family, container_definitions, ..Default::default() };
    apply(&mut state, Command::RegisterTaskDefinition(Box::new(definition)));
    create_service(&mut state, "web", 1);
    state
}

fn create_service(state: &mut State, name: &str, desired_count: i32) {
    let service = ecs::CreateServiceRequest {
        service_name: Some(name.to_owned()),
        task_definition: Some("app".to_owned()),
        desired_count: Some(desired_count),
        ..Default::default()
    };
    apply(state, Command::CreateService(Box::new(service)));
}

#[test]
fn a_plan_whose_fate_isn_t_known_is_not_decided_again_before_it_is() {
    let state = with_service();
    let mut reconciler = Reconciler::new(&state);
    assert!(matches!(proposed(&mut reconciler, &state, 0), Some(Command::Plan(_))));
    reconciler.settled(&Fate::Unknown(String::new()), 1);
    // Whatever changes meanwhile.
    reconciler.mark(state.all_services().map(|row| Key::Service(row.key)).collect());
    assert_eq!(proposed(&mut reconciler, &state, 2), Some(Command::NewEpoch));
    reconciler.settled(&Fate::Overloaded(String::new()), 3);
    assert_eq!(proposed(&mut reconciler, &state, 4), None, "not at once");
    assert_eq!(proposed(&mut reconciler, &state, 1_000), Some(Command::NewEpoch));
    reconciler.settled(&Fate::Applied { index: 9, outcome: Outcome::Done }, 1_001);
    assert!(matches!(proposed(&mut reconciler, &state, 2_000), Some(Command::Plan(_))), "now it is decided again");
}

/// Otherwise what is new would begin whenever somebody writes.
#[test]
fn the_end_of_an_upgrade_is_written_at_once() {
    let mut state = State::default();
    let envelope = Envelope {
        epoch: 1,
        now_ms: 1_000,
        seed: 7,
        schema: SCHEMA_FIRST_RELEASE,
        scope: scope(),
        caller: String::new(),
        command: Command::NewEpoch,
    };
    state.apply(1, 1, &envelope).unwrap();
    let mut reconciler = Reconciler::new(&state);
    reconciler.set_schema(SCHEMA_FIRST_RELEASE);
    assert_eq!(proposed(&mut reconciler, &state, 0), None);
    reconciler.set_schema(SCHEMA);
    assert_eq!(proposed(&mut reconciler, &state, 1), Some(Command::NewEpoch));
    let outcome = apply(&mut state, Command::NewEpoch);
    reconciler.settled(&Fate::Applied { index: 2, outcome }, 2);
    assert_eq!(proposed(&mut reconciler, &state, 3), None);
}

/// Nobody can dial while there are no controllers.
#[test]
fn a_new_leader_gives_agents_that_were_away_time_to_come_back() {
    let mut state = with_service();
    let Some(plan) = proposed(&mut Reconciler::new(&state), &state, 0) else { panic!("a task is to be started") };
    apply(&mut state, plan);
    let instance = state.all_instances().next().unwrap().key;
    apply(&mut state, Command::InstanceDisconnected(instance));
    let lost_at = |state: &State| state.instance(instance).and_then(|row| row.lost_at).unwrap();
    let (before, hour) = (lost_at(&state), 3_600_000);
    let mut reconciler = Reconciler::new(&state);
    let mut next = |state: &State, after: u64| match reconciler.next(&Sight {
        state,
        index: 1,
        now: after,
        now_ms: hour + after,
        seed: 9,
    }) {
        Next::Propose(proposal) => {
            reconciler.settled(&Fate::Applied { index: 1, outcome: Outcome::Done }, after);
            Some(proposal.command)
        }
        _ => None,
    };
    let Some(spared) = next(&state, 0) else { panic!("it is lost already") };
    assert!(before < hour && matches!(&spared, Command::Plan(plan) if plan.changes.len() == 1), "{spared:?}");
    apply(&mut state, spared);
    let patience = 2 * state.settings().instance_disconnect_after_ms;
    assert_eq!(lost_at(&state), hour + patience);
    // But for the time, which is written now and then.
    assert_eq!(next(&state, 1), Some(Command::NewEpoch), "it may still come back");
    assert_eq!(next(&state, patience - 1), Some(Command::NewEpoch));
    assert!(matches!(next(&state, patience + 10_000), Some(Command::Plan(_))), "it didn't");
}

/// What a plan has no room for goes on at once; what changed meanwhile waits until the rest after a look at very many tasks is over.
#[test]
fn a_service_of_many_tasks_starts_them_without_a_rest_and_others_are_looked_at_after_it() {
    let mut state = with_service();
    let settings = Settings { service_launches_per_minute: 100_000, ..*state.settings() };
    apply(&mut state, Command::PutSettings(settings));
    let mut reconciler = Reconciler::new(&state);
    // The services whose tasks are started at a time.
    let step = |state: &mut State, reconciler: &mut Reconciler, now: u64| -> BTreeSet<String> {
        let Some(command) = proposed(reconciler, state, now) else { return BTreeSet::new() };
        let Command::Plan(plan) = &command else { panic!("{command:?}") };
        let created = plan.changes.iter().filter_map(|change| match change {
            Change::CreateTask(create) => state.service(create.service).map(|row| row.name.to_string()),
            _ => None,
        });
        let created = created.collect();
        let outcome = apply(state, command);
        reconciler.settled(&Fate::Applied { index: state.applied_index(), outcome }, now);
        created
    };
    let named = |name: &str| BTreeSet::from([name.to_owned()]);
    let mark = |state: &State, reconciler: &mut Reconciler| {
        reconciler.mark(state.all_services().map(|row| Key::Service(row.key)).collect());
    };
    assert_eq!(step(&mut state, &mut reconciler, 0), named("web"));
    create_service(&mut state, "many", 5_000);
    mark(&state, &mut reconciler);
    // The third of these looks at some 950 tasks: a rest of three milliseconds.
    assert_eq!([1, 2, 3].map(|now| step(&mut state, &mut reconciler, now)), [1, 2, 3].map(|_| named("many")));
    // So many that one of them would have its turn before the large one.
    (0..20).for_each(|number| create_service(&mut state, &format!("late-{number}"), 1));
    mark(&state, &mut reconciler);
    assert_eq!([4, 5].map(|now| step(&mut state, &mut reconciler, now)), [4, 5].map(|_| named("many")));
    let mut after = (6..20).flat_map(|now| step(&mut state, &mut reconciler, now));
    assert!(after.any(|name| name.starts_with("late")), "they are never looked at");
}

/// Found by a night of the simulator (seed 600942): by the state such an instance was away for ever, and its agent knew nothing
/// of it.
#[test]
fn an_agent_that_comes_back_while_its_instance_is_declared_disconnected_must_come_once_more() {
    const SILENCE: u64 = 15_000;
    let mut state = state();
    let key = open(&mut state).instance().unwrap();
    let mut fleet = Fleet::default();
    fleet.join(key, "first", SILENCE, 0).unwrap();
    let next = |fleet: &mut Fleet<&str>, state: &State, now| {
        fleet.next(&Sight { state, index: 0, now, now_ms: 1_000, seed: 1 })
    };
    let Next::Propose(proposal) = next(&mut fleet, &state, SILENCE) else { panic!("it isn't given up") };
    assert_eq!(fleet.join(key, "second", SILENCE, SILENCE).unwrap().replaced, Some("first"));
    let outcome = apply(&mut state, proposal.command);
    fleet.settled(&Fate::Applied { index: 9, outcome }, SILENCE);
    assert!(matches!(next(&mut fleet, &state, SILENCE + 10_000), Next::Until(_)));
    assert_eq!(fleet.take_ended(), [(key, "second")]);
    assert_eq!(fleet.count(), 0);
}

#[test]
fn what_is_read_right_after_a_standstill_may_have_waited() {
    let mut beats = Standstill::default();
    // (the clock that only grows, the wall clock, whether it may have waited)
    for (running, wall, waited) in [
        (10_000, 50_000, false),
        (10_500, 50_500, false),
        (11_900, 51_900, false),
        (15_000, 55_000, true), // stopped
        (15_900, 55_900, true),
        (16_000, 56_000, false),
        (16_100, 99_000, true), // its machine was paused
        (17_100, 100_000, false),
        (17_200, 99_500, false), // a small correction of the clock
        (17_300, 40_000, true),  // its machine may have been paused while the clock was set back
        (18_300, 41_000, false),
    ] {
        beats.beat(running, wall);
        assert_eq!(beats.may_have_waited(running), waited, "{running} {wall}");
    }
}
