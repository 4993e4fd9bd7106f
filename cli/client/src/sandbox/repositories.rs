//! Decides which folders count as the checked repository. A link in a repository is its author's choice, so none is ever followed here.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use walkdir::{DirEntry, WalkDir};

use crate::failure::Failure;
use crate::local_cluster;

/// What `git rev-parse` and `git describe` need. The rest of Git's folder can have tokens, as it does in a job's checkout.
const GIT_HISTORY: [&str; 4] = ["objects", "refs", "packed-refs", "shallow"];
const GIT_CHECKOUT: [&str; 2] = ["HEAD", "index"];
/// Version managers look for these above the repository too.
const VERSION_FILES: [&str; 3] = [".terraform-version", ".opentofu-version", ".tool-versions"];
/// Some jobs make the checkout their home folder, whose other hidden files can't be read.
const OF_A_PROJECT: [&str; 6] = [".dockerignore", ".env", ".github", ".gitignore", ".terraform.lock.hcl", ".venv"];

/// The folders that a check may read. No path leads through a link.
#[derive(Debug)]
pub struct Repositories {
    roots: Vec<PathBuf>,
    /// The values of `--sandbox-read`.
    readable: Vec<PathBuf>,
    home: Option<PathBuf>,
    parts: Parts,
    parts_for_programs: OnceLock<Parts>,
}

/// What can be read of the repositories.
#[derive(Debug, Clone, Default)]
pub(super) struct Parts {
    /// The folders whose entries can be listed, because only some of them can be read.
    pub(super) listed: Vec<PathBuf>,
    pub(super) whole: Vec<PathBuf>,
}

impl Parts {
    /// Splits each part that has one of these paths.
    fn without(self, hidden: &[PathBuf]) -> Self {
        let Self { mut listed, whole: mut pending } = self;
        let mut whole = Vec::new();
        while let Some(path) = pending.pop() {
            if hidden.contains(&path) {
                continue;
            }
            if hidden.iter().any(|below| below.starts_with(&path)) {
                pending.extend(entries(&path).filter(|entry| !entry.is_symlink()));
                listed.push(path);
            } else {
                whole.push(path);
            }
        }
        Self { listed, whole }
    }
}

/// Git's folders in these folders and below them. Installed packages have none.
fn git_folders(tops: &[PathBuf]) -> Vec<PathBuf> {
    let is_searched = |entry: &DirEntry| {
        let is_in_git = entry.depth() > 1 && entry.path().parent().is_some_and(|parent| parent.ends_with(".git"));
        let has_packages = matches!(entry.file_name().to_str(), Some("node_modules" | "site-packages"));
        entry.file_type().is_dir() && !is_in_git && !has_packages
    };
    let folders = tops.iter().flat_map(|top| WalkDir::new(top).min_depth(1).into_iter().filter_entry(is_searched));
    folders.flatten().filter(|folder| folder.file_name() == ".git").map(DirEntry::into_path).collect()
}

pub(super) fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

/// The files and folders from which Git learns a repository's commits.
#[must_use]
pub fn git_parts(root: &Path) -> Vec<PathBuf> {
    let mark = root.join(".git");
    let folders = if mark.is_dir() { Some((mark.clone(), mark)) } else { worktree(root, &mark) };
    let parts = folders.into_iter().flat_map(|(own, common)| {
        GIT_CHECKOUT.map(|name| own.join(name)).into_iter().chain(GIT_HISTORY.map(|name| common.join(name)))
    });
    parts.filter(|part| part.canonicalize().is_ok_and(|real| real == *part)).collect()
}

/// Git's folder for a linked worktree or a submodule, and that of its repository. Git's folder must name the root in turn.
fn worktree(root: &Path, mark: &Path) -> Option<(PathBuf, PathBuf)> {
    let named = |file: &Path| file.is_file().then(|| fs::read_to_string(file).ok()).flatten();
    let own = root.join(named(mark)?.strip_prefix("gitdir: ")?.trim_end()).canonicalize().ok()?;
    let leads_to = |text: &str, place: &Path| own.join(text.trim()).canonicalize().is_ok_and(|real| real == place);
    let common = match named(&own.join("gitdir")) {
        Some(text) => own.parent()?.parent().filter(|_| leads_to(&text, mark))?,
        None => {
            let settings = named(&own.join("config"))?;
            let work_tree = settings.lines().find_map(|line| line.trim().strip_prefix("worktree = "))?;
            leads_to(work_tree, root).then_some(&*own)?
        }
    };
    (!own.starts_with(root)).then(|| (own.clone(), common.to_owned()))
}

/// Where the user works, as far as it decides on the bounds of a repository.
struct Places {
    home: Option<PathBuf>,
    working_folder: PathBuf,
}

impl Places {
    fn of_process() -> Result<Self, Failure> {
        let working_folder = std::env::current_dir().map_err(Failure::system("can't find the working folder"))?;
        let home = std::env::var_os("HOME").and_then(|home| Path::new(&home).canonicalize().ok());
        Ok(Self { home, working_folder })
    }

    /// The top of the Git repository that has this folder, or else the working folder if it has it. Neither counts if it merely has all
    /// of the user's files.
    fn root_above(&self, folder: &Path) -> Option<PathBuf> {
        let has_home = |top: &Path| self.home.as_ref().is_some_and(|home| home.starts_with(top));
        let of_git = folder.ancestors().find(|top| top.join(".git").exists());
        let of_git = of_git.filter(|top| !has_home(top) || *top == self.working_folder);
        let is_wide = has_home(&self.working_folder) || std::env::temp_dir().starts_with(&self.working_folder);
        let working = (!is_wide && folder.starts_with(&self.working_folder)).then_some(&*self.working_folder);
        of_git.or(working).map(Path::to_owned)
    }

    /// `None` if the path doesn't exist.
    fn root_of(&self, checked: &Path) -> Option<PathBuf> {
        let path = self.working_folder.join(checked);
        let folder = if path.is_dir() { &path } else { path.parent()? };
        let mut real = PathBuf::new();
        for name in folder {
            let next = real.join(name);
            if let Some(root) = next.is_symlink().then(|| self.root_above(&real)).flatten() {
                return Some(root);
            }
            real = next.canonicalize().ok()?;
        }
        Some(self.root_above(&real).unwrap_or(real))
    }
}

/// Whether a path names an open file of this process, such as `/dev/stdin`.
fn is_descriptor(path: &Path) -> bool {
    ["/dev/stdin", "/dev/fd", "/proc/self/fd"].iter().any(|start| path.starts_with(start))
}

/// The user's `PATH` for a program that runs outside the sandbox, without the folders of the repository that has `checked`.
///
/// # Errors
/// The working folder is gone.
pub fn search_path_beside(checked: &Path) -> Result<OsString, Failure> {
    Ok(Repositories::of(&[checked.to_owned()], &[])?.search_path())
}

impl Repositories {
    pub(super) fn of(checked: &[PathBuf], readable: &[PathBuf]) -> Result<Self, Failure> {
        let real = |path: &PathBuf| {
            path.canonicalize().map_err(|error| Failure::Usage(format!("--sandbox-read {}: {error}", path.display())))
        };
        let readable = readable.iter().map(real).collect::<Result<_, _>>()?;
        Ok(Self::in_places(checked, readable, Places::of_process()?))
    }

    fn in_places(checked: &[PathBuf], readable: Vec<PathBuf>, places: Places) -> Self {
        let files = checked.iter().filter(|path| !is_descriptor(path));
        let roots: Vec<PathBuf> = files.filter_map(|path| places.root_of(path)).collect();
        // The user may check a file that lies directly in the home folder.
        let mut hidden: Vec<PathBuf> = places.home.iter().flat_map(|home| entries(home)).collect();
        hidden.retain(|path| path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b".")));
        if places.home.as_ref().is_some_and(|home| roots.contains(home) && home.join(".git").exists()) {
            hidden.retain(|path| !OF_A_PROJECT.iter().chain(&VERSION_FILES).any(|name| path.ends_with(name)));
        }
        hidden.extend(local_cluster::default_path().ok().and_then(|up| up.parent()?.canonicalize().ok()));
        hidden.extend(["/proc", "/dev", "/run", "/etc"].map(PathBuf::from));
        hidden.retain(|path| !roots.contains(path));
        hidden.extend(roots.iter().map(|root| root.join(".git")).filter(|mark| mark.is_dir()));

        let mut parts = Parts { listed: Vec::new(), whole: roots.clone() }.without(&hidden);
        parts.whole.extend(roots.iter().flat_map(|root| git_parts(root)));
        Self { roots, readable, home: places.home, parts, parts_for_programs: OnceLock::new() }
    }

    pub(super) const fn parts(&self) -> &Parts {
        &self.parts
    }

    /// Without the settings of further checkouts, which can have tokens too. The search would slow down a check that runs no program.
    pub(super) fn parts_for_programs(&self) -> &Parts {
        self.parts_for_programs.get_or_init(|| self.parts.clone().without(&git_folders(&self.parts.whole)))
    }

    /// Whether only the user decides what is at this path, or has vouched for it with `--sandbox-read`.
    #[must_use]
    pub fn is_users(&self, path: &Path) -> bool {
        let is_readable = |real: PathBuf| self.readable.iter().any(|above| real.starts_with(above));
        !self.controls(path) || path.canonicalize().is_ok_and(is_readable)
    }

    /// The user's `PATH` without the folders into which a repository can put a program, such as `.venv/bin`.
    #[must_use]
    pub fn search_path(&self) -> OsString {
        // The C library searches these for a program if there is no such variable.
        let all = std::env::var_os("PATH").unwrap_or_else(|| "/bin:/usr/bin".into());
        let own = std::env::split_paths(&all).filter(|folder| folder.is_absolute() && self.is_users(folder));
        // No part of a split list has a separator.
        std::env::join_paths(own).unwrap_or_default()
    }

    /// The link of a repository through which a write to this path would go.
    #[must_use]
    pub fn link_on(&self, path: &Path) -> Option<PathBuf> {
        let path = std::path::absolute(path).ok()?;
        let is_theirs = |link: &&Path| link.is_symlink() && link.parent().is_some_and(|folder| self.controls(folder));
        path.ancestors().find(is_theirs).map(Path::to_owned)
    }

    pub(super) fn readable(&self) -> &[PathBuf] {
        &self.readable
    }

    pub(super) fn home(&self) -> Option<&Path> {
        self.home.as_deref()
    }

    /// The innermost repository that has this path, which must not lead through a link.
    #[must_use]
    pub fn root_above(&self, path: &Path) -> Option<&Path> {
        self.roots.iter().filter(|root| path.starts_with(root)).max().map(PathBuf::as_path)
    }

    /// Whether a repository's author can decide what is at this path.
    #[must_use]
    pub fn controls(&self, path: &Path) -> bool {
        let real = |above: &Path| Path::new(".").join(above).canonicalize().ok();
        // The home folder is the user's own, even if it has the checked file.
        let roots = self.roots.iter().filter(|root| self.home().is_none_or(|home| !home.starts_with(root)));
        let passed: Vec<PathBuf> =
            path.ancestors().filter(|above| !above.as_os_str().is_empty()).filter_map(real).collect();
        roots.into_iter().any(|root| passed.iter().any(|place| place.starts_with(root)))
    }

    /// Where a path of the user's own settings leads. `None` if a repository has made it lead out of itself, or if it is so wide that it has
    /// the home folder or the temporary one.
    #[must_use]
    pub fn trusted(&self, path: &Path) -> Option<PathBuf> {
        let real = path.canonicalize().ok().filter(|_| path.is_absolute())?;
        let is_wide =
            self.home().is_some_and(|home| home.starts_with(&real)) || std::env::temp_dir().starts_with(&real);
        let is_in_work_tree =
            || self.root_above(&real).is_some_and(|root| real != root && !real.starts_with(root.join(".git")));
        (!is_wide && (!self.controls(path) || is_in_work_tree())).then_some(real)
    }

    /// Whether a module may be cloned from this folder. Inside a repository, any folder could pose as one that borrows another's commits.
    #[must_use]
    pub fn may_clone(&self, folder: &Path) -> bool {
        let Some(real) = folder.canonicalize().ok().filter(|real| folder.is_absolute() && real.is_dir()) else {
            return false;
        };
        let is_private = self.home().is_some_and(|home| real.starts_with(home)) || self.root_above(&real).is_some();
        !is_private || self.roots.contains(&real) || self.readable.iter().any(|path| real.starts_with(path))
    }

    /// A file that the user has named outside the repositories.
    pub(super) fn own_file(&self, path: &Path) -> Option<PathBuf> {
        let is_own = if is_descriptor(path) {
            path.is_file()
        } else {
            !self.controls(&std::path::absolute(path).ok()?.with_file_name(".")) && !path.is_dir()
        };
        is_own.then(|| path.to_owned())
    }

    pub(super) fn version_files_above(&self) -> Vec<PathBuf> {
        let folders = self.roots.iter().flat_map(|root| root.ancestors().skip(1));
        let files = folders.flat_map(|folder| VERSION_FILES.map(|name| folder.join(name)));
        files.filter(|file| file.is_file() && !file.is_symlink()).collect()
    }

    /// mise fails at settings that it can't read or doesn't trust. In the sandbox, the repository's can do no harm.
    pub(super) fn mise_variables(&self, copies: &Path) -> impl Iterator<Item = (&'static str, OsString)> + use<> {
        let trusted = std::env::join_paths(self.roots.iter().map(PathBuf::as_path).chain([copies]));
        let ceilings = std::env::join_paths(self.roots.iter().filter_map(|root| root.parent()).chain([copies]));
        let lists = [("MISE_TRUSTED_CONFIG_PATHS", trusted), ("MISE_CEILING_PATHS", ceilings)];
        lists.into_iter().filter_map(|(name, list)| Some((name, list.ok()?)))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    /// A home folder with a repository, a project without Git, and links from both to a login.
    fn home() -> (tempfile::TempDir, PathBuf) {
        let folder = tempfile::tempdir().unwrap();
        let home = folder.path().canonicalize().unwrap();
        for name in [".aws", ".git", "shop/.git/objects", "shop/infra", "plain/infra"] {
            fs::create_dir_all(home.join(name)).unwrap();
        }
        for name in [".aws/credentials", "shop/.git/config", "stack.yaml"] {
            fs::write(home.join(name), "").unwrap();
        }
        for (link, target) in [("shop/link", ".aws"), ("plain/link.yaml", ".aws/credentials"), ("alias", "shop")] {
            symlink(home.join(target), home.join(link)).unwrap();
        }
        (folder, home)
    }

    fn checking(home: &Path, working_folder: &str, path: &str) -> Repositories {
        let places = Places { home: Some(home.to_owned()), working_folder: home.join(working_folder) };
        Repositories::in_places(&[path.into()], Vec::new(), places)
    }

    fn has(parts: &Parts, path: &Path) -> bool {
        parts.whole.iter().any(|part| path.starts_with(part))
    }

    #[test]
    fn programs_cannot_read_the_settings_of_a_checkout_inside_the_repository() {
        let (_guard, home) = home();
        fs::create_dir_all(home.join("shop/infra/modules/.git")).unwrap();
        fs::write(home.join("shop/infra/modules/main.tf"), "").unwrap();
        let repositories = checking(&home, "shop", ".");
        let can_read = |name| has(repositories.parts_for_programs(), &home.join("shop/infra/modules").join(name));
        assert!(can_read("main.tf") && !can_read(".git/config"));
    }

    #[test]
    fn a_checkout_that_is_the_home_folder_keeps_a_projects_hidden_files() {
        let (_guard, home) = home();
        fs::write(home.join(".terraform.lock.hcl"), "").unwrap();
        let can_read = |name| has(checking(&home, "", ".").parts(), &home.join(name));
        assert!(can_read(".terraform.lock.hcl") && !can_read(".aws/credentials"));
    }

    #[test]
    fn a_submodule_has_its_commits_only_if_they_name_it() {
        let (_guard, home) = home();
        let modules = home.join("shop/.git/modules/infra");
        fs::create_dir_all(modules.join("objects")).unwrap();
        fs::write(modules.join("config"), "[core]\n\tworktree = ../../../infra\n").unwrap();
        for (root, expected) in [("shop/infra", vec![modules.join("objects")]), ("plain/infra", Vec::new())] {
            fs::write(home.join(root).join(".git"), format!("gitdir: {}\n", modules.display())).unwrap();
            assert_eq!(git_parts(&home.join(root)), expected, "{root}");
        }
    }

    #[test]
    fn the_bounds_are_those_of_git_or_of_the_working_folder_and_no_link_moves_them() {
        let (_guard, home) = home();
        for (working_folder, path, root) in [
            ("shop/infra", ".", "shop"),
            ("shop", "link", "shop"),
            ("shop", "link/credentials", "shop"),
            ("plain", "../shop/infra", "shop"),
            ("plain", "infra", "plain"),
            ("shop", "../plain/infra", "plain/infra"),
            ("shop", "../plain/link.yaml", "plain"),
            ("plain", "../alias/infra", "shop"),
        ] {
            assert_eq!(checking(&home, working_folder, path).roots, [home.join(root)], "{path} in {working_folder}");
        }
    }

    #[test]
    fn neither_the_settings_of_git_nor_those_in_the_home_folder_can_be_read() {
        let (_guard, home) = home();
        let can_read = |checked, name| has(checking(&home, "shop", checked).parts(), &home.join(name));
        assert!(
            can_read(".", "shop/infra")
                && can_read(".", "shop/.git/objects")
                && can_read("../stack.yaml", "stack.yaml")
        );
        assert!(
            !can_read(".", "shop/.git/config")
                && !can_read(".", "shop/link")
                && !can_read("../stack.yaml", ".aws/credentials")
        );
    }

    #[test]
    fn a_setting_that_leads_through_the_repository_cannot_leave_it() {
        let (_guard, home) = home();
        let repositories = checking(&home, "shop", ".");
        for (name, is_trusted) in
            [("plain", true), ("shop/infra", true), ("shop/link", false), ("alias/link", false), ("", false)]
        {
            assert_eq!(repositories.trusted(&home.join(name)).is_some(), is_trusted, "{name}");
        }
        assert!(repositories.own_file(&home.join("shop/link/credentials")).is_none());
        assert!(repositories.may_clone(&home.join("shop")));
        assert!(["shop/infra", "plain", ""].iter().all(|name| !repositories.may_clone(&home.join(name))));
    }
}
