//! Examines a project without running it. Root modules are applied to a cluster that has no instances, and templates are deployed in memory.

mod change;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use drydock_account::{Catalog, Progress};
use drydock_check::offline::{Outside, in_terms_of_account};
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Screen;
use drydock_client::sandbox::Sandbox;
use drydock_commands::check::{self, Arguments, Base, Files};
use drydock_commands::stack::source::Wanted;
use drydock_kit::resources::text;
use drydock_local::projects::state;
use drydock_project::init::{Exporters, plan_for_check};
use drydock_project::plan::{Account, Part, Plan, Stack};
use drydock_proto::control::{
    CheckRequest, CheckResponse, Doubt, DoubtfulResource, FindingResource, LocalProject, ProjectFacts,
    PutLocalProjectRequest,
};
use serde_json::Value;

use self::change::Earlier;
use crate::stack::{self, Site};

/// One run of `drydock check PATH`.
pub struct Examination<'a> {
    arguments: &'a Arguments,
    plan: Plan,
    /// The file of `--account`.
    saved_account: Option<Arc<Catalog>>,
    /// The version that `--against` names.
    earlier: Option<Earlier>,
    /// Has the copies and the states, which are removed with this value.
    sandbox: Sandbox,
}

impl<'a> Examination<'a> {
    /// Finds the stacks. The command line's account and region win over the project's.
    ///
    /// # Errors
    /// The paths have no stack, or a file is wrong.
    pub fn prepare(arguments: &'a Arguments, region: Option<&str>, screen: &Screen) -> Result<Self, Failure> {
        let base = arguments.against().map(|name| Base::open(name, arguments.paths(), Files::All)).transpose()?;
        let sandbox = arguments.sandbox(base.as_ref())?;
        sandbox.examine(&[], || Self::read(arguments, region, screen, base, sandbox.clone()))
    }

    fn read(
        arguments: &'a Arguments,
        region: Option<&str>,
        screen: &Screen,
        base: Option<Base>,
        sandbox: Sandbox,
    ) -> Result<Self, Failure> {
        let saved_account = arguments.saved_account(region)?;
        let has_exports = saved_account.as_ref().is_some_and(|catalog| catalog.account.exports.is_some());
        let exporters = if has_exports { Exporters::Account } else { Exporters::Repository };
        let mut plan = plan_for_check(arguments.paths(), exporters)?;
        plan.notes.iter().for_each(|note| screen.note(&format!("note: {note}")));
        if let Some(name) = arguments.stack() {
            choose_stack(&mut plan.parts, name)?;
        } else if let Some(Part { stack: Stack::CloudFormation(template), name: name @ None }) = plan.parts.last_mut()
            && matches!(arguments.paths(), [path] if path.is_file() && path.file_name() == template.template.file_name())
        {
            *name = Some(check::DEFAULT_STACK.to_owned());
        }
        plan.account.id = arguments.account_id().map(str::to_owned).or(plan.account.id);
        plan.account.region = region.map(str::to_owned).or(plan.account.region);
        if let Some(Catalog { account, .. }) = saved_account.as_deref() {
            plan.account.id = Some(account.account_id.clone());
            plan.account.region = Some(account.region.clone());
        }
        let earlier = base.map(|base| Earlier::prepare(base, arguments, &plan, exporters));
        Ok(Self { arguments, plan, saved_account, earlier, sandbox })
    }

    /// The account and the region, as far as they are known.
    #[must_use]
    pub const fn account(&self) -> &Account {
        &self.plan.account
    }

    /// Whether a tool has to call AWS's API.
    #[must_use]
    pub fn needs_cluster(&self) -> bool {
        let earlier = self.earlier.iter().flat_map(Earlier::parts);
        self.plan.parts.iter().chain(earlier).any(|part| matches!(part.stack, Stack::Terraform(_) | Stack::Cdk(_)))
    }

    /// The file that stands for the project in a report.
    #[must_use]
    pub fn main_file(&self) -> Option<PathBuf> {
        self.plan.sources.iter().find(|file| file.is_file()).map(|file| relative(file))
    }

    /// Lets this thread and its children connect only to these ports, unless the user has waived the sandbox.
    ///
    /// # Errors
    /// The kernel refuses the rules.
    pub fn limit_ports(&self, ports: &[u16]) -> std::io::Result<()> {
        if self.sandbox.is_waived() { Ok(()) } else { drydock_client::sandbox::limit_ports(ports) }
    }

    /// Does the work, which is meant to call [`Self::run`], on a thread in the sandbox.
    ///
    /// # Errors
    /// Those of the work, or the sandbox can't be entered.
    pub fn confined<T: Send>(&self, work: impl FnOnce() -> Result<T, Failure> + Send) -> Result<T, Failure> {
        // Only a download may write providers, so this thread gets nothing of their cache but its lock.
        let cache = self.provider_cache();
        let lock = cache.join(stack::CACHE_LOCK);
        if self.plan.parts.iter().any(|part| matches!(part.stack, Stack::Terraform(_))) {
            let created =
                std::fs::create_dir_all(&cache).and_then(|()| File::options().create(true).append(true).open(&lock));
            created.map_err(Failure::system(format!("can't create {}", lock.display())))?;
        }
        self.sandbox.examine(&[lock], work)
    }

    /// The downloads of `drydock dev` are used if there are any, but a check creates no folder that lasts.
    fn cache_folder(&self) -> PathBuf {
        let of_dev = state::projects_folder().ok().and_then(|folder| self.shared_cache(&folder));
        of_dev.unwrap_or_else(|| self.sandbox.own_folder().to_owned())
    }

    /// A check keeps no downloads of its own, so it uses Terraform's cache if the user has one.
    fn provider_cache(&self) -> PathBuf {
        let of_user = std::env::var_os("TF_PLUGIN_CACHE_DIR").and_then(|folder| self.shared_cache(folder.as_ref()));
        of_user.unwrap_or_else(|| self.cache_folder().join(stack::PROVIDER_CACHE))
    }

    /// A cache in the repository could have providers of the repository's own. So could any cache, if the repository chooses the mirrors.
    fn shared_cache(&self, folder: &Path) -> Option<PathBuf> {
        let settings = std::env::var_os("TF_CLI_CONFIG_FILE");
        if settings.is_some_and(|file| !self.sandbox.repositories().is_users(file.as_ref())) {
            return None;
        }
        let folder = std::path::absolute(folder).ok().filter(|folder| !self.sandbox.repositories().controls(folder))?;
        folder.canonicalize().ok().filter(|folder| folder.is_dir())
    }

    /// Deploys and examines all stacks.
    ///
    /// # Errors
    /// A stack can't be evaluated, or its tool is missing.
    pub async fn run(&self, context: Context) -> Result<CheckResponse, Failure> {
        let site = self.site(context, &self.plan);
        let mut stacks = Stacks::read(&self.plan, &site).await?;
        self.arguments.give_inputs(&mut stacks.templates)?;
        let mut response = match &self.earlier {
            Some(earlier) => Box::pin(self.examine_change(earlier, &stacks, site)).await?,
            None => Box::pin(self.examine(&stacks, &site)).await?,
        };
        let in_findings =
            response.findings.iter_mut().flat_map(|finding| finding.resource.iter_mut().chain(&mut finding.affected));
        let services = response.coverage.iter_mut().flat_map(|coverage| &mut coverage.services);
        let changes = response.comparison.iter_mut().flat_map(|comparison| &mut comparison.changes);
        let others = services.map(|covered| &mut covered.service).chain(changes.map(|change| &mut change.resource));
        for resource in in_findings.chain(others.flatten()) {
            self.place(resource);
        }
        Ok(response)
    }

    /// Both versions of a project have the same name, and share their states and their stand-ins.
    fn site(&self, context: Context, plan: &Plan) -> Site {
        let mut site = Site::new(context, &self.plan.name, plan, self.sandbox.work_folder(), &self.cache_folder());
        for (source, value) in self.saved_account.iter().flat_map(|catalog| catalog.account.values()) {
            site.account.values.entry(source).or_insert_with(|| value.into());
        }
        Site {
            is_check: true,
            provider_cache: self.provider_cache(),
            saved_account: self.saved_account.clone(),
            ..site
        }
    }

    async fn examine(&self, stacks: &Stacks, site: &Site) -> Result<CheckResponse, Failure> {
        let mut response = Box::pin(examine_modules(&stacks.modules, site)).await?;
        if !stacks.templates.is_empty() {
            let Account { id, region, .. } = &self.plan.account;
            add(
                &mut response,
                check::examine_templates(&stacks.templates, id.as_deref(), region.as_deref(), &stacks.outside)?,
            );
        }
        Ok(response)
    }

    /// Names the user's own file, as it is reached from the working folder.
    fn place(&self, resource: &mut FindingResource) {
        if resource.file.is_empty() {
            return;
        }
        let mut file = self.plan.folder.join(&resource.file);
        if file.starts_with(self.sandbox.work_folder()) {
            let origin = self.plan.parts.iter().find_map(|part| match &part.stack {
                Stack::Converted(converted) if part.name.as_ref().is_none_or(|name| *name == resource.stack) => {
                    converted.places.get(&resource.logical_id).cloned()
                }
                _ => None,
            });
            // A generated template is gone when the report is read.
            (file, resource.line) = origin.unwrap_or_default();
        }
        resource.file = relative(&file).display().to_string();
    }
}

/// The stacks of one version of a project.
#[derive(Default)]
struct Stacks {
    modules: Vec<Part>,
    templates: Vec<Wanted>,
    outside: Outside,
}

impl Stacks {
    /// Synthesizes and converts the templates, and gives them the project's values.
    async fn read(plan: &Plan, site: &Site) -> Result<Self, Failure> {
        let mut stacks = Self::default();
        for part in &plan.parts {
            match Box::pin(stack::templates(part, site)).await? {
                Some(templates) => stacks.templates.extend(templates),
                None => stacks.modules.push(part.clone()),
            }
        }
        stacks.outside = Outside { account: site.saved_account.clone(), ..outside(&plan.account, &site.facts.take()) };
        for wanted in &mut stacks.templates {
            for name in &wanted.declared {
                if let Some(value) = stacks.outside.given.get(&format!("parameter.{name}")) {
                    wanted.parameters.entry(name.clone()).or_insert_with(|| value.clone());
                }
            }
        }
        Ok(stacks)
    }
}

/// Applies `--stack`. A project's stack needs the stacks before it, and any other name is for the last stack.
fn choose_stack(parts: &mut Vec<Part>, name: &str) -> Result<(), Failure> {
    if let Some(position) = parts.iter().position(|part| part.name.as_deref() == Some(name)) {
        parts.truncate(position + 1);
        return Ok(());
    }
    match parts.last_mut() {
        Some(Part { stack: Stack::Cdk(app), .. }) => app.stack = Some(name.to_owned()),
        Some(Part { stack: Stack::CloudFormation(_) | Stack::Converted(_), name: own }) => {
            check::check_stack_name(name)?;
            *own = Some(name.to_owned());
        }
        _ => return Err(Failure::Usage(format!("the project has no stack {name}. Give a root module by its path"))),
    }
    Ok(())
}

/// A value of `drydock.yaml` as a template gets it. A list counts as its items with commas between them.
pub(crate) fn plain(value: &Value) -> String {
    value.as_array().map_or_else(|| text(value), |all| all.iter().map(text).collect::<Vec<_>>().join(","))
}

/// The project's `values`, and the placeholders that a CDK app's lookups have got.
fn outside(account: &Account, facts: &ProjectFacts) -> Outside {
    let invented = facts.doubts.iter().flat_map(|one| one.ids.iter().map(|id| (id.clone(), one.source.clone())));
    Outside {
        given: account.values.iter().map(|(source, value)| (source.clone(), plain(value))).collect(),
        invented: invented.collect(),
        ..Outside::default()
    }
}

fn relative(file: &Path) -> PathBuf {
    let here = std::env::current_dir().and_then(|here| here.canonicalize());
    here.ok().and_then(|here| file.strip_prefix(here).ok()).unwrap_or(file).to_owned()
}

async fn examine_modules(modules: &[Part], site: &Site) -> Result<CheckResponse, Failure> {
    if modules.is_empty() {
        return Ok(CheckResponse::default());
    }
    let Context { client, screen, .. } = &site.context;
    // A cluster that has a project holds its deliveries to other machines, such as the confirmations of webhooks.
    let project =
        Some(LocalProject { name: "check".to_owned(), state_id: "check".to_owned(), ..LocalProject::default() });
    client.ask(Kind::Idempotent, PutLocalProjectRequest { project: project.clone(), facts: None }).await?;
    let outcome = Box::pin(stack::deploy(modules, site)).await;
    let (mut facts, lines) = stack::inventions::conclude(site).await?;
    lines.iter().for_each(|line| screen.note(line));
    outcome?;
    let rebuilt = site.surroundings().await?.conclude_rebuilding().await?;
    facts.doubts.extend(gaps(&rebuilt));
    let saved_at = site.saved_account.iter().map(|catalog| &catalog.account.saved_at);
    facts.assumptions.extend(saved_at.map(|time| format!("The check uses the facts that were saved at {time}.")));
    client.ask(Kind::Idempotent, PutLocalProjectRequest { project, facts: Some(facts) }).await?;
    let request = CheckRequest { configuration_only: true, ..CheckRequest::default() };
    let mut response = check::ask(client, request).await?;
    in_terms_of_account(&rebuilt, &mut response.findings);
    Ok(response)
}

/// The copies of saved resources that may differ from the account's.
fn gaps(rebuilt: &Progress) -> impl Iterator<Item = DoubtfulResource> {
    rebuilt.gaps().map(|(id, fact)| DoubtfulResource {
        ids: vec![id.to_owned()],
        doubt: Doubt::Incomplete.into(),
        source: fact.to_owned(),
        respects: Vec::new(),
    })
}

fn add(all: &mut CheckResponse, more: CheckResponse) {
    all.findings.extend(more.findings);
    all.findings.sort_by_key(drydock_proto::control::Finding::verdict);
    all.examined_resources += more.examined_resources;
    if let Some(coverage) = more.coverage {
        let sum = all.coverage.get_or_insert_default();
        sum.services.extend(coverage.services);
        sum.assumptions.extend(coverage.assumptions);
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use drydock_client::client::Client;
    use drydock_client::output::Format;
    use drydock_project::plan::{Cdk, Terraform};

    use super::*;

    const TASK: &str = r#"{
  "family": "web", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"],
  "cpu": "256", "memory": "512",
  "executionRoleArn": "${ROLE}",
  "containerDefinitions": [
    { "name": "web", "image": "<IMAGE>",
      "readonlyRootFilesystem": false,
      "portMappings": [{ "containerPort": 8080,
        "hostPort": 8080 }],
      "logConfiguration": { "logDriver": "awslogs", "options": { "awslogs-group": "a", "awslogs-region": "us-east-1", "awslogs-stream-prefix": "a" } } }]
}"#;
    const SERVICE: &str = r#"{
  "serviceName": "web", "healthCheckGracePeriodSeconds": 10,
  "loadBalancers": [{ "targetGroupArn": "", "containerName": "web",
    "containerPort":8080 }]
}"#;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    async fn examine(files: &[(&str, &str)]) -> CheckResponse {
        let folder = tempfile::tempdir().unwrap();
        files.iter().for_each(|(name, text)| std::fs::write(folder.path().join(name), text).unwrap());
        let Line { arguments } = Line::parse_from(["check", folder.path().to_str().unwrap()]);
        let screen = Screen::of_process(Format::Table);
        // The client never connects.
        let client = Client::new("127.0.0.1:1", false).unwrap();
        let context = Context { client, screen, cluster: "default".into(), cluster_is_named: false };
        Examination::prepare(&arguments, None, &screen).unwrap().run(context).await.unwrap()
    }

    fn failures(response: &CheckResponse) -> Vec<String> {
        let failures = response.findings.iter().filter(|finding| drydock_check::is_failure(finding));
        let resources = failures.filter_map(|finding| finding.resource.as_ref());
        resources.map(|one| format!("{}:{}", one.file.rsplit('/').next().unwrap(), one.line)).collect()
    }

    #[tokio::test]
    async fn a_mistake_in_a_bare_file_has_the_line_of_its_field() {
        for (right, wrong, expected) in [
            ("\"512\"", "\"8192\"", "task.json:3"),
            ("readonlyRootFilesystem", "readonlyRootFilesytem", "task.json:7"),
            ("\"hostPort\": 8080", "\"hostPort\": 80", "task.json:9"),
            ("awslogs-stream-prefix", "awslogs-datetime-format", "task.json:10"),
            (":8080", ":80", "service.json:4"),
        ] {
            let response = examine(&[
                ("drydock.yaml", "ecs: { file: task.json, service_file: service.json }"),
                ("task.json", &TASK.replace(right, wrong)),
                ("service.json", &SERVICE.replace(right, wrong)),
            ])
            .await;
            assert_eq!(failures(&response), [expected], "{wrong}: {response:#?}");
        }
    }

    #[tokio::test]
    async fn a_template_gets_the_values_of_its_project() {
        let template = "Parameters: {Delay: {Type: Number}}\nResources:
  A: {Type: AWS::SQS::Queue, Properties: {DelaySeconds: !Ref Delay}}
  B: {Type: AWS::SQS::Queue, Properties: {DelaySeconds: !ImportValue delay}}";
        let project = "cloudformation: stack.yaml\nvalues: { parameter.Delay: 5000, import.delay: 5000 }";
        let response = examine(&[("drydock.yaml", project), ("stack.yaml", template)]).await;
        assert_eq!(failures(&response), ["stack.yaml:3", "stack.yaml:4"], "{response:#?}");
    }

    #[test]
    fn a_saved_account_takes_the_place_of_a_neighbouring_exporter() {
        let folder = tempfile::tempdir().unwrap();
        let queue = "Resources: { Queue: { Type: AWS::SQS::Queue, Properties: { QueueName: NAME } } }\n";
        let exporter = queue.replace("NAME", "a") + "Outputs: { A: { Value: b, Export: { Name: queue-name } } }";
        let account =
            r#"{ "Format": 1, "AccountId": "123456789012", "Region": "eu-west-1", "SavedAt": "", "Exports": {} }"#;
        let importer = queue.replace("NAME", "!ImportValue queue-name");
        for (name, text) in [("app.yaml", &*importer), ("base.yaml", &exporter), ("account.json", account)] {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        let stacks = |more: &[&str]| {
            let line = ["check", "FOLDER/app.yaml"].iter().chain(more);
            let Line { arguments } =
                Line::parse_from(line.map(|word| word.replace("FOLDER", folder.path().to_str().unwrap())));
            Examination::prepare(&arguments, None, &Screen::of_process(Format::Table)).unwrap().plan.parts.len()
        };
        assert_eq!([stacks(&[]), stacks(&["--account", "FOLDER/account.json"])], [2, 1]);
    }

    #[test]
    fn the_option_for_a_stack_is_never_ignored() {
        let module = |name: &str| Part { name: Some(name.into()), stack: Stack::Terraform(Terraform::default()) };
        let mut parts = vec![module("network"), module("app"), module("jobs")];
        choose_stack(&mut parts, "app").unwrap();
        assert_eq!(parts, [module("network"), module("app")]);
        assert!(choose_stack(&mut parts, "other").is_err());

        let mut parts = vec![Stack::Cdk(Cdk::default()).into()];
        choose_stack(&mut parts, "Prod/Web").unwrap();
        assert_eq!(parts[0].stack, Stack::Cdk(Cdk { stack: Some("Prod/Web".into()), ..Cdk::default() }));

        let mut parts = vec![Stack::CloudFormation(drydock_project::plan::CloudFormation::default()).into()];
        assert!(choose_stack(&mut parts, "../a").is_err());
        choose_stack(&mut parts, "shop").unwrap();
        assert_eq!(parts[0].name.as_deref(), Some("shop"));
    }
}
