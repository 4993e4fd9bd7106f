//! The system calls that only Linux has. Agents run only on Linux, but the `drydock` command uses other parts of this crate everywhere, so
//! other systems get functions that fail.

#[cfg(not(target_os = "linux"))]
mod elsewhere;
#[cfg(target_os = "linux")]
mod linux;

#[cfg(not(target_os = "linux"))]
pub(crate) use elsewhere::*;
#[cfg(target_os = "linux")]
pub(crate) use linux::*;

/// The parts of the network stack that take netlink requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Netlink {
    Routing,
    Netfilter,
    Sockets,
}
