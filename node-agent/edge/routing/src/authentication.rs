//! Listeners and rules whose authentication an edge can't carry out: mutual TLS, the validation of tokens, and a sign-in without a
//! provider. All their clients are unauthenticated.

use drydock_proto::elasticloadbalancingv2::{
    Action, ActionTypeEnum, AuthenticateCognitoActionConditionalBehaviorEnum as CognitoBehavior,
    AuthenticateOidcActionConditionalBehaviorEnum as OidcBehavior, Listener,
};
use drydock_proto::json::WireEnum as _;
use http::StatusCode;

use crate::rule::FixedResponse;

const UNSUPPORTED: &str = "Drydock can't authenticate clients in that way.";
const LOCAL_USERS: &str = "Under `drydock dev`, the `users` of drydock.yaml can sign in.";

/// Whether an action authenticates clients, but lets the others pass too.
pub(crate) fn is_optional(action: &Action) -> bool {
    action.authenticate_oidc_config.iter().any(|config| config.on_unauthenticated_request() == OidcBehavior::Allow)
        || action
            .authenticate_cognito_config
            .iter()
            .any(|config| config.on_unauthenticated_request() == CognitoBehavior::Allow)
}

/// The response to the requests that an action protects. An action of an unknown type may protect them too.
pub(crate) fn denial_by_action(action: &Action) -> Option<FixedResponse> {
    let routes =
        matches!(action.r#type(), ActionTypeEnum::Forward | ActionTypeEnum::Redirect | ActionTypeEnum::FixedResponse);
    if routes || is_optional(action) {
        return None;
    }
    let cause = match action.r#type() {
        ActionTypeEnum::AuthenticateCognito => {
            format!("the listener's rule signs users in with Cognito, which Drydock lacks. {LOCAL_USERS}")
        }
        ActionTypeEnum::AuthenticateOidc => {
            format!(
                "the cluster lacks the client secret of the listener's rule. Set the rule's actions again. {LOCAL_USERS}"
            )
        }
        other => {
            let kind = ActionTypeEnum::spelling(other.into()).unwrap_or("unknown");
            format!("the listener's rule has an action of the type {kind}, and {UNSUPPORTED}")
        }
    };
    Some(denial(StatusCode::UNAUTHORIZED, &cause))
}

/// The response to all requests of a listener with mutual TLS.
pub(crate) fn denial_by_listener(listener: &Listener) -> Option<FixedResponse> {
    let mode = listener.mutual_authentication.as_ref()?.mode();
    (!matches!(mode, "" | "off"))
        .then(|| denial(StatusCode::FORBIDDEN, &format!("the listener has mutual TLS, and {UNSUPPORTED}")))
}

fn denial(status: StatusCode, cause: &str) -> FixedResponse {
    let body = format!("The request is denied: {cause}\n");
    FixedResponse { status, content_type: "text/plain".to_owned(), body }
}
