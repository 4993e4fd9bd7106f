//! The earlier version that `--against` names: a git revision, or a file or a folder.

mod revision;

use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use revision::Revision;

/// The earlier version of the checked paths.
#[derive(Debug)]
pub struct Base {
    /// The value of `--against`.
    pub name: String,
    source: Source,
}

#[derive(Debug)]
enum Source {
    Revision(Revision),
    /// `earlier` stands for `current`, which is the last checked path. Everything else is the same in both versions.
    Path {
        current: PathBuf,
        earlier: PathBuf,
    },
}

impl Base {
    /// A name that is both a revision and a path counts as the revision.
    ///
    /// # Errors
    /// The name is neither, or the revision can't be copied.
    pub fn open(name: &str, checked: &[PathBuf]) -> Result<Self, Failure> {
        let Some(current) = checked.last() else {
            return Err(Failure::Usage("--against needs a path, -f or --cdk".to_owned()));
        };
        let source = match Revision::find(name, current) {
            Ok(commit) => Source::Revision(commit.copy()?),
            Err(_) if Path::new(name).exists() => Source::Path { current: current.clone(), earlier: name.into() },
            Err(reason) => {
                return Err(Failure::Usage(format!("--against {name}: there is no such file, and {reason}")));
            }
        };
        Ok(Self { name: name.to_owned(), source })
    }

    /// Where the earlier version's files are.
    #[must_use]
    pub fn location(&self) -> &Path {
        match &self.source {
            Source::Revision(revision) => &revision.copy,
            Source::Path { earlier, .. } => earlier,
        }
    }

    /// The earlier version of a path, or else a clause that says why there is none.
    ///
    /// # Errors
    /// The revision lacks the path.
    pub fn counterpart(&self, path: &Path) -> Result<PathBuf, String> {
        match &self.source {
            Source::Path { current, earlier } if path == current => Ok(earlier.clone()),
            Source::Path { .. } => Ok(path.to_owned()),
            Source::Revision(revision) => {
                revision.counterpart(path).ok_or_else(|| format!("{} has no {}", self.name, path.display()))
            }
        }
    }

    /// A message about the earlier version, without the paths of its temporary copy.
    #[must_use]
    pub fn readable(&self, message: &str) -> String {
        match &self.source {
            Source::Revision(revision) => revision.without_copy(message, &self.name),
            Source::Path { .. } => message.to_owned(),
        }
    }
}
