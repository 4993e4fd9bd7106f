//! Examines a project without running it. Root modules are applied to a cluster that has no instances, and templates are deployed in memory.

mod change;
mod files;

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
use drydock_project::init::Exporters;
use drydock_project::plan::{Account, Part, Plan, Stack};
use drydock_proto::control::{
    CheckRequest, CheckResponse, Doubt, DoubtfulResource, FindingResource, LocalProject, ProjectFacts,
    PutLocalProjectRequest,
};

use self::change::Earlier;
use crate::earlier::Base;
use crate::in_memory::{self, Deployed};
use crate::site::{CACHE_LOCK, PROVIDER_CACHE, plain};
use crate::templates::StackInputs;
use crate::templates::source::Wanted;
use crate::{Definition, Site, definition, deploy, inventions};

pub use self::files::Files;

/// What is examined. The account and the region win over the project's, and a saved account wins over both.
#[derive(Debug)]
pub struct Request<'a> {
    /// Where the stacks are.
    pub files: Files<'a>,
    /// The stack to examine with those before it, or else the name of the last template's stack.
    pub stack: Option<&'a str>,
    /// The account's twelve digits.
    pub account_id: Option<&'a str>,
    /// The region of the stacks that don't name one.
    pub region: Option<&'a str>,
    /// Its resources are used instead of stand-ins.
    pub saved_account: Option<Arc<Catalog>>,
    /// The parameters and tags of templates.
    pub inputs: &'a StackInputs,
    /// The version whose update to this one is examined too.
    pub base: Option<Base>,
    /// The folder with the downloads of `drydock dev`.
    pub downloads: Option<PathBuf>,
}

/// One examination of a project.
pub struct Examination<'a> {
    inputs: &'a StackInputs,
    downloads: Option<PathBuf>,
    plan: Plan,
    /// The file of `--account`.
    saved_account: Option<Arc<Catalog>>,
    /// The version that `--against` names.
    earlier: Option<Earlier>,
    /// Has the copies and the states, which are removed with this value.
    sandbox: Sandbox,
}

impl<'a> Examination<'a> {
    /// Finds the stacks. Call it inside the sandbox.
    ///
    /// # Errors
    /// The paths have no stack, or a file is wrong.
    pub fn prepare(request: Request<'a>, sandbox: Sandbox, screen: &Screen) -> Result<Self, Failure> {
        let Request { files, stack, account_id, region, saved_account, inputs, base, downloads } = request;
        let saved = saved_account.as_ref().map(|catalog| &catalog.account);
        let has_exports = saved.is_some_and(|saved| saved.exports.is_some());
        let exporters = if has_exports { Exporters::Account } else { Exporters::Repository };
        let mut plan = files.find(files.paths(), exporters)?;
        plan.notes.iter().for_each(|note| screen.note(&format!("note: {note}")));
        files.choose(&mut plan.parts, stack)?;
        let Account { id, region: own_region, .. } = &mut plan.account;
        *id = saved.map(|saved| &*saved.account_id).or(account_id).map(str::to_owned).or(id.take());
        *own_region = saved.map(|saved| &*saved.region).or(region).map(str::to_owned).or(own_region.take());
        let earlier = base.map(|base| Earlier::prepare(base, files, &plan, exporters)).transpose()?;
        Ok(Self { inputs, downloads, plan, saved_account, earlier, sandbox })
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
        let lock = cache.join(CACHE_LOCK);
        if self.plan.parts.iter().any(|part| matches!(part.stack, Stack::Terraform(_))) {
            let created =
                std::fs::create_dir_all(&cache).and_then(|()| File::options().create(true).append(true).open(&lock));
            created.map_err(Failure::system(format!("can't create {}", lock.display())))?;
        }
        self.sandbox.examine(&[lock], work)
    }

    /// The downloads of `drydock dev` are used if there are any, but a check creates no folder that lasts.
    fn cache_folder(&self) -> PathBuf {
        let of_dev = self.downloads.as_ref().and_then(|folder| self.shared_cache(folder));
        of_dev.unwrap_or_else(|| self.sandbox.own_folder().to_owned())
    }

    /// A check keeps no downloads of its own, so it uses Terraform's cache if the user has one.
    fn provider_cache(&self) -> PathBuf {
        let of_user = std::env::var_os("TF_PLUGIN_CACHE_DIR").and_then(|folder| self.shared_cache(folder.as_ref()));
        of_user.unwrap_or_else(|| self.cache_folder().join(PROVIDER_CACHE))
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
        self.inputs.give_to(&mut stacks.templates)?;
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

    /// Deploys only the templates, for questions about their resources.
    ///
    /// # Errors
    /// A template isn't well-formed.
    pub async fn deploy_templates(&self, context: Context) -> Result<Deployed, Failure> {
        let mut stacks = Stacks::read(&self.plan, &self.site(context, &self.plan)).await?;
        self.inputs.give_to(&mut stacks.templates)?;
        let Account { id, region, .. } = &self.plan.account;
        in_memory::deploy(&stacks.templates, id.as_deref(), region.as_deref(), &stacks.outside)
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
                in_memory::examine_templates(&stacks.templates, id.as_deref(), region.as_deref(), &stacks.outside)?,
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
            // A generated template is gone when the report is read.
            (file, resource.line) = Default::default();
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
            match Box::pin(definition(&part.stack, &site.of_part(part))).await? {
                Definition::Templates(templates) => stacks.templates.extend(templates),
                Definition::Module(_) => stacks.modules.push(part.clone()),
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
    let outcome = Box::pin(deploy(modules, site)).await;
    let (mut facts, lines) = inventions::conclude(site).await?;
    lines.iter().for_each(|line| screen.note(line));
    outcome?;
    let rebuilt = site.surroundings().await?.conclude_rebuilding().await?;
    facts.doubts.extend(gaps(&rebuilt));
    let saved_at = site.saved_account.iter().map(|catalog| &catalog.account.saved_at);
    facts.assumptions.extend(saved_at.map(|time| format!("The check uses the facts that were saved at {time}.")));
    client.ask(Kind::Idempotent, PutLocalProjectRequest { project, facts: Some(facts) }).await?;
    let request = CheckRequest { configuration_only: true, ..CheckRequest::default() };
    let mut response = drydock_client::findings::ask(client, request).await?;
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
    use drydock_client::client::Client;
    use drydock_client::output::Format;
    use drydock_client::sandbox::Wishes;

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

    fn prepare<'a>(paths: &'a [PathBuf], inputs: &'a StackInputs, account: Option<&str>) -> Examination<'a> {
        let saved_account =
            account.map(|text| Catalog::new(drydock_account::SavedAccount::parse(text).unwrap()).into());
        let (stack, account_id, region, base, downloads) = Default::default();
        let request =
            Request { files: Files::Project(paths), stack, account_id, region, saved_account, inputs, base, downloads };
        let wishes = Wishes { checked: paths.to_vec(), inputs: Vec::new(), readable: Vec::new(), is_waived: false };
        Examination::prepare(request, Sandbox::new(&wishes).unwrap(), &Screen::of_process(Format::Table)).unwrap()
    }

    async fn examine(files: &[(&str, &str)]) -> CheckResponse {
        let folder = tempfile::tempdir().unwrap();
        files.iter().for_each(|(name, text)| std::fs::write(folder.path().join(name), text).unwrap());
        let screen = Screen::of_process(Format::Table);
        // The client never connects.
        let client = Client::new("127.0.0.1:1", false).unwrap();
        let context = Context { client, screen, cluster: "default".into(), cluster_is_named: false };
        prepare(&[folder.path().to_owned()], &StackInputs::default(), None).run(context).await.unwrap()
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
            (": 8080 }]", ": 8080 }], \"stopTimeout\": 500", "task.json:9"),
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
        for (name, text) in [("app.yaml", &*importer), ("base.yaml", &exporter)] {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        let stacks =
            |account| prepare(&[folder.path().join("app.yaml")], &StackInputs::default(), account).plan.parts.len();
        assert_eq!([stacks(None), stacks(Some(account))], [2, 1]);
    }
}
