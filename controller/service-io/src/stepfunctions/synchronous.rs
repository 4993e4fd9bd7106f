//! StartSyncExecution. Its entry only starts the execution, and the controller that was asked waits for the end.

use std::time::Duration;

use drydock_requests::Request;
use drydock_stepfunctions::{StopExecution, is_running, synchronous_response};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use crate::host::answers::{Answer, unexpected};
use crate::host::calls::TypedCall;
use crate::host::errors::ApiError;
use crate::host::table_response;
use crate::{Client, Host};

/// AWS's limit for an Express execution. Then it is stopped.
const EXECUTION_MAX: Duration = Duration::from_mins(5);
/// The least time between two looks at an execution, so that a busy log doesn't multiply the work.
const LOOK_PAUSE: Duration = Duration::from_millis(5);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Execution {
    execution_arn: String,
}

impl TypedCall for StopExecution<'_> {
    const PACKAGE: &'static str = "stepfunctions";
    const OPERATION: &'static str = "StopExecution";
    type Response = IgnoredAny;
}

pub(super) async fn run(host: &dyn Host, request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
    let Client { caller, hangup, .. } = client;
    let start = host.write(request.clone(), caller).await?;
    let execution = start.response.to_json().and_then(|json| serde_json::from_slice::<Execution>(&json));
    let execution = execution.map_err(|error| ApiError::Unavailable(error.to_string()))?;
    host.read_strong().await?;
    let ending = async {
        let mut applied = host.view().subscribe();
        while is_running(&host.view().now().state, &caller.scope, &execution.execution_arn) {
            // The view lives as long as the host.
            drop(applied.changed().await);
            tokio::time::sleep(LOOK_PAUSE).await;
        }
    };
    let has_timed_out = tokio::select! {
        outcome = tokio::time::timeout(EXECUTION_MAX, ending) => outcome.is_err(),
        () = hangup => return Err(ApiError::Unavailable(format!("the wait has ended, but {} continues", execution.execution_arn))),
    };
    // The client needs no right but StartSyncExecution, and its retry token belongs to that request.
    let controller = crate::host::caller::Caller::root(caller.scope.clone());
    if has_timed_out {
        let stop =
            StopExecution { execution_arn: &execution.execution_arn, error: Some("States.Timeout"), cause: None };
        host.call_typed(&controller, &stop).await?;
    }
    let fields = drydock_kit::table::rows::set(request.fields().map_err(|_| unexpected("StartSyncExecution"))?);
    let version = host.read_strong().await?;
    let mut description =
        Value::Object(synchronous_response(&version.state, &caller.scope, &execution.execution_arn, &fields)?);
    if description["status"] == "ABORTED" {
        description["status"] = if has_timed_out { "TIMED_OUT" } else { "FAILED" }.into();
    }
    Ok(host.answer(table_response(&request, &description)?))
}
