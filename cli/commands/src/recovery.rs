//! `drydock controller backup|restore|recover`: the whole state in a file, made while the cluster runs, and the new cluster that
//! begins with it, or with what is left of a lost one. The latter two ask no controller; they work on a data folder.

use std::fs::{File, OpenOptions};
use std::io::{BufReader, Read, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use drydock_client::client::{ControlApi, Kind, refused};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output;
use drydock_client::output::reminder::Reminder;
use drydock_client::output::words;
use drydock_controller::recovery::{Backup, Findings, RecoveryError, Remains, Restored};
use drydock_proto::control::{BackupHeader, BackupPart, BackupRequest};
use serde::Serialize;

use super::backup_verifier::{Verdict, Verifier};
use crate::log_store::LogStore;

/// Stands for standard output or input.
const STANDARD: &str = "-";

/// What `drydock controller restore` is told.
#[derive(Debug, clap::Args)]
pub struct RestoreArguments {
    /// An empty data folder for the new cluster's only controller.
    #[arg(long, value_name = "FOLDER")]
    data_dir: PathBuf,
    /// A file with the key for secrets that the backup is encrypted with [default: secrets.key in the data folder, or beside it].
    #[arg(long, value_name = "FILE")]
    secrets_key: Option<PathBuf>,
    /// The storage engine for the raft log [default: raft-engine].
    #[arg(long, value_enum)]
    log_store: Option<LogStore>,
    /// The backup; `-` is stdin.
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

/// Where a backup is written to. A file has its name only once it is whole.
enum Sink {
    Standard,
    File { file: File, beside: PathBuf, path: PathBuf },
}

impl Sink {
    fn open(path: &Path) -> Result<Self, Failure> {
        if path == Path::new(STANDARD) {
            return Ok(Self::Standard);
        }
        let mut beside = path.as_os_str().to_owned();
        beside.push(".part");
        let beside = PathBuf::from(beside);
        // Controllers of earlier releases send it in plain text.
        let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&beside);
        let file = file.map_err(Failure::system(format!("can't write {}", beside.display())))?;
        Ok(Self::File { file, beside, path: path.to_owned() })
    }

    fn put(&mut self, data: &[u8]) -> Result<(), Failure> {
        match self {
            Self::Standard => output::write(data),
            Self::File { file, beside, .. } => {
                file.write_all(data).map_err(Failure::system(format!("can't write {}", beside.display())))
            }
        }
    }

    fn finish(&mut self) -> Result<(), Failure> {
        let Self::File { file, beside, path } = self else { return Ok(()) };
        let done = file.sync_all().and_then(|()| std::fs::rename(&*beside, &*path));
        done.map_err(Failure::system(format!("can't write {}", path.display())))
    }
}

impl Drop for Sink {
    /// Half a backup is none.
    fn drop(&mut self) {
        if let Self::File { beside, .. } = self {
            // It isn't there any more where the backup is whole.
            let _ = std::fs::remove_file(beside);
        }
    }
}

/// Writes a backup, and verifies it.
///
/// # Errors
/// Refused, the connection breaks, or the file can't be written; or the file was written, and lacks items, records, or blobs that were asked for.
pub async fn backup(context: &Context, path: &Path, include_blobs: bool) -> Result<(), Failure> {
    let call = async |mut control: ControlApi, request| control.backup(request).await;
    let mut parts = context.client.open(Kind::Read, BackupRequest { include_blobs }, call).await?;
    let cut = |why: &str| Failure::Unavailable(format!("the backup was cut off, and isn't kept: {why}"));
    let mut next_part = async || -> Result<BackupPart, Failure> {
        match parts.message().await {
            Ok(part) => part.ok_or_else(|| cut("the controller stops")),
            Err(status) if status.code() == tonic::Code::Unavailable => Err(cut(status.message())),
            Err(status) => Err(refused(&status)),
        }
    };
    let mut sink = Sink::open(path)?;
    let reminder = Reminder::start("the backup");
    let (mut part, mut bytes) = (next_part().await?, 0);
    let verifier = Verifier::start(part.file_key[..].try_into().ok());
    let mut verifier = verifier.map_err(Failure::system("can't verify the backup".to_owned()))?;
    while !part.last {
        bytes += part.data.len();
        reminder.update(format!("the rest of the backup, after {} MiB", bytes >> 20));
        // The connection must be answered while a slow disk or pipe is waited for.
        let put = tokio::task::spawn_blocking(move || {
            verifier.feed(&part.data);
            sink.put(&part.data).map(|()| (sink, verifier))
        });
        (sink, verifier) = put.await.map_err(|error| Failure::Other(error.to_string()))??;
        part = next_part().await?;
    }
    let missing = part.missing_blobs;
    // An earlier backup of the same name is replaced only by one that can be restored.
    let (header, verdict) = verifier.finish()?;
    if verdict == Verdict::TooNew {
        context
            .screen
            .note("warning: the backup wasn't verified, because the controller has a later release than this command.");
    }
    sink.finish()?;
    let blobs = match header.blobs {
        Some(0) => String::new(),
        Some(count) if include_blobs => format!(" and {}", blobs(count.saturating_sub(missing))),
        Some(count) => format!(" but without its {}", blobs(count)),
        None => " but without objects and image layers, which the controller's release doesn't back up".to_owned(),
    };
    let text = format!("{bytes} bytes, {}", contents(&header, &blobs));
    if matches!(sink, Sink::Standard) {
        context.screen.note(&text);
    } else {
        context.screen.answer_line(&header, || format!("{}: {text}", path.display()))?;
    }
    note_omitted_data(context, &header);
    let mut lacking = part.lost;
    lacking.extend((missing > 0).then(|| self::blobs(missing)));
    lacking.is_empty().ok_or_else(|| {
        Failure::Partly(format!("the backup lacks {} that no reachable controller has", lacking.join(" and ")))
    })
}

fn note_omitted_data(context: &Context, header: &BackupHeader) {
    if !header.omitted.is_empty() {
        context.screen.note(&format!(
            "warning: the backup omits the data on the agents' machines: {}. It has a database only as of its replicated \
             snapshots, and no files of EFS.",
            header.omitted.join(", ")
        ));
    }
}

fn blobs(count: u64) -> String {
    format!("{count} {} (objects, image layers or snapshots)", if count == 1 { "blob" } else { "blobs" })
}

/// A sentence about the blobs that a data folder lacks, if it lacks any.
fn note_missing_blobs(context: &Context, folder: &Path, missing: usize) {
    if missing > 0 {
        context.screen.note(&format!(
            "{} lacks {}. Reads of them will fail unless you copy their files into {} from another controller's folder.",
            folder.display(),
            blobs(missing as u64),
            folder.join("blobs").display()
        ));
    }
}

fn contents(header: &BackupHeader, blobs: &str) -> String {
    let own = header.encryption.as_ref().map(|encryption| &encryption.key);
    let others: Vec<&str> = header.secrets_keys.iter().filter(|id| Some(*id) != own).map(String::as_str).collect();
    let mut keys = header.encryption.as_ref().map_or_else(
        || ". It isn't encrypted, because the controller has an earlier release".to_owned(),
        |encryption| {
            format!(
                ". It is encrypted, and only the key for secrets {} restores it. Keep a copy of {} on {}, apart from the backup",
                encryption.key, encryption.key_file, encryption.controller
            )
        },
    );
    if !others.is_empty() {
        keys += &format!(". Its parameters and secrets need the key for secrets {}", others.join(", "));
    }
    format!("with everything up to entry {} of the log{blobs}{keys}", header.index)
}

/// Makes the data folder of a new cluster's only controller from a backup.
///
/// # Errors
/// The folder isn't empty, the file is no whole backup, or the key is another one.
pub fn restore(context: &Context, arguments: &RestoreArguments) -> Result<(), Failure> {
    let _reminder = Reminder::start("the backup to be restored");
    let RestoreArguments { data_dir, secrets_key, log_store, file } = arguments;
    let input: Box<dyn Read> = if file == Path::new(STANDARD) {
        Box::new(std::io::stdin().lock())
    } else {
        let open = File::open(file).map_err(Failure::system(format!("can't read {}", file.display())))?;
        Box::new(BufReader::new(open))
    };
    let failed = |error: RecoveryError| match &error {
        RecoveryError::Archive(_) | RecoveryError::Content(_) | RecoveryError::State(_) => {
            Failure::Other(format!("{}: {error}", file.display()))
        }
        RecoveryError::KeyFile(_) => Failure::Usage(error.to_string()),
        _ => Failure::Other(error.to_string()),
    };
    let backup = Backup::open(input).map_err(failed)?;
    let restored = backup.restore(data_dir, secrets_key.as_deref(), log_store.unwrap_or(LogStore::RaftEngine).into());
    let Restored { header, missing_blobs, key_file } = restored.map_err(failed)?;
    note_missing_blobs(context, data_dir, missing_blobs);
    note_omitted_data(context, &header);
    context.screen.answer_line(&header, || {
        let made = header.made_at.as_ref().map(ToString::to_string).unwrap_or_default();
        let key = match (&header.secrets_keys[..], key_file) {
            (_, Some(file)) => format!(", with the key for secrets in {}", file.display()),
            ([], None) => String::new(),
            (keys, None) => format!(", with the key for secrets {}", keys.join(", ")),
        };
        format!(
            "{} holds the cluster as of {made}, with everything up to entry {} of the log. Start its controller for {} and account \
             {}{key}. {JOIN}",
            data_dir.display(),
            header.index,
            header.region,
            header.account_id
        )
    })
}

/// What is true of every cluster that goes on from one controller.
const JOIN: &str = "Controllers of before can't come back with the folders that they had; with empty ones they join.";

/// What `drydock controller recover` did, for programs.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Recovered {
    controller: String,
    others: Vec<String>,
    index: u64,
    last_write: String,
    secrets_keys: Vec<String>,
    /// Where the folder's old content is.
    kept_in: PathBuf,
}

/// Makes a new cluster of one from the data folder of a controller that is left, or says what would come of it.
///
/// # Errors
/// A controller runs on it, there is nothing in it, or it is damaged; or nobody said that it shall be done.
pub fn recover(context: &Context, folder: &Path, key_file: Option<&Path>, force: bool) -> Result<(), Failure> {
    let _reminder = Reminder::start("the controller's folder to be read");
    let failed = |error: RecoveryError| Failure::Other(error.to_string());
    let remains = Remains::read(folder, key_file).map_err(failed)?;
    let Findings { name, others, index, last_write, secrets_keys, missing_blobs, lost } = remains.findings();
    // One that was restored has its name from its first start on.
    let name = if name.is_empty() { "a controller that has never started".to_owned() } else { name };
    let written = words::instant(i64::try_from(last_write / 1_000).unwrap_or(i64::MAX));
    let age = words::age(words::now(), Some(&written));
    let (beside, unknown) = match &others[..] {
        [] => (String::new(), ""),
        others => (
            format!(", a controller beside {}", others.join(", ")),
            " Any later writes that the other controllers acknowledged without this one are missing and can't be identified.",
        ),
    };
    context.screen.line(&format!(
        "{} is the data folder of {name}{beside}. It has everything up to entry {index} of the log; the last write in it is of \
         {written}, {age} ago.{unknown}",
        folder.display()
    ))?;
    note_missing_blobs(context, folder, missing_blobs);
    if !lost.is_empty() {
        context.screen.note(&format!(
            "{} has lost {}. Another controller's folder may be whole.",
            folder.display(),
            lost.join(" and ")
        ));
    }
    if !force {
        return Err(Failure::Other(format!(
            "nothing is done yet. With --force this becomes a new cluster of one controller. Only do that where most of the \
             controllers are lost for good. {JOIN}"
        )));
    }
    let kept_in = remains.recover().map_err(failed)?;
    let kept = kept_in.display().to_string();
    let recovered =
        Recovered { controller: name, others, index, last_write: written.to_string(), secrets_keys, kept_in };
    context.screen.answer_line(&recovered, || {
        format!(
            "It is a cluster of one controller now: start it. {JOIN} The folder's previous contents are kept in {kept}"
        )
    })
}
