//! The state's time is set: whatever waits goes on waiting for as long as it had left, and nothing has happened later than now.

use drydock_proto::secretsmanager as sm;
use drydock_state::command::SecretChange;
use drydock_state::{Command, Key, Millis, Outcome, State};
use drydock_world::World;
use drydock_world::script::{check_replay, step};

const DAY_MS: Millis = 86_400_000;

/// A world in which all kinds of things wait.
fn waiting() -> World {
    let mut world = World::default();
    world.now = 1_000 * DAY_MS;
    world.cluster("default");
    for line in [
        "register web",
        "join a",
        "service web td=web desired=3",
        "plan create web on=a",
        "report t1 RUNNING",
        "plan create web on=a",
        "report t2 STOPPED",
        "plan create web on=a",
    ] {
        let answer = step(&mut world, line);
        assert!(!answer.contains("Exception"), "{line}: {answer}");
        world.now += 1_000;
    }
    let secret_id = Some("db".to_owned());
    let create = sm::CreateSecretRequest { name: secret_id.clone(), ..Default::default() };
    world.apply(Command::Secret(SecretChange::Create(Box::new(create), None)));
    let delete = sm::DeleteSecretRequest { secret_id, recovery_window_in_days: Some(30), ..Default::default() };
    world.apply(Command::Secret(SecretChange::Delete(delete)));
    world
}

fn set(world: &mut World, to: Millis) {
    assert_eq!(world.apply(Command::SetClock(to)), Outcome::Done);
    assert_eq!(world.state.now(), to);
    world.now = to;
    check_replay(world);
}

/// How long each of them still waits.
fn left(state: &State) -> Vec<(Millis, Key)> {
    state.deadlines().map(|(at, key)| (at - state.now(), key.clone())).collect()
}

fn newest(state: &State) -> Option<Millis> {
    let tasks = state.all_tasks().flat_map(|row| {
        let times = row.times;
        [Some(times.created_at), Some(times.status_since), times.started_at, times.stopped_at, times.stopping_at]
    });
    let services = state.all_services().map(|row| Some(row.created_at));
    let instances = state.all_instances().map(|row| Some(row.registered_at.max(row.connected_at)));
    tasks.chain(services).chain(instances).flatten().max()
}

#[test]
fn what_waits_has_as_long_left_as_before_wherever_the_clock_goes() {
    let mut world = waiting();
    let (before, right) = (left(&world.state), world.state.now());
    assert!(before.len() >= 5, "{before:?}");
    for to in [right + 40 * DAY_MS, right + 1_000, right - 400 * DAY_MS, right] {
        set(&mut world, to);
        assert_eq!(left(&world.state), before, "{to}");
        assert!(newest(&world.state) <= Some(to), "nothing has happened later than now");
    }
    // Whatever the clock said meanwhile, the secret can be restored for its 30 days.
    let (_, key) = before.last().unwrap();
    world.now = right + 29 * DAY_MS;
    assert_eq!(world.apply(Command::Reap(vec![key.clone()])), Outcome::Reaped(0));
}

#[test]
fn times_that_were_stamped_by_a_wrong_clock_become_now() {
    let mut world = waiting();
    let right = world.now;
    set(&mut world, right + 40 * DAY_MS);
    step(&mut world, "plan create web on=a");
    assert_eq!(newest(&world.state), Some(right + 40 * DAY_MS));
    set(&mut world, right + 5_000);
    assert_eq!(newest(&world.state), Some(right + 5_000));
}
