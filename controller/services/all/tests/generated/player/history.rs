//! The entries of the third release's logs, each with the state that it met.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::sync::OnceLock;

use drydock_kit::Call;
use drydock_services::ALL;
use drydock_state::{Command, Envelope, State, codec};
use drydock_world::{Request, World};
use serde_json::Value;

use super::{Example, TESTS_OF_SERVICES};

pub(crate) const LOGS: [&str; 3] = ["applications", "calls", "stacks"];

pub(crate) struct Moment {
    pub(crate) state: State,
    pub(crate) envelope: Envelope,
}

impl Moment {
    /// The world just before the entry, on the current schema. The entry's request gets the same ids there as in the log.
    pub(crate) fn world(&self) -> World {
        let mut world = World::default();
        world.state = self.state.clone();
        world.term = self.envelope.epoch;
        world.now = self.envelope.now_ms;
        world.seed = self.envelope.seed;
        world.scope = self.envelope.scope.clone();
        world
    }
}

/// The index, the term and the payload of each entry of a log. Raft's own entries have no payload.
pub(crate) fn entries(name: &str) -> Vec<(u64, u64, Vec<u8>)> {
    let file = std::fs::File::open(format!("{TESTS_OF_SERVICES}/replay/{name}.log.gz")).unwrap();
    let mut log = Vec::new();
    flate2::read::GzDecoder::new(file).read_to_end(&mut log).unwrap();
    let mut entries = Vec::new();
    let mut rest = &log[..];
    // Each entry is its index, its term, the length of its payload, and the payload.
    while let Some((head, tail)) = rest.split_first_chunk::<20>() {
        let number = |bytes: &[u8]| bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte));
        let index = number(&head[..8]);
        let term = number(&head[8..16]);
        let payload;
        (payload, rest) = tail.split_at(usize::try_from(number(&head[16..])).unwrap());
        entries.push((index, term, payload.to_vec()));
    }
    entries
}

/// The entries of one of the [`LOGS`], by their indices. All tests share one replay.
pub(crate) fn moments(log: &str) -> &'static BTreeMap<u64, Moment> {
    static REPLAYS: [OnceLock<BTreeMap<u64, Moment>>; LOGS.len()] = [const { OnceLock::new() }; LOGS.len()];
    let position = LOGS.iter().position(|name| *name == log).unwrap_or_else(|| panic!("no log is named {log}"));
    REPLAYS[position].get_or_init(|| {
        let mut state = State::default().with_services(&ALL);
        let mut moments = BTreeMap::new();
        for (index, term, payload) in entries(&format!("dccfcb3-{log}")) {
            if payload.is_empty() {
                state.skip(index, term).unwrap();
                continue;
            }
            moments.insert(index, Moment { state: state.clone(), envelope: codec::decode(index, &payload).unwrap() });
            state.apply_bytes(index, term, &payload).unwrap();
        }
        moments
    })
}

/// The operation and the request of a service's write, whether a client or a timer has made it.
pub(crate) fn request_of(command: &Command) -> Option<(String, Value)> {
    match command {
        Command::ForDocument(call) => request_of(call.command.as_ref().ok()?),
        Command::Call(Call { operation, request }) => {
            // The leader replaces a few requests, such as CodeDeploy's CreateDeployment, with another message.
            let request = Request::decode(&ALL, operation, request)?.ok()?;
            let (package, operation) = request.name();
            Some((format!("{package}:{operation}"), request.fields().ok()?))
        }
        _ => None,
    }
}

/// All writes of services in the logs.
pub(crate) fn examples() -> Vec<Example> {
    let mut examples = Vec::new();
    for log in LOGS {
        for (index, moment) in moments(log) {
            if let Some((operation, request)) = request_of(&moment.envelope.command) {
                examples.push(Example { origin: format!("{log} {index}"), world: moment.world(), operation, request });
            }
        }
    }
    examples
}
