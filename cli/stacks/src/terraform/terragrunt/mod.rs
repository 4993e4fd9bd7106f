//! Turns a unit of Terragrunt into a plain root module. Terragrunt only evaluates an edited copy of its configuration.

mod evaluation;
mod module;
mod needs;
mod rewrite;
mod source;
#[cfg(test)]
mod tests;
mod tree;

use std::path::{Path, PathBuf};

use crate::templates::source::wrong;
use drydock_client::failure::Failure;
use drydock_project::plan::Terraform;
use drydock_stand_ins::Invention;
use evaluation::Evaluator;
use module::Root;
use source::Source;

use crate::tool::Runner;
use crate::{Site, files};

const UNIT_FILE: &str = "terragrunt.hcl";
/// A changed file with one of these endings may belong to the unit, wherever it is.
const INPUT_ENDINGS: [&str; 9] =
    [".hcl", ".tf", ".tf.json", ".tofu", ".tofu.json", ".tfvars", ".tfvars.json", ".tftpl", ".tpl"];

/// A unit as a plain root module.
pub(super) struct Rendered {
    pub(super) stack: Terraform,
    /// The folder that the module's files were copied from, if it is local, so that findings name the user's files.
    pub(super) original: Option<PathBuf>,
    /// The variables whose values have something invented in them.
    pub(super) inputs: Vec<Invention>,
}

/// None of these paths leads through a link.
struct Folders {
    unit: PathBuf,
    /// The top of the unit's Git repository, or else of its project.
    repository: PathBuf,
    /// Has everything that is written for the unit.
    work: PathBuf,
}

impl Folders {
    fn of(unit: &Path, project: &Path, state_folder: &Path) -> Result<Self, Failure> {
        let real = |path: &Path| path.canonicalize().map_err(|error| wrong(path, error));
        let (unit, project) = (real(unit)?, real(project)?);
        let repository = unit.ancestors().find(|folder| folder.join(".git").exists());
        let repository = repository.unwrap_or(if unit.starts_with(&project) { &project } else { &unit }).to_owned();
        Ok(Self { unit, repository, work: state_folder.join("terragrunt") })
    }
}

/// Evaluates a unit, and writes a plain root module below the state folder.
pub(super) async fn render(unit: &Terraform, site: &Site) -> Result<Rendered, Failure> {
    let runner = Runner::open(site).await?;
    let folders = Folders::of(&unit.folder, &site.project_folder, &runner.folder)?;
    let mut evaluator = Evaluator::new(site, &runner, &folders).await?;
    let address = evaluator.source().await?;
    let source = Source::get(address.as_deref(), &folders, site, &runner)
        .await
        .map_err(|failure| evaluator.explained(failure))?;
    let evaluated = evaluator.unit(&Root::new(&source, &folders)?.need()?).await?;
    // The address itself may rest on a stand-in.
    let source = Source::get(evaluated.source(), &folders, site, &runner)
        .await
        .map_err(|failure| evaluator.explained(failure))?;
    let is_in_shell = |name: &str| std::env::var_os(format!("TF_VAR_{name}")).is_some();
    let inputs = evaluator.invented_inputs(&evaluated, &site.surroundings().await?.inventions().await);
    let stack = Root::new(&source, &folders)?.write(evaluated, unit, is_in_shell)?;
    Ok(Rendered { stack, original: source.is_local.then_some(source.module), inputs })
}

/// Only an evaluation could tell exactly, and this runs for every saved file. A needless evaluation ends with "up to date".
pub(super) fn is_input(unit: &Terraform, changed: &Path) -> bool {
    if changed.iter().any(|name| [".git", ".terraform", ".terragrunt-cache"].iter().any(|skipped| name == *skipped)) {
        return false;
    }
    let name = files::name(changed);
    let names_it = |folder: &Path, endings: &[&str]| {
        let mut paths = files::list(folder).into_iter().flatten().filter(|path| files::has_ending(path, endings));
        paths.any(|path| std::fs::read_to_string(path).is_ok_and(|text| text.contains(&format!("{name}\""))))
    };
    unit.var_files.iter().any(|file| file == changed)
        || files::has_ending(changed, &INPUT_ENDINGS)
        || unit.folder.ancestors().any(|folder| names_it(folder, &[".hcl"]))
        || changed.ancestors().skip(1).take(3).any(|folder| names_it(folder, &[".hcl", ".tf"]))
}
