//! The credential scope that every signed request carries (`Credential=AKID/20261126/us-east-1/ecs/aws4_request`): its third
//! part is the region that the request is about, whether or not its signature is verified.

use drydock_model::arn::{Scope, is_region_name};
use http::{HeaderMap, Uri};

use super::signature::Refused;

/// A credential, taken apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Credential<'a> {
    /// May have slashes of its own.
    pub key_id: &'a str,
    /// The day of the signature, such as `20261126`.
    pub date: &'a str,
    /// The region.
    pub region: &'a str,
    /// The service's signing name.
    pub service: &'a str,
    /// It must be `aws4_request`.
    pub terminator: &'a str,
}

/// Takes a credential apart.
///
/// # Errors
/// It has fewer than five parts, or none of its parts can be a region.
pub fn credential(text: &str) -> Result<Credential<'_>, Refused> {
    let wrong = || {
        Refused::Incomplete(format!(
            "Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, got '{text}'"
        ))
    };
    let mut parts = text.rsplitn(5, '/');
    let mut next = || parts.next().filter(|part| !part.is_empty()).ok_or_else(wrong);
    let (terminator, service, region, date, key_id) = (next()?, next()?, next()?, next()?, next()?);
    if !is_region_name(region) {
        return Err(Refused::Invalid(format!("Credential should be scoped to a valid region, not '{region}'.")));
    }
    Ok(Credential { key_id, date, region, service, terminator })
}

/// The credential that a request is signed with, as it stands there; `None` where it isn't signed.
fn given(headers: &HeaderMap) -> Option<&str> {
    let authorization = headers.get("authorization")?.to_str().ok()?;
    let parts = authorization.strip_prefix("AWS4-HMAC-SHA256")?;
    Some(parts.split(',').find_map(|part| part.trim().strip_prefix("Credential=")).unwrap_or_default())
}

/// The access key id that a request claims.
pub fn key_id(headers: &HeaderMap) -> Option<&str> {
    credential(given(headers)?).ok().map(|credential| credential.key_id)
}

/// The service of the credential scope; `None` where a request has none.
pub fn service(headers: &HeaderMap) -> Option<&str> {
    credential(given(headers)?).ok().map(|credential| credential.service)
}

/// The service that a request is signed for, in any of AWS's ways: also by its query (presigned), for several regions, whose scope
/// names none, and in S3's own way of old.
pub fn signed_for(uri: &Uri, headers: &HeaderMap) -> Option<String> {
    let of_scope = |credential: &str| Some(credential.rsplit('/').nth(1)?.to_owned()).filter(|name| !name.is_empty());
    let authorization = headers.get("authorization").and_then(|value| value.to_str().ok()).unwrap_or_default();
    if authorization.starts_with("AWS4-") {
        let (_, credential) = authorization.split_once("Credential=")?;
        return of_scope(credential.split([',', ' ']).next()?);
    }
    let parameters = || uri.query().unwrap_or_default().split('&').filter_map(|pair| pair.split_once('='));
    let given = |name: &str| parameters().find(|(given, _)| given.eq_ignore_ascii_case(name)).map(|(_, value)| value);
    if let Some(credential) = given("X-Amz-Credential") {
        return of_scope(&credential.replace("%2F", "/").replace("%2f", "/"));
    }
    let of_old = authorization.starts_with("AWS ") || (given("AWSAccessKeyId").is_some() && given("Expires").is_some());
    of_old.then(|| "s3".to_owned())
}

/// The region of the credential scope in this controller's account; without a scope, the region in the host of a queue's URL, or else
/// the controller's own region.
///
/// # Errors
/// As [`credential`].
pub fn of(headers: &HeaderMap, own: &Scope) -> Result<Scope, Refused> {
    let in_host = || Some(headers.get("host")?.to_str().ok()?.strip_prefix("sqs.")?.split_once(".localhost")?.0);
    let region = match given(headers) {
        Some(given) => credential(given)?.region,
        None => in_host().filter(|region| is_region_name(region)).unwrap_or(&own.region),
    };
    Ok(Scope { region: region.to_owned(), account: own.account.clone() })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use drydock_model::arn::Scope;
    use http::HeaderMap;

    use super::of;

    #[test]
    fn an_unsigned_request_to_a_queue_s_url_is_for_the_queue_s_region() {
        let own = Scope { region: "us-east-1".to_owned(), account: "0".repeat(12) };
        let headers = HeaderMap::from_iter([(http::header::HOST, "sqs.eu-west-1.localhost:4566".parse().unwrap())]);
        assert_eq!(of(&headers, &own).unwrap().region, "eu-west-1");
    }
    use crate::signature::Refused;

    #[test]
    fn the_region_is_that_of_the_credential_scope() {
        let own = Scope { region: "us-east-1".into(), account: "000000000000".into() };
        let region = |authorization: &str| {
            let mut headers = HeaderMap::new();
            if !authorization.is_empty() {
                headers.insert("authorization", authorization.parse().unwrap());
            }
            of(&headers, &own).map(|scope| scope.region)
        };
        let signed = |scope: &str| format!("AWS4-HMAC-SHA256 Credential={scope}, SignedHeaders=host, Signature=0");
        assert_eq!(region("").unwrap(), "us-east-1");
        assert_eq!(region("Bearer x").unwrap(), "us-east-1");
        assert_eq!(region(&signed("AKID/20261126/eu-central-1/ecs/aws4_request")).unwrap(), "eu-central-1");
        assert_eq!(region(&signed("AKID/20261126/eu-north-1/sts/aws4_request")).unwrap(), "eu-north-1");
        // Access keys may have slashes of their own.
        assert_eq!(region(&signed("a/b/20261126/eu-west-1/ecs/aws4_request")).unwrap(), "eu-west-1");
        for wrong in ["", "AKID", "us-east-1/ecs/aws4_request", "AKID/x//ecs/aws4_request"] {
            let refused = region(&signed(wrong)).unwrap_err();
            assert!(
                matches!(&refused, Refused::Incomplete(text) if text.ends_with(&format!("got '{wrong}'"))),
                "{refused}"
            );
        }
        let refused = region(&signed("AKID/x/EU/ecs/aws4_request")).unwrap_err();
        assert_eq!(refused.to_string(), "Credential should be scoped to a valid region, not 'EU'.");
    }
}
