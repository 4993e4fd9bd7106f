//! The name by which a viewer has reached a distribution. A viewer on this machine uses a local name, such as
//! `d1.cloudfront.localhost:4566`. The origin sees the name that it would see on AWS, and the viewer gets its own name back.

use std::borrow::Cow;
use std::net::IpAddr;

use drydock_proto::edge::Distribution;
use drydock_proto::metadata::PLAIN_HEADER;
use http::HeaderValue;
use http::header::HOST;

use crate::Request;
use crate::request::split_port;

const LOCAL_DOMAIN: &str = ".cloudfront.localhost";
const AWS_DOMAIN: &str = ".cloudfront.net";

/// Tells a load balancer behind a distribution how the viewer reaches the name in the Host header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalName {
    /// The name on AWS.
    pub name: String,
    /// The viewer's scheme and authority.
    pub base: String,
}

#[derive(Debug, Clone)]
pub(super) struct Viewer<'a> {
    /// One of the distribution's names on AWS.
    pub(super) name: Cow<'a, str>,
    /// As the viewer has sent it.
    pub(super) authority: &'a str,
    pub(super) uses_https: bool,
    is_encrypted: bool,
    is_local: bool,
}

/// Whether the distribution has this name, which is in lower case.
fn has_name(row: &Distribution, name: &str) -> bool {
    let parent = name.split_once('.').map(|(_, parent)| parent);
    let matches = |alias: &String| alias == name || alias.strip_prefix("*.").is_some_and(|own| Some(own) == parent);
    row.dns_name == name || row.aliases.iter().any(matches)
}

impl<'a> Viewer<'a> {
    /// `None` if the request names a host that the distribution doesn't have.
    pub(super) fn of(row: &'a Distribution, request: &Request<'a>, has_tls: bool) -> Option<Self> {
        let authority = match request.uri.authority() {
            Some(authority) => authority.as_str(),
            None => request.headers.get(HOST).map_or(Ok(""), HeaderValue::to_str).ok()?,
        };
        let host = std::str::from_utf8(split_port(authority.as_bytes()).0).ok()?;
        let is_relayed = has_tls && request.headers.contains_key(PLAIN_HEADER);
        let own_name = Cow::Borrowed(row.dns_name.as_str());
        let (name, is_local) = if host.parse::<IpAddr>().is_ok() || host == row.dns_name {
            (own_name, host != row.dns_name)
        } else {
            let host = host.to_ascii_lowercase();
            match host.strip_suffix(LOCAL_DOMAIN) {
                Some(label) if row.dns_name.strip_suffix(AWS_DOMAIN) == Some(label) => (own_name, true),
                Some(alias) => (Cow::Owned(has_name(row, alias).then(|| alias.to_owned())?), true),
                None if has_name(row, &host) => (Cow::Owned(host), false),
                None if host == "localhost" => (own_name, true),
                None => return None,
            }
        };
        Some(Self {
            name,
            authority,
            uses_https: has_tls || is_relayed,
            is_encrypted: has_tls && !is_relayed,
            is_local,
        })
    }

    fn scheme(&self) -> &'static str {
        if self.is_encrypted { "https" } else { "http" }
    }

    /// `None` if the viewer uses the name that it would use on AWS.
    pub(super) fn local_name(&self) -> Option<LocalName> {
        self.is_local
            .then(|| LocalName { name: self.name.to_string(), base: format!("{}://{}", self.scheme(), self.authority) })
    }

    /// The value of Origin or Referer as it would be on AWS. `None` if the URL isn't the viewer's own.
    pub(super) fn public_url(&self, url: &str) -> Option<String> {
        let rest =
            url.strip_prefix(&self.local_name()?.base).filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
        Some(format!("{}://{}{rest}", if self.uses_https { "https" } else { "http" }, self.name))
    }

    /// The URL by which the viewer reaches a location with one of the distribution's names.
    pub(super) fn local_url(&self, row: &Distribution, url: &str) -> Option<String> {
        let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://")).filter(|_| self.is_local)?;
        let (authority, target) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        let host = authority.trim_end_matches(":443").trim_end_matches(":80").to_ascii_lowercase();
        if host == self.name {
            return Some(format!("{}://{}{target}", self.scheme(), self.authority));
        }
        let (_, port) = self.authority.split_once(LOCAL_DOMAIN).filter(|_| has_name(row, &host))?;
        let label = host.strip_suffix(AWS_DOMAIN).unwrap_or(&host);
        Some(format!("{}://{label}{LOCAL_DOMAIN}{port}{target}", self.scheme()))
    }

    /// A cookie without its Domain, which a browser would accept on AWS but not under the local name. `None` if it needs no change.
    pub(super) fn local_cookie(&self, cookie: &str) -> Option<String> {
        let covers_name = |attribute: &&str| {
            let Some((key, domain)) = attribute.split_once('=') else { return false };
            let domain = format!(".{}", domain.trim().trim_start_matches('.').to_ascii_lowercase());
            key.trim().eq_ignore_ascii_case("domain") && format!(".{}", self.name).ends_with(&domain)
        };
        let (pair, attributes) = cookie.split_once(';').filter(|_| self.is_local)?;
        let (domains, others): (Vec<&str>, Vec<&str>) = attributes.split(';').partition(covers_name);
        (!domains.is_empty()).then(|| [&[pair], &others[..]].concat().join(";"))
    }
}
