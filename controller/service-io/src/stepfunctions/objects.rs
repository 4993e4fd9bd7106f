//! The calls of Task states to S3, whose bodies are blobs and whose buckets are all in the controllers' own region.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::Gap;
use drydock_kit::blobs::Blob;
use drydock_kit::refused;
use drydock_requests::Request;
use drydock_services::ALL;
use drydock_state::Command;
use drydock_stepfunctions::{VALUE_BYTES_MAX, relayed_response, response_too_large};
use md5::{Digest as _, Md5};
use serde_json::{Value, json};

use super::relay::take_client;
use crate::Host;
use crate::host::answers::unexpected;
use crate::host::blobs::BlobError;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;

/// The fields of a read that only the AWS port obeys.
const FIELDS_OF_PORT: [&str; 6] =
    ["IfMatch", "IfModifiedSince", "IfNoneMatch", "IfUnmodifiedSince", "PartNumber", "Range"];

fn unavailable(error: &BlobError) -> ApiError {
    ApiError::Unavailable(error.to_string())
}

pub(super) async fn carry_out(host: &dyn Host, request: &Request, caller: &mut Caller) -> Result<Command, ApiError> {
    let (package, operation) = request.name();
    let mut fields = request.fields().map_err(|_| unexpected(operation))?;
    if let Some(field) = FIELDS_OF_PORT.into_iter().find(|field| !request.is_write() && fields.get(*field).is_some()) {
        return Err(refused(Gap, "NotImplemented", format!("Drydock doesn't support {field} in a Task state.")).into());
    }
    if operation == "PutObject" {
        store_body(host, &mut fields).await?;
    }
    // In the call's own entry, the write happens exactly once, and its notifications keep the execution's lineage.
    if request.is_write() && caller.scope == *host.home() {
        let write = Request::by_name(&ALL, package, operation, &fields)?;
        return crate::Draft { state: &host.view().now().state, caller, seed: host.seed() }.command(host, write);
    }
    let client = Caller { scope: host.home().clone(), ..take_client(caller) };
    let mut response = host.call(&client, package, operation, fields).await?;
    if matches!(operation, "GetObject" | "HeadObject") {
        let blobs: Vec<Blob> = serde_json::from_value(response["Blobs"].take()).map_err(|_| unexpected(operation))?;
        let size: u64 = blobs.iter().map(|blob| blob.size).sum();
        response["ContentLength"] = size.into();
        set_default(&mut response, "ContentType", json!("binary/octet-stream"));
        set_default(&mut response, "Metadata", json!({}));
        if operation == "GetObject" {
            if size > VALUE_BYTES_MAX as u64 {
                return Err(response_too_large().into());
            }
            let body = host.load_blobs(&blobs).await.map_err(|error| unavailable(&error))?;
            response["Body"] = STANDARD.encode(body).into();
        }
    }
    Ok(Command::Call(relayed_response(&response)?))
}

fn set_default(fields: &mut Value, name: &str, default: Value) {
    if fields[name].is_null() {
        fields[name] = default;
    }
}

/// Replaces the body with its blob, and adds what AWS's SDK for Java sends with a text.
async fn store_body(host: &dyn Host, fields: &mut Value) -> Result<(), ApiError> {
    let encoded = drydock_kit::resources::text(&fields["Body"].take());
    let body = STANDARD.decode(encoded).map_err(|_| unexpected("an object's body"))?;
    fields["ETag"] = format!("\"{}\"", hex::encode(Md5::digest(&body))).into();
    fields["Checksum"] = json!({ "ChecksumCRC32": STANDARD.encode(crc32fast::hash(&body).to_be_bytes()) });
    set_default(fields, "ContentType", json!("text/plain; charset=UTF-8"));
    let kept = host.store_blob(body.into()).await.map_err(|error| unavailable(&error))?;
    fields["Blobs"] = json!([kept.blob]);
    Ok(())
}
