//! The list of a service's deployments, each with its change, its logs and a rollback.

use drydock_explain::difference::Difference;
use drydock_explain::short::{duration, sentence, times};
use maud::{Html, html};
use prost_types::Timestamp;

use crate::address::{Address, Screen};
use crate::limits::{DEPLOYMENTS_UNFOLDED_MAX, DIFFERENCES_MAX, DIFFERENCES_UNFOLDED_MAX};
use crate::parts::{ago, count, excerpt, more, split_after, time_of_day};
use crate::rollback::Obstacle;
use crate::trouble::Status;

/// The latest deployments of a service.
#[derive(Debug, Clone, Default)]
pub struct History {
    /// The newest comes first.
    pub deployments: Vec<Deployment>,
    /// Their number before some were left out.
    pub all_deployments: usize,
}

/// A deployment or a task set.
#[derive(Debug, Clone, Default)]
pub struct Deployment {
    /// Its key in links and forms. The numbers have gaps, so pages don't show them.
    pub number: u64,
    /// `family:revision`.
    pub definition: String,
    /// Its badge.
    pub status: Status,
    /// Why it was stopped or rolled back.
    pub reason: Option<String>,
    /// When it started.
    pub created_at: Timestamp,
    /// How long it took, once it has ended.
    pub duration_ms: Option<u64>,
    /// The service runs it, or is moving to it.
    pub is_current: bool,
    /// The service had no deployment before it.
    pub is_first: bool,
    /// Its change. Absent if one of the two configurations is no longer stored.
    pub differences: Option<Vec<Difference>>,
    /// Why the service can't roll back to it.
    pub obstacle: Option<Obstacle>,
}

impl History {
    /// `progress` shows the service's tasks and waits, which belong to the current deployment.
    pub(crate) fn render(&self, address: &Address, now: Option<&Timestamp>, progress: &Html) -> Html {
        let (latest, earlier) = split_after(&self.deployments, DEPLOYMENTS_UNFOLDED_MAX);
        html! {
            section #deployments {
                h2 { "Deployments" }
                @if !latest.iter().any(|deployment| deployment.is_current) { div .card { (progress) } }
                @for deployment in latest { (deployment.render(address, now, deployment.is_current.then_some(progress))) }
                @if !earlier.is_empty() {
                    details #earlier-deployments .more {
                        summary { (times(count(earlier.len()), "earlier deployment")) }
                        @for deployment in earlier { (deployment.render(address, now, None)) }
                        (more(self.all_deployments, self.deployments.len(), "deployment"))
                    }
                }
            }
        }
    }
}

/// The form names its target, so sending it twice doesn't go back twice.
pub(crate) fn rollback_fields(number: u64, definition: &str) -> Html {
    html! {
        input type="hidden" name="deployment" value=(number);
        p { "Rolls back to " (definition) ", with the settings that it was deployed with." }
    }
}

impl Deployment {
    fn render(&self, address: &Address, now: Option<&Timestamp>, progress: Option<&Html>) -> Html {
        let service_logs = Address::of_service(Screen::Logs, address.one_cluster(), &address.service);
        let logs = Address { deployment: Some(self.number), ..service_logs };
        html! {
            div .card .deployment id={ "deployment-" (self.number) } {
                div .heading {
                    h3 {
                        (self.definition) " " (self.status) " "
                        span .soft title=(time_of_day(&self.created_at)) {
                            (ago(Some(&self.created_at), now))
                            @if let Some(milliseconds) = self.duration_ms { ", took " (duration(milliseconds)) }
                        }
                    }
                    div .actions {
                        @if self.obstacle.is_none() {
                            details .action name="action" {
                                summary { "Roll back to this" }
                                form method="post" action=(address.href()) {
                                    (rollback_fields(self.number, &self.definition))
                                    button name="do" value="roll-back" { "Roll back" }
                                }
                            }
                        }
                        a href=(logs.href()) aria-label={ "Logs of this deployment of " (self.definition) } { "Logs" }
                    }
                }
                (self.change())
                @if let Some(progress) = progress { (progress) }
                @else if let Some(reason) = &self.reason { p { (sentence(&excerpt(reason))) } }
                @if let Some(obstacle @ (Obstacle::Deregistered | Obstacle::HealthCheckPath)) = self.obstacle { p .soft { (obstacle.sentence()) } }
            }
        }
    }

    fn change(&self) -> Html {
        let differences = match self.differences.as_deref() {
            None if self.is_first => return html! { p .soft { "This is the service's first deployment." } },
            None => return html! { p .soft { "There is no stored configuration to compare." } },
            Some([]) => return html! { p .soft { "The service was redeployed with the same configuration." } },
            Some(differences) => differences,
        };
        let (shown, _) = split_after(differences, DIFFERENCES_MAX);
        let (unfolded, folded) = split_after(shown, DIFFERENCES_UNFOLDED_MAX);
        html! {
            (list(unfolded))
            @if !folded.is_empty() {
                details .more {
                    summary { (times(count(differences.len() - unfolded.len()), "more change")) }
                    (list(folded))
                    (more(differences.len(), shown.len(), "change"))
                }
            }
        }
    }
}

fn list(differences: &[Difference]) -> Html {
    html! {
        ul .differences { @for difference in differences {
            li {
                code { (excerpt(&difference.path)) } " "
                @if let Some(before) = &difference.before { del { (excerpt(before)) } } @else { span .soft { "new" } }
                " → "
                @if let Some(after) = &difference.after { ins { (excerpt(after)) } } @else { span .soft { "removed" } }
            }
        } }
    }
}
