//! Manifests of images, in OCI's form and in Docker's second: what one is made of. Pure.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::blobs::{Blob, MANIFEST_BYTES_MAX};

const OCI_IMAGE: &str = "application/vnd.oci.image.manifest.v1+json";
const OCI_INDEX: &str = "application/vnd.oci.image.index.v1+json";
const IMAGES: [&str; 2] = [OCI_IMAGE, "application/vnd.docker.distribution.manifest.v2+json"];
const INDICES: [&str; 2] = [OCI_INDEX, "application/vnd.docker.distribution.manifest.list.v2+json"];

/// One, with what was read in it.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Manifest {
    /// As it came: the digest is that of these bytes.
    pub(super) text: String,
    pub(super) digest: String,
    pub(super) media_type: String,
    pub(super) artifact_type: Option<String>,
    /// Its configuration and its layers, but for those that are fetched from elsewhere.
    pub(super) blobs: Vec<Blob>,
    /// The digests of an index's images.
    pub(super) children: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    schema_version: u32,
    media_type: Option<String>,
    artifact_type: Option<String>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
    manifests: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Descriptor {
    media_type: Option<String>,
    digest: String,
    size: u64,
    urls: Option<Vec<String>>,
}

impl Manifest {
    /// The digest of the image that this manifest is attached to, as a signature is, and the manifest's annotations.
    pub(super) fn attachment(&self) -> Option<(String, Value)> {
        // Most manifests have no subject, and aren't parsed again.
        let mut whole: Value = self.text.contains("subject").then(|| serde_json::from_str(&self.text).ok())??;
        let subject = whole["subject"]["digest"].as_str()?.to_owned();
        Some((subject, whole.get_mut("annotations").map(Value::take).unwrap_or_default()))
    }

    /// `said`: its media type as the client says it, which counts where the text has none.
    ///
    /// # Errors
    /// Why it isn't one.
    pub(super) fn read(text: &str, said: &str) -> Result<Self, String> {
        if text.len() > MANIFEST_BYTES_MAX {
            return Err(format!("it has more than {MANIFEST_BYTES_MAX} bytes"));
        }
        let read: Document = serde_json::from_str(text).map_err(|error| error.to_string())?;
        let guessed = if read.manifests.is_some() { OCI_INDEX } else { OCI_IMAGE };
        let media_type = read.media_type.unwrap_or_else(|| if said.is_empty() { guessed } else { said }.to_owned());
        let is_whole = match (&read.config, &read.manifests) {
            (Some(_), None) => IMAGES.contains(&media_type.as_str()),
            (None, Some(_)) => INDICES.contains(&media_type.as_str()),
            _ => false,
        };
        if read.schema_version != 2 || !is_whole {
            return Err("it is neither an image nor an index of OCI's, or of Docker's schema 2".to_owned());
        }
        let artifact_type = read.artifact_type.or_else(|| read.config.as_ref()?.media_type.clone());
        let parts = read.config.into_iter().chain(read.layers.into_iter().flatten());
        let blobs = parts.filter(|part| part.urls.as_ref().is_none_or(Vec::is_empty));
        let digits = hex::encode(Sha256::digest(text));
        Ok(Self {
            text: text.to_owned(),
            digest: format!("sha256:{digits}"),
            media_type,
            artifact_type,
            blobs: blobs.map(|part| Blob { digest: part.digest, size: part.size }).collect(),
            children: read.manifests.into_iter().flatten().map(|part| part.digest).collect(),
        })
    }
}
