//! Turns what a trial has shown into hazards and times of the scenario. Pure.

use std::collections::BTreeMap;

use drydock_explain::findings::{is_failure, printable};
use drydock_model::local::TRIAL_FAMILY_SUFFIX;
use drydock_proto::control::{Finding, LocalOverride};
use drydock_rehearsal::pace::hazards::{Assessment, Candidate};
use drydock_rehearsal::scenario::{Hazard, HazardKind, Image};
use drydock_rehearsal::units::Span;

use super::{Outcome, Trial};
use crate::evidence::clause;

/// Only a hint for a standalone task, which nobody is known to call.
pub(super) const LOOPBACK: &str = "listens-on-loopback";
/// These only repeat how the task has ended, or what the rehearsal concludes from its memory.
const REPEATED_FINDINGS: [&str; 3] = ["container-exited", "container-unhealthy", "sigterm-ignored"];

fn text(sentence: &str) -> String {
    clause(sentence).replace(TRIAL_FAMILY_SUFFIX, "")
}

impl Trial {
    /// Whether a task has run with the revision's settings.
    pub(crate) const fn has_run(&self) -> bool {
        !matches!(self.outcome, Outcome::Untried(_))
    }

    /// The time after which the load balancers' container answers, which no event of a standalone task shows.
    pub(crate) fn timing(&self) -> Option<Image> {
        let Outcome::Ready(Some(after)) = self.outcome else { return None };
        let container =
            self.definition.container_definitions.iter().find(|container| container.name == self.target_container)?;
        let after = Span(after.as_millis().try_into().ok()?);
        Some(Image {
            image: container.image().to_owned(),
            family: self.definition.family.clone(),
            container: container.name.clone(),
            ready_after: Some(after.into()),
            ready_within: Some(after),
            ..Image::default()
        })
    }

    fn matters(&self, finding: &Finding) -> bool {
        let is_called = self.is_discovered || self.target_container.is_some();
        (is_failure(finding) || (finding.name == LOOPBACK && is_called))
            && !REPEATED_FINDINGS.contains(&finding.name.as_str())
    }

    /// `overrides` are those that the service's own tasks get.
    pub(crate) fn conclude(
        &self,
        candidate: &Candidate<'_>,
        overrides: &BTreeMap<String, LocalOverride>,
        assessment: &mut Assessment,
    ) {
        let service = &self.service;
        let mut findings = self.findings.iter().filter(|finding| self.matters(finding));
        let failure = match &self.outcome {
            Outcome::Untried(reason) => {
                assessment.unchecked.push(format!("a real task of {service} ({})", text(reason)));
                return;
            }
            Outcome::Ready(_) => None,
            Outcome::NotStarted(cause) => Some((HazardKind::CannotStart, cause)),
            Outcome::Exited(cause) => Some((HazardKind::Crashes, cause)),
            Outcome::Unhealthy(cause) => Some((HazardKind::Unhealthy, cause)),
            Outcome::FailsTarget(cause) => Some((HazardKind::Unreachable, cause)),
        };
        // The configuration's own finding is the more precise one.
        let is_explained = |kind| {
            assessment.hazards.iter().any(|known| {
                known.fails && known.deploy == self.deploy && known.service == *service && known.kind <= kind
            })
        };
        if let Some((kind, cause)) = failure.filter(|(kind, _)| !is_explained(*kind)) {
            let reason = findings.next();
            let because = reason.map(|finding| format!(", because {}", text(&finding.cause))).unwrap_or_default();
            let cause = format!("in the trial, {}{because}", printable(cause).replace(TRIAL_FAMILY_SUFFIX, ""));
            let fix = reason.map(|finding| text(&finding.fix)).filter(|fix| !fix.is_empty());
            assessment.hazards.push(if self.lacks_aliases && kind != HazardKind::CannotStart {
                let cause = format!("{cause}, perhaps only for lack of the names of Service Connect");
                candidate.warning(HazardKind::Suspicious, cause, fix)
            } else {
                Hazard { fails: true, ..candidate.warning(kind, cause, fix) }
            });
        }
        for finding in findings.filter(|finding| !self.lacks_aliases || finding.name != "failed-lookup") {
            let fix = Some(text(&finding.fix)).filter(|fix| !fix.is_empty());
            assessment.hazards.push(candidate.warning(
                HazardKind::Suspicious,
                format!("in the trial, {}", text(&finding.cause)),
                fix,
            ));
        }
        for lack in &self.missing_permissions {
            let cause =
                printable(&format!("the trial called {} on {}, but {}", lack.action, lack.resource, lack.reason));
            assessment.hazards.push(candidate.warning(
                HazardKind::FailsOnAws,
                cause,
                Some("allow that in the task role".to_owned()),
            ));
        }
        if self.lacks_aliases {
            assessment
                .unchecked
                .push(format!("the calls of {service} through Service Connect (a standalone task lacks its names)"));
        }
        let variables: Vec<&str> =
            overrides.values().flat_map(|change| change.environment.keys()).map(String::as_str).collect();
        if !variables.is_empty() {
            assessment.unchecked.push(format!(
                "the stack's own values of {} in {service} (the trial had your local ones)",
                variables.join(", ")
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use drydock_proto::control::{MissingPermission, Verdict};
    use drydock_proto::ecs::ContainerDefinition;

    use super::*;

    fn concluded(trial: &Trial, known: Vec<Hazard>) -> (Vec<String>, usize) {
        let candidate = Candidate { service: "", deploy: 0, definition: &trial.definition };
        let mut assessment = Assessment { hazards: known, unchecked: Vec::new() };
        trial.conclude(&candidate, &BTreeMap::new(), &mut assessment);
        let line = |hazard: &Hazard| format!("{:?} {} {}", hazard.kind, hazard.fails, hazard.cause);
        (assessment.hazards.iter().map(line).collect(), assessment.unchecked.len())
    }

    #[test]
    fn a_failed_trial_fails_the_rehearsal_unless_it_lacked_the_services_names() {
        let loopback = Finding {
            name: LOOPBACK.into(),
            cause: "It listens elsewhere.".into(),
            verdict: Verdict::Hint.into(),
            ..Finding::default()
        };
        let mut trial = Trial {
            outcome: Outcome::FailsTarget("the port is closed".into()),
            findings: vec![loopback],
            ..Trial::default()
        };
        assert_eq!(
            concluded(&trial, Vec::new()),
            (vec!["Unreachable true in the trial, the port is closed".to_owned()], 0)
        );
        trial.target_container = Some("app".into());
        assert_eq!(
            concluded(&trial, Vec::new()).0,
            ["Unreachable true in the trial, the port is closed, because it listens elsewhere"]
        );
        trial.outcome = Outcome::Ready(None);
        assert_eq!(concluded(&trial, Vec::new()).0, ["Suspicious false in the trial, it listens elsewhere"]);
        let trial = Trial { outcome: Outcome::Exited("it exits".into()), lacks_aliases: true, ..Trial::default() };
        let (hazards, unchecked) = concluded(&trial, Vec::new());
        assert!(
            hazards[0].starts_with("Suspicious false in the trial, it exits, perhaps") && unchecked == 1,
            "{hazards:?}"
        );
        assert_eq!(concluded(&Trial::default(), Vec::new()), (Vec::new(), 1));
    }

    #[test]
    fn a_known_cause_is_not_repeated_and_a_denied_call_is_a_warning() {
        let lack = MissingPermission {
            action: "s3:GetObject".into(),
            resource: "*".into(),
            reason: "no policy allows it".into(),
            ..Default::default()
        };
        let trial = Trial {
            outcome: Outcome::NotStarted("no secret".into()),
            missing_permissions: vec![lack],
            ..Trial::default()
        };
        let candidate = Candidate { service: "", deploy: 0, definition: &trial.definition };
        let known = Hazard { fails: true, ..candidate.warning(HazardKind::CannotStart, "known".into(), None) };
        let expected =
            ["CannotStart true known", "FailsOnAws false the trial called s3:GetObject on *, but no policy allows it"];
        assert_eq!(concluded(&trial, vec![known]).0, expected);
    }

    #[test]
    fn the_time_until_the_first_passing_check_belongs_to_the_balanced_container() {
        let mut trial = Trial {
            outcome: Outcome::Ready(Some(Duration::from_secs(40))),
            target_container: Some("app".into()),
            ..Trial::default()
        };
        for name in ["logs", "app"] {
            trial.definition.container_definitions.push(ContainerDefinition {
                name: Some(name.into()),
                image: Some(name.into()),
                ..Default::default()
            });
        }
        let timing = trial.timing().unwrap();
        assert_eq!((timing.image.as_str(), timing.ready_within), ("app", Some(Span(40_000))));
    }
}
