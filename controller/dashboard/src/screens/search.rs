//! The search across the logs of services and functions.

use std::collections::BTreeSet;

use drydock_explain::short::{tasks, times};
use drydock_proto::ecs::Task;
use drydock_state::query::component::Category;
use maud::{Html, html};

use super::logs::merged;
use crate::address::{Address, Screen};
use crate::limits::{LOG_LINES_MAX, LOG_LINES_SEARCHED_MAX, SEARCH_GROUP_HOURS};
use crate::logs::Wish;
use crate::page::Beside;
use crate::parts::{self, Place, count};

/// The logs that the page reads.
#[derive(Debug, Clone, Default)]
pub struct Search {
    /// The page's own region.
    pub region: String,
    /// The names of all clusters.
    pub clusters: Vec<String>,
    /// The newest tasks of the matching services.
    pub tasks: Vec<Task>,
    /// The log groups of the matching functions.
    pub groups: Vec<LogGroup>,
    /// More logs match the filters than a page may read.
    pub is_partial: bool,
}

/// A log group of functions.
#[derive(Debug, Clone, Default)]
pub struct LogGroup {
    /// Its region.
    pub region: String,
    /// Its name.
    pub name: String,
    /// The names of the functions that write to it.
    pub functions: Vec<String>,
}

impl LogGroup {
    fn label(&self) -> Html {
        // The lines of a shared group don't say which function wrote them.
        let [function] = self.functions.as_slice() else { return html! { b { (self.name) } } };
        let functions = Address::of(Screen::Resources(Category::Function));
        let page = Address { region: self.region.clone(), text: function.clone(), ..functions };
        html! { b { a href=(page.href()) { (function) } } }
    }
}

impl Search {
    /// Each log, with the label of its lines.
    pub(crate) fn sources(&self, address: &Address) -> Vec<(Html, Wish)> {
        let mut sources = Vec::new();
        for task in &self.tasks {
            let place = Place::of(task.task_arn(), &self.region);
            let service = task.group().trim_start_matches("service:");
            let label = html! { b { (place.service_link(service)) } " " (place.task_link(task.task_arn())) };
            sources.extend(Wish::of(task, "", &address.text).map(|wish| (label, wish)));
        }
        for group in &self.groups {
            sources.push((group.label(), Wish::of_group(&group.region, &group.name, &address.text)));
        }
        sources
    }

    pub(crate) fn render(&self, address: &Address, beside: &Beside) -> (String, Html) {
        let title = match address.function.as_str() {
            "" => "Logs".to_owned(),
            function => format!("Logs of function {function}"),
        };
        let fields = html! {
            (parts::text_field("Text", &address.text))
            @if address.function.is_empty() {
                label { "Service or function" input name="name" value=(address.name); }
                @if self.clusters.len() > 1 || !address.cluster.is_empty() {
                    (parts::choice("Cluster", "cluster", &address.cluster, &parts::plain(&self.clusters)))
                }
            }
        };
        let main = html! {
            h1 { (title) }
            (parts::filter(Screen::Search, &[("function", &address.function)], &fields))
            @if self.is_partial {
                p #partial .problem .warning { "There are too many logs to read them all. Enter a name to narrow the search." }
            }
            section #lines {
                (merged(&self.sources(address), beside))
                (self.coverage(address))
            }
            // The command takes only whole names.
            @if address.name.is_empty() { (command(address)) }
        };
        (title, main)
    }

    fn coverage(&self, address: &Address) -> Html {
        let services: BTreeSet<_> = self.tasks.iter().map(|task| (task.cluster_arn(), task.group())).collect();
        let functions: usize = self.groups.iter().map(|group| group.functions.len()).sum();
        html! {
            p .soft {
                "The page shows the latest " (LOG_LINES_MAX) " matching lines."
                @if !self.tasks.is_empty() {
                    " It reads " (tasks(count(self.tasks.len()))) " of " (times(count(services.len()), "service"))
                    @if !address.text.is_empty() { ", and searches the last " (LOG_LINES_SEARCHED_MAX) " lines of each task" }
                    "."
                }
                @if functions > 0 { " It covers the last " (SEARCH_GROUP_HOURS) " hours of " (times(count(functions), "function")) "." }
            }
        }
    }
}

fn command(address: &Address) -> Html {
    let subject = match address.function.as_str() {
        "" => String::new(),
        function => format!(" function:{}", parts::shell_word(function)),
    };
    parts::command(&format!("logs{subject}{} --follow", parts::filter_option(&address.text)), &address.cluster)
}
