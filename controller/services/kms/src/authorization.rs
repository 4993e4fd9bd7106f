//! The IAM actions and resources of KMS, and its condition keys.

use std::collections::BTreeMap;

use drydock_kit::authorization::Source::{Custom, Names};
use drydock_kit::authorization::{ApiRequest, Authorization, Context, Permission, on};
use serde::Deserialize;
use serde_json::Value;

use crate::table::resolve_grant_token;

pub(crate) const APIS: &[Authorization] = &[Authorization {
    // The controller also asks for ReEncryptTo, once it has found the destination.
    action: |operation| if operation == "ReEncrypt" { "ReEncryptFrom" } else { operation },
    complete: |request, permission| add_keys(request, &mut permission.keys),
    ..Authorization::new(
        "kms",
        &[
            on("CreateKey GenerateRandom ListAliases ListKeys ListRetirableGrants", &[]),
            on("RetireGrant", &[Custom(key_of_grant)]),
            on("*", &[Names("", "AliasName"), Custom(key)]),
        ],
    )
}];

/// Permissions name the key itself, even if the request has only an alias or a ciphertext.
fn key(request: &ApiRequest<'_>) -> Vec<String> {
    request.look_up("LocateKey", request.fields, "Arn")
}

/// A grant's token selects its own key, whichever key the request names.
fn key_of_grant(request: &ApiRequest<'_>) -> Vec<String> {
    let resolved = request.in_table(|records, given| {
        let mut resolved = given.clone();
        resolve_grant_token(records, &mut resolved).ok()?;
        Some(Value::Object(resolved))
    });
    key(&ApiRequest { fields: resolved.as_ref().unwrap_or(request.fields), ..*request })
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct KeyUse {
    #[serde(alias = "SourceKeyId")]
    key_id: Option<String>,
    #[serde(alias = "SourceEncryptionAlgorithm")]
    encryption_algorithm: Option<String>,
    #[serde(alias = "SourceEncryptionContext")]
    encryption_context: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Destination {
    destination_key_id: Option<String>,
    destination_encryption_algorithm: Option<String>,
    destination_encryption_context: Option<BTreeMap<String, String>>,
}

/// A key that isn't set here is unknown. So are the keys of a request whose fields have the wrong types, which KMS refuses later.
fn add_keys(request: &ApiRequest<'_>, keys: &mut Context) {
    let operation = request.operation;
    match operation {
        "Sign" | "Verify" => request.copy_keys(&[("kms:SigningAlgorithm", "SigningAlgorithm")], keys),
        "GenerateMac" | "VerifyMac" => request.copy_keys(&[("kms:MacAlgorithm", "MacAlgorithm")], keys),
        _ => {}
    }
    // No service calls KMS on a role's behalf here.
    keys.set_absent("kms:ViaService");
    let Ok(key_use) = KeyUse::deserialize(request.fields) else { return };
    if matches!(operation, "Encrypt" | "Decrypt" | "ReEncrypt") || operation.starts_with("GenerateDataKey") {
        key_use.add_to(keys);
    } else if operation != "CreateGrant" {
        // A grant's constraints stand in for an encryption context, so these keys stay unknown for CreateGrant.
        keys.complete("kms:EncryptionContext");
    }
}

/// ReEncrypt's permission on the key that it encrypts with.
#[must_use]
pub fn to_reencrypt_to(key: &str, request: &Value) -> Permission {
    let mut keys = Context::default();
    keys.set_absent("kms:ViaService");
    if let Ok(destination) = Destination::deserialize(request) {
        let key_use = KeyUse {
            key_id: destination.destination_key_id,
            encryption_algorithm: destination.destination_encryption_algorithm,
            encryption_context: destination.destination_encryption_context,
        };
        key_use.add_to(&mut keys);
    }
    Permission { keys, ..Permission::on("kms:ReEncryptTo", key) }
}

impl KeyUse {
    fn add_to(&self, keys: &mut Context) {
        let alias = self.key_id.as_deref().and_then(|id| Some(&id[id.find("alias/")?..]));
        keys.set_all("kms:RequestAlias", alias);
        keys.set("kms:EncryptionAlgorithm", self.encryption_algorithm.as_deref().unwrap_or("SYMMETRIC_DEFAULT"));
        for (name, value) in self.encryption_context.iter().flatten() {
            keys.add(&format!("kms:EncryptionContext:{name}"), value);
            keys.add("kms:EncryptionContextKeys", name);
        }
        // This prefix covers both kinds of keys.
        keys.complete("kms:EncryptionContext");
    }
}
