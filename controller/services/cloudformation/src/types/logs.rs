//! Log groups and log streams. The recorded services have the other types of CloudWatch Logs.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{ResourceType, Run, Step, Stop, text};
use serde_json::{Value, json};

pub(crate) const TYPES: &[ResourceType] = &super::EXCEPTIONS.with_types([
    ResourceType::new("AWS::Logs::LogGroup", put_log_group, |run| {
        run.remove("logs:DeleteLogGroup", json!({ "logGroupName": run.name }))
    })
    .named("LogGroupName", 512)
    .read(read_log_group),
    ResourceType::new("AWS::Logs::LogStream", put_log_stream, |run| run.remove("logs:DeleteLogStream", stream(run)))
        .named("LogStreamName", 512),
]);

/// Sets or removes the retention of a log group.
pub(super) fn put_retention(run: &Run<'_>, group: &str) -> Step {
    if run.changed("RetentionInDays") {
        let operation =
            if run.has("RetentionInDays") { "logs:PutRetentionPolicy" } else { "logs:DeleteRetentionPolicy" };
        run.call(operation, run.request("RetentionInDays>retentionInDays#", json!({ "logGroupName": group })))?;
    }
    Ok(())
}

fn put_log_group(run: &Run<'_>) -> Step {
    let arn = run.arn("logs", &format!("log-group:{}", run.name));
    if run.is_new() {
        run.call(
            "logs:CreateLogGroup",
            run.request("LogGroupClass>logGroupClass", json!({ "logGroupName": run.name })),
        )?;
        run.created(run.name, "");
        run.set("Arn", format!("{arn}:*"));
    }
    run.set("LogGroupArn", arn.clone());
    if run.updated("LogGroupClass")
        && run.or("LogGroupClass", "STANDARD") != run.before["LogGroupClass"].as_str().unwrap_or("STANDARD")
    {
        return Err(Stop::failed(Aws, "The class of a log group can't be changed."));
    }
    put_protection(run)?;
    put_policies(run, &arn)?;
    put_retention(run, run.name)?;
    run.retag(&json!({ "resourceArn": arn }), ["logs:TagResource", "tags"], ["logs:UntagResource", "tagKeys"], None)
}

fn put_protection(run: &Run<'_>) -> Step {
    if run.changed("KmsKeyId") {
        let operation = if run.has("KmsKeyId") { "logs:AssociateKmsKey" } else { "logs:DisassociateKmsKey" };
        run.call(operation, run.request("KmsKeyId>kmsKeyId", json!({ "logGroupName": run.name })))?;
    }
    if run.changed("DeletionProtectionEnabled") {
        let is_enabled = run.or("DeletionProtectionEnabled", false);
        let request = json!({ "logGroupIdentifier": run.name, "deletionProtectionEnabled": is_enabled });
        run.call("logs:PutLogGroupDeletionProtection", request)?;
    }
    Ok(())
}

fn put_policies(run: &Run<'_>, arn: &str) -> Step {
    let policies = [
        ("DataProtectionPolicy", "DataProtectionPolicy", "logGroupIdentifier"),
        ("FieldIndexPolicies", "IndexPolicy", "logGroupIdentifier"),
        ("ResourcePolicyDocument", "ResourcePolicy", "resourceArn"),
    ];
    for (property, noun, group_field) in policies.into_iter().filter(|(property, ..)| run.changed(property)) {
        // FieldIndexPolicies is a list of at most one policy.
        let value = run.get(property);
        let document = if value.is_array() { &value[0] } else { value };
        if document.is_null() || *document == json!({}) {
            run.remove(&format!("logs:Delete{noun}"), json!({ group_field: arn }))?;
        } else {
            run.call(&format!("logs:Put{noun}"), json!({ group_field: arn, "policyDocument": text(document) }))?;
        }
    }
    Ok(())
}

fn read_log_group(run: &Run<'_>) -> Step<Value> {
    let group = run.query.state.log_group(run.query.scope, run.name).ok_or_else(|| run.missing())?;
    Ok(json!({ "RetentionInDays": group.retention_days }))
}

fn stream(run: &Run<'_>) -> Value {
    run.request("LogGroupName>logGroupName", json!({ "logStreamName": run.name }))
}

fn put_log_stream(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.call("logs:CreateLogStream", stream(run))?;
        run.created(run.name, "");
    }
    Ok(())
}
