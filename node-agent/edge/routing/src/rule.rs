//! A listener's rules: conditions, and the one action that ends them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use drydock_proto::elasticloadbalancingv2::{
    Action as Row, ActionTypeEnum, FixedResponseActionConfig, RedirectActionConfig, RedirectActionStatusCodeEnum,
};
use http::StatusCode;

use crate::Millis;
use crate::authentication::denial_by_action;
use crate::condition::{Condition, Seen};
use crate::cookie::{Kind, Seal};
use crate::group::Group;
use crate::limits::LOCATION_BYTES_MAX;
use crate::refusal::Refusal;
use crate::request::{Chance, Request};
use crate::sign_in::Gate;
use crate::transform::Transforms;

/// A rule.
#[derive(Debug)]
pub(crate) struct Rule<L> {
    /// 0: the default one.
    pub(crate) priority: u32,
    pub(crate) conditions: Vec<Condition>,
    pub(crate) gate: Option<Gate>,
    pub(crate) action: Action<L>,
    pub(crate) transforms: Transforms,
}

impl<L> Rule<L> {
    /// A default rule.
    pub(crate) fn for_all(action: Action<L>) -> Self {
        Self { priority: 0, conditions: Vec::new(), gate: None, action, transforms: Transforms::default() }
    }

    pub(crate) fn holds(&self, seen: &Seen<'_>) -> bool {
        self.conditions.iter().all(|condition| condition.holds(seen))
    }
}

/// What becomes of the requests that a rule meets.
#[derive(Debug)]
pub(crate) enum Action<L> {
    Forward(Forward<L>),
    Redirect(Redirect),
    Fixed(FixedResponse),
}

impl<L> Action<L> {
    /// The last of a rule's actions, which is the one that answers.
    ///
    /// # Errors
    /// What of it this edge can't obey.
    pub(crate) fn of(rows: &[Row], groups: &BTreeMap<String, Arc<Group<L>>>) -> Result<Self, String> {
        let last = rows.iter().max_by_key(|row| row.order.unwrap_or_default()).ok_or("a rule without an action")?;
        if let Some(denial) = rows.iter().find_map(denial_by_action) {
            return Ok(Self::Fixed(denial));
        }
        match last.r#type() {
            ActionTypeEnum::Redirect => {
                Ok(Self::Redirect(Redirect::of(&last.redirect_config.clone().unwrap_or_default())))
            }
            ActionTypeEnum::FixedResponse => {
                let config = last.fixed_response_config.clone().unwrap_or_default();
                Ok(Self::Fixed(FixedResponse::of(&config)))
            }
            _ => Forward::of(last, groups).map(Self::Forward),
        }
    }
}

/// Target groups with their shares.
#[derive(Debug)]
pub(crate) struct Forward<L> {
    groups: Vec<(Arc<Group<L>>, u64)>,
    total: u64,
    /// A client stays with its group for so long.
    sticky: Option<Millis>,
}

/// The group that a request goes to.
pub(crate) struct Taken<'r, L> {
    pub(crate) group: &'r Arc<Group<L>>,
    /// The client is to come back to this group.
    pub(crate) is_kept: bool,
}

impl<L> Forward<L> {
    fn of(row: &Row, groups: &BTreeMap<String, Arc<Group<L>>>) -> Result<Self, String> {
        let config = row.forward_config.clone().unwrap_or_default();
        let tuples: Vec<(String, u64)> = if config.target_groups.is_empty() {
            vec![(row.target_group_arn.clone().unwrap_or_default(), 1)]
        } else {
            let weight = |weight: Option<i32>| u64::try_from(weight.unwrap_or(1)).unwrap_or_default();
            let tuples = config.target_groups.into_iter();
            tuples.map(|tuple| (tuple.target_group_arn.unwrap_or_default(), weight(tuple.weight))).collect()
        };
        let is_alone = tuples.len() == 1;
        let find = |(arn, weight): (String, u64)| {
            let group = groups.get(&arn).ok_or_else(|| format!("the target group {arn} isn't in the table"))?;
            // With one group the weight doesn't matter.
            Ok((Arc::clone(group), if is_alone { 1 } else { weight }))
        };
        let groups: Vec<_> = tuples.into_iter().map(find).collect::<Result<_, String>>()?;
        let sticky = config.target_group_stickiness_config.filter(|config| config.enabled == Some(true));
        let seconds =
            sticky.map(|config| u64::try_from(config.duration_seconds.unwrap_or_default()).unwrap_or_default());
        Ok(Self {
            total: groups.iter().map(|(_, weight)| weight).sum(),
            sticky: seconds.map(|seconds| seconds * 1_000).filter(|_| !is_alone),
            groups,
        })
    }

    pub(crate) fn groups(&self) -> impl Iterator<Item = &Arc<Group<L>>> {
        self.groups.iter().map(|(group, _)| group)
    }

    /// The group of a number that was drawn: of `total` numbers in a row each group has as many as its weight.
    pub(crate) fn by_weight(&self, drawn: u64) -> Option<&Arc<Group<L>>> {
        let mut left = drawn.checked_rem(self.total)?;
        let mut taken = self.groups.iter().find(|(_, weight)| match left.checked_sub(*weight) {
            Some(rest) => {
                left = rest;
                false
            }
            None => true,
        });
        taken.take().map(|(group, _)| group)
    }

    /// Where the client was before, if anybody is there still, or by the weights. `None`: none has a share.
    pub(crate) fn take(&self, request: &Request<'_>, seal: &Seal, chance: &Chance<'_>) -> Option<Taken<'_, L>> {
        let is_kept = self.sticky.is_some();
        let before = self.sticky.and_then(|lasts| seal.read(Kind::Group, request.headers, lasts, chance.now));
        let before = before.and_then(|token| self.groups().find(|group| group.token == token && group.serves(chance)));
        let group = match before {
            Some(group) => group,
            None if self.groups.len() == 1 => &self.groups.first()?.0,
            None => self.by_weight((chance.draw)())?,
        };
        Some(Taken { group, is_kept })
    }
}

/// Sends clients elsewhere.
#[derive(Debug, Clone)]
pub(crate) struct Redirect {
    status: StatusCode,
    protocol: String,
    host: String,
    port: String,
    path: String,
    query: String,
}

impl Redirect {
    fn of(config: &RedirectActionConfig) -> Self {
        let text = |given: &Option<String>, default: &str| given.clone().unwrap_or_else(|| default.to_owned());
        let is_for_good = config.status_code() != RedirectActionStatusCodeEnum::Http302;
        Self {
            status: if is_for_good { StatusCode::MOVED_PERMANENTLY } else { StatusCode::FOUND },
            protocol: text(&config.protocol, "#{protocol}"),
            host: text(&config.host, "#{host}"),
            port: text(&config.port, "#{port}"),
            path: text(&config.path, "/#{path}"),
            query: text(&config.query, "#{query}"),
        }
    }

    /// The status, and where the client shall go.
    ///
    /// # Errors
    /// That would be too long.
    pub(crate) fn location(
        &self,
        request: &Request<'_>,
        scheme: &str,
        dns_name: &str,
        port: u16,
    ) -> Result<(StatusCode, String), Refusal> {
        let host = escaped(request.host_or(dns_name));
        let port = port.to_string();
        let (path, query) = request.path_and_query();
        let (path, query) = (escaped(path), escaped(query.unwrap_or_default()));
        let path = path.trim_start_matches('/');
        let fill = |template: &str| {
            // One that a client put into its path stays as it is.
            let mut out = String::new();
            let mut rest = template;
            while let Some((before, after)) = rest.split_once("#{") {
                out.push_str(before);
                let known =
                    [("protocol}", scheme), ("host}", &host), ("port}", &port), ("path}", path), ("query}", &query)];
                match known.iter().find(|(word, _)| after.starts_with(word)) {
                    Some((word, value)) => {
                        out.push_str(value);
                        rest = &after[word.len()..];
                    }
                    None => {
                        out.push_str("#{");
                        rest = after;
                    }
                }
            }
            out + rest
        };
        let protocol = fill(&self.protocol).to_ascii_lowercase();
        let (host, port, path, query) = (fill(&self.host), fill(&self.port), fill(&self.path), fill(&self.query));
        let mark = if query.is_empty() { "" } else { "?" };
        let location = format!("{protocol}://{host}:{port}{path}{mark}{query}");
        if location.len() > LOCATION_BYTES_MAX {
            return Err(Refusal::new(507));
        }
        Ok((self.status, location))
    }
}

/// A part of a request for a Location. Spaces, control characters and bytes that aren't UTF-8 are percent-encoded.
pub(crate) fn escaped(part: &[u8]) -> String {
    let mut out = String::with_capacity(part.len());
    for chunk in part.utf8_chunks() {
        for letter in chunk.valid().chars() {
            if letter == ' ' || letter.is_ascii_control() {
                let _ = write!(out, "%{:02X}", u32::from(letter));
            } else {
                out.push(letter);
            }
        }
        for byte in chunk.invalid() {
            let _ = write!(out, "%{byte:02X}");
        }
    }
    out
}

/// Always the same answer.
#[derive(Debug, Clone)]
pub struct FixedResponse {
    /// Its status.
    pub status: StatusCode,
    /// `text/plain` where nothing else is said.
    pub content_type: String,
    /// At most 1,024 characters.
    pub body: String,
}

impl FixedResponse {
    fn of(config: &FixedResponseActionConfig) -> Self {
        let status = config.status_code.as_deref().and_then(|status| status.parse().ok());
        let content_type = config.content_type.clone().filter(|given| !given.is_empty());
        Self {
            status: status.unwrap_or(StatusCode::OK),
            content_type: content_type.unwrap_or_else(|| "text/plain".to_owned()),
            body: config.message_body.clone().unwrap_or_default(),
        }
    }
}
