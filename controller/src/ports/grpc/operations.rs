//! AWS's operations over gRPC, those of all services alike: the path names the operation, the message is its request. Everything
//! that happens is in `crate::requests::write` and `crate::requests::read`.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body as Taken;
use bytes::Bytes;
use drydock_proto::Encoded;
use drydock_requests::{Request as Operation, entrance, paths};
use drydock_services::ALL;
use http::{HeaderMap, HeaderValue};
use tokio::time::Instant;
use tonic::body::Body;
use tonic::metadata::MetadataMap;
use tonic::server::Grpc;
use tonic::service::Routes;
use tonic::{Code, Request, Response, Status};

use crate::access::guard;
use crate::core::Core;
use crate::limits::{API_MESSAGE_BYTES_MAX, API_RESPONSE_BYTES_MAX};
use crate::metrics::Face;
use crate::ports::aws::shared::responses;
use crate::requests::caller::Caller;
use crate::requests::context::{Freshness, named_scope, with_index};
use crate::requests::errors::{ApiError, EXCEPTION_KEY};
use crate::requests::write::Answer;
use crate::services::Client;

/// Answers the operations of all services.
#[derive(Clone)]
pub(crate) struct Operations {
    pub(crate) core: Arc<Core>,
}

impl Operations {
    /// Where they are asked.
    pub(crate) fn routes(self) -> Routes {
        let serve = tower::service_fn(move |request: http::Request<Taken>| {
            let operations = self.clone();
            async move { Ok::<_, Infallible>(operations.serve(request).await) }
        });
        let mut routes = Routes::default();
        let router = std::mem::take(routes.axum_router_mut());
        *routes.axum_router_mut() = paths(&ALL)
            .iter()
            .fold(router, |router, path| router.route_service(&format!("{path}{{*operation}}"), serve.clone()));
        routes
    }

    async fn serve(self, request: http::Request<Taken>) -> http::Response<Body> {
        let path: Arc<str> = request.uri().path().into();
        let call = tower::service_fn(move |request| {
            let (operations, path) = (self.clone(), Arc::clone(&path));
            async move { operations.call(&path, request).await }
        });
        let mut grpc = Grpc::new(Encoded)
            .max_decoding_message_size(API_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(API_RESPONSE_BYTES_MAX);
        let mut answer = grpc.unary(call, request).await;
        name_refusal(answer.headers_mut());
        answer
    }

    async fn call(&self, path: &str, mut request: Request<Bytes>) -> Result<Response<Vec<u8>>, Status> {
        let (client, caller) = (request.remote_addr(), guard::take_caller(&mut request)?);
        let (metadata, _, message) = request.into_parts();
        let operation = Operation::decode(&ALL, path, &message).ok_or_else(|| Status::unimplemented(""))?;
        let operation = operation.map_err(|error| Status::internal(error.to_string()))?;
        let (name, begun) = (operation.operation(), Instant::now());
        let has_addresses = responses::reads_addresses(&operation);
        let answered = self.carry_out(operation, caller, &metadata, client).await;
        let exception = answered.as_ref().err().map(ApiError::exception);
        self.core.metrics.requests.answered(Face::Grpc, name, exception, begun.elapsed());
        let Answer { mut response, index } = answered?;
        if has_addresses {
            responses::translate_for_machine(&self.core, &mut response)
                .map_err(|error| Status::internal(error.to_string()))?;
        }
        Ok(with_index(response.encode(), index))
    }

    async fn carry_out(
        &self,
        operation: Operation,
        mut caller: Caller,
        metadata: &MetadataMap,
        client: Option<std::net::SocketAddr>,
    ) -> Result<Answer, ApiError> {
        if let Some(scope) = named_scope(metadata, &self.core.scope)? {
            caller = caller.within(scope);
        }
        let admission = entrance::admit(&ALL, &operation);
        if admission.is_err() {
            // A caller who lacks the permission is told so and audited, whatever else is wrong with the request.
            self.core.authorize_request(&mut caller, &operation)?;
        }
        let operation = admission?.unwrap_or(operation);
        self.core.authorize_request(&mut caller, &operation)?;
        let caller = &caller;
        if operation.is_write() {
            self.core.standstill.check_client(&self.core.clock, client)?;
            // tonic drops the call of a client that has left.
            return self.core.write_for_client(operation, Client::plain(caller)).await;
        }
        self.core.read(operation, caller, Freshness::of(metadata)?).await
    }
}

/// Names the exception of what is refused before any code of ours sees it: a request that is too large, that is no protobuf, or
/// whose operation doesn't exist. Every other refusal has its name from [`crate::requests::errors`].
fn name_refusal(headers: &mut HeaderMap) {
    if headers.contains_key(EXCEPTION_KEY) {
        return;
    }
    let Some(status) = Status::from_header_map(headers) else { return };
    let exception = match status.code() {
        Code::OutOfRange => "ClientException",
        Code::Internal | Code::InvalidArgument => "SerializationException",
        Code::Unimplemented => "UnknownOperationException",
        _ => return,
    };
    headers.insert(EXCEPTION_KEY, HeaderValue::from_static(exception));
}
