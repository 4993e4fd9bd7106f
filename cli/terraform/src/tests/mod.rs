//! Tests of the reader and of the copy, without Terraform.

mod copies;
mod evaluation;
mod needs;
mod repairs;
mod sensitive;
mod syntax;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::{Configuration, Instance, Reader, Setting};

/// Takes each instance's key and the files of its folder, which is named after the key's first letter.
fn read_in(root: &Path, modules: &[(&str, &[(&str, &str)])], values: &Value) -> Configuration {
    let mut reader = Reader::default();
    let instances = modules.iter().map(|(key, files)| {
        let texts = files.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect();
        let path = key.get(..1).unwrap_or(".").to_owned();
        let folder = root.join(&path).components().collect();
        Instance { key: (*key).to_owned(), folder, path, module: reader.read(texts).unwrap() }
    });
    Configuration::new(instances.collect(), serde_json::from_value(values.clone()).unwrap())
}

fn read(modules: &[(&str, &[(&str, &str)])]) -> Configuration {
    read_in(Path::new("/mirror"), modules, &serde_json::json!({}))
}

fn root(text: &str) -> Configuration {
    read(&[("", &[("main.tf", text)])])
}

fn setting() -> Setting<'static> {
    Setting { mirror: Path::new("/mirror"), stand_ins: Path::new("/stand-ins"), version: Some("1.15.5") }
}

/// The copy's texts, which must be valid, by their paths below the mirror.
fn copy(configuration: &Configuration) -> BTreeMap<String, String> {
    let name = |path: PathBuf| path.strip_prefix("/mirror").unwrap_or(&path).display().to_string();
    let files = configuration.edited_files(setting(), &BTreeMap::new());
    let files: BTreeMap<_, _> = files.into_iter().map(|(path, text)| (name(path), text)).collect();
    assert!(Reader::default().read(files.clone()).is_ok(), "{files:#?}");
    files
}
