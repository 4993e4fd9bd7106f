//! Gives CloudFormation the things that only a controller has: the bytes of templates in S3, the key for secrets, and randomness.

use std::borrow::Cow;

use drydock_cloudformation::{CALL_KIND, FROM_FILE, Keys, Leader, PACKAGE, prepare, resolve, wanted_file};
use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_kit::refused;
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_proto::{secretsmanager, ssm};
use drydock_requests::Request;
use drydock_services::ALL;
use drydock_state::State;
use drydock_state::query::Query;
use drydock_state::row::Sealed;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use crate::api::errors::ApiError;
use crate::core::Core;
use crate::vault::Vault;
use crate::{parameters, secrets};

/// The place for which the values of NoEcho parameters are sealed.
const PLACE: &str = "cloudformation parameter";

pub(crate) fn is_for_stacks(request: &Request) -> bool {
    request.name().0 == PACKAGE
}

fn invalid(error: impl std::fmt::Display) -> AwsError {
    refused("ValidationError", error.to_string())
}

struct VaultKeys<'a> {
    vault: &'a Vault,
    query: Query<'a>,
}

impl Keys for VaultKeys<'_> {
    // With a repeated nonce, AES-GCM-SIV reveals only whether two values are equal, and an update has to know that.
    fn seal(&self, value: &str) -> Result<Vec<u8>, AwsError> {
        Ok(self.vault.seal(PLACE, 0, value.as_bytes())?.as_bytes().to_vec())
    }

    fn open(&self, sealed: &[u8]) -> Result<String, AwsError> {
        String::from_utf8(self.vault.open(PLACE, &Sealed::new(sealed.to_vec()))?).map_err(invalid)
    }

    fn parameter(&self, name: &str) -> Result<(String, bool), AwsError> {
        let request = ssm::GetParameterRequest { name: Some(name.to_owned()), with_decryption: Some(true) };
        let found =
            self.query.get_parameter(&request, &|row, _| parameters::open(self.vault, self.query.scope, row))?;
        let found = found.parameter.unwrap_or_default();
        Ok((found.value().to_owned(), found.r#type() == ssm::ParameterType::SecureString))
    }

    fn secret(&self, id: &str, stage: &str, version: &str) -> Result<String, AwsError> {
        let [secret_id, version_stage, version_id] =
            [id, stage, version].map(|text| Some(text.to_owned()).filter(|text| !text.is_empty()));
        let request = secretsmanager::GetSecretValueRequest { secret_id, version_id, version_stage };
        let found = self.query.get_secret_value(&request, &|row| secrets::open(self.vault, self.query.scope, row))?;
        found.secret_string.ok_or_else(|| invalid(format!("The secret {id} has no SecretString.")))
    }

    fn random(&self) -> Result<u64, AwsError> {
        getrandom::u64().map_err(|error| refused("InternalFailure", error.to_string()))
    }
}

impl Core {
    /// The request with the texts of the templates and policies that it names by URL; `None` if it names none.
    pub(crate) async fn with_templates(&self, request: &Request, scope: &Scope) -> Result<Option<Request>, ApiError> {
        let (mut fields, mut completed) = (request.fields().map_err(invalid)?, None);
        loop {
            let Some(wanted) = wanted_file(&Query::new(&self.view.now().state, scope), &fields)? else {
                return Ok(completed);
            };
            let key = percent_decode_str(&wanted.key).decode_utf8_lossy();
            let refuse = |problem| invalid(format!("S3 error: s3://{}/{key} {problem}", wanted.bucket)).into();
            let (text, _) = self.read_text(&json!({ "Bucket": wanted.bucket, "Key": key }), refuse).await?;
            (fields[wanted.body_field], fields[FROM_FILE], fields[wanted.url_field]) =
                (text.into(), true.into(), Value::Null);
            completed = Some(Request::by_name(&ALL, PACKAGE, request.name().1, &fields)?);
        }
    }

    /// Replaces the template in a write of CloudFormation with its plan.
    pub(crate) fn planned(
        &self,
        state: &State,
        scope: &Scope,
        mut request: Request,
        seed: u128,
    ) -> Result<Request, AwsError> {
        if let Some(write) = request.message_mut::<WriteResourceRequest>().filter(|write| write.service == PACKAGE) {
            let query = Query::at(state, scope, self.clock.now_ms());
            let leader =
                Leader { query, keys: &VaultKeys { vault: &self.vault, query }, home_region: &self.scope.region, seed };
            let mut fields = serde_json::from_str(&write.request).map_err(invalid)?;
            prepare(&leader, &write.operation, &mut fields)?;
            write.request = fields.to_string();
        }
        Ok(request)
    }

    /// The request of a timer's call. In the call of a stack, the values take the place of dynamic references and NoEcho parameters.
    pub(crate) fn resolved<'a>(
        &self,
        kind: &str,
        scope: &Scope,
        service: &str,
        request: &'a Value,
    ) -> Result<Cow<'a, Value>, ApiError> {
        if kind != CALL_KIND || service == PACKAGE || !request.to_string().contains("{{resolve:") {
            return Ok(Cow::Borrowed(request));
        }
        self.check_key()?;
        let (version, mut request) = (self.view.now(), request.clone());
        resolve(&VaultKeys { vault: &self.vault, query: Query::new(&version.state, scope) }, &mut request)?;
        Ok(Cow::Owned(request))
    }
}
