//! The requests that hooks compose. Each is a struct that names its operation and its response.

use drydock_kit::AwsError;
use drydock_requests::Request;
use drydock_services::ALL;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::Host;
use super::answers::unexpected;
use super::caller::Caller;
use super::errors::ApiError;

/// The request of an operation without generated types.
pub(crate) trait TypedCall: Serialize + Sync {
    const PACKAGE: &'static str;
    const OPERATION: &'static str;
    /// The fields of the response that the caller reads.
    type Response: DeserializeOwned;

    fn to_request(&self) -> Result<Request, AwsError> {
        Request::by_name(&ALL, Self::PACKAGE, Self::OPERATION, &json!(self))
    }
}

impl dyn Host + '_ {
    /// Like [`Self::call`], for a request that is a struct.
    pub(crate) async fn call_typed<C: TypedCall>(&self, caller: &Caller, call: &C) -> Result<C::Response, ApiError> {
        let response = self.call(caller, C::PACKAGE, C::OPERATION, json!(call)).await?;
        serde_json::from_value(response).map_err(|_| unexpected(C::OPERATION))
    }
}
