//! `drydock init`: proposes a `drydock.yaml`. It only reads the project's files and runs no program, so its results are guesses, and the
//! file says so. Wherever a part of a name can't be known, the name has a `*`.

mod builds;
mod candidate;
mod cdk;
mod cloudformation;
mod files;
mod inputs;
mod matching;
mod proposal;
mod terraform;
#[cfg(test)]
mod tests;

use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use clap::Args;
use drydock_client::failure::Failure;
use drydock_client::output;
use drydock_client::output::{Format, Screen};
use serde_json::json;

use self::candidate::{Candidate, Kind};
use self::files::Files;
use self::proposal::Proposal;
use super::project::{COMPOSE_FILE_NAMES, FILE_NAMES, file_name, first_file, is_compose_file, real_folder, resolve};

/// Stands for a value, or a part of one, that is known only in a deployment.
const UNKNOWN: &str = "*";

/// The arguments of `drydock init`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The project's folder.
    #[arg(default_value = ".")]
    folder: PathBuf,
    /// The stack to use if there are several: the folder of a root module or a CDK app, a template, or a Compose file. The path is
    /// relative to the project's folder.
    #[arg(long, value_name = "PATH")]
    stack: Option<PathBuf>,
    /// Prints the file without writing it.
    #[arg(long, conflicts_with = "force")]
    print: bool,
    /// Replaces an existing file.
    #[arg(long)]
    force: bool,
}

/// Writes or prints the proposed file.
///
/// # Errors
/// The folder has no stack or already has a project file, or the file can't be written.
pub fn run(arguments: &Arguments, screen: &Screen) -> Result<(), Failure> {
    let folder = real_folder(&arguments.folder)?;
    if !folder.is_dir() {
        return Err(Failure::Usage(format!("{} isn't a folder; --stack chooses a template", folder.display())));
    }
    let file = first_file(&folder, &FILE_NAMES).unwrap_or_else(|| folder.join(FILE_NAMES[0]));
    if file.exists() && !arguments.force && !arguments.print {
        let advice = "--force replaces it, and --print only shows the proposal";
        return Err(Failure::Usage(format!("{} already exists; {advice}", file.display())));
    }
    let files = Files::find(&folder);
    let proposal = propose(&files, arguments.stack.as_deref());
    files.notes().iter().for_each(|note| screen.note(&format!("note: {note}")));
    let proposal = proposal?;
    if !arguments.print {
        write(&file, &proposal.text, arguments.force)
            .map_err(|source| Failure::System { doing: format!("can't write {}", file.display()), source })?;
    }
    if screen.format != Format::Table {
        let written = !arguments.print;
        return screen.document(&json!({ "file": file.to_string_lossy(), "written": written, "content": proposal.text, "missing": proposal.missing }));
    }
    output::print(&proposal.text)?;
    if !arguments.print {
        let task = if proposal.missing.is_empty() {
            "Check it".to_owned()
        } else {
            format!("Fill in {}", proposal.missing.join(", "))
        };
        screen.note(&format!("\nWrote {}. {task}, and run `drydock dev`.", file.display()));
    }
    Ok(())
}

/// The file appears in one step, so a running `drydock dev` never reads half of it, and a link of the same name isn't followed.
fn write(file: &Path, text: &str, replaces: bool) -> std::io::Result<()> {
    let before_umask = std::fs::Permissions::from_mode(0o666);
    let mut draft = tempfile::Builder::new().permissions(before_umask).tempfile_in(file.with_file_name(""))?;
    draft.write_all(text.as_bytes())?;
    if replaces { draft.persist(file) } else { draft.persist_noclobber(file) }?;
    Ok(())
}

fn propose(files: &Files, wanted: Option<&Path>) -> Result<Proposal, Failure> {
    let wanted = wanted.map(|path| resolve(&files.root, path));
    let mut stacks = terraform::find(files, wanted.as_deref());
    stacks.extend(cloudformation::find(files));
    stacks.extend(cdk::find(files)?);
    stacks.extend(compose_files(files));
    stacks.sort_by_cached_key(|stack| stack.rank(files));
    if stacks.is_empty() {
        return Err(Failure::Usage(format!(
            "{} has no Terraform root module, CloudFormation template, cdk.json or Compose file",
            files.root.display()
        )));
    }
    let position = match &wanted {
        None => 0,
        Some(path) => stacks.iter().position(|stack| stack.path == *path).ok_or_else(|| {
            let known = proposal::listed(stacks.iter().map(|stack| files.relative(&stack.path)));
            Failure::Usage(format!("{} isn't one of the project's stacks: {known}", files.relative(path)))
        })?,
    };
    let stack = stacks.remove(position);
    // A Compose file says itself what it builds.
    let builds = if stack.kind == Kind::Compose { Vec::new() } else { builds::find(files) };
    Ok(proposal::write(files, &stack, &stacks, &builds))
}

fn compose_files(files: &Files) -> Vec<Candidate> {
    let mut paths: Vec<&PathBuf> =
        files.paths.iter().filter(|path| is_compose_file(path) && !file_name(path).contains("override")).collect();
    paths.sort_by_key(|path| COMPOSE_FILE_NAMES.iter().position(|name| path.ends_with(name)).unwrap_or(usize::MAX));
    let candidate = |path: &PathBuf| {
        // Compose adds the override file itself only if no file is named.
        let overrides = ["override.yml", "override.yaml"].map(|ending| path.with_extension(ending));
        Candidate {
            extra_file: overrides.into_iter().find(|file| file.is_file()),
            ..Candidate::new(Kind::Compose, path)
        }
    };
    paths.into_iter().map(candidate).collect()
}

/// The words of a name or a path in small letters: `apiImage_URL` has `api`, `image` and `url`.
fn words(text: &str) -> Vec<String> {
    let letters: Vec<char> = text.chars().collect();
    let mut spaced = String::new();
    for (index, letter) in letters.iter().enumerate() {
        let follows_small = index > 0 && letters[index - 1].is_ascii_lowercase();
        let precedes_small = letters.get(index + 1).is_some_and(char::is_ascii_lowercase);
        if letter.is_ascii_uppercase() && (follows_small || precedes_small) {
            spaced.push(' ');
        }
        spaced.push(if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { ' ' });
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

fn has_word(text: &str, wanted: &[&str]) -> bool {
    words(text).iter().any(|word| wanted.contains(&word.as_str()))
}
