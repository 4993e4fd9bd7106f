//! What a running controller does when its key file is damaged, replaced or deleted. It has the keys in memory, but couldn't start again.

use std::sync::{Mutex, MutexGuard, PoisonError};

use drydock_proto::control::ServiceProblem;
use drydock_service_io::host::incidents::Lasting;
use drydock_service_io::host::vault::{Vault, VaultError};
use drydock_state::damage::DAMAGE;

/// The end of the name of the copy that a running controller makes when its key file loses a key.
pub const KEY_RESCUED: &str = "rescued";

/// The trouble with one controller's key file, if there is any.
#[derive(Debug)]
pub struct Rescue {
    controller: String,
    fault: Mutex<Option<String>>,
}

impl Rescue {
    /// For the controller of this name.
    pub fn new(controller: &str) -> Self {
        Self { controller: controller.to_owned(), fault: Mutex::default() }
    }

    fn fault(&self) -> MutexGuard<'_, Option<String>> {
        self.fault.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps a copy of the keys for as long as their file has a `failure`. The file stays as it is, because its operator may be editing it.
    /// Blocks on the disk.
    pub fn follow(&self, vault: &Vault, failure: Option<&VaultError>) {
        let (copy, keys) = (vault.file().with_added_extension(KEY_RESCUED), vault.export());
        let Some(failure) = failure.filter(|_| !vault.is_empty()) else {
            if self.fault().take().is_some() {
                // It may not have been written, or a controller with the same key file has removed it.
                drop(std::fs::remove_file(copy));
            }
            return;
        };
        let is_there = std::fs::read(&copy).is_ok_and(|bytes| bytes == keys.as_bytes());
        let remedy = match if is_there { Ok(()) } else { drydock_tls::write_private(&copy, keys.as_bytes()) } {
            Ok(()) => format!(
                "It has saved its keys in {}: move that file to the key file's place, with any keys that you were adding.",
                copy.display()
            ),
            Err(error) => format!("Put your own copy back, because it can't save its keys: {error}."),
        };
        let name = &self.controller;
        *self.fault() = Some(format!("Controller {name} works, but won't start again, because of {failure}. {remedy}"));
    }
}

impl Lasting for Rescue {
    fn problems(&self) -> Vec<ServiceProblem> {
        let problem = |message| ServiceProblem { kind: DAMAGE.to_owned(), message, is_fault: true, resource: None };
        self.fault().clone().map(problem).into_iter().collect()
    }
}
