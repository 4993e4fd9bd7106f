//! STS: whose credentials they are, which tools ask before anything else, and made-up ones for a role. No session is stored.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::{Scope, State, Violations};
use drydock_model::arn::partition;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_proto::sts::{
    AssumeRoleRequest, AssumeRoleResponse, AssumedRoleUser, Credentials, FederatedUser, GetCallerIdentityResponse,
    GetFederationTokenRequest, GetFederationTokenResponse, GetSessionTokenResponse,
};
use drydock_requests::sts::{Request, Response};
use siphasher::sip128::SipHasher24;

use super::tags;
use crate::host::caller::{Caller, Rights};

/// Seconds that a session may last.
const SESSION_SECONDS: std::ops::RangeInclusive<i32> = 900..=43_200;
/// Seconds that the credentials of GetSessionToken and GetFederationToken may last, and last by default.
const TOKEN_SECONDS: std::ops::RangeInclusive<i64> = 900..=129_600;
const TOKEN_DEFAULT_SECONDS: i32 = 43_200;

/// A session's token is this text followed by the session's ARN, so that no controller has to remember sessions.
const SESSION_TOKEN_PREFIX: &str = "drydock-session:";
/// Ends the token of a session that is held to its role. A stack may create the very role that its tool has assumed, and that role
/// has no policies at first, so only a role that existed before the session counts. Earlier releases skip this as a malformed tag key.
const HELD_SUFFIX: &str = "!*";
/// Characters of an ARN, as on AWS.
const ARN_CHARS_MAX: usize = 2_048;

/// The caller that a token claims in an open cluster. Anybody can write such a token, so it must never grant anything.
///
/// `None` if the request is the root user's: STS sees every session, but other services see only those that are held to their role.
pub fn session_caller(state: &State, scope: &Scope, token: &str, service: &str) -> Option<Caller> {
    let decoded = STANDARD.decode(token).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let claim = decoded.as_deref().unwrap_or(token).strip_prefix(SESSION_TOKEN_PREFIX)?;
    // GetSessionToken has made this token for an IAM user.
    if state.settings().like_aws && drydock_iam::user_id(state, scope, claim).is_some() {
        return Some(claimed_user(scope, claim));
    }
    let held_claim = claim.strip_suffix(HELD_SUFFIX);
    let (arn, transitive_tag_keys) = tags::split_token(held_claim.unwrap_or(claim));
    if !is_plain_arn(arn) || !(arn.contains(":assumed-role/") || arn.contains(":federated-user/")) {
        return None;
    }
    let rights = match held_claim.and_then(|_| limiting_role(state, scope, arn)) {
        Some(role) => Rights::Claimed(role.into()),
        None if service == "sts" => Rights::All,
        None => return None,
    };
    Some(Caller { rights, transitive_tag_keys, ..Caller::named(scope.clone(), arn.to_owned()) })
}

/// The IAM user that an access key's id claims in an open cluster, if `like_aws` is on. The key's secret isn't verified.
pub fn key_caller(state: &State, scope: &Scope, key_id: &str) -> Option<Caller> {
    if !state.settings().like_aws {
        return None;
    }
    Some(claimed_user(scope, &drydock_iam::owner_of_key(state, scope, key_id)?))
}

fn claimed_user(scope: &Scope, arn: &str) -> Caller {
    Caller { rights: Rights::Claimed(arn.into()), ..Caller::named(scope.clone(), arn.to_owned()) }
}

/// The ARN of a session's role, if `like_aws` is on and IAM has the role.
fn limiting_role(state: &State, scope: &Scope, session: &str) -> Option<String> {
    if !state.settings().like_aws || account_of(session) != Some(scope.account.as_str()) {
        return None;
    }
    let (name, _) = session.split_once(":assumed-role/")?.1.split_once('/')?;
    Some(drydock_iam::read_role(state, scope, name)?.arn)
}

/// Whether a text fits into a header and into a line of the log.
fn is_plain_arn(arn: &str) -> bool {
    arn.len() <= ARN_CHARS_MAX && arn.bytes().all(|byte| byte.is_ascii_graphic())
}

fn account_of(arn: &str) -> Option<&str> {
    arn.split(':').nth(4).filter(|account| !account.is_empty())
}

/// The id of a role's session or of a federated user. Other principals have none.
fn session_id(state: &State, arn: &str) -> Option<String> {
    let account = account_of(arn).unwrap_or_default();
    if let Some((_, name)) = arn.split_once(":federated-user/") {
        return Some(format!("{account}:{name}"));
    }
    let (role, session) = arn.rsplit_once('/')?;
    let (_, name) = role.split_once(":assumed-role/")?;
    let role_id = drydock_iam::role_id(state, account, name).unwrap_or_else(|| id("AROA", role));
    Some(format!("{role_id}:{session}"))
}

/// The answer to STS's requests, at a time in milliseconds.
///
/// # Errors
/// STS's exception.
pub(crate) fn read(state: &State, caller: &Caller, request: &Request, now: u64) -> Result<Response, AwsError> {
    Ok(match request {
        Request::AssumeRole(request) => Response::AssumeRole(Box::new(assume_role(state, caller, request, now)?)),
        Request::GetSessionToken(request) => {
            let seconds = check_token_request(caller, "GetSessionToken", request.duration_seconds)?;
            let credentials = Some(credentials(&caller.principal, now, seconds));
            Response::GetSessionToken(Box::new(GetSessionTokenResponse { credentials, ..Default::default() }))
        }
        Request::GetFederationToken(request) => {
            Response::GetFederationToken(Box::new(federate(state, caller, request, now)?))
        }
        Request::GetCallerIdentity(_) => Response::GetCallerIdentity(Box::new(GetCallerIdentityResponse {
            user_id: Some(user_id(state, caller)),
            account: Some(account_of(&caller.principal).unwrap_or(&caller.scope.account).to_owned()),
            arn: Some(caller.principal.clone()),
        })),
    })
}

/// Any role can be assumed, even one that doesn't exist, because the keys allow nothing that other keys don't.
fn assume_role(
    state: &State,
    caller: &Caller,
    request: &AssumeRoleRequest,
    now: u64,
) -> Result<AssumeRoleResponse, AwsError> {
    let invalid = |text: &str| AwsError::new(Aws, ExceptionName::Own("ValidationError"), text);
    let session = request.role_session_name();
    check_name("roleSessionName", session, 64)?;
    let role =
        request.role_arn().split_once(":role/").filter(|(head, _)| head.starts_with("arn:") && head.contains(":iam::"));
    let role = role.filter(|_| is_plain_arn(request.role_arn()));
    let (head, path) = role.ok_or_else(|| invalid(&format!("{:.ARN_CHARS_MAX$} is invalid", request.role_arn())))?;
    let seconds = request.duration_seconds.unwrap_or(3_600);
    if !SESSION_SECONDS.contains(&seconds) {
        return Err(invalid("DurationSeconds must be between 900 and 43200."));
    }
    check_usable(caller)?;
    let name = path.rsplit('/').next().unwrap_or_default();
    let arn = format!("{}:assumed-role/{name}/{session}", head.replacen(":iam::", ":sts::", 1));
    if let Some(account) = account_of(&arn).filter(|account| *account != caller.scope.account) {
        tracing::warn!(
            "A client has assumed a role in the account {account:.12}, but its resources will belong to {}. If a stack builds ARNs \
             from that account's id, use a new cluster with --account-id {account:.12}.",
            caller.scope.account
        );
    }
    let mut claim = tags::in_token(&arn, caller, request);
    if limiting_role(state, &caller.scope, &arn).is_some() {
        claim.push_str(HELD_SUFFIX);
    }
    Ok(AssumeRoleResponse {
        credentials: Some(credentials(&claim, now, seconds)),
        source_identity: request.source_identity.clone(),
        assumed_role_user: Some(AssumedRoleUser { assumed_role_id: session_id(state, &arn), arn: Some(arn.clone()) }),
        ..AssumeRoleResponse::default()
    })
}

fn federate(
    state: &State,
    caller: &Caller,
    request: &GetFederationTokenRequest,
    now: u64,
) -> Result<GetFederationTokenResponse, AwsError> {
    check_name("name", request.name(), 32)?;
    let seconds = check_token_request(caller, "GetFederationToken", request.duration_seconds)?;
    let scope = &caller.scope;
    let arn = format!("arn:{}:sts::{}:federated-user/{}", partition(&scope.region), scope.account, request.name());
    Ok(GetFederationTokenResponse {
        credentials: Some(credentials(&arn, now, seconds)),
        federated_user: Some(FederatedUser { federated_user_id: session_id(state, &arn), arn: Some(arn) }),
        // The token carries no policy.
        packed_policy_size: Some(0),
        ..Default::default()
    })
}

fn check_name(field: &str, name: &str, chars_max: usize) -> Result<(), AwsError> {
    let is_plain = name.chars().all(|letter| letter.is_ascii_alphanumeric() || "_+=,.@-".contains(letter));
    let mut violations = Violations::default();
    violations.pattern(field, name, r"[\w+=,.@-]*", is_plain);
    violations.length(field, name, 2..=chars_max);
    violations.finish("ValidationError")
}

/// Checks a request that needs long-term credentials, and returns the duration of its token.
fn check_token_request(caller: &Caller, operation: &str, seconds: Option<i32>) -> Result<i32, AwsError> {
    let seconds = seconds.unwrap_or(TOKEN_DEFAULT_SECONDS);
    let mut violations = Violations::default();
    violations.range("durationSeconds", i64::from(seconds), TOKEN_SECONDS);
    violations.finish("ValidationError")?;
    if caller.principal.contains(":sts::") {
        let text = format!("Cannot call {operation} with session credentials");
        return Err(AwsError::new(Aws, ExceptionName::Own("AccessDenied"), text));
    }
    check_usable(caller)?;
    Ok(seconds)
}

fn check_usable(caller: &Caller) -> Result<(), AwsError> {
    if caller.is_proven_user() {
        let text = "This cluster takes only the keys of its users, so temporary keys would be of no use.";
        return Err(AwsError::new(Gap, ExceptionName::Own("AccessDenied"), text));
    }
    Ok(())
}

fn credentials(session: &str, now: u64, seconds: i32) -> Credentials {
    let token = STANDARD.encode(format!("{SESSION_TOKEN_PREFIX}{session}"));
    let made_up = |kind: &str| id(kind, &format!("{kind} {session} {now}"));
    let end = i64::try_from(now / 1_000).unwrap_or_default() + i64::from(seconds);
    Credentials {
        // As on AWS, a key's id has 20 characters, and its secret has 40.
        access_key_id: Some(format!("{:.20}", made_up("ASIA"))),
        secret_access_key: Some(format!("{:.40}", made_up("secret") + &made_up("key"))),
        session_token: Some(token),
        expiration: Some(prost_types::Timestamp { seconds: end, nanos: 0 }),
    }
}

/// The root user's is the account; an IAM user has its own; another user's is 21 characters that follow from its name.
fn user_id(state: &State, caller: &Caller) -> String {
    if !caller.is_user() {
        return session_id(state, &caller.principal).unwrap_or_else(|| caller.scope.account.clone());
    }
    let in_iam = drydock_iam::user_id(state, &caller.scope, &caller.principal).filter(|_| !caller.is_proven_user());
    in_iam.unwrap_or_else(|| id("AIDA", &caller.principal))
}

/// What it begins with, and 17 characters that follow from a text.
fn id(kind: &str, of: &str) -> String {
    let mut hash = SipHasher24::new().hash(of.as_bytes()).as_u128();
    let mut id = kind.to_owned();
    for _ in 0..17 {
        let digit = u32::try_from(hash % 36).unwrap_or_default();
        id.push(char::from_digit(digit, 36).unwrap_or('0').to_ascii_uppercase());
        hash /= 36;
    }
    id
}

#[cfg(test)]
mod tests {
    use drydock_model::arn::Scope;

    use super::{Request, Response, Rights, State, claimed_user, read, session_caller};
    use crate::host::caller::Caller;

    #[test]
    fn without_like_aws_only_sts_sees_a_session() {
        let scope = Scope { region: "us-east-1".into(), account: "123456789012".into() };
        let session = "arn:aws:sts::123456789012:assumed-role/deployer/work";
        for suffix in ["", "!*"] {
            let token = format!("drydock-session:{session}!dGVhbQ{suffix}");
            let seen_by = |service| session_caller(&State::default(), &scope, &token, service);
            assert_eq!(seen_by("ecs"), None);
            let seen = seen_by("sts").map(|caller| (caller.principal, caller.rights, caller.transitive_tag_keys));
            assert_eq!(seen, Some((session.to_owned(), Rights::All, vec!["team".to_owned()])));
        }
    }

    #[test]
    fn only_an_iam_user_gets_temporary_keys() {
        let scope = Scope { region: "us-east-1".into(), account: "123456789012".into() };
        let proven = Caller::user(scope.clone(), "ann");
        let claimed = claimed_user(&scope, &proven.principal);
        let gets_keys = |caller| read(&State::default(), caller, &Request::GetSessionToken(Box::default()), 0).is_ok();
        assert_eq!((gets_keys(&claimed), gets_keys(&proven)), (true, false));
    }

    #[test]
    fn whose_credentials_they_are_is_said() {
        let scope = Scope { region: "us-east-1".into(), account: "123456789012".into() };
        let said = |caller: &Caller| {
            let Ok(Response::GetCallerIdentity(said)) =
                read(&State::default(), caller, &Request::GetCallerIdentity(Box::default()), 0)
            else {
                unreachable!("it is always answered")
            };
            (said.arn().to_owned(), said.user_id().to_owned())
        };
        let root = ("arn:aws:iam::123456789012:root".to_owned(), "123456789012".to_owned());
        assert_eq!(said(&Caller::root(scope.clone())), root);
        let (arn, ann) = said(&Caller::user(scope.clone(), "ann"));
        assert_eq!((arn.as_str(), ann.len()), ("arn:aws:iam::123456789012:user/ann", 21));
        assert!(ann.starts_with("AIDA"), "{ann}");
        assert_ne!(ann, said(&Caller::user(scope, "bob")).1);
    }
}
