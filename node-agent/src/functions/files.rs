//! The folders that environments mount: a copy of this program, each zip unpacked once, and a folder for each task's socket.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, Read as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use drydock_engine::{FailureKind, RuntimeError};
use drydock_model::lambda::Code;
use drydock_model::zip::{self, Kind, ZipError};
use drydock_proto::agent::Blob;
use futures_util::TryStreamExt as _;
use tokio::sync::Mutex;

use crate::helper::shared_libraries;
use crate::runtime::docker::failed;
use crate::store::Store;

/// Where a container has the copy of this program.
const RUNNER_FOLDER: &str = "/var/drydock/runner";
const OWN_PROGRAM: &str = "/proc/self/exe";
/// The copy of a dynamically linked program's loader.
const LOADER: &str = "loader";
/// Unused zips and runners that stay for the next cold start. Those used longest ago are removed.
const UNUSED_MAX: usize = 8;
/// Bytes of a symbolic link's target. Linux refuses more.
const LINK_BYTES_MAX: u64 = 4_096;

#[derive(Debug)]
pub(super) struct Files {
    folder: PathBuf,
    /// Held while folders are filled or removed.
    changing: Mutex<()>,
}

/// The folders of one environment.
#[derive(Debug)]
pub(crate) struct Prepared {
    runner: PathBuf,
    code: Option<PathBuf>,
    layers: Option<PathBuf>,
}

impl Prepared {
    /// Each folder, with its place in the container.
    pub(crate) fn mounts(&self) -> impl Iterator<Item = (&Path, &'static str)> {
        let code = self.code.as_deref().map(|folder| (folder, "/var/task"));
        let layers = self.layers.as_deref().map(|folder| (folder, "/opt"));
        code.into_iter().chain(layers).chain([(&*self.runner, RUNNER_FOLDER)])
    }

    /// The names of the folders, separated by spaces.
    pub(crate) fn names(&self) -> String {
        self.mounts().filter_map(|(folder, _)| folder.file_name()?.to_str()).collect::<Vec<_>>().join(" ")
    }

    /// The command that starts this program with these arguments in any image.
    pub(crate) fn command(&self, arguments: &[&str]) -> Vec<String> {
        let loader = [format!("{RUNNER_FOLDER}/{LOADER}"), "--library-path".to_owned(), RUNNER_FOLDER.to_owned()];
        let program =
            [format!("{RUNNER_FOLDER}/drydock")].into_iter().chain(arguments.iter().map(|word| (*word).to_owned()));
        loader.into_iter().filter(|_| self.runner.join(LOADER).exists()).chain(program).collect()
    }
}

pub(super) fn task_name(task_id: &str) -> String {
    format!("task-{task_id}")
}

/// Creates a folder that any user of a container can read, whatever the agent's umask is.
fn create_folder(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    path.parent().map_or(Ok(()), create_folder)?;
    fs::create_dir(path).and_then(|()| fs::set_permissions(path, Permissions::from_mode(0o755)))
}

/// Unpacks a zip into an empty folder.
pub(crate) fn unpack(bytes: &[u8], folder: &Path) -> Result<(), ZipError> {
    unpack_all(&[bytes], folder)
}

/// Unpacks zips into one empty folder, where a later entry replaces an earlier one. The links of all zips are created last, so nothing is
/// ever written through a link.
fn unpack_all(zips: &[impl AsRef<[u8]>], folder: &Path) -> Result<(), ZipError> {
    let mut links = BTreeMap::new();
    for bytes in zips {
        unpack_without_links(bytes.as_ref(), folder, &mut links)?;
    }
    Ok(links.into_iter().try_for_each(|(path, target)| std::os::unix::fs::symlink(target, path))?)
}

/// Writes a zip's files and folders, and notes the target of each link.
fn unpack_without_links(bytes: &[u8], folder: &Path, links: &mut BTreeMap<PathBuf, String>) -> Result<(), ZipError> {
    zip::read(bytes, |name, kind, content| {
        let path = folder.join(name);
        if path.as_os_str().len() as u64 > LINK_BYTES_MAX {
            return Err(io::Error::other("a path is too long"));
        }
        path.parent().map_or(Ok(()), create_folder)?;
        links.remove(&path);
        if path.is_file() {
            fs::remove_file(&path)?;
        }
        match kind {
            Kind::Folder => create_folder(&path),
            Kind::File(mode) => {
                let mut file = File::create(path)?;
                io::copy(content, &mut file)?;
                // On AWS, the runtime's user doesn't own the files either, so a zip that works there is readable for all.
                file.set_permissions(Permissions::from_mode(mode | 0o644))
            }
            Kind::Link => {
                links.insert(path, io::read_to_string(content.take(LINK_BYTES_MAX))?);
                Ok(())
            }
        }
    })
}

fn copy_program(libraries: &[PathBuf], folder: &Path) -> io::Result<()> {
    let libraries = libraries.iter().filter_map(|path| {
        let name = path.file_name()?.to_str()?;
        Some((&**path, if name.starts_with("ld-") { LOADER } else { name }))
    });
    libraries.chain([(Path::new(OWN_PROGRAM), "drydock")]).try_for_each(|(source, name)| {
        fs::copy(source, folder.join(name))?;
        fs::set_permissions(folder.join(name), Permissions::from_mode(0o755))
    })
}

/// Marks a folder as just used. Returns whether it exists.
fn touch(folder: &Path) -> bool {
    File::open(folder).and_then(|opened| opened.set_modified(SystemTime::now())).is_ok()
}

/// Creates a folder whose contents are complete, even after a crash.
async fn fill(folder: PathBuf, write: impl FnOnce(&Path) -> io::Result<()> + Send + 'static) -> io::Result<()> {
    let filling = tokio::task::spawn_blocking(move || {
        // A cancelled attempt may still be writing to a folder of its own.
        let beside = folder.with_extension(crate::identity::random_hex().map_err(io::Error::other)?);
        let filled = create_folder(&beside).and_then(|()| write(&beside)).and_then(|()| {
            #[cfg(target_os = "linux")]
            crate::kernel::sync_file_system(&File::open(&beside)?)?;
            fs::rename(&beside, &folder)
        });
        drop(fs::remove_dir_all(&beside));
        filled.or_else(|error| if folder.exists() { Ok(()) } else { Err(error) })
    });
    filling.await?
}

async fn download(zips: &[Code], controller: Option<&str>) -> Result<Vec<Vec<u8>>, tonic::Status> {
    let address = controller.ok_or_else(|| tonic::Status::unavailable("no controller is connected"))?;
    let store = Store::at(address).await?;
    let mut contents = Vec::new();
    for zip in zips {
        let parts: Vec<_> = store.bytes(Blob { digest: zip.digest.clone(), size: zip.size }).try_collect().await?;
        contents.push(parts.concat());
    }
    Ok(contents)
}

impl Files {
    pub(super) fn new(folder: PathBuf) -> Self {
        Self { folder, changing: Mutex::default() }
    }

    /// The path of an entry. Other users of the machine can't enter its parent.
    fn path(&self, name: &str) -> io::Result<PathBuf> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.folder)?;
        std::path::absolute(self.folder.join(name))
    }

    pub(super) fn task_folder(&self, task_id: &str) -> io::Result<PathBuf> {
        let folder = self.path(&task_name(task_id))?;
        create_folder(&folder).map(|()| folder)
    }

    pub(super) async fn prepare(
        &self,
        code: Option<&Code>,
        layers: &[Code],
        controller: Option<&str>,
    ) -> Result<Prepared, RuntimeError> {
        let _changing = self.changing.lock().await;
        let runner = self
            .runner()
            .await
            .map_err(|error| failed(format!("the runner for functions can't be copied: {error}")))?;
        let code = self.unpacked(code.cloned().as_slice(), controller).await?;
        let layers = self.unpacked(layers, controller).await?;
        Ok(Prepared { runner, code, layers })
    }

    async fn runner(&self) -> io::Result<PathBuf> {
        let program =
            fs::metadata(OWN_PROGRAM).map_err(|_| io::Error::other("functions need an agent that runs on Linux"))?;
        let folder = self.path(&format!("runner-{}-{}", program.mtime(), program.size()))?;
        if !touch(&folder) {
            let libraries = shared_libraries().await?;
            fill(folder.clone(), move |folder| copy_program(&libraries, folder)).await?;
        }
        Ok(folder)
    }

    /// The folder with the files of these zips, or `None` without any zip.
    async fn unpacked(&self, zips: &[Code], controller: Option<&str>) -> Result<Option<PathBuf>, RuntimeError> {
        if zips.is_empty() {
            return Ok(None);
        }
        let not_unpacked = |error: io::Error| failed(format!("the function's zip can't be unpacked: {error}"));
        let digests: String = zips.iter().map(|zip| zip.digest.as_str()).collect();
        let folder = self.path(&format!("code-{}", drydock_tls::digest(digests.as_bytes()))).map_err(not_unpacked)?;
        if !touch(&folder) {
            let contents = download(zips, controller).await.map_err(|status| RuntimeError {
                kind: FailureKind::Transient,
                message: format!("the function's zip can't be downloaded: {}", status.message()),
            })?;
            let write = move |folder: &Path| unpack_all(&contents, folder).map_err(io::Error::other);
            fill(folder.clone(), write).await.map_err(not_unpacked)?;
        }
        Ok(Some(folder))
    }

    /// Removes the folders that aren't in use, except for the zips and runners that were used last.
    pub(super) async fn sweep(&self, in_use: impl FnOnce() -> BTreeSet<String>) {
        let _changing = self.changing.lock().await;
        // A task's folder is only created while that task is in use, so the list must be older than the names.
        let entries: Vec<_> = fs::read_dir(&self.folder).into_iter().flatten().flatten().collect();
        let in_use = in_use();
        let unused =
            entries.into_iter().filter(|entry| entry.file_name().to_str().is_some_and(|name| !in_use.contains(name)));
        let (tasks, mut others): (Vec<_>, Vec<_>) =
            unused.partition(|entry| entry.file_name().as_encoded_bytes().starts_with(b"task-"));
        others.sort_by_cached_key(|entry| std::cmp::Reverse(entry.metadata().and_then(|found| found.modified()).ok()));
        let removed: Vec<PathBuf> =
            tasks.iter().chain(others.iter().skip(UNUSED_MAX)).map(fs::DirEntry::path).collect();
        let remove = |folder: PathBuf| {
            // Under its own name, a folder that is half removed would pass for a whole one.
            let beside = folder.with_extension("removed");
            drop(fs::rename(folder, &beside));
            drop(fs::remove_dir_all(beside));
        };
        drop(tokio::task::spawn_blocking(move || removed.into_iter().for_each(remove)).await);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: u32 = 0o100_644;
    const LINK: u32 = 0o120_777;

    #[test]
    fn modes_and_links_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let entries =
            [("bin/link", LINK, &b"../bootstrap"[..]), ("bootstrap", 0o104_755, b"run"), ("private", 0o100_600, b"")];
        unpack(&zip::write(&entries).unwrap(), folder.path()).unwrap();
        let mode = |name: &str| fs::metadata(folder.path().join(name)).unwrap().mode() & 0o7777;
        assert_eq!([mode("bootstrap"), mode("private"), mode("bin")], [0o755, 0o644, 0o755]);
        assert_eq!(fs::read_link(folder.path().join("bin/link")).unwrap(), Path::new("../bootstrap"));
        assert_eq!(fs::read(folder.path().join("bin/link")).unwrap(), b"run");
    }

    #[test]
    fn a_zip_writes_nothing_outside_its_folder() {
        let root = tempfile::tempdir().unwrap();
        let (outside, inside) = (root.path().join("outside"), root.path().join("inside"));
        let (target, absolute) = (outside.to_str().unwrap().as_bytes(), format!("{}/file", outside.display()));
        // The writer normalizes paths, so these are patched in afterwards.
        let named = |name: &str| {
            let filler = "~".repeat(name.len());
            let mut zip = zip::write(&[(&filler, FILE, b"x")]).unwrap();
            while let Some(at) = zip.windows(name.len()).position(|part| part == filler.as_bytes()) {
                zip[at..at + name.len()].copy_from_slice(name.as_bytes());
            }
            zip
        };
        let zips = [
            named("../outside/file"),
            named("a/../../outside/file"),
            named(&absolute),
            zip::write(&[("link", LINK, target), ("link/file", FILE, b"x")]).unwrap(),
            zip::write(&[("link", LINK, target), ("link/inner", LINK, b"x")]).unwrap(),
            zip::write(&[("link", LINK, absolute.as_bytes()), ("link", FILE, b"x")]).unwrap(),
        ];
        fs::create_dir(&outside).unwrap();
        for (case, zip) in zips.iter().enumerate() {
            fs::create_dir(&inside).unwrap();
            drop(unpack(zip, &inside));
            assert!(fs::read_dir(&inside).unwrap().count() > 0, "case {case} wasn't read");
            assert_eq!(fs::read_dir(&outside).unwrap().count(), 0, "case {case}");
            fs::remove_dir_all(&inside).unwrap();
        }
    }

    #[test]
    fn a_later_layer_replaces_files_and_links() {
        let folder = tempfile::tempdir().unwrap();
        let first = zip::write(&[
            ("lib/kept", FILE, b"1"),
            ("lib/a", FILE, b"1"),
            ("lib/b", LINK, b"kept"),
            ("lib/c", FILE, b"1"),
        ]);
        let second = zip::write(&[("lib/a", FILE, b"2"), ("lib/b", FILE, b"3"), ("lib/c", LINK, b"a")]);
        unpack_all(&[first.unwrap(), second.unwrap()], folder.path()).unwrap();
        let contents =
            ["kept", "a", "b", "c"].map(|name| fs::read_to_string(folder.path().join("lib").join(name)).unwrap());
        assert_eq!(contents, ["1", "2", "3", "2"]);
    }

    #[test]
    fn a_layer_writes_nothing_through_the_link_of_another() {
        let inside = tempfile::tempdir().unwrap();
        let outside = tempfile::tempdir().unwrap();
        let first = zip::write(&[("link", LINK, outside.path().to_str().unwrap().as_bytes())]).unwrap();
        let second = zip::write(&[("link/file", FILE, b"x")]).unwrap();
        assert!(unpack_all(&[first, second], inside.path()).is_err());
        assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 0);
    }

    #[tokio::test]
    async fn a_sweep_keeps_the_folders_in_use_and_the_latest_others() {
        let root = tempfile::tempdir().unwrap();
        let files = Files::new(root.path().to_owned());
        let codes = (0..12).map(|age| (format!("code-{age}"), age));
        for (name, age) in codes.chain([(task_name("live"), 0), (task_name("gone"), 0)]) {
            let folder = files.path(&name).unwrap();
            create_folder(&folder).unwrap();
            File::open(folder).unwrap().set_modified(SystemTime::now() - std::time::Duration::from_mins(age)).unwrap();
        }
        files.sweep(|| ["code-11".to_owned(), task_name("live")].into()).await;
        let left: BTreeSet<_> =
            fs::read_dir(root.path()).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        let expected = (0..8).chain([11]).map(|age| format!("code-{age}")).chain([task_name("live")]);
        assert_eq!(left, expected.collect());
    }
}
