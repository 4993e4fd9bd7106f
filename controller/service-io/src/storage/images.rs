//! Finds manifests and layers in the state, for the registry's clients and for agents alike.

use std::sync::Arc;

use drydock_kit::Origin;
use drydock_kit::blobs::Blob;
use drydock_model::arn::Scope;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::registry;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::Host;
use crate::host::caller::Caller;
use crate::host::calls::TypedCall;
use crate::host::errors::ApiError;
use crate::limits::IMAGE_CONFIG_BYTES_MAX;

/// A repository, and who asks for it.
pub struct Repository {
    host: Arc<dyn Host>,
    /// In the repository's region.
    pub caller: Caller,
    pub name: String,
}

/// A manifest or an index.
pub struct Manifest {
    pub digest: String,
    pub media_type: String,
    pub text: String,
}

#[derive(Serialize)]
enum ImageId<'a> {
    #[serde(rename = "imageDigest")]
    Digest(&'a str),
    #[serde(rename = "imageTag")]
    Tag(&'a str),
}

impl<'a> ImageId<'a> {
    fn of(reference: &'a str) -> Self {
        if reference.contains(':') { Self::Digest(reference) } else { Self::Tag(reference) }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BatchGetImage<'a> {
    repository_name: &'a str,
    image_ids: [ImageId<'a>; 1],
}

impl TypedCall for BatchGetImage<'_> {
    const PACKAGE: &'static str = "ecr";
    const OPERATION: &'static str = "BatchGetImage";
    type Response = Images;
}

#[derive(Deserialize)]
struct Images {
    images: Vec<Image>,
}

#[derive(Deserialize)]
struct Image {
    #[serde(rename = "imageId")]
    id: FoundId,
    #[serde(rename = "imageManifestMediaType")]
    media_type: String,
    #[serde(rename = "imageManifest")]
    text: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct FoundId {
    image_digest: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BatchCheckLayerAvailability<'a> {
    repository_name: &'a str,
    layer_digests: [&'a str; 1],
}

impl TypedCall for BatchCheckLayerAvailability<'_> {
    const PACKAGE: &'static str = "ecr";
    const OPERATION: &'static str = "BatchCheckLayerAvailability";
    type Response = Layers;
}

#[derive(Deserialize)]
struct Layers {
    layers: Vec<Layer>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Layer {
    /// `None` if the repository lacks the layer.
    layer_size: Option<u64>,
}

/// How ECR names the image with a tag or a digest.
pub fn image_id(reference: &str) -> Value {
    json!(ImageId::of(reference))
}

/// The path of an image's name, and its digest or else its tag.
fn split(name: &str) -> (&str, &str) {
    let (name, digest) = name.split_once('@').map_or((name, None), |(name, digest)| (name, Some(digest)));
    let (path, tag) = name.split_once(':').unwrap_or((name, "latest"));
    (path, digest.unwrap_or(tag))
}

impl Repository {
    /// The repository of an image, with the image's digest or tag. `None` if the image's host isn't the cluster's registry.
    ///
    /// # Errors
    /// As [`Self::at`].
    pub async fn of_image<'a>(host: &dyn Host, image: &'a str) -> Result<Option<(Self, &'a str)>, ApiError> {
        let (address, caller) = (registry::host(image).unwrap_or_default(), Caller::root(host.home().clone()));
        let (path, reference) = split(image.split_once('/').map_or("", |(_, name)| name));
        let repository = if let Some(region) = drydock_storage::blobs::region_of(address, host.home()) {
            let caller = Caller::root(Scope { region: region.to_owned(), ..caller.scope });
            Self { host: host.shared(), caller, name: path.to_owned() }
        } else if drydock_storage::blobs::is_address(&host.view().now().state, host.home(), address) {
            Self::at(host, &caller, path).await?
        } else {
            return Ok(None);
        };
        Ok(Some((repository, reference)))
    }

    /// The one that a path of the registry means.
    ///
    /// # Errors
    /// `RepositoryNotFoundException`, or as for a strong read.
    pub async fn at(host: &dyn Host, caller: &Caller, path: &str) -> Result<Self, ApiError> {
        let mut found = drydock_storage::blobs::repository(&host.view().now().state, host.home(), path);
        if found.is_none() {
            found = drydock_storage::blobs::repository(&host.read_strong().await?.state, host.home(), path);
        }
        let (scope, name) = found.ok_or_else(|| {
            let text = format!("The repository with name '{path}' does not exist in the registry: create it first");
            AwsError::new(Origin::missing(&path), ExceptionName::Own("RepositoryNotFoundException"), text)
        })?;
        Ok(Self { host: host.shared(), caller: Caller { scope, ..caller.clone() }, name })
    }

    /// An operation of ECR's about it.
    ///
    /// # Errors
    /// ECR's exception, or as for every write and strong read.
    pub async fn ask(&self, operation: &str, mut members: Value) -> Result<Value, ApiError> {
        members["repositoryName"] = json!(self.name);
        self.host.call(&self.caller, "ecr", operation, members).await
    }

    /// The manifest with a tag or a digest.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub async fn manifest(&self, reference: &str) -> Result<Option<Manifest>, ApiError> {
        let request = BatchGetImage { repository_name: &self.name, image_ids: [ImageId::of(reference)] };
        let image = self.host.call_typed(&self.caller, &request).await?.images.into_iter().next();
        Ok(image.map(|Image { id, media_type, text }| Manifest { digest: id.image_digest, media_type, text }))
    }

    /// A layer, if the repository has it.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub async fn layer(&self, digest: &str) -> Result<Option<Blob>, ApiError> {
        let request = BatchCheckLayerAvailability { repository_name: &self.name, layer_digests: [digest] };
        let Layers { layers } = self.host.call_typed(&self.caller, &request).await?;
        Ok(layers.first().and_then(|layer| layer.layer_size).map(|size| Blob { digest: digest.to_owned(), size }))
    }
}

/// The architectures for which an image was built. `None` unless the cluster's registry has the image, and the image names any.
pub async fn architectures(host: &dyn Host, image: &str) -> Option<Vec<String>> {
    let (repository, reference) = Repository::of_image(host, image).await.ok()??;
    let manifest: Value = serde_json::from_str(&repository.manifest(reference).await.ok()??.text).ok()?;
    let platforms: Vec<Value> = if let Some(images) = manifest["manifests"].as_array() {
        images.iter().map(|image| image["platform"].clone()).collect()
    } else {
        let config = repository.layer(manifest["config"]["digest"].as_str()?).await.ok()?;
        let config = config.filter(|blob| blob.size <= IMAGE_CONFIG_BYTES_MAX)?;
        vec![serde_json::from_slice(&host.load_blobs(&[config]).await.ok()?).ok()?]
    };
    // An index also lists attestations, whose platform is unknown.
    let for_linux = platforms.iter().filter(|platform| platform["os"] == "linux");
    let names: Vec<String> =
        for_linux.filter_map(|platform| platform["architecture"].as_str()).map(str::to_owned).collect();
    (!names.is_empty()).then_some(names)
}
