//! `drydock init`: proposes a `drydock.yaml`. It only reads the project's files and runs no program, so its results are guesses, and the
//! file says so. Wherever a part of a name can't be known, the name has a `*`.

mod account;
mod blockers;
mod builds;
mod candidate;
mod cdk;
mod check;
mod choice;
mod cloudformation;
mod deployments;
mod ecs;
mod environment;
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
use drydock_terraform::guess::UNKNOWN;
use serde_json::json;

use self::candidate::{Candidate, Kind};
pub use self::check::{Exporters, plan_for_check};
use self::choice::Choice;
use self::deployments::Deployments;
use self::environment::Environment;
use self::files::Files;
use crate::names::{has_word, words};
use crate::project::{
    COMPOSE_FILE_NAMES, FILE_NAMES, Purpose, file_name, first_file, is_compose_file, real_folder, resolve,
};

/// The arguments of `drydock init`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// The project's folder.
    #[arg(default_value = ".")]
    folder: PathBuf,
    /// The stack to use if there are several: the folder of a root module, a Terragrunt unit or a CDK app, a template, a task
    /// definition, ecspresso's configuration, or a Compose file. The path is relative to the project's folder.
    #[arg(long, value_name = "PATH")]
    stack: Option<PathBuf>,
    /// Prints the file without writing it.
    #[arg(long, conflicts_with = "force")]
    print: bool,
    /// Replaces an existing file.
    #[arg(long)]
    force: bool,
}

/// What the search for stacks starts from.
struct Search<'a> {
    files: &'a Files,
    deployments: Deployments,
    /// The paths that the user has named.
    wanted: &'a [&'a Path],
    purpose: Purpose,
    /// Whether required images get names, by which builds can replace them.
    names_images: bool,
}

impl Search<'_> {
    /// Production's values may lead containers to production's systems, but a check runs no container.
    fn allows(&self, environment: Environment) -> bool {
        environment != Environment::Production || self.purpose == Purpose::Check
    }
}

struct Proposal {
    text: String,
    /// Sentences that say why `drydock dev` won't run the project's services yet.
    blockers: Vec<String>,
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
    let proposal = propose(&files, arguments.stack.as_deref(), &blockers::is_installed);
    files.notes().iter().for_each(|note| screen.note(&format!("note: {note}")));
    let proposal = proposal?;
    if !arguments.print {
        write(&file, &proposal.text, arguments.force)
            .map_err(|source| Failure::System { doing: format!("can't write {}", file.display()), source })?;
    }
    if screen.format != Format::Table {
        let written = !arguments.print;
        return screen.document(&json!({
            "file": file.to_string_lossy(), "written": written, "content": proposal.text, "missing": [], "blockers": proposal.blockers,
        }));
    }
    output::print(&proposal.text)?;
    if !arguments.print {
        let advice = if proposal.blockers.is_empty() { " Check it, and run `drydock dev`." } else { "" };
        screen.note(&format!("\nWrote {}.{advice}", file.display()));
    }
    if !proposal.blockers.is_empty() {
        screen.note(&format!(
            "`drydock dev` can't run the project's ECS services yet:\n- {}",
            proposal.blockers.join("\n- ")
        ));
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

fn propose(files: &Files, wanted: Option<&Path>, is_installed: &dyn Fn(&str) -> bool) -> Result<Proposal, Failure> {
    let wanted = wanted.map(|path| resolve(&files.root, path));
    let mut stacks = candidates(files, wanted.as_deref().as_slice(), Purpose::Run)?;
    if stacks.is_empty() {
        return Err(no_stack(files, &files.root));
    }
    let position = match &wanted {
        None => 0,
        Some(path) => stacks.iter().position(|stack| stack.path == *path).ok_or_else(|| {
            let known = proposal::listed(stacks.iter().map(|stack| files.relative(&stack.path)));
            Failure::Usage(format!("{} isn't one of the project's stacks: {known}", files.relative(path)))
        })?,
    };
    let choice = Choice::around(files, stacks.remove(position), stacks);
    let mut blockers =
        if wanted.is_some() || choice.is_convincing(files) { Vec::new() } else { blockers::tools(files) };
    blockers.extend(choice.stacks.iter().flat_map(|stack| &stack.blockers).cloned());
    blockers.extend(blockers::missing_program(choice.main(), is_installed).map(str::to_owned));
    // A Compose file says itself what it builds.
    let builds = if choice.main().kind == Kind::Compose { Vec::new() } else { builds::find(files) };
    Ok(Proposal { text: proposal::write(files, &choice, &builds), blockers })
}

/// The project's stacks, the most likely first.
fn candidates(files: &Files, wanted: &[&Path], purpose: Purpose) -> Result<Vec<Candidate>, Failure> {
    let names_images = purpose == Purpose::Run && files.paths.iter().any(|path| builds::is_dockerfile(path));
    let search = Search { files, deployments: Deployments::find(files), wanted, purpose, names_images };
    let mut stacks = terraform::find(&search);
    stacks.extend(cloudformation::find(&search));
    stacks.extend(cdk::find(&search)?);
    stacks.extend(ecs::find(&search));
    let region = search.deployments.common_region();
    stacks.iter_mut().filter(|stack| stack.region.is_none()).for_each(|stack| stack.region.clone_from(&region));
    stacks.extend(compose_files(files));
    stacks.sort_by_cached_key(|stack| stack.rank(files));
    Ok(stacks)
}

fn no_stack(files: &Files, folder: &Path) -> Failure {
    let kinds =
        "Terraform root module, Terragrunt unit, CloudFormation template, cdk.json, task definition or Compose file";
    let sentences = [format!("{} has no {kinds}.", folder.display())].into_iter().chain(blockers::tools(files));
    Failure::Usage(sentences.collect::<Vec<_>>().join("\n"))
}

fn compose_files(files: &Files) -> Vec<Candidate> {
    let mut paths: Vec<&PathBuf> =
        files.paths.iter().filter(|path| is_compose_file(path) && !file_name(path).contains("override")).collect();
    paths.sort_by_key(|path| COMPOSE_FILE_NAMES.iter().position(|name| path.ends_with(name)).unwrap_or(usize::MAX));
    let candidate = |path: &PathBuf| {
        // Compose adds the override file itself only if no file is named.
        let overrides = ["override.yml", "override.yaml"].map(|ending| path.with_extension(ending));
        Candidate {
            extra_files: overrides.into_iter().find(|file| file.is_file()).into_iter().collect(),
            ..Candidate::new(Kind::Compose, path, files)
        }
    };
    paths.into_iter().map(candidate).collect()
}
