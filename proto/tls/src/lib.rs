//! Mutual TLS between controllers, agents, edges and the `drydock` command. A client knows its cluster by the digest of the root
//! certificate, and a server by the role in the server's certificate, so addresses can change freely.
//!
//! The HTTP servers and proxies of all members also share [`EarlyResponses`], [`Hearing`] and [`open_files`], and their simple
//! clients share [`plain_http`]. Where a cluster has no credentials, [`local_users`] and [`introduction`] say who is connecting.
//!
//! This crate touches sockets, the process's limit of open files, and one file in the member's data folder. It decides nothing
//! about the permissions of requests.

pub mod authority;
mod connections;
mod credentials;
mod early_responses;
mod enrolment;
mod hearing;
pub mod introduction;
pub mod local_users;
mod names;
pub mod open_files;
pub mod plain_http;
pub mod relayed;
mod secrets;
#[cfg(target_os = "linux")]
mod socket_owner;
mod stream;
mod verifier;

pub use connections::{HttpsServer, accept_https, starts_with_tls};
pub use credentials::{CREDENTIALS_FILE, Credentials, PROCESS, https_config, make_private, write_private};
pub use early_responses::{EarlyResponses, Lingering, RequestBody, Unanswered};
pub use enrolment::{Enrolment, verified_key};
pub use hearing::Hearing;
pub use names::{Name, Role};
pub use secrets::{TASK_TOKEN_PREFIX, Token, derive, digest, random_word, root_digest};
pub use stream::Stream;
