//! Decides what a saved file means for each image.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_model::text_file;
use drydock_project::plan::{Action, Dockerfile, Image, Plan};

use super::patterns::Patterns;

/// Paths on this machine, by their paths in a container. A file that no longer exists is to be removed there.
pub(super) type Files = BTreeMap<PathBuf, PathBuf>;

/// What has to happen to an image and its tasks.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Change {
    pub(super) files: Files,
    pub(super) needs_build: bool,
    pub(super) needs_restart: bool,
}

impl Change {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn merge(&mut self, later: Self) {
        self.files.extend(later.files);
        self.needs_build |= later.needs_build;
        self.needs_restart |= later.needs_restart;
    }
}

/// A plan's rules with their compiled patterns.
pub(super) struct Rules {
    sources: Vec<PathBuf>,
    images: Vec<ImageRules>,
    /// Containers write below these paths, so rebuilding for their changes might never end.
    writable_mounts: Vec<PathBuf>,
}

struct ImageRules {
    image: Image,
    dockerfile: PathBuf,
    /// The first of these that exists counts.
    ignore_files: [PathBuf; 2],
    context_patterns: Patterns,
    /// In the order of the image's rules.
    watch_patterns: Vec<Patterns>,
}

impl Rules {
    pub(super) fn read(plan: &Plan) -> Result<Self, Failure> {
        let mounts = plan.rules.iter().filter_map(|rule| rule.change.as_ref()).flat_map(|change| &change.mounts);
        let writable_mounts = mounts.filter(|mount| !mount.read_only && !mount.source.is_empty());
        Ok(Self {
            sources: plan.sources.clone(),
            images: plan.images.iter().map(ImageRules::read).collect::<Result<_, _>>()?,
            writable_mounts: writable_mounts.map(|mount| PathBuf::from(&mount.source)).collect(),
        })
    }

    /// Whether a change of this file outdates the rules.
    pub(super) fn is_source(&self, path: &Path) -> bool {
        let ignore_files = self.images.iter().flat_map(|rules| &rules.ignore_files);
        self.sources.iter().chain(ignore_files).any(|source| source == path)
    }

    /// Every image with its change, which may be empty.
    pub(super) fn classify(&self, paths: &BTreeSet<PathBuf>) -> Vec<(&Image, Change)> {
        let mut changes = Vec::new();
        for rules in &self.images {
            let mut change = Change::default();
            for path in paths {
                let is_mounted = self.writable_mounts.iter().any(|mount| path.starts_with(mount));
                change.merge(rules.classify(path, is_mounted));
            }
            changes.push((&rules.image, change));
        }
        changes
    }
}

impl ImageRules {
    fn read(image: &Image) -> Result<Self, Failure> {
        let dockerfile = match &image.dockerfile {
            Dockerfile::File(path) => path.clone(),
            Dockerfile::Usual | Dockerfile::Inline(_) => image.context.join("Dockerfile"),
        };
        let ignore_files = [dockerfile.with_added_extension("dockerignore"), image.context.join(".dockerignore")];
        let invalid =
            |error| Failure::Usage(format!("the image {} has an invalid ignore pattern: {error}", image.name));
        let context_patterns = Patterns::parse(read_first(&ignore_files)?.lines()).map_err(invalid)?;
        let watch_patterns = image.watch.iter().map(|rule| Patterns::parse(rule.ignore.iter().map(String::as_str)));
        let watch_patterns = watch_patterns.collect::<Result<_, _>>().map_err(invalid)?;
        Ok(Self { image: image.clone(), dockerfile, ignore_files, context_patterns, watch_patterns })
    }

    fn classify(&self, path: &Path, is_mounted: bool) -> Change {
        if path == self.dockerfile || self.ignore_files.iter().any(|file| file == path) {
            return Change { needs_build: true, ..Change::default() };
        }
        let rules = self.image.watch.iter().zip(&self.watch_patterns);
        let candidates =
            rules.filter_map(|(rule, patterns)| Some((rule, patterns, path.strip_prefix(&rule.path).ok()?)));
        let Some((rule, patterns, rest)) = candidates.min_by_key(|(_, _, rest)| rest.components().count()) else {
            let needs_build = path.starts_with(&self.image.context) && !is_mounted && !self.is_excluded(path);
            return Change { needs_build, ..Change::default() };
        };
        // A rule that names an excluded path means it.
        if patterns.excludes(rest) || (self.is_excluded(path) && !self.is_excluded(&rule.path)) {
            return Change::default();
        }
        let files_below = |target: &str| {
            // `join` would end a single file's target with a slash.
            let mut destination: PathBuf = Path::new(target).components().chain(rest.components()).collect();
            if rest.as_os_str().is_empty() && target.ends_with('/') {
                destination.extend(path.file_name());
            }
            Files::from([(destination, path.to_owned())])
        };
        match &rule.action {
            Action::Rebuild => Change { needs_build: true, ..Change::default() },
            Action::Sync(target) => Change { files: files_below(target), ..Change::default() },
            Action::SyncAndRestart(target) => {
                Change { files: files_below(target), needs_restart: true, ..Change::default() }
            }
            Action::Restart => Change { needs_restart: true, ..Change::default() },
            Action::Ignore => Change::default(),
        }
    }

    fn is_excluded(&self, path: &Path) -> bool {
        path.strip_prefix(&self.image.context).is_ok_and(|rest| self.context_patterns.excludes(rest))
    }
}

/// The text is empty if none of the files exists.
fn read_first(paths: &[PathBuf]) -> Result<String, Failure> {
    for path in paths {
        match std::fs::read(path) {
            Ok(bytes) => return Ok(text_file::decode_lossy(&bytes).into_owned()),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(Failure::system(format!("can't read {}", path.display()))(error)),
        }
    }
    Ok(String::new())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use drydock_project::plan::{Converted, Stack, WatchRule};
    use drydock_proto::control::{LocalMount, LocalOverride, LocalRule};

    use super::*;

    fn plan(folder: &Path) -> Plan {
        let rule = |path: &str, action| WatchRule { path: folder.join(path), ignore: vec!["cache".to_owned()], action };
        let watch = vec![
            rule("src", Action::Sync("/app".to_owned())),
            rule("src/package.json", Action::Rebuild),
            rule("server.conf", Action::SyncAndRestart("/etc/web.conf".to_owned())),
            rule("robots.txt", Action::Sync("/www/".to_owned())),
            rule("dist", Action::Sync("/www/".to_owned())),
            rule("data/settings", Action::Restart),
            rule("mounted", Action::Ignore),
        ];
        let mount = |path: &str, read_only| LocalMount {
            source: folder.join(path).display().to_string(),
            target: "/m".to_owned(),
            read_only,
            is_relabelled: false,
        };
        let mounts = vec![mount("data", false), mount("shared", true), LocalMount::default()];
        Plan {
            name: "shop".to_owned(),
            folder: folder.to_owned(),
            sources: vec![folder.join("drydock.yaml")],
            parts: vec![Stack::Converted(Converted::default()).into()],
            account: drydock_project::plan::Account::default(),
            images: vec![Image { context: folder.to_owned(), watch, ..Image::default() }],
            rules: vec![LocalRule {
                change: Some(LocalOverride { mounts, ..Default::default() }),
                ..Default::default()
            }],
            ports: Vec::new(),
            setup: Vec::new(),
            outside: Default::default(),
            like_aws: None,
            notes: Vec::new(),
        }
    }

    #[test]
    fn the_nearest_rule_decides_and_anything_else_in_the_context_rebuilds() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(".dockerignore"), "\u{feff}**/*.md\nDockerfile\n.dockerignore\ndist")
            .unwrap();
        let rules = Rules::read(&plan(folder.path())).unwrap();
        for (names, expected) in [
            ("main.go", "build"),
            ("Dockerfile", "build"),
            (".dockerignore", "build"),
            ("shared/a", "build"),
            ("src2/a", "build"),
            ("src/package.json src/z", "/app/z build"),
            ("src/lib/a.js", "/app/lib/a.js"),
            ("server.conf src/z", "/app/z /etc/web.conf restart"),
            ("robots.txt dist/a.js", "/www/a.js /www/robots.txt"),
            ("data/settings", "restart"),
            ("README.md src/a.md src/cache/a data/table mounted/a /elsewhere", ""),
        ] {
            let paths = names.split(' ').map(|name| folder.path().join(name)).collect();
            let (_, change) = rules.classify(&paths).remove(0);
            let mut words: Vec<&str> = change.files.keys().map(|target| target.to_str().unwrap()).collect();
            words.extend(change.needs_build.then_some("build"));
            words.extend(change.needs_restart.then_some("restart"));
            assert_eq!(words.join(" "), expected, "{names}");
            assert_eq!(change.is_empty(), expected.is_empty(), "{names}");
        }
        let sources = ["drydock.yaml", "Dockerfile.dockerignore", "main.go"]
            .map(|name| rules.is_source(&folder.path().join(name)));
        assert_eq!(sources, [true, true, false]);
    }
}
