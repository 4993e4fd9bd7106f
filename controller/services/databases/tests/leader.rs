//! The leader's part of the writes of RDS and ElastiCache. The tests of all services include this file too.

use drydock_databases::provision::{Keys, Order};
use drydock_kit::{AwsError, Query};
use drydock_state::command::NewSecretValue;
use drydock_state::row::Sealed;
use drydock_world::Request;

/// Keys that only reverse a value. The number makes versions and passwords differ.
struct Reversing(u128);

impl Keys for Reversing {
    fn seal(&self, _: &str, value: &str) -> Result<NewSecretValue, AwsError> {
        let value = Sealed::new(value.bytes().rev().collect::<Vec<_>>());
        Ok(NewSecretValue { version_id: format!("{:032}", self.0), binary: false, value })
    }

    fn certificate(&self, names: &[String]) -> Result<String, AwsError> {
        Ok(names.join(" "))
    }

    fn random(&self) -> Result<u128, AwsError> {
        Ok(self.0)
    }
}

/// Gives a write its passwords and its image.
pub(crate) fn provide(query: Query<'_>, seed: u128, request: &mut Request) -> Result<(), AwsError> {
    let Some(write) = request.message_mut() else { return Ok(()) };
    let Some(order) = Order::of(query.state, query.scope, write)? else { return Ok(()) };
    let images = [("mariadb".to_owned(), "localhost:5000/mariadb:{version}-slim".to_owned())].into();
    order.fill(write, &images, &Reversing(seed))
}
