//! The helper's copy of the directory. It comes straight from any controller, so it stays current while the agent is away, and it stays
//! as it is while no controller answers.

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use drydock_proto::resolver::directory_client::DirectoryClient;
use drydock_proto::resolver::{Interface, WatchRequest};
use drydock_resolver::Directory;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tonic::transport::Channel;

use crate::session::connect;

/// Tasks wait for the first update until this long after the first task came, and then start without it.
const FIRST_UPDATE_MAX: Duration = Duration::from_secs(2);
/// A controller must begin its stream within this time.
const STREAM_MAX: Duration = Duration::from_secs(10);
/// The wait after all controllers were asked in vain, or a stream has ended.
const RETRY: Duration = Duration::from_millis(250);
/// Bytes of one part of an update.
const UPDATE_BYTES_MAX: usize = 64 * 1_024 * 1_024;

#[derive(Debug, Default)]
pub(super) struct DirectoryCopy {
    directory: RwLock<Directory>,
    /// The controllers that the agent last named.
    named: watch::Sender<Vec<String>>,
    /// The connection on which the latest update came.
    controller: watch::Sender<Option<Channel>>,
    first_wanted: OnceLock<Instant>,
    /// The interfaces that have come or gone since they were last taken. `None` stands for all.
    changed: Mutex<Option<Vec<Interface>>>,
    /// Notified after each update.
    pub(super) has_changed: Notify,
}

impl DirectoryCopy {
    pub(super) fn directory(&self) -> RwLockReadGuard<'_, Directory> {
        self.directory.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// A connection to the controller that sent the latest update.
    pub(super) fn controller(&self) -> Option<Channel> {
        self.controller.borrow().clone()
    }

    /// The interfaces that have come or gone since the previous call. `None` stands for all.
    pub(super) fn take_changed(&self) -> Option<Vec<Interface>> {
        self.changed.lock().unwrap_or_else(PoisonError::into_inner).replace(Vec::new())
    }

    pub(super) fn hear_of(&self, controllers: Vec<String>) {
        self.named.send_replace(controllers);
    }

    /// Waits until the copy has content, so that a task resolves names from its first moment.
    pub(super) async fn first_update(&self) {
        let deadline = *self.first_wanted.get_or_init(Instant::now) + FIRST_UPDATE_MAX;
        drop(tokio::time::timeout_at(deadline, self.controller.subscribe().wait_for(Option::is_some)).await);
    }

    /// Asks one controller after the other, for ever.
    pub(super) async fn follow(&self, folder: &std::path::Path) {
        drop(self.named.subscribe().wait_for(|named| !named.is_empty()).await);
        let mut members = Vec::new();
        loop {
            // The agent may have renewed the certificate.
            if let Err(error) = drydock_tls::PROCESS.open(folder) {
                tracing::debug!(%error, "the credentials can't be read");
            }
            let addresses = [members.clone(), self.named.borrow().clone()].concat();
            for address in addresses {
                if let Err(problem) = self.watch(&address, &mut members).await {
                    tracing::debug!(address, problem, "the directory's stream has ended");
                }
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    async fn watch(&self, address: &str, members: &mut Vec<String>) -> Result<(), String> {
        let channel = connect(address).await?;
        let mut client = DirectoryClient::new(channel.clone()).max_decoding_message_size(UPDATE_BYTES_MAX);
        let opened =
            tokio::time::timeout(STREAM_MAX, client.watch(WatchRequest {})).await.map_err(|late| late.to_string())?;
        let mut updates = opened.map_err(|status| status.to_string())?.into_inner();
        let (mut entries, mut is_first) = (BTreeMap::new(), true);
        while let Some(update) = updates.message().await.map_err(|status| status.to_string())? {
            entries.extend(update.entries);
            if update.more {
                continue;
            }
            *members = update.controllers;
            let mut directory = self.directory.write().unwrap_or_else(PoisonError::into_inner);
            let mut changed = self.changed.lock().unwrap_or_else(PoisonError::into_inner);
            if std::mem::take(&mut is_first) {
                (*directory, *changed) = (Directory::default(), None);
                self.controller.send_replace(Some(channel.clone()));
            }
            let interfaces = directory.update(std::mem::take(&mut entries));
            if let Some(changed) = &mut *changed {
                changed.extend(interfaces);
            }
            self.has_changed.notify_one();
        }
        Ok(())
    }
}
