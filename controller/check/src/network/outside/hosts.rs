//! Finds the hosts in a setting's value. They get printed, and a token can look like a host name, so a word counts only where the
//! syntax or the setting's name says that it is a host.

use std::net::{Ipv4Addr, Ipv6Addr};

/// The last words of the names of settings whose values are hosts even without a scheme.
const HOST_WORDS: [&str; 12] = [
    "host", "hosts", "hostname", "endpoint", "server", "servers", "broker", "brokers", "addr", "address", "url", "dsn",
];
/// In these URLs, a path or a bucket follows the scheme.
const HOSTLESS_SCHEMES: [&str; 5] = ["file", "unix", "sqlite", "s3", "s3a"];

/// The addresses and the qualified names in a value, in lower case.
#[must_use]
pub fn hosts_in(name: &str, value: &str) -> Vec<String> {
    let mut hosts = Vec::new();
    for word in value.split(|letter: char| letter.is_whitespace() || letter == '"') {
        if word.contains("://") {
            hosts.extend(in_urls(word));
            continue;
        }
        // Connection strings and flags name their own parts, as in `Server=db.example.com;Password=…`.
        for part in word.split(';') {
            let (name, list) = part.split_once('=').unwrap_or((name, part));
            let name = name.to_ascii_lowercase();
            if HOST_WORDS.iter().any(|ending| name.ends_with(ending)) && !list.contains('@') {
                hosts.extend(authority(list).split(',').filter_map(host));
            }
        }
    }
    hosts
}

fn in_urls(word: &str) -> Vec<String> {
    let pieces: Vec<&str> = word.split("://").collect();
    let mut hosts = Vec::new();
    for (scheme, rest) in pieces.iter().zip(&pieces[1..]) {
        if HOSTLESS_SCHEMES.iter().any(|hostless| scheme.ends_with(hostless)) {
            continue;
        }
        let first = authority(rest);
        // An `@` may be part of a path, or end a password that has an unescaped `/`, `?` or `#`.
        let is_cut_short =
            !first.contains('@') && first.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_err());
        let with_login = if is_cut_short { rest } else { first };
        // JDBC's properties follow a semicolon, and may have an `@` in a password.
        let with_login = if scheme.contains("jdbc:") { before(with_login, &[';', '?']) } else { with_login };
        let list = with_login.rsplit_once('@').map_or(with_login, |(_, list)| list);
        hosts.extend(before(authority(list), &[';', '\'', ')', '&']).split(',').filter_map(host));
    }
    hosts
}

fn before<'a>(text: &'a str, ends: &[char]) -> &'a str {
    text.split_once(ends).map_or(text, |(start, _)| start)
}

fn authority(text: &str) -> &str {
    before(text, &['/', '?', '#'])
}

/// The host of `host` or `host:port`. A name without a dot is taken for a container or an alias.
fn host(endpoint: &str) -> Option<String> {
    if let Some(bracketed) = endpoint.strip_prefix('[') {
        return Some(before(bracketed, &[']']).parse::<Ipv6Addr>().ok()?.to_string());
    }
    let host = before(endpoint, &[':']).trim_end_matches('.');
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    let (_, top_level) = host.rsplit_once('.')?;
    let is_name = host.split('.').all(is_label) && top_level.bytes().all(|byte| byte.is_ascii_alphabetic());
    (is_name || host.parse::<Ipv4Addr>().is_ok()).then(|| host.to_ascii_lowercase())
}
