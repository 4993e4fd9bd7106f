//! `drydock check`: what fails here, and what would fail on AWS.

mod base;
mod bounds;
pub(crate) mod change;
mod explain;
mod fields;
mod formats;
mod markdown;
mod offline;
mod path;
mod rehearsal;
mod sarif;
mod summary;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

pub use base::{Base, Files};
pub use change::Transition;
use clap::{Args, Subcommand};
use drydock_account::Catalog;
use drydock_check::dismissal;
use drydock_check::offline::Outside;
use drydock_client::client::{Client, Kind};
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_WAIT, Failure};
use drydock_client::ids;
use drydock_client::output::reminder::Reminder;
use drydock_client::output::{Screen, secrets};
use drydock_explain::findings::{counts, is_failure};
use drydock_explain::short::times;
use drydock_proto::control::{
    CheckRequest, CheckResponse, Consequence, DismissFindingRequest, Dismissal, Finding, RestoreFindingRequest,
};
pub use formats::painted;
use formats::{ReportFile, ReportFormat, Style};
use offline::Templates;
pub use offline::{DEFAULT_STACK, Version, check_stack_name, examine_change, examine_templates, note_matched_files};
pub(crate) use offline::{now, stack_of};
use summary::{Demand, Summary};

use crate::stack::source::Wanted;

/// The wait for the findings. A check analyses every application, which takes a busy controller much longer than other reads.
const CHECK_MAX: Duration = Duration::from_secs(60);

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

/// The options of the commands that end with a check.
#[derive(Debug, Args)]
pub struct Gate {
    /// Exits with 4 if a finding says that something fails here or would fail on AWS.
    #[arg(long)]
    pub fail_on_findings: bool,
    /// Dismisses a finding for this run. Can be repeated.
    #[arg(long, value_name = "NAME:RESOURCE", value_parser = parse_dismissal)]
    pub dismiss: Vec<Dismissal>,
}

impl Gate {
    /// Fails if the user has asked for that, and a finding is a failure.
    pub fn admit(&self, findings: &[Finding]) -> Result<(), Failure> {
        let failures: Vec<Finding> = findings.iter().filter(|finding| is_failure(finding)).cloned().collect();
        if failures.is_empty() || !self.fail_on_findings {
            return Ok(());
        }
        Err(Failure::Wait(format!("the check has failed: {}", counts(&failures))))
    }
}

fn parse_dismissal(text: &str) -> Result<Dismissal, String> {
    let (name, resource) = text.split_once(':').ok_or("write NAME:RESOURCE, such as no-route:PrivateRoutes")?;
    let parsed = Dismissal { name: name.to_owned(), resource: resource.to_owned() };
    dismissal::validate(&parsed)?;
    Ok(parsed)
}

impl Arguments {
    /// Whether the command examines templates or explains a rule, and so needs no cluster.
    #[must_use]
    pub fn is_offline(&self) -> bool {
        matches!(self.verb, Some(Verb::Explain(_)))
            || ((self.given_templates().is_given() || self.against.is_some()) && self.paths().is_empty())
    }

    /// The folders and files to check as a project. Those of `-f` count too.
    #[must_use]
    pub fn paths(&self) -> &[PathBuf] {
        if self.paths.is_empty() { self.templates.project_files() } else { &self.paths }
    }

    /// The value of `--account-id`.
    #[must_use]
    pub fn account_id(&self) -> Option<&str> {
        self.templates.account_id.as_deref()
    }

    /// Reads the file of `--account`.
    ///
    /// # Errors
    /// The file is wrong, or describes another region.
    pub fn saved_account(&self, region: Option<&str>) -> Result<Option<Arc<Catalog>>, Failure> {
        self.given_templates().saved_account(region)
    }

    /// The value of `--stack`.
    #[must_use]
    pub fn stack(&self) -> Option<&str> {
        self.templates.stack.as_deref()
    }

    /// Gives the stacks the parameters and tags of the command line.
    ///
    /// # Errors
    /// A file of parameters is wrong, or no stack has a parameter.
    pub fn give_inputs(&self, stacks: &mut [Wanted]) -> Result<(), Failure> {
        self.templates.inputs.give_to(stacks)
    }

    /// The value of `--against`.
    #[must_use]
    pub fn against(&self) -> Option<&str> {
        self.against.as_deref()
    }

    /// Like [`Self::give_inputs`], for the earlier version of the stacks.
    ///
    /// # Errors
    /// A file of parameters is wrong.
    pub fn give_earlier_inputs(&self, stacks: &mut [Wanted], base: &Base) -> Result<(), Failure> {
        self.templates.give_earlier_inputs(stacks, base)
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

/// Runs the command on templates.
///
/// # Errors
/// A template is wrong, or something would fail on AWS.
pub fn run_offline(context: &Context, arguments: &Arguments) -> Result<(), Failure> {
    let screen = &context.screen;
    if let Some(Verb::Explain(rule)) = &arguments.verb {
        return explain::run(rule, screen);
    }
    let base = arguments.against().map(|name| arguments.given_templates().base(name)).transpose()?;
    let examine = || examine_offline(context, arguments, base.as_ref());
    let Some((response, main_file)) = arguments.sandbox(base.as_ref())?.examine(&[], examine)? else { return Ok(()) };
    report(arguments, response, main_file.as_deref(), screen)
}

/// The findings, and the file that stands for the stacks. `None` if the command follows a path, which has been printed.
fn examine_offline(
    context: &Context,
    arguments: &Arguments,
    base: Option<&Base>,
) -> Result<Option<(CheckResponse, Option<PathBuf>)>, Failure> {
    let templates = arguments.given_templates();
    let stacks = templates.read(context)?;
    let outside = &Outside { account: arguments.saved_account(context.client.region())?, ..Outside::default() };
    let saved = outside.account.as_ref().map(|catalog| &catalog.account);
    let account = saved.map(|saved| saved.account_id.as_str()).or(templates.account_id.as_deref());
    let region = saved.map(|saved| saved.region.as_str());
    if let Some(Verb::Path(path)) = &arguments.verb {
        let deployed = offline::deploy(&stacks, account, region, outside)?;
        return path::in_templates(path, &deployed, &context.screen).map(|()| None);
    }
    let main_file = stacks.last().map(|stack| PathBuf::from(&stack.file));
    let Some(base) = base else { return Ok(Some((examine_templates(&stacks, account, region, outside)?, main_file))) };
    let mut transition = Transition::default();
    let earlier = templates.read_earlier(context, &stacks, base, &mut transition)?;
    let versions = [Version { stacks: &earlier, outside }, Version { stacks: &stacks, outside }];
    let mut response = examine_change(versions, account, region, base, &mut transition)?;
    transition.conclude(&base.name, &mut response);
    Ok(Some((response, main_file)))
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

/// Check.
pub async fn ask(client: &Client, request: CheckRequest) -> Result<CheckResponse, Failure> {
    let _reminder = Reminder::start("the findings");
    client.for_slow_answer(CHECK_MAX).ask(Kind::Read, request).await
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
pub fn report(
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
