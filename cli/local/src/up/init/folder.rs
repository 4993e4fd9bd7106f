//! Decides what `up --init` does with each file of its folder. It only reads, so a wrong folder is refused before anything starts.

use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_cloudformation::TEMPLATE_BYTES_MAX;
use drydock_model::text_file;
use drydock_stacks::templates::source::wrong;

/// Entries of the folder. A larger folder is refused, because it was probably given by mistake.
const ENTRIES_MAX: usize = 200;
/// The path of the parameters that record the applied files.
const MARKER_PATH: &str = "/drydock/init/";
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
const SHELLS: [&str; 6] = ["ash", "bash", "dash", "ksh", "sh", "zsh"];

/// The files of a folder, in the order of their names.
#[derive(Debug)]
pub(crate) struct Folder {
    pub(super) path: PathBuf,
    pub(super) steps: Vec<Step>,
    /// The files that are neither templates nor scripts.
    pub(super) other_files: Vec<String>,
}

#[derive(Debug)]
pub(super) struct Step {
    pub(super) file_name: String,
    pub(super) action: Action,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Action {
    Deploy {
        stack: String,
    },
    /// Runs the file with this command line before its path.
    Run {
        interpreter: Vec<String>,
    },
}

impl Action {
    fn uses_shell(&self) -> bool {
        let Self::Run { interpreter } = self else { return false };
        interpreter.iter().any(|word| SHELLS.iter().any(|shell| Path::new(word).ends_with(shell)))
    }
}

impl Folder {
    pub(crate) fn read(path: &Path) -> Result<Self, Failure> {
        let absolute_path = path.canonicalize().map_err(|error| wrong(path, error))?;
        let mut folder = Self { path: absolute_path, steps: Vec::new(), other_files: Vec::new() };
        for file_name in file_names(path)? {
            let Some(action) = action_for(&path.join(&file_name))? else {
                folder.other_files.push(file_name);
                continue;
            };
            let step = Step { file_name, action };
            if let Some(rival) = folder.steps.iter().find(|earlier| earlier.collides_with(&step)) {
                let names = format!("{} and {}", rival.file_name, step.file_name);
                return Err(wrong(path, format!("the names {names} are too similar: rename one of the files")));
            }
            folder.steps.push(step);
        }
        if folder.steps.is_empty() {
            return Err(wrong(path, "the folder has no CloudFormation template and no script"));
        }
        Ok(folder)
    }
}

impl Step {
    /// The name of the parameter that exists once the step has succeeded.
    pub(super) fn marker(&self) -> String {
        let is_forbidden = |character: char| !character.is_ascii_alphanumeric() && !".-".contains(character);
        format!("{MARKER_PATH}{}", self.file_name.replace(is_forbidden, "_"))
    }

    /// Two templates for one stack would delete each other's resources.
    fn collides_with(&self, other: &Self) -> bool {
        let is_same_stack = matches!(self.action, Action::Deploy { .. }) && self.action == other.action;
        is_same_stack || self.marker() == other.marker()
    }
}

fn file_names(folder: &Path) -> Result<Vec<String>, Failure> {
    let mut names = Vec::new();
    for (index, entry) in std::fs::read_dir(folder).map_err(|error| wrong(folder, error))?.enumerate() {
        if index == ENTRIES_MAX {
            return Err(wrong(folder, format!("the folder has more than {ENTRIES_MAX} entries")));
        }
        let entry = entry.map_err(|error| wrong(folder, error))?;
        let path = entry.path();
        let name = entry.file_name().into_string().map_err(|_| wrong(&path, "the name isn't UTF-8"))?;
        // Editors leave such copies, which must not run a second time.
        if name.starts_with('.') || name.ends_with('~') {
            continue;
        }
        if path.metadata().map_err(|error| wrong(&path, error))?.is_file() {
            names.push(name);
        }
    }
    names.sort();
    Ok(names)
}

fn action_for(path: &Path) -> Result<Option<Action>, Failure> {
    let file = File::open(path).map_err(|error| wrong(path, error))?;
    let mode = file.metadata().map_err(|error| wrong(path, error))?.permissions().mode();
    let mut head = Vec::new();
    file.take(TEMPLATE_BYTES_MAX as u64).read_to_end(&mut head).map_err(|error| wrong(path, error))?;
    let action = action_by_content(path, &head, mode)?;
    if action.as_ref().is_some_and(Action::uses_shell) {
        check_shell_script(&head).map_err(|problem| wrong(path, problem))?;
    }
    Ok(action)
}

/// A shell takes a carriage return for a part of the line's last word, so such a script may succeed with wrong names and values.
fn check_shell_script(script: &[u8]) -> Result<(), &'static str> {
    if script.starts_with(BYTE_ORDER_MARK) {
        return Err("a shell can't read a byte-order mark: save the script as UTF-8 without one");
    }
    let first_line = script.split(|byte| *byte == b'\n').next();
    if first_line.is_some_and(|line| line.ends_with(b"\r")) {
        return Err("a shell can't read CRLF line endings: save the script with LF");
    }
    Ok(())
}

fn action_by_content(path: &Path, head: &[u8], mode: u32) -> Result<Option<Action>, Failure> {
    let text = head.strip_prefix(BYTE_ORDER_MARK).unwrap_or(head);
    // Checkouts and mounted folders often lose the executable bit or give it to every file, so it decides only for programs.
    if let Some(script) = text.strip_prefix(b"#!") {
        return Ok(Some(Action::Run { interpreter: named_interpreter(script) }));
    }
    let extension = path.extension().map(|extension| extension.to_string_lossy().to_ascii_lowercase());
    let interpreter: &[&str] = match extension.as_deref() {
        Some("yaml" | "yml" | "json" | "template") if is_template(head) => {
            return Ok(Some(Action::Deploy { stack: stack_name(path)? }));
        }
        Some("sh") => &["sh", "-e"],
        Some("py") => &["python3"],
        _ if mode & 0o111 != 0 && head.starts_with(b"\x7fELF") => &[],
        _ => return Ok(None),
    };
    Ok(Some(Action::Run { interpreter: interpreter.iter().map(ToString::to_string).collect() }))
}

fn named_interpreter(script: &[u8]) -> Vec<String> {
    let text = String::from_utf8_lossy(script);
    text.lines().take(1).flat_map(str::split_whitespace).map(str::to_owned).collect()
}

/// Tells templates from scripts' data. It doesn't parse, because a broken template must fail instead of being skipped.
fn is_template(bytes: &[u8]) -> bool {
    let text = text_file::decode_lossy(bytes);
    let has_type = text.contains("AWS::") || text.contains("Custom::");
    text.contains("AWSTemplateFormatVersion") || (has_type && text.contains("Resources"))
}

/// `10-shared_dns.cfn.yaml` is the stack `shared-dns-cfn`.
fn stack_name(path: &Path) -> Result<String, Failure> {
    let stem = path.file_stem().map(|stem| stem.to_string_lossy());
    let name = stem.as_deref().map(|stem| stem.trim_start_matches(|character: char| !character.is_ascii_alphabetic()));
    match name {
        None | Some("") => Err(wrong(path, "a template's file name needs a letter, because it names the stack")),
        Some(name) => Ok(name.replace(|character: char| !character.is_ascii_alphanumeric(), "-")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEMPLATE: &str = "Resources: { Files: { Type: AWS::S3::Bucket } }";

    fn read(files: &[(&str, &str)]) -> Result<Folder, Failure> {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("nested.yaml")).unwrap();
        for (name, text) in files {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        Folder::read(folder.path())
    }

    #[test]
    fn templates_and_scripts_are_taken_in_the_order_of_their_names() {
        let folder = read(&[
            ("30-keys", "\u{feff}#! /usr/bin/env python3\r\npass"),
            ("20-seed.sh", "true"),
            ("20-seed.sh~", "#!/bin/sh"),
            (".hidden.sh", "true"),
            ("10-shared_dns.YML", TEMPLATE),
            ("40-broken.json", "{ \"AWSTemplateFormatVersion\": "),
            ("50-users.py", "pass"),
            ("policy.json", "{ \"Resources\": [] }"),
            ("README.md", TEMPLATE),
        ])
        .unwrap();
        let actions: Vec<String> = folder.steps.iter().map(|step| format!("{:?}", step.action)).collect();
        let expected = [
            r#"Deploy { stack: "shared-dns" }"#,
            r#"Run { interpreter: ["sh", "-e"] }"#,
            r#"Run { interpreter: ["/usr/bin/env", "python3"] }"#,
            r#"Deploy { stack: "broken" }"#,
            r#"Run { interpreter: ["python3"] }"#,
        ];
        assert_eq!(actions, expected);
        assert_eq!(folder.other_files, ["README.md", "policy.json"]);
    }

    #[test]
    fn a_folder_that_cannot_be_applied_is_refused() {
        let error = |files: &[(&str, &str)]| read(files).unwrap_err().to_string();
        assert!(error(&[("notes.txt", "")]).ends_with("has no CloudFormation template and no script"));
        assert!(error(&[("1.yaml", TEMPLATE)]).contains("needs a letter"));
        assert!(error(&[("1-dns.yaml", TEMPLATE), ("2-dns.json", TEMPLATE)]).contains("1-dns.yaml and 2-dns.json"));
        assert!(error(&[("a b.sh", ""), ("a_b.sh", "")]).contains("too similar"));
        assert!(error(&[("seed", "#!/bin/bash\r\ntrue\r\n")]).contains("CRLF"));
        assert!(error(&[("seed.sh", "\u{feff}true\n")]).contains("byte-order mark"));
        let names: Vec<String> = (0..ENTRIES_MAX).map(|number| format!("{number}.sh")).collect();
        let files: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), "")).collect();
        assert!(error(&files).contains("more than 200 entries"));
        assert_eq!(read(&files[1..]).unwrap().steps.len(), ENTRIES_MAX - 1);
    }
}
