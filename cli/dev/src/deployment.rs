//! Deploys a project's stack, waits for its services, and says where they are and what was found.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime};

use drydock_client::client::Kind;
use drydock_client::failure::Failure;
use drydock_client::output::{print, secrets};
use drydock_commands::run;
use drydock_commands::service::traffic;
use drydock_commands::shared::distributions;
use drydock_explain::findings::{Detail, counts, is_failure, lines, printable};
use drydock_local::projects::built_images;
use drydock_project::plan::Stack;
use drydock_proto::control::{CheckRequest, Finding, StatusRequest, Verdict};
use drydock_stacks::{Site, inventions};

use super::ports::{self, OpenPort};
use super::record::Record;
use super::services::{LOOK_PAUSE, Service};
use super::session::Session;
use super::{machine_wide, outside, start_failures};

/// With `--once`, services that aren't steady after this time are a failure.
const STEADY_MAX: Duration = Duration::from_secs(300);
/// Otherwise, the summary is printed after this time even if some services don't run.
const SERVING_MAX: Duration = Duration::from_secs(60);
/// The time between two lines of progress.
const PROGRESS_PAUSE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    Serving,
    Steady,
}

fn site(session: &Session) -> Site {
    let Record { name, state_folder, cache_folder, .. } = &session.record;
    Site::new(session.context.clone(), name, &session.plan(), state_folder, cache_folder)
}

pub(super) async fn preview(session: &Session) -> Result<(), Failure> {
    let _lock = session.record.lock_state()?;
    let outcome = Box::pin(drydock_stacks::plan(&session.plan().parts, &site(session))).await;
    if !session.record.was_stored {
        session.record.remove_state()?;
    }
    outcome
}

pub(super) async fn destroy(session: &Session) -> Result<(), Failure> {
    let plan = session.plan();
    if session.record.was_stored {
        let _lock = session.record.lock_state()?;
        session.services.stop_standalone_tasks(&session.record.get().await).await?;
        Box::pin(drydock_stacks::destroy(&plan.parts, &site(session))).await?;
        session.record.delete().await?;
    }
    if let Some(docker) = &session.docker {
        built_images::remove_others(docker, &session.record.image_scope, &[]).await?;
    }
    session.say(&format!("{} is no longer in the cluster", plan.name));
    Ok(())
}

pub(super) struct Deployer<'a> {
    session: &'a Session,
    outputs: BTreeMap<String, String>,
    open_ports: Vec<OpenPort>,
    /// The lines about stand-ins and placeholders that were printed last.
    inventions: Vec<String>,
    /// The findings and the table of addresses of the last summary. Each is printed again only if it has changed.
    shown_findings: Option<Vec<Finding>>,
    shown_rows: Vec<(String, String)>,
}

impl<'a> Deployer<'a> {
    pub(super) const fn new(session: &'a Session) -> Self {
        Self {
            session,
            outputs: BTreeMap::new(),
            open_ports: Vec::new(),
            inventions: Vec::new(),
            shown_findings: None,
            shown_rows: Vec::new(),
        }
    }

    pub(super) async fn run_once(mut self) -> Result<(), Failure> {
        let start = SystemTime::now();
        self.deploy().await?;
        self.fail_like_aws(start).await?;
        self.set_up().await?;
        let outcome = self.await_services(Goal::Steady).await;
        self.summarize().await?;
        if !self.session.plan().ports.is_empty() {
            self.session.say("note: local ports are open only while `drydock dev` runs without --once");
        }
        outcome?;
        let like_aws = self.session.context.client.ask(Kind::Read, StatusRequest {}).await?.like_aws;
        verdict(self.shown_findings.unwrap_or_default(), like_aws)
    }

    /// Returns only if the first deployment can't begin. If resources or tasks fail, the user can correct a file and carry on.
    pub(super) async fn run(mut self) -> Result<(), Failure> {
        let session = self.session;
        if session.docker.is_some() && session.record.was_stored {
            self.open_ports = ports::reopen(session, &self.services().await?).await;
        }
        let mut is_first = true;
        let mut unfinished_since = None;
        loop {
            // A template's deployment waits for crashing services, and continues in the cluster. Terraform is better left to finish.
            let can_interrupt = !session.plan().parts.iter().any(|part| matches!(part.stack, Stack::Terraform(_)));
            let start = *unfinished_since.get_or_insert_with(SystemTime::now);
            let outcome = tokio::select! {
                outcome = async { self.deploy().await?; self.fail_like_aws(start).await } => outcome,
                () = session.deployment_request.notified(), if can_interrupt => continue,
            };
            unfinished_since = None;
            if std::mem::take(&mut is_first) && !matches!(outcome, Ok(()) | Err(Failure::Wait(_))) {
                return outcome;
            }
            if session.docker.is_some() {
                ports::update(session, &self.services().await?, &mut self.open_ports).await;
            }
            if outcome.is_ok() {
                session.report(self.set_up().await);
                let wait = tokio::select! {
                    wait = self.await_services(Goal::Serving) => wait,
                    () = session.deployment_request.notified() => continue,
                };
                session.report(self.summarize().await.and(wait));
            }
            session.report(outcome);
            session.say("Watching for changes. Ctrl-C ends this command, and leaves the application running.");
            session.deployment_request.notified().await;
        }
    }

    async fn services(&self) -> Result<Vec<Service>, Failure> {
        self.session.services.list(&self.session.record.get().await).await
    }

    async fn deploy(&mut self) -> Result<(), Failure> {
        let session = self.session;
        let _turn = session.stack_turn.lock().await;
        let _lock = session.record.lock_state()?;
        session.record.update(|project| project.is_deploying = true).await?;
        let site = site(session);
        if session.record.get().await.families.is_empty() {
            // If this first deployment is killed, a check must not pass the little that exists.
            inventions::note_failure(&site);
            session.record.store_facts(site.facts.take()).await?;
        }
        let plan = session.plan();
        let outcome = tokio::select! {
            outcome = Box::pin(drydock_stacks::deploy(&plan.parts, &site)) => outcome,
            never = Box::pin(session.record.keep_deploying()) => never,
        };
        // A deployment that has failed may have started containers too.
        outside::review(session).await;
        let stored = self.store_facts(&site).await;
        let deployed = outcome?;
        stored?;
        session.services.set_deployed(&deployed.services);
        let previous = session
            .record
            .update(|project| {
                project.is_deploying = false;
                project.families.clone_from(&deployed.families);
            })
            .await?;
        session.families.send_replace(deployed.families);
        self.outputs = deployed.outputs;

        let services = self.services().await?;
        self.note_idle_settings(&services);
        for service in services {
            for part in machine_wide::parts(&service.definition) {
                session.say(&format!("note: {} uses {part}, which all projects on this machine share", service.name()));
            }
            // An interrupted deployment has left this service without its overrides.
            let was_unclaimed = !previous.families.iter().any(|family| family == service.definition.family());
            if was_unclaimed
                && !service.was_created_after(session.services.start)
                && !service.overrides(&previous.rules).is_empty()
            {
                session.services.redeploy(service, &BTreeSet::new()).await?;
            }
        }
        Ok(())
    }

    /// The summary has the finding that names the cause.
    async fn fail_like_aws(&mut self, deployment_start: SystemTime) -> Result<(), Failure> {
        let outcome = Box::pin(start_failures::provoke(self.session, &self.services().await?, deployment_start)).await;
        if matches!(outcome, Err(Failure::Wait(_))) {
            self.summarize().await?;
        }
        outcome
    }

    /// Lists what was invented, and gives it to the cluster's checks. Fails if a service is only a placeholder.
    async fn store_facts(&mut self, site: &Site) -> Result<(), Failure> {
        let (facts, lines) = inventions::conclude(site).await?;
        if lines != self.inventions {
            lines.iter().for_each(|line| self.session.say(line));
            self.inventions = lines;
        }
        let absence = inventions::absence(&facts);
        self.session.record.store_facts(facts).await?;
        absence.map_or(Ok(()), |text| Err(Failure::Wait(text)))
    }

    /// A misspelled name would otherwise leave the stack's own image or command running without a word.
    fn note_idle_settings(&self, services: &[Service]) {
        let plan = self.session.plan();
        let is_idle = |rules: &[_]| services.iter().all(|service| service.containers(rules).is_empty());
        let images = plan.images.iter().filter(|image| is_idle(&image.users));
        let rules = plan.rules.iter().filter(|rule| is_idle(std::slice::from_ref(*rule)));
        let mut subjects: BTreeSet<String> = images.map(|image| format!("the image {}", image.name)).collect();
        subjects.extend(rules.map(|rule| format!("the overrides of {} {}", rule.service, rule.container)));
        for subject in &subjects {
            self.session.say(&format!("note: no service uses {}", subject.trim_end()));
        }
        for service in services.iter().filter(|_| !subjects.is_empty()) {
            for container in &service.definition.container_definitions {
                self.session.say(&format!(
                    "  service {} has the container {} with the image {}",
                    service.name(),
                    container.name(),
                    container.image()
                ));
            }
        }
    }

    async fn set_up(&self) -> Result<(), Failure> {
        let session = self.session;
        let plan = session.plan();
        if plan.setup.is_empty() || session.docker.is_none() || session.record.get().await.is_set_up {
            return Ok(());
        }
        let services = self.services().await?;
        for step in &plan.setup {
            let command = step.command.join(" ");
            let unknown =
                || Failure::Usage(format!("the set-up needs the service {}, which the stack lacks", step.service));
            let service = services.iter().find(|service| service.is_named(&step.service)).ok_or_else(unknown)?;
            session.say(&format!("setting up: {command}"));
            let outcome = Box::pin(run::borrow_service(&service.context, service.name(), &step.command)).await;
            outcome
                .map_err(|failure| Failure::Wait(format!("the set-up command `{command}` has failed: {failure}")))?;
        }
        session.record.update(|project| project.is_set_up = true).await.map(drop)
    }

    /// Fails if this command has tried to update the service, and ECS has given up.
    async fn is_outdated(&self, service: &Service) -> Result<bool, Failure> {
        let session = self.session;
        let comparison = session.versions.lock().await.compare(session, service).await?;
        if let Some(rollback) = comparison.failure_since(session.services.start) {
            let name = service.name();
            return Err(Failure::Wait(format!(
                "{name} runs an outdated version, because {}: see `drydock service explain {name}`",
                rollback.text
            )));
        }
        Ok(!comparison.outdated_tasks.is_empty())
    }

    async fn await_services(&self, goal: Goal) -> Result<(), Failure> {
        let limit = if goal == Goal::Steady { STEADY_MAX } else { SERVING_MAX };
        let start = Instant::now();
        let mut last_progress = start;
        loop {
            let mut names = Vec::new();
            for service in self.services().await? {
                let is_outdated = goal == Goal::Steady && Box::pin(self.is_outdated(&service)).await?;
                let is_changing =
                    self.session.services.is_rolling_out(&service) || (goal == Goal::Steady && service.is_deploying());
                if is_outdated || is_changing || !service.is_serving().await? {
                    names.push(service.name().to_owned());
                }
            }
            let Some(first) = names.first() else { return Ok(()) };
            let progress = format!("waiting for {} after {} s", names.join(", "), start.elapsed().as_secs());
            if start.elapsed() >= limit {
                return Err(Failure::Wait(format!("still {progress}: see `drydock service explain {first}`")));
            }
            if last_progress.elapsed() >= PROGRESS_PAUSE {
                self.session.say(&progress);
                last_progress = Instant::now();
            }
            tokio::time::sleep(LOOK_PAUSE).await;
        }
    }

    async fn summarize(&mut self) -> Result<(), Failure> {
        outside::review(self.session).await;
        let context = &self.session.context;
        let mut rows = Vec::new();
        for distribution in distributions::all(context).await? {
            rows.extend(distribution.urls.into_iter().map(|url| (format!("distribution {}", distribution.name), url)));
        }
        for service in self.services().await? {
            match traffic::routes(&service.context, service.name()).await {
                Ok(routes) => rows.extend(routes.into_iter().map(|route| (service.name().to_owned(), route.address))),
                // No listener leads to the service.
                Err(Failure::Partly(_)) => {}
                Err(failure) => return Err(failure),
            }
        }
        rows.dedup();
        rows.extend(self.open_ports.iter().map(|open| {
            (
                format!("{}:{}", open.port.service, open.port.remote),
                open.url.clone().unwrap_or_else(|| open.address.to_string()),
            )
        }));
        rows.extend(self.outputs.iter().map(|(name, value)| (format!("output {name}"), printable(value))));

        let mut report = drydock_client::findings::ask(&context.client, CheckRequest::default()).await?;
        secrets::mask().hide_in_report(&mut report);
        let findings = report.findings;
        let mut text = finding_lines(&findings, self.shown_findings.as_deref());
        self.shown_findings = Some(findings);
        if rows != self.shown_rows {
            let width = rows.iter().map(|(label, _)| label.len()).max().unwrap_or(0);
            text.extend(rows.iter().map(|(label, value)| format!("{label:width$}  {value}")));
            text.push(String::new());
            self.shown_rows = rows;
        }
        print(&drydock_client::findings::painted(&text, &context.screen))
    }
}

/// A developer who has turned `like_aws` off has chosen to carry on despite what fails only on AWS.
fn verdict(mut findings: Vec<Finding>, like_aws: bool) -> Result<(), Failure> {
    findings.retain(|finding| is_failure(finding) && (like_aws || finding.verdict() == Verdict::FailingHere));
    if findings.is_empty() {
        return Ok(());
    }
    Err(Failure::Wait(format!("the services are steady, but the check has failed: {}", counts(&findings))))
}

/// The findings that the previous summary didn't have, and the counts of all.
fn finding_lines(findings: &[Finding], previous: Option<&[Finding]>) -> Vec<String> {
    let id = |finding: &Finding| {
        finding.resource.as_ref().map(|resource| (resource.resource_type.clone(), resource.name.clone()))
    };
    let is_same = |one: &Finding, other: &Finding| {
        one.name == other.name && one.verdict == other.verdict && one.cause == other.cause && id(one) == id(other)
    };
    let is_new = |finding: &&Finding| !previous.into_iter().flatten().any(|earlier| is_same(earlier, finding));
    let new: Vec<Finding> = findings.iter().filter(is_new).cloned().collect();
    let total = if findings.is_empty() {
        "No findings.".to_owned()
    } else if new.len() == findings.len() {
        format!("Findings: {}.", counts(findings))
    } else {
        format!("Findings: {}. `drydock check` also shows the earlier ones.", counts(findings))
    };
    let mut text = vec![String::new()];
    if !new.is_empty() {
        text.extend(lines(&new, Detail::Brief));
    }
    text.extend([total, String::new()]);
    text
}

#[cfg(test)]
mod tests {
    use super::{Finding, Verdict, finding_lines, verdict};

    #[test]
    fn a_single_run_fails_for_what_would_fail_on_aws_unless_the_developer_carries_on() {
        for (found, dismissed, codes) in [
            (Verdict::FailingHere, false, [4, 4]),
            (Verdict::WouldFailOnAws, false, [4, 0]),
            (Verdict::WouldFailOnAws, true, [0, 0]),
            (Verdict::Hint, false, [0, 0]),
            (Verdict::NotChecked, false, [0, 0]),
        ] {
            let finding = Finding { verdict: found.into(), dismissed, ..Finding::default() };
            let code =
                |like_aws| verdict(vec![finding.clone()], like_aws).map_or_else(|failure| failure.exit_code(), |()| 0);
            assert_eq!([true, false].map(code), codes, "{found:?}");
        }
    }

    #[test]
    fn a_summary_repeats_no_finding() {
        let finding =
            |cause: &str| Finding { cause: cause.into(), verdict: Verdict::Hint.into(), ..Finding::default() };
        let both = [finding("Old cause."), finding("New cause.")];
        let first = finding_lines(&both, None).concat();
        assert!(first.contains("Old cause") && first.contains("New cause") && !first.contains("earlier"), "{first}");
        let second = finding_lines(&both, Some(&both[..1])).concat();
        assert!(
            !second.contains("Old cause") && second.contains("New cause") && second.contains("2 hints"),
            "{second}"
        );
        assert_eq!(finding_lines(&[], Some(&both)).concat(), "No findings.");
    }
}
