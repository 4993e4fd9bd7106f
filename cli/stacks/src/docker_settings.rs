//! Gives Docker's command the user's settings without the logins in them. The user's own files are only read.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::os::unix::fs::symlink;
use std::path::Path;

use drydock_client::failure::Failure;
use drydock_client::programs::docker_settings_folder;
use drydock_project::plan::Outside;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const FILE_NAME: &str = "config.json";
/// Logins in this variable win over those of the file.
const LOGINS_VARIABLE: &str = "DOCKER_AUTH_CONFIG";
/// The parts of Docker's folder that lead to the engine and its builder.
const LINKED_NAMES: [&str; 6] = ["buildx", "cli-plugins", "contexts", "ca.pem", "cert.pem", "key.pem"];

/// Docker's `config.json`. The logins are read, but never written.
#[derive(Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
struct Settings {
    #[serde(skip_serializing)]
    auths: BTreeMap<String, IgnoredAny>,
    #[serde(skip_serializing)]
    creds_store: String,
    #[serde(skip_serializing)]
    cred_helpers: BTreeMap<String, IgnoredAny>,
    #[serde(flatten)]
    others: BTreeMap<String, Value>,
}

impl Settings {
    fn read(folder: &Path) -> io::Result<Self> {
        match std::fs::read(folder.join(FILE_NAME)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            bytes => Ok(serde_json::from_slice(&bytes?)?),
        }
    }

    fn has_logins(&self) -> bool {
        !(self.auths.is_empty() && self.creds_store.is_empty() && self.cred_helpers.is_empty())
    }
}

/// Whether Docker's command may find a login. A file that can't be read here may still have one.
pub fn has_logins() -> bool {
    std::env::var_os(LOGINS_VARIABLE).is_some()
        || docker_settings_folder().is_some_and(|folder| Settings::read(&folder).map_or(true, |file| file.has_logins()))
}

/// The variables for a command that is Docker's, or may run it. There are none unless the project withholds the logins.
pub fn variables(outside: &Outside, state_folder: &Path) -> Result<Vec<(&'static str, OsString)>, Failure> {
    if !outside.policy.withholds_registry_logins {
        return Ok(Vec::new());
    }
    let copy = state_folder.join("docker");
    copy_without_logins(docker_settings_folder().as_deref(), &copy)
        .map_err(Failure::system("can't copy Docker's config.json without its logins"))?;
    Ok(vec![("DOCKER_CONFIG", copy.into()), (LOGINS_VARIABLE, OsString::new())])
}

fn copy_without_logins(original: Option<&Path>, copy: &Path) -> io::Result<()> {
    std::fs::create_dir_all(copy)?;
    let mut settings = Settings::default();
    if let Some(original) = original {
        settings = Settings::read(original)?;
        for name in LINKED_NAMES {
            let link = copy.join(name);
            if original.join(name).exists() && !link.is_symlink() && !link.exists() {
                symlink(original.join(name).canonicalize()?, link)?;
            }
        }
    }
    // With no entry at all, Docker turns to the system's keychain.
    settings.others.insert("auths".to_owned(), json!({ "none.invalid": {} }));
    // Another build may be reading the file.
    let file = tempfile::NamedTempFile::new_in(copy)?;
    serde_json::to_writer(&file, &settings)?;
    file.persist(copy.join(FILE_NAME))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copy_has_the_engine_but_no_login() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("contexts")).unwrap();
        std::fs::write(folder.path().join("contexts/meta"), "colima").unwrap();
        assert!(!Settings::read(folder.path()).unwrap().has_logins());
        let copy = folder.path().join("copy");
        for login in [r#""auths": {"r": {"auth": "YTpi"}}"#, r#""credsStore": "pass""#, r#""credHelpers": {"r": "x"}"#]
        {
            std::fs::write(folder.path().join(FILE_NAME), format!(r#"{{"currentContext": "colima", {login}}}"#))
                .unwrap();
            assert!(Settings::read(folder.path()).unwrap().has_logins());
            copy_without_logins(Some(folder.path()), &copy).unwrap();
            let read = |name| std::fs::read_to_string(copy.join(name)).unwrap();
            assert_eq!(read(FILE_NAME), r#"{"auths":{"none.invalid":{}},"currentContext":"colima"}"#);
            assert_eq!(read("contexts/meta"), "colima");
        }
    }
}
