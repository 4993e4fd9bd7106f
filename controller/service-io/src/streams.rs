//! What Kinesis needs from a controller: a bound on its share of the log, and records that are larger than one entry.

use drydock_requests::Request;

use crate::host::answers::Answer;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Client, Hooks, Host};

pub(super) struct Kinesis;

fn carries_records(request: &Request) -> bool {
    matches!(request.name().1, "PutRecord" | "PutRecords")
}

#[tonic::async_trait]
impl Hooks for Kinesis {
    fn packages(&self) -> &'static [&'static str] {
        &["kinesis"]
    }

    async fn serve_write(&self, host: &dyn Host, request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        if carries_records(&request) {
            return host.services().messaging.write_in_slot(host, request, client.caller).await;
        }
        host.write(request, client.caller).await
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        if carries_records(request) { super::parts::in_parts(host, request, caller).await } else { Ok(None) }
    }
}
