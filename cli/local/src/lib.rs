//! Clusters on this machine: [`up`] starts and supervises their processes, and [`projects`] knows which folder has which cluster.

pub mod aws_flags;
pub mod doctor;
pub mod projects;
pub mod temporary;
pub mod trace_flags;
pub mod up;

/// Other systems have the client, and run the servers from the image.
pub const HAS_SERVERS: bool = cfg!(target_os = "linux");
