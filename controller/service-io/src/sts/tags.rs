//! The tags of a role's session. They grant nothing here, but AWS refuses some combinations, also along a chain of roles.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use drydock_kit::Origin::Aws;
use drydock_kit::{AwsError, refused};
use drydock_proto::sts::AssumeRoleRequest;

use crate::host::caller::Caller;

/// AWS's quotas, beyond which a token leaves keys out: the tags of a session, and the characters of a key.
const TAGS_MAX: usize = 50;
const KEY_CHARS_MAX: usize = 128;
/// Precedes each key in a token. Neither the name of a role nor that of a session has this character.
const SEPARATOR: char = '!';

/// A session's ARN, followed by the keys that later sessions inherit.
pub(super) fn in_token(arn: &str, caller: &Caller, request: &AssumeRoleRequest) -> String {
    let keys = caller.transitive_tag_keys.iter().chain(&request.transitive_tag_keys);
    let mut token = arn.to_owned();
    for key in keys.filter(|key| key.chars().count() <= KEY_CHARS_MAX).take(TAGS_MAX) {
        token.push(SEPARATOR);
        token.push_str(&URL_SAFE_NO_PAD.encode(key.to_lowercase()));
    }
    token
}

/// The reverse of [`in_token`].
pub(super) fn split_token(token: &str) -> (&str, Vec<String>) {
    let Some((arn, keys)) = token.split_once(SEPARATOR) else { return (token, Vec::new()) };
    let decode = |key: &str| String::from_utf8(URL_SAFE_NO_PAD.decode(key).ok()?).ok();
    (arn, keys.split(SEPARATOR).take(TAGS_MAX).filter_map(decode).collect())
}

pub(super) fn check(caller: &Caller, request: &AssumeRoleRequest) -> Result<(), AwsError> {
    let keys: BTreeSet<String> = request.tags.iter().map(|tag| tag.key().to_lowercase()).collect();
    let problem = if keys.len() < request.tags.len() {
        "Duplicate tag keys found. Please note that Tag keys are case insensitive."
    } else if caller.transitive_tag_keys.iter().any(|key| keys.contains(key)) {
        "One of the specified transitive tag keys can't be set because it conflicts with a transitive tag key from the calling session."
    } else if request.transitive_tag_keys.iter().any(|key| !keys.contains(&key.to_lowercase())) {
        "The specified transitive tag key must be included in the requested tags."
    } else {
        return Ok(());
    };
    Err(refused(Aws, "InvalidParameterValue", problem))
}
