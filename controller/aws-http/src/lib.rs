//! HTTP as AWS's clients speak it, for a port that knows what to answer. It needs no running controller.
//!
//! - [`connections`] accepts and bounds them, and says who the [`client`] is.
//! - [`destination`] and [`address`] find the service, the protocol and the operation of a request, among the [`services`].
//! - [`bodies`] are read whole within the bytes that are [`held`], or part by part ([`passage`]), also for an [`other_cloud`].
//! - A [`failure`] is worded as each protocol does.
#![forbid(unsafe_code)]

pub mod address;
pub mod bodies;
pub mod client;
pub mod connections;
pub mod destination;
pub mod event_stream;
pub mod failure;
pub mod held;
pub mod http2;
pub mod limits;
pub mod other_cloud;
pub mod passage;
pub mod queues;
pub mod recorded;
mod refusal;
pub mod services;
pub mod stalling;

use axum::http::HeaderMap;
use percent_encoding::percent_decode_str;

/// A header that is text.
pub fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// A parameter of a query, decoded.
pub fn parameter(query: &str, name: &str) -> Option<String> {
    let value = query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))?;
    Some(percent_decode_str(value).decode_utf8_lossy().into_owned())
}
