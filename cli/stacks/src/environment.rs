//! The variables and the home folder of the tools.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_client::programs::Purpose;
use drydock_client::sandbox;

use super::endpoint::Endpoint;
use super::files;

/// SSH finds its keys without `HOME`, and the system's settings of Git may name a keychain.
const GIT_WITHOUT_LOGINS: [(&str, &str); 3] =
    [("GIT_SSH_COMMAND", "false"), ("GIT_CONFIG_NOSYSTEM", "1"), ("GIT_TERMINAL_PROMPT", "0")];
/// The parts of the user's home folder in which interpreters, their packages and version managers are installed.
const TOOLCHAINS: &str = ".asdf .bun .cache .config/mise .config/tfenv .docker .dotnet .gradle .local .m2 .nodenv .npm .nuget .nvm \
    .opentofu-version .pyenv .sdkman .tenv .terraform-version .tfenv .tofuenv .tool-versions .volta go Library/Caches Library/Python";

/// The variables that replace or add to those that a tool inherits.
pub(super) fn variables(purpose: Purpose, endpoint: &Endpoint, home: &Path) -> BTreeMap<OsString, OsString> {
    let mut variables = BTreeMap::new();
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
        // The tools don't get `XDG_DATA_HOME`, below which mise may be installed.
        if let (None, Some(data)) = (std::env::var_os("MISE_DATA_DIR"), std::env::var_os("XDG_DATA_HOME")) {
            variables.insert("MISE_DATA_DIR".into(), Path::new(&data).join("mise").into());
        }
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

/// Looks for a program in the user's `PATH`. A checked repository can't supply it.
pub(super) fn find_program(name: &str) -> Option<PathBuf> {
    find_programs(name).into_iter().next()
}

/// All such programs of this name, in their order.
pub(super) fn find_programs(name: &str) -> Vec<PathBuf> {
    programs_in(&sandbox::search_path(), name)
}

/// Like [`find_program`], for one that gets no more rights than the repository's own code.
pub(super) fn find_untrusted_program(name: &str) -> Option<PathBuf> {
    programs_in(&std::env::var_os("PATH")?, name).into_iter().next()
}

fn programs_in(folders: &OsStr, name: &str) -> Vec<PathBuf> {
    let is_program =
        |path: &PathBuf| path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0);
    let programs = std::env::split_paths(folders).map(|folder| folder.join(name)).filter(is_program);
    programs.filter_map(|program| std::path::absolute(program).ok()).collect()
}
