//! CloudFormation's types of keys and aliases.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, Stop};
use drydock_kit::table::Records;
use serde_json::{Value, json};

use crate::table::{TABLE, default_policy};

const EXCEPTIONS: Exceptions = Exceptions { missing: "NotFoundException", ..Exceptions::NONE };

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::KMS::Key", put_key, delete_key).defaults(key_defaults),
    ResourceType::new("AWS::KMS::Alias", put_alias, |run| {
        run.remove("kms:DeleteAlias", json!({ "AliasName": run.id() }))
    }),
]);

fn delete_key(run: &Run<'_>) -> Step {
    match run.remove("kms:ScheduleKeyDeletion", run.request("PendingWindowInDays", json!({ "KeyId": run.id() }))) {
        // The deletion is already scheduled.
        Err(Stop::Failed(refusal)) if refusal.exception == "KMSInvalidStateException" => Ok(()),
        result => result,
    }
}

fn key_defaults(run: &Run<'_>) -> Value {
    let policy = default_policy(&Records::new(&TABLE, run.query.state, run.query.scope));
    run.defaults_of("kms:CreateKey", "EnableKeyRotation>KeyRotationEnabled", json!({ "KeyPolicy": policy }))
}

fn put_key(run: &Run<'_>) -> Step {
    let _ = (run.get("PendingWindowInDays"), run.get("BypassPolicyLockoutSafetyCheck"));
    if run.is_new() {
        let mut created = run.call(
            "kms:CreateKey",
            run.request("Description KeyPolicy>Policy$ KeySpec KeyUsage MultiRegion Origin", Value::Null),
        )?;
        run.created(created["KeyMetadata"]["KeyId"].take(), "KeyId");
        run.set("Arn", created["KeyMetadata"]["Arn"].take());
    }
    let key = json!({ "KeyId": run.id() });
    if run.updated("Description") {
        run.call("kms:UpdateKeyDescription", run.request("Description", key.clone()))?;
    }
    if run.updated("KeyPolicy") {
        run.call("kms:PutKeyPolicy", run.request("KeyPolicy>Policy$", key.clone()))?;
    }
    for (property, noun) in [("EnableKeyRotation", "KeyRotation"), ("Enabled", "Key")] {
        if run.changed(property) {
            run.call(
                &format!("kms:{}{noun}", if run.get(property) == true { "Enable" } else { "Disable" }),
                key.clone(),
            )?;
        }
    }
    if run.changed("RotationPeriodInDays") && run.get("EnableKeyRotation") == true {
        run.call(
            "kms:EnableKeyRotation",
            json!({ "KeyId": run.id(), "RotationPeriodInDays": run.get("RotationPeriodInDays") }),
        )?;
    }
    run.retag(&key, ["kms:TagResource", "Tags"], ["kms:UntagResource", "TagKeys"], Some(["TagKey", "TagValue"]))
}

fn put_alias(run: &Run<'_>) -> Step {
    run.call(if run.is_new() { "kms:CreateAlias" } else { "kms:UpdateAlias" }, run.request("*", Value::Null))?;
    run.created(run.get("AliasName").clone(), "");
    Ok(())
}
