//! The records of a name, in the order in which Route 53 Resolver looks: private zones, the names of the VPC's addresses, public zones.

use std::net::Ipv4Addr;

use drydock_model::cidr::Cidr;
use drydock_model::published::{AWS_HOST, TASK_ENDPOINT, is_application_host};
use drydock_proto::resolver::{Instance, RecordSet, Service, Zone};
use hickory_proto::rr::rdata::{A, AAAA, CNAME, PTR, SOA, SRV};
use hickory_proto::rr::{Name, RData, Record, RecordType};

use crate::Client;
use crate::directory::{Directory, in_zone};

/// Instances in one response of Cloud Map.
const INSTANCES_MAX: usize = 8;
/// CNAME and alias records that one lookup follows. A longer chain is taken for a loop.
const HOPS_MAX: usize = 8;
/// The TTL of aliases and of the names of the VPC's addresses, in seconds.
const FIXED_TTL_S: u32 = 60;

/// The result of a lookup.
#[derive(Debug, Clone, PartialEq)]
pub struct Resolution {
    /// CNAME records first, and then the records of the name at their end.
    pub records: Vec<Record>,
    /// What became of the last name.
    pub ending: Ending,
}

/// How a lookup ends.
#[derive(Debug, Clone, PartialEq)]
pub enum Ending {
    /// The name has records of this type.
    Found,
    /// The name exists, but has no record of this type. The record is its zone's SOA.
    NoRecords(Option<Box<Record>>),
    /// The name is in a private zone that doesn't have it. The record is that zone's SOA.
    NoName(Option<Box<Record>>),
    /// Another resolver must be asked for this name.
    Elsewhere(Name),
    /// Records lead in a circle, or to a text that isn't a name.
    Broken,
}

/// What one name has.
enum Found {
    /// Possibly no record at all.
    Records(u32, Vec<RData>),
    Cname(u32, String),
    Alias(String),
}

struct Lookup<'a> {
    directory: &'a Directory,
    client: &'a Client,
    kind: RecordType,
    seed: usize,
}

impl Directory {
    /// The records that a client gets for a name. The seed chooses among instances and weighted records.
    #[must_use]
    pub fn resolve(&self, client: &Client, name: &Name, kind: RecordType, seed: usize) -> Resolution {
        let mut records = Vec::new();
        let ending = Lookup { directory: self, client, kind, seed }.follow(name, &mut records);
        Resolution { records, ending }
    }
}

fn absolute(text: &str) -> Option<Name> {
    let mut name = Name::from_ascii(text).ok()?;
    name.set_fqdn(true);
    Some(name)
}

/// A name, and each name above it.
fn suffixes(name: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(name), |name| name.split_once('.').map(|(_, parent)| parent))
}

fn soa(zone: &Zone) -> Option<RData> {
    let (server, mailbox) = (absolute("ns-1536.awsdns-00.co.uk")?, absolute("awsdns-hostmaster.amazon.com")?);
    Some(RData::SOA(SOA::new(server, mailbox, 1, 7_200, 900, 1_209_600, zone.negative_ttl_s)))
}

fn authority(zone: Option<&Zone>) -> Option<Box<Record>> {
    let zone = zone?;
    Some(Box::new(Record::from_rdata(absolute(&zone.name)?, zone.negative_ttl_s, soa(zone)?)))
}

impl<'a> Lookup<'a> {
    fn follow(&self, name: &Name, records: &mut Vec<Record>) -> Ending {
        let (mut owner, mut text, mut is_alias) = (name.clone(), name.to_ascii(), false);
        for _ in 0..HOPS_MAX {
            text.make_ascii_lowercase();
            let name = text.trim_end_matches('.');
            let found = match self.find(name) {
                // The targets of records are absolute names.
                (None, None) if records.is_empty() && !is_alias => self.search(name),
                found => found,
            };
            match found {
                (zone, Some(Found::Records(_, data))) if data.is_empty() => return Ending::NoRecords(authority(zone)),
                (_, Some(Found::Records(ttl, data))) => {
                    records.extend(data.into_iter().map(|data| Record::from_rdata(owner.clone(), ttl, data)));
                    return Ending::Found;
                }
                (_, Some(Found::Alias(target))) => (text, is_alias) = (target, true),
                (_, Some(Found::Cname(ttl, target))) => {
                    let Some(next) = absolute(&target) else { return Ending::Broken };
                    records.push(Record::from_rdata(owner, ttl, RData::CNAME(CNAME(next.clone()))));
                    if self.kind == RecordType::CNAME {
                        return Ending::Found;
                    }
                    (owner, text, is_alias) = (next, target, false);
                }
                (Some(zone), None) => return Ending::NoName(authority(Some(zone))),
                // An alias of a name outside the directory becomes a CNAME record.
                (None, None) if is_alias => {
                    let Some(next) = absolute(name) else { return Ending::Broken };
                    records.push(Record::from_rdata(owner, FIXED_TTL_S, RData::CNAME(CNAME(next.clone()))));
                    return Ending::Elsewhere(next);
                }
                (None, None) => return Ending::Elsewhere(owner),
            }
        }
        Ending::Broken
    }

    /// Tries the search domains of the client's VPC. On AWS the client does that, but Docker gives it `ndots:0`, with which musl never
    /// searches.
    fn search(&self, name: &str) -> (Option<&'a Zone>, Option<Found>) {
        let lists = self.directory.record_sets.all(&in_zone(&self.client.vpc_id, ""));
        for domain in lists.flat_map(|list| &list.values) {
            let (Some(zone), Some(found)) = self.find(&format!("{name}.{domain}")) else { continue };
            // A wildcard record must not capture public names, and Cloud Map has no wildcards.
            if !name.contains('.') || self.of_cloud_map(zone, name).is_some() {
                return (Some(zone), Some(found));
            }
        }
        (None, None)
    }

    /// The zone that has the last word on a name, and what the name has.
    fn find(&self, name: &str) -> (Option<&'a Zone>, Option<Found>) {
        let (zones, client) = (&self.directory.zones, self.client);
        let is_visible = |zone: &&Zone| {
            let is_near = zone.region.is_empty() || client.region.is_empty() || zone.region == client.region;
            !zone.is_public && is_near && client.is_in(&zone.vpc_id)
        };
        // Zones of one name can't share a VPC on AWS, but a client without a VPC sees several.
        let longest =
            suffixes(name).map(|suffix| zones.all(suffix).filter(is_visible)).find(|all| all.clone().next().is_some());
        let in_zone = |zone: &'a Zone| Some((Some(zone), Some(self.in_zone(zone, name)?)));
        if let Some(mut private) = longest {
            return private.clone().find_map(in_zone).unwrap_or_else(|| (private.next(), None));
        }
        if let Some(found) = self.of_vpc(name).or_else(|| self.of_localhost(name)) {
            return (None, Some(found));
        }
        let public = suffixes(name).flat_map(|suffix| zones.all(suffix)).filter(|zone| zone.is_public);
        // The real zone may have other types of records under a name, except that it must not add IPv6 addresses to local ones.
        let has_say = |(_, found): &(_, Option<Found>)| match found {
            Some(Found::Records(_, data)) if data.is_empty() => self.kind == RecordType::AAAA && self.has_address(name),
            _ => true,
        };
        public.filter_map(in_zone).find(has_say).unwrap_or((None, None))
    }

    /// On the machine, names under `localhost` lead to the AWS port, so they lead there in tasks too. A load balancer's DNS name leads to
    /// its own address, where its security groups apply.
    fn of_localhost(&self, name: &str) -> Option<Found> {
        let prefix = name.strip_suffix(".localhost")?;
        let balancer = self.directory.load_balancers.all(name.trim_start_matches("dualstack.")).next();
        let address = balancer.and_then(|balancer| balancer.address.parse().ok());
        // A task may use other names under `localhost` for its own containers.
        let is_service = prefix.split('.').any(|label| matches!(label, "sqs" | "s3"));
        let is_ours = is_service || name.ends_with(AWS_HOST) || is_application_host(name);
        is_ours.then(|| self.only_address(FIXED_TTL_S, address.unwrap_or(TASK_ENDPOINT)))
    }

    fn has_address(&self, name: &str) -> bool {
        Self { kind: RecordType::A, ..*self }.find(name).1.is_some()
    }

    fn in_zone(&self, zone: &Zone, name: &str) -> Option<Found> {
        let inner = name.strip_suffix(zone.name.as_str())?.trim_end_matches('.');
        let sets = |name: &str| {
            Some(self.directory.record_sets.group(&in_zone(&zone.id, name))).filter(|sets| !sets.is_empty())
        };
        if inner.is_empty() && self.kind == RecordType::SOA && !zone.is_public {
            return Some(Found::Records(zone.negative_ttl_s, soa(zone).into_iter().collect()));
        }
        if let Some(found) = self.of_cloud_map(zone, inner) {
            return Some(found);
        }
        let parents = suffixes(name).skip(1).take_while(|parent| parent.len() >= zone.name.len());
        let wildcard = || parents.into_iter().find_map(|parent| sets(&format!("*.{parent}")));
        match sets(name).or_else(wildcard) {
            Some(sets) => Some(self.of_record_sets(sets)),
            None => inner.is_empty().then(|| Found::Records(0, Vec::new())),
        }
    }

    /// `SERVICE`, or `INSTANCE.SERVICE` as the SRV records of a service name it.
    fn of_cloud_map(&self, zone: &Zone, inner: &str) -> Option<Found> {
        let service = |name: &str| self.directory.services.all(&in_zone(&zone.id, name)).next();
        if let Some(service) = service(inner) {
            return self.of_service(zone, service);
        }
        let (id, name) = inner.split_once('.')?;
        let service = service(name)?;
        let instance = self.directory.instances.all(&service.id).find(|one| one.id.eq_ignore_ascii_case(id))?;
        Some(Found::Records(*service.ttls_s.get("SRV")?, self.address_of(instance).into_iter().collect()))
    }

    /// Healthy instances, or any instances if none is healthy. A service without instances has no name.
    fn of_service(&self, zone: &Zone, service: &Service) -> Option<Found> {
        let all = self.directory.instances.group(&service.id);
        let (before, after) = all.split_at(self.seed.checked_rem(all.len())?);
        let has_healthy = all.iter().any(|(_, instance)| instance.is_healthy);
        let in_turn = after.iter().chain(before).map(|(_, instance)| instance);
        let mut usable = in_turn.filter(|instance| instance.is_healthy || !has_healthy);
        if let Some(ttl) = service.ttls_s.get("CNAME") {
            return Some(self.cname(*ttl, &usable.next()?.cname));
        }
        let Some(ttl) = service.ttls_s.get(<&str>::from(self.kind)) else { return Some(Found::Records(0, Vec::new())) };
        let record = |instance: &Instance| {
            if self.kind != RecordType::SRV {
                return self.address_of(instance);
            }
            let host = absolute(&format!("{}.{}.{}", instance.id, service.name, zone.name))?;
            Some(RData::SRV(SRV::new(1, 1, u16::try_from(instance.port).ok().filter(|port| *port > 0)?, host)))
        };
        let mut data: Vec<RData> = Vec::new();
        for record in usable.filter_map(record).take(if service.is_weighted { 1 } else { INSTANCES_MAX }) {
            // Tasks in bridge mode share the address of their machine.
            if !data.contains(&record) {
                data.push(record);
            }
        }
        Some(Found::Records(*ttl, data))
    }

    fn address_of(&self, instance: &Instance) -> Option<RData> {
        match self.kind {
            RecordType::A => instance.ipv4.parse().ok().map(|address| RData::A(A(address))),
            RecordType::AAAA => instance.ipv6.parse().ok().map(|address| RData::AAAA(AAAA(address))),
            _ => None,
        }
    }

    /// One of the sets that have the type, chosen by weight.
    fn of_record_sets(&self, sets: &[(String, RecordSet)]) -> Found {
        let wanted = <&str>::from(self.kind);
        let fitting = sets.iter().map(|(_, set)| set).filter(|set| set.r#type == wanted || set.r#type == "CNAME");
        let total: u64 = fitting.clone().map(|set| u64::from(set.weight)).sum();
        let weight = |set: &RecordSet| if total == 0 { 1 } else { u64::from(set.weight) };
        let mut left = (self.seed as u64).checked_rem(fitting.clone().map(weight).sum()).unwrap_or_default();
        let chosen = fitting.into_iter().find(|set| left.checked_sub(weight(set)).map(|rest| left = rest).is_none());
        match chosen {
            None => Found::Records(0, Vec::new()),
            Some(set) if set.alias.is_empty() && set.r#type == "CNAME" => {
                self.cname(set.ttl_s, set.values.first().map_or("", String::as_str))
            }
            Some(set) if set.alias.is_empty() => {
                let read = |value: &String| RData::try_from_str(self.kind, value).ok();
                Found::Records(set.ttl_s, set.values.iter().filter_map(read).collect())
            }
            Some(set) => self.load_balancer(FIXED_TTL_S, &set.alias).unwrap_or_else(|| Found::Alias(set.alias.clone())),
        }
    }

    fn cname(&self, ttl: u32, target: &str) -> Found {
        self.load_balancer(ttl, target).unwrap_or_else(|| Found::Cname(ttl, target.to_owned()))
    }

    /// The DNS name of a load balancer is an address, so a record that names one becomes an A record.
    fn load_balancer(&self, ttl: u32, target: &str) -> Option<Found> {
        let address = target.trim_start_matches("dualstack.").trim_end_matches('.').parse().ok()?;
        Some(self.only_address(ttl, address))
    }

    fn only_address(&self, ttl: u32, address: Ipv4Addr) -> Found {
        Found::Records(ttl, (self.kind == RecordType::A).then_some(RData::A(A(address))).into_iter().collect())
    }

    /// Private DNS names such as `ip-10-0-0-7.ec2.internal`, and the reverse names of the VPC's addresses.
    fn of_vpc(&self, name: &str) -> Option<Found> {
        if let Some((host, domain)) = name.strip_prefix("ip-").and_then(|rest| rest.split_once('.')) {
            let address = host.replace('-', ".").parse().ok()?;
            let is_private = domain == "ec2.internal" || domain.ends_with(".compute.internal");
            return is_private.then(|| self.only_address(FIXED_TTL_S, address));
        }
        let reversed: Ipv4Addr = name.strip_suffix(".in-addr.arpa")?.parse().ok()?;
        let [d, c, b, a] = reversed.octets();
        if self.kind != RecordType::PTR || !Cidr::around(self.client.address?, 32).vpc().contains([a, b, c, d].into()) {
            return None;
        }
        let host = match self.client.region.as_str() {
            "us-east-1" => format!("ip-{a}-{b}-{c}-{d}.ec2.internal"),
            region => format!("ip-{a}-{b}-{c}-{d}.{region}.compute.internal"),
        };
        Some(Found::Records(FIXED_TTL_S, vec![RData::PTR(PTR(absolute(&host)?))]))
    }
}
