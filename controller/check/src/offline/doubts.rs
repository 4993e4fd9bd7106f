//! Remembers which resources may differ on AWS, and takes the verdict from findings that rest on them.

use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::placeholder::is_bare;
use drydock_cloudformation::{catalog, dry, placeholders};
use drydock_kit::Premise;
use drydock_kit::Query;
use drydock_services::ALL;
use serde_json::Value;

use super::fitting::{UNKNOWN_PORT, texts};
use crate::report::doubt;
use crate::{Finding, FindingResource, is_placeholder, templates};

const ZONE_LETTERS: [char; 6] = ['a', 'b', 'c', 'd', 'e', 'f'];
/// The types that make up the way out of a subnet.
const NETWORK_TYPES: [&str; 8] =
    ["InternetGateway", "NatGateway", "NetworkAcl", "Route", "RouteTable", "Subnet", "VPC", "VPCEndpoint"];

/// Whether a resource of this type changes the resources that it refers to.
pub(super) fn is_modifier(type_name: &str) -> bool {
    dry::resource_type(&ALL, type_name).map_or_else(|| catalog::may_be_modifier(type_name), |kind| kind.is_modifier)
}

/// The ids of a cluster's resources that the placeholders in its stacks would have changed.
pub(crate) fn changed_by_placeholders(query: &Query<'_>) -> BTreeSet<String> {
    let modifiers = placeholders(query).into_iter().filter(|resource| is_modifier(&resource.r#type));
    let properties: Vec<Value> = modifiers.filter_map(|resource| resource.properties.parse().ok()).collect();
    properties.iter().flat_map(texts).map(str::to_owned).collect()
}

/// All sets hold ids, names and ARNs.
#[derive(Debug, Clone, Default)]
pub(crate) struct Doubts {
    /// For each id of a resource, all its ids.
    aliases: BTreeMap<String, Vec<String>>,
    /// Resources that may have further settings.
    incomplete: BTreeSet<String>,
    /// Resources that may have other settings, or not exist at all. They may not need what they seem to need.
    guessed: BTreeSet<String>,
    /// A missing endpoint or association names only a VPC or a subnet, but its absence is blamed on a route table.
    is_network_incomplete: bool,
    /// Guessed services whose task definitions are certain, so that their roles need the same on AWS.
    with_certain_roles: BTreeSet<String>,
    /// The placeholders that were given a zone, in the order of the zones' letters.
    zones: Vec<String>,
}

impl Doubts {
    pub(super) fn register(&mut self, ids: &[String]) {
        for id in ids {
            self.aliases.entry(id.clone()).or_default().extend_from_slice(ids);
        }
    }

    /// Whether a template has created the resource.
    pub(super) fn is_registered(&self, id: &str) -> bool {
        self.aliases.contains_key(id)
    }

    pub(crate) fn is_incomplete(&self, id: &str) -> bool {
        // A resource of the template is known even if a part of its name isn't.
        is_bare(id) || (is_placeholder(id) && !self.is_registered(id)) || self.incomplete.contains(id)
    }

    pub(super) fn is_guessed(&self, id: &str) -> bool {
        self.guessed.contains(id)
    }

    /// Marks a resource that stands in for one outside the templates.
    pub(super) fn mark_stand_in(&mut self, id: String) {
        self.incomplete.insert(id);
    }

    /// Any text that isn't the id of a resource is ignored.
    pub(super) fn mark_incomplete(&mut self, id: &str) {
        let Some(aliases) = self.aliases.get(id) else { return };
        self.incomplete.extend(aliases.iter().cloned());
        self.is_network_incomplete |= id.starts_with("vpc-") || id.starts_with("subnet-");
    }

    pub(super) fn mark_guessed(&mut self, id: &str) {
        self.mark_incomplete(id);
        self.guessed.insert(id.to_owned());
        self.guessed.extend(self.aliases.get(id).into_iter().flatten().cloned());
    }

    pub(super) fn mark_roles_certain(&mut self, service: &str) {
        self.with_certain_roles.insert(service.to_owned());
    }

    /// The letter of the zone that stands in for an unknown one. Different placeholders get different zones, as far as there are any.
    pub(super) fn invent_zone(&mut self, placeholder: &str) -> char {
        let index = self.zones.iter().position(|known| known == placeholder).unwrap_or(self.zones.len());
        if index == self.zones.len() {
            self.zones.push(placeholder.to_owned());
        }
        ZONE_LETTERS[index % ZONE_LETTERS.len()]
    }

    /// The invented facts that findings can rest on.
    pub(crate) fn assumed(&self) -> BTreeSet<Premise> {
        let zones = (!self.zones.is_empty()).then_some(Premise::Zones);
        zones.into_iter().chain([Premise::Port(UNKNOWN_PORT.into())]).collect()
    }

    /// Whether a fact may be different on AWS.
    pub(super) fn may_be_false(&self, premise: &Premise) -> bool {
        match premise {
            // A template can be deployed anywhere, and under any name.
            Premise::Scope => true,
            Premise::Resource(id) => !self.is_registered(id) || self.is_incomplete(id),
            Premise::Zones | Premise::Port(_) => self.assumed().contains(premise),
        }
    }

    /// Turns a finding that may be wrong into one that isn't checked.
    pub(super) fn weigh(&self, finding: &mut Finding) {
        // These rules read the template itself, so it doesn't matter how much of a resource was created.
        let is_about_text = templates::RULES.iter().any(|rule| rule.name == finding.name);
        let Some(resource) = &finding.resource else { return };
        let is_role = resource.resource_type == "AWS::IAM::Role";
        let may_not_suffer = |id: &str| self.is_guessed(id) && !(is_role && self.with_certain_roles.contains(id));
        let is_doubtful = (!is_about_text && self.may_differ(resource))
            || self.is_guessed(&resource.id)
            || finding.affected.iter().any(|affected| may_not_suffer(&affected.id))
            || is_placeholder(&finding.cause.replacen(&format!(" {} ", resource.name), " ", 1));
        if is_doubtful {
            doubt(finding);
        }
    }

    fn may_differ(&self, resource: &FindingResource) -> bool {
        let ec2_type = resource.resource_type.strip_prefix("AWS::EC2::");
        // The physical id of many types is a name, whereas a finding has the ARN.
        let is_known_by_name = !self.is_registered(&resource.id);
        self.is_incomplete(&resource.id)
            || (is_known_by_name && self.incomplete.contains(&resource.name))
            || (self.is_network_incomplete && ec2_type.is_some_and(|name| NETWORK_TYPES.contains(&name)))
    }
}
