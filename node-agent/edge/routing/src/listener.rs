//! A listener: from a request to its answer or its target.

use std::sync::Arc;

use drydock_proto::edge::Certificate;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};

use crate::Millis;
use crate::balancer::Balancer;
use crate::condition::Seen;
use crate::cookie::{Kind, Seal, sets};
use crate::distribution::Distribution;
use crate::gateway::Gateway;
use crate::group::{Group, Picked, Stickiness, Target, Version};
use crate::headers;
use crate::refusal::Refusal;
use crate::request::{Chance, Request, Speaks};
use crate::rule::{Action, FixedResponse, Forward, Rule};
use crate::sign_in::{self, CALLBACK_PATH, Callback, Gate, Site};
use crate::transform::Transforms;

/// A listener with its rules.
#[derive(Debug)]
pub struct Listener<L> {
    /// Its ARN.
    pub arn: String,
    /// The port that it is to have.
    pub port: u16,
    /// The same for headers.
    pub named_port: headers::Port,
    /// What clients speak.
    pub protocol: ProtocolEnum,
    /// Whose it is.
    pub balancer: Arc<Balancer>,
    /// Answers of the load balancer say that it is one.
    pub says_server: bool,
    /// What all answers say, whatever the target says.
    pub(crate) answer_headers: Vec<(HeaderName, HeaderValue)>,
    /// By what clients are met who speak TLS; `None`: they speak in the clear.
    pub secured: Option<Secured>,
    /// Without a byte for so long, a connection of a network load balancer ends.
    pub tcp_idle: Millis,
    /// The API or the function's URL that takes the place of rules.
    pub gateway: Option<Arc<Gateway>>,
    /// The distribution that takes the place of rules.
    pub distribution: Option<Distribution>,
    /// In the order in which they are looked at.
    pub(crate) rules: Vec<Rule<L>>,
    pub(crate) seal: Arc<Seal>,
}

/// What a listener with TLS agrees to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Secured {
    /// The default one first.
    pub certificates: Vec<Certificate>,
    /// AWS's name of the security policy.
    pub policy: String,
    /// What may be spoken over it, the preferred one first; nothing: whatever the client likes.
    pub protocols: &'static [&'static str],
}

/// What becomes of a request, and by which rule.
#[derive(Debug)]
pub struct Decided<'r, L> {
    /// The rule's priority; 0 is the default one's.
    pub priority: u32,
    /// How many rules were looked at.
    pub evaluated: u64,
    /// What becomes of it.
    pub outcome: Outcome<'r, L>,
    /// The rule's changes to the request, if a target or a function gets it.
    pub transforms: Option<&'r Transforms>,
    /// The outcome holds only for a request that this gate admits.
    pub gate: Option<&'r Gate>,
}

/// What becomes of a request.
#[derive(Debug)]
pub enum Outcome<'r, L> {
    /// It goes to a target.
    Forward(Chosen<'r, L>),
    /// It goes to the function of this group.
    Invoke(&'r Arc<Group<L>>),
    /// The client is sent elsewhere.
    Redirect(StatusCode, String),
    /// It has a fixed answer.
    Fixed(&'r FixedResponse),
    /// It is refused, in the name of the group that it was to go to.
    Refused(Refusal, Option<&'r Arc<Group<L>>>),
}

impl<'r, L> Outcome<'r, L> {
    /// The group that the request is for, if the group has to wake up first.
    #[must_use]
    pub fn sleeping_group(&self) -> Option<&'r Arc<Group<L>>> {
        match self {
            Self::Forward(chosen) => Some(chosen.group),
            Self::Refused(refusal, group) if refusal.status == StatusCode::SERVICE_UNAVAILABLE => *group,
            _ => None,
        }
        .filter(|group| group.is_asleep)
    }
}

/// Where a request goes.
#[derive(Debug)]
pub struct Chosen<'r, L> {
    /// The group.
    pub group: &'r Arc<Group<L>>,
    /// The target.
    pub target: &'r Arc<Target<L>>,
    /// The client was there before.
    pub is_known: bool,
    /// It may be unhealthy, as there are too few others.
    pub fails_open: bool,
    keeps_group: bool,
}

impl<L> Listener<L> {
    /// Decides about a request.
    pub fn decide(&self, request: &Request<'_>, chance: &Chance<'_>) -> Decided<'_, L> {
        if self.balancer.is_network {
            // Only gateways bring requests here. Each gets a target as a new connection would.
            let chosen = self.decide_flow((chance.draw)(), (chance.draw)(), chance);
            let outcome = chosen.map_or(Outcome::Refused(Refusal::new(503), None), Outcome::Forward);
            return Decided { priority: 0, evaluated: 0, outcome, transforms: None, gate: None };
        }
        if *request.method == Method::TRACE {
            return Decided {
                priority: 0,
                evaluated: 0,
                outcome: Outcome::Refused(Refusal::new(405), None),
                transforms: None,
                gate: None,
            };
        }
        let seen = Seen::new(request);
        let mut evaluated = 0;
        for rule in &self.rules {
            evaluated += 1;
            if rule.holds(&seen) {
                return Decided {
                    priority: rule.priority,
                    evaluated,
                    outcome: self.act(&rule.action, request, chance),
                    transforms: matches!(rule.action, Action::Forward(_)).then_some(&rule.transforms),
                    gate: rule.gate.as_ref(),
                };
            }
        }
        // Only where the default rule can't be obeyed.
        Decided {
            priority: 0,
            evaluated,
            outcome: Outcome::Refused(Refusal::new(503), None),
            transforms: None,
            gate: None,
        }
    }

    /// Whether the request is a user's return from signing in, which no rule sees.
    #[must_use]
    pub fn is_callback(&self, request: &Request<'_>) -> bool {
        request.uri.path() == CALLBACK_PATH && self.rules.iter().any(|rule| rule.gate.is_some())
    }

    /// Reads a user's return from signing in.
    #[must_use]
    pub fn callback(&self, request: &Request<'_>, site: &Site, now: Millis) -> Callback<'_> {
        let gates: Vec<&Gate> = self.rules.iter().filter_map(|rule| rule.gate.as_ref()).collect();
        sign_in::callback(&gates, request, site, now).unwrap_or(Callback::Refused)
    }

    fn act<'r>(&'r self, action: &'r Action<L>, request: &Request<'_>, chance: &Chance<'_>) -> Outcome<'r, L> {
        match action {
            Action::Fixed(answer) => Outcome::Fixed(answer),
            Action::Redirect(redirect) => {
                match redirect.location(request, self.scheme(), &self.balancer.dns_name, self.port) {
                    Ok((status, location)) => Outcome::Redirect(status, location),
                    Err(refusal) => Outcome::Refused(refusal, None),
                }
            }
            Action::Forward(forward) => self.forward(forward, request, chance),
        }
    }

    fn forward<'r>(&'r self, forward: &'r Forward<L>, request: &Request<'_>, chance: &Chance<'_>) -> Outcome<'r, L> {
        let Some(taken) = forward.take(request, &self.seal, chance) else {
            return Outcome::Refused(Refusal::new(503), None);
        };
        let group = taken.group;
        if group.function.is_some() {
            return Outcome::Invoke(group);
        }
        if !fits(request, group.version) {
            return Outcome::Refused(Refusal::new(464), Some(group));
        }
        match group.pick(request, &self.seal, chance) {
            Some(Picked { target, is_known, fails_open }) => {
                Outcome::Forward(Chosen { group, target, is_known, fails_open, keeps_group: taken.is_kept })
            }
            None => Outcome::Refused(Refusal::new(503), Some(group)),
        }
    }

    /// A target for a gateway's request to a group that no rule names.
    pub fn decide_in<'r>(
        &self,
        group: &'r Arc<Group<L>>,
        request: &Request<'_>,
        chance: &Chance<'_>,
    ) -> Option<Chosen<'r, L>> {
        let Picked { target, is_known, fails_open } = group.pick(request, &self.seal, chance)?;
        Some(Chosen { group, target, is_known, fails_open, keeps_group: false })
    }

    /// The target of a connection, by numbers that stand for it and for its client. Rules have no conditions here.
    pub fn decide_flow(&self, flow: u64, source: u64, chance: &Chance<'_>) -> Option<Chosen<'_, L>> {
        let rule = self.rules.last()?;
        let Action::Forward(forward) = &rule.action else { return None };
        let group = forward.by_weight((chance.draw)())?;
        let Picked { target, is_known, fails_open } = group.pick_for_flow(flow, source, chance)?;
        Some(Chosen { group, target, is_known, fails_open, keeps_group: false })
    }

    /// Adds what brings the client back to an answer of its target's.
    pub fn set_cookies(&self, chosen: &Chosen<'_, L>, answer: &mut HeaderMap, now: Millis) {
        if chosen.keeps_group {
            self.seal.set(Kind::Group, chosen.group.token, answer, now);
        }
        let token = chosen.target.token;
        match &chosen.group.stickiness {
            Stickiness::Balancer(_) => self.seal.set(Kind::Target, token, answer, now),
            Stickiness::Application(name, _) if chosen.is_known || sets(answer, name) => {
                self.seal.set(Kind::Application, token, answer, now);
            }
            _ => {}
        }
    }

    /// Adds what the listener has all answers say.
    pub fn set_headers(&self, answer: &mut HeaderMap) {
        for (name, value) in &self.answer_headers {
            answer.insert(name.clone(), value.clone());
        }
    }

    /// `http` or `https`.
    #[must_use]
    pub fn scheme(&self) -> &'static str {
        if self.is_encrypted() { "https" } else { "http" }
    }

    /// Clients speak TLS.
    #[must_use]
    pub fn is_encrypted(&self) -> bool {
        matches!(self.protocol, ProtocolEnum::Https | ProtocolEnum::Tls)
    }

    /// The groups that its rules lead to.
    pub fn groups(&self) -> impl Iterator<Item = &Arc<Group<L>>> {
        self.rules.iter().flat_map(|rule| {
            match &rule.action {
                Action::Forward(forward) => Some(forward.groups()),
                _ => None,
            }
            .into_iter()
            .flatten()
        })
    }
}

/// Whether a request can go to targets that speak so.
fn fits(request: &Request<'_>, version: Version) -> bool {
    match (request.speaks, version) {
        (Speaks::Http1, Version::Http1) | (Speaks::Http2, Version::Http1 | Version::Http2) => true,
        (Speaks::Http2, Version::Grpc) => *request.method == Method::POST,
        (Speaks::Grpc, Version::Http2 | Version::Grpc) => true,
        (Speaks::Http1, _) | (Speaks::Grpc, Version::Http1) => false,
    }
}
