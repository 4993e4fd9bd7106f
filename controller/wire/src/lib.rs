//! The parts of the AWS port that need no running controller: who has signed a request, whether it is throttled, S3's checksums, and
//! Session Manager's data channel. The port brings the sockets, the time and the randomness.
#![forbid(unsafe_code)]

pub mod keys;
pub mod limits;
pub mod s3;
pub mod scope;
pub mod session;
pub mod signature;
pub mod throttle;
