//! The URLs from which clients download the zip of a function or a layer. As on AWS, such a URL needs no signature, and soon expires.

use axum::routing::MethodFilter;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use drydock_kit::Origin::Aws;
use drydock_kit::blobs::Blob;
use drydock_kit::{Millis, refused};
use drydock_lambda::proto::lambda::{GetFunctionResponse, GetLayerVersionResponse, PublishLayerVersionResponse};
use drydock_requests::Response;
use drydock_state::row::Sealed;
use http::Uri;

use crate::host::errors::ApiError;
use crate::{Host, Link};

/// The rest of a URL is the zip's blob and the time of expiry, sealed for this path.
const PATH: &str = "/_drydock/lambda/code/";
const VALID_MS: Millis = 600_000;

pub(super) fn link() -> Link {
    Link { package: "lambda", method: MethodFilter::GET, route: format!("{PATH}{{token}}"), body_bytes_max: 0 }
}

/// `None` if there is no zip, no AWS port or no usable key for secrets.
fn url(host: &dyn Host, sha256: &str, size: i64) -> Option<String> {
    let size = u64::try_from(size).ok().filter(|size| *size > 0)?;
    let digest = format!("sha256:{}", hex::encode(STANDARD.decode(sha256).ok()?));
    let grant = serde_json::to_vec(&(Blob { digest, size }, host.clock().now_ms() + VALID_MS)).ok()?;
    let token = host.vault().seal(PATH, host.seed(), &grant).ok()?;
    Some(format!("{}{PATH}{}", host.aws_url()?.trim_end_matches('/'), URL_SAFE_NO_PAD.encode(token.as_bytes())))
}

pub(super) fn add_location(host: &dyn Host, response: &mut Response) {
    if let Some(GetFunctionResponse { configuration: Some(function), code: Some(code), .. }) = response.message_mut() {
        code.location = url(host, function.code_sha256(), function.code_size());
    } else if let Some(GetLayerVersionResponse { content: Some(content), .. }) = response.message_mut() {
        content.location = url(host, content.code_sha256(), content.code_size());
    } else if let Some(PublishLayerVersionResponse { content: Some(content), .. }) = response.message_mut() {
        content.location = url(host, content.code_sha256(), content.code_size());
    }
}

fn granted(host: &dyn Host, uri: &Uri) -> Option<Blob> {
    let token = URL_SAFE_NO_PAD.decode(uri.path().strip_prefix(PATH)?).ok()?;
    let grant = host.vault().open(PATH, &Sealed::new(token)).ok()?;
    let (blob, expires_at): (Blob, Millis) = serde_json::from_slice(&grant).ok()?;
    (host.clock().now_ms() < expires_at).then_some(blob)
}

pub(super) async fn load(host: &dyn Host, uri: &Uri) -> Result<Vec<u8>, ApiError> {
    let blob = granted(host, uri).ok_or_else(|| refused(Aws, "AccessDenied", "The URL is invalid or has expired."))?;
    // The port counts a response only once it exists, so zips are loaded one at a time.
    let _turn = host.services().functions.downloading.lock().await;
    host.load_blobs(&[blob]).await.map_err(|error| super::code::unstored(&error))
}
