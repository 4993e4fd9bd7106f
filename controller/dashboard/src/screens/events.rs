//! *Events*: what happened to all services on one line of time, with their deployments as bars.

use std::collections::BTreeSet;

use drydock_explain::{fit, steps};
use drydock_model::requests::clusters::DEFAULT_CLUSTER;
use drydock_proto::ecs::DeploymentRolloutState;
use drydock_state::Millis;
use drydock_state::query::timestamp;
use maud::{Html, html};

use crate::address::{Address, Screen};
use crate::limits::COMMANDS_MAX;
use crate::parts::{self, Place, WIDTH, extent, head, more, shell_word, when};

/// How far it goes back where the address doesn't say.
pub(crate) const MINUTES: u64 = 60;
/// The shortest line of time, in milliseconds.
const SPAN_MIN_MS: u64 = 20_000;

/// What it shows.
#[derive(Debug, Clone, Default)]
pub struct Events {
    /// The moment.
    pub now: Millis,
    /// Nothing before this is shown.
    pub since: Millis,
    /// Names of all clusters.
    pub clusters: Vec<String>,
    /// The services to which something happened last, by name.
    pub lanes: Vec<Lane>,
    /// To how many something happened in all.
    pub all_lanes: usize,
    /// The newest first.
    pub events: Vec<Event>,
    /// How many there are in all.
    pub all_events: usize,
}

/// A service on the line of time.
#[derive(Debug, Clone, Default)]
pub struct Lane {
    /// Its region; empty for the page's own.
    pub region: String,
    /// Its cluster's name.
    pub cluster: String,
    /// Its name.
    pub service: String,
    /// Its deployments.
    pub bars: Vec<Bar>,
    /// When its events were.
    pub marks: Vec<Millis>,
    /// When tasks of it failed.
    pub failures: Vec<Millis>,
}

/// A deployment.
#[derive(Debug, Clone)]
pub struct Bar {
    /// `family:revision`.
    pub definition: String,
    /// How it went.
    pub state: DeploymentRolloutState,
    /// When it began.
    pub from: Millis,
    /// When it ended.
    pub to: Option<Millis>,
}

/// An event of a service.
#[derive(Debug, Clone, Default)]
pub struct Event {
    /// Tells it from all others.
    pub id: u128,
    /// When.
    pub at: Millis,
    /// Its service's region; empty for the page's own.
    pub region: String,
    /// Its service's cluster.
    pub cluster: String,
    /// Its service.
    pub service: String,
    /// In ECS's words.
    pub message: String,
}

impl Event {
    fn place(&self) -> Place<'_> {
        Place { region: &self.region, cluster: &self.cluster }
    }
}

impl Events {
    pub(crate) fn render(&self, address: &Address) -> (String, Html) {
        let whose =
            if address.service.is_empty() { String::new() } else { format!(" {}", shell_word(&address.service)) };
        let all = if address.cluster.is_empty() && self.clusters != [DEFAULT_CLUSTER] { " --all-clusters" } else { "" };
        let (minutes, filter) = (address.minutes.unwrap_or(MINUTES), parts::filter_option(&address.text));
        let words = format!("service timeline{whose}{all} --since={minutes}m{filter}");
        let regions: BTreeSet<&str> = self.lanes.iter().map(|lane| lane.region.as_str()).chain([""]).collect();
        let typed = |region| Place { region, cluster: &address.cluster }.typed(&words);
        let commands: Vec<String> = regions.into_iter().take(COMMANDS_MAX).map(typed).collect();
        let title =
            if address.service.is_empty() { "Events".to_owned() } else { format!("Timeline of {}", address.service) };
        let now = timestamp(self.now);
        let main = html! {
            @if !address.service.is_empty() { (parts::service_tabs(address.one_cluster(), &address.service, Screen::Events)) }
            h1 { (title) }
            (self.filter(address))
            @if self.lanes.is_empty() { p .soft { "No events match these filters." } } @else {
                (self.line_of_time())
                section #events {
                    table {
                        (head(&["Time", "Service", "Event"]))
                        tbody { @for event in &self.events {
                            tr id=(format!("event-{:x}", event.id >> 64)) {
                                td .time { (when(Some(&timestamp(event.at)), Some(&now))) }
                                td .name { (event.place().service_link(&event.service)) }
                                td .wide { (fit::event(&event.message)) }
                            }
                        } }
                    }
                    (more(self.all_events, self.events.len(), "event"))
                }
            }
            (parts::commands(&commands))
        };
        (title, main)
    }

    fn filter(&self, address: &Address) -> Html {
        let fields = html! {
            (parts::text_field("Text", &address.text))
            label { "Last minutes" input type="number" name="minutes" min="1" value=(address.minutes.unwrap_or(MINUTES)); }
            @if self.clusters.len() > 1 || !address.cluster.is_empty() {
                (parts::choice("Cluster", "cluster", &address.cluster, &parts::plain(&self.clusters)))
            }
        };
        parts::filter(Screen::Events, &[("service", &address.service)], &fields)
    }

    /// From the first thing that happened to a little after now: in steps, so that it doesn't creep.
    fn span(&self) -> (Millis, Millis) {
        let times =
            self.lanes.iter().flat_map(|lane| lane.bars.iter().map(|bar| bar.from).chain(lane.marks.iter().copied()));
        let first = times.min().unwrap_or(self.now).max(self.since);
        let step = self.now.saturating_sub(first).max(SPAN_MIN_MS).next_power_of_two() / 8;
        (first / step * step, (self.now.max(first) / step + 1) * step)
    }

    fn line_of_time(&self) -> Html {
        let (from, to) = self.span();
        let now = timestamp(self.now);
        html! {
            figure #timeline {
                ul .legend {
                    li { i .square .good {} "deployed" } li { i .square .moving {} "deploying" }
                    li { i .square .failed {} "failed" } li { i .tick {} "event" }
                }
                ul .lanes {
                    @for lane in &self.lanes { (self.lane(lane, from, to)) }
                    li aria-hidden="true" { span {} div .axis {
                        @for at in [from, from.midpoint(to), to] { span { (when(Some(&timestamp(at)), Some(&now))) } }
                    } }
                }
                (more(self.all_lanes, self.lanes.len(), "service"))
            }
        }
    }

    fn lane(&self, lane: &Lane, from: Millis, to: Millis) -> Html {
        let place = |at: Millis, until: Millis| extent(at.saturating_sub(from), until.saturating_sub(from), to - from);
        let marks: BTreeSet<u64> = lane.marks.iter().map(|at| place(*at, *at).0 / 4 * 4).collect();
        let marks: String = marks.iter().map(|x| format!("M{x} 16v7")).collect();
        let told = |bar: &Bar| {
            let class = match bar.state {
                DeploymentRolloutState::Completed => "good",
                DeploymentRolloutState::Failed => "failed",
                _ if bar.to.is_some() => "idle",
                _ => "moving",
            };
            (
                class,
                steps::of_deployment(
                    &bar.definition,
                    bar.state,
                    bar.to.is_some(),
                    bar.to.unwrap_or(self.now).saturating_sub(bar.from),
                ),
            )
        };
        let label: Vec<String> = lane.bars.iter().map(|bar| told(bar).1).collect();
        let label = if label.is_empty() { "no deployment".to_owned() } else { label.join(", ") };
        let whose = Place { region: &lane.region, cluster: &lane.cluster };
        html! {
            li id={ "lane-" (whose.id()) "/" (lane.service) } {
                (whose.service_link(&lane.service))
                svg viewBox={ "0 0 " (WIDTH) " 24" } preserveAspectRatio="none" role="img" aria-label=(label) {
                    @for bar in &lane.bars {
                        @let (x, width) = place(bar.from, bar.to.unwrap_or(self.now));
                        @let (class, title) = told(bar);
                        rect class=(class) x=(x) y="2" width=(width) height="12" { title { (title) } }
                    }
                    @for x in lane.failures.iter().map(|at| place(*at, *at).0).collect::<BTreeSet<_>>() {
                        rect .failed x=(x) y="4" width="4" height="20" { title { "a task failed" } }
                    }
                    path d=(marks) {}
                }
            }
        }
    }
}
