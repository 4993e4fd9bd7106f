//! What a security group lets in, in EC2's words. Pure.

use std::fmt;
use std::sync::Arc;

use crate::cidr::Cidr;
use crate::outside;

/// The group of tasks that name none: in AWS the VPC's default group (rule 2.5).
pub const DEFAULT_GROUP: &str = "default";

/// Of which protocol packets are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "named as the protocols")]
pub enum Protocol {
    All,
    Tcp,
    Udp,
    Icmp,
}

/// From whom packets are.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// From addresses of a range.
    Range(Cidr),
    /// From tasks that are in a group.
    Group(Arc<str>),
}

/// Something that a group lets in.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ingress {
    /// Of that protocol.
    pub protocol: Protocol,
    /// To ports from the first to the second; TCP and UDP only.
    pub ports: (u16, u16),
    /// From them.
    pub source: Source,
}

/// Ports of a rule that names none.
pub const ALL_PORTS: (u16, u16) = (0, u16::MAX);

impl Protocol {
    /// EC2's spelling.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::All => "-1",
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Icmp => "icmp",
        }
    }

    fn parse(text: &str) -> Option<Self> {
        match text.to_ascii_lowercase().as_str() {
            "-1" | "all" | "" => Some(Self::All),
            "tcp" | "6" => Some(Self::Tcp),
            "udp" | "17" => Some(Self::Udp),
            "icmp" | "1" => Some(Self::Icmp),
            _ => None,
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(range) => range.fmt(f),
            Self::Group(group) => f.write_str(group),
        }
    }
}

/// Whether a rule may name it: the id of a group, or [`DEFAULT_GROUP`].
#[must_use]
pub fn is_group(name: &str) -> bool {
    name == DEFAULT_GROUP || outside::is_security_group(name)
}

impl Ingress {
    /// A rule as it is written: `from` and `to` may be left out, one of `range` and `group` must be there.
    ///
    /// # Errors
    /// What is wrong, in words.
    pub fn read(protocol: &str, ports: (Option<i32>, Option<i32>), range: &str, group: &str) -> Result<Self, String> {
        let known = Protocol::parse(protocol);
        let protocol = known.ok_or_else(|| format!("ipProtocol: {protocol:?} isn't tcp, udp, icmp or -1"))?;
        let ports = match ports {
            (None | Some(-1), None | Some(-1)) => ALL_PORTS,
            (from, to) => {
                if !matches!(protocol, Protocol::Tcp | Protocol::Udp) {
                    return Err(format!("ipProtocol {} has no ports", protocol.as_str()));
                }
                let port = |port: i32| u16::try_from(port).map_err(|_| format!("{port} isn't a port"));
                let (from, to) = (from.or(to).unwrap_or_default(), to.or(from).unwrap_or_default());
                (port(from)?, port(to)?)
            }
        };
        if ports.0 > ports.1 {
            return Err(format!("fromPort {} is above toPort {}", ports.0, ports.1));
        }
        let source = match (range, group) {
            ("", "") => return Err("give cidrIpv4 or referencedGroupId".to_owned()),
            (range, "") => Source::Range(range.parse().map_err(|error| format!("cidrIpv4: {error}"))?),
            ("", group) if is_group(group) => Source::Group(group.into()),
            ("", group) => return Err(format!("referencedGroupId: {group:?} isn't the id of a security group: sg-…")),
            _ => return Err("give cidrIpv4 or referencedGroupId, not both".to_owned()),
        };
        Ok(Self { protocol, ports, source })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::Ingress;

    #[test]
    fn rules_are_read_or_refused_in_words() {
        let say = |(protocol, ports, range, group): (&str, (Option<i32>, Option<i32>), &str, &str)| {
            Ingress::read(protocol, ports, range, group).map_or_else(
                |error| error,
                |rule| format!("{} {}-{} {}", rule.protocol.as_str(), rule.ports.0, rule.ports.1, rule.source),
            )
        };
        for (rule, expected) in [
            (("tcp", (Some(80), Some(90)), "10.0.0.0/8", ""), "tcp 80-90 10.0.0.0/8"),
            (("TCP", (Some(80), None), "", "sg-1"), "tcp 80-80 sg-1"),
            (("-1", (None, None), "", "default"), "-1 0-65535 default"),
            (("", (Some(-1), Some(-1)), "0.0.0.0/0", ""), "-1 0-65535 0.0.0.0/0"),
            (("sctp", (None, None), "0.0.0.0/0", ""), "ipProtocol: \"sctp\" isn't tcp, udp, icmp or -1"),
            (("icmp", (Some(8), None), "0.0.0.0/0", ""), "ipProtocol icmp has no ports"),
            (("udp", (Some(9), Some(8)), "0.0.0.0/0", ""), "fromPort 9 is above toPort 8"),
            (("udp", (Some(70_000), None), "0.0.0.0/0", ""), "70000 isn't a port"),
            (("tcp", (None, None), "", ""), "give cidrIpv4 or referencedGroupId"),
            (("tcp", (None, None), "0.0.0.0/0", "sg-1"), "give cidrIpv4 or referencedGroupId, not both"),
            (("tcp", (None, None), "", "web"), "referencedGroupId: \"web\" isn't the id of a security group: sg-…"),
        ] {
            assert_eq!(say(rule), expected);
        }
    }
}
