//! Operations with generated types: each is a function from a request message to a response message.

use std::any::Any;
use std::fmt::Debug;

use drydock_proto::{Operation, Tabled};
use drydock_state::{Answer, Fail};
use prost::Message;

use crate::Origin::Gap;
use crate::{Apply, AwsError, Next, Outcome, Query};

/// One operation, as [`crate::operations`] declares it.
#[derive(Debug)]
pub struct Rpc {
    /// The package of its .proto file: `iam`.
    pub package: &'static str,
    /// AWS's name: `CreateRole`.
    pub name: &'static str,
    /// Its gRPC method, which also names it in the log: `/drydock.iam.v1.Iam/CreateRole`.
    pub path: &'static str,
    /// Its name in metrics: `iam:CreateRole`.
    pub label: &'static str,
    /// Returns an empty request.
    pub request: fn() -> Box<dyn DynMessage>,
    /// Returns an empty response.
    pub response: fn() -> Box<dyn DynMessage>,
    /// Carries the operation out.
    pub handler: Handler,
}

/// The function of an operation, which takes the encoded request.
#[derive(Debug, Clone, Copy)]
pub enum Handler {
    /// Runs on every replica, for an entry of the log.
    Write(fn(&mut Apply<'_>, &[u8]) -> Answer),
    /// Runs on the controller that was asked, and returns the encoded response.
    Read(fn(&Query<'_>, &[u8]) -> Result<Vec<u8>, AwsError>),
}

/// A request or a response of any operation.
pub trait DynMessage: Tabled + Any + Debug + Send + Sync {
    /// A copy.
    fn cloned(&self) -> Box<dyn DynMessage>;
}

impl<T: Tabled + Any + Clone + Debug + Send + Sync> DynMessage for T {
    fn cloned(&self) -> Box<dyn DynMessage> {
        Box::new(self.clone())
    }
}

/// Lists the rpcs of a package: `proto::iam_operations!(operations!)`. The package's module must be in scope, and so must a function
/// for each rpc, with the rpc's name in snake case.
#[macro_export]
macro_rules! operations {
    (
        $package:ident, $path:literal, $label:literal;
        writes { $($write:ident: $write_name:ident($write_request:ident) -> $write_response:ident,)* }
        reads { $($read:ident: $read_name:ident($read_request:ident) -> $read_response:ident,)* }
    ) => {
        &[
            $($crate::operations!(@ $package, $path, $label, $write_name, $write_request, $write_response,
                $crate::Handler::Write(|apply, request| $crate::apply_message(apply, request, $write))),)*
            $($crate::operations!(@ $package, $path, $label, $read_name, $read_request, $read_response,
                $crate::Handler::Read(|query, request| $crate::convert(request, |request| $read(query, request)))),)*
        ]
    };
    (@ $package:ident, $path:literal, $label:literal, $name:ident, $request:ident, $response:ident, $handler:expr) => {
        $crate::Rpc {
            package: stringify!($package),
            name: stringify!($name),
            path: concat!($path, stringify!($name)),
            label: concat!($label, stringify!($name)),
            request: || Box::<$package::$request>::default(),
            response: || Box::<$package::$response>::default(),
            handler: $handler,
        }
    };
}

/// Decodes a message, passes it to a function, and encodes the result.
///
/// # Errors
/// The message can't be decoded, or the function fails.
pub fn convert<Q: Message + Default, A: Message, E: From<AwsError>>(
    request: &[u8],
    function: impl FnOnce(&Q) -> Result<A, E>,
) -> Result<Vec<u8>, E> {
    let request = Q::decode(request).map_err(|error| AwsError::client(Gap, error.to_string()))?;
    function(&request).map(|response| response.encode_to_vec())
}

/// Applies a write whose request is encoded.
///
/// # Errors
/// See [`convert`].
pub fn apply_message<Q: Message + Default, A: Message, E: From<AwsError> + Into<Fail>>(
    apply: &mut Apply<'_>,
    request: &[u8],
    write: impl FnOnce(&mut Apply<'_>, &Q) -> Result<A, E>,
) -> Answer {
    convert(request, |request| write(apply, request)).map(Outcome::Answered).map_err(Into::into)
}

/// A timer's call of an operation with generated types.
pub fn call<R: Operation + serde::Serialize>(request: &R) -> Next {
    let (package, operation) = const { names_in(R::PATH) };
    Next::call(package, operation, serde_json::json!(request))
}

/// The package and the operation in a path such as `/drydock.ecs.v1.Ecs/StopTask`. Paths are constants, so a malformed one fails the build.
const fn names_in(path: &str) -> (&str, &str) {
    let (_, rest) = split_once(path, b'.');
    let (package, rest) = split_once(rest, b'.');
    let (_, operation) = split_once(rest, b'/');
    (package, operation)
}

const fn split_once(text: &str, separator: u8) -> (&str, &str) {
    let mut at = 0;
    while at < text.len() && text.as_bytes()[at] != separator {
        at += 1;
    }
    assert!(0 < at && at + 1 < text.len(), "the path of an rpc has the form /drydock.PACKAGE.v1.SERVICE/OPERATION");
    (text.split_at(at).0, text.split_at(at + 1).1)
}
