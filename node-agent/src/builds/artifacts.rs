//! Finds the files that a buildspec names as its artifacts, and uploads them.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use drydock_model::zip::{self, UNPACKED_BYTES_MAX};
use regex::Regex;
use walkdir::WalkDir;

use super::aws::Cloud;

/// The artifacts of a buildspec, after its variables have been replaced.
pub(super) struct Selection {
    pub(super) base: PathBuf,
    pub(super) files: Vec<String>,
    pub(super) excluded: Vec<String>,
    /// The artifacts lose their folders.
    pub(super) is_flat: bool,
}

/// Matches paths with a pattern that has `*`, `?` and `**`. `end` is an expression for the rest of a path. `globset` has another
/// language, in which `**.jar` stays within one folder, and `[id].js` isn't a plain name.
fn matcher(pattern: &str, end: &str) -> Result<Regex, String> {
    let wildcards = [(r"\*\*/", "(.*/)?"), (r"\*\*", ".*"), (r"\*", "[^/]*"), (r"\?", "[^/]")];
    let expression =
        wildcards.iter().fold(regex::escape(pattern), |text, (wildcard, meaning)| text.replace(wildcard, meaning));
    Regex::new(&format!("(?s)^{expression}{end}$"))
        .map_err(|error| format!("The pattern {pattern:.200} is not valid: {error}"))
}

/// The files at or below a path. Links to folders below the path aren't followed.
fn walk(start: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = WalkDir::new(start).into_iter().map(|entry| Ok(entry?.into_path()));
    let mut files = if start.is_dir() { paths.collect::<io::Result<_>>()? } else { vec![start.to_owned()] };
    files.retain(|path| path.is_file());
    files.sort();
    Ok(files)
}

impl Selection {
    /// A path or a pattern without `.`, and relative to the base if it is inside the base.
    fn relative(&self, path: &Path) -> String {
        let whole: PathBuf = self.base.join(path).components().collect();
        whole.strip_prefix(&self.base).unwrap_or(&whole).to_string_lossy().into_owned()
    }

    /// The files, by their names among the artifacts. A pattern without wildcards may name a whole folder.
    fn find(&self, say: &dyn Fn(&str)) -> Result<BTreeMap<String, PathBuf>, String> {
        let excluded = self.excluded.iter().map(|pattern| matcher(&self.relative(pattern.as_ref()), "(/.*)?"));
        let (excluded, mut found) = (excluded.collect::<Result<Vec<_>, _>>()?, BTreeMap::new());
        for pattern in self.files.iter().map(|pattern| self.relative(pattern.as_ref())) {
            let fixed: PathBuf =
                Path::new(&pattern).iter().take_while(|part| !part.to_string_lossy().contains(['*', '?'])).collect();
            let included = matcher(&pattern, if pattern.contains(['*', '?']) { "" } else { ".*" })?;
            let start = self.base.join(fixed);
            for path in walk(&start).map_err(|error| format!("{} can't be read: {error}", start.display()))? {
                let name = self.relative(&path);
                if included.is_match(&name) && !excluded.iter().any(|pattern| pattern.is_match(&name)) {
                    let own = name.rsplit('/').next().filter(|_| self.is_flat).unwrap_or(name.trim_start_matches('/'));
                    if let Some(lost) = found.insert(own.to_owned(), path.clone()).filter(|lost| *lost != path) {
                        say(&format!("The artifact {own} is {name}, which replaces {}.", self.relative(&lost)));
                    }
                }
            }
        }
        Ok(found)
    }

    pub(super) async fn upload(
        &self,
        cloud: &impl Cloud,
        location: &str,
        is_zipped: bool,
        say: &dyn Fn(&str),
    ) -> Result<(), String> {
        let (mut files, mut total) = (Vec::new(), 0);
        for (name, path) in self.find(say)? {
            let unreadable = |error: io::Error| format!("The artifact {} can't be read: {error}", path.display());
            let metadata = path.metadata().map_err(unreadable)?;
            total += metadata.len();
            if total > UNPACKED_BYTES_MAX {
                return Err(format!("The artifacts have more than {UNPACKED_BYTES_MAX} bytes."));
            }
            files.push((name, metadata.mode(), std::fs::read(&path).map_err(unreadable)?));
        }
        if files.is_empty() {
            return Err(format!(
                "No file in {} matches the artifacts' patterns: {}",
                self.base.display(),
                self.files.join(", ")
            ));
        }
        if is_zipped {
            let entries: Vec<_> = files.iter().map(|(name, mode, bytes)| (&**name, *mode, &**bytes)).collect();
            return cloud.put_object(location, zip::write(&entries).map_err(|error| error.to_string())?).await;
        }
        for (name, _, bytes) in files {
            cloud.put_object(&format!("{location}/{name}"), bytes).await?;
        }
        Ok(())
    }
}
