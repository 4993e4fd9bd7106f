//! Target groups: which of its targets gets a request.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum as State;

use crate::Millis;
use crate::cookie::{Kind, Seal, find};
use crate::figures::GroupFigures;
use crate::gateway::Format;
use crate::request::{Chance, Request};
use crate::routes::TargetName;

/// What targets speak.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    /// HTTP/1.1.
    Http1,
    /// HTTP/2.
    Http2,
    /// gRPC.
    Grpc,
}

/// How the next target is found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Algorithm {
    RoundRobin,
    LeastOutstanding,
    /// Targets that fail more often than others may get less.
    Random {
        mitigates: bool,
    },
}

/// What brings a client back to its target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Stickiness {
    Off,
    /// A cookie of the load balancer's, for so long.
    Balancer(Millis),
    /// The same once the target has set this cookie.
    Application(String, Millis),
    /// The client's address.
    Source,
}

/// A target group.
#[derive(Debug)]
pub struct Group<L> {
    /// Its ARN.
    pub arn: String,
    /// `targetgroup/NAME/ID`, as CloudWatch names it.
    pub name: String,
    /// The ARN of its load balancer.
    pub balancer_arn: String,
    /// Its service starts on demand, and no target has passed or failed its first health check yet.
    pub is_asleep: bool,
    /// What its targets speak.
    pub version: Version,
    /// Its targets expect TLS.
    pub wants_tls: bool,
    /// A target that leaves may finish its requests for so long.
    pub deregistration_delay: Millis,
    /// Then its connections are closed, although it is a network load balancer's.
    pub ends_connections: bool,
    /// Connections to an unhealthy target are closed.
    pub ends_unhealthy: bool,
    /// Connections begin with the client's address, by the PROXY protocol.
    pub says_client: bool,
    /// The function that takes the place of targets, and the form of its events.
    pub function: Option<(String, Format)>,
    /// All registered ones, those that leave, too.
    pub targets: Vec<Arc<Target<L>>>,
    /// What outlives a table.
    pub kept: Arc<Kept>,
    pub(crate) token: u64,
    pub(crate) algorithm: Algorithm,
    pub(crate) stickiness: Stickiness,
    pub(crate) slow_start: Millis,
    /// Those that get requests, where zones aren't crossed: a crew for each zone.
    pub(crate) zones: Vec<Crew<L>>,
    /// The crew of all other zones; where zones are crossed, of all.
    pub(crate) elsewhere: Crew<L>,
}

/// What a group keeps from table to table.
#[derive(Debug, Default)]
pub struct Kept {
    turn: AtomicUsize,
    /// What it has done.
    pub figures: GroupFigures,
}

/// Targets among which one is chosen.
#[derive(Debug)]
pub(crate) struct Crew<L> {
    pub(crate) zone: String,
    pub(crate) targets: Vec<Arc<Target<L>>>,
    /// Too few are healthy: all get requests.
    pub(crate) fails_open: bool,
}

impl<L> Crew<L> {
    /// Whether a target fails much more often than the others do. Of fewer than three nobody can say who the odd one is.
    fn is_odd(&self, target: &Target<L>) -> bool {
        let own = target.live.failing();
        if own < ODD_MIN || self.targets.len() < ODD_AMONG {
            return false;
        }
        let all: u64 = self.targets.iter().map(|target| u64::from(target.live.failing())).sum();
        let others = (all - u64::from(own)) / (self.targets.len() as u64 - 1);
        u64::from(own) > 2 * others
    }
}

/// A target.
#[derive(Debug)]
pub struct Target<L> {
    /// As it was registered: an address or an instance.
    pub id: String,
    /// As it was registered.
    pub port: u16,
    /// Its zone.
    pub zone: String,
    /// Its state by the table, or by this edge's own checks.
    pub state: State,
    /// Since when, in milliseconds since 1970.
    pub since: Millis,
    /// It answers on this machine alone, so that the edges of others come through this one.
    pub is_placed_here: bool,
    /// It gets its full share only after a while.
    pub(crate) starts_slowly: bool,
    pub(crate) token: u64,
    /// What outlives the table.
    pub live: Arc<Live<L>>,
}

/// What a target keeps from table to table.
#[derive(Debug)]
pub struct Live<L> {
    /// `host:port` at which it is reached on its machine.
    pub address: String,
    /// The way there, where that is another one.
    pub tunnel: Option<Tunnel>,
    /// What the shell keeps for it, such as connections.
    pub link: L,
    under_way: AtomicU32,
    /// The share of its last answers that were failures, in parts of [`ALL`].
    failing: AtomicU32,
}

/// The way to a target on another machine: the edge there connects to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tunnel {
    /// The machine's name or address.
    pub machine: String,
    /// The port of its edge.
    pub port: u16,
    /// What that one is asked for. An address may be another target's by the time at which it is asked.
    pub target: TargetName,
}

/// All answers.
const ALL: u32 = 1 << 16;
/// Each answer changes the share by this part of the difference: some thirty count.
const LAST: u32 = 32;
/// A target with a smaller share of failures is never odd.
const ODD_MIN: u32 = ALL / 20;
/// Targets of which one can be odd.
const ODD_AMONG: usize = 3;

impl<L> Live<L> {
    /// One with nothing under way.
    #[must_use]
    pub const fn new(address: String, tunnel: Option<Tunnel>, link: L) -> Self {
        Self { address, tunnel, link, under_way: AtomicU32::new(0), failing: AtomicU32::new(0) }
    }

    /// It answered, with a failure or without. Two answers at once may count as one.
    pub fn answered(&self, failed: bool) {
        let before = self.failing();
        let after = if failed { before + (ALL - before) / LAST } else { before - before.div_ceil(LAST) };
        if after != before {
            self.failing.store(after, Ordering::Relaxed);
        }
    }

    fn failing(&self) -> u32 {
        self.failing.load(Ordering::Relaxed)
    }

    /// Requests, or connections of a network load balancer, that aren't over.
    #[must_use]
    pub fn under_way(&self) -> u32 {
        self.under_way.load(Ordering::Relaxed)
    }

    /// One more, until what this returns is dropped.
    #[must_use]
    pub fn begin(self: &Arc<Self>) -> UnderWay<L> {
        self.under_way.fetch_add(1, Ordering::Relaxed);
        UnderWay(Arc::clone(self))
    }
}

/// A request that is under way.
#[derive(Debug)]
pub struct UnderWay<L>(pub Arc<Live<L>>);

impl<L> Drop for UnderWay<L> {
    fn drop(&mut self) {
        self.0.under_way.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The target of a request.
#[derive(Debug)]
pub struct Picked<'r, L> {
    /// Who it is.
    pub target: &'r Arc<Target<L>>,
    /// The client was there before.
    pub is_known: bool,
    /// It may be unhealthy.
    pub fails_open: bool,
}

/// Whether two zones of different regions have the same letter: the same machines serve both.
fn is_namesake(one: &str, other: &str) -> bool {
    let (one, other) = (one.as_bytes(), other.as_bytes());
    let is_aws = |zone: &[u8]| matches!(zone, [.., b'-', b'0'..=b'9', b'a'..=b'z']);
    is_aws(one) && is_aws(other) && one.last() == other.last()
}

impl<L> Group<L> {
    /// The crew that this request has: that of the edge's zone, or of any zone, as clients find one node or another.
    fn crew(&self, chance: &Chance<'_>) -> &Crew<L> {
        let own = match chance.zone {
            _ if self.zones.is_empty() => None,
            Some(zone) => {
                let elsewhere = || self.zones.iter().find(|crew| is_namesake(&crew.zone, zone));
                self.zones.iter().find(|crew| crew.zone == zone).or_else(elsewhere)
            }
            None => self.zones.get(remainder((chance.draw)(), self.zones.len())),
        };
        own.unwrap_or(&self.elsewhere)
    }

    /// Whether there is a target for requests here.
    pub(crate) fn serves(&self, chance: &Chance<'_>) -> bool {
        !self.crew(chance).targets.is_empty()
    }

    /// The target of a request; `None` where nobody is there.
    pub(crate) fn pick(&self, request: &Request<'_>, seal: &Seal, chance: &Chance<'_>) -> Option<Picked<'_, L>> {
        let crew = self.crew(chance);
        let fails_open = crew.fails_open;
        if let Some(target) = self.known(crew, request, seal, chance.now) {
            return Some(Picked { target, is_known: true, fails_open });
        }
        let target = match self.algorithm {
            Algorithm::RoundRobin => self.next(crew, chance),
            Algorithm::Random { mitigates } => {
                let draw = || crew.targets.get(remainder((chance.draw)(), crew.targets.len()));
                let first = draw()?;
                let keeps_turn = !mitigates || !crew.is_odd(first) || (chance.draw)().is_multiple_of(4);
                if keeps_turn { Some(first) } else { draw() }
            }
            Algorithm::LeastOutstanding => {
                // Among equals it is each one's turn.
                let (first, second) = crew.targets.split_at(self.turn(crew.targets.len()));
                second.iter().chain(first).min_by_key(|target| target.live.under_way())
            }
        }?;
        Some(Picked { target, is_known: false, fails_open })
    }

    /// A random target that isn't among those that have failed, and if possible isn't on their machines either.
    pub fn pick_other(&self, failed: &[&Arc<Target<L>>], chance: &Chance<'_>) -> Option<&Arc<Target<L>>> {
        let is_beside_failed = |target: &Target<L>| {
            let mut machines = failed.iter().filter_map(|one| Some(&one.live.tunnel.as_ref()?.machine));
            target.live.tunnel.as_ref().is_some_and(|tunnel| machines.any(|machine| *machine == tunnel.machine))
        };
        let others =
            self.crew(chance).targets.iter().filter(|target| !failed.iter().any(|one| Arc::ptr_eq(one, target)));
        others.min_by_key(|target| (is_beside_failed(target), (chance.draw)()))
    }

    fn turn(&self, among: usize) -> usize {
        self.kept.turn.fetch_add(1, Ordering::Relaxed).checked_rem(among).unwrap_or_default()
    }

    fn next<'c>(&self, crew: &'c Crew<L>, chance: &Chance<'_>) -> Option<&'c Arc<Target<L>>> {
        let target = crew.targets.get(self.turn(crew.targets.len()))?;
        let age = |target: &Target<L>| chance.now.saturating_sub(target.since);
        let has_started = |target: &Target<L>| !target.starts_slowly || age(target) >= self.slow_start;
        // One that starts takes its turn ever more often, until the time is over.
        if has_started(target) || (chance.draw)() % self.slow_start < age(target) {
            return Some(target);
        }
        // Its turn falls to one that has started, and each of these is as likely.
        let others = || crew.targets.iter().filter(|other| has_started(other));
        others().nth(remainder((chance.draw)(), others().count())).or(Some(target))
    }

    /// Where the client's cookies lead, if that target gets requests.
    fn known<'c>(
        &self,
        crew: &'c Crew<L>,
        request: &Request<'_>,
        seal: &Seal,
        now: Millis,
    ) -> Option<&'c Arc<Target<L>>> {
        let token = match &self.stickiness {
            Stickiness::Off | Stickiness::Source => return None,
            Stickiness::Balancer(lasts) => seal.read(Kind::Target, request.headers, *lasts, now)?,
            Stickiness::Application(name, lasts) => {
                find(request.headers, name).next()?;
                seal.read(Kind::Application, request.headers, *lasts, now)?
            }
        };
        crew.targets.iter().find(|target| target.token == token)
    }

    /// The target of a connection, by a number that stands for it: its addresses and ports, or with stickiness the client's address
    /// alone. Where targets come and go, most clients stay where they are.
    pub(crate) fn pick_for_flow(&self, flow: u64, source: u64, chance: &Chance<'_>) -> Option<Picked<'_, L>> {
        let crew = self.crew(chance);
        let key = if self.stickiness == Stickiness::Source { source } else { flow };
        let target = crew.targets.iter().max_by_key(|target| mixed(target.token ^ key))?;
        Some(Picked { target, is_known: false, fails_open: crew.fails_open })
    }
}

fn remainder(drawn: u64, among: usize) -> usize {
    let among = u64::try_from(among).unwrap_or(u64::MAX);
    drawn.checked_rem(among).and_then(|rest| usize::try_from(rest).ok()).unwrap_or_default()
}

/// Spreads what differs in a few bits over all of them (the finaliser of splitmix64).
#[must_use]
pub fn mixed(number: u64) -> u64 {
    let number = (number ^ (number >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    number ^ (number >> 31)
}
