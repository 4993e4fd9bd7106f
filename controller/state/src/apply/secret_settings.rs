//! The resource policies, the rotation and the replicas of secrets. Policies and rotation are stored only.

use std::sync::Arc;

use drydock_model::arn::{Scope, is_region_name};
use drydock_model::error::Origin::{Aws, Gap};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::managed;
use drydock_model::requests::secrets::{self as requests, refused};
use drydock_proto::secretsmanager as sm;

use super::secret::SECRETS_MAX;
use super::{Answer, Apply};
use crate::key::SecretKey;
use crate::outcome::Outcome;
use crate::row::SecretRow;

/// Resource policies of one secret. Another policy is refused.
const POLICIES_MAX: usize = 10;
/// Replicas of one secret, which is more than AWS has regions. Another replica is refused.
const REPLICAS_MAX: usize = 50;
const DEFAULT_KEY: &str = "alias/aws/secretsmanager";
/// RDS rotates the secrets with this prefix itself, so they need no function.
const MANAGED_BY_RDS: &str = "rds!";

impl Apply<'_> {
    pub(super) fn put_secret_policy(&mut self, request: &sm::PutResourcePolicyRequest) -> Answer {
        let mut secret = Arc::unwrap_or_clone(self.usable_secret(request.secret_id.as_deref())?);
        secret.policies.insert(request.policy_name().to_owned(), request.resource_policy().to_owned());
        if secret.policies.len() > POLICIES_MAX {
            let text = format!("A secret can have at most {POLICIES_MAX} resource policies.");
            return Err(AwsError::new(Gap, ExceptionName::LimitExceeded, text).into());
        }
        Ok(Outcome::Secret(self.store_secret(secret), None))
    }

    pub(super) fn delete_secret_policy(&mut self, request: &sm::DeleteResourcePolicyRequest) -> Answer {
        let mut secret = Arc::unwrap_or_clone(self.usable_secret(request.secret_id.as_deref())?);
        secret.policies.remove(request.policy_name());
        Ok(Outcome::Secret(self.store_secret(secret), None))
    }

    pub(super) fn configure_rotation(&mut self, request: &sm::RotateSecretRequest) -> Answer {
        let secret = self.usable_secret(request.secret_id.as_deref())?;
        let function = request.rotation_lambda_arn.as_ref().or(secret.document.rotation_lambda_arn.as_ref());
        let is_managed = secret.key.name.starts_with(MANAGED_BY_RDS) || secret.document.r#type.is_some();
        if function.is_none() && !is_managed {
            return Err(refused(Aws, "No Lambda rotation function ARN is associated with this secret.").into());
        }
        let changed = self.edit_secret(&secret, |document| {
            document.rotation_enabled = Some(true);
            document.rotation_lambda_arn = function.cloned();
            document.rotation_rules = request.rotation_rules.clone().or(document.rotation_rules.take());
            document.external_secret_rotation_metadata.clone_from(&request.external_secret_rotation_metadata);
            document.external_secret_rotation_role_arn.clone_from(&request.external_secret_rotation_role_arn);
        });
        Ok(Outcome::Secret(changed, None))
    }

    pub(super) fn cancel_rotation(&mut self, request: &sm::CancelRotateSecretRequest) -> Answer {
        let secret = self.usable_secret(request.secret_id.as_deref())?;
        let changed = self.edit_secret(&secret, |document| document.rotation_enabled = Some(false));
        Ok(Outcome::Secret(changed, None))
    }

    pub(super) fn replicate_secret(&mut self, request: &sm::ReplicateSecretToRegionsRequest) -> Answer {
        let mut secret = Arc::unwrap_or_clone(self.usable_secret(request.secret_id.as_deref())?);
        self.check_replicas(&secret.key.name, &secret.replicas, &request.add_replica_regions)?;
        self.add_replicas(&mut secret, &request.add_replica_regions, request.force_overwrite_replica_secret());
        Ok(Outcome::Secret(self.store_secret(secret), None))
    }

    pub(super) fn remove_secret_replicas(&mut self, request: &sm::RemoveRegionsFromReplicationRequest) -> Answer {
        let mut secret = Arc::unwrap_or_clone(self.usable_secret(request.secret_id.as_deref())?);
        for replica in std::mem::take(&mut secret.replicas) {
            if !request.remove_replica_regions.iter().any(|region| region == replica.region()) {
                secret.replicas.push(replica);
            } else if replica.status() == sm::StatusType::InSync {
                let key = self.replica_key(&secret, replica.region());
                self.state.remove_secret(&key);
            }
        }
        if secret.replicas.is_empty() {
            Arc::make_mut(&mut secret.document).primary_region = None;
        }
        Ok(Outcome::Secret(self.store_secret(secret), None))
    }

    pub(super) fn check_replicas(
        &self,
        name: &str,
        existing: &[sm::ReplicationStatusType],
        added: &[sm::ReplicaRegionType],
    ) -> Result<(), AwsError> {
        if added.is_empty() {
            return Ok(());
        }
        // Their services delete these secrets, which a replica would prevent.
        if name.starts_with(managed::SECRETS) || name.starts_with(MANAGED_BY_RDS) {
            return Err(refused(Aws, "A secret that another service manages can't be replicated."));
        }
        if existing.len() + added.len() > REPLICAS_MAX || self.state.secrets.len() + added.len() >= SECRETS_MAX {
            let text = format!("There can be at most {REPLICAS_MAX} replicas of a secret, and {SECRETS_MAX} secrets.");
            return Err(AwsError::new(Gap, ExceptionName::LimitExceeded, text));
        }
        if added.iter().any(|replica| !is_region_name(replica.region()) || replica.region() == self.scope.region) {
            return Err(AwsError::invalid_parameter(Aws, "Invalid replica region."));
        }
        Ok(())
    }

    /// As on AWS, a name that is taken in a region fails that replica instead of the request.
    pub(super) fn add_replicas(&mut self, secret: &mut SecretRow, added: &[sm::ReplicaRegionType], overwrites: bool) {
        for replica in added {
            let key = self.replica_key(secret, replica.region());
            let is_free = match self.state.secret_of(&key).map(|other| other.document.primary_region.as_ref()) {
                None => true,
                Some(Some(primary_region)) => *primary_region == self.scope.region,
                Some(None) => overwrites,
            };
            let (status, message) = if is_free {
                self.state.remove_secret(&key);
                (sm::StatusType::InSync, "Replication succeeded".to_owned())
            } else {
                let text = format!(
                    "Replication failed: Secret name {} already exists in region {}.",
                    key.name,
                    replica.region()
                );
                (sm::StatusType::Failed, text)
            };
            secret.replicas.retain(|earlier| earlier.region != replica.region);
            secret.replicas.push(sm::ReplicationStatusType {
                region: replica.region.clone(),
                kms_key_id: Some(replica.kms_key_id.as_deref().unwrap_or(DEFAULT_KEY).to_owned()),
                status: Some(status.into()),
                status_message: Some(message),
                last_accessed_date: None,
            });
            Arc::make_mut(&mut secret.document).primary_region = Some(self.scope.region.clone());
        }
    }

    /// Stores a secret, and copies its description and its policies to its replicas.
    pub(super) fn store_secret(&mut self, secret: SecretRow) -> Arc<SecretRow> {
        let suffix = secret.document.arn().rsplit('-').next().unwrap_or_default();
        for replica in secret.replicas.iter().filter(|replica| replica.status() == sm::StatusType::InSync) {
            let document = sm::SecretListEntry {
                arn: Some(requests::arn(&self.replica_scope(replica.region()), &secret.key.name, suffix)),
                kms_key_id: replica.kms_key_id.clone().filter(|key| key != DEFAULT_KEY),
                ..(*secret.document).clone()
            };
            let key = self.replica_key(&secret, replica.region());
            self.state.put_secret(SecretRow {
                key,
                document: Arc::new(document),
                replicas: Vec::new(),
                ..secret.clone()
            });
        }
        self.state.put_secret(secret)
    }

    fn replica_scope(&self, region: &str) -> Scope {
        Scope { region: region.to_owned(), account: self.scope.account.clone() }
    }

    fn replica_key(&mut self, secret: &SecretRow, region: &str) -> SecretKey {
        let scope = self.replica_scope(region);
        SecretKey { scope: self.number_of(&scope), name: Arc::clone(&secret.key.name) }
    }
}
