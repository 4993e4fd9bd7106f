//! Who this instance is: a token made at the first start and the ARN that the controllers gave. In a small file of its
//! own, so that it outlives a damaged journal: without it the instance would be a new one, and its containers nobody's.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::error::AgentError;

const FILE: &str = "identity.json";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) instance_token: String,
    #[serde(default)]
    pub(crate) container_instance_arn: String,
    /// Of 127.0.0.1, where tasks in the host's network find their metadata: containers that run have been told it.
    #[serde(default)]
    pub(crate) endpoint_port: Option<u16>,
    /// Its containers are Docker's: they aren't to be pretended when Docker is away at a start.
    #[serde(default)]
    pub(crate) docker: bool,
}

/// The data folder, held by this process alone as long as this lives.
#[derive(Debug)]
pub(crate) struct DataDir {
    pub(crate) path: PathBuf,
    lock: File,
}

impl Drop for DataDir {
    /// Closing the file isn't enough: a child process that another thread is starting shares the lock until it runs its program.
    fn drop(&mut self) {
        // If this fails, the lock ends with the last copy of the file.
        let _ = self.lock.unlock();
    }
}

impl DataDir {
    pub(crate) fn open(path: &Path) -> Result<Self, AgentError> {
        drydock_tls::make_private(path).map_err(AgentError::disk(path))?;
        let lock_path = path.join("lock");
        let lock = File::create(&lock_path).map_err(AgentError::disk(&lock_path))?;
        match lock.try_lock() {
            Ok(()) => Ok(Self { path: path.to_owned(), lock }),
            Err(fs::TryLockError::WouldBlock) => Err(AgentError::InUse(path.to_owned())),
            Err(fs::TryLockError::Error(error)) => Err(AgentError::disk(lock_path)(error)),
        }
    }

    /// The identity, made where there is none.
    pub(crate) fn identity(&self) -> Result<Identity, AgentError> {
        if let Some(known) = self.known_identity()? {
            return Ok(known);
        }
        let identity = Identity { instance_token: random_hex()?, ..Identity::default() };
        self.keep(&identity)?;
        Ok(identity)
    }

    /// The identity, where there is one.
    pub(crate) fn known_identity(&self) -> Result<Option<Identity>, AgentError> {
        let path = self.path.join(FILE);
        match fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes).map(Some).map_err(|error| AgentError::Disk {
                path,
                source: std::io::Error::new(std::io::ErrorKind::InvalidData, error),
            }),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(AgentError::disk(path)(error)),
        }
    }

    /// Writes it: a new file, synced, then renamed over the old, then the folder synced.
    pub(crate) fn keep(&self, identity: &Identity) -> Result<(), AgentError> {
        let path = self.path.join(FILE);
        let new = self.path.join("identity.json.new");
        let write = || -> std::io::Result<()> {
            let mut file = File::create(&new)?;
            file.write_all(&serde_json::to_vec(identity)?)?;
            file.sync_all()?;
            fs::rename(&new, &path)?;
            File::open(&self.path)?.sync_all()
        };
        write().map_err(AgentError::disk(path))
    }
}

/// 32 random hex digits.
pub(crate) fn random_hex() -> Result<String, AgentError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| AgentError::Random(error.to_string()))?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{AgentError, DataDir};

    #[test]
    fn an_identity_lasts_and_its_folder_has_one_owner() {
        let temp = tempfile::tempdir().unwrap();
        let data = DataDir::open(temp.path()).unwrap();
        let mut identity = data.identity().unwrap();
        assert_eq!(identity.instance_token.len(), 32);
        identity.container_instance_arn = "arn".into();
        data.keep(&identity).unwrap();
        assert!(matches!(DataDir::open(temp.path()), Err(AgentError::InUse(_))));
        drop(data);
        assert_eq!(DataDir::open(temp.path()).unwrap().identity().unwrap(), identity);
    }

    #[test]
    fn a_child_that_inherited_the_lock_does_not_keep_the_folder() {
        let temp = tempfile::tempdir().unwrap();
        let data = DataDir::open(temp.path()).unwrap();
        let _inherited = data.lock.try_clone().unwrap();
        drop(data);
        assert!(DataDir::open(temp.path()).is_ok());
    }
}
