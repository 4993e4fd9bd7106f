//! The requests and responses of the services in a [`Registry`], whose types this crate doesn't know.

use drydock_kit::proto::recorded::{ReadResourceRequest, WriteResourceRequest};
use drydock_kit::{DynMessage, Handler, Registry, Rpc};
use drydock_proto::{AnyMessage, Blank, Operation};
use serde_json::Value;

/// A message of any type.
#[derive(Debug)]
pub struct Message(pub(crate) Box<dyn DynMessage>);

/// The response to a [`Request`].
pub type Response = Message;

impl Message {
    pub(crate) fn as_any(&self) -> AnyMessage<'_> {
        self.0.as_any()
    }

    pub(crate) fn as_blank(&mut self) -> Blank<'_> {
        self.0.as_blank()
    }
}

impl Clone for Message {
    fn clone(&self) -> Self {
        Self(self.0.cloned())
    }
}

impl PartialEq for Message {
    fn eq(&self, other: &Self) -> bool {
        self.as_any().encode_to_vec() == other.as_any().encode_to_vec()
    }
}

/// A request with its operation.
#[derive(Debug, Clone)]
pub struct Request {
    /// The operation.
    pub rpc: &'static Rpc,
    pub(crate) message: Message,
}

impl PartialEq for Request {
    fn eq(&self, other: &Self) -> bool {
        self.rpc.path == other.rpc.path && self.message == other.message
    }
}

/// The methods that [`crate::Request`] expects of each variant.
impl Request {
    pub(crate) fn as_any(&self) -> AnyMessage<'_> {
        self.message.as_any()
    }

    pub(crate) fn as_blank(&mut self) -> Blank<'_> {
        self.message.as_blank()
    }

    pub(crate) const fn method(&self) -> &'static str {
        self.rpc.path
    }

    pub(crate) const fn operation(&self) -> &'static str {
        self.rpc.label
    }

    pub(crate) const fn is_write(&self) -> bool {
        matches!(self.rpc.handler, Handler::Write(_))
    }

    /// Only a registry knows these methods.
    pub(crate) const fn empty_by_method(_: &str) -> Option<Self> {
        None
    }

    pub(crate) fn empty_response(&self) -> Response {
        Message((self.rpc.response)())
    }
}

pub(crate) fn empty(rpc: &'static Rpc) -> crate::Request {
    crate::Request::Call(Request { rpc, message: Message((rpc.request)()) })
}

/// The request of an operation that a table declares, or `None` if no table has the operation.
#[must_use]
pub fn of_table(registry: &Registry, package: &str, operation: &str, json: &Value) -> Option<crate::Request> {
    let is_write = registry.table(package)?.operation(operation)?.does.is_write();
    let (service, operation, request) = (package.to_owned(), operation.to_owned(), json.to_string());
    let (path, message): (_, Box<dyn DynMessage>) = match is_write {
        true => (WriteResourceRequest::PATH, Box::new(WriteResourceRequest { service, operation, request })),
        false => (ReadResourceRequest::PATH, Box::new(ReadResourceRequest { service, operation, request })),
    };
    Some(crate::Request::Call(Request { rpc: registry.rpc(path)?, message: Message(message) }))
}
