//! Finds what an origin's domain name leads to in the cluster. Edges and `drydock check` follow the same route. Changes nothing.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use drydock_kit::table::template::{at, items, text};
use drydock_kit::table::{Members, Records};
use drydock_kit::{Registry, Scope, State};
use drydock_model::published::dns_name;
use drydock_proto::edge::Gateway;
use drydock_proto::elasticloadbalancingv2::{Listener, LoadBalancer};
use drydock_state::balancing::arns::listeners_in;
use serde::Deserialize;

use crate::configuration::{Connection, Origin, OriginProtocol, field_of};
use crate::parts::VPC_ORIGIN;
use crate::table::{CONTROL, IDENTITY, TABLE};

/// The records of Route 53 that are followed in a row. A longer chain is taken for a loop.
const HOPS_MAX: usize = 8;

/// What an origin leads to.
#[derive(Debug)]
pub enum Destination {
    /// A load balancer of any region.
    Balancer(Box<Balancer>),
    /// An API or a function's URL, by the ARN of its gateway.
    Gateway(String),
    /// A bucket, which may not exist.
    Bucket(Bucket),
    /// Nothing that the cluster has.
    Outside,
}

/// A load balancer as an origin.
#[derive(Debug)]
pub struct Balancer {
    /// Its region and account.
    pub scope: Scope,
    /// Its description.
    pub description: LoadBalancer,
    /// How CloudFront connects to it.
    pub connection: Connection,
    /// CloudFront connects from inside the VPC.
    pub is_vpc_origin: bool,
    /// The origin has the load balancer's own DNS name, for which no certificate can be issued.
    pub has_own_name: bool,
}

/// A bucket as an origin.
#[derive(Debug, PartialEq, Eq)]
pub struct Bucket {
    /// Its name.
    pub name: String,
    /// The origin is the bucket's website endpoint.
    pub is_website: bool,
    /// As whom the distribution reads it.
    pub reader: BucketReader,
}

/// As whom a distribution reads a bucket.
#[derive(Debug, PartialEq, Eq)]
pub enum BucketReader {
    /// Its requests aren't signed.
    Anybody,
    /// As CloudFront's service principal, through an origin access control.
    Service,
    /// As an origin access identity.
    Identity {
        /// The identity's id.
        id: String,
        /// Its canonical user in S3.
        canonical_user: String,
    },
    /// The origin names a control or an identity that the cluster doesn't have.
    Unknown,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AccessControl {
    signing_behavior: String,
}

impl Balancer {
    /// The port to which CloudFront connects for a viewer, and whether it uses HTTPS there.
    #[must_use]
    pub fn port_for(&self, viewer_uses_https: bool) -> (i32, bool) {
        let uses_https = match self.connection.origin_protocol_policy {
            OriginProtocol::HttpOnly => false,
            OriginProtocol::HttpsOnly => true,
            OriginProtocol::MatchViewer => viewer_uses_https,
        };
        (if uses_https { self.connection.https_port } else { self.connection.http_port }, uses_https)
    }

    /// The listener at a port.
    #[must_use]
    pub fn listener(&self, state: &State, port: i32) -> Option<Listener> {
        let listeners: Vec<Listener> =
            state.documents(&self.scope, &listeners_in(self.description.load_balancer_arn()));
        listeners.into_iter().find(|listener| listener.port() == port)
    }
}

/// Follows origins in one version of the state. It reads the load balancers, the APIs and the records at most once, however many origins
/// it follows.
#[derive(Debug)]
pub struct Finder<'s> {
    state: &'s State,
    balancers: OnceCell<BTreeMap<BalancerKey, (Scope, LoadBalancer)>>,
    /// Their ARNs, by id and by address with port.
    gateways: OnceCell<BTreeMap<String, String>>,
    records: OnceCell<RecordTargets>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum BalancerKey {
    Arn(String),
    DnsName(String),
}

/// Each name in a public hosted zone, with the target of its alias or CNAME record if it has one.
type RecordTargets = BTreeMap<String, Option<String>>;

impl<'s> Finder<'s> {
    /// Reads nothing yet.
    #[must_use]
    pub const fn new(state: &'s State) -> Self {
        Self { state, balancers: OnceCell::new(), gateways: OnceCell::new(), records: OnceCell::new() }
    }

    /// The state that it reads.
    #[must_use]
    pub const fn state(&self) -> &'s State {
        self.state
    }

    /// `scope` is that of the origin's distribution.
    #[must_use]
    pub fn destination(&self, scope: &Scope, origin: &Origin) -> Destination {
        let records = Records::new(&TABLE, self.state, scope);
        let mut name = normalized(&origin.domain_name);
        if let Some(vpc_origin) = &origin.vpc_origin_config {
            let endpoint =
                field_of::<Connection>(&records, VPC_ORIGIN.name, &vpc_origin.vpc_origin_id, "VpcOriginEndpointConfig");
            let found = endpoint.and_then(|connection| {
                let (scope, description) = self.balancer(&BalancerKey::Arn(connection.arn.clone()))?.clone();
                let has_own_name = self.balancer_named(&name).is_some_and(|(_, named)| *named == description);
                Some(Balancer { scope, description, connection, is_vpc_origin: true, has_own_name })
            });
            return found.map_or(Destination::Outside, |balancer| Destination::Balancer(Box::new(balancer)));
        }
        if let Some((name, is_website)) = bucket_in(&name) {
            let reader = if is_website { BucketReader::Anybody } else { reader_of(&records, origin) };
            return Destination::Bucket(Bucket { name: name.to_owned(), is_website, reader });
        }
        for hop in 0..HOPS_MAX {
            if let Some((scope, description)) = self.balancer_named(&name).cloned() {
                let connection = origin.custom_origin_config.clone().unwrap_or_default();
                let balancer =
                    Balancer { scope, description, connection, is_vpc_origin: false, has_own_name: hop == 0 };
                return Destination::Balancer(Box::new(balancer));
            }
            if let Some(arn) = self.gateway(&name) {
                return Destination::Gateway(arn.clone());
            }
            let Some(next) = self.target_of_record(&name) else { break };
            name = next;
        }
        Destination::Outside
    }

    fn balancer(&self, key: &BalancerKey) -> Option<&(Scope, LoadBalancer)> {
        self.balancers.get_or_init(|| read_balancers(self.state)).get(key)
    }

    fn balancer_named(&self, name: &str) -> Option<&(Scope, LoadBalancer)> {
        self.balancer(&BalancerKey::DnsName(name.trim_start_matches("dualstack.").to_owned()))
    }

    /// Stacks build an API's host from its id, or cut it out of its URL, which here has an address and a port and starts with `http:`.
    fn gateway(&self, name: &str) -> Option<&String> {
        let name = name.trim_start_matches("http://").trim_end_matches('/');
        let id = [".execute-api.", ".lambda-url."].iter().find_map(|domain| Some(name.split_once(domain)?.0));
        let key = id.or_else(|| name.contains(':').then_some(name))?;
        self.gateways.get_or_init(|| read_gateways(self.state)).get(key)
    }

    fn target_of_record(&self, name: &str) -> Option<String> {
        let targets = self.records.get_or_init(|| read_records(self.state));
        // A wildcard covers only the names that have no record of any type.
        targets.get(name).or_else(|| targets.get(&format!("*.{}", name.split_once('.')?.1)))?.clone()
    }
}

/// Route 53 stores `*` by its number.
fn normalized(name: &str) -> String {
    name.trim_end_matches('.').to_ascii_lowercase().replace("\\052", "*")
}

/// The bucket in a host of S3, and whether that host is a website endpoint.
fn bucket_in(host: &str) -> Option<(&str, bool)> {
    let inner = [".amazonaws.com", ".amazonaws.com.cn"].iter().find_map(|domain| host.strip_suffix(domain))?;
    let (bucket, rest) = inner.rsplit_once(".s3")?;
    (rest.is_empty() || rest.starts_with(['.', '-'])).then(|| (bucket, rest.starts_with("-website")))
}

fn reader_of(records: &Records<'_>, origin: &Origin) -> BucketReader {
    let identity = origin.s3_origin_config.origin_access_identity.rsplit('/').next().unwrap_or_default();
    if !origin.origin_access_control_id.is_empty() {
        match field_of::<AccessControl>(records, CONTROL, &origin.origin_access_control_id, "OriginAccessControlConfig")
        {
            Some(control) if control.signing_behavior == "never" => BucketReader::Anybody,
            Some(_) => BucketReader::Service,
            None => BucketReader::Unknown,
        }
    } else if identity.is_empty() {
        BucketReader::Anybody
    } else {
        let user = field_of(records, IDENTITY, identity, "S3CanonicalUserId");
        user.map_or(BucketReader::Unknown, |canonical_user| BucketReader::Identity {
            id: identity.to_owned(),
            canonical_user,
        })
    }
}

fn read_balancers(state: &State) -> BTreeMap<BalancerKey, (Scope, LoadBalancer)> {
    let mut balancers = BTreeMap::new();
    for scope in state.scopes() {
        for balancer in state.documents::<LoadBalancer>(scope, "") {
            let arn = balancer.load_balancer_arn();
            let names = dns_name(arn).into_iter().chain([balancer.dns_name().to_owned()]);
            for key in names.map(BalancerKey::DnsName).chain([BalancerKey::Arn(arn.to_owned())]) {
                balancers.entry(key).or_insert_with(|| ((**scope).clone(), balancer.clone()));
            }
        }
    }
    balancers
}

fn read_gateways(state: &State) -> BTreeMap<String, String> {
    let gateways = state.scopes().flat_map(|scope| state.documents::<Gateway>(scope, ""));
    gateways
        .flat_map(|gateway| {
            let authority = format!("{}:{}", gateway.address, gateway.port);
            [(authority, gateway.arn.clone()), (gateway.id, gateway.arn)]
        })
        .collect()
}

/// CloudFront sees no private hosted zone.
fn read_records(state: &State) -> RecordTargets {
    let mut targets = RecordTargets::new();
    let Some(table) = Registry::of(state).table("route53") else { return targets };
    let all = |kind| state.scopes().flat_map(move |scope| Records::new(table, state, scope).all(table.kind(kind)));
    let private_zones: Vec<String> = all("hosted zone")
        .filter(|zone| at(&zone.members, "Config.PrivateZone").is_some_and(|is_private| is_private == true))
        .filter_map(|zone| Some(text(&zone.members, "Id").rsplit('/').next()?.to_owned()))
        .collect();
    let is_public = |set: &Members| !private_zones.iter().any(|zone| text(set, "HostedZoneId").ends_with(zone));
    for set in all("record set").map(|record| record.members).filter(is_public) {
        let target = targets.entry(normalized(text(&set, "Name"))).or_default();
        if target.is_none() {
            *target = target_of(&set);
        }
    }
    targets
}

fn target_of(set: &Members) -> Option<String> {
    match (text(set, "AliasTarget.DNSName"), text(set, "Type")) {
        ("", "CNAME") => Some(normalized(text(items(set, "ResourceRecords").next()?, "Value"))),
        ("", _) => None,
        (alias, _) => Some(normalized(alias)),
    }
}
