//! Requests that web pages of others make browsers send are refused before anything else looks at them, as
//! [`drydock_model::browsers`] judges. Around the services of both gRPC ports; `aws` asks by itself.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll};

use drydock_model::browsers::{PublicNames, Refusal, Way};
use drydock_model::published::split_authority;
use futures_util::future::Either;
use http::header::USER_AGENT;
use http::uri::Authority;
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode, Uri};
use tonic::body::Body;
use tower::{Layer, Service};

fn way<'a>(uri: &'a Uri, headers: &'a HeaderMap) -> Way<'a> {
    Way::of(uri.authority().map(Authority::as_str), |name| headers.get(name).map(HeaderValue::as_bytes))
}

/// Whether a request may be looked at.
///
/// # Errors
/// It may not.
pub(crate) fn check(names: &PublicNames, uri: &Uri, headers: &HeaderMap) -> Result<(), Refusal> {
    let way = way(uri, headers);
    names.check(&way)?;
    let is_browser = headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"));
    if is_browser && way.authority.is_some_and(is_disguised_loopback) { Err(Refusal::Page) } else { Ok(()) }
}

/// Whether an address leads to loopback although browsers don't take it for that. They send no `Sec-Fetch-Site` to such an address, so a
/// page's `GET` would look like the user's own.
fn is_disguised_loopback(authority: &str) -> bool {
    let address = split_authority(authority).0.trim_matches(['[', ']']).parse::<IpAddr>();
    address.is_ok_and(|address| {
        let meant = address.to_canonical();
        meant.is_unspecified() || (meant.is_loopback() && !address.is_loopback())
    })
}

/// Lets no page of others ask the services of a gRPC port. Which name is asked for counts only where a browser does: controllers,
/// agents and clients have always had any name for each other.
#[derive(Debug, Clone)]
pub(crate) struct NoPages(pub(crate) Arc<PublicNames>);

impl<S> Layer<S> for NoPages {
    type Service = Guarded<S>;

    fn layer(&self, services: S) -> Guarded<S> {
        Guarded { names: Arc::clone(&self.0), services }
    }
}

/// What [`NoPages`] is around.
#[derive(Debug, Clone)]
pub(crate) struct Guarded<S> {
    names: Arc<PublicNames>,
    services: S,
}

impl<S, Q> Service<Request<Q>> for Guarded<S>
where
    S: Service<Request<Q>, Response = Response<Body>, Error = Infallible>,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<S::Future, Ready<Result<Response<Body>, Infallible>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.services.poll_ready(context)
    }

    fn call(&mut self, request: Request<Q>) -> Self::Future {
        let way = way(request.uri(), request.headers());
        if !way.is_of_a_browser() {
            return Either::Left(self.services.call(request));
        }
        match self.names.check(&way) {
            Ok(()) => Either::Left(self.services.call(request)),
            Err(refusal) => {
                let mut answer = Response::new(Body::empty());
                *answer.status_mut() = StatusCode::from_u16(refusal.status()).unwrap_or(StatusCode::FORBIDDEN);
                Either::Right(ready(Ok(answer)))
            }
        }
    }
}
