//! One request for a distribution: the cache, then its origins, and then the page for an error.

pub(super) mod bodies;
mod origins;

use std::sync::{Arc, MutexGuard, PoisonError};

use drydock_routing::Listener;
use drydock_routing::distribution::{Cache, Cached, Distribution, Found, Source, Visit};
use drydock_tls::RequestBody;
use http::header::CONNECTION;
use http::{Extensions, HeaderValue, Request, Response, StatusCode};

use self::bodies::Copying;
use super::body::Downward;
use super::exchange::seen;
use super::{Client, answer};
use crate::clock;
use crate::edge::Edge;
use crate::link::Link;

/// The parts of a viewer's request that only one origin can get. A later request has the default.
#[derive(Default)]
struct Payload {
    body: RequestBody,
    extensions: Extensions,
}

fn cache(edge: &Edge) -> MutexGuard<'_, Cache> {
    edge.cache.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) async fn respond(
    client: &Arc<Client>,
    listener: &Listener<Link>,
    distribution: &Distribution,
    request: Request<RequestBody>,
    closes: bool,
) -> Response<Downward> {
    listener.balancer.figures.requests.count();
    let (mut head, body) = request.into_parts();
    let mut extensions = std::mem::take(&mut head.extensions);
    if let Some(raw_path) = extensions.remove::<super::raw_path::RawPath>() {
        head.extensions.insert(raw_path);
    }
    let head = Request::from_parts(head, ());
    let mut response = match distribution.visit(seen(client, &head), listener.is_encrypted()) {
        Ok(visit) => serve(client, &visit, Payload { body, extensions }).await,
        Err(own) => answer::whole(*own, None),
    };
    if closes {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

async fn serve(client: &Arc<Client>, visit: &Visit<'_>, payload: Payload) -> Response<Downward> {
    let id = HeaderValue::from(clock::draw());
    let (mut response, mut source) = get(client, visit, payload, &id).await;
    if let Some((page, status)) = visit.error_page(response.status()) {
        (response, _) = Box::pin(get(client, &page, Payload::default(), &id)).await;
        source = Source::ErrorPage;
        // As on AWS, a viewer gets the status of a page that can't be fetched.
        if response.status() == StatusCode::OK {
            *response.status_mut() = status;
            response.extensions_mut().clear();
        }
    }
    visit.finish(response.status(), response.headers_mut(), source, id);
    response
}

async fn get(
    client: &Arc<Client>,
    visit: &Visit<'_>,
    payload: Payload,
    id: &HeaderValue,
) -> (Response<Downward>, Source) {
    let (key, now) = (visit.cache_key(), clock::now());
    let found = key.as_ref().map_or(Found::Nothing, |key| cache(&client.edge).find(visit, key, now));
    let of_cache = |cached: &Cached| (answer::whole(cached.response(visit, now), None), Source::Cache);
    let stale = match found {
        Found::Fresh(cached) => return of_cache(&cached),
        Found::Stale(cached) => Some(cached),
        Found::Nothing => None,
    };
    let response = origins::ask(client, visit, payload, id).await;
    if let Some(cached) = stale.filter(|_| response.status().is_server_error()) {
        return of_cache(&cached);
    }
    match key.and_then(|key| visit.unstored(key, response.status(), response.headers(), clock::now())) {
        Some(unstored) => (Copying::start(&client.edge, unstored, response), Source::Origin),
        None => (response, Source::Origin),
    }
}
