//! The functions, VPC origins, keys and monitoring that belong to distributions.

use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::some;
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, Kind, Members, Records};
use drydock_kit::{AwsError, Leader, refused};
use serde_json::Value;

use crate::policies;
use crate::table::{DISTRIBUTION, VERSIONED, current};

/// Characters of a function's name, as on AWS.
const NAME_CHARS_MAX: usize = 64;
/// Each kind, the kind whose resources refer to it, and the exception that prevents its deletion meanwhile.
const USES: [(&str, &str, &str); 7] = [
    (policies::CACHE.name, DISTRIBUTION, "CachePolicyInUse"),
    (policies::ORIGIN_REQUEST.name, DISTRIBUTION, "OriginRequestPolicyInUse"),
    (policies::RESPONSE_HEADERS.name, DISTRIBUTION, "ResponseHeadersPolicyInUse"),
    (VPC_ORIGIN.name, DISTRIBUTION, "CannotDeleteEntityWhileInUse"),
    (FUNCTION.name, DISTRIBUTION, "FunctionInUse"),
    (KEY_GROUP.name, DISTRIBUTION, "ResourceInUse"),
    (PUBLIC_KEY.name, KEY_GROUP.name, "PublicKeyInUse"),
];

pub(crate) const VPC_ORIGIN: Kind = Kind {
    name: "VPC origin",
    id: Some(("Id", "vo_{hex16}")),
    changed: r#"{ "ETag": "ET{HEX16}", "LastModifiedTime": "{now}", "Name": "{VpcOriginEndpointConfig.Name}" }"#,
    made: r#"{
        "Arn": "arn:{partition}:cloudfront::{account}:vpcorigin/{Id}", "AccountId": "{account}", "Status": "Deployed",
        "CreatedTime": "{now}"
    }"#,
    arn: "Arn",
    unique: &["Name"],
    missing: ("EntityNotFound", "The specified VPC origin does not exist."),
    exists: ("EntityAlreadyExists", "Another VPC origin with the same name already exists."),
    promises: "leads to its load balancer, but has neither a network interface nor a security group",
    ..VERSIONED
};

pub(crate) const PUBLIC_KEY: Kind = Kind {
    name: "public key",
    id: Some(("Id", "K{HEX16}")),
    changed: r#"{ "ETag": "ET{HEX16}", "LastModifiedTime": "{now}", "Name": "{PublicKeyConfig.Name}" }"#,
    made: r#"{ "CreatedTime": "{now}" }"#,
    unique: &["Name"],
    missing: ("NoSuchPublicKey", "The specified public key does not exist."),
    exists: ("PublicKeyAlreadyExists", "Another public key with the same name already exists."),
    acts: false,
    promises: "no signature is verified",
    ..VERSIONED
};

pub(crate) const KEY_GROUP: Kind = Kind {
    name: "key group",
    id: Some(("Id", "{uuid}")),
    changed: r#"{ "ETag": "ET{HEX16}", "LastModifiedTime": "{now}", "Name": "{KeyGroupConfig.Name}" }"#,
    unique: &["Name"],
    missing: ("NoSuchResource", "The specified key group does not exist."),
    exists: ("KeyGroupAlreadyExists", "Another key group with the same name already exists."),
    acts: false,
    promises: "no signature is verified",
    ..VERSIONED
};

pub(crate) const FUNCTION: Kind = Kind {
    name: "function",
    key: &["Name"],
    made: r#"{
        "FunctionARN": "arn:{partition}:cloudfront::{account}:function/{Name}", "CreatedTime": "{now}", "Stage": "DEVELOPMENT",
        "Status": "UNPUBLISHED"
    }"#,
    changed: r#"{ "ETag": "ET{HEX16}", "LastModifiedTime": "{now}" }"#,
    arn: "FunctionARN",
    missing: ("NoSuchFunctionExists", "The specified function does not exist."),
    exists: ("FunctionAlreadyExists", "A function with the same name already exists."),
    promises: "its code is neither checked nor run",
    ..Kind::PLAIN
};

pub(crate) const LIVE_FUNCTION: Kind = Kind {
    name: "published function",
    made: r#"{ "Stage": "LIVE", "Status": "UNASSOCIATED" }"#,
    changed: "{}",
    arn: "",
    of: Some(FUNCTION.name),
    ..FUNCTION
};

pub(crate) const MONITORING: Kind = Kind {
    name: "monitoring subscription",
    key: &["DistributionId"],
    missing: (
        "NoSuchMonitoringSubscription",
        "A monitoring subscription does not exist for the specified distribution.",
    ),
    of: Some(DISTRIBUTION),
    promises: "no metric is published",
    ..Kind::PLAIN
};

pub(crate) const FUNCTION_SUMMARY: &str = r#"{ "ETag": "{ETag}", "FunctionSummary": {
    "Name": "{Name}", "Status": "{Status}", "FunctionConfig": "{FunctionConfig}", "FunctionMetadata": {
        "FunctionARN": "{FunctionARN}", "Stage": "{Stage}", "CreatedTime": "{CreatedTime}", "LastModifiedTime": "{LastModifiedTime}"
    }
} }"#;

/// Refuses to delete a resource that has changed, or that another resource refers to.
pub(crate) fn check_unused(records: &Records<'_>, kind: &Kind, request: &mut Members) -> Result<(), AwsError> {
    let resource = current(records, kind.name, request)?;
    let reference = text(&resource, if kind.name == FUNCTION.name { kind.arn } else { "Id" });
    for (_, user_kind, exception) in USES.into_iter().filter(|(used, ..)| *used == kind.name) {
        let users = records.all(records.kind(user_kind));
        if users.iter().flat_map(|user| user.members.values()).any(|field| mentions(field, reference)) {
            return Err(refused(Aws, exception, format!("The {} is in use by a {user_kind}.", kind.name)));
        }
    }
    Ok(())
}

fn mentions(value: &Value, reference: &str) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| mentions(item, reference)),
        Value::Object(fields) => fields.values().any(|field| mentions(field, reference)),
        scalar => scalar == reference,
    }
}

pub(crate) fn screen_function(_: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    let name = text(request, "Name");
    if (1..=NAME_CHARS_MAX).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    {
        return Ok(());
    }
    Err(refused(Aws, "InvalidArgument", format!("Name must have 1 to {NAME_CHARS_MAX} letters, digits, '_' and '-'.")))
}

pub(crate) fn copy_for_publication(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    *request = current(records, FUNCTION.name, request)?;
    Ok(())
}

/// The function in the stage that a request names.
fn staged_function(records: &Records<'_>, request: &Members) -> Answered {
    let kind = if text(request, "Stage") == "LIVE" { &LIVE_FUNCTION } else { &FUNCTION };
    Ok(records.named(kind, request)?.1.members)
}

pub(crate) fn describe_function(records: &Records<'_>, request: &Members) -> Answered {
    let mut function = staged_function(records, request)?;
    if let Ok((_, live)) = records.named(&LIVE_FUNCTION, request) {
        function.extend(some(&live.members, &["Status"]));
    }
    Ok(records.filling(&[&function]).members(FUNCTION_SUMMARY))
}

pub(crate) fn get_function(records: &Records<'_>, request: &Members) -> Answered {
    Ok(some(&staged_function(records, request)?, &["FunctionCode", "ETag"]))
}
