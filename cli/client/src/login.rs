//! The credentials with which the command reaches a closed cluster: a user's file, or the certificate of a controller on this machine.

use std::io::{self, Error, Read as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use drydock_model::text_file;
use drydock_proto::control::CreateUserResponse;
use drydock_tls::{CREDENTIALS_FILE, Credentials};
use tonic::metadata::AsciiMetadataValue;

use crate::failure::Failure;
use crate::output::reminder::Reminder;

/// Names a user's file, or a controller's data folder.
pub const VARIABLE: &str = "DRYDOCK_CREDENTIALS";
/// The folder that has the default data folders of controller, agent and edge.
pub const DATA_ROOT: &str = "/var/lib/drydock";
/// The rest of a file with credentials or a token is ignored.
const FILE_BYTES_MAX: u64 = 64 * 1_024;
/// How long a command waits for the first certificate of this machine's controller. Then the command fails.
const FIRST_START_MAX: Duration = Duration::from_secs(30);
/// How often it looks for that certificate.
const FIRST_START_CHECK_EVERY: Duration = Duration::from_millis(100);

/// The default is a client without credentials, which uses no TLS.
#[derive(Debug, Clone, Default)]
pub struct Login {
    /// Verifies the controllers.
    pub tls: Credentials,
    /// A user's key, as the value of `authorization`.
    pub authorization: Option<AsciiMetadataValue>,
    /// The controllers that the credentials name.
    pub controllers: Vec<String>,
}

/// The text of a small file, or of stdin for `-`.
pub fn read_text(path: &Path) -> io::Result<String> {
    let source: Box<dyn io::Read> =
        if path == "-" { Box::new(io::stdin()) } else { Box::new(std::fs::File::open(path)?) };
    let mut bytes = Vec::new();
    source.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    text_file::decode(&bytes).map(Into::into).map_err(|error| Error::other(error.to_string()))
}

/// A new user's file, which AWS's clients can read too.
#[must_use]
pub fn file_text(user: &CreateUserResponse) -> String {
    let CreateUserResponse { access_key_id, secret_access_key, root_digest, controllers } = user;
    format!(
        "[default]\naws_access_key_id = {access_key_id}\naws_secret_access_key = {secret_access_key}\n\
         drydock_root_digest = {root_digest}\ndrydock_endpoint = {}\n",
        controllers.join(",")
    )
}

/// The file of credentials that the environment names.
pub fn named_path() -> Option<PathBuf> {
    std::env::var_os(VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from)
}

fn default_folder() -> PathBuf {
    Path::new(DATA_ROOT).join("controller")
}

/// Waits until a new, restored or recovered controller of a closed cluster has saved its certificate and its address.
///
/// # Errors
/// The controller doesn't do so in time.
pub async fn await_first_start(endpoints: Option<&str>) -> Result<(), Failure> {
    // Explicit endpoints may be those of another cluster.
    let folder = named_path().or_else(|| endpoints.is_none().then(default_folder));
    let Some(folder) = folder.filter(|folder| folder.is_dir()) else { return Ok(()) };
    let _reminder = Reminder::start("the controller's first start");
    let deadline = Instant::now() + FIRST_START_MAX;
    let is_pending = |login: Login| login.tls.is_required() && login.controllers.iter().all(String::is_empty);
    while Login::read(&folder).is_ok_and(is_pending) {
        if Instant::now() >= deadline {
            return Err(Failure::Unavailable(format!(
                "the controller in {} has no certificate yet: start it with its key for secrets, and check its log",
                folder.display()
            )));
        }
        tokio::time::sleep(FIRST_START_CHECK_EVERY).await;
    }
    Ok(())
}

impl Login {
    /// The credentials that the environment names. Otherwise those of this machine's controller, unless `endpoints` are another cluster's.
    ///
    /// # Errors
    /// The named credentials can't be read.
    pub fn find(endpoints: Option<&str>) -> Result<Self, Failure> {
        if let Some(path) = named_path() {
            let own = path.join(CREDENTIALS_FILE);
            let found = if path.is_dir() { read_text(&own).map(drop) } else { Ok(()) };
            return found.and_then(|()| Self::read(&path)).map_err(|error| {
                Failure::Usage(format!("{VARIABLE} must name a user's file or a controller's data folder: {error}"))
            });
        }
        let is_meant = |own: &Self| {
            endpoints.is_none_or(|given| {
                given.split(',').any(|one| own.controllers.contains(&crate::client::bare(one.trim())))
            })
        };
        Ok(Self::read(&default_folder()).ok().filter(is_meant).unwrap_or_default())
    }

    /// The credentials in a member's data folder, once the member has a certificate.
    pub fn of_member(data_dir: &Path) -> Option<Self> {
        Self::read(data_dir).ok().filter(|login| login.tls.name().is_some())
    }

    /// Reads a user's file or a member's data folder.
    ///
    /// # Errors
    /// The file can't be read, or lacks a setting.
    pub fn read(path: &Path) -> io::Result<Self> {
        if path.is_dir() {
            let tls = Credentials::default();
            return tls.open(path).map(|()| Self { controllers: tls.controllers(&[]), tls, authorization: None });
        }
        let text = read_text(path)?;
        // The keys of other profiles, such as those for AWS itself, must not be sent to Drydock.
        let mut profiles: Vec<Vec<(&str, &str)>> = Vec::new();
        for line in text.lines().map(str::trim) {
            if line.starts_with('[') {
                profiles.push(Vec::new());
            } else if let Some((profile, (name, value))) = profiles.last_mut().zip(line.split_once('=')) {
                profile.push((name.trim(), value.trim()));
            }
        }
        profiles.retain(|profile| profile.iter().any(|(name, _)| *name == "drydock_root_digest"));
        let [profile] = &profiles[..] else {
            return Err(Error::other("the file must have exactly one profile from `drydock user create`"));
        };
        let get = |wanted: &str| {
            let found = profile.iter().find_map(|(name, value)| (*name == wanted).then_some(*value));
            found.ok_or_else(|| Error::other(format!("the file has no {wanted}")))
        };
        let key = format!("Bearer {}:{}", get("aws_access_key_id")?, get("aws_secret_access_key")?);
        let mut key: AsciiMetadataValue =
            key.parse().map_err(|_| Error::other("the access key has invalid characters"))?;
        key.set_sensitive(true);
        let controllers =
            get("drydock_endpoint").into_iter().flat_map(|all| all.split(',')).map(str::to_owned).collect();
        Ok(Self { tls: Credentials::pinned(get("drydock_root_digest")?)?, authorization: Some(key), controllers })
    }
}
