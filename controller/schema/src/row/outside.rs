//! What belongs to an account beside ECS, and is only named here: subnets with their zones and ranges, security groups
//! with what they let in, roles.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::cidr::Cidr;
use drydock_model::error::AwsError;
use drydock_model::outside;
use drydock_model::security_group::{Ingress, is_group};
use drydock_proto::ecs;

use crate::key::SubnetKey;

/// A subnet that a task was started in and that nobody had described: one of the default VPC, in the zone that it was
/// given then. It stays there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubnetRow {
    /// Region, account and id.
    pub key: SubnetKey,
    /// Its zone.
    pub availability_zone: Arc<str>,
    /// Its range, from the first task on that had an address in it.
    pub cidr: Option<Cidr>,
}

/// A subnet that somebody described.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subnet {
    /// Its zone.
    pub availability_zone: Arc<str>,
    /// Its range; without one it is given one, as if nobody had described it.
    pub cidr: Option<Cidr>,
}

/// The names that somebody described. They hold for all regions and accounts, as their ids are unique over all of them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Names {
    /// Whether a name that isn't among these is refused. Else it is taken where it is well formed.
    pub strict: bool,
    /// Subnets by id.
    pub subnets: BTreeMap<Arc<str>, Subnet>,
    /// Ids of security groups.
    pub security_groups: BTreeSet<Arc<str>>,
    /// ARNs of roles.
    pub roles: BTreeSet<Arc<str>>,
    /// Range of the default VPC, of which are the subnets without one. Default: [`Cidr::DEFAULT_VPC`].
    pub vpc_cidr: Option<Cidr>,
    /// What security groups let in, by id. One that isn't here lets everything in.
    pub ingress: Arc<BTreeMap<Arc<str>, Vec<Ingress>>>,
}

/// Subnets, security groups, roles and rules of security groups that may be described, each.
pub const NAMES_MAX: usize = 1_000;

/// Characters of the longest zone's name.
const ZONE_CHARS_MAX: usize = 64;

impl Names {
    /// Checks their number and their form.
    ///
    /// # Errors
    /// What is wrong, in words.
    pub fn check(&self) -> Result<(), String> {
        for (what, count) in [
            ("subnets", self.subnets.len()),
            ("securityGroups", self.security_groups.len()),
            ("roles", self.roles.len()),
            ("securityGroupRules", self.ingress.values().map(Vec::len).sum()),
        ] {
            if count > NAMES_MAX {
                return Err(format!("{what} cannot have more than {NAMES_MAX} elements."));
            }
        }
        if let Some(id) = self.subnets.keys().find(|id| !outside::is_subnet(id)) {
            return Err(format!("{id:?} isn't the id of a subnet: subnet-…"));
        }
        if let Some((id, subnet)) = self.subnets.iter().find(|(_, subnet)| !is_zone(&subnet.availability_zone)) {
            let zone = &subnet.availability_zone;
            return Err(format!("{zone:?}, where {id} is, isn't the name of an Availability Zone."));
        }
        self.check_ranges()?;
        if let Some(id) = self.ingress.keys().find(|id| !is_group(id)) {
            return Err(format!("{id:?} isn't the id of a security group: sg-…"));
        }
        if let Some(id) = self.security_groups.iter().find(|id| !outside::is_security_group(id)) {
            return Err(format!("{id:?} isn't the id of a security group: sg-…"));
        }
        match self.roles.iter().find(|arn| !outside::is_role_arn(arn)) {
            Some(arn) => Err(format!("{arn:?} isn't the ARN of a role: arn:aws:iam::ACCOUNT:role/NAME")),
            None => Ok(()),
        }
    }

    /// Ranges have a size that a subnet can have, and none is in another.
    fn check_ranges(&self) -> Result<(), String> {
        let ranges = self.subnets.iter().filter_map(|(id, subnet)| Some((subnet.cidr?, id)));
        let ranges: BTreeMap<Cidr, &Arc<str>> = ranges.collect();
        let described = self.subnets.values().filter(|subnet| subnet.cidr.is_some()).count();
        let sized = ranges.keys().copied().chain(self.vpc_cidr).find(|range| !range.is_subnet());
        if let Some(range) = sized {
            return Err(format!("{range}: a subnet and a VPC have a /16 to a /28."));
        }
        let next = ranges.iter().skip(1);
        let conflict = ranges.iter().zip(next).find(|((one, _), (other, _))| one.overlaps(**other));
        match conflict {
            Some(((one, id), (other, second))) => {
                Err(format!("The CIDR '{other}' of {second} conflicts with another subnet: {one} of {id}."))
            }
            None if ranges.len() < described => Err("Two subnets have the same cidr.".to_owned()),
            None => Ok(()),
        }
    }

    /// The range of the default VPC.
    #[must_use]
    pub fn vpc(&self) -> Cidr {
        self.vpc_cidr.unwrap_or(Cidr::DEFAULT_VPC)
    }

    /// Refuses subnets and security groups that aren't well formed or aren't there.
    ///
    /// # Errors
    /// `InvalidParameterException`.
    pub fn check_network(&self, network: Option<&ecs::NetworkConfiguration>) -> Result<(), AwsError> {
        let knows = |known: bool| !self.strict || known;
        outside::check_network(
            network,
            |id| knows(self.subnets.contains_key(id)),
            |id| knows(self.security_groups.contains(id)),
        )
    }

    /// Whether a role is named that isn't there.
    pub fn lacks_role(&self, role: Option<&str>) -> bool {
        self.strict && role.is_some_and(|role| !role.is_empty() && !self.has_role(role))
    }

    /// Why no task of a service can be started any more: what it names was there when the service was configured, and isn't now.
    #[must_use]
    pub fn gone(
        &self,
        network: Option<&ecs::NetworkConfiguration>,
        definition: &ecs::TaskDefinition,
    ) -> Option<AwsError> {
        if !self.strict {
            return None;
        }
        let roles = [definition.task_role_arn.as_deref(), definition.execution_role_arn.as_deref()];
        let role = roles.into_iter().find(|role| self.lacks_role(*role)).flatten();
        role.map(outside::unusable_role).or_else(|| self.check_network(network).err())
    }

    /// Whether a role is among these: by its ARN, or by its name.
    #[must_use]
    pub fn has_role(&self, role: &str) -> bool {
        self.roles.iter().any(|arn| **arn == *role || arn.rsplit('/').next() == Some(role))
    }
}

fn is_zone(zone: &str) -> bool {
    (1..=ZONE_CHARS_MAX).contains(&zone.len()) && zone.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-')
}
