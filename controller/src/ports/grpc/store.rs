//! Where agents get the cluster's own images and objects.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use drydock_access::agents;
use drydock_kit::authorization::Permission;
use drydock_model::registry;
use drydock_proto::agent::store_server::Store;
use drydock_proto::agent::{
    AppendDumpRequest, Blob, BlobBytes, DescribeDumpRequest, DescribeDumpResponse, FindImageRequest, FindImageResponse,
    FindObjectRequest, FindObjectResponse,
};
use drydock_service_io::host::blobs::BlobError;
use drydock_service_io::host::caller::{Caller, Rights};
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::storage::images::Repository;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt as _, TryStreamExt as _};
use serde_json::{Value, json};
use tonic::{Request, Response, Status, Streaming};

use super::dumps;
use crate::access::guard;
use crate::core::Core;
use crate::limits::AGENT_BLOBS_MAX;

/// The service.
pub(crate) struct StoreApi {
    pub(crate) core: Arc<Core>,
    /// The digests that each agent was told, and may therefore read.
    pub(crate) granted: Mutex<BTreeMap<String, VecDeque<String>>>,
}

impl StoreApi {
    fn authorize<T>(&self, request: &Request<T>, action: &str, resource: &str) -> Result<Caller, Status> {
        let mut caller = guard::caller(request)?;
        self.core.authorize(&mut caller, &Permission::on(action, resource)).map_err(ApiError::from)?;
        Ok(caller)
    }

    fn grant<'a>(&self, agent: Caller, blobs: impl Iterator<Item = &'a Blob>) {
        let Rights::Agent(id, _) = agent.rights else { return };
        let mut granted = self.granted.lock().unwrap_or_else(PoisonError::into_inner);
        let digests = granted.entry(id).or_default();
        for blob in blobs {
            digests.retain(|known| *known != blob.digest);
            digests.push_front(blob.digest.clone());
        }
        digests.truncate(AGENT_BLOBS_MAX);
    }

    fn is_granted(&self, caller: &Caller, digest: &String) -> bool {
        let granted = self.granted.lock().unwrap_or_else(PoisonError::into_inner);
        matches!(&caller.rights, Rights::Agent(id, _) if granted.get(id).is_some_and(|digests| digests.contains(digest)))
    }
}

/// What the state refuses isn't there; all else may pass.
fn status(error: ApiError) -> Status {
    match error {
        ApiError::Aws(error) => Status::not_found(format!("{}: {}", error.name.as_str(), error.message)),
        other => Status::unavailable(other.to_string()),
    }
}

/// As manifests and the state have one.
fn blob(described: &Value) -> Option<Blob> {
    Some(Blob { digest: described["digest"].as_str()?.to_owned(), size: described["size"].as_u64()? })
}

fn blobs(described: &Value) -> Vec<Blob> {
    described.as_array().into_iter().flatten().filter_map(blob).collect()
}

/// The digest of a manifest, and what it says.
async fn read(repository: &Repository, reference: &str) -> Result<(String, Value), Status> {
    let missing = || Status::not_found(format!("the repository {} has no image {reference}", repository.name));
    let manifest = repository.manifest(reference).await.map_err(status)?.ok_or_else(missing)?;
    Ok((manifest.digest, serde_json::from_str(&manifest.text).unwrap_or_default()))
}

/// What an image is made of; of an index, the image for an architecture.
async fn parts(repository: &Repository, reference: &str, architecture: &str) -> Result<FindImageResponse, Status> {
    let (digest, mut manifest) = read(repository, reference).await?;
    if let Some(images) = manifest["manifests"].as_array() {
        let fits = |one: &&Value| one["platform"]["os"] == "linux" && one["platform"]["architecture"] == architecture;
        let image = images.iter().find(fits).and_then(blob).ok_or_else(|| {
            Status::failed_precondition(format!("no matching manifest for linux/{architecture} in the manifest list"))
        })?;
        manifest = read(repository, &image.digest).await?.1;
    }
    Ok(FindImageResponse { digest, config: blob(&manifest["config"]), layers: blobs(&manifest["layers"]) })
}

#[tonic::async_trait]
impl Store for StoreApi {
    async fn find_image(&self, request: Request<FindImageRequest>) -> Result<Response<FindImageResponse>, Status> {
        let agent = self.authorize(&request, agents::PULL, &request.get_ref().image)?;
        let (core, FindImageRequest { image, architecture }) = (&self.core, request.into_inner());
        let is_like_aws =
            drydock_storage::blobs::region_of(registry::host(&image).unwrap_or_default(), &core.scope).is_some();
        let found = match Repository::of_image(core.host(), &image).await.map_err(status)? {
            Some((repository, reference)) => match parts(&repository, reference, &architecture).await {
                // AWS may have an account of this number, too.
                Err(status) if is_like_aws && status.code() == tonic::Code::NotFound => FindImageResponse::default(),
                found => found?,
            },
            None => FindImageResponse::default(),
        };
        self.grant(agent, found.config.iter().chain(&found.layers));
        Ok(Response::new(found))
    }

    async fn find_object(&self, request: Request<FindObjectRequest>) -> Result<Response<FindObjectResponse>, Status> {
        let (FindObjectRequest { bucket, key }, caller) = (request.get_ref(), Caller::root(self.core.scope.clone()));
        let agent = self.authorize(&request, "s3:GetObject", &format!("arn:aws:s3:::{bucket}/{key}"))?;
        let object = self.core.host().call(&caller, "s3", "GetObject", json!({ "Bucket": bucket, "Key": key })).await;
        let blobs = blobs(&object.map_err(status)?["Blobs"]);
        self.grant(agent, blobs.iter());
        Ok(Response::new(FindObjectResponse { blobs }))
    }

    async fn describe_dump(
        &self,
        request: Request<DescribeDumpRequest>,
    ) -> Result<Response<DescribeDumpResponse>, Status> {
        let task_arn = &request.get_ref().task_arn;
        self.authorize(&request, agents::TRANSFER_DUMP, task_arn)?;
        dumps::describe(&self.core, task_arn).await.map(Response::new)
    }

    async fn append_dump(&self, mut request: Request<Streaming<AppendDumpRequest>>) -> Result<Response<Blob>, Status> {
        let header = dumps::next_message(request.get_mut()).await?;
        let header = header.ok_or_else(|| Status::invalid_argument("the stream has no message"))?;
        self.authorize(&request, agents::TRANSFER_DUMP, &header.task_arn)?;
        Box::pin(dumps::append(&self.core, header, request.into_inner())).await.map(Response::new)
    }

    type ReadBlobStream = BoxStream<'static, Result<BlobBytes, Status>>;

    async fn read_blob(&self, request: Request<Blob>) -> Result<Response<Self::ReadBlobStream>, Status> {
        if !self.is_granted(&guard::caller(&request)?, &request.get_ref().digest) {
            self.authorize(&request, agents::READ_BLOB, &request.get_ref().digest)?;
        }
        let Blob { digest, size } = request.into_inner();
        let unavailable = |error: BlobError| Status::unavailable(error.to_string());
        let parts =
            self.core.read_blobs(&[drydock_kit::blobs::Blob { digest, size }], 0..size).await.map_err(unavailable)?;
        Ok(Response::new(parts.map_ok(|data| BlobBytes { data: data.into() }).map_err(unavailable).boxed()))
    }
}
