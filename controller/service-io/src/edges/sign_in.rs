//! Opens the sessions of load balancers' users, and signs their claims. All keys follow from the seed of the cluster's authority. An edge
//! gets only the key of its cookies, and names only a rule, so it learns neither a client secret nor the key that targets trust.

use base64::Engine as _;
use base64::engine::general_purpose::{URL_SAFE, URL_SAFE_NO_PAD};
use drydock_access::outside::Policies;
use drydock_elb::{client_secrets, issuing};
use drydock_kit::State;
use drydock_model::ids;
use drydock_proto::edge::open_session_request::Grant;
use drydock_proto::edge::{OpenSessionRequest, SignIn, Table, UserSession};
use drydock_proto::elasticloadbalancingv2::{Action, Rule};
use drydock_state::balancing::arns::load_balancer_of;
use drydock_tls::authority::{Authority, Unmade};
use http::Uri;
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use tonic::Status;

use super::provider::{self, Identity, Proof};
use super::tables::Mode;
use crate::elb::authority;
use crate::host::errors::ApiError;
use crate::{Hooks, Host, Link, LinkResponse};

/// Bytes of the claims and the access token together, as on AWS. With more, signing in fails.
const CLAIMS_BYTES_MAX: usize = 11 * 1_024;
/// The signed claims outlast their session by this many seconds, so that they don't expire on the way to a target.
const CLAIMS_GRACE_S: u64 = 120;

/// The fields that both kinds of authenticating actions have.
struct Client {
    issuer: String,
    id: String,
    scope: String,
    session_s: u64,
    is_cognito: bool,
}

impl Client {
    fn of(action: &Action) -> Option<Self> {
        if let Some(config) = &action.authenticate_oidc_config {
            return Some(Self {
                issuer: config.issuer().to_owned(),
                id: config.client_id().to_owned(),
                scope: config.scope().to_owned(),
                session_s: config.session_timeout().unsigned_abs(),
                is_cognito: false,
            });
        }
        let config = action.authenticate_cognito_config.as_ref()?;
        let (region, pool) = (config.user_pool_arn().split(':').nth(3), config.user_pool_arn().rsplit('/').next());
        Some(Self {
            issuer: format!(
                "https://cognito-idp.{}.amazonaws.com/{}",
                region.unwrap_or_default(),
                pool.unwrap_or_default()
            ),
            id: config.user_pool_client_id().to_owned(),
            scope: config.scope().to_owned(),
            session_s: config.session_timeout().unsigned_abs(),
            is_cognito: true,
        })
    }
}

/// Gives each listener with authenticating rules its key, and says how its users can sign in.
pub(super) fn complete(host: &dyn Host, state: &State, table: &mut Table) {
    let signs_in = |rule: &Rule| rule.actions.iter().any(|action| Client::of(action).is_some());
    let listeners = table.load_balancers.iter_mut().flat_map(|balancer| &mut balancer.listeners);
    let mut listeners = listeners.filter(|listener| listener.extended_rules.iter().any(signs_in)).peekable();
    // A listener without the authority has no certificate either, and the table is sent again for that reason.
    let Some(Ok(authority)) = listeners.peek().map(|_| authority(host.vault(), state)) else { return };
    let local_users: Vec<String> = local_users(host, state).into_iter().map(|(name, _)| name).collect();
    for listener in listeners {
        let owner = listener.listener.as_ref().map_or("", |listener| listener.load_balancer_arn());
        let Some((scope, key)) = issuing::scope_of(owner).zip(authority.secret(&format!("sessions {owner}")).ok())
        else {
            continue;
        };
        let has_secret = |rule: &&Rule| {
            let mut clients = rule.actions.iter().filter_map(|action| action.authenticate_oidc_config.as_ref());
            clients.any(|client| client_secrets::is_stored(state, &scope, rule.rule_arn(), client))
        };
        let rule_arns =
            listener.extended_rules.iter().filter(has_secret).map(|rule| rule.rule_arn().to_owned()).collect();
        listener.sign_in = Some(SignIn { cookie_key: key.into(), rule_arns, local_users: local_users.clone() });
    }
}

/// The names and the claims of the projects' users. A closed cluster has none, even if a project has stored them before it was closed.
fn local_users(host: &dyn Host, state: &State) -> Vec<(String, String)> {
    let policies = Policies::of(state);
    if Mode::of(host.is_closed(), &policies) != Mode::Development {
        return Vec::new();
    }
    policies.local_users().into_iter().map(|(name, claims)| (name.to_owned(), claims.to_owned())).collect()
}

/// Carries out an edge's OpenSession.
pub async fn open_session(host: &dyn Host, request: OpenSessionRequest) -> Result<UserSession, Status> {
    let version = host.view().now();
    let (state, arn) = (&version.state, &request.rule_arn);
    let found = issuing::scope_of(arn).and_then(|scope| {
        let actions = state.document::<Rule>(&scope, arn)?.actions;
        actions
            .into_iter()
            .find_map(|action| Some((scope.clone(), Client::of(&action)?, action.authenticate_oidc_config)))
    });
    let (scope, client, config) = found.ok_or_else(|| Status::permission_denied("The rule authenticates nobody."))?;
    let authority = authority(host.vault(), state).map_err(|error| Status::unavailable(error.message))?;
    let signer =
        Signer { authority, client, balancer_arn: load_balancer_of(arn), now_s: host.clock().wall_ms() / 1_000 };
    let proof = match request.grant.ok_or_else(|| Status::invalid_argument("The request has no grant."))? {
        Grant::Code(code) => Proof::Code(code),
        Grant::RefreshToken(token) => Proof::RefreshToken(token),
        Grant::LocalUser(name) => {
            let user = local_users(host, state).into_iter().find(|(known, _)| *known == name);
            let (_, claims) = user.ok_or_else(|| Status::permission_denied("There is no such local user."))?;
            return Ok(UserSession { is_local: true, ..signer.session(signer.local_identity(&name, &claims)?)? });
        }
    };
    let config = config.ok_or_else(|| Status::permission_denied("Drydock has no user pools."))?;
    let secret = client_secrets::open(host.vault(), state, &scope, arn, &config);
    let secret = secret.map_err(|error| Status::failed_precondition(error.message))?;
    signer.session(Box::pin(provider::identify(host, &config, secret, proof)).await?)
}

struct Signer {
    authority: Authority,
    client: Client,
    balancer_arn: String,
    now_s: u64,
}

fn unsigned(error: &Unmade) -> Status {
    Status::internal(error.to_string())
}

/// A UUID that is always the same for a text.
fn uuid_of(text: &str) -> String {
    let digest: [u8; 32] = Sha256::digest(text).into();
    ids::uuid(digest.iter().fold(0, |bits: u128, byte| bits << 8 | u128::from(*byte)), 0)
}

impl Signer {
    fn session(&self, identity: Identity) -> Result<UserSession, Status> {
        let Identity { mut claims, access_token, refresh } = identity;
        let (refresh_token, lifetime) = refresh.unzip();
        let valid_s = lifetime.map_or(u64::MAX, |lifetime| lifetime.as_secs()).min(self.client.session_s);
        let valid_until = self.now_s + valid_s;
        let (expiry, issuer) = (valid_until + CLAIMS_GRACE_S, &self.client.issuer);
        let subject = claims.get("sub").and_then(Value::as_str).unwrap_or_default().to_owned();
        claims.extend([("exp".to_owned(), expiry.into()), ("iss".to_owned(), issuer.as_str().into())]);
        let claims = Value::Object(claims).to_string();
        if claims.len() + access_token.len() > CLAIMS_BYTES_MAX {
            return Err(Status::out_of_range("The user's claims and the access token have more than 11 KB."));
        }
        let header = json!({
            "typ": "JWT", "alg": "ES256", "kid": uuid_of(&self.authority.id()), "iss": issuer, "client": self.client.id,
            "signer": self.balancer_arn, "exp": expiry,
        });
        let header = header.to_string();
        // Unlike other tokens, a load balancer's keeps the padding of its parts.
        let signed_text = format!("{}.{}", URL_SAFE.encode(&header), URL_SAFE.encode(&claims));
        Ok(UserSession {
            subject,
            access_token,
            refresh_token: refresh_token.unwrap_or_default(),
            signature: self.authority.sign_token(signed_text.as_bytes()).map_err(|error| unsigned(&error))?,
            token_header: header.into(),
            claims: claims.into(),
            signed_in_at: self.now_s,
            valid_until,
            is_local: false,
        })
    }

    /// Applications read groups and scopes from Cognito's access token, so the local one is a token with the same claims.
    fn local_identity(&self, name: &str, claims: &str) -> Result<Identity, Status> {
        let mut claims: Map<String, Value> =
            serde_json::from_str(claims).map_err(|_| Status::internal("The user's claims aren't a JSON object."))?;
        claims.entry("sub").or_insert_with(|| uuid_of(name).into());
        claims.entry(if self.client.is_cognito { "username" } else { "preferred_username" }).or_insert(name.into());
        let mut of_token = json!({
            "iss": self.client.issuer, "client_id": self.client.id, "token_use": "access", "scope": self.client.scope,
            "iat": self.now_s, "exp": self.now_s + self.client.session_s + CLAIMS_GRACE_S,
        });
        claims.iter().for_each(|(name, value)| of_token[name] = value.clone());
        let header = json!({ "typ": "JWT", "alg": "ES256", "kid": uuid_of(&self.authority.id()) });
        let text = [header, of_token].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature =
            URL_SAFE_NO_PAD.encode(self.authority.sign_token(text.as_bytes()).map_err(|error| unsigned(&error))?);
        Ok(Identity { claims, access_token: format!("{text}.{signature}"), refresh: None })
    }
}

/// Publishes the key with which targets verify `x-amzn-oidc-data`.
pub(crate) struct PublicKeys;

#[tonic::async_trait]
impl Hooks for PublicKeys {
    fn packages(&self) -> &'static [&'static str] {
        &["public-keys"]
    }

    fn link(&self) -> Option<Link> {
        let route = "/_drydock/public-keys/{id}".to_owned();
        Some(Link { package: "public-keys", method: axum::routing::MethodFilter::GET, route, body_bytes_max: 0 })
    }

    async fn follow_link(&self, host: &dyn Host, uri: &Uri, _: &[u8]) -> Result<Option<LinkResponse>, ApiError> {
        let authority = authority(host.vault(), &host.view().now().state).ok();
        let authority = authority.filter(|authority| uri.path().rsplit('/').next() == Some(&uuid_of(&authority.id())));
        let key = authority.and_then(|authority| authority.token_key().ok());
        let missing =
            || drydock_kit::refused(drydock_kit::Origin::Aws, "NoSuchKey", "No load balancer signs with this key.");
        Ok(Some(LinkResponse::File(key.ok_or_else(missing)?.into())))
    }
}
