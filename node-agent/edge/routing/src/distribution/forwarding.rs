//! The parts of a viewer's request that the origin gets, and those that the cache key has. The origin always gets those of the key.

use drydock_policy::wildcard;
use drydock_proto::edge::{NameSelection, Origin, RequestValues};
use drydock_proto::metadata::PLAIN_HEADER;
use http::header::{ACCEPT_ENCODING, CONNECTION, COOKIE, HOST, ORIGIN, RANGE, REFERER, UPGRADE, USER_AGENT, VIA};
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};

use super::responses::{REQUEST_ID, VIA_VALUE};
use super::{LocalName, Visit};
use crate::headers::{self, FORWARDED_FOR};
use crate::request::split_once;

/// The bytes that a URI can't hold.
const UNSAFE: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`').add(b'#');
/// CloudFront forwards these headers whatever the policies say.
const ALWAYS: [&str; 11] = [
    "cache-control",
    "content-length",
    "content-md5",
    "content-type",
    "date",
    "from",
    "max-forwards",
    "pragma",
    "request-range",
    "via",
    "warning",
];
/// These headers concern the object that the viewer has asked for, so the request for an error page lacks them.
const CONDITIONS: [&str; 6] =
    ["if-match", "if-modified-since", "if-none-match", "if-range", "if-unmodified-since", "range"];
/// A behaviour with ForwardedValues forwards all headers except these, which it must name.
const KNOWN: [&str; 7] = [
    "accept",
    "accept-charset",
    "accept-encoding",
    "accept-language",
    "referer",
    "user-agent",
    "x-http-method-override",
];

#[derive(Clone, Copy)]
enum Kind {
    Header,
    Cookie,
    Parameter,
}

impl Kind {
    fn selection(self, values: Option<&RequestValues>) -> Option<&NameSelection> {
        let selection = match self {
            Self::Header => &values?.headers,
            Self::Cookie => &values?.cookies,
            Self::Parameter => &values?.query,
        };
        selection.as_ref().filter(|selection| selection.is_inverted || !selection.names.is_empty())
    }

    fn selects(self, values: Option<&RequestValues>, name: &[u8]) -> bool {
        let is_named = |known: &String| match self {
            Self::Cookie => wildcard::matches(known, &String::from_utf8_lossy(name)),
            Self::Header | Self::Parameter => known.as_bytes() == name,
        };
        self.selection(values).is_some_and(|selection| selection.names.iter().any(is_named) != selection.is_inverted)
    }
}

fn name_of(pair: &[u8]) -> &[u8] {
    split_once(pair, b'=').map_or(pair, |(name, _)| name)
}

/// The length keeps the parts apart, whatever bytes they have.
fn add_part(key: &mut Vec<u8>, part: &[u8]) {
    key.extend(part.len().to_le_bytes());
    key.extend(part);
}

fn set(headers: &mut HeaderMap, name: HeaderName, value: impl AsRef<[u8]>) {
    if let Ok(value) = HeaderValue::from_bytes(value.as_ref()) {
        headers.insert(name, value);
    }
}

impl Visit<'_> {
    fn is_in_key(&self, kind: Kind, name: &[u8]) -> bool {
        kind.selects(self.behavior.in_key.as_ref(), name)
    }

    fn is_forwarded(&self, kind: Kind, name: &[u8]) -> bool {
        self.is_in_key(kind, name) || kind.selects(self.behavior.forwarded.as_ref(), name)
    }

    /// Whether the key has the cookie that a value of Set-Cookie sets.
    pub(super) fn has_in_key(&self, cookie: &HeaderValue) -> bool {
        self.is_in_key(Kind::Cookie, name_of(cookie.as_bytes()).trim_ascii())
    }

    fn has_cookies_in_key(&self) -> bool {
        Kind::Cookie.selection(self.behavior.in_key.as_ref()).is_some()
    }

    pub(super) fn forwards_cookies(&self) -> bool {
        self.has_cookies_in_key() || Kind::Cookie.selection(self.behavior.forwarded.as_ref()).is_some()
    }

    /// Whether the request has a signed URL or signed cookies. Their signature isn't verified.
    pub(super) fn names_key_pair(&self) -> bool {
        self.query.split(|byte| *byte == b'&').any(|pair| name_of(pair) == b"Key-Pair-Id")
            || !self.cookies(|name| name == b"CloudFront-Key-Pair-Id").is_empty()
    }

    /// Sorted by name, as CloudFront sends them.
    fn cookies(&self, is_wanted: impl Fn(&[u8]) -> bool) -> Vec<u8> {
        let lines = self.request.headers.get_all(COOKIE).into_iter();
        let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';')).map(<[u8]>::trim_ascii);
        let mut pairs: Vec<&[u8]> = pairs.filter(|pair| pair.contains(&b'=') && is_wanted(name_of(pair))).collect();
        pairs.sort_by_key(|pair| name_of(pair));
        pairs.join(&b"; "[..])
    }

    /// Appends the path and the wanted parameters.
    fn write_target(&self, to: &mut Vec<u8>, is_wanted: impl Fn(&[u8]) -> bool) {
        to.extend(&*self.path);
        let pairs = self.query.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty() && is_wanted(name_of(pair)));
        for (index, pair) in pairs.enumerate() {
            to.push(if index == 0 { b'?' } else { b'&' });
            to.extend(pair);
        }
    }

    /// The path and the query that invalidations are compared with.
    pub(super) fn cached_target(&self) -> Vec<u8> {
        let mut target = Vec::new();
        self.write_target(&mut target, |name| self.is_in_key(Kind::Parameter, name));
        target
    }

    /// The normalised Accept-Encoding. `None` if the behaviour doesn't cache compressed objects.
    fn encodings(&self) -> Option<&'static str> {
        let accepts = |wanted: &[u8]| {
            let mut items = headers::list(self.request.headers, ACCEPT_ENCODING);
            items.any(|item| {
                item.split(|byte| *byte == b';')
                    .next()
                    .is_some_and(|name| name.trim_ascii().eq_ignore_ascii_case(wanted))
            })
        };
        match (self.behavior.accepts_brotli, self.behavior.accepts_gzip) {
            (false, false) => None,
            (brotli, gzip) => Some(match (brotli && accepts(b"br"), gzip && accepts(b"gzip")) {
                (true, true) => "br,gzip",
                (true, false) => "br",
                (false, true) => "gzip",
                (false, false) => "identity",
            }),
        }
    }

    /// The value of one of CloudFront's own headers. Drydock has no geographic data, so every viewer is in the United States.
    fn generated(&self, name: &str) -> Option<String> {
        let agent = self.request.headers.get(USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let has = |words: &[&str]| words.iter().any(|word| agent.contains(word));
        let is_mobile = has(&["Mobile", "Android", "iPad"]);
        Some(match name.strip_prefix("cloudfront-")? {
            "forwarded-proto" => (if self.viewer.uses_https { "https" } else { "http" }).to_owned(),
            "viewer-address" => format!("{}:0", self.request.source),
            "viewer-country" => "US".to_owned(),
            "viewer-country-name" => "United States".to_owned(),
            "is-desktop-viewer" => (!is_mobile).to_string(),
            "is-mobile-viewer" => is_mobile.to_string(),
            "is-tablet-viewer" => has(&["iPad", "Tablet"]).to_string(),
            "is-smarttv-viewer" => has(&["SmartTV", "SMART-TV"]).to_string(),
            "is-android-viewer" => has(&["Android"]).to_string(),
            "is-ios-viewer" => has(&["iPhone", "iPad"]).to_string(),
            _ => return None,
        })
    }

    /// `None` if the request goes around the cache. GET and HEAD share a key.
    #[must_use]
    pub fn cache_key(&self) -> Option<Vec<u8>> {
        let (behavior, headers) = (self.behavior, self.request.headers);
        let is_options = *self.method() == Method::OPTIONS;
        let is_cached_method =
            matches!(*self.method(), Method::GET | Method::HEAD) || (is_options && behavior.caches_options);
        let named = Kind::Header.selection(behavior.in_key.as_ref());
        let is_partial = !self.is_for_error_page && (headers.contains_key(RANGE) || headers.contains_key(UPGRADE));
        if behavior.max_ttl_s == 0 || !is_cached_method || is_partial || named.is_some_and(|named| named.is_inverted) {
            return None;
        }
        let mut key = Vec::with_capacity(64 + self.path.len() + self.query.len());
        key.extend(self.distribution.digest.to_le_bytes());
        key.push(is_options.into());
        add_part(&mut key, self.encodings().unwrap_or_default().as_bytes());
        if self.has_cookies_in_key() {
            add_part(&mut key, &self.cookies(|name| self.is_in_key(Kind::Cookie, name)));
        } else {
            add_part(&mut key, &[]);
        }
        let names = named.map_or(&[][..], |named| &named.names);
        key.extend(names.len().to_le_bytes());
        for name in names {
            let value = match name.as_str() {
                "host" => self.viewer.name.as_bytes().to_vec(),
                name if name.starts_with("cloudfront-") => self.generated(name).unwrap_or_default().into_bytes(),
                name => headers
                    .get_all(name)
                    .iter()
                    .flat_map(|value| [value.as_bytes(), b"\n"])
                    .flatten()
                    .copied()
                    .collect(),
            };
            add_part(&mut key, &value);
        }
        self.write_target(&mut key, |name| self.is_in_key(Kind::Parameter, name));
        Some(key)
    }

    /// The path and the query that an origin gets. `None` if they aren't valid.
    #[must_use]
    pub fn origin_target(&self, origin: &Origin) -> Option<PathAndQuery> {
        let mut target = origin.path.clone().into_bytes();
        self.write_target(&mut target, |name| self.is_forwarded(Kind::Parameter, name));
        PathAndQuery::try_from(percent_encode(&target, UNSAFE).to_string()).ok()
    }

    fn passes_header(&self, name: &str) -> bool {
        let is_never_passed = ["cookie", "host", "x-forwarded-proto", "x-real-ip", PLAIN_HEADER].contains(&name)
            || ["cloudfront-", "x-edge-", "x-amz-cf-"].iter().any(|prefix| name.starts_with(prefix));
        let is_selected = self.is_forwarded(Kind::Header, name.as_bytes());
        match name {
            _ if is_never_passed => false,
            _ if self.is_for_error_page && (name.starts_with("content-") || CONDITIONS.contains(&name)) => false,
            "authorization" => match *self.method() {
                Method::GET | Method::HEAD => is_selected,
                Method::OPTIONS => is_selected || !self.behavior.caches_options,
                _ => true,
            },
            "sec-websocket-key" | "sec-websocket-version" | "x-forwarded-for" => true,
            _ if ALWAYS.contains(&name) || CONDITIONS.contains(&name) => true,
            _ => is_selected || (self.behavior.is_legacy && !KNOWN.contains(&name)),
        }
    }

    /// The headers that an origin gets.
    #[must_use]
    pub fn origin_headers(&self, origin: &Origin, request_id: &HeaderValue) -> HeaderMap {
        let mut given = self.request.headers.clone();
        headers::drop_hop_by_hop(&mut given);
        let passed = given.iter().filter(|(name, _)| self.passes_header(name.as_str()));
        let mut sent: HeaderMap = passed.map(|(name, value)| (name.clone(), value.clone())).collect();
        let host = if self.is_forwarded(Kind::Header, b"host") { &*self.viewer.name } else { &origin.domain_name };
        set(&mut sent, HOST, host);
        let cookies = self.cookies(|name| self.is_forwarded(Kind::Cookie, name));
        if !cookies.is_empty() {
            set(&mut sent, COOKIE, cookies);
        }
        if let Some(encodings) = self.encodings() {
            set(&mut sent, ACCEPT_ENCODING, encodings);
        }
        for name in [ORIGIN, REFERER] {
            if let Some(url) = sent.get(&name).and_then(|url| self.viewer.public_url(url.to_str().ok()?)) {
                set(&mut sent, name, url);
            }
        }
        let protocol =
            self.request.headers.get(UPGRADE).filter(|protocol| protocol.as_bytes().eq_ignore_ascii_case(b"websocket"));
        if let Some(protocol) = protocol.filter(|_| !self.is_for_error_page) {
            sent.insert(UPGRADE, protocol.clone());
            set(&mut sent, CONNECTION, "upgrade");
        }
        let viewer_address = self.request.source.to_canonical().to_string();
        let addresses: Vec<&[u8]> = headers::list(&given, FORWARDED_FOR).chain([viewer_address.as_bytes()]).collect();
        set(&mut sent, FORWARDED_FOR, addresses.join(&b','));
        sent.entry(USER_AGENT).or_insert(HeaderValue::from_static("Amazon CloudFront"));
        sent.append(VIA, VIA_VALUE);
        sent.insert(REQUEST_ID, request_id.clone());
        let generated = self.behavior.generated_headers.iter().filter_map(|name| Some((name, self.generated(name)?)));
        for (name, value) in generated.chain(origin.custom_headers.iter().map(|(name, value)| (name, value.clone()))) {
            if let Ok(name) = HeaderName::try_from(name) {
                set(&mut sent, name, value);
            }
        }
        sent
    }

    /// `None` if the viewer uses the name that it would use on AWS.
    #[must_use]
    pub fn local_name(&self) -> Option<LocalName> {
        self.viewer.local_name()
    }
}
