//! Layers that clients upload and download through ECR's own operations instead of the registry.
//!
//! The controller that gets a request stores its bytes, and puts their `blob` into the request. Each part is a blob in the state, so any
//! controller can take the next part.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::rows::{set, text};
use drydock_kit::table::{Answered, Change, Decided, Members, Records, Row, typed};
use drydock_kit::{AwsError, Leader, Millis, refused};
use drydock_model::ids::hyphenated;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::images::{Layer, PUSH_MS, keep_layer, repository, within};
use super::{check_request, invalid_parameter};
use crate::blobs::Blob;

/// Bytes of a layer, which a controller holds in memory to join its parts or to send it. A larger layer is refused.
const LAYER_BYTES_MAX: u64 = 64 << 20;
/// Bytes of a part that clients are advised to send.
const PART_BYTES: u64 = 10 << 20;
/// Parts of an upload. A further part is refused.
const PARTS_MAX: usize = 256;
/// Unfinished uploads of a repository. A further upload ends the one that has been idle the longest.
const UPLOADS_MAX: usize = 256;

/// An unfinished upload, under its repository and its id.
#[derive(Serialize, Deserialize)]
pub(crate) struct Upload {
    pub(crate) parts: Vec<Blob>,
    /// The time of its latest request.
    used: Millis,
}

impl Row for Upload {
    const PREFIX: &'static str = "ecr/upload/";
}

impl Upload {
    /// Removes a repository's uploads that have been idle for as long as a push may take.
    pub(super) fn abandoned(records: &Records<'_>, repository: &str) -> Vec<Change> {
        let prefix = within(repository);
        let idle =
            Self::under(records, &prefix).filter(|(_, upload)| upload.used.saturating_add(PUSH_MS) <= records.now);
        idle.map(|(id, _)| Self::remove(&format!("{prefix}{id}"))).collect()
    }

    fn size(&self) -> u64 {
        self.parts.iter().map(|part| part.size).sum()
    }
}

/// The fields that name an upload.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Named {
    repository_name: String,
    upload_id: String,
}

impl Named {
    fn row(&self) -> String {
        within(&self.repository_name) + &self.upload_id
    }

    /// The upload as AWS's messages name it.
    fn described(&self, records: &Records<'_>) -> String {
        format!("The upload with id '{}' {}", self.upload_id, self.place(records))
    }

    fn place(&self, records: &Records<'_>) -> String {
        format!(
            "in the repository with name '{}' in registry with id '{}'",
            self.repository_name, records.scope.account
        )
    }

    fn find(&self, records: &Records<'_>) -> Result<Upload, AwsError> {
        repository(records, &self.repository_name)?;
        Upload::get(records, &self.row()).ok_or_else(|| {
            let message = format!("{} does not exist", self.described(records));
            refused(Origin::missing(&self.upload_id), "UploadNotFoundException", message)
        })
    }

    fn find_with_parts(&self, records: &Records<'_>) -> Result<Upload, AwsError> {
        let upload = self.find(records)?;
        if upload.parts.is_empty() {
            let message = format!("{} cannot be completed because it does not have any parts", self.described(records));
            return Err(refused(Aws, "EmptyUploadException", message));
        }
        Ok(upload)
    }

    fn response(&self, records: &Records<'_>) -> Members {
        set(
            json!({ "registryId": records.scope.account, "repositoryName": self.repository_name, "uploadId": self.upload_id }),
        )
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Part {
    part_first_byte: i64,
    part_last_byte: i64,
    blob: Blob,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Completion {
    layer_digests: Vec<String>,
    /// All parts, joined.
    blob: Blob,
}

/// Refuses a request whose bytes no controller has stored, so that they never enter the log.
pub(super) fn require_blob(_: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    if given.contains_key("blob") {
        return Ok(());
    }
    Err(refused(Gap, "InvalidParameterException", "Only clients can upload layers. Workflows and schedules can't."))
}

fn too_large() -> AwsError {
    let message = format!(
        "ECR's operations take layers of up to {} MiB in {PARTS_MAX} parts here. Use the registry for larger layers.",
        LAYER_BYTES_MAX >> 20
    );
    refused(Gap, "LimitExceededException", message)
}

/// InitiateLayerUpload.
pub(super) fn initiate(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let name = text(given, "repositoryName");
    repository(records, name)?;
    let (prefix, id) = (within(name), hyphenated(records.bits));
    let mut changes = vec![Upload { parts: Vec::new(), used: records.now }.put(&format!("{prefix}{id}"))];
    if Upload::count(records, &prefix) >= UPLOADS_MAX {
        let idlest = Upload::under(records, &prefix).min_by_key(|(_, upload)| upload.used);
        changes.extend(idlest.map(|(other, _)| Upload::remove(&format!("{prefix}{other}"))));
    }
    Ok((changes, set(json!({ "uploadId": id, "partSize": PART_BYTES }))))
}

/// UploadLayerPart.
pub(super) fn add_part(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (named, part): (Named, Part) = (typed(given)?, typed(given)?);
    let mut upload = named.find(records)?;
    let (first, last, received) = (part.part_first_byte, part.part_last_byte, upload.size());
    if u64::try_from(first) != Ok(received) {
        let message = format!("First byte of the layer part is {first} instead of {received}");
        return Err(refused(Aws, "InvalidLayerPartException", message));
    }
    let size = received.saturating_add(part.blob.size);
    if u64::try_from(last.saturating_add(1)) != Ok(size) {
        let message = format!("The layer part has {} bytes, which aren't the bytes {first} to {last}.", part.blob.size);
        return Err(refused(Aws, "InvalidLayerPartException", message));
    }
    if size > LAYER_BYTES_MAX || upload.parts.len() >= PARTS_MAX {
        return Err(too_large());
    }
    upload.parts.push(part.blob);
    upload.used = records.now;
    let mut response = named.response(records);
    response.insert("lastByteReceived".to_owned(), last.into());
    Ok((vec![upload.put(&named.row())], response))
}

/// The parts that a request of CompleteLayerUpload joins.
pub(crate) fn parts(records: &Records<'_>, given: &mut Members) -> Result<Vec<Blob>, AwsError> {
    check_request(records, given)?;
    Ok(typed::<Named>(given)?.find_with_parts(records)?.parts)
}

/// CompleteLayerUpload.
pub(super) fn complete(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (named, Completion { layer_digests, blob }): (Named, Completion) = (typed(given)?, typed(given)?);
    // The sizes differ if another part has arrived while the parts were joined.
    if named.find_with_parts(records)?.size() != blob.size || !layer_digests.contains(&blob.digest) {
        let message = "None of the provided layer digests match the calculated layer digest";
        return Err(refused(Aws, "InvalidLayerException", message));
    }
    if Layer::get(records, &(within(&named.repository_name) + &blob.digest)).is_some() {
        let message = format!("Layer with upload id '{}' already exists {}", named.upload_id, named.place(records));
        return Err(refused(Aws, "LayerAlreadyExistsException", message));
    }
    let (mut changes, _) = keep_layer(records, given)?;
    changes.push(Upload::remove(&named.row()));
    let mut response = named.response(records);
    response.insert("layerDigest".to_owned(), blob.digest.into());
    Ok((changes, response))
}

/// The layer that a request of GetDownloadUrlForLayer names.
pub(crate) fn downloaded(records: &Records<'_>, given: &Members) -> Result<Blob, AwsError> {
    let (name, digest) = (text(given, "repositoryName"), text(given, "layerDigest"));
    let is_digest = digest.split_once(':').is_some_and(|(algorithm, digits)| {
        let is_of_algorithm = |byte: u8| byte.is_ascii_alphanumeric() || b"-_+.".contains(&byte);
        let is_well_formed =
            algorithm.bytes().all(is_of_algorithm) && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_well_formed && !algorithm.is_empty() && !digits.is_empty()
    });
    if !is_digest {
        let constraint = "Member must satisfy regular expression pattern: [a-zA-Z0-9-_+.]+:[a-fA-F0-9]+";
        return Err(invalid_parameter("layerDigest", constraint));
    }
    repository(records, name)?;
    let Some(Layer { blob, .. }) = Layer::get(records, &(within(name) + digest)) else {
        let message = format!("The layer {digest} does not exist in the repository with name '{name}'");
        return Err(refused(Origin::missing(&digest), "LayersNotFoundException", message));
    };
    if blob.size > LAYER_BYTES_MAX { Err(too_large()) } else { Ok(blob) }
}

/// GetDownloadUrlForLayer, without the URL, which only a controller can make.
pub(super) fn download(records: &Records<'_>, given: &Members) -> Answered {
    Ok(set(json!({ "layerDigest": downloaded(records, given)?.digest })))
}
