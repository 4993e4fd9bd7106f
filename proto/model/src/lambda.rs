//! What controllers, agents and runners must agree on about the execution environments of Lambda functions.

use drydock_proto::ecs::ContainerDefinition;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The container's variable that has the [`Launch`], as JSON.
pub const LAUNCH: &str = "DRYDOCK_FUNCTION";
/// The container's secret that has the function's own variables, as a JSON object.
pub const VARIABLES: &str = "DRYDOCK_FUNCTION_VARIABLES";
/// The attribute of agents that mount layers.
pub const LAYERS_CAPABILITY: &str = "drydock.capability.function-layers";
/// The attribute of agents whose functions can reach the AWS port by HTTPS.
pub const HTTPS_CAPABILITY: &str = "drydock.capability.function-https";
/// Bytes of an event. A larger event is refused.
pub const EVENT_BYTES_MAX: usize = 6_291_456;
/// Bytes of a function's response. A larger response becomes an error.
pub const RESPONSE_BYTES_MAX: usize = 6_291_556;
/// Bytes of a message that carries an event or a response.
pub const MESSAGE_BYTES_MAX: usize = RESPONSE_BYTES_MAX + 64 * 1_024;
/// Seconds that a task may take to start, and that a runtime may then take to initialize. After that, the invocation fails.
pub const START_SECONDS_MAX: u32 = 120;
/// An environment exits after this many seconds without an invocation.
pub const IDLE_SECONDS_MAX: u32 = 300;

/// The longest time that a runner may take for one invocation. A runtime may need one timeout to finish its previous work, and then has to
/// be started again.
#[must_use]
pub const fn invocation_seconds_max(timeout_seconds: u32) -> u32 {
    2 * timeout_seconds + START_SECONDS_MAX + 10
}

/// The zip that holds a function's code or a layer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Code {
    /// `sha256:` and 64 digits.
    pub digest: String,
    /// The zip's bytes.
    pub size: u64,
}

/// How an environment runs its function.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Launch {
    /// `$LATEST`, or a number.
    pub version: String,
    /// Such as `python3.13`. Empty for a function that is an image.
    pub runtime: String,
    /// Absent for a function that is an image.
    pub code: Option<Code>,
    /// The zips that are unpacked into `/opt`, in this order. Replicas of earlier releases must write the same JSON without layers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub layers: Vec<Code>,
    /// The time that one invocation may take.
    pub timeout_seconds: u32,
    /// The function's memory size.
    pub memory_mib: u32,
}

impl Launch {
    /// The zips of the code and of the layers.
    pub fn into_zips(self) -> impl Iterator<Item = Code> {
        self.code.into_iter().chain(self.layers)
    }

    /// The launch of a container, or `None` if the container is no environment. Only managed tasks may be asked, because any user can
    /// set the variable in another task.
    #[must_use]
    pub fn of(container: &ContainerDefinition) -> Option<Self> {
        serde_json::from_str(container.environment.iter().find(|pair| pair.name() == LAUNCH)?.value()).ok()
    }
}

/// How an attempt to deliver an asynchronous event has ended.
#[derive(Debug, Clone, Copy)]
pub struct EventAttempt<'a> {
    /// The event, as JSON.
    pub event: &'a str,
    /// Why the function has failed or couldn't be invoked. `None` after a success.
    pub error: Option<&'a str>,
    /// No further attempt follows.
    pub is_last: bool,
}

/// The payload of an error that Lambda itself reports.
#[must_use]
pub fn error_payload(error_type: &str, message: &str) -> Vec<u8> {
    json!({ "errorType": error_type, "errorMessage": message }).to_string().into_bytes()
}
