//! AWS's operations over gRPC, those of all services alike: the path names the operation, the message is its request. Everything
//! that happens is in `crate::requests::write` and `crate::requests::read`.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use drydock_proto::Encoded;
use drydock_requests::{Request as Operation, entrance};
use drydock_service_io::Client;
use drydock_service_io::host::answers::Answer;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::{ApiError, EXCEPTION_KEY};
use drydock_services::ALL;
use futures_util::future::BoxFuture;
use http::{HeaderMap, HeaderValue};
use tokio::time::Instant;
use tonic::body::Body;
use tonic::metadata::MetadataMap;
use tonic::server::Grpc;
use tonic::service::Routes;
use tonic::{Code, Request, Response, Status};
use tower::{Service, ServiceExt as _};

use crate::access::guard;
use crate::core::Core;
use crate::limits::{API_MESSAGE_BYTES_MAX, API_RESPONSE_BYTES_MAX};
use crate::metrics::Face;
use crate::ports::aws::shared::responses;
use crate::requests::context::{Freshness, named_scope, with_index};

/// Whether a path is that of one of ECS's own writes. Their work is small, unlike that of a long list or a template.
pub(crate) fn is_ecs_write(path: &str) -> bool {
    path.starts_with(Operation::PATH)
        && matches!(Operation::decode(&ALL, path, &[]), Some(Ok(operation)) if operation.is_write())
}

/// Answers the operations of all of AWS's services. It stands before the router, which allocates several times for each request.
#[derive(Clone)]
pub(crate) struct Operations {
    pub(crate) core: Arc<Core>,
    pub(crate) other_services: Routes,
}

impl Service<http::Request<Body>> for Operations {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<http::Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        if guard::is_of_aws_service(request.uri().path()) {
            Box::pin(Handler { core: Arc::clone(&self.core) }.serve(request))
        } else {
            Box::pin(self.other_services.clone().oneshot(request))
        }
    }
}

/// Answers one operation.
#[derive(Clone)]
struct Handler {
    core: Arc<Core>,
}

impl Handler {
    async fn serve(self, request: http::Request<Body>) -> Result<http::Response<Body>, Infallible> {
        let path: Arc<str> = request.uri().path().into();
        let call = tower::service_fn(move |request| {
            let handler = self.clone();
            let path = Arc::clone(&path);
            async move { handler.call(&path, request).await }
        });
        let mut grpc = Grpc::new(Encoded)
            .max_decoding_message_size(API_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(API_RESPONSE_BYTES_MAX);
        let mut answer = grpc.unary(call, request).await;
        name_refusal(answer.headers_mut());
        Ok(answer)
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
        let operation = match entrance::admit(&ALL, &operation) {
            Ok(replacement) => replacement.unwrap_or(operation),
            Err(misfit) => {
                // A caller who lacks the permission is told so and audited, whatever else is wrong with the request.
                self.core.authorize_request(&mut caller, &operation)?;
                return Err(misfit.into());
            }
        };
        self.core.authorize_request(&mut caller, &operation)?;
        self.read_or_write(operation, &caller, metadata, client).await
    }

    async fn read_or_write(
        &self,
        operation: Operation,
        caller: &Caller,
        metadata: &MetadataMap,
        client: Option<std::net::SocketAddr>,
    ) -> Result<Answer, ApiError> {
        if operation.is_write() {
            self.core.standstill.check_client(&self.core.clock, client)?;
            // The server drops the call of a client that has left.
            return self.core.write_for_client(operation, Client::plain(caller)).await;
        }
        let freshness = Freshness::of(metadata)?;
        // The box keeps a read's large future out of every write's.
        Box::pin(self.core.read(operation, caller, freshness)).await
    }
}

/// Names the exception of what is refused before any code of ours sees it: a request that is too large, that is no protobuf, or
/// whose operation doesn't exist. Every other refusal has its name from [`drydock_service_io::host::errors`].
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

#[cfg(test)]
mod tests {
    use super::is_ecs_write;

    #[test]
    fn only_the_writes_of_ecs_are_brief() {
        assert!(is_ecs_write("/drydock.ecs.v1.Ecs/UpdateService"));
        for path in ["/drydock.ecs.v1.Ecs/ListTasks", "/drydock.ecs.v1.Ecs/", "/drydock.iam.v1.Iam/CreateRole", ""] {
            assert!(!is_ecs_write(path), "{path}");
        }
    }
}
