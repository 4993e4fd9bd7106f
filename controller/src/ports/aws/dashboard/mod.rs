//! The dashboard's door: which requests are for it, who may see it, its headers, and its buttons. What pages say is
//! [`drydock_dashboard`]'s; [`viewer`] renders them, and [`live`] keeps open ones current.

mod inventory;
mod live;
mod login;
mod rehearsal;
mod viewer;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use drydock_aws_http::bodies::body_of;
use drydock_aws_http::client::CallingTask;
use drydock_aws_http::destination::Destination;
use drydock_dashboard::action::{self, Write};
use drydock_dashboard::screens::mail;
use drydock_dashboard::{ASSETS, Address, CONTENT_SECURITY_POLICY, Page, Refusal, Screen, held_mail};
use drydock_requests::Request as Operation;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use futures_util::StreamExt as _;
pub(super) use live::Streams;
pub(super) use login::log_in;
use viewer::Viewer;

use super::Port;

const HTML: &str = "text/html; charset=utf-8";
const EVENT_STREAM: &str = "text/event-stream";

/// Of every answer.
const HEADERS: [(HeaderName, &str); 5] = [
    (header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    // With `no-referrer` browsers would hide the origin of our own forms, too.
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
    (header::VARY, "Accept"),
];

/// These take the place of the usual headers for the HTML of a held message.
const MAIL_HEADERS: [(HeaderName, &str); 4] = [
    (header::CONTENT_TYPE, HTML),
    (header::CONTENT_SECURITY_POLICY, mail::BODY_POLICY),
    (header::REFERRER_POLICY, "no-referrer"),
    (header::X_DNS_PREFETCH_CONTROL, "off"),
];

/// What a request wants of the dashboard.
#[derive(Debug, Clone, Copy)]
pub(super) enum DashboardRequest {
    /// A file: its type and its text.
    Asset(&'static str, &'static str),
    Page(Screen),
    /// The changes of a page.
    Changes(Screen),
    Button(Screen),
    /// The HTML of a held message.
    MailBody,
}

impl DashboardRequest {
    /// `None` where it is somebody else's. AWS's clients ask for `/` too: that is the dashboard's only for who wants a page and
    /// names neither a service nor an operation.
    pub(super) fn of(request: &Request) -> Option<Self> {
        let (uri, headers) = (request.uri(), request.headers());
        let reads = matches!(*request.method(), Method::GET | Method::HEAD);
        if let Some((_, kind, text)) = ASSETS.iter().find(|(path, ..)| reads && *path == uri.path()) {
            return Some(Self::Asset(kind, text));
        }
        if reads && uri.path() == mail::BODY_PATH {
            return Some(Self::MailBody);
        }
        let screen = Screen::at(uri.path())?;
        if screen == Screen::Now {
            let is_operation =
                uri.query().is_some_and(|query| query.split('&').any(|part| part.starts_with("Action=")));
            let wants_page = reads && (accepts(headers, "text/html") || accepts(headers, EVENT_STREAM));
            if !wants_page || is_operation || Destination::of(uri, headers, |_| true) != Destination::Unsaid {
                return None;
            }
        }
        match *request.method() {
            Method::GET if accepts(headers, EVENT_STREAM) => Some(Self::Changes(screen)),
            Method::POST => Some(Self::Button(screen)),
            _ => reads.then_some(Self::Page(screen)),
        }
    }
}

fn accepts(headers: &HeaderMap, kind: &str) -> bool {
    headers.get(header::ACCEPT).and_then(|kinds| kinds.to_str().ok()).is_some_and(|kinds| kinds.contains(kind))
}

/// Pages of other origins were refused before it comes here.
pub(super) async fn answer(port: &Port, asked: DashboardRequest, request: Request) -> Response {
    let screen = match asked {
        DashboardRequest::Asset(kind, text) => {
            return with_headers(([(header::CONTENT_TYPE, kind)], text).into_response());
        }
        DashboardRequest::Page(screen) | DashboardRequest::Changes(screen) | DashboardRequest::Button(screen) => screen,
        DashboardRequest::MailBody => Screen::Mail,
    };
    let (head, body) = request.into_parts();
    // Without a login, the pages would take the task for the cluster's owner.
    if head.extensions.get::<CallingTask>().is_some() && !port.gate.wants_signatures(&port.core) {
        let refusal = Refusal { status: 403, why: "Tasks can't use the dashboard.".to_owned() };
        return with_headers(shown(port, &Page::refused(&Address::of(screen), &refusal, false), false));
    }
    let visitor = match login::visitor(port, &head).await {
        Ok(visitor) => visitor,
        Err(error) => return undecided(port, &Address::of(screen), &error),
    };
    let refusal = match (visitor, Address::parse(screen, head.uri.query().unwrap_or_default())) {
        (Some(caller), Ok(address)) => {
            return with_headers(of_page(port, asked, address, caller, Request::from_parts(head, body)).await);
        }
        (Some(_), Err(refusal)) => shown(port, &Page::refused(&Address::of(screen), &refusal, false), false),
        (None, address) => login::invitation(port, &head, &address.unwrap_or_else(|_| Address::of(screen))),
    };
    with_headers(refusal)
}

/// The page of a controller that can't check a login now.
fn undecided(port: &Port, address: &Address, error: &ApiError) -> Response {
    with_headers(shown(port, &Page::refused(address, &refusal(error), false), false))
}

fn with_headers(mut response: Response) -> Response {
    for (name, value) in HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

async fn of_page(port: &Port, asked: DashboardRequest, address: Address, caller: Caller, request: Request) -> Response {
    match asked {
        DashboardRequest::Changes(_) => {
            let ended = login::ended(port.clone(), request.into_parts().0);
            let response = port.streams.open(Viewer::new(Arc::clone(&port.core), address, caller.rights));
            response.map(|body| Body::from_stream(body.into_data_stream().take_until(ended)))
        }
        DashboardRequest::Button(_) => match press(port, &address, caller, request).await {
            Ok(response) => response,
            Err(refusal) => shown(port, &Page::refused(&address, &refusal, true), false),
        },
        DashboardRequest::MailBody => {
            match viewer::seen(&port.core, &port.core.scope, &caller.rights, None, |sight| held_mail(sight, &address)) {
                Ok(message) => (MAIL_HEADERS, port.core.held.answer(message.inert_html().into_bytes())).into_response(),
                Err(refusal) => shown(port, &Page::refused(&address, &refusal, false), false),
            }
        }
        _ => shown(port, &Viewer::new(Arc::clone(&port.core), address, caller.rights).look().await.page, true),
    }
}

fn shown(port: &Port, page: &Page, is_live: bool) -> Response {
    let status = StatusCode::from_u16(page.status).unwrap_or_default();
    (status, [(header::CONTENT_TYPE, HTML)], port.core.held.answer(page.document(is_live).into_bytes())).into_response()
}

/// Carries out a form. When that has succeeded, this controller has the write, and so has the next page.
async fn press(port: &Port, address: &Address, caller: Caller, request: Request) -> Result<Response, Refusal> {
    let (core, (head, body)) = (&port.core, request.into_parts());
    let mut share = core.held.share();
    let form = body_of(body, &mut share).await;
    let form = form.map_err(|_| Refusal { status: 400, why: "The form is too large, or was cut off.".to_owned() })?;
    // The guard has compared it with the host. A browser that hides it could have been sent here by anybody.
    if !head.headers.contains_key(header::ORIGIN) {
        return Err(Refusal {
            status: 403,
            why: "A form must say which page sent it, by an Origin header.".to_owned(),
        });
    }
    let scope = viewer::scope_of(core, address);
    let operation = match viewer::seen(core, &scope, &caller.rights, None, |sight| {
        action::write(sight, address, &form)
    })? {
        Write::UpdateService(request) => Operation::UpdateService(request),
        Write::StopServiceDeployment(request) => Operation::StopServiceDeployment(request),
        Write::StopTask(request) => Operation::StopTask(request),
        Write::Rehearse(arguments) => {
            let headers =
                [(header::CONTENT_TYPE, HTML), (header::CONTENT_SECURITY_POLICY, rehearsal::CONTENT_SECURITY_POLICY)];
            return Ok((headers, core.held.answer(rehearsal::report(core, &arguments).await?)).into_response());
        }
    };
    let mut caller = caller.within(scope);
    core.authorize_request(&mut caller, &operation).map_err(|error| Refusal { status: 403, why: error.message })?;
    core.write(operation, &caller).await.map_err(|error| refusal(&error))?;
    Ok((StatusCode::SEE_OTHER, [(header::LOCATION, address.href())]).into_response())
}

fn refusal(error: &ApiError) -> Refusal {
    let is_ours = matches!(error, ApiError::Unavailable(_) | ApiError::Overloaded(_) | ApiError::Unknown(_));
    Refusal { status: if is_ours { 503 } else { 400 }, why: error.to_string() }
}
