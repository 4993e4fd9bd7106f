//! Says which resources are only recorded as they are created, which services depend on them, and which security groups lack a
//! rule. AWS's answers have no place for that, so whoever applies a stack reads it here.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use drydock_proto::control::{SurveyRequest, SurveyResponse};
use drydock_words::warnings;

use super::console::Console;
use crate::client::{Client, Kind};

/// The time between two questions, and the longest wait for an answer.
const ASK_EVERY: Duration = Duration::from_secs(2);

/// What is remembered between two looks.
#[derive(Debug, Default)]
pub struct Warnings {
    /// The warnings of the last look. One that goes away and comes back is printed again.
    standing: BTreeSet<String>,
    asked: Option<Instant>,
}

impl Warnings {
    /// One look. If it fails, a later one tries again.
    pub async fn look(&mut self, client: &Client, console: &Console) {
        if self.asked.is_some_and(|asked| asked.elapsed() < ASK_EVERY) {
            return;
        }
        let answer = client.patient(ASK_EVERY).ask(Kind::Read, SurveyRequest { all_recorded: false }).await;
        self.asked = Some(Instant::now());
        if let Ok(survey) = answer {
            self.news(&survey).iter().for_each(|line| console.line(line));
        }
    }

    fn news(&mut self, survey: &SurveyResponse) -> Vec<String> {
        let mut lines: Vec<String> = survey.recorded_resources.iter().map(warnings::recorded).collect();
        for service in &survey.services {
            let Some(place) = &service.location else { continue };
            let whose = format!("service {}/{} in {}", place.cluster, place.service, place.region);
            let all = warnings::of(&place.service, &service.missing_rules, &service.recorded_dependencies);
            lines.extend(all.iter().map(|warning| format!("{whose} {warning}")));
        }
        let before = std::mem::replace(&mut self.standing, lines.iter().cloned().collect());
        lines.iter().filter(|line| !before.contains(*line)).map(|line| format!("warning: {line}")).collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::Warnings;

    #[test]
    fn each_warning_is_printed_once_when_it_arises() {
        let queue = json!({ "region": "eu-west-1", "kind": "SQS queue", "name": "jobs", "consequence": "it is idle" });
        let worker = json!({ "location": { "region": "eu-west-1", "cluster": "shop", "service": "worker" },
            "recordedDependencies": [{ "resource": queue, "source": "the variable QUEUE" }] });
        let mut warnings = Warnings::default();
        let mut look = |survey| warnings.news(&serde_json::from_value(survey).unwrap());
        assert_eq!(
            look(json!({ "recordedResources": [queue] })),
            ["warning: SQS queue jobs in eu-west-1 is only recorded: it is idle"]
        );
        let both = json!({ "recordedResources": [queue], "services": [worker] });
        assert_eq!(
            look(both.clone()),
            [
                "warning: service shop/worker in eu-west-1 depends on SQS queue jobs (see the variable QUEUE), which is only \
              recorded: it is idle"
            ]
        );
        assert_eq!(look(both), [""; 0]);
    }
}
