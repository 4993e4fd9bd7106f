//! Compares what a project's tasks run with the current build, and replaces those that are outdated.
//!
//! A build keeps the task definition, so ECS considers a service steady after it has rolled back to the tasks of an earlier build. Only
//! the engine knows which image a container has.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime};

use bollard::Docker;
use bollard::errors::Error::DockerResponseServerError;
use drydock_client::failure::Failure;
use drydock_local::projects::built_images::engine_failure;
use drydock_local::up::activity::Activity;
use drydock_proto::control::{LocalOverride, LocalRule};
use drydock_proto::ecs::Task;

use super::images;
use super::rollback::Rollback;
use super::services::Service;
use super::session::Session;

/// The time between two comparisons.
const COMPARISON_PAUSE: Duration = Duration::from_secs(2);
/// The wait before a build that has failed to replace the tasks is tried again. It doubles up to the maximum.
const RETRY_MIN: Duration = Duration::from_secs(30);
const RETRY_MAX: Duration = Duration::from_secs(600);

/// What is known about the project's services, by their ARNs. Whoever changes the overrides holds its lock meanwhile.
#[derive(Default)]
pub(super) struct Versions(BTreeMap<String, Knowledge>);

#[derive(Default)]
struct Knowledge {
    /// By container id: the image that it was created from, or a later one whose files were all copied into it.
    images: BTreeMap<String, String>,
    /// The ARN of the last deployment whose rollback was shown.
    shown_rollback: Option<String>,
    retries: Retries,
    /// The task definition whose health checks are known.
    checked_definition: Option<String>,
}

/// The attempts to bring one build to one service.
#[derive(Debug, Default)]
struct Retries {
    attempts: u32,
    due: Option<Instant>,
}

#[derive(Debug, PartialEq, Eq)]
enum Step {
    Replace,
    /// The last attempt has failed, and the next follows after this time.
    Postpone(Duration),
    Wait,
}

impl Retries {
    /// Decides about a service that has outdated tasks, and no replacement under way.
    fn next(&mut self, now: Instant) -> Step {
        match self.due {
            None if self.attempts > 0 => {
                let pause = RETRY_MIN.saturating_mul(2_u32.saturating_pow(self.attempts - 1)).min(RETRY_MAX);
                self.due = Some(now + pause);
                Step::Postpone(pause)
            }
            Some(due) if now < due => Step::Wait,
            _ => {
                *self = Self { attempts: self.attempts + 1, due: None };
                Step::Replace
            }
        }
    }
}

/// How a service differs from the project's files.
pub(super) struct Comparison {
    /// Their ARNs.
    pub(super) outdated_tasks: Vec<String>,
    rollback: Option<Rollback>,
}

impl Comparison {
    /// The rollback that has kept the service outdated, if its deployment began at this time or later.
    pub(super) fn failure_since(&self, time: SystemTime) -> Option<&Rollback> {
        self.rollback.as_ref().filter(|rollback| {
            rollback.start >= time && (rollback.has_lost_definition || !self.outdated_tasks.is_empty())
        })
    }
}

fn local_image<'a>(overrides: &'a BTreeMap<String, LocalOverride>, container: &str) -> Option<&'a str> {
    overrides.get(container).map(|change| change.image.as_str()).filter(|image| !image.is_empty())
}

impl Knowledge {
    /// Asks the engine once for each container, and forgets the containers of other tasks.
    async fn learn(&mut self, docker: Option<&Docker>, tasks: &[Task]) -> Result<(), Failure> {
        let Some(docker) = docker else { return Ok(()) };
        let containers = tasks.iter().flat_map(|task| &task.containers);
        let ids: BTreeSet<&str> =
            containers.map(|container| container.runtime_id()).filter(|id| !id.is_empty()).collect();
        self.images.retain(|id, _| ids.contains(id.as_str()));
        for id in ids {
            if self.images.contains_key(id) {
                continue;
            }
            match docker.inspect_container(id, None).await {
                Ok(details) => {
                    self.images.extend(details.config.and_then(|config| Some((id.to_owned(), config.image?))))
                }
                // A container that was removed runs nothing.
                Err(DockerResponseServerError { status_code: 404, .. }) => {}
                Err(error) => return Err(engine_failure(error)),
            }
        }
        Ok(())
    }

    fn has_other_image(&self, task: &Task, overrides: &BTreeMap<String, LocalOverride>) -> bool {
        task.containers.iter().any(|container| {
            match (self.images.get(container.runtime_id()), local_image(overrides, container.name())) {
                (None, _) => false,
                (Some(running), Some(wanted)) => running != wanted,
                (Some(running), None) => images::is_local(running),
            }
        })
    }

    /// Copied files make a task current only if it had the previous build. Returns whether it had.
    fn promote(
        &mut self,
        task: &Task,
        previous: &BTreeMap<String, LocalOverride>,
        current: &BTreeMap<String, LocalOverride>,
    ) -> bool {
        if self.has_other_image(task, previous) {
            return false;
        }
        for container in &task.containers {
            if let Some(image) = local_image(current, container.name()) {
                self.images.insert(container.runtime_id().to_owned(), image.to_owned());
            }
        }
        true
    }
}

impl Versions {
    fn of(&mut self, service: &Service) -> &mut Knowledge {
        self.0.entry(service.arn().to_owned()).or_default()
    }

    /// Brings new overrides to a service. `synchronized` are the ARNs of the tasks that were given the changed files.
    pub(super) async fn update(
        &mut self,
        session: &Session,
        service: Service,
        previous_rules: &[LocalRule],
        synchronized: &BTreeSet<String>,
    ) -> Result<(), Failure> {
        let previous = service.overrides(previous_rules);
        let current = service.overrides(&session.record.get().await.rules);
        let knowledge = self.of(&service);
        let mut current_tasks = BTreeSet::new();
        if !synchronized.is_empty() {
            let tasks = service.tasks().await?;
            knowledge.learn(session.docker.as_ref(), &tasks).await?;
            for task in tasks.iter().filter(|task| synchronized.contains(task.task_arn())) {
                if knowledge.promote(task, &previous, &current) {
                    current_tasks.insert(task.task_arn().to_owned());
                }
            }
        }
        knowledge.retries = Retries { attempts: 1, due: None };
        session.services.redeploy(service, &current_tasks).await
    }

    /// Also shows a rollback, once.
    pub(super) async fn compare(&mut self, session: &Session, service: &Service) -> Result<Comparison, Failure> {
        let knowledge = self.of(service);
        let rollback = Rollback::of(service).await?;
        if let Some(rollback) = &rollback
            && knowledge.shown_rollback.as_ref() != Some(&rollback.deployment_arn)
        {
            knowledge.shown_rollback = Some(rollback.deployment_arn.clone());
            session.say(&rollback.text);
        }
        let mut tasks = service.tasks().await?;
        knowledge.learn(session.docker.as_ref(), &tasks).await?;
        // The stack's own deployment replaces the tasks of other definitions.
        tasks.retain(|task| task.task_definition_arn == service.definition.task_definition_arn);
        let overrides = service.overrides(&session.record.get().await.rules);
        // The failed deployment may have been for a command, a variable or a mount, which the image doesn't show.
        let failed_start =
            rollback.as_ref().filter(|rollback| !rollback.has_lost_definition).map(|rollback| rollback.start);
        let is_survivor = |task: &Task| {
            let creation = task.created_at.and_then(|at| SystemTime::try_from(at).ok());
            creation.zip(failed_start).is_some_and(|(creation, start)| creation < start)
        };
        tasks.retain(|task| is_survivor(task) || knowledge.has_other_image(task, &overrides));
        let outdated_tasks: Vec<String> = tasks.into_iter().filter_map(|task| task.task_arn).collect();
        let is_stuck = rollback.is_some() || !session.services.is_rolling_out(service);
        session.activity.set_outdated(service.arn(), if is_stuck { &outdated_tasks } else { &[] });
        Ok(Comparison { outdated_tasks, rollback })
    }

    async fn learn_health_checks(&mut self, session: &Session, service: &Service) -> Result<(), Failure> {
        let known = &mut self.of(service).checked_definition;
        if *known != service.definition.task_definition_arn {
            session.health_lines.set_paths(service.name(), service.health_paths().await?);
            known.clone_from(&service.definition.task_definition_arn);
        }
        Ok(())
    }

    /// Returns whether the service is current.
    async fn reconcile(&mut self, session: &Session, service: Service) -> Result<bool, Failure> {
        // A rollout may end during the comparison, which then lists the tasks that it has stopped.
        let was_rolling_out = session.services.is_rolling_out(&service);
        let comparison = self.compare(session, &service).await?;
        if was_rolling_out || session.services.is_rolling_out(&service) {
            return Ok(false);
        }
        let knowledge = self.of(&service);
        let retries = &mut knowledge.retries;
        if comparison.outdated_tasks.is_empty() {
            *retries = Retries::default();
            return Ok(true);
        }
        if comparison.failure_since(session.services.start).is_some() {
            // A deployment of the stack was an attempt too, and an immediate second one would hide its failure.
            retries.attempts = retries.attempts.max(1);
        }
        let problem =
            format!("{} runs an outdated version in {} of its tasks", service.name(), comparison.outdated_tasks.len());
        match retries.next(Instant::now()) {
            Step::Replace => {
                session.say(&format!("{problem}, so it is redeployed"));
                session.services.redeploy(service, &BTreeSet::new()).await?;
            }
            Step::Postpone(pause) => {
                session.say(&format!("{problem}; the next attempt is in {} s, or when you save", pause.as_secs()))
            }
            Step::Wait => {}
        }
        Ok(false)
    }
}

/// Never returns.
pub(super) async fn follow(session: &Session) {
    let mut last_failure = None;
    let mut cluster = Activity::default();
    let mut is_settled = false;
    loop {
        tokio::time::sleep(COMPARISON_PAUSE).await;
        cluster.probe(&session.context.client).await;
        // A comparison takes several calls for each service. New tasks and new builds both change the cluster's state.
        if !cluster.take_turn() && is_settled {
            continue;
        }
        let outcome = reconcile_all(session).await;
        is_settled = matches!(outcome, Ok(true));
        let failure = outcome.err().map(|failure| failure.to_string());
        if let Some(text) = failure.as_ref().filter(|_| failure != last_failure) {
            session.say(&format!("note: the tasks can't be compared with the current build for now: {text}"));
        }
        last_failure = failure;
    }
}

/// Returns whether every service was compared and is current.
async fn reconcile_all(session: &Session) -> Result<bool, Failure> {
    let mut is_settled = true;
    for service in session.services.list(&session.record.get().await).await? {
        session.versions.lock().await.learn_health_checks(session, &service).await?;
        // The stack's tool may be waiting for a deployment of its own.
        is_settled &= match session.stack_turn.try_lock() {
            Ok(_turn) => session.versions.lock().await.reconcile(session, service).await?,
            Err(_) => false,
        };
    }
    Ok(is_settled)
}

#[cfg(test)]
mod tests {
    use drydock_proto::ecs::Container;

    use super::*;

    fn task() -> Task {
        let container =
            Container { name: Some("app".to_owned()), runtime_id: Some("id".to_owned()), ..Default::default() };
        Task { containers: vec![container], ..Default::default() }
    }

    fn running(image: &str) -> Knowledge {
        Knowledge { images: [("id".to_owned(), image.to_owned())].into(), ..Default::default() }
    }

    fn wanted(image: &str) -> BTreeMap<String, LocalOverride> {
        [("app".to_owned(), LocalOverride { image: image.to_owned(), ..Default::default() })].into()
    }

    #[test]
    fn a_container_must_have_the_local_image_or_else_the_stacks() {
        for (image, local, expected) in [
            ("drydock-dev/a/b:1", "drydock-dev/a/b:1", false),
            ("drydock-dev/a/b:1", "drydock-dev/a/b:2", true),
            ("drydock-dev/a/b:1", "", true),
            ("nginx", "drydock-dev/a/b:1", true),
            ("drydock-devices/a", "", false),
        ] {
            assert_eq!(running(image).has_other_image(&task(), &wanted(local)), expected, "{image} {local}");
        }
        assert!(!Knowledge::default().has_other_image(&task(), &wanted("a")));
    }

    #[test]
    fn copied_files_do_not_make_up_for_a_missed_build() {
        for (image, is_current) in [("1", false), ("2", true)] {
            let mut knowledge = running(image);
            assert_eq!(knowledge.promote(&task(), &wanted("2"), &wanted("3")), is_current);
            assert_ne!(knowledge.has_other_image(&task(), &wanted("3")), is_current);
        }
    }

    #[test]
    fn the_first_attempt_is_immediate_and_later_ones_back_off() {
        let mut retries = Retries::default();
        let mut now = Instant::now();
        for pause in [30, 60, 120, 240, 480].into_iter().chain([600; 40]).map(Duration::from_secs) {
            assert_eq!(retries.next(now), Step::Replace);
            assert_eq!(retries.next(now), Step::Postpone(pause));
            now += pause;
            assert_eq!(retries.next(now - Duration::from_millis(1)), Step::Wait);
        }
    }

    #[test]
    fn only_a_rollback_of_this_run_that_left_something_outdated_is_a_failure() {
        let now = SystemTime::now();
        for (age, outdated_tasks, has_lost_definition, expected) in
            [(0, 1, false, true), (0, 0, true, true), (0, 0, false, false), (1, 1, true, false)]
        {
            let start = now - Duration::from_secs(age);
            let rollback =
                Some(Rollback { deployment_arn: String::new(), start, has_lost_definition, text: String::new() });
            assert_eq!(
                Comparison { outdated_tasks: vec![String::new(); outdated_tasks], rollback }
                    .failure_since(now)
                    .is_some(),
                expected
            );
        }
    }
}
