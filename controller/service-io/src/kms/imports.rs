//! Import tokens. A token is the sealed private wrapping key, so GetParametersForImport stores nothing.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::Aws;
use drydock_kit::table::{Members, typed};
use drydock_kit::{AwsError, Millis, Scope, refused};
use drydock_kms::uses::invalid_ciphertext;
use drydock_kms::{Binary, MaterialName, import_target};
use drydock_state::row::Sealed;
use serde::Deserialize;
use serde_json::json;

use super::seal;
use crate::Host;

#[derive(Deserialize)]
struct Token {
    algorithm: String,
    expires_at: Millis,
    private_key: Binary,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Import {
    key_id: String,
    import_token: Binary,
    encrypted_key_material: Binary,
}

fn place(key_id: &str) -> String {
    format!("kms import {key_id}")
}

pub(super) fn token(
    host: &dyn Host,
    key_id: &str,
    algorithm: &str,
    expires_at: Millis,
    private_key: &[u8],
) -> Result<String, AwsError> {
    let token =
        json!({ "algorithm": algorithm, "expires_at": expires_at, "private_key": STANDARD.encode(private_key) });
    Ok(STANDARD.encode(seal(host, &place(key_id), token.to_string().as_bytes())?))
}

/// Adds the sealed material and its id to a request for ImportKeyMaterial.
pub(super) fn unwrapped(host: &dyn Host, scope: &Scope, mut fields: Members) -> Result<Members, AwsError> {
    let import: Import = typed(&fields)?;
    let (key_id, spec) = import_target(&host.view().now().state, scope, &import.key_id)?;
    let opened = host.vault().open(&place(&key_id), &Sealed::new(import.import_token.0)).ok();
    let token = opened.and_then(|json| serde_json::from_slice::<Token>(&json).ok());
    let token =
        token.ok_or_else(|| refused(Aws, "InvalidImportTokenException", "The import token isn't one of this key."))?;
    if token.expires_at < host.clock().now_ms() {
        return Err(refused(Aws, "ExpiredImportTokenException", "The import token has expired."));
    }
    let material =
        drydock_crypto::unwrap_material(&token.private_key.0, &token.algorithm, &import.encrypted_key_material.0);
    let material = material.map_err(|_| invalid_ciphertext())?;
    let misfit =
        |_| refused(Aws, "IncorrectKeyMaterialException", format!("The key material isn't a key of the spec {spec}."));
    drydock_crypto::check(&spec, &material).map_err(misfit)?;
    let name = MaterialName::of_import(key_id, spec, &material);
    fields.insert("Sealed".to_owned(), STANDARD.encode(seal(host, &name.place(), &material)?).into());
    fields.insert("KeyId".to_owned(), name.key_id.into());
    fields.insert("MaterialId".to_owned(), name.material_id.into());
    Ok(fields)
}
