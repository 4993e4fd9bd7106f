//! The table of databases and caches on the first page.

use drydock_model::managed::CLUSTER;
use maud::{Markup, html};
use serde_json::Value;

use crate::address::{Address, Screen};
use crate::limits::DATABASES_MAX;
use crate::parts::{excerpt, head, more};

/// A database or a cache.
#[derive(Debug, Clone, Default)]
pub struct Database {
    name: String,
    pub(crate) region: String,
    engine: String,
    status: String,
    endpoint: String,
    /// The id of the server's task; empty if no task runs.
    task: String,
    problem: String,
    /// The server should accept connections, but doesn't.
    pub(crate) is_unhealthy: bool,
}

impl Database {
    /// Reads the response of ListDatabases. Unhealthy databases come first.
    #[must_use]
    pub fn all_in(response: &Value) -> Vec<Self> {
        let read = |item: &Value| {
            let fields = ["name", "region", "engine", "status", "endpoint", "task", "problem"];
            let [name, region, engine, status, endpoint, task, problem] =
                fields.map(|field| item[field].as_str().unwrap_or_default().to_owned());
            Self { name, region, engine, status, endpoint, task, problem, is_unhealthy: item["unhealthy"] == true }
        };
        let mut all: Vec<_> = response["databases"].as_array().into_iter().flatten().map(read).collect();
        all.sort_by_key(|database| !database.is_unhealthy);
        all
    }

    /// The status as a sentence without a full stop.
    pub(crate) fn headline(&self) -> String {
        format!("{}/{} has the status {}", self.engine, self.name, self.status)
    }

    fn row(&self, own_region: &str) -> Markup {
        let class = match &*self.status {
            _ if self.is_unhealthy => "bad",
            "available" => "good",
            "recorded" | "stopped" => "soft",
            _ => "moving",
        };
        let region = if self.region == own_region { String::new() } else { self.region.clone() };
        let task =
            Address { region, cluster: CLUSTER.to_owned(), task: self.task.clone(), ..Address::of(Screen::Task) };
        html! {
            tr {
                td .name {
                    @if self.task.is_empty() { (self.name) } @else { a href=(task.href()) { (self.name) } }
                    @if !task.region.is_empty() { " in " (self.region) }
                }
                td class={ "state " (class) } { (self.status) }
                td { (self.engine) }
                td .wide { code { (self.endpoint) } @if !self.problem.is_empty() { p { (excerpt(&self.problem)) } } }
            }
        }
    }
}

pub(crate) fn table(all: &[Database], own_region: &str) -> Markup {
    html! {
        section #databases {
            h2 { "Databases and caches" }
            table {
                (head(&["Name", "Status", "Engine", "Endpoint"]))
                tbody { @for database in all.iter().take(DATABASES_MAX) { (database.row(own_region)) } }
            }
            (more(all.len(), DATABASES_MAX, "databases and caches"))
        }
    }
}
