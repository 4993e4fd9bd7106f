//! *Logs*: the lines of a service's tasks in one stream, those of stopped ones too.

use std::collections::BTreeMap;

use drydock_explain::short::{name_of, short_id, tasks, times};
use drydock_proto::ecs::Task;
use maud::{Html, html};

use crate::address::{Address, Screen};
use crate::limits::{LOG_LINES_MAX, LOG_LINES_SEARCHED_MAX};
use crate::logs::{Wish, moment};
use crate::page::Beside;
use crate::parts::{self, count, shell_word};

/// What it shows.
#[derive(Debug, Clone, Default)]
pub struct Stream {
    /// The newest tasks of the revision that have run: those to choose from.
    pub tasks: Vec<Task>,
    /// How many there are in all.
    pub all_tasks: usize,
    /// The task definitions of the service's tasks, as `family:revision`.
    pub revisions: Vec<String>,
    /// The numbers and the labels of the deployments that have tasks, the newest first.
    pub deployments: Vec<(String, String)>,
}

impl Stream {
    fn chosen<'a>(&'a self, address: &'a Address) -> impl Iterator<Item = (&'a Task, Wish)> {
        let chosen = self.tasks.iter().filter(|task| name_of(task.task_arn()).starts_with(&address.task));
        chosen.filter_map(|task| Some((task, Wish::of(task, "", &address.text)?)))
    }

    /// Each log, with the label of its lines.
    pub(crate) fn sources(&self, address: &Address) -> Vec<(Html, Wish)> {
        self.chosen(address).map(|(task, wish)| (parts::task_link(task.task_arn()), wish)).collect()
    }

    pub(crate) fn render(&self, address: &Address, beside: &Beside) -> (String, Html) {
        let (cluster, name) = (address.one_cluster(), &address.service);
        let whose = match (&address.task[..], &address.revision[..]) {
            ("", _) if address.deployment.is_some() && !self.tasks.is_empty() => {
                self.tasks.iter().map(|task| short_id(task.task_arn())).collect::<Vec<_>>().join(" ")
            }
            ("", "") => format!("--service={}", shell_word(name)),
            ("", revision) => format!("--service={} --revision={}", shell_word(name), shell_word(revision)),
            (task, _) => shell_word(task),
        };
        let title = format!("Logs of {}", parts::service_name(cluster, name));
        let main = html! {
            (parts::service_tabs(cluster, name, Screen::Logs))
            h1 { (title) }
            (self.filter(address))
            section #lines {
                @if self.tasks.is_empty() && address.deployment.is_some() {
                    p .empty { "No matching task of this deployment has started, or its stopped tasks have expired." }
                } @else {
                    (merged(&self.sources(address), beside))
                    p .soft {
                        "The page shows the latest " (LOG_LINES_MAX) " matching lines of " (tasks(count(self.chosen(address).count())))
                        @if address.task.is_empty() && self.all_tasks > self.tasks.len() { ", the newest of " (self.all_tasks) }
                        @if !address.text.is_empty() { ". It searches the last " (LOG_LINES_SEARCHED_MAX) " lines of each task" }
                        "."
                    }
                }
            }
            (parts::command(&format!("logs {whose}{} --follow", parts::filter_option(&address.text)), cluster))
        };
        (title, main)
    }

    fn filter(&self, address: &Address) -> Html {
        let option = |task: &Task| {
            let stopped = if task.last_status() == "STOPPED" { " (stopped)" } else { "" };
            (name_of(task.task_arn()).to_owned(), format!("{}{stopped}", short_id(task.task_arn())))
        };
        let deployment = address.deployment.map(|number| number.to_string()).unwrap_or_default();
        let fields = html! {
            (parts::text_field("Text", &address.text))
            (parts::choice("Task", "task", &address.task, &self.tasks.iter().map(option).collect::<Vec<_>>()))
            (parts::choice("Deployment", "deployment", &deployment, &self.deployments))
            (parts::choice("Revision", "revision", &address.revision, &parts::plain(&self.revisions)))
        };
        parts::filter(Screen::Logs, &[("cluster", &address.cluster), ("service", &address.service)], &fields)
    }
}

/// The latest lines of several logs in the order of their times, and the reasons why lines are missing.
pub(super) fn merged(sources: &[(Html, Wish)], beside: &Beside) -> Html {
    let mut lines = Vec::new();
    let mut troubles = BTreeMap::<&str, u32>::new();
    for (label, wish) in sources {
        let Some(log) = beside.logs.get(Some(wish)) else { continue };
        lines.extend(log.lines.iter().map(|line| (Some(label), line)));
        if let Some(why) = log.trouble.as_ref().or(log.gap.as_ref()) {
            *troubles.entry(why).or_default() += 1;
        }
    }
    lines.sort_by_key(|(_, line)| moment(line));
    lines.drain(..lines.len().saturating_sub(usize::try_from(LOG_LINES_MAX).unwrap_or(usize::MAX)));
    html! {
        @if lines.is_empty() { p .empty { "No log lines match these filters." } } @else { (parts::log_lines(&lines)) }
        @for (why, logs) in troubles { p .problem .warning { (times(logs, "log")) " can't be read now: " (why) } }
    }
}
