//! `drydock simulate`: a scenario's files, the rehearsal, and what is told of it. Reads the scenario and what it names, and a live
//! cluster; writes the report and the scenario. The rehearsal itself ([`drydock_rehearsal`]) touches nothing.

mod actions;
mod adapt;
mod aws;
mod connectors;
mod draft;
mod evidence;
mod fleets;
mod ground;
mod images;
mod live;
mod managed;
mod materials;
mod memory;
mod numbers;
mod origin;
mod play;
mod policies;
mod report;
mod settings;
mod story;
mod text;
mod trial;
mod tune;
mod verdict;
mod waits;
mod write;

use std::fs::OpenOptions;
use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

pub use actions::{Actions, Next};
use aws::Aws;
use clap::{ArgGroup, Args};
use draft::Draft;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_REFUSED, Failure};
use drydock_client::options::Options;
use drydock_client::output::{Format, Screen};
use drydock_rehearsal::futures::SEEDS_MAX;
use drydock_rehearsal::units::Span;
pub use materials::check_definition;
use origin::Origin;
use play::play;
use settings::SettingFlags;
pub use settings::{Operation, Setting};
pub use verdict::with_margin;

/// What is rehearsed, and where it is told.
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("what").required(true).multiple(true))]
pub struct Arguments {
    /// The scenario as YAML or JSON (see docs/guides/simulator.md); `-` is stdin. Without a scenario, the live cluster is rehearsed.
    #[arg(value_name = "SCENARIO", group = "what")]
    pub scenario: Option<PathBuf>,
    /// Takes the instances, services and task timings from the live cluster instead of the scenario.
    #[arg(long, group = "what")]
    pub from_cluster: bool,
    /// Reads the cluster from AWS through your AWS CLI, with Describe and List calls only (see docs/guides/from-aws.md).
    #[arg(long, group = "what", conflicts_with = "from_cluster")]
    pub from_aws: bool,
    /// The simulated duration, such as 90s or 1h30m [default: the scenario's duration, or until everything has finished]
    #[arg(long, value_name = "TIME", value_parser = span)]
    pub until: Option<Span>,
    /// The random seed. The same seed gives exactly the same output [default: the scenario's seed, or 1]
    #[arg(long, value_name = "NUMBER")]
    pub seed: Option<u64>,
    /// Runs this many seeds, starting at --seed, and reports how often each outcome occurs. Expectations must be met in every run
    /// [default: up to 10 for --tune and for a live cluster without --seed, otherwise 1]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=i64::from(SEEDS_MAX)))]
    pub seeds: Option<u32>,
    /// Prints the timeline after the verdict.
    #[arg(long)]
    pub timeline: bool,
    /// Prints only the verdict, even into a pipe.
    #[arg(long, conflicts_with = "timeline")]
    pub no_timeline: bool,
    /// Writes a self-contained HTML report with plots.
    #[arg(long, value_name = "FILE")]
    pub report: Option<PathBuf>,
    /// Saves the rehearsal as a scenario that needs no cluster, with its task definitions beside it. With --from-aws, the values of
    /// variables are omitted.
    #[arg(long, value_name = "FILE")]
    pub write: Option<PathBuf>,
    /// What happens at the beginning.
    #[command(flatten)]
    pub actions: Actions,
}

impl Arguments {
    /// Whether it needs a cluster.
    #[must_use]
    pub const fn is_live(&self) -> bool {
        self.from_cluster || self.scenario.is_none()
    }

    /// `None` leaves the choice to the kind of output, because existing scripts read the timeline from a pipe.
    fn wants_timeline(&self) -> Option<bool> {
        let is_decided = self.timeline || self.no_timeline || self.from_aws || self.actions.settings.are_given();
        is_decided.then_some(self.timeline)
    }
}

fn span(text: &str) -> Result<Span, String> {
    Span::read(text).ok_or_else(|| "write a time, such as 90s or 1h30m".to_owned())
}

/// Rehearses on what the cluster of the command has.
///
/// # Errors
/// Those of [`run`], and of the calls.
pub async fn run_from_cluster(arguments: &Arguments, context: &Context) -> Result<(), Failure> {
    let draft = Draft::read(arguments.scenario.as_deref(), arguments.until)?;
    let deployments = draft::deployments(&arguments.actions)?;
    let draft =
        Box::pin(draft.on_cluster(Origin::Drydock(context), &arguments.actions, deployments)).await.map_err(refused)?;
    tell(arguments, draft, &context.screen)
}

/// Rehearses on a cluster of the user's AWS account.
///
/// # Errors
/// Those of [`run`], and of the AWS CLI.
pub async fn run_from_aws(arguments: &Arguments, options: &Options, screen: &Screen) -> Result<(), Failure> {
    let draft = Draft::read(arguments.scenario.as_deref(), arguments.until)?;
    let deployments = draft::deployments(&arguments.actions)?;
    let aws = Aws::open(options, screen).await.map_err(refused)?;
    let draft =
        Box::pin(draft.on_cluster(Origin::Aws(&aws), &arguments.actions, deployments)).await.map_err(refused)?;
    // This ends the reports of its progress.
    drop(aws);
    tell(arguments, draft, screen)
}

/// What ECS refuses ends as a wrong scenario does: no expectation is broken by it.
fn refused(failure: Failure) -> Failure {
    let hint = failure.hint().map(|hint| format!("\nhint: {hint}")).unwrap_or_default();
    if failure.exit_code() == EXIT_REFUSED { Failure::Usage(format!("{failure}{hint}")) } else { failure }
}

/// Rehearses a scenario.
///
/// # Errors
/// The scenario is wrong or wants what ECS refuses, a file can't be written, or an expectation didn't hold.
pub fn run(arguments: &Arguments, screen: &Screen) -> Result<(), Failure> {
    if arguments.actions.trial {
        return Err(Failure::Usage("--trial starts a real task, so it needs a cluster: add --from-cluster".to_owned()));
    }
    let draft = Draft::read(arguments.scenario.as_deref(), arguments.until)?;
    tell(arguments, draft.with(&arguments.actions, draft::deployments(&arguments.actions)?, None)?, screen)
}

/// Rehearses a deployment that is about to be done, and tells on stderr what comes of it.
///
/// # Errors
/// It is not to be done: it can't be rehearsed, or an expectation didn't hold and nobody wants it all the same.
pub async fn before_deployment(
    context: &Context,
    service: &str,
    next: Next,
    settings: Vec<Setting>,
    scenario: Option<PathBuf>,
) -> Result<(), Failure> {
    let deployments = vec![(format!("the deployment to {service}"), service.to_owned(), next)];
    let actions =
        Actions { deploy: vec![service.to_owned()], settings: SettingFlags::of(settings), ..Actions::default() };
    let draft = Draft::read(scenario.as_deref(), None)?;
    let draft = draft.on_cluster(Origin::Drydock(context), &actions, deployments).await.map_err(refused)?;
    // Meanwhile this thread must go on answering the controller, or the connection is gone when the deployment needs it.
    let screen = context.screen;
    let decided = tokio::task::spawn_blocking(move || decide(draft, &screen)).await;
    decided.map_err(|error| Failure::Other(format!("the rehearsal was aborted: {error}")))?
}

fn decide(mut draft: Draft, screen: &Screen) -> Result<(), Failure> {
    let seed = draft.scenario.seed.unwrap_or(1);
    let played = play(&mut draft, seed, None, screen)?;
    screen.note(&text::in_short(&played));
    if !played.record.refused.is_empty() {
        return Err(draft.wrong(&played.record.refused));
    }
    match played.broken() {
        Some(broken) if !is_wanted(screen) => {
            Err(Failure::Wait(format!("{broken} in the rehearsal: nothing is deployed")))
        }
        _ => Ok(()),
    }
}

/// Asks whoever sits at the terminal. A script has nobody.
fn is_wanted(screen: &Screen) -> bool {
    if !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
        return false;
    }
    screen.note("Deploy anyway? [y/N]");
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer).is_ok() && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
}

fn tell(arguments: &Arguments, mut draft: Draft, screen: &Screen) -> Result<(), Failure> {
    if let Some(file) = &arguments.report {
        try_out(file).map_err(|error| Failure::Usage(unwritten("report", file, &error)))?;
    }
    if let Some(file) = &arguments.write {
        let whole = |file: &PathBuf| file.canonicalize().ok();
        if whole(file).is_some() && whole(file) == arguments.scenario.as_ref().and_then(whole) {
            return Err(Failure::Usage(format!(
                "--write would replace {}, which is an input of the rehearsal: choose another file",
                file.display()
            )));
        }
        try_out(file).map_err(|error| Failure::Usage(unwritten("scenario", file, &error)))?;
    }
    let seed = arguments.seed.or(draft.scenario.seed).unwrap_or(1);
    for warning in &draft.warnings {
        screen.note(&format!("warning: {warning}"));
    }
    if let Some(service) = &arguments.actions.tune {
        arguments.write.iter().try_for_each(|file| write::scenario(&draft, seed, file))?;
        return tune::run(arguments, &draft, service, seed, screen);
    }
    // A single seed is asked for to replay one run.
    let wants_range = (arguments.is_live() || arguments.from_aws) && arguments.seed.or(draft.scenario.seed).is_none();
    let seeds = if wants_range { arguments.seeds } else { arguments.seeds.or(Some(1)) };
    let played = play(&mut draft, seed, seeds, screen)?;
    if arguments.actions.settings.are_given() && !played.record.refused.is_empty() {
        return Err(draft.wrong(&played.record.refused));
    }
    let report = arguments.report.as_ref().and_then(|file| {
        std::fs::write(file, report::page(&played)).err().map(|error| unwritten("report", file, &error))
    });
    let written = arguments.write.as_ref().and_then(|file| write::scenario(&draft, seed, file).err());
    match screen.format {
        Format::Table => text::show(&played, screen, arguments.wants_timeline())?,
        _ => screen.document(&played)?,
    }
    // Verdicts on a play that wasn't the scenario's say little: this comes first.
    let refused =
        Some(&played.record.refused).filter(|refused| !refused.is_empty()).map(|refused| draft.wrong(refused));
    let failed: Vec<String> = refused.iter().chain(&written).map(Failure::to_string).chain(report).collect();
    if !failed.is_empty() {
        return Err(Failure::Usage(failed.join("\n")));
    }
    played.broken().map_or(Ok(()), |broken| Err(Failure::Wait(broken)))
}

/// Whether a file can be written there, before a rehearsal that may take minutes. Leaves all as it was.
fn try_out(file: &Path) -> std::io::Result<()> {
    let is_new = !file.exists();
    OpenOptions::new().create(true).append(true).open(file)?;
    if is_new { std::fs::remove_file(file) } else { Ok(()) }
}

/// No expectation is broken by that: it ends as a wrong command line does.
fn unwritten(what: &str, file: &Path, error: &std::io::Error) -> String {
    format!("the {what} can't be written to {}: {error}", file.display())
}
