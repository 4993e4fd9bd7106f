//! Session Manager's data channel, which ECS Exec and port forwarding use.

pub mod channel;
pub mod frames;
mod message;
