//! Port mappings: bounds, the network mode's rules, ranges, names.

use std::collections::BTreeSet;

use drydock_proto::ecs::{ContainerDefinition, NetworkMode, PortMapping, TransportProtocol};

use super::{asked, each_container, setting};
use crate::error::AwsError;
use crate::error::Origin::Aws;
use crate::field::each;
use crate::rules::Rules;

/// Port ranges of a container.
const RANGES_MAX: usize = 100;
/// Characters of a port's name.
const NAME_CHARS_MAX: usize = 64;

/// ECS takes an unknown protocol of a port mapping as TCP, and published templates rely on that with `http`.
#[must_use]
pub fn effective_protocol(protocol: &str) -> &'static str {
    if protocol.eq_ignore_ascii_case("udp") { "udp" } else { "tcp" }
}

/// Checks the mappings of a container.
pub(super) fn check(container: &ContainerDefinition, network: NetworkMode, rules: Rules) -> Result<(), AwsError> {
    if network == NetworkMode::None && !container.port_mappings.is_empty() {
        return Err(AwsError::client(Aws, "Port mappings are not supported when networkMode=none.").at("portMappings"));
    }
    let ranges = container.port_mappings.iter().filter(|mapping| mapping.container_port_range.is_some()).count();
    if ranges > RANGES_MAX {
        return Err(
            setting(Aws, container, format_args!("There can be at most {RANGES_MAX} port ranges.")).at("portMappings")
        );
    }
    let mut taken: Vec<(i32, u16, u16, bool)> = Vec::new();
    each("portMappings", &container.port_mappings, |mapping| {
        let (from, to) = check_mapping(container, mapping, (network, rules))?;
        let is_range = mapping.container_port_range.is_some();
        let protocol = mapping.protocol.unwrap_or_default();
        let overlaps = taken.iter().any(|(other, first, last, other_is_range)| {
            *other == protocol && from <= *last && *first <= to && (is_range || *other_is_range)
        });
        if overlaps {
            return Err(match network {
                NetworkMode::Awsvpc => {
                    let twice = taken
                        .iter()
                        .find(|(other, first, last, _)| *other == protocol && from <= *last && *first <= to);
                    asked::taken_twice(mapping, twice.map_or(from, |(_, first, ..)| from.max(*first)))
                }
                _ => setting(Aws, container, format_args!("The port range {from}-{to} overlaps another port mapping."))
                    .at("containerPortRange"),
            });
        }
        taken.push((protocol, from, to, is_range));
        Ok(())
    })
}

/// The container's ports that a mapping covers, first and last.
fn check_mapping(
    container: &ContainerDefinition,
    mapping: &PortMapping,
    (network, rules): (NetworkMode, Rules),
) -> Result<(u16, u16), AwsError> {
    check_name(container, mapping, rules)?;
    let port = |value: i32| u16::try_from(value).ok();
    if mapping.host_port.is_some_and(|host| port(host).is_none()) {
        return Err(setting(Aws, container, "'hostPort' must be between 0 and 65535.").at("hostPort"));
    }
    let host = mapping.host_port.filter(|host| *host != 0);
    match (&mapping.container_port_range, mapping.container_port) {
        (Some(_), Some(_)) => Err(one_or_range(container)),
        (Some(range), None) => {
            if !matches!(network, NetworkMode::Bridge | NetworkMode::Awsvpc) {
                return Err(setting(Aws, container, "'containerPortRange' needs the network mode bridge or awsvpc.")
                    .at("containerPortRange"));
            }
            if host.is_some() {
                return Err(one_or_range(container));
            }
            range_of(range).ok_or_else(|| {
                let name = container.name.as_deref().unwrap_or_default();
                AwsError::client(Aws, format!("Invalid 'containerPortRange' setting for container '{name}'."))
                    .at("containerPortRange")
            })
        }
        (None, given) => {
            let Some(own) = given.and_then(port).filter(|own| *own > 0) else {
                let name = container.name.as_deref().unwrap_or_default();
                return Err(AwsError::client(Aws, format!("Invalid 'containerPort' setting for container '{name}'."))
                    .at("containerPort"));
            };
            let mode = match network {
                NetworkMode::Awsvpc => "awsvpc",
                NetworkMode::Host => "host",
                _ => return Ok((own, own)),
            };
            if host.is_some_and(|host| host != i32::from(own)) {
                return Err(AwsError::client(
                    Aws,
                    format!("When networkMode={mode}, the host ports and container ports in port mappings must match."),
                )
                .at("hostPort"));
            }
            Ok((own, own))
        }
    }
}

fn one_or_range(container: &ContainerDefinition) -> AwsError {
    let name = container.name.as_deref().unwrap_or_default();
    AwsError::client(
        Aws,
        format!("Invalid port mapping for container '{name}', cannot specify both single port and port range."),
    )
}

pub(super) fn range_of(range: &str) -> Option<(u16, u16)> {
    let (first, last) = range.split_once('-')?;
    let number = |text: &str| text.bytes().all(|b| b.is_ascii_digit()).then(|| text.parse::<u16>().ok()).flatten();
    let (first, last) = (number(first)?, number(last)?);
    (first > 0 && first < last).then_some((first, last))
}

fn check_name(container: &ContainerDefinition, mapping: &PortMapping, rules: Rules) -> Result<(), AwsError> {
    let Some(name) = mapping.name.as_deref().filter(|name| rules == Rules::First || !name.is_empty()) else {
        return Ok(());
    };
    let is_allowed = |letter: u8| letter.is_ascii_lowercase() || letter.is_ascii_digit() || b"_-".contains(&letter);
    if (1..=NAME_CHARS_MAX).contains(&name.len()) && name.bytes().all(is_allowed) && !name.starts_with('-') {
        return Ok(());
    }
    Err(setting(
        Aws,
        container,
        format_args!("The port mapping name '{name}' must have 1 to 64 of a-z, 0-9, _ and -, and not begin with -."),
    )
    .at("name"))
}

pub(super) fn each_mapping<'a>(
    containers: &'a [ContainerDefinition],
    mut check: impl FnMut(&'a PortMapping) -> Result<(), AwsError>,
) -> Result<(), AwsError> {
    each_container(containers, |container| each("portMappings", &container.port_mappings, &mut check))
}

/// Checks that no port of the host is asked for twice.
pub(super) fn check_host_ports(containers: &[ContainerDefinition]) -> Result<(), AwsError> {
    let mut seen = BTreeSet::new();
    each_mapping(containers, |mapping| {
        let protocol = if mapping.protocol() == TransportProtocol::Udp { "UDP" } else { "TCP" };
        let port = mapping.host_port();
        if port > 0 && !seen.insert((protocol, port)) {
            let text = format!("{protocol} host port '{port}' is mapped multiple times in task.");
            return Err(AwsError::client(Aws, text).at("hostPort"));
        }
        Ok(())
    })
}

/// Checks that no name is given to two ports of the task definition.
pub(super) fn check_names(containers: &[ContainerDefinition], network: NetworkMode) -> Result<(), AwsError> {
    let mut seen = BTreeSet::new();
    each_mapping(containers, |mapping| {
        let name = mapping.name();
        if !name.is_empty() && !seen.insert(name) {
            return Err(match network {
                NetworkMode::Awsvpc => {
                    AwsError::client(Aws, "When networkMode=awsvpc, port mapping name is already used").at("name")
                }
                _ => AwsError::client(Aws, format!("Duplicate port mapping name '{name}'.")).at("name"),
            });
        }
        Ok(())
    })
}
