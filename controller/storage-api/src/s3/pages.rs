//! The permissions of a web page of another origin. A CORS rule grants none.
//!
//! An open port serves unsigned requests and made-up signatures, so the page needs a reason that it can't invent: a secret of the cluster,
//! a signature together with its own place on this machine, or a policy or an ACL for everybody. Embedding an object counts as reading
//! it, because the page learns an image's size, applies a style and runs a script.

use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use drydock_access::agents;
use drydock_aws_http::failure::Failure;
use drydock_aws_http::header;
use drydock_kit::Query;
use drydock_kit::authorization::Permission;
use drydock_service_io::storage::buckets;
use drydock_tls::TASK_TOKEN_PREFIX;

use super::presigned::{TOKEN, Url};
use super::{Call, FromPage, S3, refused};
use crate::Port;

const UNSIGNED: &str = "Access Denied. A web page of another origin has sent this request without a valid signature, and no policy or \
                        ACL allows it to everybody. A CORS rule grants no permission.";
const UNVERIFIABLE: &str = "Access Denied. A web page of another origin has sent this request, and an open cluster can't verify its \
                            signature. Sign with a task's credentials, serve the page from localhost, or give the page's host name to \
                            `--public-name`. An embedding page must send its Referer.";

/// What a request's signature says about its maker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Signature {
    Absent,
    /// Anybody could have made it up.
    Unverifiable,
    /// It has the token of a task, whose id a stranger can't guess.
    OfTask,
}

impl Signature {
    /// A signature that comes with this session token.
    pub(super) fn with_token(port: &dyn Port, token: Option<&str>) -> Self {
        let task_arn = token.and_then(|token| token.strip_prefix(TASK_TOKEN_PREFIX));
        let is_of_task = task_arn.is_some_and(|arn| agents::task_of(&port.host().view().now().state, arn).is_some());
        if is_of_task { Self::OfTask } else { Self::Unverifiable }
    }

    /// The signature in a request's URL or headers.
    pub(super) fn in_head(port: &dyn Port, head: &Parts) -> Self {
        match Url::of(head) {
            Some(url) => Self::with_token(port, url.get(TOKEN)),
            None if head.headers.contains_key(AUTHORIZATION) => Self::with_token(port, header(&head.headers, TOKEN)),
            None => Self::Absent,
        }
    }
}

/// Passes every request that isn't from such a page.
///
/// # Errors
/// `AccessDenied`.
pub(super) fn check(call: &Call<'_>, signature: impl FnOnce() -> Signature) -> Result<(), Failure> {
    let is_from_page = call.head.extensions.get::<FromPage>().is_some();
    // The gate has verified the signatures of users, and all signatures on a port that wants them.
    if !is_from_page || call.caller.is_proven_user() || call.port.wants_signatures() {
        return Ok(());
    }
    match signature() {
        Signature::OfTask => Ok(()),
        Signature::Unverifiable if is_on_this_machine(call) => Ok(()),
        _ if is_public(call) => Ok(()),
        Signature::Unverifiable => Err(refused("AccessDenied", UNVERIFIABLE)),
        Signature::Absent => Err(refused("AccessDenied", UNSIGNED)),
    }
}

fn is_on_this_machine(call: &Call<'_>) -> bool {
    let headers = &call.head.headers;
    let page = header(headers, "origin").or_else(|| header(headers, "referer"));
    page.is_some_and(|page| call.port.public_names().is_local_page(page))
}

fn is_public(call: &Call<'_>) -> bool {
    let (state, scope) = (&call.port.host().view().now().state, call.port.host().home());
    let (query, referer) = (Query::new(state, scope), header(&call.head.headers, "referer"));
    if matches!(call.operation, "GetObject" | "HeadObject") {
        return buckets::is_public_object(&query, &call.members, referer);
    }
    let permission = Permission::of(state, scope, S3, call.operation, &call.members);
    // No anonymous caller may bypass a retention.
    call.members["BypassGovernanceRetention"] != true
        && buckets::is_public_request(&query, &call.members, &permission, referer)
}
