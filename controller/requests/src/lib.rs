//! Every operation as one value: a [`Request`] is decoded at a port, carried to the leader unchanged, and answered by a [`Response`]. A
//! write becomes a command of the log, and a read is a function of the state. This crate has the steps that are pure.
//!
//! ECS, Systems Manager, Secrets Manager, CloudWatch Logs and STS have a variant for each operation. The operations of all other
//! services are a [`call::Request`], and so are those of ECS's daemons, gateways and Express Mode.
#![forbid(unsafe_code)]

pub mod answer;
pub mod call;
mod dry_run;
pub mod entrance;
pub mod path;
pub mod references;
pub mod restrictions;
pub mod stores;
mod stranding;

use std::any::Any;

use drydock_kit::Origin::Gap;
use drydock_kit::proto::recorded::{ReadResourceRequest, WriteResourceRequest};
use drydock_kit::{AwsError, Registry, refused};
use drydock_proto::{AnyMessage, Blank, Tabled as _, ecs};
use serde::de::DeserializeSeed as _;
use serde_json::Value;

pub use crate::dry_run::DryRun;

/// Why a JSON text isn't a request, and where.
pub type JsonError = serde_path_to_error::Error<serde_json::Error>;

fn read_json(request: Blank<'_>, body: &[u8]) -> Result<(), JsonError> {
    let (mut text, mut track) = (serde_json::Deserializer::from_slice(body), serde_path_to_error::Track::new());
    let read = request.deserialize(serde_path_to_error::Deserializer::new(&mut text, &mut track));
    read.and_then(|()| text.end()).map_err(|error| JsonError::new(track.path(), error))
}

/// The message in an enum of requests or responses. All that reads or writes one goes through these, so none of it is compiled for each
/// operation.
macro_rules! messages {
    ($name:ident: $($own:ident)*; $($other:ident)*) => {
        impl $name {
            pub(crate) fn as_any(&self) -> AnyMessage<'_> {
                match self {
                    $(Self::$own(message) => message.as_any(),)*
                    $(Self::$other(message) => message.as_any(),)*
                }
            }

            pub(crate) fn as_blank(&mut self) -> Blank<'_> {
                match self {
                    $(Self::$own(message) => message.as_blank(),)*
                    $(Self::$other(message) => message.as_blank(),)*
                }
            }

            /// Its bytes on the wire.
            #[must_use]
            pub fn encode(&self) -> Vec<u8> {
                self.as_any().encode_to_vec()
            }
        }
    };
}

/// The operations of one service, as `drydock_proto` lists them. `beside` are other services' enums, made by this very macro, which
/// are variants as a whole.
macro_rules! operations {
    (
        $package:ident, $service:literal, $label:literal;
        writes { $($write_method:ident: $write:ident($write_request:ident) -> $write_response:ident,)* }
        reads { $($read_method:ident: $read:ident($read_request:ident) -> $read_response:ident,)* }
        $(beside { $($other:ident($module:ident)),+ $(,)? })?
    ) => {
        /// A request.
        #[derive(Debug, Clone, PartialEq)]
        #[allow(missing_docs, reason = "AWS's own names")]
        pub enum Request {
            $($write(Box<$package::$write_request>),)*
            $($read(Box<$package::$read_request>),)*
            $($($other($module::Request),)+)?
        }

        /// The answer to the request of the same name.
        #[derive(Debug, Clone, PartialEq)]
        #[allow(missing_docs, reason = "AWS's own names")]
        pub enum Response {
            $($write(Box<$package::$write_response>),)*
            $($read(Box<$package::$read_response>),)*
            $($($other($module::Response),)+)?
        }

        impl Request {
            /// What the paths of its rpcs begin with.
            pub const PATH: &'static str = $service;

            /// Its gRPC method.
            #[must_use]
            pub const fn method(&self) -> &'static str {
                match self {
                    $(Self::$write(_) => concat!($service, stringify!($write)),)*
                    $(Self::$read(_) => concat!($service, stringify!($read)),)*
                    $($(Self::$other(request) => request.method(),)+)?
                }
            }

            /// What it is counted as: AWS's name of the operation, with that of a service beside ECS before it, as IAM has it.
            #[must_use]
            pub const fn operation(&self) -> &'static str {
                match self {
                    $(Self::$write(_) => concat!($label, stringify!($write)),)*
                    $(Self::$read(_) => concat!($label, stringify!($read)),)*
                    $($(Self::$other(request) => request.operation(),)+)?
                }
            }

            /// Whether it changes something: the leader's business.
            #[must_use]
            pub const fn is_write(&self) -> bool {
                match self {
                    $(Self::$write(_) => true,)*
                    $(Self::$read(_) => false,)*
                    $($(Self::$other(request) => request.is_write(),)+)?
                }
            }

            /// The request of an operation of this service, without members.
            pub(crate) fn empty(operation: &str) -> Option<Self> {
                match operation {
                    $(stringify!($write) => Some(Self::$write(Box::default())),)*
                    $(stringify!($read) => Some(Self::$read(Box::default())),)*
                    _ => None,
                }
            }

            /// The same by a gRPC method, also of the services beside it.
            pub(crate) fn empty_by_method(method: &str) -> Option<Self> {
                let own = method.strip_prefix($service).and_then(Self::empty);
                own$($(.or_else(|| $module::Request::empty_by_method(method).map(Self::$other)))+)?
            }

            /// The response to it, without members.
            pub(crate) fn empty_response(&self) -> Response {
                match self {
                    $(Self::$write(_) => Response::$write(Box::default()),)*
                    $(Self::$read(_) => Response::$read(Box::default()),)*
                    $($(Self::$other(request) => Response::$other(request.empty_response()),)+)?
                }
            }

            /// How many bytes it has on the wire.
            #[must_use]
            pub fn encoded_len(&self) -> usize {
                self.as_any().encoded_len()
            }

            /// The request of an operation of this service from AWS's JSON; `None` where there is no such operation. Members
            /// that the operation doesn't have are passed over, as AWS does.
            ///
            /// # Errors
            /// The text isn't JSON or isn't that request; with the path of what is wrong.
            pub fn from_json(operation: &str, body: &[u8]) -> Option<Result<Self, JsonError>> {
                let mut request = Self::empty(operation)?;
                Some(read_json(request.as_blank(), body).map(|()| request))
            }

            /// The response to this request from its bytes.
            ///
            /// # Errors
            /// The bytes aren't that response.
            pub fn decode_response(&self, body: &[u8]) -> Result<Response, prost::DecodeError> {
                let mut response = self.empty_response();
                response.as_blank().merge(body).map(|()| response)
            }
        }

        messages! { Request: $($write)* $($read)*; $($($other)+)? }
        messages! { Response: $($write)* $($read)*; $($($other)+)? }

        impl Response {
            /// AWS's JSON of it.
            ///
            /// # Errors
            /// A number that its enum doesn't have: a defect of ours.
            pub fn to_json(&self) -> Result<Vec<u8>, serde_json::Error> {
                self.as_any().to_json()
            }
        }

        $(impl From<$package::$write_request> for Request {
            fn from(request: $package::$write_request) -> Self {
                Self::$write(Box::new(request))
            }
        })*

        $(impl From<$package::$read_request> for Request {
            fn from(request: $package::$read_request) -> Self {
                Self::$read(Box::new(request))
            }
        })*
    };
}

/// The services with variants of their own beside ECS: a module each, and a variant of [`Request`] and [`Response`] with its name.
macro_rules! services {
    ($($service:ident $module:ident $operations:ident,)+) => {
        $(#[doc = concat!("The operations of ", stringify!($service), ".")]
        pub mod $module {
            use drydock_proto::{AnyMessage, Blank, Tabled as _, $module};

pub use crate::dry_run::DryRun;

            use super::{JsonError, read_json};

            drydock_proto::$operations! { operations! }
        })+

        drydock_proto::ecs_core_operations! { operations! beside { $($service($module),)+ Call(call) } }

        /// The start of the gRPC methods of each service.
        #[must_use]
        pub fn paths(registry: &Registry) -> std::collections::BTreeSet<&'static str> {
            let calls = registry.rpcs().filter_map(|rpc| rpc.path.strip_suffix(rpc.name));
            calls.chain([Request::PATH, $($module::Request::PATH),+]).collect()
        }

        impl Request {
            /// The request, without fields, of an operation with generated types, by its package and AWS's name.
            #[must_use]
            pub fn named(registry: &Registry, package: &str, operation: &str) -> Option<Self> {
                let call = || registry.rpcs().find(|rpc| rpc.name == operation && rpc.package == package).map(call::empty);
                match package {
                    "ecs" => Self::empty(operation).or_else(call),
                    $(stringify!($module) => $module::Request::empty(operation).map(Self::$service),)+
                    _ => call(),
                }
            }
        }
    };
}

services! {
    Ssm ssm ssm_operations,
    SecretsManager secretsmanager secretsmanager_operations,
    Logs logs logs_operations,
    Sts sts sts_operations,
}

impl Request {
    /// Fills a request without fields from AWS's JSON. Unknown fields are ignored, as AWS ignores them.
    ///
    /// # Errors
    /// The text isn't JSON or isn't this request. The error has the path of the wrong field.
    pub fn with_json(mut self, body: &[u8]) -> Result<Self, JsonError> {
        read_json(self.as_blank(), body).map(|()| self)
    }

    /// The request of a gRPC method, or `None` if there is no such method.
    ///
    /// # Errors
    /// The bytes aren't that request.
    #[must_use]
    pub fn decode(registry: &Registry, method: &str, body: &[u8]) -> Option<Result<Self, prost::DecodeError>> {
        let mut request = Self::empty_by_method(method).or_else(|| registry.rpc(method).map(call::empty))?;
        Some(request.as_blank().merge(body).map(|()| request))
    }

    /// The request of any operation, by the service's package and AWS's name of the operation. It is for requests that a controller
    /// composes or completes; all others pass the [`entrance`].
    ///
    /// # Errors
    /// There is no such operation, or the JSON isn't its request.
    pub fn by_name(registry: &Registry, package: &str, operation: &str, json: &Value) -> Result<Self, AwsError> {
        if let Some(request) = call::of_table(registry, package, operation, json) {
            return Ok(request);
        }
        let unknown = || refused(Gap, "UnknownOperationException", format!("{package} has no operation {operation}."));
        let request = Self::named(registry, package, operation).ok_or_else(unknown)?;
        request
            .with_json(json.to_string().as_bytes())
            .map_err(|error| refused(Gap, "SerializationException", error.to_string()))
    }

    /// The request's package and AWS's name of its operation.
    #[must_use]
    pub fn name(&self) -> (&str, &str) {
        if let Some([package, operation, _]) = self.of_table() {
            return (package, operation);
        }
        let method = self.method();
        (method.split('.').nth(1).unwrap_or_default(), method.rsplit('/').next().unwrap_or_default())
    }

    /// Like [`Self::operation`], but with the name of a table's operation instead of its rpc's.
    #[must_use]
    pub fn label(&self) -> std::borrow::Cow<'static, str> {
        self.of_table()
            .map_or_else(|| self.operation().into(), |[package, operation, _]| format!("{package}:{operation}").into())
    }

    /// The request as AWS's JSON.
    ///
    /// # Errors
    /// A gRPC client has sent an unknown number for an enum, or a table's request that isn't JSON.
    pub fn fields(&self) -> Result<Value, serde_json::Error> {
        self.of_table().map_or_else(|| serde_json::to_value(self.as_any()), |[.., json]| serde_json::from_str(json))
    }

    fn of_table(&self) -> Option<[&String; 3]> {
        let write =
            self.message().map(|WriteResourceRequest { service, operation, request }| [service, operation, request]);
        write.or_else(|| {
            self.message().map(|ReadResourceRequest { service, operation, request }| [service, operation, request])
        })
    }

    /// The message of a [`Self::Call`], if it is a `T`.
    #[must_use]
    pub fn message<T: Any>(&self) -> Option<&T> {
        let Self::Call(call) = self else { return None };
        (&*call.message.0 as &dyn Any).downcast_ref()
    }

    /// Like [`Self::message`], for changing the message.
    pub fn message_mut<T: Any>(&mut self) -> Option<&mut T> {
        let Self::Call(call) = self else { return None };
        (&mut *call.message.0 as &mut dyn Any).downcast_mut()
    }
}

impl Response {
    /// The message of a [`Self::Call`], if it is a `T`.
    pub fn message_mut<T: Any>(&mut self) -> Option<&mut T> {
        let Self::Call(message) = self else { return None };
        (&mut *message.0 as &mut dyn Any).downcast_mut()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::Request;

    fn refused(operation: &str, body: &[u8]) -> String {
        let error = Request::from_json(operation, body).unwrap().map(|read| format!("taken: {read:?}")).unwrap_err();
        error.to_string()
    }

    /// Each is refused with the path of what is wrong, and with a reason.
    #[test]
    fn shapes_are_held_strictly() {
        let long = format!(r#"{{"tags":[{}{{}}]}}"#, "{},".repeat(10_000));
        let deep = format!(r#"{{"tags":{}"#, "[".repeat(100_000));
        let deep_unknown = format!(r#"{{"x":{}"#, r#"{"y":"#.repeat(100_000));
        let table: &[(&str, &str, &[&str])] = &[
            // Lists in place of structures, wherever these are.
            ("RunTask", r#"{"overrides":[]}"#, &["overrides", "invalid type: sequence, expected a structure"]),
            ("RunTask", r#"{"tags":[["k","v"]]}"#, &["tags[0]", "sequence, expected a structure"]),
            (
                "RegisterTaskDefinition",
                r#"{"containerDefinitions":[{},{"healthCheck":[["CMD"]]}]}"#,
                &["containerDefinitions[1].healthCheck", "sequence, expected a structure"],
            ),
            (
                "UpdateService",
                r#"{"loadBalancers":[["arn"]]}"#,
                &["loadBalancers[0]", "sequence, expected a structure"],
            ),
            ("RunTask", r#"{"overrides":5}"#, &["overrides", "integer `5`, expected a structure"]),
            ("RunTask", r#"{"tags":{}}"#, &["tags", "map, expected a list of structures"]),
            ("RunTask", r#"{"tags":[null]}"#, &["tags[0]", "null, expected a structure"]),
            ("UpdateService", r#"{"loadBalancers":{}}"#, &["loadBalancers", "map"]),
            ("DescribeTasks", r#"{"tasks":{}}"#, &["tasks", "map"]),
            ("DescribeTasks", r#"{"tasks":[7]}"#, &["tasks[0]", "integer `7`, expected a string"]),
            (
                "RegisterTaskDefinition",
                r#"{"containerDefinitions":[{"dockerLabels":[]}]}"#,
                &["dockerLabels", "sequence"],
            ),
            // Numbers.
            ("RunTask", r#"{"count":1.5}"#, &["count", "1.5"]),
            ("RunTask", r#"{"count":"1"}"#, &["count", "string"]),
            ("RunTask", r#"{"count":5000000000}"#, &["count", "5000000000"]),
            ("RunTask", r#"{"count":-1e999}"#, &["count", "out of range"]),
            ("RunTask", r#"{"count":NaN}"#, &["count", "expected"]),
            ("RunTask", r#"{"group":1}"#, &["group", "integer `1`, expected a string"]),
            ("RunTask", r#"{"enableExecuteCommand":1}"#, &["enableExecuteCommand", "integer `1`, expected a boolean"]),
            // Times.
            ("ListServiceDeployments", r#"{"createdAt":{"after":1e300}}"#, &["createdAt.after", "out of range"]),
            ("ListServiceDeployments", r#"{"createdAt":{"after":9223372036854775807}}"#, &["createdAt.after", "range"]),
            (
                "ListServiceDeployments",
                r#"{"createdAt":{"after":18446744073709551615}}"#,
                &["createdAt.after", "range"],
            ),
            ("ListServiceDeployments", r#"{"createdAt":{"after":true}}"#, &["createdAt.after", "boolean"]),
            // Enums.
            ("RunTask", r#"{"launchType":1}"#, &["launchType", "integer `1`"]),
            ("RunTask", r#"{"launchType":["EC2"]}"#, &["launchType", "sequence"]),
            ("RunTask", r#"{"launchType":"ec2"}"#, &["launchType", "unknown value `ec2`"]),
            // Texts.
            ("RunTask", r#"{"group":"\ud800"}"#, &["group", "hex escape"]),
            ("RunTask", r#"{"group":"\udc00\ud800"}"#, &["group", "hex escape"]),
            ("RunTask", "{\"group\":\"a\nb\"}", &["group", "control character"]),
            // The same member twice, and what has no end.
            ("RunTask", r#"{"count":1,"count":2}"#, &["duplicate field `count`"]),
            ("RunTask", &deep, &["tags[0]", "sequence, expected a structure"]),
            ("RunTask", &deep_unknown, &["EOF"]),
            ("RunTask", &long, &["tags", "more than 10000 structures"]),
            ("RunTask", r#"{"tags":[{}"#, &["EOF"]),
        ];
        for (operation, body, parts) in table {
            let error = refused(operation, body.as_bytes());
            let shown: String = body.chars().take(80).collect();
            for part in *parts {
                assert!(error.contains(part), "{shown}: no {part:?} in {error:?}");
            }
        }
        for body in [&b"{\"group\":\"\xff\"}"[..], b"\xef\xbb\xbf{}", b"{\"gr\xc3oup\":1}", b"{\"a\":\"\x00\"}"] {
            refused("RunTask", body);
        }
    }

    /// What AWS takes is taken: members that an operation doesn't have, `null`, empty structures, times in either form.
    #[test]
    fn leniency_is_aws_s() {
        let table = [
            ("RunTask", r#"{"unheardOf":[[[{"a":[1,2.5,null]}]]],"count":1}"#, r#"{"count":1}"#),
            ("RunTask", r#"{"tags":null,"overrides":null,"launchType":null,"count":null,"group":null}"#, "{}"),
            ("RunTask", r#"{"overrides":{"containerOverrides":null}}"#, r#"{"overrides":{}}"#),
            ("RunTask", " {\n\t\"count\" : 1 } ", r#"{"count":1}"#),
            ("UpdateService", r#"{"loadBalancers":null}"#, "{}"),
            (
                "ListServiceDeployments",
                r#"{"createdAt":{"after":1700000000.25}}"#,
                r#"{"createdAt":{"after":"2023-11-14T22:13:20.250Z"}}"#,
            ),
            ("ListServiceDeployments", r#"{"createdAt":{"before":-1}}"#, r#"{"createdAt":{"before":-1.0}}"#),
        ];
        for (operation, body, same) in table {
            let read = |body: &str| Request::from_json(operation, body.as_bytes()).unwrap().unwrap();
            assert_eq!(read(body), read(same), "{body}");
        }
    }
}
