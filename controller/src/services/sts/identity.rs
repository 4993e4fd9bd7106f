//! STS: whose credentials they are, which tools ask before anything else, and made-up ones for a role. Nothing of it is in the state.

use drydock_model::error::{AwsError, ExceptionName};
use drydock_proto::sts::{
    AssumeRoleRequest, AssumeRoleResponse, AssumedRoleUser, Credentials, GetCallerIdentityResponse,
};
use drydock_requests::sts::{Request, Response};
use siphasher::sip128::SipHasher24;

use crate::requests::caller::Caller;

/// Seconds that a session may last.
const SESSION_SECONDS: std::ops::RangeInclusive<i32> = 900..=43_200;

/// The answer to STS's requests, at a time in milliseconds.
///
/// # Errors
/// STS's exception.
pub(crate) fn read(caller: &Caller, request: &Request, now: u64) -> Result<Response, AwsError> {
    Ok(match request {
        Request::AssumeRole(request) => Response::AssumeRole(Box::new(assume_role(caller, request, now)?)),
        Request::GetCallerIdentity(_) => Response::GetCallerIdentity(Box::new(GetCallerIdentityResponse {
            user_id: Some(user_id(caller)),
            account: Some(caller.scope.account.clone()),
            arn: Some(caller.principal.clone()),
        })),
    })
}

/// Any role can be taken on, also one that nobody made, as tasks may name any: the keys open nothing that others don't.
fn assume_role(caller: &Caller, request: &AssumeRoleRequest, now: u64) -> Result<AssumeRoleResponse, AwsError> {
    let invalid = |text: &str| AwsError::new(ExceptionName::Own("ValidationError"), text);
    let role =
        request.role_arn().split_once(":role/").filter(|(head, _)| head.starts_with("arn:") && head.contains(":iam::"));
    let (head, path) = role.ok_or_else(|| invalid("RoleArn must be the ARN of a role."))?;
    let (session, seconds) = (request.role_session_name(), request.duration_seconds.unwrap_or(3_600));
    if !(2..=64).contains(&session.len())
        || !session.chars().all(|letter| letter.is_ascii_alphanumeric() || "_+=,.@-".contains(letter))
    {
        return Err(invalid("RoleSessionName must have 2 to 64 letters, digits and characters of _+=,.@-."));
    }
    if !SESSION_SECONDS.contains(&seconds) {
        return Err(invalid("DurationSeconds must be between 900 and 43200."));
    }
    if caller.is_user() {
        let text = "This cluster takes only the keys of its users, so temporary keys would be of no use.";
        return Err(AwsError::new(ExceptionName::Own("AccessDenied"), text));
    }
    let name = path.rsplit('/').next().unwrap_or_default();
    let arn = format!("{}:assumed-role/{name}/{session}", head.replacen(":iam::", ":sts::", 1));
    let made_up = |kind: &str| id(kind, &format!("{kind} {arn} {now}"));
    let end = i64::try_from(now / 1_000).unwrap_or_default() + i64::from(seconds);
    Ok(AssumeRoleResponse {
        credentials: Some(Credentials {
            access_key_id: Some(made_up("ASIA")),
            secret_access_key: Some(made_up("secret")),
            session_token: Some(made_up("token")),
            expiration: Some(prost_types::Timestamp { seconds: end, nanos: 0 }),
        }),
        source_identity: request.source_identity.clone(),
        assumed_role_user: Some(AssumedRoleUser {
            assumed_role_id: Some(format!("{}:{session}", id("AROA", request.role_arn()))),
            arn: Some(arn.clone()),
        }),
        ..AssumeRoleResponse::default()
    })
}

/// The root user's is the account; a user's is 21 characters that stay the same as long as its name does.
fn user_id(caller: &Caller) -> String {
    if !caller.is_user() {
        return caller.scope.account.clone();
    }
    id("AIDA", &caller.principal)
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

    use super::{Request, Response, read};
    use crate::requests::caller::Caller;

    #[test]
    fn whose_credentials_they_are_is_said() {
        let scope = Scope { region: "us-east-1".into(), account: "123456789012".into() };
        let said = |caller: &Caller| {
            let Ok(Response::GetCallerIdentity(said)) = read(caller, &Request::GetCallerIdentity(Box::default()), 0)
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
