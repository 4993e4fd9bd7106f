//! Ranges of IPv4 and IPv6 addresses. Replicas parse ranges in `apply`, so the set of accepted texts must never change.

use std::net::IpAddr;

pub use ipnet::{IpNet, Ipv4Net, Ipv4Subnets, Ipv6Net};

/// Why a text isn't a range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Malformed {
    /// It has no `/`.
    NoSlash,
    /// The part after the slash isn't a number.
    Bits,
    /// This part before the slash isn't an address.
    Address(String),
    /// The address has fewer bits than the range keeps.
    TooManyBits,
}

/// Reads `ADDRESS/BITS`. The address may have more bits than the range keeps.
#[must_use]
pub fn parse(text: &str) -> Option<IpNet> {
    read(text).ok()
}

/// Like [`parse`], for callers that explain the mistake.
///
/// # Errors
/// The text isn't a range.
pub fn read(text: &str) -> Result<IpNet, Malformed> {
    // The parser of `ipnet` would also take `010.0.0.0/8`, which other programs read as an octal number.
    let (address, bits) = text.split_once('/').ok_or(Malformed::NoSlash)?;
    let bits: u32 = bits.parse().map_err(|_| Malformed::Bits)?;
    let address = address.parse().map_err(|_| Malformed::Address(address.to_owned()))?;
    u8::try_from(bits).ok().and_then(|bits| IpNet::new(address, bits).ok()).ok_or(Malformed::TooManyBits)
}

/// Like [`parse`], but a single address is a range too, as in a policy's conditions.
pub(crate) fn parse_or_address(text: &str) -> Option<IpNet> {
    parse(text).or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from))
}
