//! Checks a project's name, account and paths against the disk, and assembles its plan.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use drydock_access::outside::{validate, validate_users};
use drydock_client::failure::Failure;
use drydock_client::load::Source;
use drydock_explain::nearest::nearest;
use drydock_model::arn::is_region_name;
use drydock_proto::control::OutsidePolicy;

use super::{NAME_CHARS_MAX, Purpose, Shell, file_name, resolve, shape, valid_name};
use crate::names::is_account;
use crate::plan::{Account, Outside, Plan, SetupCommand};

/// Entries of a folder that are compared with a misspelled name. Further entries aren't suggested.
const SUGGESTIONS_MAX: usize = 1_000;

/// A project file. Its methods take the key that an error points to, such as `images.web.build`.
pub(super) struct Reader<'a> {
    pub folder: &'a Path,
    pub source: &'a Source,
    pub shell: Shell<'a>,
    pub purpose: Purpose,
}

impl Reader<'_> {
    pub(super) fn plan(&self, project: shape::Project) -> Result<Plan, Failure> {
        if let Some(name) = project.name.as_ref().filter(|name| valid_name(name) != **name) {
            let rule = format!(
                "a name has up to {NAME_CHARS_MAX} small letters, digits and inner hyphens, and begins with a letter"
            );
            return Err(self.wrong("name", &format!("{rule}; try {}", valid_name(name))));
        }
        let mut plan = self.new_plan(project.name.clone());
        plan.like_aws = project.like_aws();
        plan.account = self.account(project.account, project.region, project.values)?;
        let only = shape::Entry {
            name: project.name,
            terraform: project.terraform,
            cloudformation: project.cloudformation,
            cdk: project.cdk,
            compose: project.compose,
            terragrunt: project.terragrunt,
            ecs: project.ecs,
        };
        self.add_stacks(&mut plan, only, project.stacks)?;
        plan.outside = self.outside(&project.outside)?;
        plan.outside.policy.local_users = self.users(project.users)?;
        if self.purpose == Purpose::Check {
            return Ok(plan);
        }
        for (name, image) in &project.images {
            self.add_image(&mut plan, name, image)?;
        }
        for (name, service) in project.services {
            self.add_service(&mut plan, &name, service)?;
        }
        for (index, setup) in project.setup.into_iter().enumerate() {
            self.check_one_service(&format!("setup[{index}].service"), &setup.service)?;
            plan.setup.push(SetupCommand { service: setup.service, command: setup.command });
        }
        Ok(plan)
    }

    fn account(
        &self,
        id: Option<String>,
        region: Option<String>,
        values: BTreeMap<String, serde_json::Value>,
    ) -> Result<Account, Failure> {
        if id.as_deref().is_some_and(|id| !is_account(id)) {
            return Err(self.wrong("account", "an account's id has twelve digits"));
        }
        if region.as_deref().is_some_and(|region| !is_region_name(region)) {
            return Err(self.wrong("region", "this isn't the name of a region, such as eu-west-1"));
        }
        Ok(Account { id, region, values })
    }

    fn outside(&self, settings: &shape::Outside) -> Result<Outside, Failure> {
        let policy = OutsidePolicy {
            allowed_hosts: settings.allow.iter().map(|host| host.trim_end_matches('.').to_ascii_lowercase()).collect(),
            withholds_registry_logins: settings.registry_logins == shape::Switch::False,
            ..OutsidePolicy::default()
        };
        validate(&policy).map_err(|error| self.wrong("outside.allow", &error.message))?;
        Ok(Outside {
            policy,
            withholds_terraform_logins: settings.terraform_logins == shape::Switch::False,
            withholds_package_logins: settings.package_logins == shape::Switch::False,
        })
    }

    /// The claims of each user, in JSON.
    fn users(
        &self,
        users: BTreeMap<String, BTreeMap<String, serde_json::Value>>,
    ) -> Result<BTreeMap<String, String>, Failure> {
        let users =
            users.into_iter().map(|(name, claims)| (name, serde_json::Value::from_iter(claims).to_string())).collect();
        validate_users(&users).map_err(|error| self.wrong("users", &error.message))?;
        Ok(users)
    }

    fn new_plan(&self, name: Option<String>) -> Plan {
        Plan {
            name: name.unwrap_or_else(|| valid_name(&file_name(self.folder))),
            folder: self.folder.to_owned(),
            sources: Vec::new(),
            parts: Vec::new(),
            account: Account::default(),
            images: Vec::new(),
            rules: Vec::new(),
            ports: Vec::new(),
            setup: Vec::new(),
            outside: Outside::default(),
            like_aws: None,
            notes: Vec::new(),
        }
    }

    pub(super) fn wrong(&self, key: &str, message: &str) -> Failure {
        self.source.wrong([(key, message)]).into()
    }

    pub(super) fn check_one_service(&self, key: &str, name: &str) -> Result<(), Failure> {
        if name.is_empty() || name.contains(['*', '?']) {
            return Err(self.wrong(key, &format!("this needs the name of one service, which {name:?} isn't")));
        }
        Ok(())
    }

    /// A file or a folder that exists.
    pub(super) fn existing(&self, key: &str, base: &Path, text: &str) -> Result<PathBuf, Failure> {
        let path = match text.strip_prefix("~/").zip((self.shell)("HOME")) {
            Some((rest, home)) => resolve(&base.join(home), rest),
            None if text.is_empty() => return Err(self.wrong(key, "the path is empty")),
            None => resolve(base, text),
        };
        let message = match path.try_exists() {
            Ok(true) => return Ok(path),
            Ok(false) => format!("{} doesn't exist{}", self.shown(&path), self.suggestion(&path, text)),
            Err(error) => format!("can't open {}: {error}", self.shown(&path)),
        };
        Err(self.wrong(key, &message))
    }

    fn suggestion(&self, path: &Path, text: &str) -> String {
        if text.contains('\\') {
            return "; separate folders with /".to_owned();
        }
        let names: Vec<String> = names_in(&path.with_file_name("")).take(SUGGESTIONS_MAX).collect();
        match nearest(&file_name(path), names.iter().map(String::as_str)) {
            Some(name) => format!("; did you mean {}?", self.shown(&path.with_file_name(name))),
            None => String::new(),
        }
    }

    /// A folder that exists. The default is the project's folder.
    pub(super) fn subfolder(&self, key: &str, text: Option<&str>) -> Result<PathBuf, Failure> {
        let path = self.existing(key, self.folder, text.unwrap_or("."))?;
        if path.is_dir() { Ok(path) } else { Err(self.wrong(key, &format!("{} isn't a folder", self.shown(&path)))) }
    }

    pub(super) fn file(&self, key: &str, base: &Path, text: &str) -> Result<PathBuf, Failure> {
        let path = self.existing(key, base, text)?;
        if path.is_file() { Ok(path) } else { Err(self.wrong(key, &format!("{} isn't a file", self.shown(&path)))) }
    }

    pub(super) fn files(&self, key: &str, texts: &[String]) -> Result<Vec<PathBuf>, Failure> {
        texts.iter().enumerate().map(|(index, text)| self.file(&format!("{key}[{index}]"), self.folder, text)).collect()
    }

    pub(super) fn shown(&self, path: &Path) -> String {
        let relative = path.strip_prefix(self.folder).ok().filter(|_| path != self.folder);
        relative.unwrap_or(path).display().to_string()
    }
}

pub(super) fn names_in(folder: &Path) -> impl Iterator<Item = String> + use<> {
    folder.read_dir().into_iter().flatten().flatten().map(|entry| file_name(&entry.path()))
}
