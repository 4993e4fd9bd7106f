//! The secrets of OpenID Connect clients. The leader seals them, and `apply` keeps them apart from the rules, because AWS never returns
//! them. A load balancer's rules share the secret of one client at one token endpoint.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::Machine;
use drydock_kit::{Apply, AwsError, Document, ExceptionName, Keyring, Leader, SCHEMA_FAIR_STORES, Scope, State};
use drydock_proto::elasticloadbalancingv2::{Action, AuthenticateOidcActionConfig as Client, Rule};
use drydock_state::balancing::arns::{load_balancer_of, rules_in};
use drydock_state::row::Sealed;

use crate::actions::lacks;
use crate::proto::state::ClientSecret;

impl Document for ClientSecret {
    const KIND: &'static str = "elasticloadbalancing:client-secret";
}

/// A secret opens only for the endpoint that it was given for, so nobody can have it sent elsewhere without knowing it.
fn place(client: &Client) -> String {
    format!("elb client secret {} {}", client.client_id(), client.token_endpoint())
}

/// `arn` is that of a load balancer, a listener or a rule.
fn name(arn: &str, client: &Client) -> String {
    format!("{} {} {}", load_balancer_of(arn), client.client_id(), client.token_endpoint())
}

fn clients(actions: &[Action]) -> impl Iterator<Item = &Client> {
    actions.iter().filter_map(|action| action.authenticate_oidc_config.as_ref())
}

/// Replaces each secret with its sealed form.
pub(crate) fn seal(leader: &Leader<'_>, actions: &mut [Action]) -> Result<(), AwsError> {
    for client in actions.iter_mut().filter_map(|action| action.authenticate_oidc_config.as_mut()) {
        let secret = client.client_secret.take().filter(|secret| !secret.is_empty());
        if secret.is_none() && !client.use_existing_client_secret() {
            return Err(lacks("authenticate-oidc", "ClientSecret"));
        }
        if let Some(secret) = secret {
            let sealed = leader.keyring.seal(&place(client), 0, secret.as_bytes())?;
            client.client_secret = Some(STANDARD.encode(sealed.as_bytes()));
        }
        client.use_existing_client_secret = Some(true);
    }
    Ok(())
}

/// Stores the sealed secrets in a request's actions, after its rule was stored, and forgets those that no rule needs any more.
pub(crate) fn keep(apply: &mut Apply<'_>, arn: &str, requested: &[Action]) {
    if apply.schema < SCHEMA_FAIR_STORES {
        return;
    }
    for client in clients(requested) {
        if let Some(sealed) = client.client_secret.as_ref().and_then(|secret| STANDARD.decode(secret).ok()) {
            apply.put_document(apply.scope, &name(arn, client), &ClientSecret { sealed });
        }
    }
    let owner = load_balancer_of(arn);
    let stored = apply.state.names_of::<ClientSecret>(apply.scope, &format!("{owner} "), |_| true);
    if stored.is_empty() {
        return;
    }
    let rules: Vec<Rule> = apply.state.documents(apply.scope, &rules_in(&owner));
    let needed: Vec<String> = rules.iter().flat_map(|rule| clients(&rule.actions)).map(|one| name(arn, one)).collect();
    for unused in stored.iter().filter(|name| needed.iter().all(|needed| **needed != ***name)) {
        apply.remove_document::<ClientSecret>(apply.scope, unused);
    }
}

/// Whether the secret of a rule's client is stored. Earlier releases have dropped it.
#[must_use]
pub fn is_stored(state: &State, scope: &Scope, rule_arn: &str, client: &Client) -> bool {
    state.document::<ClientSecret>(scope, &name(rule_arn, client)).is_some()
}

/// The secret of a rule's client.
///
/// # Errors
/// It isn't stored, or was given for another token endpoint.
pub fn open(
    keyring: &dyn Keyring,
    state: &State,
    scope: &Scope,
    rule_arn: &str,
    client: &Client,
) -> Result<String, AwsError> {
    let unusable = || {
        let text =
            "The client secret isn't stored for this token endpoint. Modify the rule, and give the secret again.";
        AwsError::new(Machine, ExceptionName::Server, text)
    };
    let stored: ClientSecret = state.document(scope, &name(rule_arn, client)).ok_or_else(unusable)?;
    let secret = keyring.open(&place(client), &Sealed::new(stored.sealed)).map_err(|_| unusable())?;
    String::from_utf8(secret).map_err(|_| unusable())
}

pub(crate) fn sealed(state: &State) -> impl Iterator<Item = Sealed> {
    state.scopes().flat_map(|scope| state.documents::<ClientSecret>(scope, "")).map(|secret| Sealed::new(secret.sealed))
}
