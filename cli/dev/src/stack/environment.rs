//! The variables and the home folder of the tools.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;

use super::endpoint::Endpoint;
use super::files;

/// The starts of the names that Terraform inherits while providers run. Most are for the shims of version managers.
const FOR_TERRAFORM: [&str; 12] =
    ["PATH", "TMPDIR", "LANG", "LC_", "TZ", "USER", "TF_VAR_", "TFENV_", "TOFUENV_", "TENV_", "ASDF_", "MISE_"];
/// The starts of Terraform's own settings that downloads need.
const FOR_DOWNLOADS: [&str; 4] = ["TF_CLI_CONFIG_FILE", "TF_TOKEN_", "TF_REGISTRY_", "TF_VAR_"];
/// The starts of the names that lead through the user's network, in upper case.
const FOR_NETWORK: [&str; 4] = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "SSL_CERT_"];
/// SSH finds its keys without `HOME`, and the system's settings of Git may name a keychain.
const GIT_WITHOUT_LOGINS: [(&str, &str); 3] =
    [("GIT_SSH_COMMAND", "false"), ("GIT_CONFIG_NOSYSTEM", "1"), ("GIT_TERMINAL_PROMPT", "0")];
/// A CDK app inherits no variable whose name contains one of these words.
const NOT_FOR_APPS: [&str; 12] = [
    "AWS",
    "AMAZON",
    "BOTO",
    "CDK_",
    "KEY",
    "SECRET",
    "TOKEN",
    "PASSWORD",
    "CREDENTIAL",
    "PROFILE",
    "PROXY",
    "ENDPOINT",
];
/// The parts of the user's home folder in which interpreters, their packages and version managers are installed.
const TOOLCHAINS: &str = ".asdf .bun .cache .config/mise .config/tfenv .docker .dotnet .gradle .local .m2 .nodenv .npm .nuget .nvm \
    .opentofu-version .pyenv .sdkman .tenv .terraform-version .tfenv .tofuenv .tool-versions .volta go Library/Caches Library/Python";

/// What a tool is run for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Terraform fetches modules and providers, with the user's network and logins for Git and registries. No provider runs.
    Download,
    /// The same with the user's network, but without any login.
    AnonymousDownload,
    /// Terraform runs providers.
    Terraform,
    /// The CDK runs the user's app, which may read settings of its own.
    App,
}

impl Purpose {
    fn inherits(self, name: &str) -> bool {
        let starts_with = |starts: &[&str]| starts.iter().any(|start| name.starts_with(start));
        match self {
            Self::Download => starts_with(&FOR_DOWNLOADS) || !starts_with(&["AWS_", "TF_", "TOFU_"]),
            Self::AnonymousDownload => {
                starts_with(&FOR_TERRAFORM) || FOR_NETWORK.iter().any(|start| name.to_uppercase().starts_with(start))
            }
            Self::Terraform => starts_with(&FOR_TERRAFORM),
            Self::App => name == "CDK_DOCKER" || !NOT_FOR_APPS.iter().any(|word| name.to_uppercase().contains(word)),
        }
    }
}

/// A tool's whole environment.
pub(super) fn variables(purpose: Purpose, endpoint: &Endpoint, home: &Path) -> BTreeMap<OsString, OsString> {
    let mut variables: BTreeMap<_, _> =
        std::env::vars_os().filter(|(name, _)| purpose.inherits(&name.to_string_lossy())).collect();
    let url = endpoint.url();
    let s3_control_url = endpoint.url_with_host("localhost");
    let mut settings = vec![
        ("AWS_ACCESS_KEY_ID", "drydock"),
        ("AWS_SECRET_ACCESS_KEY", "drydock"),
        ("AWS_CONFIG_FILE", "/dev/null"),
        ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
        ("AWS_REGION", &endpoint.region),
        ("AWS_DEFAULT_REGION", &endpoint.region),
        ("AWS_ENDPOINT_URL", &url),
        ("AWS_ENDPOINT_URL_S3_CONTROL", &s3_control_url),
        ("CHECKPOINT_DISABLE", "1"),
        ("TF_IN_AUTOMATION", "1"),
        ("TF_INPUT", "0"),
    ];
    if purpose == Purpose::AnonymousDownload {
        settings.extend(GIT_WITHOUT_LOGINS);
    }
    if matches!(purpose, Purpose::Terraform | Purpose::App) {
        // The AWS port refuses requests for other hosts, so it is a proxy that leads nowhere else.
        settings.extend(["HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"].map(|name| (name, url.as_str())));
        settings.extend(["NO_PROXY", "no_proxy"].map(|name| (name, endpoint.address.as_str())));
    }
    if purpose != Purpose::Download {
        variables.insert("HOME".into(), home.into());
    }
    variables.extend(settings.into_iter().map(|(name, value)| (name.into(), value.into())));
    variables
}

/// Creates a home folder that links to the user's toolchains, and to the public SSH keys that stacks read for key pairs.
pub(super) fn prepare_home(home: &Path) -> Result<(), Failure> {
    files::create_folder(home)?;
    let Some(real_home) = std::env::var_os("HOME").map(PathBuf::from) else { return Ok(()) };
    let keys = files::list(&real_home.join(".ssh")).into_iter().flatten();
    let public_keys = keys.filter(|key| files::has_ending(key, &[".pub"]));
    let key_names = public_keys.map(|key| format!(".ssh/{}", files::name(&key)));
    for name in TOOLCHAINS.split_whitespace().map(str::to_owned).chain(key_names) {
        let target = real_home.join(&name);
        let link = home.join(&name);
        if target.exists() && link.symlink_metadata().is_err() {
            files::create_folder(&link.with_file_name(""))?;
            symlink(&target, &link).map_err(files::cannot("create", &link))?;
        }
    }
    Ok(())
}

/// Looks for a program in the user's `PATH`.
pub(super) fn find_program(name: &str) -> Option<PathBuf> {
    let is_program =
        |path: &PathBuf| path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0);
    let program = std::env::split_paths(&std::env::var_os("PATH")?).map(|folder| folder.join(name)).find(is_program)?;
    std::path::absolute(program).ok()
}

#[cfg(test)]
mod tests {
    use super::Purpose::{AnonymousDownload, App, Download, Terraform};

    #[test]
    fn no_tool_inherits_an_account_or_a_state() {
        for name in ["AWS_PROFILE", "AWS_ENDPOINT_URL_ECS", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_ROLE_ARN"] {
            assert!(
                [AnonymousDownload, App, Download, Terraform].iter().all(|purpose| !purpose.inherits(name)),
                "{name}"
            );
        }
        for name in ["TF_CLI_ARGS_init", "TF_DATA_DIR", "TF_WORKSPACE", "TF_REATTACH_PROVIDERS", "TF_ENCRYPTION"] {
            assert!(!Download.inherits(name) && !Terraform.inherits(name), "{name}");
        }
        for name in ["TF_TOKEN_example_com", "https_proxy", "GITHUB_TOKEN"] {
            assert!(Download.inherits(name) && !Terraform.inherits(name) && !App.inherits(name), "{name}");
        }
        for name in ["TF_TOKEN_example_com", "TF_CLI_CONFIG_FILE", "GITHUB_TOKEN", "SSH_AUTH_SOCK"] {
            assert!(!AnonymousDownload.inherits(name), "{name}");
        }
        assert!(AnonymousDownload.inherits("https_proxy") && AnonymousDownload.inherits("PATH"));
        assert!(App.inherits("STAGE") && Terraform.inherits("TF_VAR_stage"));
    }
}
