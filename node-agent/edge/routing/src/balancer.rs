//! A load balancer's own settings, which hold for all its listeners.

use std::net::IpAddr;
use std::sync::Arc;

use drydock_proto::edge;
use drydock_proto::elasticloadbalancingv2::{LoadBalancerSchemeEnum, LoadBalancerTypeEnum};

use crate::Millis;
use crate::attributes::Attributes;
use crate::desync::Mode;
use crate::figures::BalancerFigures;

/// What becomes of X-Forwarded-For.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ForwardedFor {
    /// The client's address is added.
    Append,
    /// It stays as it came.
    Preserve,
    /// The target gets none.
    Remove,
}

/// A load balancer.
#[derive(Debug)]
pub struct Balancer {
    /// Its ARN.
    pub arn: String,
    /// `app/NAME/ID`, as CloudWatch and access logs name it.
    pub name: String,
    /// Where it says that it is.
    pub dns_name: String,
    /// Where its listeners answer; `None`: its name is no address.
    pub address: Option<IpAddr>,
    /// Elastic IP addresses, at which they answer, too.
    pub addresses: Vec<IpAddr>,
    /// Its scheme says that it isn't for the internet.
    pub is_internal: bool,
    /// When it was made: seconds since 1970, and nanoseconds.
    pub created: (i64, i32),
    /// It balances connections, not requests.
    pub is_network: bool,
    /// Targets of all zones get requests, unless a group says otherwise.
    pub(crate) crosses_zones: bool,
    /// Without a byte for so long, a connection ends.
    pub idle: Millis,
    /// From then on a client's connection gets one more answer.
    pub keep_alive: Millis,
    /// Headers whose names have other characters than letters, digits and hyphens are dropped.
    pub drops_invalid_headers: bool,
    /// Host reaches the target as the client wrote it.
    pub preserves_host: bool,
    /// What becomes of X-Forwarded-For.
    pub forwarded_for: ForwardedFor,
    /// X-Forwarded-For has the client's port, too.
    pub forwards_client_port: bool,
    /// Clients with TLS may speak HTTP/2.
    pub(crate) speaks_http2: bool,
    /// Targets hear by which version and cipher the client came.
    pub says_encryption: bool,
    /// What becomes of ambiguous requests.
    pub desync: Mode,
    /// What it has done.
    pub figures: Arc<BalancerFigures>,
}

impl Balancer {
    pub(crate) fn of(row: &edge::LoadBalancer, before: Option<&Self>) -> Self {
        let load_balancer = row.load_balancer.as_ref();
        let arn = load_balancer.and_then(|found| found.load_balancer_arn.clone()).unwrap_or_default();
        let dns_name = load_balancer.and_then(|found| found.dns_name.clone()).unwrap_or_default();
        let is_network = load_balancer.is_some_and(|found| found.r#type() == LoadBalancerTypeEnum::Network);
        let attributes = Attributes::of(row.attributes.iter().map(|pair| (&pair.key, &pair.value)));
        Self {
            name: arn.split_once(":loadbalancer/").map_or(&*arn, |(_, name)| name).to_owned(),
            address: dns_name.parse().ok(),
            addresses: load_balancer
                .iter()
                .flat_map(|found| &found.availability_zones)
                .flat_map(|zone| &zone.load_balancer_addresses)
                .filter_map(|address| address.ip_address.as_ref()?.parse().ok())
                .collect(),
            is_internal: load_balancer.is_some_and(|found| found.scheme() == LoadBalancerSchemeEnum::Internal),
            created: load_balancer.and_then(|found| found.created_time).map_or((0, 0), |at| (at.seconds, at.nanos)),
            crosses_zones: attributes.is_on("load_balancing.cross_zone.enabled", !is_network),
            idle: attributes.millis("idle_timeout.timeout_seconds", 60),
            keep_alive: attributes.millis("client_keep_alive.seconds", 3_600),
            drops_invalid_headers: attributes.is_on("routing.http.drop_invalid_header_fields.enabled", false),
            preserves_host: attributes.is_on("routing.http.preserve_host_header.enabled", false),
            forwarded_for: match attributes.text("routing.http.xff_header_processing.mode") {
                "preserve" => ForwardedFor::Preserve,
                "remove" => ForwardedFor::Remove,
                _ => ForwardedFor::Append,
            },
            forwards_client_port: attributes.is_on("routing.http.xff_client_port.enabled", false),
            speaks_http2: attributes.is_on("routing.http2.enabled", true),
            says_encryption: attributes.is_on("routing.http.x_amzn_tls_version_and_cipher_suite.enabled", false),
            desync: match attributes.text("routing.http.desync_mitigation_mode") {
                "monitor" => Mode::Monitor,
                "strictest" => Mode::Strictest,
                _ => Mode::Defensive,
            },
            figures: before.map(|before| Arc::clone(&before.figures)).unwrap_or_default(),
            arn,
            dns_name,
            is_network,
        }
    }
}
