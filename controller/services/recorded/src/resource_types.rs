//! CloudFormation's types for the services that are only recorded.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, items, text};
use drydock_kit::table::rows::set;
use serde_json::{Value, json};

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "AccessPointNotFound AssociationDoesNotExist FileSystemNotFound InvalidDocument MountTargetNotFound \
        ResourceNotFoundException WAFNonexistentItemException",
    in_use: "FileSystemInUse",
    existing: "DuplicateDocumentContent",
};

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::EFS::FileSystem", put_file_system, |run| delete_in_efs(run, "FileSystem"))
        .defaults(|run| run.defaults_of("efs:CreateFileSystem", "", Value::Null)),
    ResourceType::new("AWS::EFS::MountTarget", put_mount_target, |run| delete_in_efs(run, "MountTarget"))
        .modifier()
        .independent(&["SecurityGroups"])
        .recorded(),
    ResourceType::new("AWS::EFS::AccessPoint", put_access_point, |run| delete_in_efs(run, "AccessPoint")),
    ResourceType::new("AWS::WAFv2::WebACL", |run| put_in_waf(run, "WebACL"), |run| delete_in_waf(run, "WebACL"))
        .named("Name", 128)
        .recorded(),
    ResourceType::new("AWS::WAFv2::IPSet", |run| put_in_waf(run, "IPSet"), |run| delete_in_waf(run, "IPSet"))
        .named("Name", 128)
        .recorded(),
    ResourceType::new(
        "AWS::WAFv2::RuleGroup",
        |run| put_in_waf(run, "RuleGroup"),
        |run| delete_in_waf(run, "RuleGroup"),
    )
    .named("Name", 128)
    .recorded(),
    ResourceType::new("AWS::WAFv2::WebACLAssociation", put_association, delete_association).modifier().recorded(),
    ResourceType::new(
        "AWS::WAFv2::RegexPatternSet",
        |run| put_in_waf(run, "RegexPatternSet"),
        |run| delete_in_waf(run, "RegexPatternSet"),
    )
    .named("Name", 128)
    .recorded(),
    ResourceType::new("AWS::WAFv2::LoggingConfiguration", put_waf_logging, |run| {
        run.remove("wafv2:DeleteLoggingConfiguration", json!({ "ResourceArn": run.id() }))
    })
    .recorded(),
    ResourceType::new("AWS::CodeStarConnections::Connection", put_connection, |run| {
        run.remove("codestar-connections:DeleteConnection", json!({ "ConnectionArn": run.id() }))
    })
    .recorded(),
    ResourceType::new("AWS::XRay::Group", put_trace_group, |run| {
        run.remove("xray:DeleteGroup", json!({ "GroupARN": run.id() }))
    })
    .defaults(|run| run.defaults_of("xray:CreateGroup", "", json!({ "FilterExpression": "" })))
    .replaced_by("GroupName")
    .recorded(),
    ResourceType::new("AWS::XRay::SamplingRule", put_sampling_rule, |run| {
        run.remove("xray:DeleteSamplingRule", json!({ "RuleARN": run.id() }))
    })
    .independent(&["ServiceName"])
    .replaced_by("SamplingRule/RuleName")
    .recorded(),
]);

/// Creates a resource of EFS if it is new.
fn create_in_efs(run: &Run<'_>, noun: &str, request: Value) -> Step {
    if run.is_new() {
        let created = run.call(&format!("efs:Create{noun}"), request)?;
        run.created(created[format!("{noun}Id")].clone(), &format!("Id {noun}Id"));
        run.set("Arn", created[format!("{noun}Arn")].clone());
        run.set("IpAddress", created["IpAddress"].clone());
    }
    run.retag_as_usual("efs", &json!({ "ResourceId": run.id() }))
}

fn delete_in_efs(run: &Run<'_>, noun: &str) -> Step {
    run.remove(&format!("efs:Delete{noun}"), json!({ format!("{noun}Id"): run.id() }))
}

fn put_file_system(run: &Run<'_>) -> Step {
    const THROUGHPUT: &str = "ProvisionedThroughputInMibps ThroughputMode";
    let fields = format!("AvailabilityZoneName Encrypted KmsKeyId PerformanceMode {THROUGHPUT}");
    create_in_efs(
        run,
        "FileSystem",
        run.request(&fields, json!({ "CreationToken": format!("{:.64}", run.name.chars().rev().collect::<String>()) })),
    )?;
    let own = json!({ "FileSystemId": run.id() });
    if run.updated(THROUGHPUT) {
        run.call("efs:UpdateFileSystem", run.request(THROUGHPUT, own.clone()))?;
    }
    for (property, operation) in
        [("BackupPolicy", "efs:PutBackupPolicy"), ("LifecyclePolicies", "efs:PutLifecycleConfiguration")]
    {
        if run.changed(property) {
            run.call(operation, json!({ "FileSystemId": run.id(), property: run.get(property) }))?;
        }
    }
    let _ = run.get("BypassPolicyLockoutSafetyCheck");
    if run.changed("FileSystemProtection") {
        let protection =
            run.get("FileSystemProtection")["ReplicationOverwriteProtection"].as_str().unwrap_or("ENABLED");
        run.call(
            "efs:UpdateFileSystemProtection",
            json!({ "FileSystemId": run.id(), "ReplicationOverwriteProtection": protection }),
        )?;
    }
    if run.changed("FileSystemPolicy") {
        let verb = if run.has("FileSystemPolicy") { "Put" } else { "Delete" };
        run.call(&format!("efs:{verb}FileSystemPolicy"), run.request("FileSystemPolicy>Policy$", own))?;
    }
    Ok(())
}

fn put_mount_target(run: &Run<'_>) -> Step {
    create_in_efs(run, "MountTarget", run.request("*", Value::Null))?;
    if run.updated("SecurityGroups") {
        run.call(
            "efs:ModifyMountTargetSecurityGroups",
            run.request("SecurityGroups", json!({ "MountTargetId": run.id() })),
        )?;
    }
    Ok(())
}

/// The schema has text where the API has numbers for the ids of users and groups.
fn with_numbers(name: &str, value: &Value) -> Value {
    match value {
        Value::Object(fields) => fields.iter().map(|(name, field)| (name.clone(), with_numbers(name, field))).collect(),
        Value::Array(all) => all.iter().map(|item| with_numbers(name, item)).collect(),
        Value::String(id) if name.ends_with("id") || name == "SecondaryGids" => {
            id.parse().map_or_else(|_| value.clone(), Value::Number)
        }
        other => other.clone(),
    }
}

fn put_access_point(run: &Run<'_>) -> Step {
    let token = format!("{:.64}", run.name.chars().rev().collect::<String>());
    create_in_efs(run, "AccessPoint", with_numbers("", &run.request("*", json!({ "ClientToken": token }))))
}

/// A value of a template as WAF's API takes it, with other names for ARNs, and with search strings in base64.
fn for_waf(value: &Value) -> Value {
    use base64::Engine as _;
    let field = |(name, value): (&String, &Value)| match name.as_str() {
        "Arn" => ("ARN".to_owned(), value.clone()),
        "SearchString" => (name.clone(), base64::engine::general_purpose::STANDARD.encode(text(value)).into()),
        "RegularExpressionList" => {
            (name.clone(), items(value).iter().map(|pattern| json!({ "RegexString": pattern })).collect())
        }
        // The schema leaves these structures untyped, and the CDK writes their field in lower case.
        "SingleHeader" | "SingleQueryArgument" if value.get("name").is_some() => {
            (name.clone(), json!({ "Name": value["name"] }))
        }
        "SearchStringBase64" => ("SearchString".to_owned(), value.clone()),
        _ => (name.clone(), for_waf(value)),
    };
    match value {
        Value::Object(fields) => fields.iter().map(field).collect(),
        Value::Array(all) => all.iter().map(for_waf).collect(),
        other => other.clone(),
    }
}

/// The fields that name a resource of WAF, with the lock token that it had when the step began.
fn locked(run: &Run<'_>, noun: &str) -> Value {
    let mut request = run.request("Scope", json!({ "Name": run.name, "Id": run.attribute("Id") }));
    let key = format!("LockToken{}", run.started_at);
    if run.attribute(&key).is_null() {
        run.report.borrow_mut().attributes.retain(|name, _| !name.starts_with("LockToken"));
        run.set(&key, run.read(&format!("wafv2:Get{noun}"), &request, "/LockToken").unwrap_or_else(|_| "0".into()));
    }
    request["LockToken"] = run.attribute(&key);
    request
}

fn put_in_waf(run: &Run<'_>, noun: &str) -> Step {
    if run.is_new() {
        let mut summary = run
            .call(&format!("wafv2:Create{noun}"), for_waf(&run.request("*", json!({ "Name": run.name }))))?["Summary"]
            .take();
        run.created(format!("{}|{}|{}", run.name, text(&summary["Id"]), text(run.get("Scope"))), "");
        run.set("Id", summary["Id"].take());
        run.set("Arn", summary["ARN"].take());
    } else {
        let _ = (run.get("Capacity"), run.get("IPAddressVersion"));
        run.call(&format!("wafv2:Update{noun}"), for_waf(&run.request("*", locked(run, noun))))?;
    }
    run.retag_as_usual("wafv2", &json!({ "ResourceARN": run.attribute("Arn") }))
}

fn delete_in_waf(run: &Run<'_>, noun: &str) -> Step {
    run.remove(&format!("wafv2:Delete{noun}"), locked(run, noun))
}

fn put_association(run: &Run<'_>) -> Step {
    run.call("wafv2:AssociateWebACL", run.request("*", Value::Null))?;
    run.created(format!("{}|{}", text(run.get("ResourceArn")), text(run.get("WebACLArn"))), "");
    Ok(())
}

/// A replacement may already have associated the resource with another web ACL.
fn delete_association(run: &Run<'_>) -> Step {
    let request = run.request("ResourceArn", Value::Null);
    let is_current =
        run.read("wafv2:GetWebACLForResource", &request, "/WebACL/ARN").is_ok_and(|arn| arn == *run.get("WebACLArn"));
    if is_current { run.remove("wafv2:DisassociateWebACL", request) } else { Ok(()) }
}

fn put_waf_logging(run: &Run<'_>) -> Step {
    run.call(
        "wafv2:PutLoggingConfiguration",
        json!({ "LoggingConfiguration": for_waf(&run.request("*", Value::Null)) }),
    )?;
    run.created(run.get("ResourceArn").clone(), "");
    run.set("ManagedByFirewallManager", false);
    Ok(())
}

fn put_connection(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.created(
            run.call("codestar-connections:CreateConnection", run.request("*", Value::Null))?["ConnectionArn"].take(),
            "ConnectionArn",
        );
    }
    run.retag_as_usual("codestar-connections", &json!({ "ResourceArn": run.id() }))
}

fn put_trace_group(run: &Run<'_>) -> Step {
    let verb = if run.is_new() { "Create" } else { "Update" };
    let request = run.request("GroupName FilterExpression InsightsConfiguration", json!({}));
    run.created(run.call(&format!("xray:{verb}Group"), request)?["Group"]["GroupARN"].take(), "GroupARN");
    run.retag_as_usual("xray", &json!({ "ResourceARN": run.id() }))
}

fn put_sampling_rule(run: &Run<'_>) -> Step {
    let mut rule = set(run.get("SamplingRule").clone());
    rule.entry("RuleName").or_insert(run.name.into());
    let mut stored = if run.is_new() {
        rule.entry("Version").or_insert(1.into());
        run.call("xray:CreateSamplingRule", json!({ "SamplingRule": rule }))?
    } else {
        run.call("xray:UpdateSamplingRule", json!({ "SamplingRuleUpdate": rule }))?
    };
    run.created(stored["SamplingRuleRecord"]["SamplingRule"]["RuleARN"].take(), "RuleARN");
    run.retag_as_usual("xray", &json!({ "ResourceARN": run.id() }))
}
