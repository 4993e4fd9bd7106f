//! Writes plain values, and the attributes of resources that don't exist.

use std::net::Ipv4Addr;

use drydock_cloudformation::placeholder;
use drydock_kit::Scope;
use drydock_model::arn::partition;
use serde_json::{Value, json};

use super::{Slot, Supply};
use crate::kind::DOMAIN;
use crate::names::words::{is_among, mention, split};
use crate::names::{Aspect, Plain, Subject};

/// The /24 ranges that invented subnets may get, in the third quarter of a /16. Default subnets are in the first half.
const SUBNET_RANGES: usize = 64;
/// Letters of a source's word in a short name.
const STEM_LETTERS_MAX: usize = 5;
/// Words that make a VPC another one than the application's.
const OTHER_NETWORKS: &str =
    "peer peered peering remote other vpn office management mgmt secondary transit onprem client destination";

/// The values that derive from one source.
pub(super) struct Forms<'a> {
    pub(super) scope: &'a Scope,
    pub(super) slot: &'a Slot,
}

impl Forms<'_> {
    pub(super) fn mark(&self) -> String {
        let first = placeholder::of(&self.slot.source);
        // All items of a list keep the digits of their source.
        let item = self
            .slot
            .index
            .filter(|index| *index > 0)
            .and_then(|index| placeholder::derived(&format!("{first}{index}")));
        item.unwrap_or(first)
    }

    /// A number that differs between most sources and items.
    fn number(&self) -> usize {
        let mark = placeholder::of(&self.slot.source);
        usize::from_str_radix(&mark[mark.len() - 7..], 16).unwrap_or_default() + self.slot.index.unwrap_or_default()
    }

    pub(super) fn short_name(&self) -> String {
        let words = split(self.slot.leaf());
        let is_telling =
            |word: &&String| word.len() > 1 && word.starts_with(char::is_alphabetic) && !is_among(word, "name aws ecs");
        let stem = words.iter().find(is_telling).map_or("app", |word| &word[..word.len().min(STEM_LETTERS_MAX)]);
        format!("{stem}{:03x}", self.number() % 0x1000)
    }

    pub(super) fn fill(&self, template: &str) -> String {
        let (mark, Scope { region, account }) = (self.mark(), self.scope);
        let digits = placeholder::digits(&mark).unwrap_or_default();
        let parts = [
            ("{scope}", format!("{region}:{account}")),
            ("{region}", region.clone()),
            ("{account}", account.clone()),
            ("{partition}", partition(region).to_owned()),
            ("{domain}", format!("{mark}.{DOMAIN}")),
            // RDS, ElastiCache and OpenSearch accept it, and it needs no escaping in a URL.
            ("{password}", format!("Pw1-{mark}")),
            // Only the last group is long enough for the mark.
            ("{uuid}", format!("{}-0000-4000-8000-{}", &digits[digits.len().saturating_sub(8)..], &mark[1..13])),
            ("{short}", self.short_name()),
            ("{hex}", format!("{:x}", self.number() % 0x1_0000)),
            ("{position}", (self.zone_position() + 1).to_string()),
            ("{digits}", digits.to_owned()),
            ("{mark}", mark.clone()),
        ];
        parts.iter().fold(template.to_owned(), |text, (name, part)| text.replace(name, part))
    }

    pub(super) fn imagined(&self, subject: &Subject, aspect: Aspect) -> String {
        let arn = self.fill(&format!("arn:{{partition}}:{}", subject.arn));
        match aspect {
            Aspect::Id if !subject.id.is_empty() => self.fill(subject.id),
            Aspect::Id | Aspect::Arn => arn,
            Aspect::Name if subject.kind == Some(crate::Kind::HostedZone) => DOMAIN.to_owned(),
            Aspect::Name => subject.kind.map_or_else(|| self.mark(), |kind| kind.invented_name(&self.slot.seed())),
            Aspect::Attribute("arn_suffix") => crate::cluster::arn_suffix(&arn).to_owned(),
            Aspect::Attribute("zone_id") => self.fill("Z{digits}"),
            Aspect::Attribute("repository_url") => self.fill("{account}.dkr.ecr.{region}.amazonaws.com/{mark}"),
            Aspect::Attribute("url") if !subject.id.is_empty() => self.fill(subject.id),
            Aspect::Attribute("url") => self.fill("https://{domain}"),
            Aspect::Attribute(_) => self.fill("{domain}"),
        }
    }

    pub(super) fn plain(&self, plain: Plain, supply: &mut dyn Supply) -> Value {
        let mut position = |series: &str, key: &str| supply.position(series, key).unwrap_or_else(|| self.number());
        let seed = self.slot.seed();
        match plain {
            // The items of a list must differ, so only the first one is this account.
            Plain::Text("{account}") if self.slot.index > Some(0) => format!("{:012}", self.number()).into(),
            Plain::Text(template) => self.fill(template).into(),
            Plain::Number(number) => (number as usize + self.slot.index.unwrap_or_default()).into(),
            Plain::Flag(flag) => flag.into(),
            Plain::Name => self.short_name().into(),
            Plain::Empty => json!({}),
            Plain::Priority => (1_000 + position("priorities", &seed) % 40_000).into(),
            // 198.18.0.0/15 is reserved for tests.
            Plain::Range => {
                let position = position("ranges", &seed);
                format!("198.{}.{}.0/24", 18 + position / 256 % 2, position % 256).into()
            }
            Plain::Address => format!("192.0.2.{}", 1 + position("addresses", &seed) % 254).into(),
            Plain::SubnetRange => {
                let third = 128 + position("subnet ranges", &seed) % SUBNET_RANGES;
                let [first, second, ..] = supply.vpc_start().octets();
                format!("{first}.{second}.{third}.0/24").into()
            }
            Plain::VpcRange => self.vpc_range(supply).into(),
            Plain::Zone => {
                let (zones, position) = (supply.zones(), self.zone_position());
                let lettered = || format!("{}{}", self.scope.region, ["a", "b", "c", "d", "e", "f"][position % 6]);
                zones.get(position % zones.len().max(1)).cloned().unwrap_or_else(lettered).into()
            }
        }
    }

    /// The application's VPC gets the range of the default VPC. Invented subnets then fit into it whether the stack creates the VPC
    /// or not, and rules for the VPC's range admit the tasks.
    fn vpc_range(&self, supply: &mut dyn Supply) -> String {
        let is_other = self.slot.index > Some(0) || mention(&split(self.slot.leaf()), OTHER_NETWORKS);
        if !is_other && supply.position("own VPC", self.slot.leaf()).is_none_or(|position| position == 0) {
            return format!("{}/16", supply.vpc_start());
        }
        let position = supply.position("VPC ranges", &self.slot.seed()).unwrap_or_else(|| self.number());
        format!("10.{}.0.0/16", 100 + position % 150)
    }

    /// The index in a list, or that which a name such as `az_b` or `Zone2` implies.
    fn zone_position(&self) -> usize {
        self.slot.index.unwrap_or_else(|| match split(self.slot.leaf()).last().map(String::as_str) {
            Some("b" | "2" | "two" | "secondary") => 1,
            Some("c" | "3" | "0" | "three") => 2,
            _ => 0,
        })
    }
}

/// The start of the default VPC, unless the cluster has chosen another range.
pub(crate) const USUAL_VPC_START: Ipv4Addr = Ipv4Addr::new(172, 31, 0, 0);
