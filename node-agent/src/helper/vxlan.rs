//! The VXLAN device that joins a VPC's bridge on this machine with its bridges on other machines. The device learns nothing and floods
//! nothing: it answers ARP itself for the addresses that it is given, and sends their frames to one machine each.
//!
//! The numbers are those of `linux/rtnetlink.h`, `if_link.h` and `neighbour.h`.

use std::collections::BTreeSet;
use std::io;
use std::net::Ipv4Addr;

use drydock_model::cidr::{Cidr, mac_address};
use rustix::io::Errno;

use crate::netfilter::{self, Chain, Match, Rule, Table, Verdict};
use crate::netlink::{Bytes, CREATE, REPLACE, index_of, request};

/// The UDP port on every machine. VXLAN's usual port, 4789, is left to Docker's own overlay networks.
const PORT: u16 = 7_705;

const NEW_LINK: u16 = 16;
const DELETE_LINK: u16 = 17;
const NEW_NEIGHBOUR: u16 = 28;
const DELETE_NEIGHBOUR: u16 = 29;

/// A table of neighbours: its address family, and the flags that choose it.
type Neighbours = (u8, u8);
/// The MAC addresses of IP addresses.
const ARP: Neighbours = (2, 0);
/// The machines of MAC addresses.
const FORWARDING: Neighbours = (7, 0x02);
/// The ports at which the bridge has seen MAC addresses.
const LEARNED: Neighbours = (7, 0x04);

/// The device of one VPC.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Device {
    index: u32,
    vpc: Cidr,
}

/// The name of a VPC's device, which may have 15 characters.
pub(super) fn name(vpc: Cidr) -> String {
    let [a, b, ..] = vpc.first().octets();
    format!("drydock-{a}-{b}")
}

/// A VPC's network identifier is the first half of its addresses.
const fn network_id(vpc: Cidr) -> u32 {
    vpc.first().to_bits() >> 16
}

/// Drops a VPC's packets unless one of these machines has sent them. The device would pass anybody's frames to the tasks.
pub(super) fn admit_only(vpc: Cidr, machines: &BTreeSet<Ipv4Addr>) -> io::Result<()> {
    const UDP: u8 = 17;
    const SET: &str = "machines";
    let of_vpc = vec![Match::Protocol(UDP), Match::Ports(PORT, PORT), Match::VxlanId(network_id(vpc))];
    let of_machines = [of_vpc.clone(), vec![Match::Ipv4, Match::From(SET.to_owned())]].concat();
    netfilter::replace(&Table {
        name: name(vpc).into(),
        chain: Chain::Prerouting,
        sets: vec![(SET.to_owned(), machines.iter().copied().collect())],
        rules: vec![
            Rule { matches: of_machines, verdict: Verdict::Accept },
            Rule { matches: of_vpc, verdict: Verdict::Drop },
        ],
    })
}

/// Another agent's helper on this machine may have been faster.
fn unless_gone(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| match Errno::from_io_error(&error) {
        Some(Errno::NOENT | Errno::NODEV) => Ok(()),
        _ => Err(error),
    })
}

/// The start of a request for a device that is to be up.
fn link(index: u32) -> Bytes {
    const UP: u32 = 1;
    Bytes([0, index, UP, UP].map(u32::to_ne_bytes).concat())
}

impl Device {
    pub(super) fn find(vpc: Cidr) -> Option<Self> {
        index_of(&name(vpc)).ok().map(|index| Self { index, vpc })
    }

    /// Creates a VPC's device, unless it exists.
    pub(super) fn create(vpc: Cidr) -> io::Result<Self> {
        let mut body = link(0);
        body.text(3, &name(vpc)).nested(18, |info| {
            info.text(1, "vxlan").nested(2, |data| {
                let (id, learning, proxy, port) = (1, 7, 11, 15);
                data.attribute(id, &network_id(vpc).to_ne_bytes()).attribute(port, &PORT.to_be_bytes());
                data.attribute(learning, &[0]).attribute(proxy, &[1]);
            });
        });
        let created = request(NEW_LINK, CREATE, &body);
        Self::find(vpc).ok_or_else(|| created.err().unwrap_or_else(|| io::ErrorKind::NotFound.into()))
    }

    /// Deletes the device, and the filter of [`admit_only`].
    pub(super) fn delete(self) -> io::Result<()> {
        unless_gone(request(DELETE_LINK, 0, &link(self.index)))?;
        netfilter::remove(&name(self.vpc))
    }

    /// Makes the device a port of a bridge.
    pub(super) fn attach(self, bridge: &str) -> io::Result<()> {
        const MASTER: u16 = 10;
        request(NEW_LINK, 0, link(self.index).attribute(MASTER, &index_of(bridge)?.to_ne_bytes()))
    }

    /// Sends the frames for a task's address to a machine, or stops sending them.
    pub(super) fn lead(self, task: Ipv4Addr, machine: Option<Ipv4Addr>) -> io::Result<()> {
        let (mac, ip) = (mac_address(task), task.octets());
        let entry = |(family, flags): Neighbours, address: Option<[u8; 4]>| {
            const PERMANENT: u16 = 0x80;
            let mut body = Bytes(
                [&[family, 0, 0, 0][..], &self.index.to_ne_bytes(), &PERMANENT.to_ne_bytes(), &[flags, 0]].concat(),
            );
            body.attribute(2, &mac);
            if let Some(address) = address {
                body.attribute(1, &address);
            }
            body
        };
        let Some(machine) = machine else {
            // The next task with this address may be on this machine, so the bridge must forget the port too.
            let entries = [entry(ARP, Some(ip)), entry(FORWARDING, None), entry(LEARNED, None)];
            return entries.iter().try_for_each(|entry| unless_gone(request(DELETE_NEIGHBOUR, 0, entry)));
        };
        let entries = [entry(FORWARDING, Some(machine.octets())), entry(ARP, Some(ip))];
        entries.iter().try_for_each(|entry| request(NEW_NEIGHBOUR, CREATE | REPLACE, entry))
    }
}
