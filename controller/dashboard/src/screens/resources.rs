//! The pages of the resources beside services, such as load balancers and queues.

use std::collections::BTreeSet;

use drydock_model::managed::CLUSTER;
use drydock_model::published;
use drydock_state::query::component::{Category, Component, Flow};
use maud::{Html, html};

use super::charts::Charts;
use super::map::Tile;
use super::service::Route;
use crate::address::{Address, Screen};
use crate::page::Beside;
use crate::parts::{self, Place, excerpt, more};
use crate::trouble::Status;

/// One resource.
#[derive(Debug, Clone, Default)]
pub struct Resource {
    /// Its description.
    pub component: Component,
    /// The services and resources that it is linked to.
    pub links: Links,
    /// Its metrics.
    pub charts: Charts,
    /// The latest executions of a state machine.
    pub flows: Vec<Flow>,
    /// The rules of a load balancer.
    pub routes: Vec<Route>,
    /// The number of its rules before some were left out.
    pub all_routes: usize,
}

/// The links of a service or a resource.
#[derive(Debug, Clone, Default)]
pub struct Links {
    /// The services and resources that use or trigger it.
    pub callers: Neighbours,
    /// The services and resources that it connects to.
    pub callees: Neighbours,
}

/// The other ends of the links in one direction.
#[derive(Debug, Clone, Default)]
pub struct Neighbours {
    /// The first neighbours.
    pub shown: Vec<Tile>,
    /// Their number before some were left out.
    pub all: usize,
}

impl Links {
    pub(crate) fn facts(&self, callers_label: &str) -> Html {
        html! { (self.callers.fact(callers_label)) (self.callees.fact("Connects to")) }
    }
}

impl Neighbours {
    fn fact(&self, label: &str) -> Html {
        let list = html! {
            @for (position, tile) in self.shown.iter().enumerate() {
                @if position > 0 { ", " }
                span .soft { (tile.kind) } " " a href=(tile.page.href()) { (tile.name) }
            }
            (more(self.all, self.shown.len(), "connection"))
        };
        html! { @if !self.shown.is_empty() { (parts::fact(label, list)) } }
    }
}

/// The resources of one category.
#[derive(Debug, Clone, Default)]
pub struct Resources {
    /// The category.
    pub category: Category,
    /// The first resources that match the filters, unhealthy ones first.
    pub shown: Vec<Resource>,
    /// The number of resources that match.
    pub matching: usize,
}

impl Resources {
    pub(crate) fn render(&self, address: &Address, beside: &Beside) -> (String, Html) {
        let (title, plural, words) = match self.category {
            Category::LoadBalancer => ("Load balancers", "load balancers", Some("load-balancer list")),
            Category::Database => ("Databases and caches", "databases or caches", Some("database list")),
            Category::Queue => ("Queues and topics", "queues or topics", None),
            Category::Function => ("Functions and APIs", "functions or APIs", None),
            Category::Workflow => ("Workflows", "state machines", None),
            Category::Schedule => ("Schedules and rules", "schedules or rules", Some("automation list")),
            Category::Stack => ("Stacks", "stacks", Some("stack list")),
            Category::Gateway => {
                ("Gateways and Express services", "gateways or Express services", Some("gateway list"))
            }
            Category::Infrastructure => (
                "Managed Instances, daemons and volumes",
                "managed fleets, daemons or volumes",
                Some("capacity-provider list"),
            ),
        };
        // The other lists cover all regions.
        let is_regional = address.region.is_empty()
            && matches!(self.category, Category::LoadBalancer | Category::Gateway | Category::Infrastructure);
        let regions: BTreeSet<&str> =
            self.shown.iter().map(|one| if is_regional { &*one.component.region } else { "" }).collect();
        let commands: Vec<_> =
            regions.into_iter().filter_map(|region| Some(Place { region, cluster: "" }.typed(words?))).collect();
        let minutes = address.minutes.map(|minutes| minutes.to_string()).unwrap_or_default();
        let charted = self.shown.iter().find(|resource| !resource.charts.charts.is_empty());
        let main = html! {
            header { h1 { (title) } (parts::filter(address.screen, &[("minutes", &minutes)], &parts::text_field("Name", &address.text))) }
            @if let Some(resource) = charted { (resource.charts.ranges(address)) }
            @if self.shown.is_empty() { p .empty { "There are no " (plural) @if !address.text.is_empty() { " with this name" } "." } }
            @for resource in &self.shown { (resource.render(beside)) }
            (more(self.matching, self.shown.len(), "resource"))
            (parts::commands(&commands))
        };
        (title.to_owned(), main)
    }
}

impl Resource {
    fn render(&self, beside: &Beside) -> Html {
        let (one, status) = (&self.component, Status::of_component(&self.component));
        let task = Address {
            region: one.region.clone(),
            cluster: CLUSTER.to_owned(),
            task: one.task.clone(),
            ..Address::of(Screen::Task)
        };
        let is_function = one.arn.contains(":function:");
        let logs = Address { region: one.region.clone(), function: one.name.clone(), ..Address::of(Screen::Search) };
        html! {
            section .card data-at=(one.name) {
                h2 { (one.name) " " (status) " " span .soft { (one.kind) " in " (one.region) } }
                @if !one.problem.is_empty() { p class={ "problem " (status.class()) } { (excerpt(&one.problem)) } }
                dl .facts {
                    @for (label, value) in one.facts.iter().filter(|(_, value)| !value.is_empty()) {
                        (parts::fact(label, excerpt(&published::translate_text(value, &beside.places))))
                    }
                    @if !one.task.is_empty() { (parts::fact("Server", html! { a href=(task.href()) { "Task and log" } })) }
                    @if is_function { (parts::fact("Logs", html! { a href=(logs.href()) { "Open the log" } })) }
                    (self.links.facts(if is_function { "Triggered by" } else { "Used by" }))
                }
                (self.charts)
                @for flow in &self.flows { (super::flow::render(flow)) }
                @for route in &self.routes { (route.render(&beside.places)) }
                (more(self.all_routes, self.routes.len(), "rule"))
            }
        }
    }
}
