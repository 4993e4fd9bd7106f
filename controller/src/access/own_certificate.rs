//! A controller's own certificate. A controller that joins gets its first certificate for a token. All later certificates it signs
//! itself, so a cluster can start after any absence, and from a backup.

use std::convert::Infallible;
use std::io::{self, Error};
use std::path::Path;
use std::sync::Arc;

use drydock_access::{Change, Trust};
use drydock_model::text_file;
use drydock_proto::ecs::CreateClusterRequest;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_tls::{CREDENTIALS_FILE, Enrolment, Name, PROCESS, Role, write_private};

use super::internal;
use crate::config::{Config, make_secrets_key};
use crate::core::Core;
use crate::limits::{ACCESS_CHECK_EVERY, LEADER_RETRY};

/// Links in clear text are replaced at this check after the first certificate, when the other controllers have theirs too.
const RELINK_AT_CHECK: u64 = 3;
const REISSUE: &str =
    "Delete that file and start the controller once without --init, so that it signs a new certificate";

/// Loads the credentials, and founds a closed cluster or redeems the token. Both give this controller its key for secrets.
pub(crate) async fn prepare(config: &Config, is_new: bool) -> io::Result<()> {
    PROCESS
        .open(&config.data_dir)
        .map_err(|error| if is_new { error } else { Error::new(error.kind(), format!("{error}. {REISSUE}")) })?;
    let key_file = crate::keys::file_of(config);
    if config.trust.init && is_new && PROCESS.name().is_none() {
        make_secrets_key(&key_file)?;
        PROCESS.require()?;
    } else if config.trust.init && (is_new || !PROCESS.is_required()) {
        return Err(Error::other(format!(
            "--init needs an empty data folder. To close an existing cluster, run `drydock trust enable`. If it is closed already, \
             {CREDENTIALS_FILE} is damaged. {REISSUE}"
        )));
    } else if let Some(token) = config.trust.token.as_ref().filter(|_| is_new && PROCESS.name().is_none()) {
        let (name, controllers) = (config.name.clone(), config.join.iter().cloned().collect());
        let enrolment = Enrolment {
            credentials: PROCESS.clone(),
            role: Role::Controller,
            name,
            instance_token: String::new(),
            controllers,
        };
        let mut issued = enrolment.redeem(token).await?;
        keep_keys(&key_file, &std::mem::take(&mut issued.secret))?;
        PROCESS.install(issued)?;
    }
    Ok(())
}

/// Saves the cluster's keys for secrets. An existing file is never replaced, so it must already have the key that encrypts.
fn keep_keys(file: &Path, keys: &str) -> io::Result<()> {
    if !file.exists() {
        return write_private(file, keys.as_bytes());
    }
    let first = keys.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'));
    if text_file::decode(&std::fs::read(file)?).is_ok_and(|own| own.contains(first.unwrap_or_default())) {
        return Ok(());
    }
    Err(Error::other(format!(
        "{} doesn't have the cluster's key for secrets. Delete that file, or leave out secrets_key to keep the key in the data \
         folder. Then start this controller again with the same token",
        file.display()
    )))
}

/// Keeps the certificate current.
pub(crate) async fn keep(core: &Arc<Core>, config: &Config) -> Infallible {
    if let Some(address) = config.reachable_address().filter(|_| !core.is_closed()) {
        tracing::warn!(%address, "this cluster is open: anybody who reaches its ports can read secrets and change anything. See `drydock trust --help`");
    }
    while PROCESS.is_required() && PROCESS.name().is_none() && core.trust().is_err() {
        if let Err(error) = found(core).await {
            tracing::debug!(%error, "the certificate authority can't be created yet");
            tokio::time::sleep(LEADER_RETRY).await;
        }
    }
    let (mut issued_for, mut logged) = (None, String::new());
    let (was_plain, mut checks) = (PROCESS.name().is_none() && !core.is_closed(), 0);
    loop {
        if let Ok(trust) = core.trust() {
            core.note_authority();
            let facts = Some((trust.required, trust.lifetime_seconds(), core.directory.now().api_addresses()));
            if PROCESS.is_due() || facts != issued_for {
                match renew(core, config) {
                    Ok(()) => issued_for = facts,
                    Err(error) if std::mem::replace(&mut logged, error.to_string()) == logged => {}
                    Err(error) => tracing::error!(%error, "this controller can't renew its certificate"),
                }
            }
            checks += 1;
            if was_plain && checks == RELINK_AT_CHECK {
                core.links.reopen();
            }
            core.access.is_encrypted.store(
                issued_for.is_some() && (!was_plain || checks >= RELINK_AT_CHECK),
                std::sync::atomic::Ordering::Relaxed,
            );
        }
        drydock_service_io::host::rounds::pause(ACCESS_CHECK_EVERY).await;
    }
}

/// Agents can join the cluster `default` as soon as there are tokens.
async fn found(core: &Arc<Core>) -> Result<(), ApiError> {
    let (caller, authority) = (Caller::root(core.scope.clone()), core.new_authority()?);
    Box::pin(core.write(CreateClusterRequest::default().into(), &caller)).await?;
    // The mode is stored and not a default, so that the clusters which earlier releases founded keep theirs.
    let trust = Trust { required: true, task_roles: "enforce".to_owned(), ..authority };
    core.change_access(&caller, Change::Update(trust)).await?;
    tracing::info!(
        "created a closed cluster: add machines with `drydock token create`, and keep a copy of the key for secrets"
    );
    Ok(())
}

fn renew(core: &Core, config: &Config) -> Result<(), ApiError> {
    let name = Name { role: Role::Controller, id: core.me.to_string() };
    let issued = core.certify(&name, &config.hosts(), &PROCESS.public_key().map_err(internal)?)?;
    PROCESS.install(issued).map_err(internal)
}

#[cfg(test)]
mod tests {
    use super::keep_keys;

    #[test]
    fn a_joining_controller_never_runs_with_another_key() -> std::io::Result<()> {
        let folder = tempfile::tempdir()?;
        let file = folder.path().join("secrets.key");
        keep_keys(&file, "# new\nBBBB\nAAAA\n")?;
        keep_keys(&file, "AAAA\n")?;
        assert!(keep_keys(&file, "# new\nCCCC\nAAAA\n").is_err_and(|error| error.to_string().contains("same token")));
        assert_eq!(std::fs::read_to_string(&file)?, "# new\nBBBB\nAAAA\n");
        Ok(())
    }
}
