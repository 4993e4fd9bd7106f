//! The bound of the shard log in schema 7. The tests of Kinesis cover its reads and its retention.

use drydock_kit::shards::{self, Shard};
use drydock_kit::{Apply, Call, Outcome, Query, SCHEMA_KEPT_DATA, Service};
use drydock_state::Command;
use drydock_world::World;

const RECORD_BYTES: usize = 8 << 20;

fn flood(apply: &mut Apply<'_>) -> Outcome {
    for (stream, records) in [("quiet", 1), ("busy", 40)] {
        shards::open(apply, Shard { stream: stream.to_owned(), retention_ms: 3_600_000, ..Shard::default() });
        for _ in 0..records {
            shards::append(apply, stream, 0, "key", vec![0; RECORD_BYTES]);
        }
    }
    Outcome::Done
}

static FLOODS: Service =
    Service { internal: &[("/flood", |apply, _| Ok(flood(apply)))], ..Service::new(&[], &[], |_| SCHEMA_KEPT_DATA) };

#[test]
#[ignore = "full"]
fn only_the_largest_stream_loses_records_at_the_bound() {
    let mut world = World::with(&[&FLOODS]).at_schema(SCHEMA_KEPT_DATA);
    world.apply(Command::Call(Call { operation: "/flood".to_owned(), request: Vec::new() }));
    let [quiet, busy] = ["quiet", "busy"].map(|stream| shards::get(&world.state, &world.scope, stream, 0).unwrap());
    assert_eq!(quiet.oldest_position, quiet.first_position);
    assert_eq!(busy.oldest_position, busy.first_position + 10);
    assert!(quiet.bytes + busy.bytes <= shards::bytes_max(SCHEMA_KEPT_DATA));
    let query = Query::new(&world.state, &world.scope);
    let mut problems = world.state.integrations().into_iter().flat_map(|service| service.problems(&query));
    assert!(problems.any(|problem| problem.message.starts_with("The stream busy has lost")));
}
