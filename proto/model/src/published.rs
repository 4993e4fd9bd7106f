//! The names under which load balancers, APIs and function URLs share the AWS port, and the URLs that each kind of client needs.

mod places;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry::Vacant;
use std::net::{Ipv4Addr, SocketAddrV4};

pub use places::{frontend_urls, translate_text};

/// The AWS port's name, which means the same on the machine and in tasks.
pub const AWS_HOST: &str = "aws.drydock.localhost";
/// The address at which a task's agent relays connections to the AWS port.
pub const TASK_ENDPOINT: Ipv4Addr = Ipv4Addr::new(169, 254, 170, 2);
/// The domain of load balancers.
pub const ELB: &str = "elb";
/// The domain of APIs.
pub const EXECUTE_API: &str = "execute-api";
/// The domain of function URLs.
pub const LAMBDA_URL: &str = "lambda-url";
/// The domain of Express services and of gateways' routes.
pub const ECS: &str = "ecs";
/// The domain of distributions.
pub const CLOUDFRONT: &str = "cloudfront";
/// The domain of OpenSearch's domains.
pub const ES: &str = "es";
const DOMAINS: [&str; 6] = [ELB, EXECUTE_API, LAMBDA_URL, ECS, CLOUDFRONT, ES];
const PATH_PREFIX: &str = "/_drydock/";

/// The names that a certificate needs for [`AWS_HOST`], with a host prefix or a bucket.
#[must_use]
pub fn certificate_names() -> Vec<String> {
    vec![
        TASK_ENDPOINT.to_string(),
        Ipv4Addr::LOCALHOST.to_string(),
        "*.drydock.localhost".to_owned(),
        format!("*.{AWS_HOST}"),
    ]
}

/// `NAME.REGION.elb.localhost` for the load balancer with this ARN.
#[must_use]
pub fn dns_name(arn: &str) -> Option<String> {
    let region = arn.split(':').nth(3)?;
    let name = arn.split_once(":loadbalancer/")?.1.split('/').nth(1)?;
    Some(format!("{name}.{region}.{ELB}.localhost").to_ascii_lowercase())
}

/// Splits `host` or `host:port`. The host is returned in lower case and without a final dot.
#[must_use]
pub fn split_authority(authority: &str) -> (String, Option<u16>) {
    let with_port = authority.rsplit_once(':').and_then(|(host, port)| Some((host, Some(port.parse().ok()?))));
    let (host, port) = with_port.unwrap_or((authority, None));
    (host.trim_end_matches('.').to_ascii_lowercase(), port)
}

/// Whether a URL has TLS, its authority, and its target. `None` unless its scheme is HTTP or HTTPS.
fn split_url(url: &str) -> Option<(bool, &str, &str)> {
    let (scheme @ ("http" | "https"), rest) = url.split_once("://")? else { return None };
    let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    Some((scheme == "https", authority, target))
}

/// Whether a host from [`split_authority`] is reserved for applications, even if no application has it.
#[must_use]
pub fn is_application_host(host: &str) -> bool {
    let domain = host.strip_suffix(".localhost").and_then(|name| name.rsplit_once('.'));
    domain.is_some_and(|(_, domain)| DOMAINS.contains(&domain))
        || host.parse::<Ipv4Addr>().is_ok_and(|address| matches!(address.octets(), [127, 31, ..]))
}

/// `LABEL.REGION` or `LABEL`, if a host is in the domain [`ECS`].
#[must_use]
pub fn service_name(host: &str) -> Option<&str> {
    host.strip_suffix(".ecs.localhost")
}

/// The form of a service's endpoint or HTTPS URL that works for the reader. `None` for any other text.
#[must_use]
pub fn translate_endpoint(text: &str, reader: &Reader) -> Option<String> {
    let (scheme, rest) = text.strip_prefix("https://").map_or(("", text), |rest| ("https://", rest));
    let (host, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    service_name(host)?;
    let port = match reader {
        Reader::Local(port) => *port,
        Reader::Remote(authority) => split_authority(authority).1?,
    };
    Some(format!("{scheme}{host}:{port}{target}"))
}

/// Splits a target such as `/_drydock/elb/web/cart?id=1` into the application's host and its own target.
#[must_use]
pub fn split_target(target: &str) -> Option<(String, String)> {
    let (domain, rest) = target.strip_prefix(PATH_PREFIX)?.split_once('/')?;
    if !DOMAINS.contains(&domain) {
        return None;
    }
    let (name, rest) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let host = format!("{name}.{domain}.localhost").to_ascii_lowercase();
    Some((host, format!("/{}", rest.strip_prefix('/').unwrap_or(rest))))
}

/// Where a client is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reader {
    /// On the machine or in a task, where names under `localhost` lead to this port.
    Local(u16),
    /// In another container or on another machine, which knows the port only by this authority.
    Remote(String),
}

impl Reader {
    fn url(&self, domain: &str, name: &str, needs_tls: bool) -> String {
        match (self, needs_tls) {
            (Self::Local(port), false) => format!("http://{name}.{domain}.localhost:{port}"),
            (Self::Local(port), true) => format!("https://{name}.{domain}.localhost:{port}"),
            (Self::Remote(authority), false) => format!("http://{authority}{PATH_PREFIX}{domain}/{name}"),
            // TLS hides the path, so only the server name can select the listener.
            (Self::Remote(authority), true) => {
                Self::Local(split_authority(authority).1.unwrap_or(443)).url(domain, name, true)
            }
        }
    }
}

/// A load balancer, an API or a function URL.
#[derive(Debug, Clone)]
pub struct Application {
    /// [`ELB`], [`EXECUTE_API`] or [`LAMBDA_URL`].
    pub domain: &'static str,
    /// A load balancer's name, or a gateway's id.
    pub name: String,
    /// Its region.
    pub region: String,
    /// Its listeners.
    pub listeners: Vec<Listener>,
}

/// A listener that takes HTTP or TLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// The ARN under which edges report it.
    pub arn: String,
    /// Its own address and port.
    pub address: SocketAddrV4,
    /// Whether its clients begin with TLS.
    pub is_tls: bool,
}

/// A listener with its shortest name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The listener.
    pub listener: Listener,
    domain: &'static str,
    name: String,
    /// Whether it gets the requests that name no port.
    is_default: bool,
}

impl Entry {
    /// A service's short name also takes plain HTTP, so that people need no root certificate. Its endpoint doesn't, as on AWS.
    fn takes_http(&self) -> bool {
        !self.listener.is_tls || self.is_distribution() || (self.domain == ECS && !self.name.contains('.'))
    }

    /// Whether the listener is that of a distribution.
    #[must_use]
    pub fn is_distribution(&self) -> bool {
        self.domain == CLOUDFRONT
    }

    /// The listener's URL, without a final slash.
    #[must_use]
    pub fn url(&self, reader: &Reader) -> String {
        reader.url(self.domain, &self.name, !self.takes_http())
    }
}

const fn usual_port(is_tls: bool) -> u16 {
    if is_tls { 443 } else { 80 }
}

/// The listeners of all applications.
#[derive(Debug, Default)]
pub struct Directory {
    by_host: BTreeMap<String, Vec<Entry>>,
    by_arn: BTreeMap<String, Entry>,
    /// The hosts in the domains [`ECS`], [`CLOUDFRONT`] and [`ES`], each of which leads to one listener whatever the port is.
    services: BTreeMap<String, Entry>,
}

impl Directory {
    /// Adds an application. If several regions have its name, the first keeps the short form.
    pub fn add(&mut self, application: &Application) {
        let Application { domain, region, listeners, .. } = application;
        let name = application.name.to_ascii_lowercase();
        let has_short_form = !self.by_host.contains_key(&format!("{name}.{domain}.localhost"));
        for listener in listeners {
            let rivals = listeners.iter().filter(|rival| rival.is_tls == listener.is_tls);
            let ports = rivals.map(|rival| rival.address.port());
            let default_port = ports.min_by_key(|port| (*port != usual_port(listener.is_tls), *port));
            let is_default = default_port == Some(listener.address.port());
            let numbered = format!("{name}--{}", listener.address.port());
            let label = if is_default { &name } else { &numbered };
            let shortest = if has_short_form { label.clone() } else { format!("{label}.{region}") };
            let entry = Entry { listener: listener.clone(), domain, name: shortest, is_default };

            let mut hosts = vec![listener.address.ip().to_string()];
            for label in [&name, &numbered] {
                hosts.push(format!("{label}.{region}.{domain}.localhost"));
                hosts.extend(has_short_form.then(|| format!("{label}.{domain}.localhost")));
            }
            for host in hosts {
                self.by_host.entry(host).or_default().push(entry.clone());
            }
            self.by_arn.insert(listener.arn.clone(), entry);
        }
    }

    /// Adds a host that one of a listener's rules names, if the host is in the domain [`ECS`].
    pub fn add_service(&mut self, host: &str, listener: &Listener) {
        if let Some(name) = service_name(host) {
            let entry = Entry { listener: listener.clone(), domain: ECS, name: name.to_owned(), is_default: true };
            self.services.entry(host.to_owned()).or_insert(entry);
        }
    }

    /// Adds a distribution or a search domain under each of its names, which may start with `*.`. The first name is in its URL. An
    /// earlier frontend keeps a name that both have.
    pub fn add_frontend(&mut self, domain: &'static str, names: &[&str], listener: &Listener) {
        for name in names {
            let entry = Entry { listener: listener.clone(), domain, name: (*name).to_owned(), is_default: true };
            if let Vacant(place) = self.services.entry(format!("{name}.{domain}.localhost")) {
                self.by_arn.entry(listener.arn.clone()).or_insert(place.insert(entry).clone());
            }
        }
    }

    /// Whether any host in the domain of a service or a frontend leads to the listener with this ARN.
    #[must_use]
    pub fn has_services(&self, arn: &str) -> bool {
        self.services.values().any(|entry| entry.listener.arn == arn)
    }

    /// The listener with this ARN.
    #[must_use]
    pub fn get(&self, arn: &str) -> Option<&Entry> {
        self.by_arn.get(arn)
    }

    /// The listener for a request. A port that no listener has is one under which the AWS port is published, and selects nothing.
    #[must_use]
    pub fn find(&self, host: &str, port: Option<u16>, is_tls: bool) -> Option<&Entry> {
        let by_wildcard = || self.services.get(&format!("*.{}", host.split_once('.')?.1));
        if let Some(entry) = self.services.get(host).or_else(by_wildcard) {
            return if is_tls { entry.listener.is_tls } else { entry.takes_http() }.then_some(entry);
        }
        let entries = self.by_host.get(host)?.iter().filter(|entry| entry.listener.is_tls == is_tls);
        let exact = entries.clone().find(|entry| Some(entry.listener.address.port()) == port);
        // All gateways share one address, so nothing but its port identifies a gateway there.
        let is_address = host.parse::<Ipv4Addr>().is_ok();
        let others = entries.filter(|entry| entry.domain == ELB || !is_address);
        exact.or_else(|| others.min_by_key(|entry| !entry.is_default))
    }

    /// The form of a listener's, an API's or a queue's URL that works for the reader. `None` for any other text.
    #[must_use]
    pub fn translate(&self, url: &str, reader: &Reader) -> Option<String> {
        let (is_tls, authority, target) = split_url(url)?;
        let (host, port) = split_authority(authority);
        if host.starts_with("sqs.") && host.ends_with(".localhost") && !is_application_host(&host) {
            return Some(match reader {
                Reader::Local(port) => format!("http://{host}:{port}{target}"),
                Reader::Remote(authority) => format!("http://{authority}{target}"),
            });
        }
        if let Some(entry) = self.services.get(&host).filter(|entry| is_tls || entry.takes_http()) {
            return Some(entry.url(reader) + target);
        }
        if let Some(label) = host.strip_suffix(".cloudfront.net") {
            return Some(self.find(&format!("{label}.{CLOUDFRONT}.localhost"), None, false)?.url(reader) + target);
        }
        // Templates build a REST API's URL from AWS's domain.
        if let Some((id, _)) = host.strip_suffix(".amazonaws.com").and_then(|name| name.split_once(".execute-api.")) {
            return Some(self.find(&format!("{id}.{EXECUTE_API}.localhost"), None, false)?.url(reader) + target);
        }
        let port = port.unwrap_or(usual_port(is_tls));
        // A redirect keeps the request's host, whose name may have the port of the redirecting listener.
        let address = self.by_host.get(&host)?.first()?.listener.address.ip().to_string();
        let entry = self.find(&address, Some(port), is_tls).filter(|entry| entry.listener.address.port() == port)?;
        Some(entry.url(reader) + target)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    fn directory() -> Directory {
        let mut directory = Directory::default();
        for (domain, name, region, address, ports) in [
            (ELB, "Web", "us-east-1", "127.31.0.1", &[79, 80, 443, 8_080, 8_443][..]),
            (ELB, "web", "eu-west-1", "127.31.0.2", &[9_000, 8_080]),
            (ELB, "sqs", "eu-west-1", "127.31.0.3", &[81]),
            (EXECUTE_API, "a1", "us-east-1", "127.31.0.255", &[14_000]),
            (LAMBDA_URL, "f1", "us-east-1", "127.31.0.255", &[14_001]),
        ] {
            let listener = |port: &u16| {
                let arn = format!("{address}:{port}");
                Listener { address: arn.parse().unwrap(), arn, is_tls: port % 1_000 == 443 }
            };
            let listeners = ports.iter().map(listener).collect();
            directory.add(&Application { domain, name: name.to_owned(), region: region.to_owned(), listeners });
        }
        directory
    }

    #[test]
    fn a_host_selects_one_listener() {
        let directory = directory();
        for (authority, is_tls, expected) in [
            ("WEB.elb.localhost.:5000", false, Some("127.31.0.1:80")),
            ("web.elb.localhost", true, Some("127.31.0.1:443")),
            ("web.elb.localhost:8080", false, Some("127.31.0.1:8080")),
            ("web.elb.localhost:9000", false, Some("127.31.0.1:80")),
            ("web--8080.elb.localhost:80", false, Some("127.31.0.1:8080")),
            ("web--443.elb.localhost", false, None),
            ("web--81.elb.localhost", false, None),
            ("web.eu-west-1.elb.localhost", false, Some("127.31.0.2:8080")),
            ("127.31.0.2:5000", false, Some("127.31.0.2:8080")),
            ("127.31.0.255:14001", false, Some("127.31.0.255:14001")),
            ("127.31.0.255:14002", false, None),
            ("a1.execute-api.localhost:14001", false, Some("127.31.0.255:14000")),
            ("a1.lambda-url.localhost", false, None),
        ] {
            let (host, port) = split_authority(authority);
            assert!(is_application_host(&host), "{host}");
            assert_eq!(directory.find(&host, port, is_tls).map(|entry| &*entry.listener.arn), expected, "{authority}");
        }
        for host in ["elb.localhost", "a.s3.localhost", "web.elb.example", "127.0.0.1", AWS_HOST] {
            assert!(!is_application_host(host), "{host}");
        }
    }

    #[test]
    fn every_url_leads_back_to_its_listener() {
        let directory = directory();
        for (arn, entry) in &directory.by_arn {
            for reader in [Reader::Local(5_000), Reader::Remote("drydock:5000".to_owned())] {
                let url = directory.get(arn).unwrap().url(&reader);
                let by_path = url.strip_prefix("http://drydock:5000").and_then(split_target).map(|(host, _)| host);
                let host = by_path.unwrap_or_else(|| split_authority(url.split_once("://").unwrap().1).0);
                assert_eq!(directory.find(&host, Some(5_000), url.starts_with("https")), Some(entry), "{url}");
            }
        }
    }

    #[test]
    fn only_the_clusters_own_urls_are_translated() {
        let directory = directory();
        for (url, expected) in [
            ("http://127.31.0.1/a?b", Some("http://web.elb.localhost:5000/a?b")),
            ("http://127.31.0.2:9000", Some("http://web--9000.eu-west-1.elb.localhost:5000")),
            ("https://web--8080.elb.localhost:443/a", Some("https://web.elb.localhost:5000/a")),
            ("https://a1.execute-api.us-east-1.amazonaws.com/v1", Some("http://a1.execute-api.localhost:5000/v1")),
            ("http://sqs.us-east-1.localhost:1/0/jobs", Some("http://sqs.us-east-1.localhost:5000/0/jobs")),
            ("http://sqs.elb.localhost:5000/", None),
            ("https://sqs.us-east-1.amazonaws.com/0/jobs", None),
            ("https://b2.execute-api.us-east-1.amazonaws.com/v1", None),
            ("http://app.localhost:3000", None),
            ("http://127.31.0.1:81", None),
            ("tcp://127.31.0.1:80", None),
        ] {
            assert_eq!(directory.translate(url, &Reader::Local(5_000)).as_deref(), expected, "{url}");
        }
        let for_sibling = |url| directory.translate(url, &Reader::Remote("drydock:4566".to_owned())).unwrap();
        assert_eq!(for_sibling("http://sqs.us-east-1.localhost:1/0/jobs"), "http://drydock:4566/0/jobs");
        assert_eq!(for_sibling("http://127.31.0.255:14001/"), "http://drydock:4566/_drydock/lambda-url/f1/");
    }

    #[test]
    fn a_client_translates_urls_as_the_controllers_do() {
        let directory = directory();
        let reader = Reader::Local(5_000);
        let place = |entry: &Entry| drydock_proto::control::ListenerPlace {
            listener_arn: entry.listener.arn.clone(),
            own_address: entry.listener.address.to_string(),
            url: entry.url(&reader),
            ..Default::default()
        };
        let places: Vec<_> = directory.by_arn.values().map(place).collect();
        let others = ["127.31.0.1", "127.31.0.10", "a1.execute-api.x.amazonaws.com", "a1.execute-api.x.example"];
        for authority in places.iter().map(|place| place.own_address.as_str()).chain(others) {
            for url in [format!("http://{authority}"), format!("https://{authority}/a?b")] {
                let expected = directory.translate(&url, &reader).unwrap_or_else(|| url.clone());
                assert_eq!(translate_text(&format!("{url}, {url}"), &places), format!("{expected}, {expected}"));
            }
        }
        let endpoint = "https://shop.us-east-1.ecs.localhost/a";
        assert_eq!(translate_text(endpoint, &places), "http://shop.ecs.localhost:5000/a");
        assert_eq!(translate_text(endpoint, &[]), endpoint);
    }

    #[test]
    fn a_path_keeps_the_applications_own_target() {
        for (rest, target) in [("", "/"), ("?a=/b", "/?a=/b"), ("//a/%2F", "//a/%2F")] {
            let expected = ("web.elb.localhost".to_owned(), target.to_owned());
            assert_eq!(split_target(&format!("/_drydock/elb/Web{rest}")), Some(expected));
        }
        assert_eq!(split_target("/_drydock/assets/app.js"), None);
    }

    #[test]
    fn only_the_short_name_of_a_service_takes_plain_http() {
        let mut directory = directory();
        let listener = directory.get("127.31.0.1:443").unwrap().listener.clone();
        for host in ["shop.us-east-1.ecs.localhost", "shop.ecs.localhost", "shop.example"] {
            directory.add_service(host, &listener);
        }
        let protocols = |host| [false, true].map(|is_tls| directory.find(host, None, is_tls).is_some());
        assert_eq!(protocols("shop.ecs.localhost"), [true, true]);
        assert_eq!(protocols("shop.us-east-1.ecs.localhost"), [false, true]);
        assert_eq!(protocols("shop.example"), [false, false]);
        let reader = Reader::Local(5_000);
        assert_eq!(
            directory.translate("https://shop.ecs.localhost/a", &reader).unwrap(),
            "http://shop.ecs.localhost:5000/a"
        );
        for (text, expected) in [
            ("shop.us-east-1.ecs.localhost", Some("shop.us-east-1.ecs.localhost:5000")),
            ("https://shop.us-east-1.ecs.localhost/a", Some("https://shop.us-east-1.ecs.localhost:5000/a")),
            ("https://shop.us-east-1.ecs.localhost:1", None),
            ("https://shop.example/a.ecs.localhost", None),
        ] {
            assert_eq!(translate_endpoint(text, &reader).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn a_distribution_takes_plain_http_under_each_of_its_names() {
        let mut directory = directory();
        let listener = Listener { arn: "cdn".to_owned(), address: "127.31.0.9:443".parse().unwrap(), is_tls: true };
        directory.add_frontend(CLOUDFRONT, &["d1", "shop.test", "*.cdn.test"], &listener);
        for (name, is_found) in [("d1", true), ("shop.test", true), ("a.cdn.test", true), ("cdn.test", false)] {
            let host = format!("{name}.cloudfront.localhost");
            assert!(is_application_host(&host));
            assert_eq!([false, true].map(|is_tls| directory.find(&host, None, is_tls).is_some()), [is_found; 2]);
        }
        let translate = |url| directory.translate(url, &Reader::Local(5_000));
        assert_eq!(translate("https://d1.cloudfront.net/a").unwrap(), "http://d1.cloudfront.localhost:5000/a");
        assert_eq!(translate("https://d2.cloudfront.net/a"), None);
    }

    #[test]
    fn only_a_load_balancer_has_a_dns_name() {
        let arn = "arn:aws:elasticloadbalancing:eu-west-1:000000000000:loadbalancer/app/Shop/1a";
        assert_eq!(dns_name(arn).unwrap(), "shop.eu-west-1.elb.localhost");
        assert_eq!(dns_name("arn:aws:execute-api:eu-west-1:000000000000:a1"), None);
    }
}
