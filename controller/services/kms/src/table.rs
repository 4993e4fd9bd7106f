//! The table of keys, aliases and grants.

use drydock_kit::Origin::Aws;
use drydock_kit::table::{
    By, Decided, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, changes,
};
use drydock_kit::{AwsError, Protocol, SCHEMA_KEPT_DATA, refused};
use serde_json::{Value, json};

use crate::ring::{self, STORE_MATERIAL};
use crate::specs::SYMMETRIC;
use crate::uses::{self, describe};
use crate::{imports, lifecycle, managed, reads, rules};

pub(crate) const KEY: &str = "key";
pub(crate) const ALIAS: &str = "alias";
const GRANT: &str = "grant";
/// The internal read by which authorization finds a request's key.
const LOCATE: &str = "LocateKey";

/// These two writes change only the table. Releases did no more than that.
pub(crate) const RECORD_KEY: Operation = Operation::new("CreateKey", Does::Create, KEY, r#"{ "KeyMetadata": "{*}" }"#);
pub(crate) const DELETE_AT_ONCE: Operation = Operation::new(
    "ScheduleKeyDeletion",
    Does::Delete,
    KEY,
    r#"{ "KeyId": "{Arn}", "DeletionDate": "{now}", "KeyState": "PendingDeletion" }"#,
);
pub(crate) const ENABLE: Operation =
    Operation::new("EnableKey", Does::Change, KEY, "{}").sets(r#"{ "Enabled": true, "KeyState": "Enabled" }"#);
pub(crate) const DISABLE: Operation =
    Operation::new("DisableKey", Does::Change, KEY, "{}").sets(r#"{ "Enabled": false, "KeyState": "Disabled" }"#);

pub(crate) static TABLE: Table = Table {
    name: "kms",
    title: "KMS",
    endpoint: Endpoint::new(&[Protocol::Json11], "kms", "TrentService."),
    kinds: &[
        Kind {
            name: KEY,
            key: &["TargetKeyId|KeyId"],
            canonical: key_id,
            id: Some(("KeyId", "{uuid}")),
            made: r#"{
                "Arn": "arn:{partition}:kms:{region}:{account}:key/{KeyId}",
                "AWSAccountId": "{account}",
                "CreationDate": "{now}",
                "KeyManager": "CUSTOMER"
            }"#,
            defaults: r#"{
                "Description": "", "Enabled": true, "KeyState": "Enabled", "KeyUsage": "ENCRYPT_DECRYPT",
                "Origin": "AWS_KMS", "MultiRegion": false, "KeyRotationEnabled": false, "RotationPeriodInDays": 365
            }"#,
            completed: with_policy,
            arn: "Arn",
            missing: ("NotFoundException", "Key 'arn:{partition}:kms:{region}:{account}:key/{key}' does not exist"),
            built_in: managed::keys,
            acts: true,
            promises: "see [Keys](../services/kms.md)",
            ..Kind::PLAIN
        },
        Kind {
            name: ALIAS,
            key: &["AliasName"],
            canonical: |_, name| last(name).to_owned(),
            made: r#"{
                "AliasArn": "arn:{partition}:kms:{region}:{account}:{AliasName}",
                "CreationDate": "{now}"
            }"#,
            changed: r#"{ "LastUpdatedDate": "{now}" }"#,
            completed: with_key_id,
            missing: ("NotFoundException", "Alias arn:{partition}:kms:{region}:{account}:{key} is not found."),
            exists: ("AlreadyExistsException", "An alias with the name {AliasArn} already exists"),
            of: Some(KEY),
            built_in: managed::aliases,
            acts: true,
            promises: "an alternative name for a key",
            ..Kind::PLAIN
        },
        Kind {
            name: GRANT,
            key: &["KeyId", "GrantId"],
            canonical: key_id,
            id: Some(("GrantId", "{hex32}{hex32}")),
            made: r#"{ "CreationDate": "{now}", "IssuingAccount": "arn:{partition}:iam::{account}:root" }"#,
            missing: ("NotFoundException", "Grant ID {key} not found"),
            of: Some(KEY),
            acts: true,
            promises: "`drydock check` and `--like-aws` evaluate the grant, without its constraints",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::new("CreateKey", Does::Apply(lifecycle::create), KEY, "{}")
            .on_leader(|leader, given| rules::screen_tags(leader, given))
            .since(SCHEMA_KEPT_DATA, Some(&RECORD_KEY)),
        Operation::new("ReplicateKey", Does::Apply(lifecycle::replicate), KEY, "{}")
            .on_leader(rules::screen_replica)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("DescribeKey", Does::Answer(reads::describe), KEY, "{}"),
        Operation::new(
            "ListKeys",
            Does::List,
            KEY,
            r#"{ "Keys": [{ "KeyId": "{KeyId}", "KeyArn": "{Arn}" }], "Truncated": false }"#,
        ),
        Operation::new("GetKeyPolicy", Does::Get, KEY, r#"{ "Policy": "{Policy}", "PolicyName": "default" }"#)
            .prepared(managed::resolve_alias),
        Operation::new("PutKeyPolicy", Does::Change, KEY, "{}").sets(r#"{ "PolicyName": null }"#),
        Operation::new("ListKeyPolicies", Does::Get, KEY, r#"{ "PolicyNames": ["default"], "Truncated": false }"#),
        Operation::new("GetKeyRotationStatus", Does::Answer(reads::rotation_status), KEY, "{}"),
        Operation::new("ListKeyRotations", Does::Answer(reads::rotations), KEY, "{}"),
        Operation::new("EnableKeyRotation", Does::Change, KEY, "{}")
            .sets(r#"{ "KeyRotationEnabled": true }"#)
            .on_leader(rules::screen_rotation)
            .then(lifecycle::follow_rotation),
        Operation::new("DisableKeyRotation", Does::Change, KEY, "{}")
            .sets(r#"{ "KeyRotationEnabled": false }"#)
            .on_leader(rules::screen_rotation)
            .then(lifecycle::follow_rotation),
        Operation::new("RotateKeyOnDemand", Does::Apply(lifecycle::rotate_on_demand), KEY, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        ENABLE.on_leader(|leader, given| rules::screen_change(leader, given)),
        DISABLE.on_leader(|leader, given| rules::screen_change(leader, given)),
        Operation::new("UpdateKeyDescription", Does::Change, KEY, "{}")
            .on_leader(|leader, given| rules::screen_change(leader, given)),
        Operation::new("ScheduleKeyDeletion", Does::Apply(lifecycle::schedule_deletion), KEY, "{}")
            .on_leader(|leader, given| rules::screen_change(leader, given))
            .since(SCHEMA_KEPT_DATA, Some(&DELETE_AT_ONCE)),
        Operation::new("CancelKeyDeletion", Does::Apply(lifecycle::cancel_deletion), KEY, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("ImportKeyMaterial", Does::Apply(imports::import), KEY, "{}")
            .forgets(&["EncryptedKeyMaterial", "ImportToken"])
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("DeleteImportedKeyMaterial", Does::Apply(imports::delete), KEY, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(STORE_MATERIAL, Does::Apply(ring::store_material), KEY, "{}")
            .internal()
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(LOCATE, Does::Answer(uses::locate), KEY, "{}").internal(),
        Operation::new("Encrypt", Does::Answer(|records, request| describe(records, "Encrypt", request)), KEY, "{}"),
        Operation::new("Decrypt", Does::Answer(|records, request| describe(records, "Decrypt", request)), KEY, "{}"),
        Operation::new(
            "ReEncrypt",
            Does::Answer(|records, request| describe(records, "ReEncrypt", request)),
            KEY,
            "{}",
        ),
        Operation::new(
            "GenerateDataKey",
            Does::Answer(|records, request| describe(records, "GenerateDataKey", request)),
            KEY,
            "{}",
        ),
        Operation::new(
            "GenerateDataKeyWithoutPlaintext",
            Does::Answer(|records, request| describe(records, "GenerateDataKeyWithoutPlaintext", request)),
            KEY,
            "{}",
        ),
        Operation::new(
            "GenerateDataKeyPair",
            Does::Answer(|records, request| describe(records, "GenerateDataKeyPair", request)),
            KEY,
            "{}",
        ),
        Operation::new(
            "GenerateDataKeyPairWithoutPlaintext",
            Does::Answer(|records, request| describe(records, "GenerateDataKeyPairWithoutPlaintext", request)),
            KEY,
            "{}",
        ),
        Operation::new(
            "GenerateRandom",
            Does::Answer(|records, request| describe(records, "GenerateRandom", request)),
            KEY,
            "{}",
        ),
        Operation::new("Sign", Does::Answer(|records, request| describe(records, "Sign", request)), KEY, "{}"),
        Operation::new("Verify", Does::Answer(|records, request| describe(records, "Verify", request)), KEY, "{}"),
        Operation::new(
            "GenerateMac",
            Does::Answer(|records, request| describe(records, "GenerateMac", request)),
            KEY,
            "{}",
        ),
        Operation::new(
            "VerifyMac",
            Does::Answer(|records, request| describe(records, "VerifyMac", request)),
            KEY,
            "{}",
        ),
        Operation::new(
            "DeriveSharedSecret",
            Does::Answer(|records, request| describe(records, "DeriveSharedSecret", request)),
            KEY,
            "{}",
        ),
        Operation::new(
            "GetPublicKey",
            Does::Answer(|records, request| describe(records, "GetPublicKey", request)),
            KEY,
            "{}",
        ),
        Operation::new(
            "GetParametersForImport",
            Does::Answer(|records, request| describe(records, "GetParametersForImport", request)),
            KEY,
            "{}",
        ),
        Operation::new("CreateAlias", Does::Create, ALIAS, "{}").on_leader(rules::screen_new_alias),
        Operation::new("UpdateAlias", Does::Change, ALIAS, "{}")
            .on_leader(|leader, given| rules::screen_change(leader, given)),
        Operation::new("DeleteAlias", Does::Delete, ALIAS, "{}"),
        Operation::new("ListAliases", Does::List, ALIAS, r#"{ "Aliases": ["{*}"], "Truncated": false }"#)
            .prepared(managed::resolve_alias)
            .by(&[By::Is("KeyId", "TargetKeyId")]),
        Operation::new("ListResourceTags", Does::ListTags, KEY, r#"{ "Tags": "{tags}", "Truncated": false }"#)
            .prepared(managed::resolve_alias),
        Operation::added("CreateGrant", Does::Decide(create_grant), GRANT, "{}")
            .on_leader(|leader, given| rules::screen_change(leader, given))
            .prepared(with_key_arn)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("ListGrants", Does::List, GRANT, r#"{ "Grants": ["{*}"], "Truncated": false }"#).by(&[
            By::Owner,
            By::Is("GrantId", "GrantId"),
            By::Is("GranteePrincipal", "GranteePrincipal"),
        ]),
        Operation::new("ListRetirableGrants", Does::List, GRANT, r#"{ "Grants": ["{*}"], "Truncated": false }"#).by(&[
            By::Is("RetiringPrincipal", "RetiringPrincipal"),
            By::Is("RetiringServicePrincipal", "RetiringServicePrincipal"),
        ]),
        Operation::added("RevokeGrant", Does::Delete, GRANT, "{}").prepared(with_key_arn).since(SCHEMA_KEPT_DATA, None),
        Operation::added("RetireGrant", Does::Delete, GRANT, "{}")
            .prepared(resolve_grant_token)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("TagResource", Does::Tag, KEY, "{}")
            .on_leader(|leader, given| rules::screen_change(leader, given)),
        Operation::new("UntagResource", Does::Untag, KEY, "{}"),
    ],
    tagging: Tagging {
        arn: "",
        pair: Some(("TagKey", "TagValue")),
        keys: "TagKeys",
        missing: ("NotFoundException", ""),
    },
    pages: Pages { size: "Limit", from: "Marker", next: "NextMarker" },
    invalid: "ValidationException",
    limit: "LimitExceededException",
};

/// A key's id or an alias's name, without what an ARN has before it.
fn last(name: &str) -> &str {
    let name = name.rsplit(':').next().unwrap_or_default();
    name.strip_prefix("key/").unwrap_or(name)
}

/// A key is named by its id, by an alias, or by the ARN of either.
pub(crate) fn key_id(records: &Records<'_>, name: &str) -> String {
    let name = last(name);
    let alias = name.starts_with("alias/").then(|| Members::from_iter([("AliasName".to_owned(), json!(name))]));
    let found = alias.and_then(|alias| records.named(records.kind(ALIAS), &alias).ok());
    let id = found.and_then(|(_, alias)| alias.members.get("TargetKeyId")?.as_str().map(str::to_owned));
    id.unwrap_or_else(|| name.to_owned())
}

/// A grant names its key by the ARN.
fn with_key_arn(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    let (_, key) = records.named(records.kind(KEY), request)?;
    if request.remove("DryRun") == Some(Value::Bool(true)) {
        return Err(crate::dry_run());
    }
    request.insert("KeyId".to_owned(), json!(key.members.get("Arn")));
    Ok(())
}

/// Repeating a request that has a name returns the same grant.
fn create_grant(records: &Records<'_>, request: &Members) -> Result<Decided, AwsError> {
    const RESPONSE: &str = r#"{ "GrantId": "{GrantId}", "GrantToken": "{GrantId}" }"#;
    const IDENTITY: [&str; 6] =
        ["Name", "Operations", "Constraints", "GranteePrincipal", "GranteeServicePrincipal", "RetiringPrincipal"];
    let key = key_id(records, drydock_kit::table::rows::text(request, "KeyId"));
    let names = if request.contains_key("Name") { records.names_under(records.kind(GRANT), &key) } else { Vec::new() };
    let mut grants = names.iter().filter_map(|name| records.get(name));
    match grants.find(|grant| IDENTITY.iter().all(|field| grant.members.get(*field) == request.get(*field))) {
        Some(grant) => Ok((Vec::new(), records.filling(&[&grant.members]).members(RESPONSE))),
        None => changes::decide(*records, &Operation::added("", Does::Create, GRANT, RESPONSE), request),
    }
}

/// A grant's token is its id here.
pub(crate) fn resolve_grant_token(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    if let Some(token) = request.remove("GrantToken") {
        let grant =
            records.all(records.kind(GRANT)).into_iter().find(|grant| grant.members.get("GrantId") == Some(&token));
        request.extend(
            grant.ok_or_else(|| refused(Aws, "InvalidGrantTokenException", "The grant token is not valid."))?.members,
        );
    }
    with_key_arn(records, request)
}

fn with_key_id(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let name = members.get("AliasName").and_then(Value::as_str).unwrap_or_default();
    if !name.starts_with("alias/") {
        return Err(records.invalid(Aws, "Alias must start with the prefix \"alias/\"."));
    }
    let id = members.get("TargetKeyId").and_then(Value::as_str).map(|key| key_id(records, key));
    members.insert("TargetKeyId".to_owned(), json!(id));
    Ok(())
}

/// Both names of the key's form say the same, and a key without a policy has the one that lets its account do all.
fn with_policy(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let form = members.get("KeySpec").or_else(|| members.get("CustomerMasterKeySpec")).cloned();
    let form = form.unwrap_or_else(|| json!(SYMMETRIC));
    if form == SYMMETRIC {
        members.insert("EncryptionAlgorithms".to_owned(), json!([SYMMETRIC]));
    }
    members.insert("CustomerMasterKeySpec".to_owned(), form.clone());
    members.insert("KeySpec".to_owned(), form);
    members.entry("Policy").or_insert_with(|| json!(default_policy(records)));
    Ok(())
}

/// The policy of a key that was given none.
pub(crate) fn default_policy(records: &Records<'_>) -> String {
    let root = records.filling(&[]).text("arn:{partition}:iam::{account}:root");
    let mut policy = json!({
        "Version": "2012-10-17",
        "Id": "key-default-1",
        "Statement": [{
            "Sid": "Enable IAM User Permissions", "Effect": "Allow", "Principal": { "AWS": root },
            "Action": "kms:*", "Resource": "*",
        }],
    });
    policy.sort_all_objects();
    policy.to_string()
}
