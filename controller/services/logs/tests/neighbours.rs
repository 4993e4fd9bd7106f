//! Stands in for Lambda and Kinesis, which this crate doesn't depend on.

use drydock_kit::shards::{self, Shard};
use drydock_kit::{Apply, AwsError, Call, Integration, SCHEMA_KEPT_DATA, Scope, Service, State, apply_message};
use drydock_state::Command;
use drydock_world::World;
use prost::Message as _;

pub(crate) const FUNCTION: &str = "arn:aws:lambda:eu-west-1:123456789012:function:forward";
pub(crate) const KINESIS: &str = "arn:aws:kinesis:eu-west-1:123456789012:stream/source";
const PUT: &str = "/test.Kinesis/Put";

pub(crate) static SERVICE: Service = Service {
    internal: &[(PUT, |apply, request| {
        apply_message(apply, request, |apply, data: &String| {
            append(apply, data);
            Ok::<_, AwsError>(())
        })
    })],
    integration: Some(&Functions),
    ..Service::new(&[], &[], |_| SCHEMA_KEPT_DATA)
};

struct Functions;

impl Integration for Functions {
    fn has_function(&self, _: &State, _: &Scope, name: &str) -> Option<bool> {
        Some(name == FUNCTION)
    }
}

fn append(apply: &mut Apply<'_>, data: &str) {
    if shards::get(apply.state, apply.scope, KINESIS, 0).is_none() {
        shards::open(apply, Shard { stream: KINESIS.into(), retention_ms: 86_400_000, ..Shard::default() });
    }
    shards::append(apply, KINESIS, 0, "key", data.into()).unwrap();
}

/// The first record creates the stream.
pub(crate) fn put_kinesis_record(world: &mut World, data: &str) {
    world.apply(Command::Call(Call { operation: PUT.into(), request: data.to_owned().encode_to_vec() }));
}
