//! One attempt to sign in: the redirect to the provider, and the user's return with a code.

use std::fmt::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use drydock_proto::edge::open_session_request::Grant;
use drydock_proto::edge::{AuthorizationCode, OpenSessionRequest, SignInAttempt};
use http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, LOCATION, SET_COOKIE};
use http::uri::Authority;
use http::{HeaderValue, Response, StatusCode};

use super::{Entropy, Gate, Provider};
use crate::distribution::LocalName;
use crate::rule::escaped;
use crate::{Millis, Request, cookie, html};

/// The path to which providers send users back.
pub const CALLBACK_PATH: &str = "/oauth2/idpresponse";
/// Ties an attempt to the browser that has started it, so that nobody can sign another person in.
const NONCE_COOKIE: &str = "AWSALBAuthNonce";
/// The time in which a user must return, as on AWS.
const ATTEMPT_S: u64 = 15 * 60;
const STATE: &str = "state";

/// The scheme and the authority by which the browser reaches the load balancer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Site(String);

impl Site {
    /// `None` if the request names no valid host.
    #[must_use]
    pub fn of(request: &Request<'_>, local: Option<&LocalName>) -> Option<Self> {
        let of_header = || Authority::try_from(request.headers.get(HOST)?.as_bytes()).ok();
        let authority = request
            .uri
            .authority()
            .cloned()
            .or_else(of_header)
            .filter(|authority| !authority.as_str().contains('@'))?;
        Some(Self(match local.filter(|local| local.name == authority.as_str()) {
            Some(local) => local.base.clone(),
            None => format!("https://{}", authority.as_str().trim_end_matches(":443")),
        }))
    }

    /// A client without TLS would never send a secure cookie back.
    pub(super) fn cookie(&self, name: &str, value: &str, seconds: u64) -> Option<HeaderValue> {
        let secure = if self.0.starts_with("https:") { "; Secure; SameSite=None" } else { "" };
        HeaderValue::try_from(format!("{name}={value}; Max-Age={seconds}; Path=/; HttpOnly{secure}")).ok()
    }

    fn callback_url(&self) -> String {
        format!("{}{CALLBACK_PATH}", self.0)
    }

    /// Sends a user who has signed in back to the target of the first request.
    #[must_use]
    pub fn welcome(&self, target: &str, cookies: Vec<HeaderValue>) -> Option<Response<Bytes>> {
        redirect(&format!("{}{target}", self.0), cookies)
    }
}

fn redirect(location: &str, cookies: Vec<HeaderValue>) -> Option<Response<Bytes>> {
    let response = Response::builder()
        .status(StatusCode::FOUND)
        .header(LOCATION, location.as_bytes())
        .header(CACHE_CONTROL, "no-store");
    cookies.into_iter().fold(response, |response, cookie| response.header(SET_COOKIE, cookie)).body(Bytes::new()).ok()
}

fn nonces<'a>(request: &Request<'a>) -> impl Iterator<Item = Vec<u8>> + 'a {
    cookie::find(request.headers, NONCE_COOKIE).filter_map(|value| URL_SAFE_NO_PAD.decode(value).ok())
}

impl Gate {
    /// The redirect to the provider or to the local page. `None` if the provider's endpoint isn't a valid location.
    #[must_use]
    pub fn challenge(
        &self,
        request: &Request<'_>,
        site: &Site,
        now: Millis,
        entropy: &Entropy,
    ) -> Option<Response<Bytes>> {
        // Several requests of one page start attempts at once, and the user completes only one of them.
        let nonce = nonces(request)
            .find(|nonce| nonce.len() == entropy.browser.len())
            .unwrap_or_else(|| entropy.browser.to_vec());
        let cookie = site.cookie(NONCE_COOKIE, &URL_SAFE_NO_PAD.encode(&nonce), ATTEMPT_S)?;
        let (path, query) = request.path_and_query();
        let query = query.map(|query| format!("?{}", escaped(query))).unwrap_or_default();
        let target = format!("/{}{query}", escaped(path.strip_prefix(b"/").unwrap_or(path)));
        let attempt = SignInAttempt { rule_arn: self.rule_arn.clone(), target, nonce, started_at: now / 1_000 };
        let state = self.cipher.seal(STATE, &attempt, entropy)?;
        let location = match &self.provider {
            Provider::Local(_) => format!("{}?{STATE}={state}", site.callback_url()),
            Provider::Oidc(endpoint, parameters) => {
                let mut parameters = parameters.clone();
                parameters.extend([("redirect_uri".to_owned(), site.callback_url()), (STATE.to_owned(), state)]);
                let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(parameters).finish();
                format!("{endpoint}{}{query}", if endpoint.contains('?') { '&' } else { '?' })
            }
        };
        redirect(&location, vec![cookie])
    }
}

/// What a request for [`CALLBACK_PATH`] leads to.
#[derive(Debug)]
pub enum Callback<'a> {
    /// A controller is asked for a session.
    Grant {
        /// The gate at which the attempt has started.
        gate: &'a Gate,
        /// The request for the controller.
        request: OpenSessionRequest,
        /// The path and the query that the user has asked for.
        target: String,
    },
    /// The local page lets the user choose a name.
    Page(Response<Bytes>),
    /// The attempt is forged, too old or another browser's, or the provider has sent no code. The response is 401.
    Refused,
}

/// Reads a user's return. All gates are of one listener, so they have the same key.
pub(crate) fn callback<'a>(
    gates: &[&'a Gate],
    request: &Request<'_>,
    site: &Site,
    now: Millis,
) -> Option<Callback<'a>> {
    let query = request.path_and_query().1?;
    let parameter = |wanted: &str| {
        form_urlencoded::parse(query).find(|(name, _)| name == wanted).map(|(_, value)| value.into_owned())
    };
    let state = parameter(STATE)?;
    let attempt: SignInAttempt = gates.first()?.cipher.open(STATE, state.as_bytes())?;
    let gate = gates.iter().find(|gate| gate.rule_arn == attempt.rule_arn)?;
    if now / 1_000 >= attempt.started_at.saturating_add(ATTEMPT_S)
        || !nonces(request).any(|nonce| nonce == attempt.nonce)
    {
        return None;
    }
    let grant = match (&gate.provider, parameter("code")) {
        (Provider::Local(users), None) => return local_page(users, &state).map(Callback::Page),
        (Provider::Local(_), Some(name)) => Grant::LocalUser(name),
        (Provider::Oidc(..), code) => Grant::Code(AuthorizationCode { code: code?, redirect_uri: site.callback_url() }),
    };
    let request = OpenSessionRequest { rule_arn: attempt.rule_arn, grant: Some(grant) };
    Some(Callback::Grant { gate, request, target: attempt.target })
}

/// The page has the callback's path, because a distribution in front of the load balancer already leads there.
fn local_page(users: &[String], state: &str) -> Option<Response<Bytes>> {
    let mut page = String::from(
        "<!DOCTYPE html>\n<html lang=\"en\">\n<title>Sign in</title>\n\
         <style>body { font: 1.1rem/1.6 system-ui, sans-serif; margin: 4rem auto; max-width: 28rem }</style>\n\
         <h1>Sign in</h1>\n<p>This page replaces the identity provider. Choose a user from drydock.yaml.</p>\n<ul>\n",
    );
    for user in users {
        let query =
            form_urlencoded::Serializer::new(String::new()).extend_pairs([(STATE, state), ("code", user)]).finish();
        writeln!(page, "<li><a href=\"{CALLBACK_PATH}?{}\">{}</a></li>", html::escaped(&query), html::escaped(user))
            .ok()?;
    }
    page.push_str("</ul>\n</html>\n");
    Response::builder()
        .header(CONTENT_TYPE, "text/html; charset=utf-8")
        .header(CACHE_CONTROL, "no-store")
        .header(CONTENT_SECURITY_POLICY, "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
        .body(page.into())
        .ok()
}
