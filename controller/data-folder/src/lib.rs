//! The files that a controller keeps beside its log: [`blobs`], the [`audit`] trail, the list of the folder's [`keys`], and what is
//! known of the [`disk`] below them. It touches only the data folder and the key file, and knows no other controller.
#![forbid(unsafe_code)]

pub mod audit;
pub mod blobs;
pub mod disk;
pub mod keys;
pub mod limits;
