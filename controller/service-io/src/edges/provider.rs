//! Talks to an OpenID Connect provider: `oauth2` redeems a code or a refresh token, and the provider then names the user.
//!
//! The ID token comes straight from the token endpoint, so its claims are checked but its signature isn't, as OpenID Connect Core
//! allows (3.1.3.7). A load balancer's action has no address for the provider's keys.

use std::borrow::Cow;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use drydock_proto::edge::AuthorizationCode;
use drydock_proto::elasticloadbalancingv2::AuthenticateOidcActionConfig as Config;
use futures_util::future::BoxFuture;
use http::Method;
use oauth2::basic::{
    BasicErrorResponse, BasicRevocationErrorResponse, BasicTokenIntrospectionResponse, BasicTokenType,
};
use oauth2::{
    AsyncHttpClient, AuthType, ClientId, ClientSecret, ExtraTokenFields, HttpRequest, HttpResponse, RedirectUrl,
    RefreshToken, RequestTokenError, StandardRevocableToken, StandardTokenResponse, TokenResponse as _, TokenUrl,
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tonic::Status;

use crate::Host;
use crate::http::{Purpose, send};

/// Bytes of a provider's response, and the time for it. Beyond either, signing in fails.
const RESPONSE_BYTES_MAX: usize = 64 * 1_024;
const RESPONSE_WAIT_MAX: Duration = Duration::from_secs(5);
/// The provider's clock may be this many seconds behind.
const CLOCK_SKEW_S: u64 = 60;

/// What a provider is given for its tokens.
pub(super) enum Proof {
    Code(AuthorizationCode),
    RefreshToken(String),
}

/// A user, as the provider describes them.
pub(super) struct Identity {
    pub(super) claims: Map<String, Value>,
    pub(super) access_token: String,
    /// The refresh token, with the lifetime of the access token.
    pub(super) refresh: Option<(String, Duration)>,
}

#[derive(Debug, Serialize, Deserialize)]
struct WithIdToken {
    id_token: Option<String>,
}

impl ExtraTokenFields for WithIdToken {}

type Tokens = StandardTokenResponse<WithIdToken, BasicTokenType>;
type Client = oauth2::Client<
    BasicErrorResponse,
    Tokens,
    BasicTokenIntrospectionResponse,
    StandardRevocableToken,
    BasicRevocationErrorResponse,
>;

#[derive(Deserialize)]
struct IdClaims {
    iss: String,
    sub: String,
    aud: Value,
    exp: u64,
}

/// The controller's own HTTP client, which obeys the projects' holds and follows no redirect.
struct Transport(Arc<dyn Host>);

impl AsyncHttpClient<'_> for Transport {
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<HttpResponse>>;

    fn call(&self, request: HttpRequest) -> Self::Future {
        let host = Arc::clone(&self.0);
        Box::pin(async move {
            let exchange = tokio::time::timeout(RESPONSE_WAIT_MAX, exchange(&*host, request)).await;
            exchange.unwrap_or_else(|_| Err("didn't respond in time".to_owned())).map_err(io::Error::other)
        })
    }
}

async fn exchange(host: &dyn Host, request: HttpRequest) -> Result<HttpResponse, String> {
    let (head, body) = request.into_parts();
    let mut headers: Vec<(&str, &str)> =
        head.headers.iter().filter_map(|(name, value)| Some((name.as_str(), value.to_str().ok()?))).collect();
    headers.push(("user-agent", "drydock"));
    let body = String::from_utf8_lossy(&body).into_owned();
    let (response, _connection) =
        send(Purpose::Delivery(host), head.method, &head.uri.to_string(), &headers, body).await?;
    let (head, body) = response.into_parts();
    let body = to_bytes(Body::new(body), RESPONSE_BYTES_MAX).await.map_err(|error| format!("broke off: {error}"))?;
    Ok(HttpResponse::from_parts(head, body.into()))
}

/// The status is UNAUTHENTICATED if the provider has refused, and UNAVAILABLE if it couldn't be asked.
pub(super) async fn identify(
    host: &dyn Host,
    config: &Config,
    secret: String,
    proof: Proof,
) -> Result<Identity, Status> {
    let transport = Transport(host.shared());
    let old_token = if let Proof::RefreshToken(token) = &proof { Some(token.clone()) } else { None };
    let tokens = redeem(&transport, config, secret, proof).await?;
    let subject = match &tokens.extra_fields().id_token {
        Some(token) => {
            Some(subject_of(token, config, host.clock().wall_ms() / 1_000).map_err(Status::unauthenticated)?)
        }
        None if old_token.is_some() => None,
        None => {
            return Err(Status::unauthenticated("The token endpoint has sent no ID token. Is `openid` in the scope?"));
        }
    };
    let access_token = tokens.access_token().secret().clone();
    let claims = user_info(&transport, config, &access_token).await?;
    let named = claims.get("sub").and_then(Value::as_str);
    if named.is_none() || subject.is_some_and(|subject| Some(subject.as_str()) != named) {
        return Err(Status::unauthenticated("The user info endpoint doesn't name the ID token's subject."));
    }
    let refresh_token = tokens.refresh_token().map(|token| token.secret().clone()).or(old_token);
    Ok(Identity { claims, access_token, refresh: refresh_token.zip(tokens.expires_in()) })
}

async fn redeem(transport: &Transport, config: &Config, secret: String, proof: Proof) -> Result<Tokens, Status> {
    let invalid = |error| Status::unavailable(format!("An address of the action isn't valid: {error}."));
    let client = Client::new(ClientId::new(config.client_id().to_owned()))
        .set_client_secret(ClientSecret::new(secret))
        .set_auth_type(AuthType::RequestBody)
        .set_token_uri(TokenUrl::new(config.token_endpoint().to_owned()).map_err(invalid)?);
    let tokens = match proof {
        Proof::Code(AuthorizationCode { code, redirect_uri }) => {
            let redirect_uri = Cow::Owned(RedirectUrl::new(redirect_uri).map_err(invalid)?);
            let request = client.exchange_code(oauth2::AuthorizationCode::new(code)).set_redirect_uri(redirect_uri);
            request.request_async(transport).await
        }
        Proof::RefreshToken(token) => {
            client.exchange_refresh_token(&RefreshToken::new(token)).request_async(transport).await
        }
    };
    // The provider's own description is left out, because viewers see these sentences.
    tokens.map_err(|error| match error {
        RequestTokenError::ServerResponse(refusal) => {
            Status::unauthenticated(format!("The token endpoint has refused with {:.64}.", refusal.error().to_string()))
        }
        RequestTokenError::Request(problem) => Status::unavailable(format!("The token endpoint {problem}.")),
        _ => Status::unavailable("The token endpoint's response isn't one of OAuth 2.0."),
    })
}

/// The subject of an ID token that this provider has issued for this client.
fn subject_of(token: &str, config: &Config, now_s: u64) -> Result<String, &'static str> {
    let payload = token.split('.').nth(1).and_then(|part| URL_SAFE_NO_PAD.decode(part.trim_end_matches('=')).ok());
    let claims: IdClaims =
        payload.and_then(|json| serde_json::from_slice(&json).ok()).ok_or("The ID token is malformed.")?;
    let audiences = claims.aud.as_array().map_or(std::slice::from_ref(&claims.aud), Vec::as_slice);
    if claims.iss != config.issuer() {
        Err("The ID token's issuer isn't the action's Issuer.")
    } else if audiences.iter().all(|audience| audience != config.client_id()) {
        Err("The ID token is for another client.")
    } else if claims.exp.saturating_add(CLOCK_SKEW_S) <= now_s {
        Err("The ID token has expired.")
    } else {
        Ok(claims.sub)
    }
}

async fn user_info(transport: &Transport, config: &Config, access_token: &str) -> Result<Map<String, Value>, Status> {
    let failure = |problem: String| Status::unavailable(format!("The user info endpoint {problem}."));
    let request = http::Request::builder()
        .method(Method::GET)
        .uri(config.user_info_endpoint())
        .header("authorization", format!("Bearer {access_token}"))
        .header("accept", "application/json");
    let request = request.body(Vec::new()).map_err(|error| failure(format!("can't be asked: {error}")))?;
    let response = transport.call(request).await.map_err(|problem| failure(problem.to_string()))?;
    if response.status().is_client_error() {
        return Err(Status::unauthenticated(format!("The user info endpoint has refused with {}.", response.status())));
    }
    let claims = serde_json::from_slice(response.body()).ok().filter(|_| response.status().is_success());
    claims.ok_or_else(|| failure(format!("has responded with {}, and without a JSON object", response.status())))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_id_token_counts_only_from_the_issuer_for_the_client_and_in_time() {
        let config =
            Config { issuer: Some("https://id.test".into()), client_id: Some("web".into()), ..Config::default() };
        let subject = |field: &str, value: Value| {
            let mut claims = json!({ "iss": "https://id.test", "aud": "web", "sub": "ada", "exp": 1_000 });
            claims[field] = value;
            subject_of(&format!("e30.{}.c2ln", URL_SAFE_NO_PAD.encode(claims.to_string())), &config, 1_000).ok()
        };
        assert_eq!(subject("aud", json!(["other", "web"])).as_deref(), Some("ada"));
        assert_eq!(subject("exp", json!(941)).as_deref(), Some("ada"));
        for (field, value) in
            [("iss", json!("https://id.test/")), ("aud", json!("other")), ("exp", json!(940)), ("sub", json!(null))]
        {
            assert_eq!(subject(field, value), None, "{field}");
        }
        assert!(subject_of("garbage", &config, 0).is_err());
    }
}
