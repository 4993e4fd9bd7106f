//! The impure half of access control; `drydock_access` has the rules. This file holds the members' certificate authority, which is
//! separate from the authority of load balancers, because users can get certificates for any name from that one.

mod audit;
mod authorization;
pub(crate) mod automation;
mod calls;
pub(crate) mod connections;
pub(crate) mod grant;
pub(crate) mod guard;
mod host_access;
pub(crate) mod key_watch;
mod lease;
mod login;
pub(crate) mod own_certificate;
pub(crate) mod task_roles;

use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use ctutils::CtEq as _;
use drydock_access::{AccessChange, Change, Trust, users};
use drydock_model::error::{AwsError, ExceptionName, Origin};
use drydock_peers::hex;
use drydock_proto::control::{EnrolResponse, User};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_state::Outcome;
use drydock_state::row::Sealed;
use drydock_tls::authority::{Authority, CertificateContents, SEED_BYTES};
use drydock_tls::{Name, PROCESS};
use p256::ecdsa::VerifyingKey;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tonic::Code;

use crate::config::Config;
use crate::core::Core;
use crate::limits::{CERTIFICATE_BACKDATING, DENIAL_WRITES_MAX, OWN_WRITE_WAIT_MAX};

/// The place for which the seed is sealed.
const PLACE: &str = "members authority";

/// One controller's part.
pub(crate) struct Access {
    /// The opened seed, which never changes.
    seed: OnceLock<[u8; SEED_BYTES]>,
    /// Cancelled once the cluster has an authority. Until then, connections aren't watched.
    enabled: CancellationToken,
    lease: lease::Lease,
    /// This controller has a certificate, and uses it for its links to the others.
    pub(crate) is_encrypted: AtomicBool,
    denial_writes: Semaphore,
    pub(crate) calls: calls::Calls,
    /// Some port listens on an address other than loopback.
    pub(crate) is_reachable: bool,
    /// See [`crate::config::Trust::stay_open`].
    pub(crate) stays_open: bool,
    /// The folder with this controller's credentials.
    pub(crate) folder: std::path::PathBuf,
}

impl Access {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            seed: OnceLock::new(),
            enabled: CancellationToken::new(),
            lease: lease::Lease::default(),
            is_encrypted: AtomicBool::new(false),
            denial_writes: Semaphore::new(DENIAL_WRITES_MAX),
            calls: calls::Calls::default(),
            is_reachable: config.reachable_address().is_some(),
            stays_open: config.trust.stay_open,
            folder: std::path::absolute(&config.data_dir).unwrap_or_default(),
        }
    }
}

pub(crate) fn internal(error: impl std::fmt::Display) -> ApiError {
    AwsError::new(Origin::Machine, ExceptionName::Server, error.to_string()).into()
}

impl Core {
    /// Whether callers need credentials. The controller's own file says so before the log has been replayed.
    pub(crate) fn is_closed(&self) -> bool {
        PROCESS.is_required() || Trust::of(&self.view.now().state).required
    }

    /// The settings of a cluster that has an authority.
    pub(crate) fn trust(&self) -> Result<Trust, ApiError> {
        let missing = || match PROCESS.is_required() {
            true => ApiError::Unavailable("this controller is still starting; retry".to_owned()),
            false => {
                let message =
                    "this cluster is open, and has no users or tokens: run `drydock trust enable` first".to_owned();
                ApiError::Refused { code: Code::FailedPrecondition, message }
            }
        };
        Some(Trust::of(&self.view.now().state)).filter(Trust::is_enabled).ok_or_else(missing)
    }

    fn seed(&self) -> Result<&[u8; SEED_BYTES], ApiError> {
        if let Some(seed) = self.access.seed.get() {
            return Ok(seed);
        }
        let seed = self.vault.open(PLACE, &Sealed::new(self.trust()?.seed))?;
        let seed = seed.try_into().map_err(|_| internal("the authority's seed has the wrong length"))?;
        Ok(self.access.seed.get_or_init(|| seed))
    }

    /// The seed and the root of a new authority.
    pub(crate) fn new_authority(&self) -> Result<Trust, ApiError> {
        if !self.vault.is_compared() {
            return Err(ApiError::Unavailable(
                "the controllers haven't compared their keys for secrets yet; retry".to_owned(),
            ));
        }
        let mut seed = [0; SEED_BYTES];
        getrandom::fill(&mut seed).map_err(internal)?;
        let since = Duration::from_millis(self.clock.wall_ms()).saturating_sub(CERTIFICATE_BACKDATING);
        let root = Authority::new(seed, since).and_then(|authority| authority.root()).map_err(internal)?;
        Ok(Trust {
            seed: self.vault.seal(PLACE, self.seeds.next(), &seed)?.as_bytes().to_vec(),
            root,
            ..Trust::default()
        })
    }

    /// Signs a member's certificate. `hosts` are for HTTPS clients.
    pub(crate) fn certify(&self, name: &Name, hosts: &[String], key: &VerifyingKey) -> Result<EnrolResponse, ApiError> {
        let (trust, now) = (self.trust()?, Duration::from_millis(self.clock.wall_ms()));
        let contents = CertificateContents {
            id: &format!("spiffe://{}/{name}", hex(self.fingerprint)),
            names: hosts,
            serial: self.seeds.next().to_be_bytes(),
            valid: (now.saturating_sub(CERTIFICATE_BACKDATING), now + Duration::from_secs(trust.lifetime_seconds())),
        };
        let leaf = Authority::new(*self.seed()?, now)
            .and_then(|authority| authority.certify(&contents, key))
            .map_err(internal)?;
        Ok(EnrolResponse {
            chain: leaf + &trust.root,
            lifetime_seconds: trust.lifetime_seconds(),
            required: trust.required,
            controllers: self.directory.now().api_addresses(),
            secret: String::new(),
        })
    }

    /// The secret of a user's access key.
    pub(crate) fn user_secret(&self, access_key_id: &str) -> Result<String, ApiError> {
        Ok(drydock_tls::derive(self.seed()?, &format!("user {access_key_id}")))
    }

    /// The key from which an agent derives its tasks' secrets, so that tasks get credentials while the controllers are down.
    pub(crate) fn agent_secret(&self, instance_token: &str) -> Result<String, ApiError> {
        Ok(drydock_tls::derive(self.seed()?, &format!("agent {instance_token}")))
    }

    /// The owner of an access key, and the key's secret.
    pub(crate) fn user_key(&self, access_key_id: &str) -> Option<(User, String)> {
        Some((users::by_key(&self.view.now().state, access_key_id)?, self.user_secret(access_key_id).ok()?))
    }

    /// The owner of an access key, if the secret is right.
    pub(crate) fn log_in(&self, access_key_id: &str, secret: &str) -> Option<User> {
        let (user, expected) = self.user_key(access_key_id)?;
        expected.as_bytes().ct_eq(secret.as_bytes()).to_bool().then_some(user)
    }

    /// Makes a change, wherever the leader is.
    pub(crate) async fn change_access(&self, caller: &Caller, change: Change) -> Result<(), ApiError> {
        let index = Box::pin(self.on_leader(caller, "ChangeAccess", &AccessChange { change: Some(change) })).await?;
        drop(self.view.at_least(index, OWN_WRITE_WAIT_MAX).await);
        Ok(())
    }

    /// Makes a change as the leader, and returns its index in the log.
    pub(crate) async fn change_access_here(&self, caller: &Caller, request: AccessChange) -> Result<u64, ApiError> {
        let command = drydock_access::command(request.change.ok_or_else(|| internal("the change is empty"))?);
        let proposed = self.propose_for(self.stamp(self.leaderships.now().term), caller.clone(), command).await?;
        if let Outcome::Refused(error) = proposed.outcome { Err(error.into()) } else { Ok(proposed.index) }
    }
}
