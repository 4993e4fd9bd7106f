//! Validates the settings by which a listener authenticates its clients.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::{AwsError, SCHEMA_KEPT_DATA, Scope, State};
use drydock_proto::elasticloadbalancingv2::{self as elb, Action, ActionTypeEnum, Listener, ProtocolEnum};
use drydock_proto::json::WireEnum as _;
use drydock_state::balancing::arns::is_of;
use prost::Message as _;

use crate::actions::{check_configs, lacks, wrong};
use crate::refusals::{check_range, invalid, not_one_of};
use crate::trust_stores::trust_store;

const DEFAULT_COOKIE: &str = "AWSELBAuthSessionCookie";
const DEFAULT_SCOPE: &str = "openid";
/// The longest session, which is also the default.
const SESSION_SECONDS_MAX: i64 = 604_800;
/// Bytes of an encoded action. A larger action is refused.
const ACTION_BYTES_MAX: usize = 32 * 1_024;

pub(crate) fn authenticates(action: &Action) -> bool {
    matches!(
        action.r#type(),
        ActionTypeEnum::AuthenticateOidc | ActionTypeEnum::AuthenticateCognito | ActionTypeEnum::JwtValidation
    )
}

/// An authenticating action with AWS's defaults.
pub(crate) fn validated(action: &Action, listener: &Listener) -> Result<Action, AwsError> {
    let kind = ActionTypeEnum::spelling(action.r#type().into()).unwrap_or_default();
    if listener.protocol() != ProtocolEnum::Https {
        return Err(wrong(Aws, format!("Actions of type '{kind}' are supported only on HTTPS listeners")));
    }
    if action.encoded_len() > ACTION_BYTES_MAX {
        return Err(wrong(Gap, format!("An action can have at most {ACTION_BYTES_MAX} bytes")));
    }
    check_range(action.order, "actions.1.member.order", 1..=50_000)?;
    let mut stored = Action { r#type: action.r#type, order: action.order, ..Action::default() };
    match action.r#type() {
        ActionTypeEnum::AuthenticateOidc => stored.authenticate_oidc_config = Some(oidc(kind, action)?),
        ActionTypeEnum::AuthenticateCognito => stored.authenticate_cognito_config = Some(cognito(kind, action)?),
        _ => {
            let config = action.jwt_validation_config.clone().ok_or_else(|| lacks(kind, "JwtValidationConfig"))?;
            require(kind, &[("JwksEndpoint", config.jwks_endpoint()), ("Issuer", config.issuer())])?;
            stored.jwt_validation_config = Some(config);
        }
    }
    check_configs(action, &stored)?;
    Ok(stored)
}

fn require(kind: &str, fields: &[(&str, &str)]) -> Result<(), AwsError> {
    match fields.iter().find(|(_, value)| value.is_empty()) {
        Some((name, _)) => Err(lacks(kind, name)),
        None => Ok(()),
    }
}

fn session_seconds(requested: Option<i64>) -> Result<i64, AwsError> {
    match requested.unwrap_or(SESSION_SECONDS_MAX) {
        seconds @ 1..=SESSION_SECONDS_MAX => Ok(seconds),
        _ => Err(wrong(Aws, format!("The session timeout must be from 1 to {SESSION_SECONDS_MAX} seconds"))),
    }
}

fn oidc(kind: &str, action: &Action) -> Result<elb::AuthenticateOidcActionConfig, AwsError> {
    let mut config = action.authenticate_oidc_config.clone().ok_or_else(|| lacks(kind, "AuthenticateOidcConfig"))?;
    let required = [
        ("Issuer", config.issuer()),
        ("AuthorizationEndpoint", config.authorization_endpoint()),
        ("TokenEndpoint", config.token_endpoint()),
        ("UserInfoEndpoint", config.user_info_endpoint()),
        ("ClientId", config.client_id()),
    ];
    require(kind, &required)?;
    config.client_secret = None;
    config.use_existing_client_secret = None;
    config.session_timeout = Some(session_seconds(config.session_timeout)?);
    config.session_cookie_name.get_or_insert_with(|| DEFAULT_COOKIE.to_owned());
    config.scope.get_or_insert_with(|| DEFAULT_SCOPE.to_owned());
    config
        .on_unauthenticated_request
        .get_or_insert(elb::AuthenticateOidcActionConditionalBehaviorEnum::Authenticate.into());
    Ok(config)
}

fn cognito(kind: &str, action: &Action) -> Result<elb::AuthenticateCognitoActionConfig, AwsError> {
    let mut config =
        action.authenticate_cognito_config.clone().ok_or_else(|| lacks(kind, "AuthenticateCognitoConfig"))?;
    let required = [
        ("UserPoolArn", config.user_pool_arn()),
        ("UserPoolClientId", config.user_pool_client_id()),
        ("UserPoolDomain", config.user_pool_domain()),
    ];
    require(kind, &required)?;
    config.session_timeout = Some(session_seconds(config.session_timeout)?);
    config.session_cookie_name.get_or_insert_with(|| DEFAULT_COOKIE.to_owned());
    config.scope.get_or_insert_with(|| DEFAULT_SCOPE.to_owned());
    config
        .on_unauthenticated_request
        .get_or_insert(elb::AuthenticateCognitoActionConditionalBehaviorEnum::Authenticate.into());
    Ok(config)
}

/// Validates a listener's mutual TLS, and fills in its defaults.
pub(crate) fn check_mutual_tls(state: &State, scope: &Scope, listener: &mut Listener) -> Result<(), AwsError> {
    const FIELD: &str = "mutualAuthentication.mode";
    let mut setting = listener.mutual_authentication.take().unwrap_or_default();
    let is_https = listener.protocol() == ProtocolEnum::Https;
    match setting.mode() {
        "" | "off" => {
            setting = elb::MutualAuthenticationAttributes { mode: Some("off".to_owned()), ..Default::default() }
        }
        mode if state.schema() < SCHEMA_KEPT_DATA => return Err(not_one_of(mode, FIELD, &["off"])),
        _ if !is_https => return Err(invalid(Aws, "Mutual authentication is supported only on HTTPS listeners")),
        "passthrough" if setting.trust_store_arn().is_empty() => {}
        "verify" if is_of(setting.trust_store_arn(), "truststore") => {
            // Like a certificate, a trust store of a real account may be named unless names are strict.
            if state.names().strict {
                trust_store(state, scope, setting.trust_store_arn())?;
            }
            setting.ignore_client_certificate_expiry.get_or_insert(false);
            setting.advertise_trust_store_ca_names.get_or_insert(elb::AdvertiseTrustStoreCaNamesEnum::Off.into());
            setting.trust_store_association_status = Some(elb::TrustStoreAssociationStatusEnum::Active.into());
        }
        "passthrough" | "verify" => {
            return Err(invalid(Aws, "A trust store must be specified in the mode 'verify', and only there"));
        }
        mode => return Err(not_one_of(mode, FIELD, &["off", "passthrough", "verify"])),
    }
    listener.mutual_authentication = is_https.then_some(setting);
    Ok(())
}
