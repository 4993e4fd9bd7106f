//! The loops of `drydock dev`, and what they share. They run side by side, because a deployment may be waiting for the very fix that the
//! user is about to save, and because a long build must not delay the copying of files.

use std::cell::RefCell;
use std::ffi::OsString;
use std::fs::File;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use bollard::Docker;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_commands::logs;
use drydock_local::up::activity::Activity as ClusterActivity;
use drydock_local::up::console::Console;
use drydock_local::up::warnings::Warnings;
use drydock_project::plan::{Plan, Stack};
use drydock_project::project;
use drydock_proto::control::{LogLine, ScaleLocalServiceRequest};
use tokio::sync::{Mutex, Notify, watch};

use super::activity::Activity;
use super::changes::Rules;
use super::deployment::Deployer;
use super::health_lines::{Fate, HealthLines};
use super::outside::{self, Notices};
use super::record::Record;
use super::services::Services;
use super::sync;
use super::updates::{Backlog, Builder};
use super::versions::{self, Versions};
use super::watcher::Watcher;

/// The time between two looks for new findings.
const LOOK_PAUSE: Duration = Duration::from_secs(2);

pub(super) struct Session {
    pub(super) context: Context,
    pub(super) console: Console,
    /// `None` if containers are simulated.
    pub(super) docker: Option<Docker>,
    pub(super) record: Record,
    pub(super) services: Services,
    pub(super) versions: Mutex<Versions>,
    /// Held while the stack is being deployed.
    pub(super) stack_turn: Mutex<()>,
    pub(super) backlog: Backlog,
    pub(super) notices: Notices,
    pub(super) activity: Activity,
    pub(super) health_lines: HealthLines,
    pub(super) deployment_request: Notify,
    /// The families whose logs are shown.
    pub(super) families: watch::Sender<Vec<String>>,
    plan: RefCell<Rc<Plan>>,
    project_file: Option<PathBuf>,
}

impl Session {
    pub(super) fn new(
        context: Context,
        docker: Option<Docker>,
        record: Record,
        plan: Plan,
        project_file: Option<PathBuf>,
    ) -> Self {
        Self {
            console: Console::new(&context.screen),
            services: Services::new(context.clone()),
            context,
            docker,
            record,
            versions: Mutex::default(),
            stack_turn: Mutex::default(),
            backlog: Backlog::default(),
            notices: Notices::default(),
            activity: Activity::default(),
            health_lines: HealthLines::default(),
            deployment_request: Notify::new(),
            families: watch::Sender::default(),
            plan: RefCell::new(Rc::new(plan)),
            project_file,
        }
    }

    pub(super) fn plan(&self) -> Rc<Plan> {
        Rc::clone(&self.plan.borrow())
    }

    /// The variables with which Docker's command obeys the plan.
    pub(super) fn docker_variables(&self) -> Result<Vec<(&'static str, OsString)>, Failure> {
        drydock_stacks::docker_settings::variables(&self.plan().outside, &self.record.state_folder)
    }

    pub(super) fn say(&self, text: &str) {
        self.console.line(text);
    }

    /// Shows a failure after which the user can correct a file and carry on.
    pub(super) fn report(&self, outcome: Result<(), Failure>) {
        if let Err(failure) = outcome {
            self.context.screen.note(&format!("error: {failure}"));
        }
    }

    pub(super) async fn run_once(&self) -> Result<(), Failure> {
        let mut builder = Builder::new(self);
        let build_lock = self.start(&mut builder).await?;
        let work = async {
            tokio::try_join!(Box::pin(builder.start_late(build_lock)), Box::pin(Deployer::new(self).run_once()))
        };
        tokio::select! {
            outcome = Box::pin(work) => outcome.map(drop),
            outcome = Box::pin(self.observe()) => outcome,
        }
    }

    /// Returns only with a failure.
    pub(super) async fn run(&self) -> Result<(), Failure> {
        // A file may be saved during the first build.
        let mut watcher = Watcher::start()?;
        self.report(watcher.cover(&self.plan()));
        let rules = Rules::read(&self.plan())?;
        let mut builder = Builder::new(self);
        let build_lock = self.start(&mut builder).await?;
        let building = async {
            builder.start_late(build_lock).await?;
            builder.run().await;
            Ok(())
        };
        tokio::select! {
            outcome = Box::pin(Deployer::new(self).run()) => outcome,
            outcome = Box::pin(self.observe()) => outcome,
            outcome = Box::pin(building) => outcome,
            outcome = Box::pin(self.follow_files(watcher, rules)) => outcome,
        }
    }

    /// Builds the images. A new project builds them while Terraform creates its other resources, and gets the lock for that instead.
    async fn start(&self, builder: &mut Builder<'_>) -> Result<Option<File>, Failure> {
        self.plan().notes.iter().for_each(|note| self.say(&format!("note: {note}")));
        let project = self.record.get().await;
        self.families.send_replace(project.families.clone());
        // As `docker compose up` does, the command starts what was stopped. It also removes the extra tasks of an interrupted replacement.
        for arn in project.scales.into_keys() {
            let request = ScaleLocalServiceRequest {
                project: project.name.clone(),
                service_arn: arn,
                is_stopped: Some(false),
                extra_tasks: Some(0),
            };
            self.context.client.ask(Kind::Idempotent, request).await?;
        }
        let starts_with_terraform =
            self.plan().parts.first().is_some_and(|part| matches!(part.stack, Stack::Terraform(_)));
        if self.record.was_stored || self.docker.is_none() || !starts_with_terraform {
            builder.start().await?;
            return self.record.note_build().map(|()| None);
        }
        // The stack's webhooks must be held before they exist.
        outside::enforce(self).await?;
        self.record.lock_build().map(Some)
    }

    async fn observe(&self) -> Result<(), Failure> {
        let admits = |service: &str, line: &LogLine| {
            let fate = self.health_lines.judge(service, &line.message);
            if fate == Fate::FirstHidden {
                self.say("note: further lines about health checks are hidden; `drydock logs` shows them");
            }
            fate == Fate::Shown
        };
        tokio::select! {
            outcome = logs::follow_all(&self.context, self.families.subscribe(), &admits) => outcome,
            outcome = self.follow_findings() => outcome,
            () = Box::pin(versions::follow(self)) => Ok(()),
            () = self.services.follow_rollouts(&self.console) => Ok(()),
        }
    }

    async fn follow_findings(&self) -> Result<(), Failure> {
        let mut warnings = Warnings::default();
        let mut cluster = ClusterActivity::default();
        loop {
            tokio::time::sleep(LOOK_PAUSE).await;
            cluster.probe(&self.context.client).await;
            if !cluster.take_turn() {
                continue;
            }
            match self.record.verify().await {
                // Until the deployment has stored its facts, the cluster's checks take stand-ins for the stack's own resources.
                Ok(()) if self.stack_turn.try_lock().is_err() => {
                    tokio::join!(warnings.look_at_machine(&self.context.client, &self.console), outside::look(self));
                }
                Ok(()) => {
                    tokio::join!(warnings.look(&self.context.client, &self.console), outside::look(self));
                }
                // A build can keep the machine too busy for an answer.
                Err(Failure::Unavailable(_)) => {}
                Err(failure) => return Err(failure),
            }
        }
    }

    async fn follow_files(&self, mut watcher: Watcher, mut rules: Rules) -> Result<(), Failure> {
        loop {
            let batch = watcher.next().await;
            self.report(batch.trouble.map_or(Ok(()), Err));
            if batch.is_incomplete || batch.paths.iter().any(|path| rules.is_source(path)) {
                self.report(self.reload(&mut watcher, &mut rules));
            }
            let plan = self.plan();
            if batch.is_incomplete
                || batch
                    .paths
                    .iter()
                    .any(|path| plan.parts.iter().any(|part| drydock_stacks::is_input(&part.stack, path)))
            {
                self.deployment_request.notify_one();
            }
            let Some(docker) = &self.docker else { continue };
            for (image, mut change) in rules.classify(&batch.paths) {
                change.needs_build |= batch.is_incomplete;
                if !change.is_empty() {
                    let marker = self.backlog.mark(self.record.marker_path())?;
                    let current_tasks = sync::copy(self, docker, image, &change).await;
                    self.backlog.add(image, change, current_tasks, marker);
                }
            }
        }
    }

    /// The previous plan stays in force if the new one has a mistake.
    fn reload(&self, watcher: &mut Watcher, rules: &mut Rules) -> Result<(), Failure> {
        let previous = self.plan();
        let plan = project::read(self.project_file.as_deref())?.without_aws_folders();
        if plan.name != previous.name {
            return Err(Failure::Usage("the project's name has changed: start `drydock dev` again".to_owned()));
        }
        *rules = Rules::read(&plan)?;
        if plan != *previous {
            self.say("the project's settings have changed");
            let new_notes = plan.notes.iter().filter(|note| !previous.notes.contains(note));
            new_notes.for_each(|note| self.say(&format!("note: {note}")));
            self.plan.replace(Rc::new(plan));
            self.backlog.add_plan();
        }
        watcher.cover(&self.plan())
    }
}
