//! Packs local files, and uploads them to the cluster's S3.

use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use drydock_client::client::{Client, Kind, refused};
use drydock_client::failure::Failure;
use drydock_proto::control::assets_client::AssetsClient;
use drydock_proto::control::{AssetLocation, UploadAssetRequest};
use tonic::transport::Channel;
use tonic::{Extensions, Request, Status};
use walkdir::WalkDir;

use super::source::wrong;

/// Bytes of an asset's files, which are packed in memory. A larger asset is refused.
const ASSET_BYTES_MAX: usize = 1 << 30;
/// Files and folders of an asset. More are refused.
const ENTRIES_MAX: usize = 200_000;
/// Levels of folders. More are refused.
const DEPTH_MAX: usize = 32;
/// Bytes of one message of an upload.
const PART_BYTES: usize = 1 << 20;

struct ZipEntry {
    name: String,
    mode: u32,
    content: Vec<u8>,
}

/// The files at or below a path.
fn collect(top: &Path) -> Result<Vec<ZipEntry>, Failure> {
    let (mut files, mut bytes) = (Vec::new(), 0);
    // Package managers leave dangling links, and the CDK skips them too.
    let is_dangling = |error: &walkdir::Error| {
        error.depth() > 0 && error.path().is_some_and(|path| path.is_symlink() && !path.exists())
    };
    let entries = WalkDir::new(top).follow_links(true).min_depth(top.is_dir().into()).into_iter();
    for (index, entry) in entries.filter(|entry| !entry.as_ref().is_err_and(is_dangling)).enumerate() {
        let entry = entry.map_err(|error| unreadable(top, &error))?;
        let path = entry.path();
        if index == ENTRIES_MAX {
            return Err(wrong(path, format!("an asset can have at most {ENTRIES_MAX} files and folders")));
        }
        let name: PathBuf = path.iter().skip(path.iter().count() - entry.depth().max(1)).collect();
        let name = name.to_str().ok_or_else(|| wrong(path, "the name isn't in UTF-8"))?.to_owned();
        let metadata = entry.metadata().map_err(|error| unreadable(top, &error))?;
        if metadata.is_dir() && entry.depth() > DEPTH_MAX {
            return Err(wrong(path, format!("folders are nested more than {DEPTH_MAX} levels deep")));
        }
        if metadata.is_file() {
            let content = read_at_most(path, ASSET_BYTES_MAX - bytes)?;
            // The zip must not depend on the umask of the machine.
            let mode = if metadata.permissions().mode() & 0o111 == 0 { 0o100_644 } else { 0o100_755 };
            bytes += content.len();
            files.push(ZipEntry { name, mode, content });
        }
    }
    Ok(files)
}

fn unreadable(top: &Path, error: &walkdir::Error) -> Failure {
    let path = error.path().unwrap_or(top);
    error.io_error().map_or_else(|| wrong(path, "the link leads in a circle"), |cause| wrong(path, cause))
}

fn read_at_most(path: &Path, limit: usize) -> Result<Vec<u8>, Failure> {
    let file = File::open(path).map_err(|error| wrong(path, error))?;
    let mut content = Vec::new();
    file.take(limit as u64 + 1).read_to_end(&mut content).map_err(|error| wrong(path, error))?;
    if content.len() > limit {
        return Err(wrong(path, format!("an asset can have at most {} MiB", ASSET_BYTES_MAX >> 20)));
    }
    Ok(content)
}

/// The content of an asset that is uploaded as it is.
pub(super) fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    read_at_most(path, ASSET_BYTES_MAX)
}

/// A zip of a folder's contents, or of one file. Links are followed. The same files always give the same bytes.
pub(super) fn zip(path: &Path) -> Result<Vec<u8>, Failure> {
    let files = collect(path)?;
    let mut entries: Vec<_> =
        files.iter().map(|file| (file.name.as_str(), file.mode, file.content.as_slice())).collect();
    entries.sort_by_key(|(name, ..)| *name);
    drydock_model::zip::write(&entries).map_err(|error| wrong(path, error))
}

/// Uploads an object unless it exists, so its key must depend on its content. A missing bucket is created.
pub(super) async fn upload(
    client: &Client,
    bucket: &str,
    key: &str,
    content: impl FnOnce() -> Result<Vec<u8>, Failure>,
) -> Result<(), Failure> {
    let location = AssetLocation { bucket: bucket.to_owned(), key: key.to_owned() };
    // The upload may outlast the timeout of a call, so it is sent afterwards, to the controller that has responded.
    let prepare = async |channel: Channel, request: Request<AssetLocation>| {
        let mut api = AssetsClient::new(channel);
        let metadata = request.metadata().clone();
        let response = api.prepare_asset(request).await?;
        Ok::<_, Status>(response.map(|prepared| (!prepared.exists).then_some((api, metadata))))
    };
    let Some((mut api, metadata)) = client.call(Kind::Idempotent, location.clone(), prepare).await? else {
        return Ok(());
    };
    let messages = tokio_stream::iter(messages(location, &content()?));
    let request = Request::from_parts(metadata, Extensions::new(), messages);
    Box::pin(api.upload_asset(request)).await.map(drop).map_err(|status| refused(&status))
}

/// Whether the cluster's S3 has an object.
pub(crate) async fn exists(client: &Client, bucket: &str, key: &str) -> Result<bool, Failure> {
    // The question about an object would create its bucket.
    let request = serde_json::json!({ "Bucket": bucket });
    match drydock_client::tables::call(client, Kind::Read, "s3", "GetBucketVersioning", &request).await {
        Err(Failure::Ecs { .. }) => return Ok(false),
        other => drop(other?),
    }
    let prepare = async |channel: Channel, request: Request<AssetLocation>| {
        AssetsClient::new(channel).prepare_asset(request).await
    };
    let location = AssetLocation { bucket: bucket.to_owned(), key: key.to_owned() };
    Ok(client.call(Kind::Idempotent, location, prepare).await?.exists)
}

fn messages(location: AssetLocation, content: &[u8]) -> Vec<UploadAssetRequest> {
    let header = UploadAssetRequest { location: Some(location), size: content.len() as u64, data: Vec::new() };
    let parts = content.chunks(PART_BYTES).map(|part| UploadAssetRequest { data: part.to_vec(), ..Default::default() });
    std::iter::once(header).chain(parts).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use drydock_model::zip::Kind;

    use super::*;

    fn listing(path: &Path) -> Vec<String> {
        let mut lines = Vec::new();
        drydock_model::zip::read(&zip(path).unwrap(), |name, kind, content| {
            let Kind::File(mode) = kind else { panic!("{name} isn't a file") };
            lines.push(format!("{name} {mode:o} {}", std::io::read_to_string(content)?));
            Ok(())
        })
        .unwrap();
        lines
    }

    #[test]
    fn a_zip_is_sorted_follows_links_and_keeps_programs_executable() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::create_dir(path("lib")).unwrap();
        fs::write(path("lib/.settings"), "text").unwrap();
        fs::write(path("bootstrap"), "run").unwrap();
        fs::set_permissions(path("bootstrap"), fs::Permissions::from_mode(0o700)).unwrap();
        symlink("lib", path("alias")).unwrap();
        symlink("missing", path("dangling")).unwrap();
        assert_eq!(listing(folder.path()), ["alias/.settings 644 text", "bootstrap 755 run", "lib/.settings 644 text"]);
        assert_eq!(listing(&path("bootstrap")), ["bootstrap 755 run"]);
    }

    #[test]
    fn a_missing_path_and_a_circle_of_links_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        assert!(zip(&folder.path().join("missing")).is_err());
        symlink(".", folder.path().join("circle")).unwrap();
        assert!(zip(folder.path()).unwrap_err().to_string().contains("circle: the link leads in a circle"));
    }

    #[test]
    fn the_depth_of_folders_is_limited() {
        let folder = tempfile::tempdir().unwrap();
        let deepest = folder.path().join("a/".repeat(DEPTH_MAX));
        fs::create_dir_all(&deepest).unwrap();
        fs::write(deepest.join("file"), "text").unwrap();
        assert_eq!(listing(folder.path()), [format!("{}file 644 text", "a/".repeat(DEPTH_MAX))]);
        fs::create_dir(deepest.join("b")).unwrap();
        assert!(zip(folder.path()).unwrap_err().to_string().contains("levels deep"));
    }
}
