//! Ranges of IPv4 addresses, as subnets and security groups' rules have them. Pure.

use std::fmt;
use std::net::Ipv4Addr;
use std::str::FromStr;

use drydock_policy::range::{self, IpNet};

/// The detail of a reported attachment that names an address which another control plane uses on the same Docker network.
pub const ADDRESS_IN_USE: &str = "addressInUse";

/// Addresses of a subnet that AWS keeps for itself at its beginning: the network's, the router's, the resolver's and one
/// more. The last one, too, is no task's.
const RESERVED_FIRST: u32 = 4;
/// Bits of a VPC's largest range. A subnet lies within one.
const VPC_PREFIX: u8 = 16;
/// Bits of the smallest and the largest subnet.
const SUBNET_PREFIXES: std::ops::RangeInclusive<u8> = VPC_PREFIX..=28;

/// A range of addresses: `172.31.0.0/16`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Cidr {
    first: u32,
    prefix: u8,
}

/// A text that isn't a range.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} isn't a range of IPv4 addresses such as 10.0.0.0/20, whose first address is given")]
pub struct NotACidr(pub String);

/// The MAC address of the task that has an IP address. Whoever remembers it from an earlier task therefore isn't misled. Engines before
/// Docker 27 derive the same MAC address by themselves.
#[must_use]
pub const fn mac_address(address: Ipv4Addr) -> [u8; 6] {
    let [a, b, c, d] = address.octets();
    [0x02, 0x42, a, b, c, d]
}

impl Cidr {
    /// The default VPC's range in AWS.
    pub const DEFAULT_VPC: Self = Self { first: 0xAC1F_0000, prefix: VPC_PREFIX };

    /// The range of this many leading bits that an address is in. More than 32 bits count as 32.
    #[must_use]
    pub const fn around(address: Ipv4Addr, prefix: u8) -> Self {
        let prefix = if prefix > 32 { 32 } else { prefix };
        let bits = address.to_bits();
        let first = if prefix == 0 { 0 } else { bits & (u32::MAX << (32 - prefix)) };
        Self { first, prefix }
    }

    /// Its first address.
    #[must_use]
    pub const fn first(self) -> Ipv4Addr {
        Ipv4Addr::from_bits(self.first)
    }

    /// Its last address.
    #[must_use]
    pub const fn last(self) -> Ipv4Addr {
        let host = if self.prefix == 0 { u32::MAX } else { !(u32::MAX << (32 - self.prefix)) };
        Ipv4Addr::from_bits(self.first | host)
    }

    /// How many leading bits its addresses share.
    #[must_use]
    pub const fn prefix(self) -> u8 {
        self.prefix
    }

    /// Whether an address is in it.
    #[must_use]
    pub fn contains(self, address: Ipv4Addr) -> bool {
        (self.first()..=self.last()).contains(&address)
    }

    /// Whether an address is in both.
    #[must_use]
    pub fn overlaps(self, other: Self) -> bool {
        self.contains(other.first()) || other.contains(self.first())
    }

    /// Whether a subnet may have it: `/16` to `/28`, as in AWS.
    #[must_use]
    pub fn is_subnet(self) -> bool {
        SUBNET_PREFIXES.contains(&self.prefix)
    }

    /// The range of the VPC that a subnet is in: the largest that one can have, since nobody says which it is.
    #[must_use]
    pub const fn vpc(self) -> Self {
        Self::around(self.first(), if self.prefix < VPC_PREFIX { self.prefix } else { VPC_PREFIX })
    }

    /// The first and the last address of a subnet that a task may have.
    #[must_use]
    pub const fn usable(self) -> (Ipv4Addr, Ipv4Addr) {
        (Ipv4Addr::from_bits(self.first + RESERVED_FIRST), Ipv4Addr::from_bits(self.last().to_bits() - 1))
    }

    /// The address of a subnet's router, as AWS has it: the second one.
    #[must_use]
    pub const fn router(self) -> Ipv4Addr {
        Ipv4Addr::from_bits(self.first.saturating_add(1))
    }

    /// Its parts with this many leading bits, in order; itself where it has as many or more.
    pub fn parts(self, prefix: u8) -> impl Iterator<Item = Self> {
        let prefix = prefix.clamp(self.prefix, 32);
        let count = 1_u64 << (prefix - self.prefix);
        let step = 1_u64 << (32 - prefix);
        (0..count).filter_map(move |at| {
            let first = u32::try_from(u64::from(self.first) + at * step).ok()?;
            Some(Self { first, prefix })
        })
    }
}

impl fmt::Display for Cidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.first(), self.prefix)
    }
}

impl FromStr for Cidr {
    type Err = NotACidr;

    fn from_str(text: &str) -> Result<Self, NotACidr> {
        let parse = || {
            let IpNet::V4(given) = range::parse(text)? else { return None };
            (given.addr() == given.network()).then(|| Self::around(given.addr(), given.prefix_len()))
        };
        parse().ok_or_else(|| NotACidr(text.to_owned()))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::Cidr;

    fn range(text: &str) -> Cidr {
        text.parse().unwrap()
    }

    #[test]
    fn texts() {
        for text in ["0.0.0.0/0", "10.0.0.0/8", "172.31.16.0/20", "10.0.0.4/32"] {
            assert_eq!(range(text).to_string(), text);
        }
        for text in ["", "10.0.0.0", "10.0.0.1/24", "10.0.0.0/33", "10.0.0/24", "::/0", "10.0.0.0/-1"] {
            assert!(text.parse::<Cidr>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_subnet_has_its_addresses_but_for_five() {
        let found = |text: &str| {
            let (first, last) = range(text).usable();
            (first.to_string(), last.to_string(), range(text).vpc().to_string())
        };
        let own = |a: &str, b: &str, c: &str| (a.to_owned(), b.to_owned(), c.to_owned());
        assert_eq!(found("172.31.16.0/20"), own("172.31.16.4", "172.31.31.254", "172.31.0.0/16"));
        assert_eq!(found("10.0.1.16/28"), own("10.0.1.20", "10.0.1.30", "10.0.0.0/16"));
    }

    #[test]
    fn ranges_overlap_where_one_is_in_the_other() {
        for (one, other, expected) in [
            ("10.0.0.0/16", "10.0.128.0/20", true),
            ("10.0.0.0/20", "10.0.16.0/20", false),
            ("0.0.0.0/0", "255.0.0.0/8", true),
        ] {
            assert_eq!(range(one).overlaps(range(other)), expected);
            assert_eq!(range(other).overlaps(range(one)), expected);
        }
        let parts: Vec<String> = range("10.0.0.0/16").parts(18).map(|part| part.to_string()).collect();
        assert_eq!(parts, ["10.0.0.0/18", "10.0.64.0/18", "10.0.128.0/18", "10.0.192.0/18"]);
        assert_eq!(range("10.0.0.0/24").parts(20).collect::<Vec<_>>(), [range("10.0.0.0/24")]);
        assert_eq!(range("0.0.0.0/0").parts(2).last().unwrap().to_string(), "192.0.0.0/2");
    }
}
