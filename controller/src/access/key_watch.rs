//! Sees to it that all controllers have the same key for secrets. One that lacks it fetches it, unless its operator has named its key
//! file. One with another key would write values that nobody else can read: it says so, encrypts nothing, and hands leadership to one whose
//! key most of them have.

use drydock_consensus::Role;
use drydock_leader::keys::Keys;
use drydock_service_io::host::vault::key_of;

use crate::core::Core;
use crate::membership::peer_watch::PeerReport;

/// What is known, and what was said last, so that it is said once.
#[derive(Debug, Default)]
pub(crate) struct KeyWatch {
    /// Of those that answer now: whoever doesn't may have another key by now.
    known: Keys,
    said: Option<&'static str>,
    /// Why the key couldn't be read, fetched, made or used.
    failure: String,
}

/// What a controller tells of its keys.
pub(crate) fn told_by(told: &PeerReport) -> (u64, Vec<String>) {
    (told.answer.id, told.answer.secrets_keys.as_ref().map_or_default(|keys| keys.ids.clone()))
}

impl Core {
    /// Its own keys, and those that the others have told of.
    pub(crate) fn keys_of_all(&self, others: &[PeerReport]) -> Keys {
        let mut keys = Keys::default();
        others.iter().map(told_by).chain([(self.me, self.vault.ids())]).for_each(|(id, ids)| keys.tell(id, ids));
        keys
    }
}

/// The disk may not answer at all.
async fn on_disk<E: ToString>(
    core: &Core,
    work: impl FnOnce(&Core) -> Result<(), E> + Send + 'static,
) -> Result<(), String> {
    let core = core.arc();
    let done = tokio::task::spawn_blocking(move || work(&core).map_err(|error| error.to_string())).await;
    done.map_err(|error| error.to_string())?
}

/// Reads the key file. If that lacks the cluster's key, fetches the key, or makes it for a cluster of an earlier release that had none.
async fn obtain(core: &Core, told: &[PeerReport]) -> Result<(), String> {
    on_disk(core, Core::reload_keys).await?;
    let voters = core.directory.now().voters();
    let is_lacking = || core.vault.is_empty() || core.keys_of_all(told).may_encrypt(core.me, voters) == Some(false);
    if core.keys.is_given || !is_lacking() {
        return Ok(());
    }
    let has_keys = |(id, keys): (u64, Vec<String>)| (!keys.is_empty()).then_some(id);
    let holders: Vec<u64> = told.iter().map(told_by).filter_map(has_keys).collect();
    for holder in &holders {
        if is_lacking()
            && let Err(status) = core.fetch_keys(*holder).await
        {
            tracing::debug!(holder, reason = status.message(), "the key for secrets can't be fetched");
        }
    }
    let version = core.view.now();
    // An earlier release can't fetch the key, and would report its lack as a problem.
    let can_all_fetch = version.state.epoch() > 0 && (!core.can_go_back() || core.can_finish_upgrade());
    let has_majority = (told.len() + 1) * 2 > voters;
    let leads = core.leaderships.now().role == Role::Leader;
    if !(core.vault.is_empty() && holders.is_empty() && has_majority && can_all_fetch && leads) {
        return Ok(());
    }
    let needed = version.state.sealed().find_map(|sealed| key_of(&sealed));
    match needed {
        Some(id) => {
            Err(format!("the cluster's secrets need the key {id}: put it back into {}", core.vault.file().display()))
        }
        None => on_disk(core, Core::make_key).await,
    }
}

impl KeyWatch {
    /// Looks at its own file and at what the other voters have told. Gives the keys of all.
    pub(crate) async fn look(&mut self, core: &Core, told: &[PeerReport]) -> &Keys {
        let obtained = obtain(core, told).await;
        let members = core.directory.now();
        self.known = core.keys_of_all(told);
        let (voters, answering) = (members.voters(), told.iter().map(|told| told.answer.id));
        let leads = core.leaderships.now().role == Role::Leader;
        let trouble = self.known.trouble(core.me, voters);
        let better = self.known.better(core.me, answering);
        // Where too few answer, what was known holds for as long as its own keys are the same.
        if let Some(shared) = self.known.may_encrypt(core.me, voters) {
            // What comes while leadership is handed over waits for the next leader, and for the key that a new leader makes.
            let waits = (!shared && better.is_some()) || (core.vault.is_empty() && !leads);
            core.vault.set_shared((!waits).then_some(shared));
        }
        let is_shared = core.vault.is_shared();
        let updated = on_disk(core, move |core| core.update_disk_key(is_shared)).await;
        let failure = obtained.and(updated).err().unwrap_or_default();
        if failure != self.failure && !failure.is_empty() {
            tracing::error!(reason = failure, "the keys for secrets stay as they were");
        }
        self.failure = failure;
        if trouble != self.said {
            match trouble {
                Some(trouble) => tracing::error!(
                    "this controller {trouble}: put the others' keys at the top of its key file, and keep its own"
                ),
                None => tracing::info!("this controller has the key for secrets that the others have"),
            }
            self.said = trouble;
        }
        if let Some(better) = better
            && leads
        {
            tracing::warn!(to = better, "leadership is handed over to a controller with the right key for secrets");
            core.handle.transfer(Some(better), drop);
        }
        &self.known
    }
}
