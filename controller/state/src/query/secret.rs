//! Reads of the secrets store. Values are opened by whoever asks: the state can't.

use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::error::Origin;
use drydock_model::error::Origin::Aws;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::requests::secret_settings;
use drydock_model::requests::secrets::{self as requests, CURRENT, page};
use drydock_proto::secretsmanager::{self as sm, FilterNameStringType as Filtered, SortOrderType};

use super::{Query, timestamp};
use crate::apply::marked_for_deletion;
use crate::key::{ScopeId, SecretKey};
use crate::row::{SecretRow, SecretVersionRow};
use crate::tables::State;

/// Gives a version's value in the clear. The scope is the version's own, which differs from the request's for a replica.
pub type OpenSecret<'a> = &'a dyn Fn(&Scope, &SecretVersionRow) -> Result<Vec<u8>, AwsError>;

impl State {
    /// A secret by its name, also one that is scheduled for deletion.
    #[must_use]
    pub fn secret(&self, scope: &Scope, name: &str) -> Option<&Arc<SecretRow>> {
        self.secrets.get(&SecretKey { scope: self.scope_id(scope)?, name: name.into() })
    }

    /// A secret as requests name it: by its name, its ARN, or that without its last six characters.
    ///
    /// # Errors
    /// `ResourceNotFoundException`; `InvalidParameterException` for what is neither.
    pub fn secret_by_id(&self, scope: &Scope, id: &str) -> Result<&Arc<SecretRow>, AwsError> {
        let names = requests::names(id, scope)?;
        let found = names.into_iter().filter_map(|name| self.secret(scope, name));
        // The ARN of one that was deleted isn't that of its successor.
        let mut meant = found.filter(|row| {
            let arn = row.document.arn.as_deref().unwrap_or_default();
            !id.starts_with("arn:") || id == arn || id.len() + 1 + requests::SUFFIX_CHARS == arn.len()
        });
        meant.next().ok_or_else(|| requests::not_found(id))
    }

    /// A secret by key.
    #[must_use]
    pub fn secret_of(&self, key: &SecretKey) -> Option<&Arc<SecretRow>> {
        self.secrets.get(key)
    }

    /// The versions of a secret by id, those without staging labels too.
    pub fn secret_versions(&self, key: &SecretKey) -> impl Iterator<Item = &Arc<SecretVersionRow>> {
        let (key, from) = (key.clone(), (key.clone(), Arc::from("")));
        self.secret_versions.range(from..).take_while(move |row| row.key.0 == key)
    }

    /// A version by id.
    #[must_use]
    pub fn secret_version(&self, key: &SecretKey, id: &str) -> Option<&Arc<SecretVersionRow>> {
        self.secret_versions.get(&(key.clone(), id.into()))
    }

    fn secrets(&self, scope: ScopeId) -> impl DoubleEndedIterator<Item = &Arc<SecretRow>> {
        let at = |scope| SecretKey { scope, name: "".into() };
        self.secrets.range(at(scope)..at(ScopeId(scope.0.saturating_add(1))))
    }
}

impl<'a> Query<'a> {
    /// The version of a secret that an id and a staging label mean: `AWSCURRENT` without either.
    ///
    /// # Errors
    /// `ResourceNotFoundException`, `InvalidRequestException`; `InvalidParameterException` for what is no id.
    pub fn secret_version(
        &self,
        id: &str,
        version_id: Option<&str>,
        stage: Option<&str>,
    ) -> Result<(&'a Arc<SecretRow>, &'a Arc<SecretVersionRow>), AwsError> {
        let state = self.state;
        let row = state.secret_by_id(self.scope, id)?;
        if row.ends_at.is_some() {
            return Err(marked_for_deletion());
        }
        let missing = |what: &str, value: &str| {
            let text = format!("Secrets Manager can't find the specified secret value for {what}: {value}");
            AwsError::new(Origin::missing(&value), ExceptionName::ResourceNotFound, text)
        };
        let key = self.key_of_versions(row);
        let version = match (version_id, stage) {
            (Some(version), stage) => {
                let found = state.secret_version(key, version).ok_or_else(|| missing("VersionId", version))?;
                if stage.is_some_and(|stage| !found.has(stage)) {
                    let text = "You provided a VersionStage that is not associated to the provided VersionId.";
                    return Err(requests::refused(Aws, text));
                }
                found
            }
            (None, stage) => {
                let stage = stage.unwrap_or(CURRENT);
                let found = state.secret_versions(key).find(|version| version.has(stage));
                found.ok_or_else(|| missing("staging label", stage))?
            }
        };
        Ok((row, version))
    }

    /// GetSecretValue.
    ///
    /// # Errors
    /// As [`Self::secret_version`]; and `open`'s.
    pub fn get_secret_value(
        &self,
        request: &sm::GetSecretValueRequest,
        open: OpenSecret<'_>,
    ) -> Result<sm::GetSecretValueResponse, AwsError> {
        let id = request.secret_id.as_deref().unwrap_or_default();
        let (row, version) =
            self.secret_version(id, request.version_id.as_deref(), request.version_stage.as_deref())?;
        let value = open(&self.primary_scope(row), version)?;
        let (secret_string, secret_binary) = match version.binary {
            true => (None, Some(value)),
            false => (String::from_utf8(value).ok(), None),
        };
        Ok(sm::GetSecretValueResponse {
            arn: row.document.arn.clone(),
            name: row.document.name.clone(),
            version_id: Some(version.key.1.to_string()),
            secret_binary,
            secret_string,
            version_stages: stages(version),
            created_date: Some(timestamp(version.created_at)),
        })
    }

    /// BatchGetSecretValue. `authorize` decides about each secret by its id, and a secret that can't be read fails only its own entry.
    ///
    /// # Errors
    /// `InvalidParameterException`, `ValidationException`, `InvalidNextTokenException`.
    pub fn batch_get_secret_value(
        &self,
        request: &sm::BatchGetSecretValueRequest,
        authorize: &dyn Fn(&str) -> Result<(), AwsError>,
        open: OpenSecret<'_>,
    ) -> Result<sm::BatchGetSecretValueResponse, AwsError> {
        requests::batch_get_secret_value(request)?;
        let mut response = sm::BatchGetSecretValueResponse::default();
        let ids = if request.filters.is_empty() {
            request.secret_id_list.clone()
        } else {
            let listed = self.list_secrets(&sm::ListSecretsRequest {
                filters: request.filters.clone(),
                max_results: request.max_results.or(Some(requests::BATCH_MAX.into())),
                next_token: request.next_token.clone(),
                ..sm::ListSecretsRequest::default()
            })?;
            response.next_token = listed.next_token;
            listed.secret_list.into_iter().filter_map(|secret| secret.arn).collect()
        };
        for id in ids {
            let single = sm::GetSecretValueRequest { secret_id: Some(id), ..sm::GetSecretValueRequest::default() };
            let allowed = requests::check_id(single.secret_id()).and_then(|()| authorize(single.secret_id()));
            match allowed.and_then(|()| self.get_secret_value(&single, open)) {
                Ok(value) => response.secret_values.push(sm::SecretValueEntry {
                    arn: value.arn,
                    name: value.name,
                    version_id: value.version_id,
                    secret_binary: value.secret_binary,
                    secret_string: value.secret_string,
                    version_stages: value.version_stages,
                    created_date: value.created_date,
                }),
                Err(error) => response.errors.push(sm::ApiErrorType {
                    secret_id: single.secret_id,
                    error_code: Some(error.name.as_str().to_owned()),
                    message: Some(error.message),
                }),
            }
        }
        Ok(response)
    }

    /// ValidateResourcePolicy.
    ///
    /// # Errors
    /// `ResourceNotFoundException`, `MalformedPolicyDocumentException`, `InvalidParameterException`.
    pub fn validate_resource_policy(
        &self,
        request: &sm::ValidateResourcePolicyRequest,
    ) -> Result<sm::ValidateResourcePolicyResponse, AwsError> {
        if let Some(id) = &request.secret_id {
            self.state.secret_by_id(self.scope, id)?;
        }
        secret_settings::validate_resource_policy(request.resource_policy())
    }

    /// DescribeSecret: also of one that is scheduled for deletion.
    ///
    /// # Errors
    /// `ResourceNotFoundException`.
    pub fn describe_secret(&self, request: &sm::DescribeSecretRequest) -> Result<sm::DescribeSecretResponse, AwsError> {
        let row = self.state.secret_by_id(self.scope, request.secret_id.as_deref().unwrap_or_default())?;
        let entry = self.render_secret(row);
        Ok(sm::DescribeSecretResponse {
            arn: entry.arn,
            name: entry.name,
            description: entry.description,
            kms_key_id: entry.kms_key_id,
            last_changed_date: entry.last_changed_date,
            deleted_date: entry.deleted_date,
            tags: entry.tags,
            version_ids_to_stages: entry.secret_versions_to_stages,
            created_date: entry.created_date,
            r#type: entry.r#type,
            rotation_enabled: entry.rotation_enabled,
            rotation_lambda_arn: entry.rotation_lambda_arn,
            rotation_rules: entry.rotation_rules,
            external_secret_rotation_metadata: entry.external_secret_rotation_metadata,
            external_secret_rotation_role_arn: entry.external_secret_rotation_role_arn,
            owning_service: entry.owning_service,
            primary_region: entry.primary_region,
            replication_status: row.replicas.clone(),
            ..sm::DescribeSecretResponse::default()
        })
    }

    /// ListSecrets: the newest first unless it asks otherwise, as AWS.
    ///
    /// # Errors
    /// `InvalidParameterException`, `InvalidNextTokenException`.
    pub fn list_secrets(&self, request: &sm::ListSecretsRequest) -> Result<sm::ListSecretsResponse, AwsError> {
        let mut filters = request.clone();
        let asked = (filters.next_token.take(), filters.max_results.take());
        let page = page("ListSecrets", &filters, asked)?;
        let rows = self.scope_id().map(|scope| self.state.secrets(scope)).into_iter().flatten();
        let rows = rows.filter(|row| !row.key.name.starts_with(drydock_model::managed::SECRETS));
        let shown = |row: &&Arc<SecretRow>| request.include_planned_deletion() || row.ends_at.is_none();
        let mut rows: Vec<_> =
            rows.filter(shown).filter(|row| request.filters.iter().all(|filter| takes(filter, row))).collect();
        let moment = |time: &Option<prost_types::Timestamp>| time.map(|time| (time.seconds, time.nanos));
        match request.sort_by() {
            sm::SortByType::Name => {}
            sm::SortByType::LastChangedDate => rows.sort_by_key(|row| moment(&row.document.last_changed_date)),
            _ => rows.sort_by_key(|row| moment(&row.document.created_date)),
        }
        if request.sort_order() != SortOrderType::Asc {
            rows.reverse();
        }
        let name = |row: &&Arc<SecretRow>| row.key.name.to_string();
        let from = page
            .after
            .as_ref()
            .map_or(0, |after| rows.iter().position(|row| name(row) == *after).map_or(0, |at| at + 1));
        let (rows, next_token) = page.cut(rows.into_iter().skip(from), name);
        Ok(sm::ListSecretsResponse {
            secret_list: rows.into_iter().map(|row| self.render_secret(row)).collect(),
            next_token,
        })
    }

    /// ListSecretVersionIds: the versions with staging labels, or all.
    ///
    /// # Errors
    /// `ResourceNotFoundException`, `InvalidParameterException`, `InvalidNextTokenException`.
    pub fn list_secret_version_ids(
        &self,
        request: &sm::ListSecretVersionIdsRequest,
    ) -> Result<sm::ListSecretVersionIdsResponse, AwsError> {
        let mut filters = request.clone();
        let asked = (filters.next_token.take(), filters.max_results.take());
        let page = page("ListSecretVersionIds", &filters, asked)?;
        let row = self.state.secret_by_id(self.scope, request.secret_id.as_deref().unwrap_or_default())?;
        let rows = self.state.secret_versions(self.key_of_versions(row));
        let rows = rows.filter(|version| request.include_deprecated() || !version.stages.is_empty());
        let rows = rows.filter(|version| page.after.as_deref().is_none_or(|after| &*version.key.1 > after));
        let (rows, next_token) = page.cut(rows, |version| version.key.1.to_string());
        let key_id = row.document.kms_key_id.as_deref().filter(|id| !id.is_empty()).unwrap_or("DefaultEncryptionKey");
        let versions = rows.into_iter().map(|version| sm::SecretVersionsListEntry {
            version_id: Some(version.key.1.to_string()),
            version_stages: stages(version),
            created_date: Some(timestamp(version.created_at)),
            kms_key_ids: vec![key_id.to_owned()],
            ..sm::SecretVersionsListEntry::default()
        });
        Ok(sm::ListSecretVersionIdsResponse {
            versions: versions.collect(),
            next_token,
            arn: row.document.arn.clone(),
            name: row.document.name.clone(),
        })
    }

    /// GetResourcePolicy.
    ///
    /// # Errors
    /// `ResourceNotFoundException`.
    pub fn get_resource_policy(
        &self,
        request: &sm::GetResourcePolicyRequest,
    ) -> Result<sm::GetResourcePolicyResponse, AwsError> {
        let row = self.state.secret_by_id(self.scope, request.secret_id.as_deref().unwrap_or_default())?;
        let (arn, name) = (row.document.arn.clone(), row.document.name.clone());
        let resource_policy = row.policies.get(request.policy_name()).cloned();
        Ok(sm::GetResourcePolicyResponse { arn, name, resource_policy, policy_name: request.policy_name.clone() })
    }

    /// The region's secrets, except those that are scheduled for deletion.
    #[must_use]
    pub fn live_secrets(&self) -> Vec<&'a Arc<SecretRow>> {
        let rows = self.scope_id().map(|scope| self.state.secrets(scope)).into_iter().flatten();
        rows.filter(|row| row.ends_at.is_none()).collect()
    }

    fn primary_scope(&self, row: &SecretRow) -> Scope {
        let region = row.document.primary_region.as_ref().unwrap_or(&self.scope.region);
        Scope { region: region.clone(), account: self.scope.account.clone() }
    }

    /// A replica has the versions of its primary secret.
    fn key_of_versions<'r>(&self, row: &'r SecretRow) -> &'r SecretKey
    where
        'a: 'r,
    {
        if !row.is_replica() {
            return &row.key;
        }
        self.state.secret(&self.primary_scope(row), &row.key.name).map_or(&row.key, |primary| &primary.key)
    }

    fn render_secret(&self, row: &SecretRow) -> sm::SecretListEntry {
        let labelled =
            self.state.secret_versions(self.key_of_versions(row)).filter(|version| !version.stages.is_empty());
        let labelled =
            labelled.map(|version| (version.key.1.to_string(), sm::SecretVersionStagesType { items: stages(version) }));
        sm::SecretListEntry {
            description: row.document.description.clone().filter(|text| !text.is_empty()),
            deleted_date: row.ends_at.map(timestamp),
            owning_service: row.key.name.split_once('!').map(|(service, _)| service.to_owned()),
            secret_versions_to_stages: labelled.collect(),
            ..(*row.document).clone()
        }
    }
}

fn stages(version: &SecretVersionRow) -> Vec<String> {
    version.stages.iter().map(ToString::to_string).collect()
}

/// Whether a filter takes a secret: one of its values begins what it looks at, or with `!` before it doesn't.
fn takes(filter: &sm::Filter, row: &SecretRow) -> bool {
    let document = &row.document;
    let keys = || document.tags.iter().filter_map(|tag| tag.key.as_deref());
    let values = || document.tags.iter().filter_map(|tag| tag.value.as_deref());
    let named = || document.name.as_deref().into_iter();
    let described = || document.description.as_deref().into_iter();
    let texts: Vec<&str> = match filter.key() {
        Filtered::Name => named().collect(),
        Filtered::Description => described().collect(),
        Filtered::TagKey => keys().collect(),
        Filtered::TagValue => values().collect(),
        Filtered::All => named().chain(described()).chain(keys()).chain(values()).collect(),
        Filtered::PrimaryRegion => document.primary_region.as_deref().into_iter().collect(),
        // The name of a secret that a service manages starts with that service, as in `rds!db-1`.
        Filtered::OwningService => named().filter_map(|name| Some(name.split_once('!')?.0)).collect(),
        Filtered::Unspecified => Vec::new(),
    };
    let searches_words = matches!(filter.key(), Filtered::Description | Filtered::All);
    let matches =
        |value: &str| texts.iter().any(|text| text.starts_with(value)) || (searches_words && has_words(&texts, value));
    filter
        .values
        .iter()
        .any(|value| value.strip_prefix('!').map_or_else(|| matches(value), |negated| !matches(negated)))
}

/// Whether each word of a search begins a word of the texts, in any case.
fn has_words(texts: &[&str], search: &str) -> bool {
    let words = |text: &str| -> Vec<String> {
        text.split(|letter: char| !letter.is_alphanumeric())
            .filter(|word| !word.is_empty())
            .map(str::to_lowercase)
            .collect()
    };
    let present: Vec<String> = texts.iter().copied().flat_map(words).collect();
    let wanted = words(search);
    !wanted.is_empty() && wanted.iter().all(|start| present.iter().any(|word| word.starts_with(start)))
}
