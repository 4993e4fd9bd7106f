//! Published URLs for the command line and the dashboard, which know the listeners only from the places that controllers report.

use std::collections::BTreeSet;

use drydock_proto::control::ListenerPlace;

use super::{CLOUDFRONT, DOMAINS, Directory, ECS, Entry, Listener, Reader, service_name, split_authority, split_url};

/// The reader for whom the controllers have written the place's URL. `None` if the listener isn't published.
fn reader(place: &ListenerPlace) -> Option<Reader> {
    let (_, authority, _) = split_url(&place.url)?;
    split_authority(authority).1.map(Reader::Local)
}

/// Reverses [`Entry::url`].
fn entry(place: &ListenerPlace) -> Option<Entry> {
    let (is_tls, authority, _) = split_url(&place.url)?;
    let (host, _) = split_authority(authority);
    let (name, domain) = host.strip_suffix(".localhost")?.rsplit_once('.')?;
    Some(Entry {
        listener: Listener { arn: place.listener_arn.clone(), address: place.own_address.parse().ok()?, is_tls },
        domain: DOMAINS.into_iter().find(|known| *known == domain)?,
        name: name.to_owned(),
        is_default: true,
    })
}

fn directory(places: &[ListenerPlace]) -> Directory {
    let mut directory = Directory::default();
    for entry in places.iter().filter_map(entry) {
        for host in [entry.listener.address.ip().to_string(), format!("{}.{}.localhost", entry.name, entry.domain)] {
            directory.by_host.entry(host).or_default().push(entry.clone());
        }
    }
    directory
}

/// The URL under a service's short name, which needs no root certificate.
fn short_url(url: &str, reader: &Reader) -> Option<String> {
    let (_, authority, target) = split_url(url)?;
    let label = service_name(authority)?.split('.').next()?;
    Some(reader.url(ECS, label, false) + target)
}

/// Replaces the URLs of published listeners, of Express services and of gateways' routes in a text with those on the published port.
/// Spaces and commas separate the URLs.
#[must_use]
pub fn translate_text(text: &str, places: &[ListenerPlace]) -> String {
    const SEPARATORS: [char; 2] = [' ', ','];
    // Most of the dashboard's texts have no URL, and need no directory.
    let Some(reader) = places.iter().find_map(reader).filter(|_| text.contains("://")) else { return text.to_owned() };
    let directory = directory(places);
    let translate = |word: &str| {
        let (url, separator) = word.split_at(word.trim_end_matches(SEPARATORS).len());
        let published = short_url(url, &reader).or_else(|| directory.translate(url, &reader));
        published.map_or_else(|| word.to_owned(), |url| url + separator)
    };
    text.split_inclusive(SEPARATORS).map(translate).collect()
}

/// The URLs of a distribution or a search domain: those of its aliases on the published port, and then its own. Without such a port,
/// the addresses at which edges have opened its listeners.
#[must_use]
pub fn frontend_urls(arn: &str, aliases: &[String], places: &[ListenerPlace]) -> Vec<String> {
    let prefix = format!("{arn}/listener/");
    let own = || places.iter().filter_map(|place| Some((place.listener_arn.strip_prefix(&prefix)?, place)));
    if let Some((reader, place)) = own().find_map(|(_, place)| Some((reader(place)?, place))) {
        let named = aliases.iter().filter(|alias| !alias.contains('*'));
        return named.map(|alias| reader.url(CLOUDFRONT, alias, false)).chain([place.url.clone()]).collect();
    }
    let open = own().filter(|(_, place)| !place.address.is_empty());
    let urls: BTreeSet<String> = open
        .map(|(port, place)| format!("{}://{}", if port == "443" { "https" } else { "http" }, place.address))
        .collect();
    urls.into_iter().collect()
}
