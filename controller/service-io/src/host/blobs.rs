//! The results of storing a blob.

use std::collections::BTreeSet;
use std::io;

use drydock_consensus::RaftId;
use drydock_kit::blobs::{BLOB_BYTES_MAX, Blob};

pub type BlobStream = futures_util::stream::BoxStream<'static, Result<bytes::Bytes, BlobError>>;

/// Why bytes aren't kept, or can't be had.
#[derive(Debug, thiserror::Error)]
pub enum BlobError {
    #[error("An object or a layer can have at most {BLOB_BYTES_MAX} bytes here.")]
    TooLarge,
    #[error("The controller's disk has no room for it.")]
    Full,
    /// They aren't those that were announced.
    #[error("The bytes have the digest {0}.")]
    Other(String),
    #[error("The controller's disk fails: {0}")]
    Disk(#[from] io::Error),
    #[error("This controller's copy of the blob {0} was damaged; retry.")]
    Damaged(String),
    #[error("No controller that can be reached has the blob {0}.")]
    Nowhere(String),
    #[error("A majority of the controllers must keep the bytes, and too few did: {0}")]
    TooFew(String),
}

/// A blob that a majority of the controllers has stored.
#[derive(Debug)]
pub struct Kept {
    pub blob: Blob,
    pub holders: BTreeSet<RaftId>,
}
