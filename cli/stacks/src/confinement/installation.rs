//! The user's settings for Terraform's downloads, as a sandbox gets them. OpenTofu can compute a module's address from any file that it
//! can read, so the tokens move from the files into variables.
//!
//! The settings are in the first version of HCL, which the parser of configurations refuses, or in JSON. Patterns find the two things
//! that matter in both.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_client::sandbox::Repositories;
use regex::Regex;
use walkdir::WalkDir;

use crate::files;

const SETTINGS_VARIABLE: &str = "TF_CLI_CONFIG_FILE";
/// Its entries are for servers of archives, and no variable can replace it.
const NETRC: &str = ".netrc";
const TOKEN: &str = r#"credentials\s+"([^"]+)"\s*\{\s*token\s*=\s*"([^"]*)"\s*\}"#;
const MIRROR: &str = r#"\bpath"?\s*[=:]\s*"([^"]+)""#;
/// In a mirror, a provider's program is below its host, namespace, name, version and platform.
const MIRROR_DEPTH: usize = 6;

#[derive(Debug, Default)]
pub(super) struct Installation {
    /// The mirrors, and the targets of the links in them and in the cache.
    pub(super) providers: Vec<PathBuf>,
    /// The files with logins that a download can read.
    pub(super) logins: Vec<PathBuf>,
    /// The places in a home folder, with their targets.
    links: Vec<(PathBuf, PathBuf)>,
    /// The texts without their tokens, by their places in a home folder.
    settings: BTreeMap<PathBuf, String>,
    /// The place of the file that the user's variable names.
    chosen: Option<PathBuf>,
    variables: BTreeMap<OsString, OsString>,
}

fn variable(name: &str) -> Option<PathBuf> {
    std::env::var_os(name).filter(|value| !value.is_empty()).and_then(|value| std::path::absolute(value).ok())
}

/// The links in a mirror of providers, including those that dangle or lead in a circle.
fn links_in(mirror: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = WalkDir::new(mirror).follow_links(true).min_depth(1).max_depth(MIRROR_DEPTH).sort_by_file_name();
    let paths = entries.into_iter().filter_map(|entry| match entry {
        Ok(entry) => Some(entry.into_path()),
        Err(error) => error.path().filter(|_| error.depth() > 0).map(Path::to_owned),
    });
    paths.filter(|path| path.is_symlink())
}

impl Installation {
    /// Reads the user's files, so it runs outside the sandbox.
    pub(super) fn find(repositories: &Repositories, cache: &Path, has_logins: bool) -> io::Result<Self> {
        let mut found = Self::default();
        if has_logins {
            found.read_home(repositories)?;
        }
        // The repository could supply a provider of its own.
        let is_own = |path: &PathBuf| !repositories.controls(path);
        found.providers.retain(is_own);
        for folder in found.providers.clone().iter().map(PathBuf::as_path).chain([cache]) {
            found.providers.extend(links_in(folder));
        }
        found.providers =
            found.providers.iter().filter(|path| is_own(path)).filter_map(|path| repositories.trusted(path)).collect();
        Ok(found)
    }

    fn read_home(&mut self, repositories: &Repositories) -> io::Result<()> {
        let mut sources: Vec<(PathBuf, PathBuf)> = Vec::new();
        if let Some(file) = variable(SETTINGS_VARIABLE) {
            let place = Path::new("chosen").join(&*files::name(&file));
            self.chosen = Some(place.clone());
            sources.push((place, file));
        }
        if let Some(home) = variable("HOME") {
            let data = variable("XDG_DATA_HOME").unwrap_or_else(|| home.join(".local/share"));
            let of_tofu = variable("XDG_CONFIG_HOME").unwrap_or_else(|| home.join(".config")).join("opentofu");
            let of_both = home.join(".terraform.d");
            sources.extend([(".tofurc".into(), of_tofu.join("tofurc"))]);
            sources.extend([".terraformrc", ".tofurc"].map(|name| (name.into(), home.join(name))));
            let further = [of_tofu.as_path(), of_both.as_path()].into_iter().flat_map(files::list).flatten();
            let further = further.filter(|file| files::has_ending(file, &[".tfrc", ".tfrc.json"]));
            sources.extend(further.map(|file| (Path::new(".terraform.d").join(&*files::name(&file)), file)));

            self.links.push((".terraform.d/plugins".into(), of_both.join("plugins")));
            let in_data = ["terraform/plugins", "opentofu/plugins"];
            self.links.extend(in_data.map(|name| (Path::new(".local/share").join(name), data.join(name))));
            self.providers.extend(self.links.iter().map(|(_, target)| target.clone()));
            self.logins.extend(repositories.trusted(&variable("NETRC").unwrap_or_else(|| home.join(NETRC))));
            self.links.extend(self.logins.iter().map(|file| (NETRC.into(), file.clone())));
        }
        for (place, file) in sources {
            let Some(file) = repositories.trusted(&file).filter(|file| file.is_file()) else { continue };
            let text = std::fs::read_to_string(&file);
            let text = text.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", file.display())))?;
            let text = self.take_from(&text).map_err(io::Error::other)?;
            self.settings.insert(place, text);
        }
        let is_for_registry =
            |name: &str| ["TF_TOKEN_", "TF_REGISTRY_", "GOOGLE_"].iter().any(|start| name.starts_with(start));
        self.variables.extend(std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_for_registry)));
        Ok(())
    }

    /// Notes a file's mirrors and tokens, and returns its text without the tokens.
    fn take_from(&mut self, text: &str) -> Result<String, regex::Error> {
        let mut add_token = |host: &str, token: &str| {
            self.variables
                .insert(format!("TF_TOKEN_{}", host.replace('-', "__").replace('.', "_")).into(), token.into());
        };
        let text = if let Ok(serde_json::Value::Object(mut document)) = serde_json::from_str(text) {
            let credentials = document.remove("credentials").unwrap_or_default();
            for (host, entry) in credentials.as_object().into_iter().flatten() {
                entry["token"].as_str().into_iter().for_each(|token| add_token(host, token));
            }
            serde_json::Value::Object(document).to_string()
        } else {
            let lines =
                text.lines().filter(|line| !["#", "//"].iter().any(|start| line.trim_start().starts_with(start)));
            let text = lines.collect::<Vec<_>>().join("\n") + "\n";
            let without_token = |found: &regex::Captures<'_>| {
                add_token(&found[1], &found[2]);
                ""
            };
            Regex::new(TOKEN)?.replace_all(&text, without_token).into_owned()
        };
        self.providers.extend(Regex::new(MIRROR)?.captures_iter(&text).map(|found| PathBuf::from(&found[1])));
        Ok(text)
    }

    /// Puts the settings into a home folder, and returns the variables that belong to them.
    pub(super) fn furnish(&self, home: &Path) -> Result<BTreeMap<OsString, OsString>, Failure> {
        for (place, text) in &self.settings {
            files::write(&home.join(place), text)?;
        }
        for (place, target) in self.links.iter().filter(|(place, target)| target.exists() && !home.join(place).exists())
        {
            let link = home.join(place);
            files::create_folder(&link.with_file_name(""))?;
            symlink(target, &link).map_err(files::cannot("create", &link))?;
        }
        let mut variables = self.variables.clone();
        variables.extend(self.chosen.iter().map(|place| (SETTINGS_VARIABLE.into(), home.join(place).into())));
        Ok(variables)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_move_into_variables_and_mirrors_are_found() {
        let mirror = "provider_installation { filesystem_mirror { path = \"/mirror\" } }";
        let hcl = format!(
            "credentials \"tf.my-team.test\" {{\n  # since May\n  token = \"hunter2\"\n}}\n# path = \"/old\"\n{mirror}"
        );
        let json = r#"{"credentials": {"tf.my-team.test": {"token": "hunter2"}},
            "provider_installation": {"filesystem_mirror": {"path": "/mirror"}}}"#;
        for text in [&hcl, json] {
            let mut found = Installation::default();
            let rest = found.take_from(text).unwrap();
            assert!(!rest.contains("hunter2") && rest.contains("/mirror"), "{rest}");
            assert_eq!(found.variables, [("TF_TOKEN_tf_my__team_test".into(), "hunter2".into())].into());
            assert_eq!(found.providers, [Path::new("/mirror")]);
        }
    }
}
