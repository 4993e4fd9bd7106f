//! Packet filter tables (nf_tables) of the namespace that the calling thread is in, by netlink: no program is needed. A
//! table takes the place of the one of that name as a whole, in one transaction of the kernel, or nothing changes.
//!
//! The numbers are those of `linux/netfilter/nf_tables.h` and `nfnetlink.h`.

use std::borrow::Cow;
use std::io;
use std::net::Ipv4Addr;

use drydock_model::cidr::Cidr;
use serde::{Deserialize, Serialize};

use crate::kernel::Netlink;
use crate::netlink::{self, ACKNOWLEDGE, Bytes, CREATE};

/// Addresses in one message: an attribute has at most 64 KiB.
const ELEMENTS_A_MESSAGE: usize = 1_000;
/// Bytes of the largest transaction. A larger one is refused by the kernel, and so are its rules.
const BATCH_BYTES_MAX: usize = 16 * 1_024 * 1_024;

/// The log group to which filters send the packets that they drop.
pub(crate) const DROPS_GROUP: u16 = 0x4452;
/// Dropped packets of one table that are logged in a second. Further packets are dropped silently.
const LOGGED_DROPS_MAX: u32 = 50;

const NEW_TABLE: u16 = 0;
const DELETE_TABLE: u16 = 2;
const NEW_CHAIN: u16 = 3;
const NEW_RULE: u16 = 6;
const NEW_SET: u16 = 9;
const NEW_SET_ELEMENT: u16 = 12;

/// A table with one chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Table {
    pub(crate) name: Cow<'static, str>,
    pub(crate) chain: Chain,
    /// Sets of addresses by name, for [`Match::From`] and [`Match::To`]. Each is named after the security group whose members it has.
    pub(crate) sets: Vec<(String, Vec<Ipv4Addr>)>,
    pub(crate) rules: Vec<Rule>,
}

/// Where packets are looked at.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Chain {
    /// What arrives, IPv6 too: what no rule accepts is dropped.
    Input,
    /// What leaves, likewise.
    Output,
    /// What begins here, IPv4 alone, to be led elsewhere.
    OutputNat,
    /// Arriving packets, before [`Chain::Input`] filters them.
    Prerouting,
}

/// What is done with packets that match all.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rule {
    pub(crate) matches: Vec<Match>,
    pub(crate) verdict: Verdict,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Match {
    /// Answers, and what belongs to a connection that was let in or begun here.
    Established,
    /// By the loopback device.
    Loopback,
    /// To an address of the own machine, for which a packet leaves by that device.
    ToLoopback,
    Ipv4,
    /// IPv4 alone from here on.
    Source(#[serde(with = "range")] Cidr),
    /// From an address of a set.
    From(String),
    /// To an address of a set.
    To(String),
    Destination(Ipv4Addr),
    /// To an address of a range.
    Towards(#[serde(with = "range")] Cidr),
    Protocol(u8),
    /// TCP and UDP: to a port from the first to the second.
    Ports(u16, u16),
    /// From a socket with this mark.
    Mark(u32),
    /// UDP that carries VXLAN with this network identifier.
    VxlanId(u32),
}

/// A range as its text, for the network helper.
mod range {
    use drydock_model::cidr::Cidr;
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(range: &Cidr, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(range)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Cidr, D::Error> {
        String::deserialize(from)?.parse().map_err(serde::de::Error::custom)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Verdict {
    Accept,
    Drop,
    /// To this port of the own machine.
    Redirect(u16),
    /// Unchanged to the transparent socket at this port of 127.0.0.1. Without such a socket, the packet goes its usual way.
    Intercept(u16),
}

impl Bytes {
    fn number(&mut self, kind: u16, value: u32) -> &mut Self {
        self.attribute(kind, &value.to_be_bytes())
    }

    /// A value to compare with or to load.
    fn data(&mut self, kind: u16, value: &[u8]) -> &mut Self {
        self.nested(kind, |data| {
            data.attribute(1, value);
        })
    }

    /// One step of a rule.
    fn expression(&mut self, name: &str, fill: impl FnOnce(&mut Self)) {
        self.nested(1, |element| {
            element.text(1, name).nested(2, fill);
        });
    }
}

/// The first register: 16 bytes, where each match loads what it compares.
const REGISTER: u32 = 1;
const EQUAL: u32 = 0;
const NOT_EQUAL: u32 = 1;
const AT_MOST: u32 = 3;
const AT_LEAST: u32 = 5;

impl Bytes {
    fn compare(&mut self, operator: u32, value: &[u8]) {
        self.expression("cmp", |it| {
            it.number(1, REGISTER).number(2, operator).data(3, value);
        });
    }

    fn mask(&mut self, mask: &[u8; 4]) {
        self.expression("bitwise", |it| {
            it.number(1, REGISTER).number(2, REGISTER).number(3, 4).data(4, mask).data(5, &[0; 4]);
        });
    }

    fn meta(&mut self, key: u32) {
        self.expression("meta", |it| {
            it.number(1, REGISTER).number(2, key);
        });
    }

    /// Loads bytes of a packet's network header (1) or transport header (2).
    fn payload(&mut self, header: u32, offset: u32, length: u32) {
        self.expression("payload", |it| {
            it.number(1, REGISTER).number(2, header).number(3, offset).number(4, length);
        });
    }

    fn matching(&mut self, one: &Match) {
        const MARK: u32 = 3;
        const INTERFACE: u32 = 4;
        const OUTGOING_INTERFACE: u32 = 5;
        const FAMILY: u32 = 15;
        const PROTOCOL: u32 = 16;
        const LOOPBACK_INDEX: u32 = 1;
        const IPV4: u8 = 2;
        const SOURCE: u32 = 12;
        const DESTINATION: u32 = 16;
        match one {
            Match::Established => {
                // Bits 1 and 2 of the state: established, related.
                self.expression("ct", |it| {
                    it.number(1, REGISTER).number(2, 0);
                });
                self.mask(&0b110_u32.to_ne_bytes());
                self.compare(NOT_EQUAL, &[0; 4]);
            }
            Match::Loopback | Match::ToLoopback => {
                self.meta(if *one == Match::Loopback { INTERFACE } else { OUTGOING_INTERFACE });
                self.compare(EQUAL, &LOOPBACK_INDEX.to_ne_bytes());
            }
            Match::Ipv4 => {
                self.meta(FAMILY);
                self.compare(EQUAL, &[IPV4]);
            }
            Match::Source(range) | Match::Towards(range) => {
                self.payload(1, if matches!(one, Match::Source(_)) { SOURCE } else { DESTINATION }, 4);
                let mask = range.first().to_bits() ^ range.last().to_bits();
                self.mask(&(!mask).to_be_bytes());
                self.compare(EQUAL, &range.first().octets());
            }
            Match::From(set) | Match::To(set) => {
                self.payload(1, if matches!(one, Match::From(_)) { SOURCE } else { DESTINATION }, 4);
                self.expression("lookup", |it| {
                    it.text(1, set).number(2, REGISTER);
                });
            }
            Match::Destination(address) => {
                self.payload(1, DESTINATION, 4);
                self.compare(EQUAL, &address.octets());
            }
            Match::Protocol(protocol) => {
                self.meta(PROTOCOL);
                self.compare(EQUAL, &[*protocol]);
            }
            Match::Mark(mark) => {
                self.meta(MARK);
                self.compare(EQUAL, &mark.to_ne_bytes());
            }
            Match::VxlanId(id) => {
                self.payload(2, 12, 3);
                self.compare(EQUAL, &id.to_be_bytes()[1..]);
            }
            Match::Ports(first, last) => {
                self.payload(2, 2, 2);
                self.compare(AT_LEAST, &first.to_be_bytes());
                self.compare(AT_MOST, &last.to_be_bytes());
            }
        }
    }

    fn log_drops(&mut self) {
        self.expression("limit", |it| {
            const RATE: u16 = 1;
            const SECONDS: u16 = 2;
            const BURST: u16 = 3;
            it.attribute(RATE, &u64::from(LOGGED_DROPS_MAX).to_be_bytes());
            it.attribute(SECONDS, &1_u64.to_be_bytes()).number(BURST, LOGGED_DROPS_MAX);
        });
        self.expression("log", |it| {
            it.attribute(1, &DROPS_GROUP.to_be_bytes());
        });
    }

    fn verdict(&mut self, verdict: Verdict) {
        const DROP: u32 = 0;
        const ACCEPT: u32 = 1;
        match verdict {
            Verdict::Accept | Verdict::Drop => self.expression("immediate", |it| {
                it.number(1, 0).nested(2, |data| {
                    data.nested(2, |code| {
                        code.number(1, if verdict == Verdict::Drop { DROP } else { ACCEPT });
                    });
                });
            }),
            Verdict::Intercept(port) => {
                const IPV4: u32 = 2;
                const PORT_REGISTER: u32 = 2;
                self.expression("immediate", |it| {
                    it.number(1, REGISTER).data(2, &Ipv4Addr::LOCALHOST.octets());
                });
                self.expression("immediate", |it| {
                    it.number(1, PORT_REGISTER).data(2, &port.to_be_bytes());
                });
                self.expression("tproxy", |it| {
                    it.number(1, IPV4).number(2, REGISTER).number(3, PORT_REGISTER);
                });
            }
            Verdict::Redirect(port) => {
                self.expression("immediate", |it| {
                    it.number(1, REGISTER).data(2, &port.to_be_bytes());
                });
                self.expression("redir", |it| {
                    it.number(1, REGISTER);
                });
            }
        }
    }
}

/// Messages of one transaction.
struct Batch {
    bytes: Vec<u8>,
    sequence: u32,
    family: u8,
}

const APPEND: u16 = 0x800;

impl Batch {
    fn new(family: u8) -> Self {
        let mut batch = Self { bytes: Vec::new(), sequence: 0, family };
        batch.bound(0x10);
        batch
    }

    fn push(&mut self, kind: u16, flags: u16, family: u8, resource: u16, body: &[u8]) {
        self.sequence += 1;
        let [high, low] = resource.to_be_bytes();
        self.bytes.extend(netlink::message(kind, flags, self.sequence, &[&[family, 0, high, low], body].concat()));
    }

    /// Its beginning or its end.
    fn bound(&mut self, kind: u16) {
        const NF_TABLES: u16 = 10;
        self.push(kind, 0, 0, NF_TABLES, &[]);
    }

    /// Each is acknowledged, so that what the kernel doesn't answer isn't taken for done.
    fn message(&mut self, kind: u16, flags: u16, fill: impl FnOnce(&mut Bytes)) {
        const NF_TABLES: u16 = 10 << 8;
        let mut body = Bytes::default();
        fill(&mut body);
        self.push(NF_TABLES | kind, flags, self.family, 0, &body.0);
    }
}

const CHAIN: &str = "all";
/// The family of tables that see IPv4 and IPv6.
const INET: u8 = 1;

fn transaction(table: &Table) -> Batch {
    const IPV4: u8 = 2;
    let name = &*table.name;
    let mut batch = Batch::new(if table.chain == Chain::OutputNat { IPV4 } else { INET });
    let named = |it: &mut Bytes| {
        it.text(1, name);
    };
    // There may be none yet, and what isn't there can't be deleted.
    batch.message(NEW_TABLE, CREATE, named);
    batch.message(DELETE_TABLE, 0, named);
    batch.message(NEW_TABLE, CREATE, named);
    batch.message(NEW_CHAIN, CREATE, |it| chain(it, table));
    for (at, (set, addresses)) in table.sets.iter().enumerate() {
        let id = u32::try_from(at + 1).unwrap_or(u32::MAX);
        batch.message(NEW_SET, CREATE, |it| {
            const IPV4_ADDRESS: u32 = 7;
            it.text(1, name).text(2, set).number(3, 0).number(4, IPV4_ADDRESS).number(5, 4).number(10, id);
        });
        for some in addresses.chunks(ELEMENTS_A_MESSAGE) {
            batch.message(NEW_SET_ELEMENT, CREATE, |it| {
                it.text(1, name).text(2, set).nested(3, |elements| {
                    for address in some {
                        elements.nested(1, |element| {
                            element.data(1, &address.octets());
                        });
                    }
                });
            });
        }
    }
    let (last, rules) = table.rules.split_last().map_or((None, &[][..]), |(last, rules)| (Some(last), rules));
    for (rule, flags) in rules.iter().map(|rule| (rule, 0)).chain(last.map(|last| (last, ACKNOWLEDGE))) {
        batch.message(NEW_RULE, CREATE | APPEND | flags, |it| {
            it.text(1, name).text(2, CHAIN).nested(4, |steps| {
                rule.matches.iter().for_each(|one| steps.matching(one));
                steps.verdict(rule.verdict);
            });
        });
    }
    batch
}

fn chain(it: &mut Bytes, table: &Table) {
    const DROP: u32 = 0;
    const ACCEPT: u32 = 1;
    /// Hooks and priorities: input, filter; output, just before the destination NAT that leads to Docker's own resolver.
    const INPUT: (u32, i32) = (1, 0);
    const OUTPUT: (u32, i32) = (3, -110);
    const PREROUTING: (u32, i32) = (0, -150);
    let ((hook, priority), policy, kind) = match table.chain {
        Chain::Input => (INPUT, DROP, "filter"),
        Chain::Output => ((OUTPUT.0, 0), DROP, "filter"),
        Chain::OutputNat => (OUTPUT, ACCEPT, "nat"),
        Chain::Prerouting => (PREROUTING, ACCEPT, "filter"),
    };
    it.text(1, &table.name).text(3, CHAIN);
    it.nested(4, |place| {
        place.number(1, hook).attribute(2, &priority.to_be_bytes());
    });
    it.number(5, policy).text(7, kind);
}

/// Puts a table in the place of the one of its name. It needs a rule.
///
/// # Errors
/// The kernel's: it has no nf_tables, this process may not change them, or a rule can't be.
pub(crate) fn replace(table: &Table) -> io::Result<()> {
    commit(transaction(table))
}

/// Removes a table that isn't for NAT, if it exists.
pub(crate) fn remove(name: &str) -> io::Result<()> {
    let mut batch = Batch::new(INET);
    for (kind, flags) in [(NEW_TABLE, CREATE), (DELETE_TABLE, ACKNOWLEDGE)] {
        batch.message(kind, flags, |it| {
            it.text(1, name);
        });
    }
    commit(batch)
}

/// Like [`replace`], but the filter also logs what it drops to [`DROPS_GROUP`]. Some kernels lack the modules for that.
pub(crate) fn replace_and_log(table: &Table) -> io::Result<()> {
    let mut batch = transaction(table);
    batch.message(NEW_RULE, CREATE | APPEND | ACKNOWLEDGE, |it| {
        it.text(1, &table.name).text(2, CHAIN).nested(4, Bytes::log_drops);
    });
    commit(batch)
}

/// Makes the kernel forget the flows that have got no response, so that new NAT rules apply to their next packets. Before Linux 5.15, it
/// forgets all flows. The numbers are those of `linux/netfilter/nfnetlink_conntrack.h`.
pub(crate) fn forget_unanswered_flows() -> io::Result<()> {
    const DELETE_FLOWS: u16 = (1 << 8) | 2;
    const STATUS: u16 = 3;
    const STATUS_MASK: u16 = 26;
    const SEEN_REPLY: u32 = 0b10;
    // The header names no address family.
    let mut body = Bytes(vec![0; 4]);
    body.number(STATUS, 0).number(STATUS_MASK, SEEN_REPLY);
    netlink::send(Netlink::Netfilter, &netlink::message(DELETE_FLOWS, ACKNOWLEDGE, 1, &body.0), 1)
}

fn commit(mut batch: Batch) -> io::Result<()> {
    let last = batch.sequence;
    batch.bound(0x11);
    if batch.bytes.len() > BATCH_BYTES_MAX {
        return Err(io::Error::other("too many rules and addresses for one table"));
    }
    netlink::send(Netlink::Netfilter, &batch.bytes, last)
}
