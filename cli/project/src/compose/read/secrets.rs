//! Has the values masked that Compose takes from outside its files. Its output doesn't say which values those are, and its errors quote
//! them, so this runs before Compose does.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use drydock_client::load::request::read_text;
use drydock_explain::secrets::is_likely_secret;

use crate::project::env_file;

/// Compose files use these for paths and owners, and reports name the same paths.
const PUBLIC: [&str; 5] = ["COMPOSE_PROJECT_NAME", "HOME", "PATH", "PWD", "USER"];

/// `signs` count as parts of a word.
fn words<'a>(text: &'a str, signs: &str) -> Vec<&'a str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !signs.contains(letter)).collect()
}

/// An included file can have any name.
fn is_compose_file(text: &str) -> bool {
    let sections = ["services", "include", "secrets", "configs", "volumes", "networks"];
    let document: Result<serde_json::Value, _> = drydock_yaml::read(text, drydock_yaml::Options::default());
    let has_section = |name: &str| match &document {
        Ok(root) => root.get(name).is_some(),
        Err(_) => text.lines().any(|line| line.starts_with(&format!("{name}:"))),
    };
    sections.into_iter().any(has_section)
}

/// Compose reports a file that can't be read.
fn texts(files: &[PathBuf]) -> Vec<(&PathBuf, String)> {
    files.iter().filter(|file| file.is_file()).filter_map(|file| Some((file, read_text(file).ok()?.1))).collect()
}

/// A password such as `postgres` is also the name of an image or a service, which the Compose files publish anyway.
pub(super) fn unpublished(files: &[PathBuf], values: impl Iterator<Item = String>) -> Vec<String> {
    let texts = texts(files);
    let definitions = texts.iter().filter(|(_, text)| is_compose_file(text));
    let published: BTreeSet<&str> = definitions.flat_map(|(_, text)| words(text, "_.")).collect();
    values.filter(|value| !published.contains(value.trim())).collect()
}

/// The values of the variables that the project's files name or define. `files` are all its sources.
pub(super) fn of(files: &[PathBuf], shell: &BTreeMap<String, String>) -> Vec<String> {
    let texts = texts(files);
    let mut variables: Vec<(String, String)> = Vec::new();
    for (file, text) in texts.iter().filter(|(_, text)| !is_compose_file(text)) {
        let mut defined = BTreeMap::new();
        if env_file::read(file, &mut defined, &|name| shell.get(name).cloned()).is_err() {
            // Compose's own error quotes the rest of such a file.
            let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
            let pairs = lines.map(|line| line.split_once('=').unwrap_or(("", line)));
            variables
                .extend(pairs.map(|(name, value)| (name.to_owned(), value.trim_matches([' ', '"', '\'']).to_owned())));
        }
        variables.extend(defined);
    }
    let named: BTreeSet<&str> = texts.iter().flat_map(|(_, text)| words(text, "_")).collect();
    variables.extend(shell.clone().into_iter().filter(|(name, _)| named.contains(name.as_str())));
    variables.retain(|(name, value)| is_likely_secret(name, value) && !PUBLIC.contains(&name.as_str()));
    unpublished(files, variables.into_iter().map(|(_, value)| value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_from_the_shell_and_from_files_are_secrets_unless_they_are_ordinary() {
        let folder = tempfile::tempdir().unwrap();
        let compose = "services:\n  postgres:\n    image: a:${TAG:-1}\n    environment: [PASSED, A=$NAMED, B=$PWD]\n";
        let files = [
            ("compose.yaml", compose),
            (".env", "PORT=8080\nDB_PASSWORD=postgres\nURL='in-file' # one\nB=$INNER"),
            ("broken.env", "A=\"not-closed"),
        ];
        let paths = files.map(|(name, text)| {
            std::fs::write(folder.path().join(name), text).unwrap();
            folder.path().join(name)
        });
        let shell = ["PASSED", "NAMED", "INNER", "UNUSED", "PWD"].map(|name| (name.to_owned(), format!("of-{name}")));
        let found: BTreeSet<String> = of(&paths, &shell.into()).into_iter().collect();
        assert_eq!(Vec::from_iter(found), ["in-file", "not-closed", "of-INNER", "of-NAMED", "of-PASSED"]);
    }
}
