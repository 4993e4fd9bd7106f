//! The patterns of `.dockerignore`.

use std::path::Path;

use globset::{GlobBuilder, GlobSet, GlobSetBuilder};

#[derive(Debug)]
pub(super) struct Patterns {
    globs: GlobSet,
    /// For each glob, whether it began with `!`.
    is_exception: Vec<bool>,
}

impl Patterns {
    pub(super) fn parse<'a>(lines: impl IntoIterator<Item = &'a str>) -> Result<Self, globset::Error> {
        let mut globs = GlobSetBuilder::new();
        let mut is_exception = Vec::new();
        for line in lines {
            let line = line.trim();
            let pattern = line.strip_prefix('!').unwrap_or(line).trim();
            let parts: Vec<&str> = pattern.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
            if line.starts_with('#') || parts.is_empty() {
                continue;
            }
            // Docker has no alternatives in braces.
            let glob = parts.join("/").replace('{', "[{]").replace('}', "[}]");
            globs.add(GlobBuilder::new(&glob).literal_separator(true).build()?);
            is_exception.push(line.starts_with('!'));
        }
        Ok(Self { globs: globs.build()?, is_exception })
    }

    /// The last pattern that matches the relative path, or a folder above it, decides.
    pub(super) fn excludes(&self, path: &Path) -> bool {
        let ancestors = path.ancestors().filter(|ancestor| !ancestor.as_os_str().is_empty());
        let last_match = ancestors.flat_map(|ancestor| self.globs.matches(ancestor)).max();
        last_match.is_some_and(|index| !self.is_exception[index])
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn patterns_mean_what_they_mean_to_docker() {
        for (file, excluded, included) in [
            ("*.md", "README.md", "docs/a.md"),
            ("**/*.md", "docs/deep/a.md", "docs/a.mdx"),
            ("./build/ \r\n\r\n#main.py", "build/a/b", "#main.py"),
            ("/temp?", "temp1/a", "src/temp1"),
            ("*\n! src", "docs/a", "src/a/b"),
            ("*.md\n!README*.md\nREADME-secret.md", "README-secret.md", "README.md"),
            ("{a,b}", "{a,b}", "a"),
        ] {
            let patterns = Patterns::parse(file.lines()).unwrap();
            assert!(patterns.excludes(Path::new(excluded)), "{file:?} {excluded}");
            assert!(!patterns.excludes(Path::new(included)), "{file:?} {included}");
        }
        assert!(Patterns::parse(["[a"]).is_err());
    }
}
