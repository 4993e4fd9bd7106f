//! Signing in at a load balancer. A [`Gate`] stands before a rule's last action, and lets a request pass with the user's identity, or
//! sends it to the identity provider. Edges store nothing: the session and the attempt to sign in travel encrypted with the browser.

mod attempt;
mod cipher;
mod session;

use std::collections::BTreeMap;

use drydock_proto::edge::{SignIn, UserSession};
use drydock_proto::elasticloadbalancingv2::{
    Action, AuthenticateCognitoActionConditionalBehaviorEnum as CognitoBehavior,
    AuthenticateOidcActionConditionalBehaviorEnum as OidcBehavior, Rule,
};

pub(crate) use self::attempt::callback;
pub use self::attempt::{CALLBACK_PATH, Callback, Site};
use self::cipher::Cipher;
pub use self::cipher::Entropy;
pub use self::session::identify;
use crate::{Millis, Request};

/// The authenticating action of one rule.
#[derive(Debug)]
pub struct Gate {
    /// The rule's ARN.
    pub rule_arn: String,
    provider: Provider,
    /// The issuer and the client. A session is valid only at gates that have the same, and the same cookie.
    audience: String,
    cookie_name: String,
    session_s: u64,
    strangers: Strangers,
    cipher: Cipher,
}

#[derive(Debug)]
enum Provider {
    /// The authorization endpoint, and the parameters that don't depend on the request.
    Oidc(String, BTreeMap<String, String>),
    /// The names of the users from drydock.yaml.
    Local(Vec<String>),
}

/// The action's OnUnauthenticatedRequest.
#[derive(Debug, Clone, Copy)]
enum Strangers {
    SignIn,
    Allowed,
    Denied,
}

/// What a gate does with a request.
#[derive(Debug, PartialEq)]
pub enum Admission {
    /// The request passes, with the user's session if there is one.
    Pass(Option<UserSession>),
    /// The session goes on only if the provider renews its access token.
    Refresh(UserSession),
    /// The user is sent to sign in.
    Challenge,
    /// The response is 401.
    Deny,
}

/// Whether a gate carries out the action.
pub(crate) fn signs_in(action: &Action) -> bool {
    action.authenticate_oidc_config.is_some() || action.authenticate_cognito_config.is_some()
}

impl Gate {
    /// `None` if the rule signs nobody in, or if nobody can sign in because there is neither a provider nor a local user.
    pub(crate) fn of(rule: &Rule, settings: &SignIn) -> Option<Self> {
        let action = rule.actions.iter().find(|action| signs_in(action))?;
        let local = (!settings.local_users.is_empty()).then(|| Provider::Local(settings.local_users.clone()));
        let (rule_arn, cipher) = (rule.rule_arn().to_owned(), Cipher::new(&settings.cookie_key)?);
        if let Some(config) = &action.authenticate_cognito_config {
            return Some(Self {
                provider: local?,
                audience: format!("{} {}", config.user_pool_arn(), config.user_pool_client_id()),
                cookie_name: config.session_cookie_name().to_owned(),
                session_s: config.session_timeout().unsigned_abs(),
                strangers: match config.on_unauthenticated_request() {
                    CognitoBehavior::Allow => Strangers::Allowed,
                    CognitoBehavior::Deny => Strangers::Denied,
                    _ => Strangers::SignIn,
                },
                rule_arn,
                cipher,
            });
        }
        let config = action.authenticate_oidc_config.as_ref()?;
        let mut parameters: BTreeMap<String, String> =
            config.authentication_request_extra_params.clone().into_iter().collect();
        let own = [("client_id", config.client_id()), ("response_type", "code"), ("scope", config.scope())];
        parameters.extend(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let real = Provider::Oidc(config.authorization_endpoint().to_owned(), parameters);
        Some(Self {
            provider: local.or_else(|| settings.rule_arns.contains(&rule_arn).then_some(real))?,
            audience: format!("{} {}", config.issuer(), config.client_id()),
            cookie_name: config.session_cookie_name().to_owned(),
            session_s: config.session_timeout().unsigned_abs(),
            strangers: match config.on_unauthenticated_request() {
                OidcBehavior::Allow => Strangers::Allowed,
                OidcBehavior::Deny => Strangers::Denied,
                _ => Strangers::SignIn,
            },
            rule_arn,
            cipher,
        })
    }

    /// Decides by the request's cookies. A forged session counts as none.
    #[must_use]
    pub fn admit(&self, request: &Request<'_>, now: Millis) -> Admission {
        let now_s = now / 1_000;
        let is_honoured = |session: &UserSession| !session.is_local || matches!(self.provider, Provider::Local(_));
        match self.session_of(request.headers).filter(is_honoured) {
            Some(session) if now_s >= session.signed_in_at.saturating_add(self.session_s) => self.after_expiry(),
            Some(session) if now_s < session.valid_until => Admission::Pass(Some(session)),
            Some(session) if !session.refresh_token.is_empty() => Admission::Refresh(session),
            Some(_) => self.after_expiry(),
            None if matches!(self.strangers, Strangers::Denied) => Admission::Deny,
            None => self.after_expiry(),
        }
    }

    /// The admission of a request whose session has ended. As on AWS, even a gate that denies strangers sends this user to sign in.
    #[must_use]
    pub fn after_expiry(&self) -> Admission {
        match self.strangers {
            Strangers::Allowed => Admission::Pass(None),
            Strangers::SignIn | Strangers::Denied => Admission::Challenge,
        }
    }
}
