//! Reads and writes the files in pipelines' artifacts. The action has checked its role's permission before it asks.

use std::io::Read as _;

use bytes::Bytes;
use drydock_codepipeline::artifacts::{ACCESS_FILE, Access, FileRequest, FileText};
use drydock_kit::Origin::Gap;
use drydock_kit::refused;
use drydock_model::{text_file, zip};
use drydock_requests::Request;
use drydock_services::ALL;
use serde_json::{Value, json};

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::storage::objects::{NewObject, object_request, read_object, write_object};
use crate::{Hooks, Host, Lane};

const PACKAGE: &str = "codepipeline";
/// Bytes of a file whose text an action gets, and of a template. A larger file fails the action.
const TEXT_BYTES_MAX: u64 = 100 * 1_024;
const TEMPLATE_BYTES_MAX: u64 = 1_024 * 1_024;

pub(super) struct Pipelines;

fn invalid(message: impl std::fmt::Display) -> ApiError {
    refused(Gap, "InvalidArtifact", message.to_string()).into()
}

#[tonic::async_trait]
impl Hooks for Pipelines {
    fn packages(&self) -> &'static [&'static str] {
        &[PACKAGE]
    }

    /// One artifact at a time is in memory.
    fn lane(&self, operation: &str, _: &Value) -> Option<Lane> {
        (operation == ACCESS_FILE).then(|| Lane { name: ACCESS_FILE.to_owned(), width: 1 })
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, _: &Caller) -> Result<Option<Request>, ApiError> {
        if request.name().1 != ACCESS_FILE {
            return Ok(None);
        }
        let file: FileRequest = serde_json::from_value(request.fields().map_err(invalid)?).map_err(invalid)?;
        let mut text = String::new();
        match &file.access {
            Access::Read => text = read(host, &file, TEXT_BYTES_MAX).await?,
            Access::Extract(key) => {
                let template = read(host, &file, TEMPLATE_BYTES_MAX).await?;
                put(host, &file.bucket, key, template.into()).await?;
            }
            Access::Write(content) => {
                let archive = zip::write(&[(file.path.as_str(), 0o100_644, content.as_bytes())]).map_err(invalid)?;
                put(host, &file.bucket, &file.key, archive.into()).await?;
            }
        }
        Ok(Some(Request::by_name(&ALL, PACKAGE, ACCESS_FILE, &json!(FileText { text }))?))
    }
}

async fn read(host: &dyn Host, file: &FileRequest, max: u64) -> Result<String, ApiError> {
    let refuse = |problem: String| invalid(format!("The artifact s3://{}/{} {problem}", file.bucket, file.key));
    let object = object_request(&file.bucket, &file.key, None);
    let (archive, _) =
        read_object(host, &object, zip::UNPACKED_BYTES_MAX, |problem| refuse(problem.to_string())).await?;
    let path = file.path.clone();
    let unpacking = tokio::task::spawn_blocking(move || unpack(&archive, path.trim_start_matches("./"), max));
    unpacking.await.map_err(|error| ApiError::Unavailable(error.to_string()))?.map_err(refuse)
}

/// The error is the end of a sentence about the artifact.
fn unpack(archive: &[u8], wanted: &str, max: u64) -> Result<String, String> {
    let mut found = None;
    let result = zip::read(archive, |path, kind, content| {
        if path == wanted && matches!(kind, zip::Kind::File(_)) {
            content.take(max + 1).read_to_end(found.insert(Vec::new()))?;
        }
        Ok(())
    });
    result.map_err(|error| format!("isn't a usable zip: {error}"))?;
    let bytes = found.ok_or_else(|| format!("has no file {wanted}."))?;
    if bytes.len() as u64 > max {
        return Err(format!("has more than {max} bytes in {wanted}."));
    }
    text_file::decode(&bytes).map(Into::into).map_err(|error| format!("has no text in {wanted}: {error}"))
}

/// The key belongs to one attempt of an action, so an object that exists is that of an earlier leader, and is kept.
async fn put(host: &dyn Host, bucket: &str, key: &str, bytes: Bytes) -> Result<(), ApiError> {
    let object = NewObject { bucket, key, if_none_match: Some("*"), ..NewObject::default() };
    match write_object(host, &Caller::root(host.home().clone()), object, bytes).await {
        Err(error) if error.exception() == "PreconditionFailed" => Ok(()),
        result => result,
    }
}
