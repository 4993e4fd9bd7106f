//! Uploads through a form (presigned POST). A form becomes a PutObject whose headers are the form's fields.

use std::ops::RangeInclusive;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Uri};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use drydock_aws_http::failure::Failure;
use drydock_aws_http::header;
use drydock_aws_http::passage::Upload;
use drydock_aws_http::services::Service;
use drydock_kit::blobs::BLOB_BYTES_MAX;
use drydock_kit::resources::{items, text};
use drydock_protocols::{Answer, Protocol, Sent};
use drydock_service_io::host::caller::Caller;
use futures_util::{Stream, stream};
use percent_encoding::utf8_percent_encode;
use serde_json::Value;

use super::form_data::{Fields, FormData};
use super::pages::{self, Signature};
use super::payload::Payload;
use super::presigned::{Claim, ESCAPED, TOKEN};
use super::{Call, fields, form_policy, objects, refused, route};
use crate::Port;

const OPERATION: &str = "PutObject";
/// The fields beside `x-amz-…` that are stored as the object's headers.
const HEADERS: [&str; 6] =
    ["cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires"];

/// Stores the file of a form.
pub(super) async fn upload(
    port: &dyn Port,
    service: &'static Service,
    head: &Parts,
    path: &str,
    body: Upload,
) -> Result<Answer, Failure> {
    let content_type = header(&head.headers, "content-type").filter(|_| route::is_form(&head.method, &head.headers));
    let content_type = content_type.ok_or_else(|| {
        refused("PreconditionFailed", "At least one of the pre-conditions you specified did not hold")
            .with("Condition", "Bucket POST must be of the enclosure-type multipart/form-data")
    })?;
    let mut form = FormData::new(content_type, Body::new(body))?;
    let (mut fields, file_name) = form.fields().await?;
    let bucket = route::bucket(path);
    let key = key_of(&fields, file_name.as_deref())?;
    // The policy must judge the object that is written, whatever the form says.
    fields.insert("bucket".to_owned(), bucket.to_owned());
    fields.insert("key".to_owned(), key.clone());
    let (caller, sizes) = admit(port, head, path, &fields).await?;

    let headers = headers_of(service, &fields)?;
    let object_path = format!("/{bucket}/{}", escaped(&key));
    let members =
        super::read(port, service.model(), OPERATION, &Sent { path: &object_path, ..Sent::default() }, &headers)?;
    let mut call = Call::authorized(port, (service, OPERATION), head, caller, members)?;
    // `admit` has refused a policy without a signature.
    pages::check(&call, || match fields.contains_key("policy") {
        true => Signature::with_token(port, fields.get(TOKEN).map(String::as_str)),
        false => Signature::in_head(port, head),
    })?;
    objects::keep(&mut call, payload_of(&fields)?, file(form, sizes)).await?;
    let stored = call.finish().await?;
    let mut answer = call.written(&stored)?;
    let location = format!("{}/{}", fields::own_url(&call).trim_end_matches('/'), escaped(&key));
    let facts = [("Bucket", bucket.to_owned()), ("Key", key), ("ETag", text(&stored["ETag"]))];
    report(&mut answer, &fields, location, &facts);
    Ok(answer)
}

fn escaped(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

fn required<'a>(fields: &'a Fields, name: &str) -> Result<&'a str, Failure> {
    fields.get(&name.to_ascii_lowercase()).map(String::as_str).ok_or_else(|| {
        let message = format!("Bucket POST must contain a field named '{name}'.  If it is specified, please check the order of the fields.");
        refused("InvalidArgument", message).with("ArgumentName", name).with("ArgumentValue", "")
    })
}

fn key_of(fields: &Fields, file_name: Option<&str>) -> Result<String, Failure> {
    const VARIABLE: &str = "${filename}";
    const KEY_BYTES_MAX: usize = 1_024;
    let template = required(fields, "key")?;
    let file_name = file_name.unwrap_or(VARIABLE);
    if template.matches(VARIABLE).count() * file_name.len() > KEY_BYTES_MAX {
        return Err(refused("KeyTooLongError", "Your key is too long"));
    }
    let key = template.replace(VARIABLE, file_name);
    if key.is_empty() {
        Err(refused("InvalidArgument", "User key must have a length greater than 0."))
    } else {
        Ok(key)
    }
}

/// The form's signer, and the sizes that its policy allows.
async fn admit(
    port: &dyn Port,
    head: &Parts,
    path: &str,
    fields: &Fields,
) -> Result<(Caller, RangeInclusive<u64>), Failure> {
    let has_any = |names: &[&str]| names.iter().any(|name| fields.contains_key(*name));
    let field = |name: &str| required(fields, name);
    let claim = if has_any(&["x-amz-algorithm", "x-amz-credential", "x-amz-signature"]) {
        Claim::version_4(
            field("X-Amz-Algorithm")?,
            field("X-Amz-Credential")?,
            field("X-Amz-Signature")?,
            field("policy")?,
        )?
    } else if has_any(&["awsaccesskeyid", "signature"]) {
        Claim::version_2(field("AWSAccessKeyId")?, field("Signature")?, field("policy")?)
    } else if has_any(&["policy"]) || port.wants_signatures() {
        // A signature in the URL or in a header wouldn't cover the key.
        return Err(refused("AccessDenied", "Access Denied"));
    } else {
        return Ok((super::sender(port, head, path).await?, 0..=BLOB_BYTES_MAX));
    };
    let caller = claim.signer(port, head, fields.get(TOKEN).map(String::as_str), None).await?;
    // No SDK signs a text that isn't Base64, so such a policy was damaged afterwards.
    let policy = STANDARD.decode(field("policy")?.replace(['\r', '\n'], "")).map_err(|_| claim.mismatch())?;
    Ok((caller, form_policy::check(&policy, fields, port.host().clock().wall_ms())?))
}

fn headers_of(service: &'static Service, fields: &Fields) -> Result<Vec<(String, String)>, Failure> {
    let mut headers = Vec::new();
    for (name, value) in fields {
        match name.as_str() {
            "acl" => headers.push(("x-amz-acl".to_owned(), value.clone())),
            "tagging" => headers.push(("x-amz-tagging".to_owned(), tags_as_query(service, value)?)),
            other if route::is_amz(other) || HEADERS.contains(&other) => headers.push(route::as_header(name, value)),
            _ => {}
        }
    }
    Ok(headers)
}

/// A form has its tags in the XML of PutObjectTagging.
fn tags_as_query(service: &'static Service, xml: &str) -> Result<String, Failure> {
    let sent = Sent { path: "/bucket/key", body: xml.as_bytes(), ..Sent::default() };
    let document = Protocol::RestXml.read(service.model(), "PutObjectTagging", &sent).ok();
    let request = document.and_then(|document| serde_json::from_slice::<Value>(&document).ok());
    let request = request.ok_or_else(drydock_service_io::storage::buckets::malformed)?;
    let pairs = items(&request["Tagging"]["TagSet"])
        .iter()
        .map(|tag| ["Key", "Value"].map(|part| escaped(&text(&tag[part]))).join("="));
    Ok(pairs.collect::<Vec<_>>().join("&"))
}

fn payload_of(fields: &Fields) -> Result<Payload, Failure> {
    let mut headers = HeaderMap::new();
    for (name, value) in fields.iter().filter(|(name, _)| *name == "content-md5" || name.starts_with("x-amz-checksum-"))
    {
        let (Ok(header), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) else {
            return Err(refused("InvalidRequest", format!("Value for {name} header is invalid.")));
        };
        headers.insert(header, value);
    }
    Payload::of(&headers)
}

/// The file's bytes. The stream fails as soon as it is too long, so an oversized file is never stored.
fn file(form: FormData, sizes: RangeInclusive<u64>) -> impl Stream<Item = Result<Bytes, Failure>> {
    let (min, max) = sizes.into_inner();
    stream::try_unfold((form, 0_u64), move |(mut form, before)| async move {
        let part = form.next_part().await?;
        let size = before + part.as_ref().map_or(0, Bytes::len) as u64;
        let error = if size > max {
            refused("EntityTooLarge", "Your proposed upload exceeds the maximum allowed size")
                .with("MaxSizeAllowed", max)
        } else if part.is_none() && size < min {
            refused("EntityTooSmall", "Your proposed upload is smaller than the minimum allowed size")
                .with("MinSizeAllowed", min)
        } else {
            return Ok(part.map(|part| (part, (form, size))));
        };
        Err::<_, Failure>(error.with("ProposedSize", size))
    })
}

/// Turns the response into the redirect or the status that the form asks for.
fn report(answer: &mut Answer, fields: &Fields, mut location: String, facts: &[(&str, String)]) {
    let is_absolute =
        |url: &&String| url.parse::<Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    let redirect = fields.get("success_action_redirect").or(fields.get("redirect")).filter(is_absolute);
    answer.body.clear();
    answer.status = match (redirect, fields.get("success_action_status").map(String::as_str)) {
        (Some(url), _) => {
            let (target, fragment) = url.split_at(url.find('#').unwrap_or(url.len()));
            let pairs: Vec<_> =
                facts.iter().map(|(name, value)| format!("{}={}", name.to_lowercase(), escaped(value))).collect();
            location = format!("{target}{}{}{fragment}", if target.contains('?') { '&' } else { '?' }, pairs.join("&"));
            303
        }
        (None, Some("201")) => {
            let element = |name: &str, value: &str| {
                format!("<{name}>{}</{name}>", value.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;"))
            };
            let others: String = facts.iter().map(|(name, value)| element(name, value)).collect();
            let elements = element("Location", &location) + &others;
            answer.body =
                format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<PostResponse>{elements}</PostResponse>")
                    .into_bytes();
            201
        }
        (None, Some("200")) => 200,
        (None, _) => 204,
    };
    answer.headers.push(("location".to_owned(), location));
}
