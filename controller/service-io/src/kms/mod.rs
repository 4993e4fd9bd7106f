//! Generates, seals and opens the material of KMS's keys. Any controller serves the cryptographic operations as reads.

mod imports;
mod work;

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin;
use drydock_kit::table::rows::set;
use drydock_kit::table::{Members, typed};
use drydock_kit::{AwsError, Query, Scope, refused};
use drydock_kms::authorization::to_reencrypt_to;
use drydock_kms::uses::{self, Plan, Use, Work};
use drydock_kms::{MaterialName, STORE_MATERIAL};
use drydock_requests::{Request, Response};
use drydock_services::ALL;
use serde::de::IgnoredAny;
use serde_json::Value;
use tokio::sync::{Mutex, Semaphore};

use crate::host::caller::Caller;
use crate::host::calls::TypedCall;
use crate::host::errors::ApiError;
use crate::host::table_response;
use crate::{Hooks, Host, Lane};

const PACKAGE: &str = "kms";
/// Threads that use asymmetric keys, and threads that generate key pairs for clients. Further requests wait.
const THREADS_MAX: usize = 2;
/// Requests that have or await such a thread. Further requests are throttled.
const SLOW_REQUESTS_MAX: usize = 256;

pub(super) struct Kms {
    slow_requests: Semaphore,
    using: Arc<Semaphore>,
    generating: Arc<Semaphore>,
    /// The latest RSA material. A key's timer and its first use both ask for the material, and share one generation through this lock.
    latest_rsa: Arc<Mutex<Generated>>,
}

#[derive(Default)]
struct Generated {
    place: String,
    sealed: Vec<u8>,
}

impl Default for Kms {
    fn default() -> Self {
        Self {
            slow_requests: Semaphore::new(SLOW_REQUESTS_MAX),
            using: Arc::new(Semaphore::new(THREADS_MAX)),
            generating: Arc::new(Semaphore::new(THREADS_MAX)),
            latest_rsa: Arc::default(),
        }
    }
}

fn internal(error: impl std::fmt::Display) -> AwsError {
    refused(Origin::Machine, "KMSInternalException", error.to_string())
}

fn seal(host: &dyn Host, place: &str, bytes: &[u8]) -> Result<Vec<u8>, AwsError> {
    Ok(host.vault().seal(place, host.seed(), bytes)?.as_bytes().to_vec())
}

fn is_rsa(spec: &str) -> bool {
    spec.starts_with("RSA_")
}

#[tonic::async_trait]
impl Hooks for Kms {
    fn packages(&self) -> &'static [&'static str] {
        &[PACKAGE]
    }

    fn lane(&self, operation: &str, fields: &Value) -> Option<Lane> {
        let is_slow = operation == STORE_MATERIAL && fields["Spec"].as_str().is_some_and(is_rsa);
        is_slow.then(|| Lane { name: STORE_MATERIAL.to_owned(), width: 1 })
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        let (_, operation) = request.name();
        if !matches!(operation, STORE_MATERIAL | "ImportKeyMaterial") {
            return Ok(None);
        }
        host.check_key()?;
        let mut fields = set(request.fields().map_err(internal)?);
        let scope = caller.scope.clone();
        if operation == STORE_MATERIAL {
            let sealed = self.generate(host, &scope, typed(&fields)?).await?;
            fields.insert("Sealed".to_owned(), STANDARD.encode(sealed).into());
        } else {
            let host = host.shared();
            fields = self.on_thread(&self.using, move || imports::unwrapped(&*host, &scope, fields)).await?;
        }
        Ok(Some(Request::by_name(&ALL, PACKAGE, operation, &Value::Object(fields))?))
    }

    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        host.takes_part()?;
        let fields = set(request.fields().map_err(internal)?);
        let (_, operation) = request.name();
        let mut planned = plan(host, &caller.scope, operation, &fields);
        if planned.is_err() {
            // Another controller may just have created the key or its material.
            host.catch_up().await;
            planned = plan(host, &caller.scope, operation, &fields);
        }
        let Some(Plan { mut response, work, is_dry_run }) = planned? else { return Ok(None) };
        match &work {
            Work::ReEncrypt { destination, .. } => {
                host.authorize(caller, &to_reencrypt_to(&destination.arn, &Value::Object(fields)))?
            }
            Work::WrappingKey { .. } => host.check_key()?,
            _ => {}
        }
        for key in work.uses() {
            provide_material(host, key).await?;
        }
        response.extend(self.perform(host, work).await?);
        if is_dry_run {
            return Err(drydock_kms::dry_run().into());
        }
        table_response(request, &Value::Object(response)).map(Some)
    }
}

fn plan(host: &dyn Host, scope: &Scope, operation: &str, fields: &Members) -> Result<Option<Plan>, AwsError> {
    uses::plan(&Query::at(&host.view().now().state, scope, host.clock().now_ms()), operation, fields)
}

impl TypedCall for MaterialName {
    const PACKAGE: &'static str = PACKAGE;
    const OPERATION: &'static str = STORE_MATERIAL;
    type Response = IgnoredAny;
}

/// Material is used only once a majority has it, so no ciphertext can outlive its key by accident.
async fn provide_material(host: &dyn Host, key: &Use) -> Result<(), ApiError> {
    if key.material.sealed(&host.view().now().state, &key.scope).is_none() {
        host.call_typed(&Caller::root(key.scope.clone()), &key.material).await?;
        host.read_strong().await?;
    }
    Ok(())
}

impl Kms {
    async fn perform(&self, host: &dyn Host, work: Work) -> Result<Members, ApiError> {
        let is_asymmetric = |key: &Use| is_rsa(&key.material.spec) || key.material.spec.starts_with("ECC_");
        let threads = match work {
            Work::DataKeyPair { .. } | Work::WrappingKey { .. } => &self.generating,
            _ if work.uses().into_iter().any(is_asymmetric) => &self.using,
            _ => return Ok(work::perform(host, &work)?),
        };
        let host = host.shared();
        self.on_thread(threads, move || work::perform(&*host, &work)).await
    }

    async fn on_thread(
        &self,
        threads: &Arc<Semaphore>,
        work: impl FnOnce() -> Result<Members, AwsError> + Send + 'static,
    ) -> Result<Members, ApiError> {
        let full =
            |_| ApiError::Overloaded("Rate exceeded: too many requests use asymmetric keys; retry later".to_owned());
        let _room = self.slow_requests.try_acquire().map_err(full)?;
        let turn = Arc::clone(threads).acquire_owned().await.map_err(internal)?;
        let thread = tokio::task::spawn_blocking(move || {
            // The thread keeps its turn even if the client leaves.
            let _turn = turn;
            work()
        });
        Ok(thread.await.map_err(internal)??)
    }

    /// New material, sealed.
    async fn generate(&self, host: &dyn Host, scope: &Scope, name: MaterialName) -> Result<Vec<u8>, AwsError> {
        fn fresh(host: &dyn Host, name: &MaterialName) -> Result<Vec<u8>, AwsError> {
            seal(host, &name.place(), &drydock_crypto::generate(&name.spec).map_err(internal)?)
        }
        if !is_rsa(&name.spec) {
            return fresh(host, &name);
        }
        let mut latest = Arc::clone(&self.latest_rsa).lock_owned().await;
        if let Some(sealed) = name.sealed(&host.view().now().state, scope) {
            return Ok(sealed);
        }
        let host = host.shared();
        let thread = tokio::task::spawn_blocking(move || -> Result<Vec<u8>, AwsError> {
            if latest.place != name.place() {
                *latest = Generated { sealed: fresh(&*host, &name)?, place: name.place() };
            }
            Ok(latest.sealed.clone())
        });
        thread.await.map_err(internal)?
    }
}
