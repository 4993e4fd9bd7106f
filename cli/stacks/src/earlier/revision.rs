//! Copies a git revision into a temporary folder. Only git's plumbing is used, so no hook or filter runs, and neither the work tree nor the
//! repository changes.

use std::ffi::OsStr;
use std::fs;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Stdio};

use drydock_client::failure::Failure;
use drydock_client::programs::{self, Purpose};
use tempfile::TempDir;

/// A revision whose files are larger together is refused.
const BYTES_MAX: u64 = 4 << 30;
/// Package managers fill these untracked folders, and the earlier version borrows them.
const INSTALLED: [&str; 3] = ["node_modules", ".venv", "venv"];
/// Untracked files with these endings hold the user's own settings, which apply to both versions. Other untracked files may have been built
/// from the new version.
const SETTINGS: [&str; 6] =
    [".env", ".terraform.lock.hcl", ".tfvars", ".tfvars.json", "cdk.context.json", "drydock.yaml"];

/// A commit of a repository.
pub(super) struct Commit {
    top: PathBuf,
    id: String,
}

/// The copy of a commit, which is removed with this value.
#[derive(Debug)]
pub(super) struct Revision {
    top: PathBuf,
    pub(super) copy: PathBuf,
    _folder: TempDir,
}

#[derive(Debug, PartialEq, Eq)]
enum Kind {
    File { mode: u32, bytes: u64 },
    Link,
    Submodule,
}

/// One line of `git ls-tree --long`.
#[derive(Debug, PartialEq, Eq)]
struct Entry {
    kind: Kind,
    object: String,
    path: PathBuf,
}

impl Entry {
    /// `None` also for a path that leads out of its tree, which only a forged commit has.
    fn parse(line: &[u8]) -> Option<Self> {
        let (head, path) = line.split_at(line.iter().position(|byte| *byte == b'\t')?);
        let path = Path::new(OsStr::from_bytes(&path[1..]));
        let [mode, _, object, bytes] = str::from_utf8(head).ok()?.split_whitespace().collect::<Vec<_>>()[..] else {
            return None;
        };
        let kind = match mode {
            "120000" => Kind::Link,
            "160000" => Kind::Submodule,
            _ => Kind::File { mode: if mode == "100755" { 0o755 } else { 0o644 }, bytes: bytes.parse().ok()? },
        };
        let is_inside = path.components().all(|part| matches!(part, Component::Normal(name) if name != ".git"));
        is_inside.then(|| Self { kind, object: object.to_owned(), path: path.to_owned() })
    }
}

fn git(folder: &Path) -> io::Result<Command> {
    let mut command = programs::command("git", Purpose::Git);
    command.env(
        "PATH",
        drydock_client::sandbox::search_path_beside(folder).map_err(|failure| io::Error::other(failure.to_string()))?,
    );
    // A folder of the checked repository can pose as a bare repository, whose settings name programs.
    command.args(["-c", "safe.bareRepository=explicit"]);
    command.args(["--no-optional-locks", "-c", "core.fsmonitor=false", "-C"]).arg(folder).stdin(Stdio::null());
    Ok(command)
}

/// The output of a command, or the first line of its error.
fn ask(folder: &Path, arguments: &[&str]) -> Result<Vec<u8>, String> {
    let output = git(folder).and_then(|mut git| git.args(arguments).output());
    let output = output.map_err(|error| format!("git can't be run: {error}"))?;
    let complaint = String::from_utf8_lossy(&output.stderr);
    if output.status.success() {
        Ok(output.stdout)
    } else {
        Err(format!("git says: {}", complaint.lines().next().unwrap_or_default()))
    }
}

fn records(output: &[u8]) -> impl Iterator<Item = &[u8]> {
    output.split(|byte| *byte == 0).filter(|record| !record.is_empty())
}

/// A link to a file belongs to the folder that it is in, so only the folder is resolved.
fn resolved(path: &Path) -> Option<PathBuf> {
    match path.file_name().filter(|_| !path.is_dir()) {
        Some(name) => Some(path.with_file_name(".").canonicalize().ok()?.join(name)),
        None => path.canonicalize().ok(),
    }
}

impl Revision {
    /// Looks a name up in the repository that has `checked`. The error is a clause.
    pub(super) fn find(name: &str, checked: &Path) -> Result<Commit, String> {
        let folder = if checked.is_dir() { checked.to_owned() } else { checked.with_file_name(".") };
        let top = ask(&folder, &["rev-parse", "--show-toplevel"])?;
        let top = PathBuf::from(OsStr::from_bytes(top.strip_suffix(b"\n").unwrap_or(&top)));
        let id = ask(&top, &["rev-parse", "--verify", "--end-of-options", &format!("{name}^{{commit}}")])
            .map_err(|_| "the repository has no such revision. A shallow clone must fetch it first".to_owned())?;
        Ok(Commit { top, id: String::from_utf8_lossy(&id).trim().to_owned() })
    }

    /// A path outside the repository is the same in both versions.
    pub(super) fn counterpart(&self, path: &Path) -> Option<PathBuf> {
        let whole = resolved(path);
        let Some(relative) = whole.as_ref().and_then(|whole| whole.strip_prefix(&self.top).ok()) else {
            return Some(path.to_owned());
        };
        Some(self.copy.join(relative)).filter(|copy| copy.exists())
    }

    pub(super) fn without_copy(&self, message: &str, name: &str) -> String {
        message.replace(&format!("{}/", self.copy.display()), &format!("{name}:"))
    }
}

impl Commit {
    pub(super) fn copy(self) -> Result<Revision, Failure> {
        let listing = ask(&self.top, &["ls-tree", "-r", "-z", "--long", &self.id]).map_err(Failure::Other)?;
        let entries: Vec<Entry> = records(&listing).filter_map(Entry::parse).collect();
        let sizes = entries.iter().map(|entry| if let Kind::File { bytes, .. } = entry.kind { bytes } else { 0 });
        if sizes.fold(0, u64::saturating_add) > BYTES_MAX {
            let limit = BYTES_MAX >> 30;
            return Err(Failure::Usage(format!(
                "the revision has more than {limit} GiB: give --against a folder instead"
            )));
        }

        let folder =
            tempfile::Builder::new().prefix("drydock-").permissions(fs::Permissions::from_mode(0o700)).tempdir();
        let folder = folder.map_err(Failure::system("can't create a temporary folder"))?;
        let parent = folder.path().canonicalize().map_err(Failure::system("can't find a temporary folder"))?;
        // Stacks build names from the name of their folder.
        let copy = parent.join(self.top.file_name().unwrap_or(OsStr::new("repository")));
        let failed = || Failure::system(format!("can't copy the revision {}", self.id));
        // The search for a project's files stops at this mark.
        fs::create_dir_all(copy.join(".git")).map_err(failed())?;
        let mut links = self.write_files(&entries, &copy).map_err(failed())?;
        links.extend(self.copy_settings(&copy)?);
        // Links come last, and none is made below another, so nothing is ever written through one.
        for (path, target) in links {
            let is_below_link = path.ancestors().any(|above| copy.join(above).is_symlink());
            if !is_below_link && !copy.join(&path).exists() {
                create_parent(&copy.join(&path)).and_then(|()| symlink(target, copy.join(&path))).map_err(failed())?;
            }
        }
        Ok(Revision { top: self.top, copy, _folder: folder })
    }

    /// Returns the links that are still to be made, each with its target. A submodule is taken as the work tree has it.
    fn write_files(&self, entries: &[Entry], copy: &Path) -> io::Result<Vec<(PathBuf, PathBuf)>> {
        let mut reader =
            git(&self.top)?.args(["cat-file", "--batch"]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let (mut requests, responses) =
            reader.stdin.take().zip(reader.stdout.take()).ok_or(io::ErrorKind::BrokenPipe)?;
        let mut responses = BufReader::new(responses);
        let mut read = |object: &str, into: &mut dyn io::Write| {
            requests.write_all(format!("{object}\n").as_bytes())?;
            let mut header = String::new();
            responses.read_line(&mut header)?;
            let bytes = header.split_whitespace().nth(2).and_then(|bytes| bytes.parse().ok());
            let bytes = bytes.ok_or_else(|| io::Error::other(format!("git lacks the object {object}")))?;
            io::copy(&mut responses.by_ref().take(bytes), into)?;
            responses.skip_until(b'\n').map(drop)
        };
        let mut links = Vec::new();
        for Entry { kind, object, path } in entries {
            match kind {
                Kind::File { mode, .. } => {
                    create_parent(&copy.join(path))?;
                    let mut file = fs::File::create(copy.join(path))?;
                    file.set_permissions(fs::Permissions::from_mode(*mode))?;
                    read(object, &mut file)?;
                }
                Kind::Link => {
                    let mut target = Vec::new();
                    read(object, &mut target)?;
                    links.push((path.clone(), OsStr::from_bytes(&target).into()));
                }
                Kind::Submodule => links.push((path.clone(), self.top.join(path))),
            }
        }
        drop(requests);
        reader.wait()?;
        Ok(links)
    }

    /// Returns the links to the installed packages.
    fn copy_settings(&self, copy: &Path) -> Result<Vec<(PathBuf, PathBuf)>, Failure> {
        let untracked = ask(&self.top, &["ls-files", "-z", "--others", "--directory"]).map_err(Failure::Other)?;
        // A change that adds the project's file must not make the earlier version another project.
        let described = ask(&self.top, &["ls-files", "-z", "--", ":(glob)**/drydock.yaml"]).map_err(Failure::Other)?;
        let mut links = Vec::new();
        for record in records(&untracked).chain(records(&described)) {
            let path: PathBuf = Path::new(OsStr::from_bytes(record)).components().collect();
            let (original, target) = (self.top.join(&path), copy.join(&path));
            let is_setting = SETTINGS.iter().any(|ending| record.ends_with(ending.as_bytes()));
            if target.exists() || !target.with_file_name("").is_dir() {
                continue;
            }
            if INSTALLED.iter().any(|name| path.ends_with(name)) {
                links.push((path, original));
            } else if is_setting && original.is_symlink() {
                // Only the sandbox may decide whether the link's target can be read.
                links.push((path, original));
            } else if is_setting && original.is_file() {
                fs::copy(&original, target).map_err(Failure::system(format!("can't copy {}", original.display())))?;
            }
        }
        Ok(links)
    }
}

fn create_parent(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path.with_file_name(""))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(folder: &Path, line: &str) -> String {
        let identity = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"];
        String::from_utf8(ask(folder, &[&identity[..], &line.split(' ').collect::<Vec<_>>()].concat()).unwrap())
            .unwrap()
    }

    fn write(folder: &Path, files: &[(&str, &str)]) {
        for (name, text) in files {
            create_parent(&folder.join(name)).and_then(|()| fs::write(folder.join(name), text)).unwrap();
        }
    }

    #[test]
    #[ignore = "needs git"]
    fn the_copy_has_the_revision_with_the_users_settings_and_packages() {
        let folder = tempfile::tempdir().unwrap();
        let top = folder.path();
        run(top, "init --quiet");
        let attributes = (".gitattributes", "infra/* export-ignore filter=absent");
        write(
            top,
            &[("infra/main.tf", "old"), ("infra/a b.yaml", "old"), (".gitignore", "*.js\n*.tfvars"), attributes],
        );
        symlink("main.tf", top.join("infra/link.tf")).unwrap();
        run(top, "add .");
        run(top, "commit --quiet --no-verify --message=old");
        write(top, &[("infra/main.tf", "new"), ("infra/new.tf", "new"), ("infra/built.js", "new")]);
        write(top, &[("infra/own.tfvars", "own"), ("node_modules/a/index.js", "own"), ("drydock.yaml", "own")]);
        run(top, "add drydock.yaml");
        let status = run(top, "status --porcelain --ignored");

        let revision = Revision::find("HEAD", &top.join("infra")).unwrap().copy().unwrap();
        let read = |name: &str| revision.counterpart(&top.join(name)).map(|copy| fs::read_to_string(copy).unwrap());
        for (names, expected) in [
            (&["infra/main.tf", "infra/link.tf", "infra/a b.yaml"][..], Some("old")),
            (&["infra/own.tfvars", "node_modules/a/index.js", "drydock.yaml"], Some("own")),
            (&["infra/new.tf", "infra/built.js"], None),
        ] {
            names.iter().for_each(|name| assert_eq!(read(name).as_deref(), expected, "{name}"));
        }
        let copy = revision.copy.clone();
        drop(revision);
        assert!(!copy.exists());
        assert_eq!(run(top, "status --porcelain --ignored"), status);

        assert!(["absent", "--help", "HEAD:infra"].iter().all(|name| Revision::find(name, top).is_err()));
    }

    #[test]
    fn a_forged_tree_cannot_name_a_path_outside_the_copy() {
        let entry = |path: &str| Entry::parse(format!("100644 blob abc      12\t{path}").as_bytes());
        assert_eq!(entry("a/b\tc").map(|entry| entry.path), Some("a/b\tc".into()));
        assert!(["../a", "a/../../b", "/a", ".git/config"].into_iter().all(|path| entry(path).is_none()));
    }
}
