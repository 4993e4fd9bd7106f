//! How a controller becomes a member of the cluster that it was started for, and how the members hear where it is now.

use std::sync::Arc;

use drydock_consensus::RaftId;
use drydock_data_folder::keys::FolderKeys;
use drydock_peers::hex;
use drydock_proto::control::{AddControllerRequest, AddControllerResponse};
use tokio::time::Instant;
use tonic::Code;

use crate::config::Config;
use crate::core::Core;
use crate::limits::{FOREIGN_ASK_MAX, JOIN_RETRY, JOINER_UNREACHED_MIN};
use crate::membership::changes::{ask_to_join, look_up};
use crate::membership::recovery;
use crate::run::error::RunError;

/// A cluster that won't take this controller, however often it is asked: its name or address is taken, or it was revoked.
#[derive(Debug)]
pub(crate) struct NotTaken {
    /// Who was asked.
    pub(crate) address: String,
    /// The cluster's reason.
    pub(crate) reason: String,
}

/// Whom a controller may ask to be let in: whom `join` names; or, where it never heard of its cluster, the others in `initial`.
pub(crate) fn doors(config: &Config, knows_members: bool) -> Vec<String> {
    match &config.join {
        Some(address) => vec![address.clone()],
        None if knows_members => Vec::new(),
        None => others(config),
    }
}

fn others(config: &Config) -> Vec<String> {
    let others = config.initial.iter().filter(|member| member.name != config.name);
    others.map(|member| member.api_address.clone()).collect()
}

/// Sees to it that this controller is a member with the name and the addresses that it has now: asks one of `doors` to be let in (a
/// new one), or its own leader to note that it moved. Ends once that is so.
///
/// # Errors
/// The cluster won't have it.
pub(crate) async fn announce(core: Arc<Core>, doors: Vec<String>, new: AddControllerRequest) -> Result<(), NotTaken> {
    let mut taken_since: Option<Instant> = None;
    for turn in 0_usize.. {
        let members = core.directory.now();
        let there = members.by_id.get(&core.me);
        if there.is_some_and(|there| there.is_recorded_as(&new)) {
            break;
        }
        let door = doors.get(turn % doors.len().max(1));
        let asked = match door {
            _ if there.is_some() => {
                let moved = core.membership::<_, AddControllerResponse>("AddController", &new).await;
                moved.map(drop).map_err(tonic::Status::from)
            }
            Some(address) => {
                let asked = ask_to_join(address, new.clone()).await;
                if asked.is_ok() {
                    unreached(&mut taken_since, &new);
                }
                asked
            }
            // Removed, or nothing is restored yet.
            None => Ok(()),
        };
        match asked {
            Ok(()) => {}
            Err(status) if status.code() == Code::AlreadyExists && there.is_none() => {
                let address = door.cloned().unwrap_or_default();
                return Err(NotTaken { address, reason: status.message().to_owned() });
            }
            Err(status) if status.code() == Code::Unauthenticated && there.is_none() => {
                let reason = format!(
                    "{}. Empty its data folder, and join with a new token",
                    status.message().trim_end_matches('.')
                );
                return Err(NotTaken { address: door.cloned().unwrap_or_default(), reason });
            }
            Err(status) if status.code() == Code::Unavailable => {
                tracing::info!(reason = status.message(), "the cluster can't be reached yet");
            }
            Err(status) => tracing::error!(reason = %status, "the cluster doesn't take this controller"),
        }
        tokio::time::sleep(JOIN_RETRY).await;
    }
    Ok(())
}

/// The cluster has taken this controller, which hasn't heard of it: says so each time that [`JOINER_UNREACHED_MIN`] has passed.
fn unreached(taken_since: &mut Option<Instant>, new: &AddControllerRequest) {
    let since = taken_since.get_or_insert_with(Instant::now);
    if since.elapsed() >= JOINER_UNREACHED_MIN {
        tracing::warn!(
            peer_address = new.peer_address,
            "the cluster has taken this controller, and none of the others reaches it at that address: give the one where they do \
             (--peer-listen, or --peer-advertise)"
        );
        *since = Instant::now();
    }
}

/// A cluster made of `initial` runs, and this controller, whose folder is new, is none of its members any more: it was removed, or
/// the cluster was recovered without it. So it joins, with a new id. Gives the settings for that.
///
/// # Errors
/// Its folder isn't new.
pub(crate) async fn join_instead(
    id: RaftId,
    by: RaftId,
    fingerprint: u128,
    config: Config,
) -> Result<Config, RunError> {
    let (folder, key_file) = (config.data_dir.clone(), crate::keys::file_of(&config));
    let keys = FolderKeys::unlocked(&folder, Some(&key_file))?;
    let cleared = tokio::task::spawn_blocking(move || recovery::clear_unused(&folder, keys.cipher(), by)).await;
    if !cleared.map_err(|error| RunError::Panicked(error.to_string()))?? {
        return Err(RunError::Removed { id });
    }
    tracing::info!("the cluster runs without this controller, which has an empty data folder: it joins");
    loop {
        for address in others(&config) {
            let Ok(Ok(status)) = tokio::time::timeout(FOREIGN_ASK_MAX, look_up(&address)).await else { continue };
            // The address of a lost controller may be another cluster's by now. An edited `initial` gives another fingerprint.
            if status.fingerprint == hex(fingerprint) || status.controllers.iter().any(|member| member.id == by) {
                return Ok(Config { join: Some(address), ..config });
            }
            tracing::warn!(
                address,
                "a controller of another cluster answers at an address in `initial`: it is skipped"
            );
        }
        tokio::time::sleep(JOIN_RETRY).await;
    }
}
