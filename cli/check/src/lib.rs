//! `drydock check`: what fails here, and what would fail on AWS. This crate has the options and the reports. `drydock-stacks` deploys
//! the files, and `drydock-check` has the rules.

mod bounds;
mod change;
mod explain;
mod files;
mod formats;
mod markdown;
mod options;
mod path;
mod sarif;
mod summary;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use drydock_check::dismissal;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_WAIT, Failure};
use drydock_client::findings::ask;
use drydock_client::ids;
use drydock_client::options::Options;
use drydock_client::output::{Screen, secrets};
use drydock_client::runtime::on_one_thread;
use drydock_commands::findings::parse_dismissal;
use drydock_explain::findings::is_failure;
use drydock_explain::short::times;
use drydock_proto::control::{
    CheckRequest, CheckResponse, Consequence, DismissFindingRequest, Dismissal, RestoreFindingRequest,
};
use drydock_stacks::examination::Files;
use formats::{ReportFile, ReportFormat, Style};
use options::Templates;
use summary::{Demand, Summary};

/// Arguments of the command.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Arguments {
    #[command(subcommand)]
    verb: Option<Verb>,
    /// Checks a folder or files, without a cluster, Docker or credentials: Terraform, Terragrunt, CloudFormation, SAM, the CDK, Compose,
    /// or task definitions and services. Exits with 4 if no service could be judged, or a part of an update wasn't checked.
    #[arg(value_name = "PATH", conflicts_with_all = ["files", "cdk", "service", "task"])]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    templates: Templates,
    /// Shows only the findings that concern this service of the running cluster.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["files", "cdk"])]
    service: Option<String>,
    /// Shows only the findings that concern this task.
    #[arg(long, value_name = "ID", conflicts_with_all = ["files", "cdk"])]
    task: Option<String>,
    /// Dismisses a finding for this run. RESOURCE is a name, a logical id, an id or an ARN. Can be repeated.
    #[arg(long, value_name = "NAME:RESOURCE", value_parser = parse_dismissal)]
    dismiss: Vec<Dismissal>,
    /// The format of the report [default: text, or the format of --output].
    #[arg(long, value_enum)]
    format: Option<ReportFormat>,
    /// Also writes the report to a file, such as sarif=drydock.sarif. Can be repeated.
    #[arg(long, value_name = "FORMAT=FILE", value_parser = ReportFile::parse)]
    report: Vec<ReportFile>,
    /// Checks the update from an earlier version too: a git revision, or a file or folder in place of the last path. Findings that the
    /// earlier version already has don't fail the check.
    #[arg(long, value_name = "REF", conflicts_with_all = ["service", "task"])]
    against: Option<String>,
    /// Exits with 4 only for failures with these consequences [default: all]. `incomplete` adds an incomplete check.
    #[arg(long, value_enum, value_name = "OUTCOME", value_delimiter = ',')]
    fail_on: Vec<FailOn>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum FailOn {
    /// A service's permissions or network are undecided, a declared service is absent, or there is no service.
    Incomplete,
    /// AWS refuses a request, so the deployment fails.
    Refused,
    /// Tasks don't start or keep being replaced, or the deployment hangs.
    NeverSteady,
    /// An update takes data away from the application.
    LosesData,
    /// Clients' requests fail.
    Downtime,
    /// The stack deploys, but a part of it doesn't work.
    BrokenFeature,
}

impl FailOn {
    const fn consequence(self) -> Option<Consequence> {
        match self {
            Self::Incomplete => None,
            Self::Refused => Some(Consequence::Refused),
            Self::NeverSteady => Some(Consequence::NeverSteady),
            Self::LosesData => Some(Consequence::LosesData),
            Self::Downtime => Some(Consequence::Downtime),
            Self::BrokenFeature => Some(Consequence::BrokenFeature),
        }
    }
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Follows a connection as AWS would, and shows each hop. Exits with 4 if a hop blocks.
    Path(Box<path::Arguments>),
    /// Prints the page of a rule: its reason, a failing and a passing example, and its sources.
    Explain(explain::Arguments),
    /// Dismisses a finding in the running cluster, until it is restored.
    Dismiss {
        /// The finding's name, and its resource's name, logical id, id or ARN.
        #[arg(value_name = "NAME:RESOURCE", value_parser = parse_dismissal)]
        finding: Dismissal,
    },
    /// Removes a dismissal. `drydock check --wide` lists the dismissals.
    Restore {
        /// The finding, as it was dismissed.
        #[arg(value_name = "NAME:RESOURCE", value_parser = parse_dismissal)]
        finding: Dismissal,
    },
}

impl Arguments {
    /// Whether the command examines files or explains a rule, and so needs no cluster.
    #[must_use]
    pub fn is_offline(&self) -> bool {
        let names_files = self.given_templates().is_given() || self.against.is_some() || !self.paths.is_empty();
        names_files || matches!(self.verb, Some(Verb::Explain(_)))
    }

    fn paths(&self) -> &[PathBuf] {
        if self.paths.is_empty() { self.given_templates().paths() } else { &self.paths }
    }

    fn files(&self) -> Result<Files<'_>, Failure> {
        if self.paths.is_empty() {
            self.given_templates().files(self.verb.is_none())
        } else {
            Ok(Files::Project(&self.paths))
        }
    }

    fn demand(&self) -> Demand {
        if self.fail_on.contains(&FailOn::Incomplete) {
            Demand::AllServices
        } else if self.is_of_files() {
            Demand::AnyService
        } else {
            Demand::Nothing
        }
    }

    fn is_of_files(&self) -> bool {
        self.templates.is_given() || !self.paths.is_empty()
    }

    fn consequences(&self) -> Vec<Consequence> {
        self.fail_on.iter().filter_map(|outcome| outcome.consequence()).collect()
    }

    fn given_templates(&self) -> &Templates {
        if let Some(Verb::Path(path)) = &self.verb { &path.templates } else { &self.templates }
    }
}

/// Runs a command that [needs no cluster](Arguments::is_offline).
///
/// # Errors
/// A file is wrong, or something would fail on AWS.
pub fn run_offline(arguments: &Arguments, options: &Options, screen: Screen) -> Result<(), Failure> {
    match &arguments.verb {
        Some(Verb::Explain(rule)) => explain::run(rule, &screen),
        _ => on_one_thread(files::run(arguments, options.region.as_deref(), screen)),
    }
}

/// Runs the command on a cluster.
///
/// # Errors
/// Those of the calls, or something fails or would fail on AWS.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    match &arguments.verb {
        None => check(context, &arguments).await,
        Some(Verb::Path(path)) => path::in_cluster(path, context).await,
        Some(Verb::Explain(rule)) => explain::run(rule, &context.screen),
        Some(Verb::Dismiss { finding }) => dismiss(context, finding).await,
        Some(Verb::Restore { finding }) => restore(context, finding).await,
    }
}

async fn check(context: &Context, arguments: &Arguments) -> Result<(), Failure> {
    let task = match &arguments.task {
        Some(task) => ids::task(context, task).await?,
        None => String::new(),
    };
    let request = CheckRequest {
        region: context.client.region().unwrap_or_default().to_owned(),
        cluster: if context.cluster_is_named { context.cluster.clone() } else { String::new() },
        service: arguments.service.clone().unwrap_or_default(),
        task,
        stack: arguments.templates.stack.clone().unwrap_or_default(),
        allow_stale: false,
        configuration_only: false,
        dismissals: arguments.dismiss.clone(),
    };
    let response = ask(&context.client, request).await?;
    if response.coverage.is_none() {
        return Err(Failure::Other(
            "the controller is too old to say what it has judged: upgrade the cluster".to_owned(),
        ));
    }
    report(arguments, response, None, &context.screen)
}

/// Applies `--dismiss`, and prints the report in the chosen format. In SARIF, findings without a file get `fallback_file`.
///
/// # Errors
/// Something fails or would fail on AWS, or the check has judged less than the command line demands.
fn report(
    arguments: &Arguments,
    mut response: CheckResponse,
    fallback_file: Option<&Path>,
    screen: &Screen,
) -> Result<(), Failure> {
    dismissal::apply(&arguments.dismiss, &mut response.findings);
    for wanted in &arguments.dismiss {
        if response.omitted_findings == 0
            && !response.findings.iter().any(|finding| dismissal::matches(wanted, finding))
        {
            screen.note(&format!("note: --dismiss {}:{} matches no finding.", wanted.name, wanted.resource));
        }
    }
    secrets::mask().hide_in_report(&mut response);
    let summary = Summary { response: &response, demand: arguments.demand() };
    let style = Style { format: arguments.format, is_of_files: arguments.is_of_files(), fallback_file };
    let mut inputs = arguments.paths().iter().map(PathBuf::as_path).chain(fallback_file);
    if let Some(input) = inputs.find(|input| arguments.report.iter().any(|file| file.replaces(input))) {
        return Err(Failure::Usage(format!("--report would overwrite {}, which is being checked", input.display())));
    }
    let printed = formats::show(summary, style, screen);
    arguments.report.iter().try_for_each(|file| file.write(summary, style, screen))?;
    let fails = summary.fails(&arguments.consequences());
    if !fails && response.findings.iter().any(is_failure) {
        screen.note("note: --fail-on selects none of these failures, so the exit code is 0.");
    }
    conclude(printed, fails)
}

/// A reader who closes the output early, as `head` does, still gets the verdict as the exit code.
fn conclude(printed: Result<(), Failure>, has_failed: bool) -> Result<(), Failure> {
    match printed {
        Ok(()) | Err(Failure::OutputClosed) if has_failed => Err(Failure::Ended(EXIT_WAIT)),
        printed => printed,
    }
}

async fn dismiss(context: &Context, finding: &Dismissal) -> Result<(), Failure> {
    let response =
        context.client.ask(Kind::Idempotent, DismissFindingRequest { dismissal: Some(finding.clone()) }).await?;
    context.screen.answer_line(&response, || {
        let matched = times(response.matched_findings, "finding");
        format!("dismissed {}:{}, which matches {matched} now", finding.name, finding.resource)
    })
}

async fn restore(context: &Context, finding: &Dismissal) -> Result<(), Failure> {
    let response = context.client.ask(Kind::Once, RestoreFindingRequest { dismissal: Some(finding.clone()) }).await?;
    context.screen.answer_line(&response, || format!("restored {}:{}", finding.name, finding.resource))
}
