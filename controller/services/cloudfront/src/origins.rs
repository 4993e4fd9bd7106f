//! Finds what an origin's domain name leads to in the cluster. Edges and `drydock check` follow the same route. Changes nothing.

use drydock_kit::table::template::{at, items, text};
use drydock_kit::table::{Members, Record, Records};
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

/// `scope` is that of the origin's distribution.
#[must_use]
pub fn destination(state: &State, scope: &Scope, origin: &Origin) -> Destination {
    let records = Records::new(&TABLE, state, scope);
    let mut name = normalized(&origin.domain_name);
    if let Some(vpc_origin) = &origin.vpc_origin_config {
        let endpoint =
            field_of::<Connection>(&records, VPC_ORIGIN.name, &vpc_origin.vpc_origin_id, "VpcOriginEndpointConfig");
        let found = endpoint.and_then(|connection| {
            let (scope, description) = find_balancer(state, |one| one.load_balancer_arn() == connection.arn)?;
            let has_own_name = is_name_of(&description, &name);
            Some(Balancer { scope, description, connection, is_vpc_origin: true, has_own_name })
        });
        return found.map_or(Destination::Outside, |balancer| Destination::Balancer(Box::new(balancer)));
    }
    if let Some((name, is_website)) = bucket_in(&name) {
        let reader = if is_website { BucketReader::Anybody } else { reader_of(&records, origin) };
        return Destination::Bucket(Bucket { name: name.to_owned(), is_website, reader });
    }
    for hop in 0..HOPS_MAX {
        if let Some((scope, description)) = find_balancer(state, |one| is_name_of(one, &name)) {
            let connection = origin.custom_origin_config.clone().unwrap_or_default();
            let balancer = Balancer { scope, description, connection, is_vpc_origin: false, has_own_name: hop == 0 };
            return Destination::Balancer(Box::new(balancer));
        }
        if let Some(gateway) = find_gateway(state, &name) {
            return Destination::Gateway(gateway.arn);
        }
        let Some(next) = target_of_record(state, &name) else { break };
        name = next;
    }
    Destination::Outside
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

fn is_name_of(balancer: &LoadBalancer, name: &str) -> bool {
    let name = name.trim_start_matches("dualstack.");
    balancer.dns_name() == name || dns_name(balancer.load_balancer_arn()).as_deref() == Some(name)
}

fn find_balancer(state: &State, is_wanted: impl Fn(&LoadBalancer) -> bool) -> Option<(Scope, LoadBalancer)> {
    state.scopes().find_map(|scope| {
        let found = state.documents::<LoadBalancer>(scope, "").into_iter().find(&is_wanted)?;
        Some(((**scope).clone(), found))
    })
}

/// Stacks build an API's host from its id, or cut it out of its URL, which here has an address and a port and starts with `http:`.
fn find_gateway(state: &State, name: &str) -> Option<Gateway> {
    let name = name.trim_start_matches("http://").trim_end_matches('/');
    let id = [".execute-api.", ".lambda-url."].iter().find_map(|domain| Some(name.split_once(domain)?.0));
    if id.is_none() && !name.contains(':') {
        return None;
    }
    let mut gateways = state.scopes().flat_map(|scope| state.documents::<Gateway>(scope, ""));
    gateways.find(|gateway| id == Some(&gateway.id) || name == format!("{}:{}", gateway.address, gateway.port))
}

/// The target of the alias or CNAME record that has a name, in any public hosted zone. CloudFront sees no private one.
fn target_of_record(state: &State, name: &str) -> Option<String> {
    let table = Registry::of(state).table("route53")?;
    let all = |kind| state.scopes().flat_map(move |scope| Records::new(table, state, scope).all(table.kind(kind)));
    let private_zones: Vec<String> = all("hosted zone")
        .filter(|zone| at(&zone.members, "Config.PrivateZone").is_some_and(|is_private| is_private == true))
        .filter_map(|zone| Some(text(&zone.members, "Id").rsplit('/').next()?.to_owned()))
        .collect();
    let is_public = |set: &Record| !private_zones.iter().any(|zone| text(&set.members, "HostedZoneId").ends_with(zone));
    let sets: Vec<Members> = all("record set").filter(is_public).map(|record| record.members).collect();
    let target = |set: &Members| match (text(set, "AliasTarget.DNSName"), text(set, "Type")) {
        ("", "CNAME") => Some(normalized(text(items(set, "ResourceRecords").next()?, "Value"))),
        ("", _) => None,
        (alias, _) => Some(normalized(alias)),
    };
    // A wildcard covers only the names that have no record of any type.
    let has_name = |set: &Members, name: &str| normalized(text(set, "Name")) == name;
    let is_named = sets.iter().any(|set| has_name(set, name));
    let owner = if is_named { name.to_owned() } else { format!("*.{}", name.split_once('.')?.1) };
    sets.iter().filter(|set| has_name(set, &owner)).find_map(target)
}
