//! The keyring with which simulated controllers take the path from a request to its command. Roles aren't enforced.

use std::cell::{Cell, RefCell};

use drydock_kit::keyring::CertificateFlaw;
use drydock_kit::{AwsError, ExceptionName, Keyring, Leader, Origin, Query, State};
use drydock_requests::Request;
use drydock_requests::path::{self, Decision};
use drydock_state::row::Sealed;

use crate::controller::KeyId;
use crate::random::Random;

/// The caller in the entries that record a request which AWS may refuse, as on a real controller.
pub(crate) const RECORDER: &str = "checks";

/// Why a request has no command.
#[derive(Debug)]
pub enum Failure {
    /// AWS refuses it.
    Refused(AwsError),
    /// The other controllers couldn't read what this one seals, so the request must be repeated later.
    NoKey,
}

impl From<AwsError> for Failure {
    fn from(error: AwsError) -> Self {
        Self::Refused(error)
    }
}

/// The entries for a request that has passed the entrance. `key` is present if the controller may seal values.
pub fn decide(
    query: Query<'_>,
    request: Request,
    key: Option<KeyId>,
    seed: u128,
    sender: drydock_requests::restrictions::Sender,
) -> Result<Decision, Failure> {
    let vault = Vault::new(key, seed);
    let decision = path::decide(&Leader::new(query, &vault, seed), request, sender);
    if vault.has_lacked_key.get() {
        return Err(Failure::NoKey);
    }
    Ok(decision?)
}

/// Seals a value by putting the key's id before it, which lets the checks see who could read the value.
pub(crate) struct Vault {
    key: Option<KeyId>,
    has_lacked_key: Cell<bool>,
    random: RefCell<Random>,
}

impl Vault {
    pub(crate) fn new(key: Option<KeyId>, seed: u128) -> Self {
        Self { key, has_lacked_key: Cell::new(false), random: RefCell::new(Random::from_wide(seed)) }
    }

    fn key(&self) -> Result<KeyId, AwsError> {
        self.has_lacked_key.set(self.key.is_none());
        self.key
            .ok_or_else(|| AwsError::new(Origin::Machine, ExceptionName::EncryptionFailure, "There is no common key."))
    }
}

impl Keyring for Vault {
    fn seal(&self, _: &str, _: u128, value: &[u8]) -> Result<Sealed, AwsError> {
        Ok(Sealed::new([&[self.key()?], value].concat()))
    }

    fn open(&self, _: &str, sealed: &Sealed) -> Result<Vec<u8>, AwsError> {
        let foreign =
            || AwsError::new(Origin::Machine, ExceptionName::DecryptionFailure, "Another key has sealed the value.");
        Ok(sealed.as_bytes().strip_prefix(&[self.key()?]).ok_or_else(foreign)?.to_vec())
    }

    fn random(&self) -> Result<u128, AwsError> {
        Ok(self.random.borrow_mut().wide())
    }

    fn certificate(&self, _: &State, _: &str, names: &[String]) -> Result<String, AwsError> {
        Ok(names.join(" "))
    }

    fn flaw_of(&self, _: &[u8], _: &[u8], _: &[u8]) -> Option<CertificateFlaw> {
        None
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_kit::Call;
    use drydock_kit::advisories::ToleratedRequest;
    use drydock_kit::fidelity::STAND_IN_MARK;
    use drydock_requests::Request;
    use drydock_state::Command;
    use serde_json::{Value, json};

    use crate::{World, scope};

    fn write(package: &str, operation: &str, fields: &Value) -> Command {
        let request = Request::by_name(&drydock_services::ALL, package, operation, fields).unwrap();
        Command::Call(Call { operation: request.method().to_owned(), request: request.encode() })
    }

    /// A private zone whose VPC is an invented value.
    fn zone(reference: &str) -> Value {
        json!({ "Name": "shop.test", "CallerReference": reference, "VPC": { "VPCId": STAND_IN_MARK, "VPCRegion": "us-east-1" } })
    }

    #[test]
    fn the_successful_writes_of_clients_and_timers_leave_their_records() {
        let mut world = World::watched(0, 1, 3).unwrap();
        world.run_all_services();
        world.controllers.values_mut().for_each(|controller| controller.has_entrance = true);
        world.run(10_000);
        world.request(write("route53", "CreateHostedZone", &zone("direct"))).unwrap();
        let properties = json!({ "Name": format!("{STAND_IN_MARK} with a space") });
        let template = json!({ "Resources": { "It": { "Type": "AWS::ServiceDiscovery::HttpNamespace", "Properties": properties } } });
        let stack = json!({ "StackName": "shop", "TemplateBody": template.to_string() });
        world.request(write("cloudformation", "CreateStack", &stack)).unwrap();
        world.run(10_000);

        let records: Vec<ToleratedRequest> = world.state().unwrap().documents(&scope(), "");
        let operations: Vec<&str> = records.iter().map(|record| record.operation.as_str()).collect();
        assert_eq!(operations, ["route53:CreateHostedZone", "servicediscovery:CreateHttpNamespace"]);
    }
}
