//! Asks the controllers for what the cluster keeps itself: images of its registry, and objects of its buckets.

use std::time::Duration;

use bytes::Bytes;
use drydock_proto::agent::store_client::StoreClient;
use drydock_proto::agent::{
    AppendDumpRequest, Blob, DescribeDumpRequest, DescribeDumpResponse, FindImageRequest, FindImageResponse,
    FindObjectRequest,
};
use futures_util::{Stream, TryStreamExt as _, stream};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::transport::Channel;

use crate::session;

/// Wait for a controller to say what a name means; then it counts as away.
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// Wait for the next bytes of a blob, which the controller may have to fetch from another one first.
const BYTES_MAX: Duration = Duration::from_secs(5 * 60);
/// Wait for a part of a dump to be sent and stored on a majority; then the part is sent again.
const DUMP_PART_MAX: Duration = Duration::from_secs(15 * 60);

/// One controller's.
#[derive(Debug, Clone)]
pub(crate) struct Store(StoreClient<Channel>);

async fn within<T>(patience: Duration, answer: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let late = |_| Err(Status::unavailable("the controller didn't answer in time"));
    tokio::time::timeout(patience, answer).await.unwrap_or_else(late)
}

impl Store {
    /// That of the controller at `host:port`.
    pub(crate) async fn at(address: &str) -> Result<Self, Status> {
        Ok(Self(StoreClient::new(session::connect(address).await.map_err(Status::unavailable)?)))
    }

    /// What an image is made of; without a digest where it is another registry's.
    pub(crate) async fn image(&self, image: &str, architecture: &str) -> Result<FindImageResponse, Status> {
        let request = FindImageRequest { image: image.to_owned(), architecture: architecture.to_owned() };
        Ok(within(ANSWER_MAX, self.0.clone().find_image(request)).await?.into_inner())
    }

    /// The bytes of an object, unless it has more than so many.
    pub(crate) async fn object(&self, bucket: &str, key: &str, most: u64) -> Result<Vec<u8>, Status> {
        let request = FindObjectRequest { bucket: bucket.to_owned(), key: key.to_owned() };
        let blobs = within(ANSWER_MAX, self.0.clone().find_object(request)).await?.into_inner().blobs;
        if blobs.iter().map(|blob| blob.size).sum::<u64>() > most {
            return Err(Status::failed_precondition(format!("it has more than {most} bytes")));
        }
        let mut whole = Vec::new();
        for blob in blobs {
            whole.extend(self.bytes(blob).try_collect::<Vec<_>>().await?.concat());
        }
        Ok(whole)
    }

    /// The stored parts of the dump that a task uploads or restores.
    pub(crate) async fn dump(&self, task_arn: &str) -> Result<DescribeDumpResponse, Status> {
        let request = DescribeDumpRequest { task_arn: task_arn.to_owned() };
        Ok(within(ANSWER_MAX, self.0.clone().describe_dump(request)).await?.into_inner())
    }

    /// Stores the next part of a dump.
    pub(crate) async fn append_dump(&self, messages: ReceiverStream<AppendDumpRequest>) -> Result<(), Status> {
        within(DUMP_PART_MAX, self.0.clone().append_dump(messages)).await.map(drop)
    }

    /// The bytes of a blob, asked for once the first are wanted.
    pub(crate) fn bytes(&self, blob: Blob) -> impl Stream<Item = Result<Bytes, Status>> + Send + use<> {
        let mut client = self.0.clone();
        let opened = async move {
            let parts = within(BYTES_MAX, client.read_blob(blob)).await?.into_inner();
            Ok::<_, Status>(stream::try_unfold(parts, |mut parts| async move {
                let part = within(BYTES_MAX, parts.message()).await?;
                Ok::<_, Status>(part.map(|part| (Bytes::from(part.data), parts)))
            }))
        };
        stream::once(opened).try_flatten()
    }
}
