//! `drydock ci`: a deployment tested in one command. A cluster of its own, the user's task definitions and services, perhaps a new
//! image, and a verdict with its reason; then nothing is left.

mod adapt;
pub mod deploy;
pub mod expected;
mod github;
pub mod junit_report;
pub mod plan;
pub mod report;
pub mod summary;
pub mod target_group;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::flags;
use drydock_client::output::Screen;
use drydock_client::runtime::stop_signal;
use drydock_commands::findings::Gate;
use drydock_explain::findings::{self, Detail};
use drydock_local::temporary::Cluster;
use drydock_local::up::Runtime;
use drydock_local::up::console::Console;
use drydock_proto::control::CheckRequest;
use expected::Expected;
use github::CommandsStopped;
use plan::Plan;
use report::Report;

/// Where GitHub takes a step's summary from.
const SUMMARY_VARIABLE: &str = "GITHUB_STEP_SUMMARY";

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// A task definition to register (JSON or YAML); repeat for more.
    #[arg(long, value_name = "FILE")]
    task_definition: Vec<PathBuf>,
    /// A service to create (JSON or YAML), which uses one of these task definitions; repeat for more.
    #[arg(long, value_name = "FILE")]
    service: Vec<PathBuf>,
    /// An image to deploy to a container once the services are healthy; repeat for more.
    #[arg(long, value_name = "CONTAINER=IMAGE", value_parser = image)]
    image: Vec<(String, String)>,
    /// The image that a container starts with, instead of the image in the file; repeat for more.
    #[arg(long, value_name = "CONTAINER=IMAGE", value_parser = image)]
    start_image: Vec<(String, String)>,
    /// An environment variable for every container, which replaces any variable or secret of that name; repeat for more.
    #[arg(long, value_name = "NAME=VALUE", value_parser = flags::pair)]
    env: Vec<(String, String)>,
    /// An HTTP response that every task must return, such as web:8080/health=200; repeat for more.
    #[arg(long, value_name = "SERVICE:PORT/PATH=STATUS", value_parser = expected::expected)]
    get: Vec<Expected>,
    /// How long services may take to become healthy, both at the start and after a deployment.
    #[arg(long, value_name = "DURATION", default_value = "3m", value_parser = flags::duration)]
    within: Duration,
    /// How long a task without a health check must run to count as healthy. With --get, the time starts when the task has responded.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = flags::duration)]
    healthy_after: Duration,
    /// The container runtime. `auto` uses Docker if an engine is reachable, and otherwise simulates containers.
    #[arg(long, value_enum, default_value_t)]
    runtime: Runtime,
    /// Whether networks and permissions fail as they would on AWS. With `false`, such mistakes are only reported.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", default_value_t = true, action = clap::ArgAction::Set)]
    like_aws: bool,
    #[command(flatten)]
    gate: Gate,
    /// Writes the checks as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Appends the checks to a file as Markdown [default: $GITHUB_STEP_SUMMARY, if set].
    #[arg(long, value_name = "FILE")]
    summary: Option<PathBuf>,
    /// For the pytest plugin: prints one file, adapted to the running cluster at DRYDOCK_ENDPOINT, and deploys nothing.
    #[arg(long, hide = true)]
    adapt: bool,
    /// With --adapt: that cluster was started with --s3-folder.
    #[arg(long, hide = true, requires = "adapt")]
    has_s3_folder: bool,
}

fn image(text: &str) -> Result<(String, String), String> {
    flags::pair(text).ok().filter(|(_, image)| !image.is_empty()).ok_or_else(|| "write CONTAINER=IMAGE".to_owned())
}

/// Runs the command.
///
/// # Errors
/// Something that is expected doesn't hold, which is told by then; the files or the command line are wrong; or the cluster can't be
/// had. Nothing is left running.
pub async fn run(arguments: Arguments, screen: Screen) -> Result<(), Failure> {
    if arguments.adapt {
        return Box::pin(adapt::run(&arguments)).await;
    }
    let _stopped = CommandsStopped::in_runner()?;
    let start = Instant::now();
    let console = Console::new(&screen);
    if arguments.service.is_empty() {
        return Err(Failure::Usage("specify the files to deploy: --task-definition FILE --service FILE".to_owned()));
    }
    let plan = plan::read(&arguments)?;
    for file in arguments.junit.iter().chain(&arguments.summary) {
        let made = file.parent().map_or(Ok(()), std::fs::create_dir_all);
        made.map_err(|error| Failure::Usage(format!("can't make the folder of {}: {error}", file.display())))?;
    }
    plan.notes.iter().for_each(|note| console.line(&format!("note: {note}")));
    let mut interrupted = std::pin::pin!(stop_signal());
    let (mut cluster, mut notices) =
        Cluster::prepare(arguments.runtime, arguments.healthy_after, arguments.like_aws, &console).await?;
    let mut report = Report::new(start);
    report.runtime = cluster.runtime();
    if !cluster.has_docker() {
        console.line("note: no image runs: simulated containers start and answer as their labels say");
    }
    let ended = {
        let mut work = std::pin::pin!(work(&arguments, &plan, &mut cluster, &mut report, screen, &console));
        loop {
            tokio::select! {
                () = &mut work => break true,
                () = &mut interrupted => break false,
                Some(notice) = notices.recv() => console.line(&format!("{} {}", notice.name, notice.text)),
            }
        }
    };
    let told = if ended { tell(&arguments, &report, &console) } else { Err(Failure::Ended(EXIT_INTERRUPTED)) };
    cluster.end(&console).await;
    told
}

async fn work(
    arguments: &Arguments,
    plan: &Plan,
    cluster: &mut Cluster,
    report: &mut Report,
    screen: Screen,
    console: &Console,
) {
    let begun = Instant::now();
    let done = async {
        let context = cluster.start(screen, console).await?;
        console.line(&format!(
            "a cluster with {} containers is ready after {:.1} s",
            report.runtime,
            begun.elapsed().as_secs_f64()
        ));
        let times = deploy::Times { within: arguments.within, healthy_after: arguments.healthy_after };
        deploy::carry_out(&context, console, plan, times, report).await?;
        examine(&context, plan, &arguments.gate, report, console).await;
        Ok(())
    };
    if let Err(failure) = done.await {
        console.line(&report.broke(begun, failure));
    }
}

/// Shows the findings. They count as a check only if the user has asked for that.
async fn examine(context: &Context, plan: &Plan, gate: &Gate, report: &mut Report, console: &Console) {
    let begun = Instant::now();
    let request = CheckRequest { dismissals: gate.dismiss.clone(), ..CheckRequest::default() };
    let outcome = context.client.ask(Kind::Read, request).await.and_then(|mut response| {
        let resources = response.findings.iter_mut().flat_map(|one| one.resource.iter_mut().chain(&mut one.affected));
        resources.for_each(|resource| plan.place(resource));
        let lines = findings::lines(&response.findings, Detail::Usual);
        gate.admit(&response.findings).map_err(|failure| Failure::Wait(format!("{failure}\n{}", lines.join("\n"))))?;
        lines.iter().for_each(|line| console.line(line));
        report.findings = lines.join("\n");
        Ok(())
    });
    if gate.fail_on_findings {
        let position = report.add("drydock", "nothing fails here or would fail on AWS".to_owned());
        console.line(&report.ended(position, begun, outcome));
    } else if let Err(failure) = outcome {
        console.line(&format!("note: the findings couldn't be read: {failure}"));
    }
}

/// Gives the verdict, on the screen and in the files that are asked for.
fn tell(arguments: &Arguments, report: &Report, console: &Console) -> Result<(), Failure> {
    console.line(&report.verdict());
    let writing = |file: &Path| Failure::system(format!("can't write {}", file.display()));
    if let Some(file) = &arguments.junit {
        std::fs::write(file, junit_report::document(report)).map_err(writing(file))?;
    }
    let of_job = || std::env::var_os(SUMMARY_VARIABLE).filter(|file| !file.is_empty()).map(PathBuf::from);
    if let Some(file) = arguments.summary.clone().or_else(of_job) {
        let page = std::fs::File::options().create(true).append(true).open(&file);
        let written = page.and_then(|mut page| page.write_all(summary::section(report).as_bytes()));
        written.map_err(writing(&file))?;
    }
    report.code.map_or(Ok(()), |code| Err(Failure::Ended(code)))
}
