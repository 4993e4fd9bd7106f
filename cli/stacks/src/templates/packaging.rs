//! Turns the local code and definitions that templates name into assets, which a deployment uploads.

use std::path::Path;

use drydock_client::failure::Failure;
use drydock_cloudformation::{Artifact, Template};

use super::assembly::FileAsset;
use super::assets;
use super::source::{Wanted, wrong};

/// The cluster's bucket for these assets.
const BUCKET: &str = "drydock-stack-artifacts";
/// Lambda takes files with these extensions as they are.
const ARCHIVES: [&str; 3] = ["zip", "jar", "war"];

/// Rewrites the stack's templates so that they name the uploaded copies.
pub(crate) fn package(wanted: &mut Wanted) -> Result<(), Failure> {
    let nested = wanted.paths.values().zip(wanted.files.values_mut());
    for (file, body) in [(&wanted.file, &mut wanted.body)].into_iter().chain(nested) {
        *body = packaged(Path::new(file), body, &mut wanted.file_assets)?;
    }
    Ok(())
}

fn packaged(file: &Path, body: &str, all: &mut Vec<FileAsset>) -> Result<String, Failure> {
    let template = Template::parse(body).map_err(|error| wrong(file, error.message))?;
    let mut uploads = Vec::new();
    for artifact in template.artifacts() {
        let path = Path::new(".").join(file.with_file_name("")).join(&artifact.path);
        let is_archive =
            path.is_file() && path.extension().is_some_and(|found| ARCHIVES.iter().any(|known| found == *known));
        let needs_zip = artifact.is_code && !is_archive;
        // Many functions often share one folder.
        let key = match all.iter().find(|asset| asset.path == path && asset.needs_zip == needs_zip) {
            Some(asset) => asset.key.clone(),
            None => {
                let content = if needs_zip { assets::zip(&path)? } else { assets::read(&path)? };
                let key = Artifact::key_for(&content);
                all.push(FileAsset { path, needs_zip, bucket: BUCKET.to_owned(), key: key.clone() });
                key
            }
        };
        uploads.push((artifact, key));
    }
    Ok(template.packaged(BUCKET, &uploads))
}
