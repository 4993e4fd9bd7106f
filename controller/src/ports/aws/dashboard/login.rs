//! The login to the dashboard: a form that exchanges a user's access key for a cookie.

use axum::body::Body;
use axum::extract::State;
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use drydock_aws_http::bodies::body_of;
use drydock_aws_http::connections::{is_encrypted, is_private};
use drydock_aws_http::parameter;
use drydock_dashboard::{Address, Page, Refusal, Screen};
use drydock_kit::authorization::Permission;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;

use super::super::{Port, logins};
use super::{shown, undecided, with_headers};
use crate::limits::{ACCESS_CHECK_EVERY, DASHBOARD_LOGIN_MS};

const PURPOSE: &str = "dashboard";
const COOKIE: &str = "drydock-login=";

/// The user who has logged in, or the root user if the port is open.
pub(super) async fn visitor(port: &Port, head: &Parts) -> Result<Option<Caller>, ApiError> {
    Ok(port.core.authenticate(|| identify(port, head).ok_or(())).await?.ok())
}

fn identify(port: &Port, head: &Parts) -> Option<Caller> {
    let mut cookies = drydock_aws_http::header(&head.headers, "cookie").unwrap_or_default().split(';');
    let caller = match port.gate.wants_signatures(&port.core) {
        true => cookies.find_map(|cookie| logins::holder(port, PURPOSE, cookie.trim().strip_prefix(COOKIE)?))?,
        false => Caller::root(port.core.scope.clone()),
    };
    Some(caller.at(head.extensions.get().copied()))
}

/// Completes when the visitor of an open page has lost access.
pub(super) async fn ended(port: Port, head: Parts) {
    while matches!(visitor(&port, &head).await, Ok(Some(_))) {
        tokio::time::sleep(ACCESS_CHECK_EVERY).await;
    }
}

/// The response to a visitor who hasn't logged in.
pub(super) fn invitation(port: &Port, head: &Parts, address: &Address) -> Response {
    if port.core.trust().is_err() {
        let why = "This port takes signed requests only (--require-signature), and a browser can't sign. To log in instead, run \
                   `drydock trust enable` and `drydock user create`.";
        return shown(port, &Page::refused(address, &Refusal { status: 403, why: why.to_owned() }, false), false);
    }
    if is_private(head) {
        return shown(port, &Page::login(address, false), false);
    }
    let location =
        format!("https://{}{}", drydock_aws_http::header(&head.headers, "host").unwrap_or_default(), address.href());
    (StatusCode::SEE_OTHER, [(header::LOCATION, location)]).into_response()
}

/// Takes the form.
pub(in super::super) async fn log_in(State(port): State<Port>, head: Parts, body: Body) -> Response {
    let core = &port.core;
    let form = body_of(body, &mut core.held.share()).await.unwrap_or_default();
    let form = String::from_utf8_lossy(&form).replace('+', " ");
    let [id, secret, next] =
        ["id", "secret", "next"].map(|name| parameter(&form, name).unwrap_or_default().trim().to_owned());
    // Only a page of the dashboard can follow.
    let (path, query) = next.split_once('?').unwrap_or((&next, ""));
    let address = Screen::at(path)
        .and_then(|screen| Address::parse(screen, query).ok())
        .unwrap_or_else(|| Address::of(Screen::Now));
    let (client, permission) = (head.extensions.get().copied(), Permission::on("signin:ConsoleLogin", "*"));
    let pass = logins::pass(PURPOSE, &id, &secret, core.clock.wall_ms() + DASHBOARD_LOGIN_MS);
    let user = match core.authenticate(|| core.log_in(&id, &secret).ok_or(())).await {
        Ok(user) => user.ok(),
        Err(error) => return undecided(&port, &address, &error),
    };
    let Some((user, pass)) = user.filter(|_| is_private(&head)).zip(pass) else {
        core.refuse(&Caller::named(core.scope.clone(), "anonymous".to_owned()).at(client), &permission, "");
        return with_headers(shown(&port, &Page::login(&address, true), false));
    };
    let mut caller = Caller::of_user(core.scope.clone(), user).at(client);
    caller.origin.action = permission.action;
    core.record(&caller, None);
    let cookie = format!(
        "{COOKIE}{pass}; Path=/; HttpOnly; SameSite=Strict{}",
        if is_encrypted(&head) { "; Secure" } else { "" }
    );
    with_headers(
        (StatusCode::SEE_OTHER, [(header::LOCATION, address.href()), (header::SET_COOKIE, cookie)]).into_response(),
    )
}
