//! Prepares the mirror for Terraform: copies the stack, installs its modules and providers, and applies the rules to every module.

mod modules;
mod values;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Once;

use drydock_client::failure::Failure;
use drydock_client::programs::Purpose;
use drydock_project::plan::Terraform;
use drydock_terraform::{
    Configuration, Instance, LockedProvider, Module, OUTDATED_PROVIDER, Reader, Repair, Replaced, Setting,
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::mirror::{Listing, Mirror};
use super::report;
use super::survey::{LOCK_FILE, Survey, unreadable};
use crate::environment::{find_program, find_untrusted_program};
use crate::progress::Progress;
use crate::site::CACHE_LOCK;
use crate::tool::{Runner, Tool};
use crate::{Site, files, shims, tool};

pub(super) const STATE_FILE: &str = "terraform.tfstate";
const OVERRIDE_FILE: &str = "zz_drydock_override.tf.json";
const VARIABLES_FILE: &str = "variables.tfvars.json";
/// Lists the settings that the copy lacks.
const IGNORED_FILE: &str = "ignored.txt";
/// A note names this many things, and counts the others.
const NAMES_MAX: usize = 4;
const LOGINS_NOTE: &str = "note: downloads of modules and providers may use your logins for Git and Terraform's registries. \
                           `outside.terraform_logins: false` in drydock.yaml turns this off.";
/// Older AWS providers ignore `AWS_ENDPOINT_URL`. All versions from 3.75 on know these names.
const ENDPOINT_NAMES: &str = "acm apigateway apigatewayv2 appautoscaling autoscaling cloudformation cloudfront cloudwatch \
    cloudwatchevents cloudwatchlogs codebuild codedeploy codepipeline codestarconnections dynamodb ec2 ecr ecs efs elasticache elb \
    elbv2 firehose iam kinesis kms lambda opensearch rds route53 secretsmanager servicediscovery ses sesv2 sfn sns sqs ssm sts wafv2 xray";
/// The provider's default of 25 would retry a request that the proxy has refused for an hour.
const RETRIES_MAX: u32 = 7;

/// A copy that is ready to be run.
pub(super) struct Prepared {
    pub(super) command: Tool,
    pub(super) configuration: Configuration,
    /// The resources and data sources that were replaced in the copy.
    pub(super) replaced: Vec<Replaced>,
    /// The stack asks for another version of Terraform or of the AWS provider, so an error may be due to the version.
    pub(super) has_other_version: bool,
    pub(super) retries_placeholders: bool,
}

/// The output of `version -json`.
#[derive(Deserialize)]
struct Version {
    terraform_version: String,
}

pub(super) struct Workspace<'a> {
    stack: &'a Terraform,
    pub(super) site: &'a Site,
    pub(super) runner: Runner,
    /// As `PATH` has it.
    pub(super) program: PathBuf,
    /// The same, or the program behind it if it is a shim.
    pub(super) executable: PathBuf,
    reader: RefCell<Reader>,
    survey: Survey,
    listing: Listing,
    mirror: Mirror,
    /// The copy of the root module.
    pub(super) root: PathBuf,
    provider_cache: PathBuf,
    /// The notes about the copy have been printed.
    was_edited: Cell<bool>,
}

fn choose_program(survey: &Survey) -> Result<PathBuf, Failure> {
    let mut paths = survey.file_names();
    let lock = files::read_optional(&survey.root.join(LOCK_FILE))?;
    let names: &[&str] = if paths.any(|path| files::has_ending(path, &[".tofu", ".tofu.json"])) {
        &["tofu"]
    } else if lock.is_some_and(|lock| lock.contains("opentofu.org")) || survey.root.join(".opentofu-version").exists() {
        &["tofu", "terraform"]
    } else {
        &["terraform", "tofu"]
    };
    names.iter().find_map(|name| find_program(name)).ok_or_else(|| {
        let remark = if names.iter().any(|name| find_untrusted_program(name).is_some()) {
            " outside the checked repository. If you trust the one inside, name its folder with --sandbox-read"
        } else {
            ""
        };
        Failure::Other(format!("the stack needs the command `{}`, which isn't in PATH{remark}", names.join("` or `")))
    })
}

fn refusal(reasons: &[String]) -> Failure {
    Failure::Usage(format!(
        "the stack wasn't run, because it can't be kept away from real accounts and states:\n  {}\nPoint drydock.yaml at a root \
         module without these parts. It can call the same child modules.",
        reasons.join("\n  ")
    ))
}

fn listed(names: &[String]) -> String {
    match names.split_at_checked(NAMES_MAX) {
        Some((first, others)) if !others.is_empty() => format!("{} and {} more", first.join(", "), others.len()),
        _ => names.join(", "),
    }
}

impl<'a> Workspace<'a> {
    /// Reads the project, and waits for any earlier run.
    pub(super) async fn open(stack: &'a Terraform, site: &'a Site) -> Result<Self, Failure> {
        let runner = Runner::open(site).await?;
        let mut reader = Reader::default();
        let survey = Survey::of(stack, &mut reader)?;
        survey.variable_files(stack)?.iter().for_each(|file| super::sensitive::learn_unusable(file));
        let program = choose_program(&survey)?;
        // A module that Terragrunt's settings have produced is outside the project.
        let folder = if survey.root.starts_with(&runner.folder) { &site.project_folder } else { &survey.root };
        let executable = shims::resolve(&program, folder, &runner).await?;
        let caches = site.cache_folder.canonicalize().map_err(files::cannot("find", &site.cache_folder))?;
        let provider_cache = std::path::absolute(&site.provider_cache).map_err(files::cannot("find", &caches))?;
        let packs_code = survey.modules.values().any(|module| module.providers.contains("archive"));
        let is_excluded =
            |path: &Path| path == caches || path == runner.folder || (path.ends_with("node_modules") && !packs_code);
        let listing = Listing::of(survey.needed_paths(stack, &site.project_folder)?, is_excluded)?;
        let mirror = Mirror { folder: runner.folder.join("mirror") };
        let root = mirror.copy_of(&survey.root);
        let workspace = Self {
            stack,
            site,
            runner,
            program,
            executable,
            reader: reader.into(),
            survey,
            listing,
            mirror,
            root,
            provider_cache,
            was_edited: Cell::new(false),
        };
        workspace.admit(workspace.survey.modules.iter().map(|(folder, module)| (&**folder, &**module)))?;
        Ok(workspace)
    }

    /// Changes whenever an input of the stack does.
    pub(super) fn digest(&self) -> String {
        let variables: BTreeMap<_, _> =
            std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"TF_VAR_")).collect();
        let surroundings = (&self.site.account.values, self.site.roots.borrow());
        files::digest(&(&self.listing, self.stack, variables, &self.executable, &self.runner.endpoint, surroundings))
    }

    /// The user's name for a file, which may be a copy, or relative to the root module.
    pub(super) fn shown(&self, file: &Path) -> String {
        let original = self.mirror.original_of(&files::normalized(&self.root.join(file)));
        original.strip_prefix(&self.site.project_folder).unwrap_or(&original).display().to_string()
    }

    fn admit<'m>(&self, modules: impl IntoIterator<Item = (&'m Path, &'m Module)>) -> Result<(), Failure> {
        let mut reasons = Vec::new();
        for (folder, module) in modules {
            let refusals = module.refusals.iter();
            reasons.extend(
                refusals.map(|(place, reason)| {
                    format!("{}:{}: {reason}", self.shown(&folder.join(&place.file)), place.line)
                }),
            );
        }
        if reasons.is_empty() { Ok(()) } else { Err(refusal(&reasons)) }
    }

    /// Makes the mirror safe, and returns the command for `plan`, `apply` or `destroy` in it.
    pub(super) async fn prepare(&self, verb: &str, repairs: &[Repair]) -> Result<Prepared, Failure> {
        self.mirror.update(&self.listing)?;
        let version = self.version().await?;
        if let Some(version) =
            version.as_deref().filter(|version| version.starts_with("0.") && !version.starts_with("0.15."))
        {
            return Err(Failure::Other(format!(
                "the stack needs Terraform 0.15.3 or later, but {} is {version}",
                self.program.display()
            )));
        }
        let stand_ins = self.write_stand_ins()?;
        let setting = Setting { mirror: &self.mirror.folder, stand_ins: &stand_ins, version: version.as_deref() };
        files::write_json(&self.runner.folder.join(VARIABLES_FILE), &self.stack.variables)?;

        let lock = files::read_optional(&self.survey.root.join(LOCK_FILE))?;
        let modules = self.survey.modules.iter();
        let requirements: Vec<_> =
            modules.map(|(folder, module)| (folder, &module.requirements, &module.providers)).collect();
        let digest = files::digest(&(requirements, &lock, &self.executable, self.stack));
        let marker = self.root.join(".terraform/drydock-installed");
        let is_installed = self.keep_downloads()?
            && files::read_optional(&marker)?.as_ref() == Some(&digest)
            && self.provider_cache.exists();
        // `init` completes the lock file for this machine, and the mirror's update may have undone that.
        let completed_lock = self.root.join(".terraform/drydock-lock");
        let lock = if is_installed { files::read_optional(&completed_lock)? } else { lock };
        let lock = drydock_terraform::usable_lock(lock.as_deref().unwrap_or(""));
        files::write(&self.root.join(LOCK_FILE), &lock.map_err(unreadable(&self.survey.root))?)?;

        let mut folders = modules::Folders::new();
        if !is_installed {
            files::remove(&marker)?;
            self.site.context.screen.note("Installing the stack's modules and providers.");
            self.fetch_modules(&mut folders, setting).await?;
        }
        let instances = self.instances(&mut folders)?;
        let has_other_version = instances.iter().any(|instance| instance.module.needs_other_version(setting));
        let configuration = self.edit(instances, setting, repairs).await?;
        if !is_installed {
            self.download(&["init", "-get=false", "-reconfigure"], |_| {}).await?;
            files::write(&completed_lock, &self.checked_lock()?)?;
            files::write(&marker, &digest)?;
        }
        let mut command = self.runner.command(&self.executable, &self.root, Purpose::Terraform);
        command.args([verb, "-no-color"]).args(self.variable_options());
        Ok(Prepared {
            command,
            replaced: configuration.replaced(),
            configuration,
            has_other_version,
            retries_placeholders: false,
        })
    }

    /// Version managers choose by `required_version`, so this is asked before the copy is edited. The command reads no backend.
    async fn version(&self) -> Result<Option<String>, Failure> {
        let mut command = self.runner.command(&self.executable, &self.root, Purpose::Terraform);
        command.args(["version", "-json"]);
        let output = self.runner.run(&mut command, |_| {}).await?.last_lines;
        // Warnings and a version manager's messages may surround the document.
        let documents =
            output.match_indices('{').map(|(start, _)| serde_json::Deserializer::from_str(&output[start..]));
        let mut versions = documents.filter_map(|document| document.into_iter::<Version>().next()?.ok());
        Ok(versions.next().map(|version| version.terraform_version))
    }

    /// Returns their folder.
    fn write_stand_ins(&self) -> Result<PathBuf, Failure> {
        let folder = self.runner.folder.join("stand-ins");
        files::create_folder(&folder)?;
        for (name, bytes) in drydock_terraform::stand_in_files() {
            let file = folder.join(name);
            std::fs::write(&file, bytes).map_err(files::cannot("write", &file))?;
        }
        Ok(folder)
    }

    /// Supplies the values that the modules lack, and writes their final texts.
    async fn edit(
        &self,
        instances: Vec<Instance>,
        setting: Setting<'_>,
        repairs: &[Repair],
    ) -> Result<Configuration, Failure> {
        let modules: BTreeMap<_, _> = instances.iter().map(|instance| (&*instance.folder, &*instance.module)).collect();
        let mut configuration = Configuration::new(instances.clone(), self.given_values()?).repaired(repairs);
        let substitutes = self.invent(&mut configuration).await?;
        files::write_json(&self.runner.folder.join(VARIABLES_FILE), &self.variables(&configuration))?;
        let missing: Vec<String> = configuration.missing_files().iter().map(|file| self.shown(file)).collect();
        for (file, text) in configuration.edited_files(setting, &substitutes) {
            files::write(&file, &text)?;
        }
        let uses_aws = modules.values().any(|module| module.providers.contains("aws"));
        for (folder, module) in &modules {
            self.write_overrides(folder, module, uses_aws)?;
        }
        if self.was_edited.replace(true) {
            return Ok(configuration);
        }
        self.note_omissions(&modules, setting)?;
        if !missing.is_empty() {
            self.site.context.screen.note(&format!("note: stand-ins replace missing files: {}.", listed(&missing)));
        }
        Ok(configuration)
    }

    fn variable_options(&self) -> impl Iterator<Item = String> {
        let paths = self.stack.var_files.iter().cloned().chain([self.runner.folder.join(VARIABLES_FILE)]);
        paths.map(|path| format!("-var-file={}", path.display()))
    }

    async fn download(&self, arguments: &[&str], mut observe: impl FnMut(&str)) -> Result<(), Failure> {
        let screen = self.site.context.screen;
        files::create_folder(&self.provider_cache)?;
        let _lock = tool::lock(&self.provider_cache.join(CACHE_LOCK), "another project's download", &screen).await?;
        let has_logins = !self.site.outside.withholds_terraform_logins;
        if has_logins {
            static ANNOUNCEMENT: Once = Once::new();
            ANNOUNCEMENT.call_once(|| screen.note(LOGINS_NOTE));
        }
        let mut command = self.runner.download_command(&self.executable, &self.root, has_logins)?;
        command.args(arguments).arg("-no-color").env("TF_PLUGIN_CACHE_DIR", &self.provider_cache);
        if !self.survey.root.join(LOCK_FILE).exists() {
            // Terraform otherwise uses the cache only for providers whose checksums it has.
            command.env("TF_PLUGIN_CACHE_MAY_BREAK_DEPENDENCY_LOCK_FILE", "1");
        }
        if self.program.ends_with("tofu") {
            // OpenTofu allows variables in the sources of modules.
            command.args(self.variable_options());
            command.lend(&self.stack.var_files);
        }
        let mut progress = Progress::new(screen, "installing");
        let observe = |line: Option<&str>| {
            line.into_iter().for_each(&mut observe);
            progress.report_if_due();
        };
        let ending = self.runner.run(&mut command, observe).await?;
        if ending.status.success() {
            return Ok(());
        }
        Err(report::failure(self, arguments[0], report::errors_in(&ending.last_lines)))
    }

    /// The lock file has Terraform's own conclusion about which providers will run.
    fn checked_lock(&self) -> Result<String, Failure> {
        let lock = crate::templates::source::read(&self.root.join(LOCK_FILE))?;
        let providers = drydock_terraform::locked_providers(&lock).map_err(|error| refusal(&[error.to_string()]))?;
        let foreign = providers.iter().filter(|provider| !drydock_terraform::is_allowed_provider(&provider.source));
        let reasons: Vec<String> = foreign
            .map(|provider| format!("the provider {} could change real resources outside the cluster", provider.source))
            .collect();
        if reasons.is_empty() { Ok(lock) } else { Err(refusal(&reasons)) }
    }

    /// The AWS provider's entry in the lock file and its installed program, once the copy is prepared. `None` if the stack doesn't use it.
    pub(super) fn aws_provider(&self) -> Result<Option<(LockedProvider, PathBuf)>, Failure> {
        let providers = drydock_terraform::locked_providers(&self.checked_lock()?).map_err(unreadable(&self.root))?;
        let Some(aws) = providers.into_iter().find(|provider| provider.source.ends_with("/aws")) else {
            return Ok(None);
        };
        let folder = self.root.join(".terraform/providers").join(&aws.source).join(&aws.version);
        let platforms = files::list(&folder).map_err(files::cannot("read", &folder))?;
        // They are links into the user's mirror or cache.
        let list =
            move || Ok(platforms.iter().flat_map(|platform| files::list(platform)).flatten().collect::<Vec<_>>());
        let paths = if let Some(sandbox) = self.runner.sandbox() { sandbox.outside(list) } else { list() };
        match paths
            .map_err(files::cannot("read", &folder))?
            .into_iter()
            .find(|path| files::name(path).starts_with("terraform-provider-aws") && path.is_file())
        {
            Some(program) => Ok(Some((aws, program))),
            None => Err(Failure::Other(format!("the AWS provider's program isn't in {}", folder.display()))),
        }
    }

    fn write_overrides(&self, folder: &Path, module: &Module, uses_aws: bool) -> Result<(), Failure> {
        let mut overrides = json!({});
        let is_root = folder == self.root;
        if is_root {
            let state = self.runner.folder.join(STATE_FILE);
            overrides["terraform"] = json!({ "backend": { "local": { "path": state.to_string_lossy() } } });
        }
        let mut providers: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
        for (name, alias) in module.aws_configurations(is_root && uses_aws) {
            providers.entry(name).or_default().push(self.provider_settings(alias));
        }
        if !providers.is_empty() {
            overrides["provider"] = json!(providers);
        }
        files::write_json(&folder.join(OVERRIDE_FILE), &overrides)
    }

    fn provider_settings(&self, alias: Option<&str>) -> Value {
        let endpoint = &self.runner.endpoint;
        let url = endpoint.url_with_host(drydock_provider::RELAY_HOST);
        let mut endpoints: Value = ENDPOINT_NAMES.split_whitespace().map(|name| (name, url.as_str())).collect();
        endpoints["s3"] = endpoint.url_with_host("s3.localhost").into();
        let mut settings = json!({ "endpoints": endpoints, "max_retries": RETRIES_MAX });
        if let Some(alias) = alias {
            settings["alias"] = alias.into();
        }
        settings
    }

    fn note_omissions(&self, modules: &BTreeMap<&Path, &Module>, setting: Setting<'_>) -> Result<(), Failure> {
        let (mut lines, mut names) = (Vec::new(), BTreeSet::new());
        for (folder, module) in modules {
            for (place, name) in module.omissions(setting) {
                lines.push(format!("{}:{}: {name}\n", self.shown(&folder.join(place.file)), place.line));
                // These change what the user can expect of the stack, so the note always names them.
                names.insert((!["provisioner", "required_version", OUTDATED_PROVIDER].contains(&&*name), name));
            }
        }
        files::write(&self.runner.folder.join(IGNORED_FILE), &lines.concat())?;
        let names: Vec<String> = names.into_iter().map(|(_, name)| name).collect();
        if !names.is_empty() {
            self.site.context.screen.note(&format!("note: ignoring {}.", listed(&names)));
        }
        Ok(())
    }
}
