//! Finds the ports for `--api-port 0` and `--aws-port 0`.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, TcpListener};

use drydock_client::failure::Failure;

pub(super) struct FreePorts {
    /// The cluster's other ports. The system takes them for free while the cluster is stopped.
    reserved: BTreeSet<u16>,
    /// Ports are held until all are found, so that none is found twice.
    held: Vec<TcpListener>,
}

impl FreePorts {
    pub(super) fn except(reserved: impl IntoIterator<Item = u16>) -> Self {
        Self { reserved: reserved.into_iter().collect(), held: Vec::new() }
    }

    pub(super) fn take(&mut self) -> Result<u16, Failure> {
        let failure = || Failure::system("can't find a free port");
        loop {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(failure())?;
            let port = listener.local_addr().map_err(failure())?.port();
            self.held.push(listener);
            if !self.reserved.contains(&port) {
                return Ok(port);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::FreePorts;

    #[test]
    fn a_reserved_port_is_never_chosen() {
        let is_reserved = |port: &u16| port % 4 < 2;
        let mut free = FreePorts::except((0..=u16::MAX).filter(is_reserved));
        for _ in 0..20 {
            assert!(free.take().is_ok_and(|port| !is_reserved(&port)));
        }
    }
}
