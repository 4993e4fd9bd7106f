//! Reads this machine's IPv4 routes, and decides which addresses of a VPC the machine can spare. Changes nothing.

use std::net::Ipv4Addr;

use drydock_model::cidr::Cidr;

use crate::attributes::address_towards;
use crate::helper::name_servers;

/// Linux's main routing table.
const ROUTES: &str = "/proc/net/route";
/// With systemd-resolved, only the second file has the real servers.
const RESOLV_CONFS: [&str; 2] = ["/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"];
/// No network is larger than a /8. Wider routes, such as OpenVPN's 0.0.0.0/1 and 128.0.0.0/1, only replace the default route.
const NETWORK_PREFIX_MIN: u8 = 8;
/// The prefix of the smallest part of a VPC that is searched for a gateway's address.
const GATEWAY_PREFIX_MAX: u8 = 24;

/// One line of the routing table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) range: Cidr,
    pub(crate) device: String,
    pub(crate) router: Option<Ipv4Addr>,
}

impl Route {
    /// Whether the route leads to a particular network that has addresses of this range.
    pub(crate) fn claims(&self, range: Cidr) -> bool {
        self.range.prefix() >= NETWORK_PREFIX_MIN && self.range.overlaps(range)
    }
}

/// This machine's routes. Systems other than Linux have none.
pub(crate) fn all() -> Vec<Route> {
    parse(&std::fs::read_to_string(ROUTES).unwrap_or_default())
}

fn parse(table: &str) -> Vec<Route> {
    // Addresses are hexadecimal, in the machine's byte order.
    let address = |text: &str| u32::from_str_radix(text, 16).ok().map(|bits| Ipv4Addr::from(bits.to_ne_bytes()));
    let route = |line: &str| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let [device, destination, router, _, _, _, _, mask, ..] = columns[..] else { return None };
        let prefix = u8::try_from(address(mask)?.to_bits().leading_ones()).ok()?;
        Some(Route {
            range: Cidr::around(address(destination)?, prefix),
            device: device.to_owned(),
            router: address(router).filter(|router| !router.is_unspecified()),
        })
    };
    table.lines().skip(1).filter_map(route).collect()
}

/// The name of a VPC's bridge if the VPC overlaps the machine's routes. A device's name may have 15 characters.
pub(crate) fn overlapping_bridge(vpc: Cidr) -> String {
    let [first, second, ..] = vpc.first().octets();
    format!("br-vpc-{first}-{second}")
}

/// What a machine uses of a VPC's range.
#[derive(Debug)]
pub(crate) struct Overlap {
    vpc: Cidr,
    /// The machine's routes into the range.
    pub(crate) routes: Vec<Route>,
    /// The addresses that must never lead to a task, each with the reason.
    pub(crate) reserved: Vec<(Cidr, String)>,
}

impl Overlap {
    /// Looks at this machine.
    pub(crate) fn with(vpc: Cidr) -> Self {
        let servers: Vec<Ipv4Addr> = RESOLV_CONFS.into_iter().flat_map(name_servers).collect();
        Self::new(vpc, all(), &servers, address_towards)
    }

    /// `source` gives the machine's own address on the way to another address.
    fn new(
        vpc: Cidr,
        mut routes: Vec<Route>,
        servers: &[Ipv4Addr],
        source: impl Fn(Ipv4Addr) -> Option<Ipv4Addr>,
    ) -> Self {
        let host = |address, role: &str| (Cidr::around(address, 32), format!("{role}, {address}"));
        let mut reserved: Vec<_> = servers.iter().map(|server| host(*server, "a name server")).collect();
        reserved.extend(routes.iter().filter_map(|route| route.router).map(|router| host(router, "a router")));
        let bridge = overlapping_bridge(vpc);
        routes.retain(|route| route.claims(vpc) && route.device != bridge);
        for route in &routes {
            let machine = source(route.range.router());
            let is_attached = route.router.is_none() && machine.is_some_and(|address| route.range.contains(address));
            // A VPN's device may be attached to a whole /8, of which tasks hide only their own addresses.
            let is_local_network = is_attached && route.range.prefix() >= vpc.prefix();
            if is_local_network || route.range.prefix() == 32 {
                reserved.push((route.range, format!("the network {} on {}", route.range, route.device)));
            }
            reserved.extend(machine.map(|address| host(address, "the machine's own address")));
        }
        reserved.retain(|(range, _)| range.overlaps(vpc));
        Self { vpc, routes, reserved }
    }

    /// What the machine needs an address for, if it does.
    pub(crate) fn user_of(&self, address: Ipv4Addr) -> Option<&str> {
        self.reserved.iter().find(|(range, _)| range.contains(address)).map(|(_, reason)| reason.as_str())
    }

    /// An address for the machine in the VPC. The VPC's first address is probably a real router's. The first addresses of the largest
    /// parts are tried instead, because no task gets the first address of its subnet.
    pub(crate) fn gateway(&self) -> Option<Ipv4Addr> {
        let parts = (self.vpc.prefix()..=GATEWAY_PREFIX_MAX).flat_map(|prefix| self.vpc.parts(prefix).skip(1));
        parts.map(Cidr::router).find(|address| self.user_of(*address).is_none())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    fn route(range: &str, device: &str, router: &str) -> Route {
        Route { range: range.parse().unwrap(), device: device.to_owned(), router: router.parse().ok() }
    }

    fn overlap(routes: Vec<Route>, machine: &str) -> Overlap {
        Overlap::new("10.0.0.0/16".parse().unwrap(), routes, &[[10, 0, 53, 53].into()], |_| machine.parse().ok())
    }

    #[test]
    fn the_routing_table_is_read() {
        let table = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n\
                     eth0\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\t0\t0\n\
                     docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n\nodd\n";
        assert_eq!(parse(table), [route("0.0.0.0/0", "eth0", "192.0.2.1"), route("172.17.0.0/16", "docker0", "")]);
    }

    #[test]
    fn default_routes_and_the_routes_to_tasks_are_no_overlap() {
        let routes = vec![
            route("0.0.0.0/0", "eth0", "192.0.2.1"),
            route("0.0.0.0/1", "tun0", "10.8.0.1"),
            route("10.0.101.4/32", "br-vpc-10-0", ""),
        ];
        assert_eq!(overlap(routes, "10.8.0.2").routes, []);
    }

    #[test]
    fn the_machine_keeps_the_addresses_that_it_needs() {
        for (range, router, machine, kept, gateway) in [
            ("10.0.0.0/24", "", "10.0.0.5", "10.0.0.77", "10.0.128.1"),
            ("10.0.128.0/20", "", "10.0.128.5", "10.0.130.1", "10.0.64.1"),
            ("10.0.0.0/8", "", "10.0.9.9", "10.0.9.9", "10.0.128.1"),
            ("10.0.0.0/8", "10.0.128.1", "10.8.0.2", "10.0.128.1", "10.0.64.1"),
            ("10.0.0.0/16", "", "10.8.0.2", "10.0.53.53", "10.0.128.1"),
            ("10.0.7.7/32", "10.8.0.1", "10.8.0.2", "10.0.7.7", "10.0.128.1"),
        ] {
            let overlap = overlap(vec![route(range, "eth0", router)], machine);
            assert!(overlap.user_of(kept.parse().unwrap()).is_some(), "{overlap:?}");
            assert_eq!(overlap.user_of([10, 0, 101, 4].into()), None, "{overlap:?}");
            assert_eq!(overlap.gateway(), gateway.parse().ok(), "{overlap:?}");
        }
        assert_eq!(overlap(vec![route("10.0.0.0/16", "eth0", "")], "10.0.0.5").gateway(), None);
    }
}
