//! The changes that a rule makes to a request before a target gets it.

use drydock_proto::elasticloadbalancingv2::{RewriteConfig, Rule};
use http::header::HOST;
use http::uri::{Authority, PathAndQuery};
use http::{HeaderValue, Request, Uri};
use regex::bytes::{Regex, RegexBuilder};

use crate::limits::URI_BYTES_MAX;
use crate::refusal::Refusal;
use crate::request::split_port;
use crate::{authentication, sign_in};

/// Compiles an expression. The controllers have bounded its size, and matching takes linear time.
pub(crate) fn expression(pattern: &str, ignores_case: bool) -> Result<Regex, String> {
    RegexBuilder::new(pattern).unicode(false).case_insensitive(ignores_case).build().map_err(|error| error.to_string())
}

/// All changes of one rule.
#[derive(Debug, Default)]
pub struct Transforms {
    host: Option<Rewrite>,
    url: Option<Rewrite>,
    /// The target trusts the headers that say who has signed in, so a client must not set them.
    drops_identity: bool,
}

#[derive(Debug)]
struct Rewrite {
    pattern: Regex,
    replacement: String,
}

impl Rewrite {
    fn of(config: &RewriteConfig, ignores_case: bool) -> Result<Self, String> {
        // The library would read `$1st` as a group with the name `1st`.
        let mut replacement = config.replace().to_owned();
        for group in 0..=9 {
            replacement = replacement.replace(&format!("${group}"), &format!("${{{group}}}"));
        }
        Ok(Self { pattern: expression(config.regex(), ignores_case)?, replacement })
    }

    /// Like AWS, responds with 500 if the result isn't valid.
    fn apply<T: for<'a> TryFrom<&'a [u8]>>(&self, text: &[u8]) -> Result<T, Refusal> {
        let rewritten = self.pattern.replace(text, self.replacement.as_bytes());
        if rewritten.len() > URI_BYTES_MAX {
            return Err(Refusal::new(500));
        }
        T::try_from(&rewritten[..]).map_err(|_| Refusal::new(500))
    }
}

impl Transforms {
    pub(crate) fn of(rule: &Rule) -> Result<Self, String> {
        let host = rule.transforms.iter().find_map(|row| row.host_header_rewrite_config.as_ref()?.rewrites.first());
        let url = rule.transforms.iter().find_map(|row| row.url_rewrite_config.as_ref()?.rewrites.first());
        Ok(Self {
            host: host.map(|config| Rewrite::of(config, true)).transpose()?,
            url: url.map(|config| Rewrite::of(config, false)).transpose()?,
            drops_identity: rule.actions.iter().any(authentication::is_optional),
        })
    }

    /// Changes a request. `has_raw_path` says that its URI only stands in for a path with bytes that a URI can't hold.
    ///
    /// # Errors
    /// The request's path can't be rewritten, or the result isn't a valid host or path.
    pub fn apply<B>(&self, request: &mut Request<B>, has_raw_path: bool) -> Result<(), Refusal> {
        if self.drops_identity {
            sign_in::identify(request.headers_mut(), None);
        }
        if self.host.is_none() && self.url.is_none() {
            return Ok(());
        }
        let mut uri = request.uri().clone().into_parts();
        if let Some(rewrite) = &self.url {
            let path = uri.path_and_query.as_ref().filter(|_| !has_raw_path).ok_or(Refusal::new(400))?;
            let rewritten: PathAndQuery = rewrite.apply(path.as_str().as_bytes())?;
            if !rewritten.as_str().starts_with('/') {
                return Err(Refusal::new(500));
            }
            uri.path_and_query = Some(rewritten);
        }
        let header = request.headers().get(HOST).map(HeaderValue::as_bytes);
        let authority = uri.authority.as_ref().map(|authority| authority.as_str().as_bytes()).or(header);
        if let Some(rewrite) = &self.host
            && let Some((host, _)) = authority.map(split_port)
            && rewrite.pattern.is_match(host)
        {
            let rewritten: Authority = rewrite.apply(host)?;
            let value = HeaderValue::from_str(rewritten.as_str()).map_err(|_| Refusal::new(500))?;
            request.headers_mut().insert(HOST, value);
            uri.authority = uri.authority.and(Some(rewritten));
        }
        *request.uri_mut() = Uri::from_parts(uri).map_err(|_| Refusal::new(500))?;
        Ok(())
    }
}
