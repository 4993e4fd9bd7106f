//! Finds the real program behind a shim. A tool runs in a copy and with another home folder, where a shim would choose another version,
//! or would add the variables of the project's real account.

use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;

use super::environment::{find_program, find_programs};
use super::files;
use super::tool::Runner;

/// The actions that install these tools on GitHub put a wrapper in their place, and name its folder in a variable. The wrapper hides
/// the exit code 2, and repeats all output as the step's outputs.
const WRAPPER_FOLDERS: [&str; 2] = ["TERRAFORM_CLI_PATH", "TOFU_CLI_PATH"];
/// A larger file is no script of asdf.
const SHIM_BYTES_MAX: u64 = 64 << 10;

fn wrapped(program: &Path) -> Option<PathBuf> {
    let mut folders = WRAPPER_FOLDERS.into_iter().filter_map(std::env::var_os);
    let real = program.with_file_name(format!("{}-bin", files::name(program)));
    (folders.any(|folder| program.parent() == Some(Path::new(&folder))) && real.is_file()).then_some(real)
}

/// The version manager to which a shim belongs.
fn manager(program: &Path, runner: &Runner) -> Option<PathBuf> {
    let target = program.canonicalize().ok()?;
    if target.ends_with("mise") {
        return Some(target);
    }
    target.metadata().ok().filter(|file| file.is_file() && file.len() <= SHIM_BYTES_MAX)?;
    let script = target.clone();
    let is_of_asdf = move || std::fs::read_to_string(script).map(|text| text.contains("# asdf-plugin:"));
    // The thread that examines a repository can't read the toolchains.
    let is_of_asdf = if let Some(sandbox) = runner.sandbox() { sandbox.outside(is_of_asdf) } else { is_of_asdf() };
    if !is_of_asdf.ok()? {
        return None;
    }
    find_program("asdf").or_else(|| Some(target.parent()?.with_file_name("bin/asdf")))
}

/// The program that `program` would run in `folder`.
pub(super) async fn resolve(program: &Path, folder: &Path, runner: &Runner) -> Result<PathBuf, Failure> {
    let Some(owner) = manager(program, runner) else {
        return Ok(wrapped(program).unwrap_or_else(|| program.to_owned()));
    };
    let name = files::name(program);
    let mut command = runner.manager_command(&owner, folder);
    command.arg("which").arg(&*name);
    let ending = runner.run(&mut command, |_| {}).await?;
    // The project's files decide on the response, so it must not be able to name an interpreter.
    let named = ending.last_lines.lines().filter_map(|line| Path::new(line).canonicalize().ok());
    let chosen = named.filter(|path| ending.status.success() && path.ends_with(&*name));
    // Without a version for this folder, a shim runs the next program of its name.
    chosen.chain(find_programs(&name)).find(|path| manager(path, runner).is_none()).ok_or_else(|| {
        let (owner, output) = (files::name(&owner), &ending.last_lines);
        Failure::Other(format!("{owner} has no `{name}` for {}. Install it first:\n{output}", folder.display()))
    })
}
