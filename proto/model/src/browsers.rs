//! Which HTTP requests a web page may have sent that isn't ours. Any page that somebody opens reaches the ports of that machine,
//! also those of loopback. But the browser says where a request comes from and which name it was told to ask, in headers that no
//! page can write; AWS's clients, those of gRPC and curl send neither `Origin` nor `Sec-Fetch-Site`. Texts alone.

use std::collections::BTreeSet;
use std::net::IpAddr;

use url::Url;

/// Characters of a name that a refusal repeats.
const NAME_CHARS_SHOWN: usize = 100;

/// What a request says of whence and whither it goes.
#[derive(Debug, Clone, Copy, Default)]
pub struct Way<'a> {
    /// The host and port that it asks for: those of its target where that has them, else its `Host` header.
    pub authority: Option<&'a str>,
    /// Its `Origin` header.
    pub origin: Option<&'a str>,
    /// Its `Sec-Fetch-Site` header.
    pub site: Option<&'a str>,
}

impl<'a> Way<'a> {
    /// As read from a request: the authority of its target, and its headers by their names in lower case.
    #[must_use]
    pub fn of(target: Option<&'a str>, header: impl Fn(&'static str) -> Option<&'a [u8]>) -> Self {
        // What isn't text is nobody's name or origin.
        let said = |name| header(name).map(|value| std::str::from_utf8(value).unwrap_or("?.?"));
        Self { authority: target.or_else(|| said("host")), origin: said("origin"), site: said("sec-fetch-site") }
    }

    /// Whether a browser sent it. One leaves both headers out only where it gets what anybody may see, over plain HTTP.
    #[must_use]
    pub fn is_of_a_browser(&self) -> bool {
        self.origin.is_some() || self.site.is_some()
    }

    /// Whether the page that sent it, if any did, came from the same host and port. Browsers leave out a scheme's own port in both
    /// headers; so the texts are the same behind a proxy that speaks TLS, too.
    fn is_of_an_own_page(&self) -> bool {
        // Values that nobody knows yet are to be passed over.
        let elsewhere = self.site.is_some_and(|site| matches!(site.trim(), "cross-site" | "same-site"));
        let own = |origin: &str| {
            let place = origin.split_once("://").map(|(_, place)| place);
            place.zip(self.authority).is_some_and(|(place, authority)| place.eq_ignore_ascii_case(authority))
        };
        !elsewhere && self.origin.is_none_or(own)
    }
}

/// Why a request isn't carried out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// A page of another origin sent it.
    #[error("A web page of another origin sent this request, and such pages have no say here.")]
    Page,
    /// It asks for a name that may be anybody's, who may have pointed it here after his page was loaded.
    #[error(
        "The host name {0} isn't allowed on this port. To allow it, pass `--public-name {0}` to `drydock up` or `drydock controller`."
    )]
    Name(String),
}

impl Refusal {
    /// Of HTTP: Forbidden, or Misdirected Request.
    #[must_use]
    pub fn status(&self) -> u16 {
        match self {
            Self::Page => 403,
            Self::Name(_) => 421,
        }
    }
}

/// The names of a port, beside those that only somebody on this machine or in its network can give: addresses, names without a
/// dot, and those under `.localhost` and `.internal`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PublicNames(BTreeSet<String>);

impl<S: AsRef<str>> FromIterator<S> for PublicNames {
    /// Each may have a port, which doesn't count.
    fn from_iter<I: IntoIterator<Item = S>>(names: I) -> Self {
        Self(names.into_iter().map(|name| plain(host(name.as_ref()))).collect())
    }
}

impl PublicNames {
    /// Looks at a request before anything else does.
    ///
    /// # Errors
    /// It is to be refused with that status.
    pub fn check(&self, way: &Way<'_>) -> Result<(), Refusal> {
        if !way.is_of_an_own_page() {
            return Err(Refusal::Page);
        }
        match way.authority.map(host) {
            Some(name) if !self.has(name) => Err(Refusal::Name(name.chars().take(NAME_CHARS_SHOWN).collect())),
            _ => Ok(()),
        }
    }

    /// Whether the page in an `Origin` or `Referer` header is on the browser's own machine, or has one of the given names. A page can
    /// withhold these headers, but can't name another origin in them. Browsers resolve names under `.localhost` without asking anybody.
    #[must_use]
    pub fn is_local_page(&self, page: &str) -> bool {
        let Some(name) = Url::parse(page).ok().and_then(|url| Some(plain(host(url.host_str()?)))) else { return false };
        name == "localhost"
            || name.ends_with(".localhost")
            || name.parse().is_ok_and(|address: IpAddr| address.is_loopback())
            || self.0.contains(&name)
    }

    /// Whether somebody said that the port is called so.
    #[must_use]
    pub fn is_given(&self, host: &str) -> bool {
        self.0.contains(&plain(host))
    }

    fn has(&self, host: &str) -> bool {
        let name = plain(host);
        // The zone of an IPv6 address is no part of it.
        name.split('%').next().is_some_and(|address| address.parse::<IpAddr>().is_ok())
            || !name.contains('.')
            || name.ends_with(".localhost")
            || name.ends_with(".internal")
            // Buckets of a container with the usual name. Other names of containers may be real top-level domains.
            || name.ends_with(".drydock")
            || self.0.contains(&name)
    }
}

/// Names are the same in capitals, and with the full stop of the root behind them.
fn plain(host: &str) -> String {
    host.strip_suffix('.').unwrap_or(host).to_ascii_lowercase()
}

/// `host`, `host:port` and `[::1]:port` without the port and the brackets.
fn host(authority: &str) -> &str {
    let authority = authority.rsplit_once('@').map_or(authority, |(_, place)| place).trim();
    if let Some((address, _)) = authority.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        return address;
    }
    match authority.rsplit_once(':') {
        // An IPv6 address that lacks its brackets has several.
        Some((host, port)) if !host.contains(':') && port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => authority,
    }
}

#[cfg(test)]
mod tests {
    use super::{PublicNames, Way};

    /// `Host`, `Origin` and `Sec-Fetch-Site`, `-` where there is none; then the status, 200 for none.
    const TABLE: &str = "
        127.0.0.1:4566          -                             -            200
        127.0.0.1.              -                             -            200
        10.1.2.3:4566           -                             -            200
        [::1]:4566              -                             -            200
        [::1]                   -                             -            200
        [fe80::1%eth0]:4566     -                             -            200
        ::1                     -                             -            200
        -                       -                             -            200
        localhost:4566          -                             -            200
        LocalHost:4566          -                             -            200
        localhost.:4566         -                             -            200
        drydock:4566            -                             -            200
        my_app-drydock-1:4566   -                             -            200
        ecs.localhost:4566      -                             -            200
        host.docker.internal    -                             -            200
        HOST.DOCKER.INTERNAL:1  -                             -            200
        ecs.example.com         -                             -            200
        ECS.Example.Com.:443    -                             -            200
        example.com:4566        -                             -            421
        x.ecs.example.com:4566  -                             -            421
        internal.example.org    -                             -            421
        notinternal.org         -                             -            421
        127.0.0.1.nip.io:4566   -                             -            421
        127.0.0.1.nip.io.:4566  -                             -            421
        localhost.evil.test:1   -                             -            421
        evil.test:4566          http://evil.test:4566         -            421
        evil.test:4566          http://evil.test:4566         same-origin  421
        127.0.0.1:4566          http://127.0.0.1:4566         -            200
        127.0.0.1:4566          http://127.0.0.1:4566         same-origin  200
        localhost:4566          HTTP://LOCALHOST:4566         -            200
        [::1]:4566              http://[::1]:4566             -            200
        ecs.example.com         https://ecs.example.com       same-origin  200
        127.0.0.1:4566          http://127.0.0.1:3000         -            403
        127.0.0.1:4566          http://localhost:4566         -            403
        127.0.0.1:4566          http://127.0.0.1              -            403
        127.0.0.1:4566          https://evil.test             -            403
        evil.test:4566          https://other.test            -            403
        127.0.0.1:4566          null                          -            403
        127.0.0.1:4566          127.0.0.1:4566                -            403
        -                       http://127.0.0.1:4566         -            403
        127.0.0.1:4566          -                             cross-site   403
        127.0.0.1:4566          -                             same-site    403
        127.0.0.1:4566          http://127.0.0.1:4566         cross-site   403
        127.0.0.1:4566          -                             none         200
        127.0.0.1:4566          -                             invented     200
    ";

    #[test]
    fn pages_of_others_and_names_of_others_are_refused() {
        let names: PublicNames = ["ecs.example.com:4566"].into_iter().collect();
        let mut rows = 0;
        for row in TABLE.lines().map(str::trim).filter(|row| !row.is_empty()) {
            let columns: Vec<Option<&str>> =
                row.split_whitespace().map(|text| Some(text).filter(|t| *t != "-")).collect();
            let [authority, origin, site, Some(status)] = columns[..] else { panic!("{row}") };
            let refused = names.check(&Way { authority, origin, site }).err();
            assert_eq!(refused.map_or(200, |refusal| refusal.status()).to_string(), status, "{row}");
            rows += 1;
        }
        assert_eq!(rows, 45);
    }

    #[test]
    fn only_the_host_of_a_referer_says_that_its_page_is_on_this_machine() {
        let names: PublicNames = ["app.test", "[2001:db8::1]:4566"].into_iter().collect();
        for (referer, expected) in [
            ("http://localhost:3000/", true),
            ("http://127.0.0.2/a", true),
            ("http://[::1]:8000/", true),
            ("http://web.elb.localhost:8080/", true),
            ("capacitor://localhost", true),
            ("https://App.test:8443/a/b?c", true),
            ("http://[2001:db8::1]:8000", true),
            ("http://localhost@evil.test/", false),
            ("http://evil.test\\@localhost/", false),
            ("null", false),
            ("http://localhost.evil.test/", false),
            ("http://127.0.0.1.nip.io/", false),
            ("http://evil.test/@localhost", false),
            ("http://evil.test/?http://localhost", false),
            ("http://evil.test#.localhost", false),
            ("http://10.0.0.1/", false),
            ("localhost", false),
        ] {
            assert_eq!(names.is_local_page(referer), expected, "{referer}");
        }
    }

    #[test]
    fn a_refused_name_is_told_the_flag_that_lets_it_in() {
        let way = Way { authority: Some("ecs.example.com:80"), ..Way::default() };
        let said = PublicNames::default().check(&way).map_err(|refusal| refusal.to_string());
        assert!(said.is_err_and(|said| said.contains("`--public-name ecs.example.com`")));
    }
}
