//! Finds the project's files that a template names by their URLs in S3, where a pipeline would have uploaded them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use drydock_kit::resources::{entries, items, text};
use serde_json::Value;

/// Stands for a part of a URL that isn't known.
pub(crate) const UNKNOWN: &str = "\0";
/// The folders above a template that are searched, unless the repository ends earlier.
const ANCESTORS_MAX: usize = 4;
/// The folders below a template that are searched. Further ones are ignored.
const FOLDERS_MAX: usize = 500;
const GENERATED_FOLDERS: [&str; 4] = ["node_modules", "cdk.out", "target", "venv"];

/// The text of an expression, with [`UNKNOWN`] for everything but the names in `known`.
#[must_use]
pub(crate) fn sketch(value: &Value, known: &BTreeMap<String, String>) -> String {
    let look_up = |name: &str| known.get(name).map_or(UNKNOWN, String::as_str).to_owned();
    let Some((function, argument)) = entries(value).next() else { return text(value) };
    match function.as_str() {
        "Ref" => look_up(&text(argument)),
        "Fn::Join" if argument[1].is_array() => {
            items(&argument[1]).iter().map(|item| sketch(item, known)).collect::<Vec<_>>().join(&text(&argument[0]))
        }
        "Fn::Sub" => {
            let mut parts = argument.as_str().or(argument[0].as_str()).unwrap_or(UNKNOWN).split("${");
            let start = parts.next().unwrap_or_default().to_owned();
            parts.map(|part| part.split_once('}').unwrap_or((part, ""))).fold(start, |whole, (name, rest)| {
                whole + &argument[1].get(name).map_or_else(|| look_up(name), |value| sketch(value, known)) + rest
            })
        }
        _ => UNKNOWN.to_owned(),
    }
}

/// The bucket and the key of a URL that is completely known.
#[must_use]
pub(crate) fn object(url: &str) -> Option<(&str, &str)> {
    let (scheme, address) = Some(url).filter(|url| !url.contains(UNKNOWN))?.split_once("://")?;
    let (host, path) = address.split('?').next()?.split_once('/')?;
    match host.rsplit_once(".s3.").or_else(|| host.rsplit_once(".s3-")) {
        _ if scheme == "s3" => Some((host, path)),
        Some((bucket, _)) => Some((bucket, path)),
        None => path.split_once('/'),
    }
}

/// The file near a template whose path has the longest end in common with a URL, among those that pass a test.
pub(crate) fn local_file(template: &Path, url: &str, is_suitable: impl Fn(&Path) -> bool) -> Option<PathBuf> {
    let is_name = |name: &&str| !name.contains(UNKNOWN) && !["", ".", ".."].contains(name);
    let names: Vec<&str> = url.split('?').next()?.rsplit('/').take_while(is_name).collect();
    let own = template.canonicalize().ok();
    let is_candidate = |path: &PathBuf| path.is_file() && path.canonicalize().ok() != own && is_suitable(path);
    let common = |path: &PathBuf| path.iter().rev().zip(&names).take_while(|(one, other)| one == *other).count();

    let mut folder = template.with_file_name("");
    let mut below: Vec<PathBuf> = subfolders(&folder).iter().filter_map(|sub| Some(sub.join(names.first()?))).collect();
    below.retain(is_candidate);
    let best = below.iter().map(common).max();
    below.retain(|path| Some(common(path)) == best);

    let mut candidates = Vec::new();
    for _ in 0..=ANCESTORS_MAX {
        let endings = (1..=names.len()).map(|count| names[..count].iter().rev().collect::<PathBuf>());
        candidates.extend(endings.map(|ending| folder.join(ending)).filter(is_candidate));
        if folder.join(".git").exists() {
            break;
        }
        // A file below the template is nearer than one above it, but nothing decides between two of them.
        candidates.extend(Some(std::mem::take(&mut below)).filter(|all| all.len() == 1).into_iter().flatten());
        folder.push("..");
    }
    candidates.extend(Some(below).filter(|all| all.len() == 1).into_iter().flatten());
    candidates.into_iter().rev().max_by_key(common).map(|path| without_detours(&path))
}

/// Removes each `name/..`, unless a link makes that another file.
fn without_detours(path: &Path) -> PathBuf {
    let mut short = PathBuf::new();
    for name in path {
        if name == ".." && short.file_name().is_some() {
            short.pop();
        } else {
            short.push(name);
        }
    }
    if short.canonicalize().ok() == path.canonicalize().ok() { short } else { path.to_owned() }
}

fn subfolders(folder: &Path) -> Vec<PathBuf> {
    let mut folders = vec![folder.to_owned()];
    for position in 0..FOLDERS_MAX {
        let Some(parent) = folders.get(position).cloned() else { break };
        let entries = std::fs::read_dir(Path::new(".").join(&parent)).into_iter().flatten().flatten();
        let mut names: Vec<_> = entries
            .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
            .filter_map(|entry| entry.file_name().into_string().ok())
            .filter(|name| !name.starts_with('.') && !GENERATED_FOLDERS.contains(&name.as_str()))
            .collect();
        names.sort();
        folders.extend(names.iter().map(|name| parent.join(name)));
    }
    folders.into_iter().skip(1).take(FOLDERS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn urls_are_sketched_and_split() {
        let known = BTreeMap::from([("Bucket".to_owned(), "code".to_owned())]);
        let cases = [
            (json!("https://s3.amazonaws.com/code/a/b.yaml?versionId=1"), Some(("code", "a/b.yaml"))),
            (json!({ "Fn::Sub": "https://${Bucket}.s3.amazonaws.com/b.yaml" }), Some(("code", "b.yaml"))),
            (json!({ "Fn::Join": ["/", ["s3:/", { "Ref": "Bucket" }, "b.yaml"]] }), Some(("code", "b.yaml"))),
            (json!({ "Fn::Sub": ["s3://${B}/b.yaml", { "B": { "Fn::ImportValue": "x" } }] }), None),
        ];
        for (url, expected) in cases {
            assert_eq!(object(&sketch(&url, &known)), expected, "{url}");
        }
    }

    #[test]
    fn the_longest_common_end_wins() {
        let folder = tempfile::tempdir().unwrap();
        let names = ".git/HEAD cf/root.yaml cf/vpc.yaml cf/net/vpc.yaml cf/deep/er/db.yaml cf/a/main.yaml cf/b/main.yaml \
                     shared/dns.yaml";
        for path in names.split(' ').map(|name| folder.path().join(name)) {
            std::fs::create_dir_all(path.with_file_name("")).unwrap();
            std::fs::write(path, "").unwrap();
        }
        let cases = [
            ("https://s3/bucket/net/vpc.yaml", Some("cf/net/vpc.yaml")),
            ("\0/v1/vpc.yaml", Some("cf/vpc.yaml")),
            ("https://s3/bucket/db.yaml", Some("cf/deep/er/db.yaml")),
            ("https://s3/bucket/shared/dns.yaml", Some("shared/dns.yaml")),
            ("https://s3/bucket/b/main.yaml", Some("cf/b/main.yaml")),
            ("https://s3/bucket/main.yaml", None),
            ("https://s3/bucket/root.yaml", None),
            ("https://s3/bucket/\0.yaml", None),
        ];
        for (url, expected) in cases {
            let found = local_file(&folder.path().join("cf/root.yaml"), url, |_| true);
            assert_eq!(found, expected.map(|name| folder.path().join(name)), "{url}");
        }
    }
}
