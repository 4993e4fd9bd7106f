//! What `drydock dev` is doing: the page of its builds, and the overview's cards about builds, outdated tasks and held deliveries.

use std::collections::BTreeMap;

use drydock_explain::short::tasks;
use drydock_explain::warnings;
use drydock_proto::control::{LocalActivities, LocalActivity, LocalBuild, LocalBuildStatus};
use drydock_state::query::component::Condition;
use drydock_state::query::timestamp;
use maud::{Html, html};

use crate::address::Screen;
use crate::limits::{BUILD_SILENCE_MS, BUILD_TAIL_LINES};
use crate::parts::{Place, count, printable, time_of_day};
use crate::trouble::Status;

fn status(activity: &LocalActivity, build: &LocalBuild) -> Status {
    match build.status() {
        LocalBuildStatus::Succeeded => Status::new(Condition::Healthy, "built"),
        LocalBuildStatus::Failed => Status::new(Condition::Failing, "failed"),
        _ if is_running(activity, build) => Status::new(Condition::Changing, "building"),
        _ => Status::new(Condition::Idle, "interrupted"),
    }
}

fn is_running(activity: &LocalActivity, build: &LocalBuild) -> bool {
    build.status() == LocalBuildStatus::Running && activity.age_ms < BUILD_SILENCE_MS
}

fn all(local: &LocalActivities) -> impl Iterator<Item = (&LocalActivity, &LocalBuild)> {
    local.activities.iter().flat_map(|activity| activity.builds.iter().map(move |build| (activity, build)))
}

pub(crate) fn has_builds(local: &LocalActivities) -> bool {
    all(local).next().is_some()
}

fn output(lines: &[String]) -> Html {
    html! {
        @if !lines.is_empty() {
            div .log tabindex="0" role="group" aria-label="Output" { ol { @for line in lines { li { samp { (printable(line)) } } } } }
        }
    }
}

pub(crate) fn render(local: &LocalActivities) -> (String, Html) {
    let main = html! {
        h1 { "Builds" }
        @if !has_builds(local) { p .empty { "There is no build. " code { "drydock dev" } " reports its builds here." } }
        @for (activity, build) in all(local) {
            section id={ "build-" (activity.project) "/" (build.image) } {
                h2 {
                    (build.image) " " (status(activity, build))
                    span .soft {
                        "of " (activity.project) ", started at " (time_of_day(&timestamp(build.started_at_ms)))
                        @if build.duration_ms > 0 { ", took " (build.duration_ms / 1_000) "." (build.duration_ms % 1_000 / 100) " s" }
                    }
                }
                (output(&build.lines))
            }
        }
    };
    ("Builds".to_owned(), main)
}

/// The cards about failed builds and outdated tasks. `running` has the service of each task that runs, by the task's ARN.
pub(crate) fn problems(local: &LocalActivities, running: &BTreeMap<String, String>, own_region: &str) -> Vec<Html> {
    let mut cards = Vec::new();
    for (activity, build) in all(local).filter(|(_, build)| build.status() == LocalBuildStatus::Failed) {
        cards.push(html! {
            div .card .problem .bad id={ "build-" (activity.project) "/" (build.image) } {
                h2 { "The build of " (build.image) " " (status(activity, build)) }
                p { "Your last save isn't running. " a href=(Screen::Builds.path()) { "Show the whole output" } "." }
                (output(&build.lines[build.lines.len().saturating_sub(BUILD_TAIL_LINES)..]))
            }
        });
    }
    let mut outdated = BTreeMap::<&str, Vec<&str>>::new();
    for arn in local.activities.iter().flat_map(|activity| &activity.outdated_task_arns) {
        if let Some(service_arn) = running.get(arn) {
            outdated.entry(service_arn).or_default().push(arn);
        }
    }
    for (service_arn, task_arns) in outdated {
        let place = Place::of(service_arn, own_region);
        let name = drydock_explain::short::name_of(service_arn);
        cards.push(html! {
            div .card .problem .bad id={ "outdated-" (place.id()) "/" (name) } {
                h2 { (place.service_link(name)) " " (Status::new(Condition::Failing, "outdated")) }
                p {
                    "An earlier version runs in " (tasks(count(task_arns.len()))) ":"
                    @for arn in task_arns { " " (place.task_link(arn)) }
                    ". " code { "drydock dev" } " tries again when you save."
                }
            }
        });
    }
    cards
}

/// The cards that need no correction: running builds and held deliveries.
pub(crate) fn notices(local: &LocalActivities, held_mail: usize) -> Html {
    html! {
        @for (activity, build) in all(local).filter(|(activity, build)| is_running(activity, build)) {
            p .problem .moving id={ "building-" (activity.project) "/" (build.image) } {
                a href=(Screen::Builds.path()) { (build.image) } " is being built."
            }
        }
        @if !local.held.is_empty() || held_mail > 0 {
            section #held {
                h2 { "Held deliveries" }
                @for held in &local.held { p .problem .warning { (warnings::held(held)) } }
                @if held_mail > 0 {
                    p .problem .warning {
                        "SES sends nothing from here, and holds "
                        a href=(Screen::Mail.path()) { (held_mail) @if held_mail == 1 { " message" } @else { " messages" } } "."
                    }
                }
            }
        }
    }
}
