//! Chooses the ports of a new cluster with one controller. Pure.

use drydock_client::local_cluster::AWS_PORT_DEFAULT;
use serde::{Deserialize, Serialize};

use crate::up::layout::{API_PORT_DEFAULT, PORTS_A_CONTROLLER};

/// The API port of the second cluster. The range is above the ports that applications and gateways use, and below those of clients.
const SECOND_API_PORT: u16 = 17_700;
/// The clusters after the first. A further one is refused.
const FURTHER_MAX: u16 = 200;

/// The ports of a cluster's only controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ports {
    /// The port for gRPC. The peer port follows it.
    pub api: u16,
    /// The port for AWS's clients.
    pub aws: u16,
}

impl Ports {
    /// Where clients look unless they are told otherwise.
    pub const USUAL: Self = Self { api: API_PORT_DEFAULT, aws: AWS_PORT_DEFAULT };

    /// With the peer port.
    pub const fn all(self) -> [u16; 3] {
        [self.api, self.api.saturating_add(1), self.aws]
    }

    /// The first block in which all ports are free.
    pub fn choose(is_free: impl Fn(u16) -> bool) -> Option<Self> {
        let further = (0..FURTHER_MAX).map(|index| SECOND_API_PORT + index * PORTS_A_CONTROLLER);
        let mut candidates = std::iter::once(Self::USUAL).chain(further.map(|api| Self { api, aws: api + 2 }));
        candidates.find(|ports| ports.all().into_iter().all(&is_free))
    }
}

#[cfg(test)]
mod tests {
    use super::Ports;

    #[test]
    fn the_first_block_without_a_taken_port_is_chosen() {
        for (taken, api, aws) in [
            (&[17_700][..], 7_700, 4_566),
            (&[4_566], 17_700, 17_702),
            (&[7_701, 17_702], 17_710, 17_712),
            (&[7_700, 17_700, 17_711], 17_720, 17_722),
        ] {
            assert_eq!(Ports::choose(|port| !taken.contains(&port)), Some(Ports { api, aws }));
        }
        assert!(Ports::choose(|port| port >= 19_690).is_some());
        assert_eq!(Ports::choose(|port| port > 19_690), None);
    }
}
