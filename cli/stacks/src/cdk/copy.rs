//! The copy of a repository in which a check runs a CDK app, so that its compiler can write without changing the user's files.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_client::sandbox::{Sandbox, git_parts};

use crate::files;

/// A repository with more files and folders is refused.
const ENTRIES_MAX: usize = 300_000;
/// A larger file is no source, and gets a link.
const FILE_BYTES_MAX: u64 = 4 << 20;
const SKIPPED_NAMES: [&str; 5] = [".git", ".cache", ".terraform", ".terragrunt-cache", "cdk.out"];
/// These mark a build cache and an environment of Python, which get links.
const LINKED_MARKERS: [&str; 2] = ["CACHEDIR.TAG", "pyvenv.cfg"];

/// Copies the repository that has the app's folder into `parent`, and returns the copy of that folder.
pub(super) fn of(app: &Path, parent: &Path, sandbox: &Sandbox) -> Result<PathBuf, Failure> {
    let app = app.canonicalize().map_err(files::cannot("find", app))?;
    let root = sandbox.repositories().root_above(&app).unwrap_or(&app).to_owned();
    // Apps build names from the name of their folder.
    let copy = parent.join(root.file_name().unwrap_or("repository".as_ref()));
    let failed = || files::cannot("copy", &root);
    files::create_folder(parent)?;
    copy_tree(&root, &copy).map_err(failed())?;
    let original = root.clone();
    let parts = sandbox.outside(move || Ok(git_parts(&original))).map_err(failed())?;
    // Apps ask Git for the commit, to name their images.
    for part in parts {
        let place = copy.join(".git").join(&*files::name(&part));
        files::create_folder(&copy.join(".git"))?;
        if part.is_dir() { symlink(&part, place) } else { fs::copy(&part, place).map(drop) }.map_err(failed())?;
    }
    Ok(copy.join(app.strip_prefix(&root).unwrap_or(Path::new(""))))
}

/// An installed package gets a link. The folders above it are copied, so that the links of a workspace lead to the copies of its members.
fn is_package(folder: &Path) -> bool {
    let is_group = |path: &Path| files::name(path).starts_with('@') || path.ends_with(".bin");
    let above = folder.ancestors().skip(1).find(|above| !is_group(above));
    !is_group(folder) && above.is_some_and(|above| above.ends_with("node_modules"))
}

fn copy_tree(root: &Path, copy: &Path) -> io::Result<()> {
    let mut pending = vec![(root.to_owned(), copy.to_owned())];
    for _ in 0..ENTRIES_MAX {
        let Some((path, place)) = pending.pop() else { return Ok(()) };
        let mut copy_entry = || {
            let metadata = path.symlink_metadata()?;
            let is_shared = || is_package(&path) || LINKED_MARKERS.iter().any(|name| path.join(name).exists());
            if metadata.is_symlink() {
                symlink(fs::read_link(&path)?, &place)
            } else if metadata.is_file() && metadata.len() <= FILE_BYTES_MAX {
                fs::copy(&path, &place).map(drop)
            } else if metadata.is_dir() && (path == root || !is_shared()) {
                let children =
                    files::list(&path)?.into_iter().filter(|child| !SKIPPED_NAMES.contains(&&*files::name(child)));
                // The temporary folder may be in the repository.
                let children = children.filter(|child| !copy.starts_with(child));
                pending.extend(children.filter_map(|child| Some((child.clone(), place.join(child.file_name()?)))));
                fs::create_dir(&place)
            } else {
                symlink(&path, &place)
            }
        };
        match copy_entry() {
            // Containers leave data that their user can't read. The app complains if it needs them.
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {}
            result => result?,
        }
    }
    Err(io::Error::other(format!("it has more than {ENTRIES_MAX} files and folders")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sources_are_copied_and_packages_are_linked() {
        let names = [
            "app/lib/a.ts",
            "app/node_modules/b/b.js",
            "app/node_modules/@c/d/d.js",
            "app/.venv/pyvenv.cfg",
            "app/.git/config",
        ];
        let (_guard, folder) = files::tree(&names.map(|name| (name, "")));
        symlink("../../lib", folder.join("app/node_modules/@c/own")).unwrap();
        copy_tree(&folder.join("app"), &folder.join("copy")).unwrap();
        let real = |name: &str| folder.join("copy").join(name).canonicalize().ok();
        for name in ["lib/a.ts", "node_modules/@c/own/a.ts"] {
            assert_eq!(real(name), Some(folder.join("copy/lib/a.ts")), "{name}");
        }
        for name in ["node_modules/b/b.js", "node_modules/@c/d/d.js", ".venv/pyvenv.cfg"] {
            assert_eq!(real(name), Some(folder.join("app").join(name)), "{name}");
        }
        assert_eq!(real(".git"), None);
    }
}
