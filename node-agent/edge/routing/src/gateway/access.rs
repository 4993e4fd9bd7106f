//! Decides whether a request may use its route. [`Call::challenge`] says what the shell must fetch, and the shell returns with the
//! issuer's keys or the function's ruling. Every case that isn't known to be allowed is refused.

use drydock_proto::edge::{GatewayAuthorizer, GatewayAuthorizerKind as Kind, GatewayFunction};
use http::header::AUTHORIZATION;
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};

use super::policies::{Decision, plain_text};
use super::rulings::{Permission, Ruling, RulingKey};
use super::tokens::{KeySet, Token};
use super::{Call, Problem, decoded};
use crate::{Millis, Request};

/// Bytes of the ARN that policies are matched with, as on AWS. A request with a longer ARN gets 414.
const ARN_BYTES_MAX: usize = 1_600;

/// The next step of a request's authorization.
#[derive(Debug)]
pub enum Challenge<'g> {
    /// The request may pass.
    Passed,
    /// [`Call::accept_token`] needs the keys of this token's issuer, whom the authorizer trusts.
    Token(Box<Token>),
    /// [`Call::accept_ruling`] needs a function's ruling.
    Function(Inquiry<'g>),
}

/// A question for a Lambda authorizer.
#[derive(Debug)]
pub struct Inquiry<'g> {
    /// The authorizer's function.
    pub function: &'g GatewayFunction,
    /// The ruling's key in the cache, and the expiry of a new ruling. `None` without a cache.
    pub caching: Option<(RulingKey, Millis)>,
    kind: Kind,
    identity: Vec<String>,
}

/// What an authorizer has found out about a caller.
#[derive(Debug)]
pub(super) struct Grant {
    /// The field of `requestContext.authorizer` that holds the facts in the payload format 2.0.
    wrapper: &'static str,
    facts: Map<String, Value>,
    principal: Option<String>,
    pub(super) api_key: Option<String>,
}

impl Grant {
    /// The value of `requestContext.authorizer`.
    pub(super) fn in_event(&self, is_first_format: bool) -> Value {
        if !is_first_format {
            return json!({ self.wrapper: self.facts });
        }
        let mut facts = self.facts.clone();
        facts.extend(self.principal.iter().map(|principal| ("principalId".to_owned(), json!(principal))));
        facts.into()
    }

    /// The value of `$context.authorizer.NAME`.
    pub(super) fn value(&self, name: &str) -> Option<String> {
        let fact = match name.trim_start_matches("jwt.").split_once('.') {
            None if name == "principalId" && self.principal.is_some() => return self.principal.clone(),
            Some(("claims", claim)) => self.facts.get("claims")?.get(claim),
            _ => self.facts.get(name),
        };
        fact.filter(|value| !value.is_null()).map(plain_text)
    }
}

/// Backends get every claim as a text.
fn claim_text(claim: &Value, is_rest: bool) -> String {
    let Value::Array(items) = claim else { return plain_text(claim) };
    let items: Vec<String> = items.iter().map(plain_text).collect();
    if is_rest { items.join(",") } else { format!("[{}]", items.join(" ")) }
}

impl<'g> Call<'g> {
    /// The ARN that policies name. Its path is in the form that has selected the route, so that another spelling can't evade a Deny.
    fn method_arn(&self, request: &Request<'_>) -> String {
        let path = decoded(self.gateway.routed_path(&self.path));
        format!("{}/{}/{}{path}", self.gateway.row.arn, self.stage.name, request.method)
    }

    /// The decision of the API's resource policy, if it has one.
    fn resource_decision(&self, request: &Request<'_>) -> Option<Decision> {
        if self.stage.policy.is_empty() {
            return None;
        }
        let policy = self.gateway.policies.get(&self.stage.name);
        Some(policy.map_or(Decision::Deny, |policy| policy.decide(&self.method_arn(request), request)))
    }

    fn matches_pattern(&self, authorizer: &GatewayAuthorizer, text: &str) -> bool {
        let pattern = &authorizer.identity_pattern;
        pattern.is_empty() || self.gateway.patterns.get(pattern).is_some_and(|regex| regex.is_match(text))
    }

    /// Runs the checks that need neither keys nor a function.
    ///
    /// # Errors
    /// The request is refused.
    pub fn challenge(&self, request: &Request<'_>) -> Result<Challenge<'g>, Problem> {
        let kind = self.route.authorizer.as_ref().map(GatewayAuthorizer::kind);
        let has_function = matches!(kind, Some(Kind::Token | Kind::Request));
        if (has_function || !self.stage.policy.is_empty()) && self.method_arn(request).len() > ARN_BYTES_MAX {
            return Err(Problem::UriTooLong);
        }
        match self.resource_decision(request) {
            Some(Decision::Deny) => return Err(Problem::DeniedByResourcePolicy),
            // Only a function's policy can make up for a silent resource policy.
            Some(Decision::Silent) if !has_function => return Err(Problem::DeniedByResourcePolicy),
            _ => {}
        }
        let Some(authorizer) = &self.route.authorizer else { return Ok(Challenge::Passed) };
        let identity: Vec<String> =
            authorizer.identity_sources.iter().map(|source| self.text(source, request)).collect();
        // A REST API checks the sources of a REQUEST authorizer only if they are the cache's key.
        let is_optional = self.gateway.is_rest() && kind == Some(Kind::Request) && authorizer.cache_seconds == 0;
        if !is_optional && identity.iter().any(String::is_empty) {
            return Err(Problem::Unauthorized);
        }
        match authorizer.kind() {
            Kind::Jwt | Kind::UserPools => {
                let token = identity.first().and_then(|text| Token::read(text));
                let token = token.filter(|token| self.has_valid_claims(authorizer, token));
                Ok(Challenge::Token(Box::new(token.ok_or(Problem::InvalidToken)?)))
            }
            Kind::Token if !identity.iter().all(|token| self.matches_pattern(authorizer, token)) => {
                Err(Problem::Unauthorized)
            }
            Kind::Token | Kind::Request => self.inquiry(authorizer, identity).map(Challenge::Function),
            Kind::Iam if request.headers.contains_key(AUTHORIZATION) => Err(Problem::UnverifiedSignature),
            Kind::Iam => Err(Problem::Unsigned),
            Kind::Unspecified => Err(Problem::AuthorizerFailed),
        }
    }

    fn has_valid_claims(&self, authorizer: &GatewayAuthorizer, token: &Token) -> bool {
        let is_for_route = if authorizer.kind() == Kind::UserPools {
            let purpose = if self.route.scopes.is_empty() { "id" } else { "access" };
            let audience = token.claims.get("aud").and_then(Value::as_str).unwrap_or_default();
            token.claims.get("token_use").is_some_and(|claim| claim == purpose)
                && self.matches_pattern(authorizer, audience)
        } else {
            token.audiences().any(|audience| authorizer.audiences.iter().any(|known| known == audience))
        };
        is_for_route && token.is_valid_at(self.at) && authorizer.issuers.iter().any(|known| known == token.issuer())
    }

    /// Verifies the signature and the scopes of a challenge's token, and keeps its claims for the backend.
    ///
    /// # Errors
    /// The request is refused.
    pub fn accept_token(&mut self, token: &Token, keys: &KeySet) -> Result<(), Problem> {
        if !keys.has_signed(token) {
            return Err(Problem::InvalidToken);
        }
        let is_rest = self.gateway.is_rest();
        let scopes = token.scopes();
        let needs_scope = !self.route.scopes.is_empty();
        if needs_scope && !self.route.scopes.iter().any(|wanted| scopes.contains(&wanted.as_str())) {
            return Err(if is_rest { Problem::Unauthorized } else { Problem::Forbidden });
        }
        let claims: Value =
            token.claims.iter().map(|(name, claim)| (name.clone(), claim_text(claim, is_rest))).collect();
        let mut facts = Map::from_iter([("claims".to_owned(), claims)]);
        if !is_rest {
            facts.insert("scopes".to_owned(), json!(needs_scope.then_some(scopes)));
        }
        self.grant = Some(Grant { wrapper: "jwt", facts, principal: None, api_key: None });
        Ok(())
    }

    fn inquiry(&self, authorizer: &'g GatewayAuthorizer, identity: Vec<String>) -> Result<Inquiry<'g>, Problem> {
        let function = authorizer.function.as_ref().ok_or(Problem::AuthorizerFailed)?;
        // Without an identity, one caller's ruling would admit all others.
        let is_cached = authorizer.cache_seconds > 0 && !identity.is_empty();
        let caching = is_cached.then(|| {
            let subject =
                (&self.gateway.row.arn, &self.stage.name, self.stage.authorizer_generation, authorizer, &identity);
            let key: RulingKey = Sha256::digest(format!("{subject:?}")).into();
            (key, self.at + Millis::from(authorizer.cache_seconds) * 1_000)
        });
        Ok(Inquiry { function, caching, kind: authorizer.kind(), identity })
    }

    /// The event for an authorizer's function.
    #[must_use]
    pub fn authorizer_event(&self, inquiry: &Inquiry<'_>, request: &Request<'_>) -> Value {
        let arn = self.method_arn(request);
        let token = inquiry.identity.join(",");
        if inquiry.kind == Kind::Token {
            return json!({ "type": "TOKEN", "authorizationToken": token, "methodArn": arn });
        }
        let mut event = self.event_fields(request, &[], inquiry.function.is_first_format);
        if let Value::Object(fields) = &mut event {
            fields.remove("body");
            fields.remove("isBase64Encoded");
            // Unlike integrations, authorizers get empty maps.
            fields.values_mut().filter(|value| value.is_null()).for_each(|value| *value = json!({}));
        }
        event["type"] = json!("REQUEST");
        if !inquiry.function.is_first_format {
            event["routeArn"] = json!(arn);
            event["identitySource"] = json!(inquiry.identity);
            return event;
        }
        event["methodArn"] = json!(arn);
        if !self.gateway.is_rest() {
            event["identitySource"] = json!(token);
            event["authorizationToken"] = json!(token);
        }
        event
    }

    /// Applies a ruling to the request, and keeps its context for the backend.
    ///
    /// # Errors
    /// The request is refused.
    pub fn accept_ruling(&mut self, ruling: &Ruling, request: &Request<'_>) -> Result<(), Problem> {
        let decision = match &ruling.permission {
            Permission::Simple(true) => Decision::Allow,
            Permission::Simple(false) => Decision::Deny,
            Permission::Policy(policy) => policy.decide(&self.method_arn(request), request),
        };
        match decision.max(self.resource_decision(request).unwrap_or(Decision::Silent)) {
            Decision::Deny => return Err(Problem::Denied),
            Decision::Silent => return Err(Problem::NotAllowed),
            Decision::Allow => {}
        }
        let mut facts = ruling.context.clone();
        if self.gateway.is_rest() {
            facts.values_mut().filter(|value| !value.is_null()).for_each(|value| *value = plain_text(value).into());
        }
        self.grant = Some(Grant {
            wrapper: "lambda",
            facts,
            principal: ruling.principal.clone(),
            api_key: ruling.api_key.clone(),
        });
        Ok(())
    }
}
