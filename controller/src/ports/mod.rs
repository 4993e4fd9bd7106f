//! The ports for clients, agents and edges. They decode a request, pass it to [`crate::requests`], and encode the result.

pub(crate) mod aws;
pub(crate) mod browsers;
pub(crate) mod grpc;
pub(crate) mod health;
mod http2;
pub(crate) mod server;
