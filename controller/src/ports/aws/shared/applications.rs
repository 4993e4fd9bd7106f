//! Passes HTTP requests for load balancers, APIs and function URLs to the edge. Each request is routed separately, because one connection
//! may carry requests for several applications and for AWS's services.

use std::io;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, Version, header};
use axum::response::{IntoResponse as _, Response};
use drydock_model::published::{Reader, is_application_host, split_authority, split_target};
use drydock_proto::metadata::PLAIN_HEADER;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncWrite};

use super::SharedPort;
use crate::core::Core;

/// The application that a request is for.
#[derive(Debug)]
pub(in super::super) struct Route {
    authority: String,
    host: String,
    port: Option<u16>,
    /// The path and query that the application gets.
    target: String,
    is_by_path: bool,
}

impl Route {
    /// `None` if the request is for Drydock. An application's host never is, so that its pages can't call Drydock as their own origin.
    pub(in super::super) fn of(request: &Request) -> Option<Self> {
        let absolute = request.uri().authority().map(|authority| authority.as_str());
        let authority = absolute.or_else(|| drydock_aws_http::header(request.headers(), "host"))?.to_owned();
        let target = request.uri().path_and_query().map_or("/", |target| target.as_str());
        let (host, port) = split_authority(&authority);
        if is_application_host(&host) {
            return Some(Self { authority, host, port, target: target.to_owned(), is_by_path: false });
        }
        let (host, target) = split_target(target)?;
        Some(Self { authority, host, port: None, target, is_by_path: true })
    }

    /// The path and query of a redirect that stays at the request's origin.
    fn own_target<'a>(&self, url: &'a str) -> Option<&'a str> {
        let target = url.strip_prefix("http://").and_then(|rest| rest.strip_prefix(&self.authority)).unwrap_or(url);
        (target.starts_with('/') && !target.starts_with("//")).then_some(target)
    }
}

/// Browsers send `Sec-Fetch-Site` only to secure origins, so their user agent counts too.
fn is_from_browser(headers: &HeaderMap) -> bool {
    ["origin", "sec-fetch-site", "upgrade-insecure-requests"].iter().any(|name| headers.contains_key(*name))
        || drydock_aws_http::header(headers, "user-agent").is_some_and(|agent| agent.starts_with("Mozilla/"))
}

pub(in super::super) async fn respond(
    core: &Core,
    shared: &SharedPort,
    route: Route,
    mut request: Request,
) -> Response {
    let host = &route.host;
    let published_port = shared.settings.port;
    if route.is_by_path && is_from_browser(request.headers()) {
        let text = format!(
            "Browsers and other clients that send Origin can't reach applications by path. Open http://{host:.255}:{published_port}/ instead.\n"
        );
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    if route.is_by_path
        && let Err(refusal) = crate::ports::browsers::check(&core.public_names, request.uri(), request.headers())
    {
        return (StatusCode::MISDIRECTED_REQUEST, format!("{refusal}\n")).into_response();
    }
    // Every reported URL has the published port, which must not select a listener that happens to have the same number.
    let listener_port = route.port.filter(|port| *port != published_port || !host.ends_with(".localhost"));
    let directory = shared.directory(core);
    let Some(entry) = directory.find(host, listener_port, false) else {
        let text = format!("No listener takes HTTP at {host:.255}. `drydock edge list` shows the listeners.\n");
        return (StatusCode::NOT_FOUND, text).into_response();
    };
    let sending = async {
        // The load balancer of a service routes by the host name, which a request by path lacks.
        let needs_host = entry.listener.is_tls && route.is_by_path;
        let authority = if needs_host { host } else { &route.authority };
        if needs_host {
            request.headers_mut().insert(header::HOST, HeaderValue::from_str(host).map_err(io::Error::other)?);
        }
        if entry.is_distribution() {
            request.headers_mut().insert(PLAIN_HEADER, HeaderValue::from_static("true"));
        }
        let version = request.version();
        let origin = if version == Version::HTTP_2 { format!("http://{authority}") } else { String::new() };
        *request.uri_mut() = Uri::try_from(origin + &route.target).map_err(io::Error::other)?;
        let stream = shared.connect(core, &entry.listener).await?;
        if !entry.listener.is_tls {
            return send(stream, request).await;
        }
        let encrypted = Box::new(Box::pin(shared.encryption.start(core, &directory, host, version, stream)).await?);
        send(encrypted, request).await
    };
    let mut response = match sending.await {
        Ok(response) => response,
        Err(error) => return (StatusCode::BAD_GATEWAY, format!("{host} can't be reached: {error}\n")).into_response(),
    };
    let translated =
        drydock_aws_http::header(response.headers(), "location").and_then(|url| match route.own_target(url) {
            // Without the prefix, the redirect would lead to Drydock itself.
            Some(target) => route.is_by_path.then(|| entry.url(&Reader::Remote(route.authority.clone())) + target),
            None => directory.translate(url, &shared.reader(&route.authority)),
        });
    if let Some(url) = translated.and_then(|url| HeaderValue::from_bytes(url.as_bytes()).ok()) {
        response.headers_mut().insert(header::LOCATION, url);
    }
    if route.is_by_path {
        // A browser that wasn't recognized still gives the page an origin of its own.
        response.headers_mut().append(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox"));
    }
    response
}

/// Passes a request on in its own version of HTTP. The server's timeouts and limits bound the exchange.
pub(super) async fn send(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    mut request: Request,
) -> io::Result<Response> {
    if request.version() == Version::HTTP_2 {
        let (mut sender, connection) =
            http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await.map_err(io::Error::other)?;
        tokio::spawn(connection);
        return Ok(sender.send_request(request).await.map_err(io::Error::other)?.map(Body::new));
    }
    let client_upgrade = hyper::upgrade::on(&mut request);
    let handshake = http1::Builder::new().title_case_headers(true).handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(io::Error::other)?;
    tokio::spawn(connection.with_upgrades());
    let mut response = sender.send_request(request).await.map_err(io::Error::other)?;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let server_upgrade = hyper::upgrade::on(&mut response);
        tokio::spawn(async move {
            let (client, server) = tokio::try_join!(client_upgrade, server_upgrade).map_err(io::Error::other)?;
            tokio::io::copy_bidirectional(&mut TokioIo::new(client), &mut TokioIo::new(server)).await
        });
    }
    Ok(response.map(Body::new))
}
