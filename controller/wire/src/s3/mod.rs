//! Computations on the headers of S3's objects.

pub mod checksum;
pub mod metadata;
