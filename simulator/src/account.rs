//! An account in virtual time, which a test calls operation by operation: one controller with all services and `like_aws`, a host for
//! Fargate, and the machines that groups and providers ask for. There are no faults, and none of a controller's hooks.

use std::collections::BTreeMap;

use drydock_kit::{AwsError, Query};
use drydock_proto::agent::Serves;
use drydock_requests::entrance::{self, Audience};
use drydock_requests::{Request, Response, answer, path, restrictions, stores};
use drydock_services::ALL;
use drydock_state::{Command, Settings, State};
use serde_json::Value;

use crate::agent::{Agent, Kind};
use crate::controller::RIGHT_KEY;
use crate::launcher::BootTime;
use crate::shell::{self, Failure, Vault};
use crate::watch::Watch;
use crate::world::{Time, World};
use crate::{EPOCH_MS, scope};

/// The time for the election, and then for the host to join, in milliseconds.
const START_MS: Time = 3_000;
/// The time until a launched machine's agent starts.
const BOOT_TIME: BootTime = (1_000, 1_000);
/// The CPU units and MiB of the host, which hold any test's tasks.
const HOST_CAPACITY: (u32, u32) = (1 << 20, 1 << 22);
/// The address that DiscoverPollEndpoint returns.
const ENDPOINT: &str = "http://127.0.0.1:4566";

/// The account `000000000000` in `us-east-1`.
pub struct Account {
    world: World<Watch>,
}

/// Why a call has no response.
#[derive(Debug)]
pub enum CallError {
    /// A service has refused the request.
    Refused(AwsError),
    /// The simulator has found a fault, or can't make the call.
    Broken(String),
}

impl From<AwsError> for CallError {
    fn from(error: AwsError) -> Self {
        Self::Refused(error)
    }
}

impl From<String> for CallError {
    fn from(reason: String) -> Self {
        Self::Broken(reason)
    }
}

impl Account {
    /// An account that has only the cluster `default`, with the host.
    ///
    /// # Errors
    /// The simulator has found a fault.
    pub fn new(seed: u64) -> Result<Self, String> {
        let mut world = World::watched(0, seed, 1)?;
        world.allow_rest();
        world.run_all_services();
        world.start_launcher(Kind::default(), BTreeMap::new());
        world.launcher.common_boot_time = Some(BOOT_TIME);
        world.start_sampling();
        world.run(START_MS);
        world.request(Command::PutSettings(Settings { like_aws: true, ..Settings::default() }))?;
        let host =
            Agent::new("host".to_owned(), format!("{}a", scope().region), HOST_CAPACITY, world.addresses.clone());
        let host = world.add_agent(host.of_kind(Kind { serves: Serves::Unspecified, ..Kind::default() }));
        world.start_agent(host);
        let mut account = Self { world };
        account.wait(START_MS)?;
        Ok(account)
    }

    /// Milliseconds since 1970.
    #[must_use]
    pub const fn now_ms(&self) -> u64 {
        EPOCH_MS + self.world.now
    }

    /// Lets time pass.
    ///
    /// # Errors
    /// The simulator has found a fault.
    pub fn wait(&mut self, ms: u64) -> Result<(), String> {
        self.world.run(ms);
        self.world.driver.keep_newest();
        self.world.sound()
    }

    /// Calls an operation as a client of the AWS port does, with AWS's JSON.
    ///
    /// # Errors
    /// See [`CallError`].
    pub fn call(&mut self, package: &str, operation: &str, fields: &Value) -> Result<Value, CallError> {
        let request = entrance::read(&ALL, Audience::Aws, package, operation, fields.to_string().as_bytes());
        let request = request.map_err(AwsError::from)?;
        let response = if request.is_write() { self.write(&request)? } else { self.read(&request)? };
        let document = response.to_json().and_then(|json| serde_json::from_slice(&json));
        Ok(document.map_err(|error| error.to_string())?)
    }

    /// The code by which a client of the AWS port knows a refusal. In the query protocol, it may differ from the exception's name.
    #[must_use]
    pub fn error_code(package: &str, error: &AwsError) -> String {
        let name = error.name.as_str();
        ALL.model(package).and_then(|model| model.code(name)).map_or(name, |(code, _)| code).to_owned()
    }

    fn state(&self) -> Result<&State, String> {
        self.world.state().ok_or_else(|| "there is no controller".to_owned())
    }

    fn read(&self, request: &Request) -> Result<Response, CallError> {
        let (state, scope) = (self.state()?, scope());
        restrictions::judge(&Query::at(state, &scope, self.now_ms()), request, restrictions::Sender::Client)?;
        let vault = Vault::new(Some(RIGHT_KEY), 0);
        let stored = stores::read(&vault, state, &scope, request);
        Ok(stored.unwrap_or_else(|| answer::read(state, &scope, self.now_ms(), request, Some(ENDPOINT)))?)
    }

    fn write(&mut self, request: &Request) -> Result<Response, CallError> {
        let (scope, seed) = (scope(), self.world.random.wide());
        let query = Query::at(self.state()?, &scope, self.now_ms());
        let command = match shell::decide(query, request.clone(), Some(RIGHT_KEY), seed, restrictions::Sender::Client) {
            Ok(decision) => decision.command,
            Err(Failure::Refused(error)) => return Err(error.into()),
            Err(Failure::NoKey) => return Err("there is no key for secrets".to_owned().into()),
        };
        let outcome = self.world.outcome_of(command)?;
        Ok(path::written(self.state()?, &scope, request, outcome)?)
    }
}
