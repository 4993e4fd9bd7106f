//! Builds the environment of every program that the command, a controller or an agent starts, from lists of what is allowed.
#![forbid(unsafe_code)]

mod allowed;

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::process::Command;

/// The user's own list of further variables, with commas between the names. Only a variable can hold it, because a project's files
/// must not be able to ask for the user's secrets.
pub const PASSED_VARIABLES: &str = "DRYDOCK_PASS_ENV";

/// What a program is run for, which decides on its variables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Drydock itself, which chooses again for its own children, or a child of the provider's proxy, whose variables are chosen already.
    Own,
    /// A tool of the machine, such as `ip` or `chronyc`.
    System,
    /// The user's AWS CLI.
    Aws,
    /// Whatever opens an address on the user's desktop.
    Browser,
    /// Docker's command or a credential helper, with the user's engine and logins.
    Docker,
    /// Compose reads a project's files.
    Compose,
    /// Git, with the user's settings and logins.
    Git,
    /// A script of `drydock up --init`.
    Script,
    /// Terraform fetches modules and providers, with the user's network and logins for Git and registries. No provider runs.
    Download,
    /// The same with the user's network, but without any login.
    AnonymousDownload,
    /// Terraform runs providers, or Terragrunt evaluates a unit.
    Terraform,
    /// The CDK runs an app.
    App,
}

impl Purpose {
    const fn lists(self) -> &'static [&'static str] {
        use allowed::*;
        match self {
            Self::Own => &["*"],
            Self::System => &["XTABLES_*"],
            Self::Aws => &[AWS, NETWORK, DESKTOP, LOGINS],
            Self::Browser => &[NETWORK, DESKTOP],
            Self::Docker => &[DOCKER, AWS, GIT, NETWORK, DESKTOP, LOGINS],
            Self::Compose => &[COMPOSE],
            Self::Git => &[GIT, NETWORK, DESKTOP, LOGINS],
            Self::Script => &[DOCKER, NETWORK, "DRYDOCK_* XDG_*"],
            Self::Download => &[TERRAFORM, REGISTRIES, INSTALLERS, GIT, NETWORK, DESKTOP, LOGINS],
            Self::AnonymousDownload => &[TERRAFORM, NETWORK],
            Self::Terraform => &[TERRAFORM],
            Self::App => &[APP],
        }
    }

    fn allows(self, name: &str, passed: &str) -> bool {
        let is_for_stack = matches!(self, Self::Download | Self::AnonymousDownload | Self::Terraform | Self::App);
        let is_barred = has(allowed::OF_A_REPOSITORY, name) || (is_for_stack && has(allowed::OF_A_DEPLOYMENT, name));
        let mut lists = [allowed::BASICS, allowed::TOOLCHAINS, passed].into_iter().chain(self.lists().iter().copied());
        !is_barred && lists.any(|list| has(list, name))
    }
}

fn has(list: &str, name: &str) -> bool {
    list.split([' ', ',', '\n']).any(|pattern| match pattern.split_once('*') {
        Some((start, end)) => name.strip_circumfix(start, end).is_some(),
        None => pattern == name,
    })
}

fn passed() -> String {
    std::env::var_os(PASSED_VARIABLES).map_or_default(|list| list.to_string_lossy().into_owned())
}

fn variables_where(is_wanted: impl Fn(&str) -> bool) -> Vec<(OsString, OsString)> {
    std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(&is_wanted)).collect()
}

/// A command that has only the variables which its purpose allows, and those that the user passes on.
pub fn command(program: impl AsRef<OsStr>, purpose: Purpose) -> Command {
    let passed = passed();
    let mut command = Command::new(program);
    command.env_clear().envs(variables_where(|name| purpose.allows(name, &passed)));
    command
}

/// The same as [`command`], for tokio.
pub fn async_command(program: impl AsRef<OsStr>, purpose: Purpose) -> tokio::process::Command {
    command(program, purpose).into()
}

/// The variables that the user's own project asks for by naming them in a text, such as a Compose file.
#[must_use]
pub fn named_in(text: &str) -> Vec<(OsString, OsString)> {
    let words: BTreeSet<&str> = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').collect();
    variables_where(|name| words.contains(name) && !has(allowed::OF_A_REPOSITORY, name))
}

/// Whether a program with this purpose would get the variable.
#[must_use]
pub fn is_allowed(name: &str, purpose: Purpose) -> bool {
    purpose.allows(name, &passed())
}

/// The variables that lead a CDK app to the user's engine.
#[must_use]
pub fn engine_variables() -> Vec<(OsString, OsString)> {
    variables_where(|name| name == "CDK_DOCKER" || has(allowed::DOCKER, name))
}

/// The folder of the `docker` command's settings.
#[must_use]
pub fn docker_settings_folder() -> Option<PathBuf> {
    let folder = |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    folder("DOCKER_CONFIG").or_else(|| Some(folder("HOME")?.join(".docker")))
}

#[cfg(test)]
mod tests {
    use super::Purpose::{self, *};

    const FOR_STACKS: [Purpose; 4] = [Download, AnonymousDownload, Terraform, App];
    const OTHERS: [Purpose; 7] = [System, Aws, Browser, Docker, Compose, Git, Script];

    fn receivers(name: &str, passed: &str) -> Vec<Purpose> {
        FOR_STACKS.into_iter().chain(OTHERS).filter(|purpose| purpose.allows(name, passed)).collect()
    }

    #[test]
    fn a_variable_reaches_only_the_programs_that_need_it() {
        for (name, expected) in [
            ("DATABASE_URL", &[][..]),
            ("GITHUB_OUTPUT", &[]),
            ("TF_VAR_stage", &[Download, AnonymousDownload, Terraform]),
            ("TF_TOKEN_example_com", &[Download]),
            ("MISE_GITHUB_TOKEN", &[Download, Aws, Docker, Git]),
            ("SSH_AUTH_SOCK", &[Download, Aws, Docker, Git]),
            ("AWS_SESSION_TOKEN", &[Aws, Docker, Git]),
            ("AWS_PROFILE", &[Aws, Docker]),
        ] {
            assert_eq!(receivers(name, ""), expected, "{name}");
        }
        for name in ["PATH", "TERRAFORM_CLI_PATH", "ASDF_TERRAFORM_VERSION", "VOLTA_HOME"] {
            assert_eq!(receivers(name, "").len(), FOR_STACKS.len() + OTHERS.len(), "{name}");
        }
    }

    #[test]
    fn the_user_can_pass_a_variable_but_neither_a_repository_nor_an_account() {
        assert!(App.allows("STAGE", "TEAM,STAGE") && Compose.allows("SHOP_TAG", "STAGE, SHOP_*"));
        assert!(!App.allows("STAGE_KEY", "STAGE"));
        for name in ["GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_OBJECT_DIRECTORY"] {
            assert!(receivers(name, "*").is_empty() && !Own.allows(name, "*"), "{name}");
        }
        for name in ["AWS_PROFILE", "AWS_ENDPOINT_URL_ECS", "TF_CLI_ARGS_init", "TF_DATA_DIR", "TF_WORKSPACE"] {
            assert_eq!(receivers(name, "*"), OTHERS, "{name}");
        }
    }
}
