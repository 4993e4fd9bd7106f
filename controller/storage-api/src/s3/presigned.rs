//! The signatures in URLs and forms, in versions 2 and 4. A signature is verified if the cluster knows the key's secret. Otherwise only
//! the mistakes that show without the secret are found, such as an expired URL.
//!
//! The signed text is built here because S3's errors quote it, and AWS's signer doesn't reveal it.

use std::collections::BTreeSet;
use std::time::SystemTime;

use axum::http::request::Parts;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_aws_http::failure::Failure;
use drydock_aws_http::header;
use drydock_kit::Origin::Aws;
use drydock_kit::{AwsError, Millis, refused, timestamp};
use drydock_service_io::host::caller::Caller;
use drydock_wire::limits::AWS_SIGNATURE_SKEW_MAX;
use drydock_wire::{scope, signature};
use hmac::{Hmac, KeyInit as _, Mac as _};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode, utf8_percent_encode};
use sha1::Sha1;
use sha2::{Digest as _, Sha256};

use super::{S3, SIGNED, route};
use crate::Port;

/// The characters that S3 escapes in a parameter, and in a path.
pub(super) const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
const ESCAPED_IN_PATH: &AsciiSet = &ESCAPED.remove(b'/');
pub(super) const TOKEN: &str = "x-amz-security-token";
const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const VERSION_2: [&str; 3] = ["AWSAccessKeyId", "Signature", "Expires"];
const VERSION_4: [&str; 6] =
    ["X-Amz-Credential", "X-Amz-Signature", "X-Amz-Algorithm", "X-Amz-Date", "X-Amz-SignedHeaders", "X-Amz-Expires"];
/// The longest life of a URL of version 4.
const LIFE_SECONDS_MAX: u64 = 7 * 86_400;

/// A client's claim that a key has signed a text.
#[derive(Default)]
pub(super) struct Claim {
    key_id: String,
    /// `DATE/REGION/s3/aws4_request`. Version 2 has none.
    scope: Option<String>,
    signature: String,
    text: String,
    canonical_request: Option<String>,
}

impl Claim {
    pub(super) fn version_2(key_id: &str, signature: &str, text: &str) -> Self {
        Self { key_id: key_id.to_owned(), signature: signature.to_owned(), text: text.to_owned(), ..Self::default() }
    }

    pub(super) fn version_4(algorithm: &str, credential: &str, signature: &str, text: &str) -> Result<Self, AwsError> {
        if algorithm != ALGORITHM {
            return Err(malformed(&format!("X-Amz-Algorithm only supports \"{ALGORITHM}\"")));
        }
        let message = "Error parsing the X-Amz-Credential parameter; the Credential is mal-formed; expecting \
                       \"<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request\".";
        let parts = scope::credential(credential)
            .ok()
            .filter(|parts| parts.service == S3 && parts.terminator == "aws4_request");
        let parts = parts.ok_or_else(|| malformed(message))?;
        let scope = [parts.date, parts.region, parts.service, parts.terminator].join("/");
        Ok(Self { scope: Some(scope), ..Self::version_2(parts.key_id, signature, text) })
    }

    fn expected_signature(&self, secret: &str) -> Option<String> {
        let Some(scope) = &self.scope else {
            let mac = Hmac::<Sha1>::new_from_slice(secret.as_bytes()).ok()?;
            return Some(STANDARD.encode(mac.chain_update(&self.text).finalize().into_bytes()));
        };
        let mut key = format!("AWS4{secret}").into_bytes();
        for part in scope.split('/').chain([self.text.as_str()]) {
            key = Hmac::<Sha256>::new_from_slice(&key).ok()?.chain_update(part).finalize().into_bytes().to_vec();
        }
        Some(hex::encode(key))
    }

    pub(super) fn mismatch(&self) -> AwsError {
        let message = "The request signature we calculated does not match the signature you provided. Check your key and signing method.";
        let mut error = refused(Aws, "SignatureDoesNotMatch", message)
            .with(":status", 403)
            .with("AWSAccessKeyId", self.key_id.as_str())
            .with("SignatureProvided", self.signature.as_str());
        for (name, text) in [("StringToSign", Some(&self.text)), ("CanonicalRequest", self.canonical_request.as_ref())]
        {
            let Some(text) = text else { continue };
            let bytes: Vec<String> = text.bytes().map(|byte| format!("{byte:02x}")).collect();
            error = error.with(name, text.as_str()).with(&format!("{name}Bytes"), bytes.join(" "));
        }
        error
    }

    /// The signer. If the key's secret is known, the signature must match, and `flaw` refuses the request.
    pub(super) async fn signer(
        &self,
        port: &dyn Port,
        head: &Parts,
        token: Option<&str>,
        flaw: Option<&AwsError>,
    ) -> Result<Caller, Failure> {
        let check = |secret: &str| match (flaw, self.expected_signature(secret)) {
            (Some(flaw), _) => Err(Failure::from(flaw.clone())),
            (None, Some(expected)) if signature::same(&expected, &self.signature) => Ok(()),
            (None, _) => Err(Failure::from(self.mismatch())),
        };
        port.presigner(head, &self.key_id, token, &check).await
    }
}

fn malformed(message: &str) -> AwsError {
    refused(Aws, "AuthorizationQueryParametersError", message)
}

/// Whether a parameter's name has an escaped letter, digit or hyphen. Signatures cover decoded names, but routes compare names as they
/// are sent, so a URL that was signed for `?tagging` would otherwise read the object itself as `?%74agging`.
fn has_disguised_name(query: &str) -> bool {
    let names = query.split('&').filter_map(|pair| pair.split('=').next());
    let escapes = names.flat_map(|name| name.split('%').skip(1));
    let mut bytes = escapes.filter_map(|escape| u8::from_str_radix(escape.get(..2)?, 16).ok());
    bytes.any(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

/// A request whose query has a signature.
pub(super) struct Url<'a> {
    head: &'a Parts,
    /// Decoded in the same way as for the operation, so that the signature covers what the operation sees.
    parameters: Vec<(String, String)>,
}

impl<'a> Url<'a> {
    /// `None` if the request is signed in a header, or not at all.
    pub(super) fn of(head: &'a Parts) -> Option<Self> {
        let query = head.uri.query().filter(|_| !head.headers.contains_key("authorization"))?;
        let decode = |text: &str| percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned();
        let pairs =
            query.split('&').filter(|pair| !pair.is_empty()).map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let url = Self { head, parameters: pairs.map(|(name, value)| (decode(name), decode(value))).collect() };
        let is_signed = VERSION_2[..2].iter().chain(&VERSION_4[..2]).any(|name| url.get(name).is_some());
        is_signed.then_some(url)
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.parameters.iter().find(|(given, _)| given.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
    }

    /// The claim, and the flaw that shows without the secret.
    fn read(&self, port: &dyn Port, path: &str) -> Result<(Claim, Option<AwsError>), AwsError> {
        let is_version_4 = VERSION_4[..2].iter().any(|name| self.get(name).is_some());
        let now = port.host().clock().wall_ms();
        if is_version_4 { self.version_4(now) } else { self.version_2(path, now) }
    }

    /// The signer, unless the URL is malformed or has expired.
    pub(super) async fn signer(&self, port: &dyn Port, path: &str) -> Result<Caller, Failure> {
        let (claim, flaw) = self.read(port, path)?;
        let flaw = flaw.or_else(|| self.head.uri.query().is_some_and(has_disguised_name).then(|| claim.mismatch()));
        let caller = claim.signer(port, self.head, self.get(TOKEN), flaw.as_ref()).await?;
        flaw.map_or(Ok(caller), |flaw| Err(flaw.into()))
    }

    /// All values of a header, joined as for a signature.
    fn header(&self, name: &str) -> Option<String> {
        let words =
            |bytes: &[u8]| String::from_utf8_lossy(bytes).split_ascii_whitespace().collect::<Vec<_>>().join(" ");
        let values: Vec<String> = self.head.headers.get_all(name).iter().map(|value| words(value.as_bytes())).collect();
        (!values.is_empty()).then(|| values.join(","))
    }

    /// See [`Self::read`].
    fn version_2(&self, path: &str, now: Millis) -> Result<(Claim, Option<AwsError>), AwsError> {
        let [Some(key_id), Some(signature), Some(expires)] = VERSION_2.map(|name| self.get(name)) else {
            return Err(refused(
                Aws,
                "AccessDenied",
                "Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters",
            ));
        };
        let end = expires
            .parse()
            .map_err(|_| refused(Aws, "AccessDenied", "Invalid date (should be seconds since epoch)"))?;
        let [md5, content_type] =
            ["content-md5", "content-type"].map(|name| header(&self.head.headers, name).unwrap_or(""));
        let mut lines = Vec::from([self.head.method.as_str(), md5, content_type, expires].map(str::to_owned));
        let sent = self.head.headers.keys().filter_map(|name| Some((name.to_string(), self.header(name.as_str())?)));
        let hoisted = self.parameters.iter().map(|(name, value)| (name.to_ascii_lowercase(), value.trim().to_owned()));
        let mut headers: Vec<_> = sent.chain(hoisted).filter(|(name, _)| route::is_amz(name)).collect();
        headers.sort_unstable();
        headers.dedup();
        lines.extend(headers.iter().map(|(name, value)| format!("{name}:{value}")));
        let mut subresources: Vec<_> =
            self.parameters.iter().filter(|(name, _)| route::is_signed_parameter(name)).collect();
        subresources.sort_unstable();
        let pairs = subresources
            .iter()
            .map(|(name, value)| if value.is_empty() { name.clone() } else { format!("{name}={value}") });
        let query = pairs.collect::<Vec<_>>().join("&");
        lines.push(if query.is_empty() { path.to_owned() } else { format!("{path}?{query}") });
        let claim = Claim::version_2(key_id, signature, &lines.join("\n"));
        // botocore repeats the signed values of these two headers in the query.
        let differs = |name: &str, sent: &str| self.get(name).is_some_and(|signed| signed != sent);
        let mismatch = (differs("content-md5", md5) || differs("content-type", content_type)).then(|| claim.mismatch());
        Ok((claim, expiry(end, now).or(mismatch)))
    }

    /// See [`Self::read`].
    fn version_4(&self, now: Millis) -> Result<(Claim, Option<AwsError>), AwsError> {
        let [Some(credential), Some(signature), Some(algorithm), Some(date), Some(signed), Some(life)] =
            VERSION_4.map(|name| self.get(name))
        else {
            return Err(malformed(
                "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, X-Amz-Signature, X-Amz-Date, \
                 X-Amz-SignedHeaders, and X-Amz-Expires parameters.",
            ));
        };
        let mut claim = Claim::version_4(algorithm, credential, signature, "")?;
        let start = signature::time(date).and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok());
        let start = start
            .ok_or_else(|| malformed("X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\""))?
            .as_secs();
        let life: u64 = life.parse().map_err(|_| malformed("X-Amz-Expires should be a number"))?;
        if life > LIFE_SECONDS_MAX {
            return Err(malformed(
                "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than 604800 seconds",
            ));
        }
        let names: BTreeSet<&str> = signed.split(';').collect();
        let canonical = self.canonical_request(&names);
        let scope = claim.scope.as_deref().unwrap_or("");
        claim.text = format!("{ALGORITHM}\n{date}\n{scope}\n{}", hex::encode(Sha256::digest(&canonical)));
        claim.canonical_request = Some(canonical);
        let needs_signature =
            |name: &&str| *name == "host" || (route::is_amz(name) && *name != SIGNED && *name != "x-amz-cf-id");
        let sent = self.head.headers.keys().map(|name| name.as_str());
        let unsigned: Vec<&str> = sent.filter(needs_signature).filter(|name| !names.contains(name)).collect();
        let flaw = if let Some(expired) = expiry(start + life, now) {
            Some(expired.with("X-Amz-Expires", life))
        } else if start > now / 1_000 + AWS_SIGNATURE_SKEW_MAX.as_secs() {
            Some(refused(Aws, "AccessDenied", "Request is not yet valid"))
        } else if !unsigned.is_empty() {
            let error = refused(Aws, "AccessDenied", "There were headers present in the request which were not signed");
            Some(error.with("HeadersNotSigned", unsigned.join(", ")))
        } else {
            names.iter().any(|name| self.signed_value(name).is_none()).then(|| claim.mismatch())
        };
        Ok((claim, flaw))
    }

    /// Some SDKs sign a header, and then move it into the query.
    fn signed_value(&self, name: &str) -> Option<String> {
        let is_canonical = !name.bytes().any(|byte| byte.is_ascii_uppercase());
        is_canonical.then(|| self.header(name).or_else(|| self.get(name).map(str::to_owned))).flatten()
    }

    fn canonical_request(&self, signed: &BTreeSet<&str>) -> String {
        let path: Vec<u8> = percent_decode_str(self.head.uri.path()).collect();
        let encode = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
        let covered = self.parameters.iter().filter(|(name, _)| name != "X-Amz-Signature");
        let mut pairs: Vec<_> = covered.map(|(name, value)| [encode(name), encode(value)]).collect();
        pairs.sort_unstable();
        let query = pairs.iter().map(|pair| pair.join("=")).collect::<Vec<_>>().join("&");
        let mut lines = vec![self.head.method.to_string(), percent_encode(&path, ESCAPED_IN_PATH).to_string(), query];
        lines.extend(signed.iter().map(|name| format!("{name}:{}", self.signed_value(name).unwrap_or_default())));
        let payload =
            self.header(SIGNED).filter(|_| signed.contains(SIGNED)).unwrap_or_else(|| "UNSIGNED-PAYLOAD".to_owned());
        lines.extend([String::new(), signed.iter().copied().collect::<Vec<_>>().join(";"), payload]);
        lines.join("\n")
    }
}

/// S3's error, if a URL that is valid until the second `end` has expired.
fn expiry(end: u64, now: Millis) -> Option<AwsError> {
    let shown = |seconds: u64| timestamp(seconds * 1_000).to_string();
    (end < now / 1_000).then(|| {
        refused(Aws, "AccessDenied", "Request has expired")
            .with("Expires", shown(end))
            .with("ServerTime", shown(now / 1_000))
    })
}

#[cfg(test)]
mod tests {
    use super::has_disguised_name;

    #[test]
    fn only_needless_escapes_in_names_are_disguises() {
        for query in ["%74agging", "partNumber=1&upload%49d=a", "if%2dnone-match=*"] {
            assert!(has_disguised_name(query), "{query}");
        }
        for query in ["", "tagging", "prefix=%74", "x-amz-meta-a%21=b", "a%", "a%7"] {
            assert!(!has_disguised_name(query), "{query}");
        }
    }
}
