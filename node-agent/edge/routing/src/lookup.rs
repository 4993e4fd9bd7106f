//! Tells a client which of a listener's rules would take its request, by the same conditions as an edge.

use std::net::Ipv4Addr;

use drydock_proto::elasticloadbalancingv2::Rule;
use http::header::HOST;
use http::{HeaderMap, HeaderValue, Method, Uri};

use crate::condition::{Condition, Seen};
use crate::request::{Request, Speaks};

/// The rule that takes a GET from this machine which has no header but `Host`.
#[must_use]
pub fn rule_for<'a>(rules: &'a [Rule], host: &HeaderValue, path: &Uri) -> Option<&'a Rule> {
    let headers = HeaderMap::from_iter([(HOST, host.clone())]);
    let request = Request {
        method: &Method::GET,
        uri: path,
        raw_path: None,
        headers: &headers,
        source: Ipv4Addr::LOCALHOST.into(),
        speaks: Speaks::Http1,
    };
    let view = Seen::new(&request);
    let matching_rules = rules.iter().filter(|rule| {
        rule.conditions.iter().all(|row| Condition::of(row).is_ok_and(|condition| condition.holds(&view)))
    });
    // The priority `default` is no number, and comes last.
    matching_rules.min_by_key(|rule| rule.priority().parse().unwrap_or(u32::MAX))
}
