//! Fetches and caches what the authorizers of APIs need: the keys of issuers, and the rulings of functions. Both come through a controller.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use drydock_proto::edge::{GetSigningKeysRequest, InvokeFunctionRequest};
use drydock_routing::gateway::{Call, Challenge, Inquiry, KeySet, Problem, Ruling, Rulings, Token, request_id};
use drydock_routing::{Listener, Request};
use tokio::time::{Instant, timeout};

use super::exchange::add_forwarding_headers;
use super::{Client, functions};
use crate::clock;
use crate::link::Link;

/// Keys are used for this long after they were fetched, as on AWS.
const KEYS_KEPT: Duration = Duration::from_secs(2 * 60 * 60);
/// Anybody can send a token with an unknown key, so an issuer is asked at most this often.
const FETCH_PAUSE: Duration = Duration::from_secs(5);
/// The wait for an issuer's keys. After it, the token counts as invalid.
const FETCH_MAX: Duration = Duration::from_secs(10);
/// The wait for a function, including its cold start. After it, the request gets 500.
const FUNCTION_MAX: Duration = Duration::from_secs(29);
/// Issuers whose keys are cached. A further issuer replaces another.
const ISSUERS_MAX: usize = 256;

/// The caches of one edge.
#[derive(Debug, Default)]
pub(crate) struct Authorizers {
    rulings: Mutex<Rulings>,
    issuers: Mutex<BTreeMap<String, Arc<Issuer>>>,
}

#[derive(Debug, Default)]
struct Issuer {
    /// The keys, and when they arrived.
    keys: Mutex<Option<(Arc<KeySet>, Instant)>>,
    /// The start of the latest fetch. The lock is held during a fetch, so requests share one. Tokens with known keys never wait for it.
    asked_at: tokio::sync::Mutex<Option<Instant>>,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Authorizers {
    fn issuer(&self, url: &str) -> Arc<Issuer> {
        let mut issuers = locked(&self.issuers);
        if issuers.len() >= ISSUERS_MAX && !issuers.contains_key(url) {
            issuers.pop_first();
        }
        Arc::clone(issuers.entry(url.to_owned()).or_default())
    }
}

impl Issuer {
    fn keys_for(&self, token: &Token) -> Option<Arc<KeySet>> {
        let (keys, fetched_at) = locked(&self.keys).clone()?;
        (fetched_at.elapsed() < KEYS_KEPT && keys.has_key_of(token)).then_some(keys)
    }
}

/// Refuses a request that may not use its route.
pub(super) async fn authorize(
    client: &Client,
    listener: &Listener<Link>,
    call: &mut Call<'_>,
    request: Request<'_>,
) -> Result<(), Problem> {
    match call.challenge(&request)? {
        Challenge::Passed => Ok(()),
        Challenge::Token(token) => {
            let keys = timeout(FETCH_MAX, Box::pin(keys_for(client, &token))).await;
            let keys = keys.ok().flatten().ok_or(Problem::InvalidToken)?;
            call.accept_token(&token, &keys)
        }
        Challenge::Function(inquiry) => {
            let ruling = Box::pin(ruling_for(client, listener, call, &inquiry, request)).await?;
            call.accept_ruling(&ruling, &request)
        }
    }
}

async fn keys_for(client: &Client, token: &Token) -> Option<Arc<KeySet>> {
    let issuer = client.edge.authorizers.issuer(token.issuer());
    if let Some(keys) = issuer.keys_for(token) {
        return Some(keys);
    }
    let mut asked_at = issuer.asked_at.lock().await;
    if asked_at.is_none_or(|at| at.elapsed() >= FETCH_PAUSE) {
        *asked_at = Some(Instant::now());
        match fetch_keys(client, token.issuer()).await {
            Ok(keys) => *locked(&issuer.keys) = Some((Arc::new(keys), Instant::now())),
            Err(why) => tracing::warn!(issuer = token.issuer(), why, "the keys of an issuer can't be fetched"),
        }
    }
    issuer.keys_for(token)
}

async fn fetch_keys(client: &Client, issuer: &str) -> Result<KeySet, String> {
    let controller = client.edge.controller.load_full().ok_or("no controller is connected")?;
    let request = GetSigningKeysRequest { issuer: issuer.to_owned() };
    let response = controller.client().get_signing_keys(request).await;
    let document = response.map_err(|status| status.message().to_owned())?.into_inner().key_set;
    KeySet::read(&document).ok_or_else(|| "the key set is malformed".to_owned())
}

async fn ruling_for(
    client: &Client,
    listener: &Listener<Link>,
    call: &Call<'_>,
    inquiry: &Inquiry<'_>,
    request: Request<'_>,
) -> Result<Arc<Ruling>, Problem> {
    let rulings = &client.edge.authorizers.rulings;
    if let Some(ruling) = inquiry.caching.and_then(|(key, _)| locked(rulings).get(&key, call.at)) {
        return Ok(ruling);
    }
    // A function that trusts X-Forwarded-For must see the edge's entry. The request itself gets these headers later.
    let (mut head, ()) = http::Request::new(()).into_parts();
    head.uri = request.uri.clone();
    head.headers = request.headers.clone();
    add_forwarding_headers(&mut head, client, listener).map_err(|_| Problem::TooLarge)?;
    let event = call.authorizer_event(inquiry, &Request { headers: &head.headers, ..request });
    let invocation = InvokeFunctionRequest {
        source_arn: call.gateway.row.arn.clone(),
        function_arn: inquiry.function.arn.clone(),
        payload: event.to_string().into_bytes(),
        request_id: request_id([clock::draw(), clock::draw()]),
        trace_header: String::new(),
    };
    let Ok(Ok(response)) = timeout(FUNCTION_MAX, functions::run(client, &head.headers, invocation)).await else {
        return Err(Problem::AuthorizerFailed);
    };
    let ruling = Arc::new(Ruling::read(call, &response.payload, response.has_failed)?);
    if let Some((key, expiry)) = inquiry.caching {
        locked(rulings).store(key, Arc::clone(&ruling), expiry);
    }
    Ok(ruling)
}
