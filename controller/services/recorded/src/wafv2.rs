//! WAF: web ACLs, the sets and groups that their rules name, and their associations. No request is inspected.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::Premise;
use drydock_kit::table::template::text;
use drydock_kit::table::{
    Answered, By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Refusal, Table, Tagging,
};
use drydock_kit::{AwsError, Protocol};
use serde_json::{Value, json};

pub(crate) const WEB_ACL: &str = "web ACL";
pub(crate) const IP_SET: &str = "IP set";
pub(crate) const PATTERN_SET: &str = "regex pattern set";
pub(crate) const RULE_GROUP: &str = "rule group";
const ASSOCIATION: &str = "web ACL association";
const LOGGING: &str = "logging configuration";

const MISSING: Refusal =
    ("WAFNonexistentItemException", "AWS WAF couldn't perform the operation because your resource doesn't exist.");

/// The part that all kinds with an id and a lock token share.
const LOCKED: Kind = Kind {
    key: &["Id|ARN|WebACLArn|ResourceArn"],
    canonical: |_, name| name.rsplit('/').next().unwrap_or_default().to_owned(),
    id: Some(("Id", "{uuid}")),
    changed: r#"{ "LockToken": "{uuid}" }"#,
    arn: "ARN",
    unique: &["Name", "Scope"],
    missing: MISSING,
    exists: (
        "WAFDuplicateItemException",
        "AWS WAF couldn't perform the operation because some resource in your request is a duplicate of an existing one.",
    ),
    promises: "no request is matched against it",
    ..Kind::PLAIN
};

pub(super) const TABLE: Table = Table {
    name: "wafv2",
    title: "WAF",
    endpoint: Endpoint::new(&[Protocol::Json11], "wafv2", "AWSWAF_20190729.").invalid("ValidationException"),
    kinds: &[
        Kind {
            name: WEB_ACL,
            completed: |records, members| with_arn(records, members, "webacl"),
            promises: "its rules are neither checked nor applied",
            ..LOCKED
        },
        Kind { name: IP_SET, completed: |records, members| with_arn(records, members, "ipset"), ..LOCKED },
        Kind {
            name: PATTERN_SET,
            completed: |records, members| with_arn(records, members, "regexpatternset"),
            ..LOCKED
        },
        Kind { name: RULE_GROUP, completed: |records, members| with_arn(records, members, "rulegroup"), ..LOCKED },
        Kind {
            name: ASSOCIATION,
            key: &["ResourceArn"],
            missing: MISSING,
            of: Some(WEB_ACL),
            holds: Some((
                "WAFAssociatedItemException",
                "AWS WAF couldn't perform the operation because your resource is being used by another resource or it's \
                 associated with another resource.",
            )),
            promises: "the load balancer admits every request, and needn't exist",
            ..Kind::PLAIN
        },
        Kind {
            name: LOGGING,
            key: &["ResourceArn"],
            defaults: r#"{ "LogType": "WAF_LOGS", "LogScope": "CUSTOMER", "ManagedByFirewallManager": false }"#,
            missing: MISSING,
            of: Some(WEB_ACL),
            promises: "nothing is logged, and a web ACL has one configuration, whatever its `LogType` and `LogScope`",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::added("CreateWebACL", Does::Create, WEB_ACL, SUMMARY),
        Operation::new("GetWebACL", Does::Get, WEB_ACL, r#"{ "WebACL": "{*}", "LockToken": "{LockToken}" }"#)
            .prepared(|records, given| found(records, WEB_ACL, given).map(drop)),
        Operation::added("UpdateWebACL", Does::Change, WEB_ACL, NEXT_TOKEN)
            .prepared(|records, given| replacing(records, WEB_ACL, given)),
        Operation::added("DeleteWebACL", Does::Delete, WEB_ACL, "{}")
            .prepared(|records, given| current(records, WEB_ACL, given).map(drop)),
        Operation::new("ListWebACLs", Does::List, WEB_ACL, r#"{ "WebACLs": ["{*}"] }"#).by(IN_SCOPE),
        Operation::added("CreateIPSet", Does::Create, IP_SET, SUMMARY),
        Operation::new("GetIPSet", Does::Get, IP_SET, r#"{ "IPSet": "{*}", "LockToken": "{LockToken}" }"#)
            .prepared(|records, given| found(records, IP_SET, given).map(drop)),
        Operation::added("UpdateIPSet", Does::Change, IP_SET, NEXT_TOKEN)
            .prepared(|records, given| replacing(records, IP_SET, given)),
        Operation::added("DeleteIPSet", Does::Delete, IP_SET, "{}")
            .prepared(|records, given| current(records, IP_SET, given).map(drop)),
        Operation::new("ListIPSets", Does::List, IP_SET, r#"{ "IPSets": ["{*}"] }"#).by(IN_SCOPE),
        Operation::added("CreateRegexPatternSet", Does::Create, PATTERN_SET, SUMMARY),
        Operation::new(
            "GetRegexPatternSet",
            Does::Get,
            PATTERN_SET,
            r#"{ "RegexPatternSet": "{*}", "LockToken": "{LockToken}" }"#,
        )
        .prepared(|records, given| found(records, PATTERN_SET, given).map(drop)),
        Operation::added("UpdateRegexPatternSet", Does::Change, PATTERN_SET, NEXT_TOKEN)
            .prepared(|records, given| replacing(records, PATTERN_SET, given)),
        Operation::added("DeleteRegexPatternSet", Does::Delete, PATTERN_SET, "{}")
            .prepared(|records, given| current(records, PATTERN_SET, given).map(drop)),
        Operation::new("ListRegexPatternSets", Does::List, PATTERN_SET, r#"{ "RegexPatternSets": ["{*}"] }"#)
            .by(IN_SCOPE),
        Operation::added("CreateRuleGroup", Does::Create, RULE_GROUP, SUMMARY),
        Operation::new("GetRuleGroup", Does::Get, RULE_GROUP, r#"{ "RuleGroup": "{*}", "LockToken": "{LockToken}" }"#)
            .prepared(|records, given| found(records, RULE_GROUP, given).map(drop)),
        Operation::added("UpdateRuleGroup", Does::Change, RULE_GROUP, NEXT_TOKEN)
            .prepared(|records, given| replacing(records, RULE_GROUP, given)),
        Operation::added("DeleteRuleGroup", Does::Delete, RULE_GROUP, "{}")
            .prepared(|records, given| current(records, RULE_GROUP, given).map(drop)),
        Operation::new("ListRuleGroups", Does::List, RULE_GROUP, r#"{ "RuleGroups": ["{*}"] }"#).by(IN_SCOPE),
        Operation::added("AssociateWebACL", Does::Put, ASSOCIATION, "{}"),
        Operation::added("DisassociateWebACL", Does::Forget, ASSOCIATION, "{}"),
        Operation::new("GetWebACLForResource", Does::Answer(associated), ASSOCIATION, ""),
        Operation::added("PutLoggingConfiguration", Does::Put, LOGGING, LOGGING_CONFIGURATION).prepared(|_, given| {
            if let Some(Value::Object(configuration)) = given.remove("LoggingConfiguration") {
                *given = configuration;
            }
            Ok(())
        }),
        Operation::new("GetLoggingConfiguration", Does::Get, LOGGING, LOGGING_CONFIGURATION),
        Operation::added("DeleteLoggingConfiguration", Does::Delete, LOGGING, "{}"),
        Operation::new(
            "ListTagsForResource",
            Does::ListTags,
            "",
            r#"{ "TagInfoForResource": { "ResourceARN": "{ResourceARN}", "TagList": "{tags}" } }"#,
        ),
        Operation::added("TagResource", Does::Tag, "", "{}"),
        Operation::added("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging { arn: "ResourceARN", pair: Some(("Key", "Value")), keys: "TagKeys", missing: MISSING },
    pages: Pages { size: "Limit", from: "NextMarker", next: "NextMarker" },
    invalid: "WAFInvalidParameterException",
    limit: "WAFLimitsExceededException",
};

const SUMMARY: &str = r#"{ "Summary": {
    "Name": "{Name}", "Id": "{Id}", "Description": "{Description}", "LockToken": "{LockToken}", "ARN": "{ARN}"
} }"#;
const NEXT_TOKEN: &str = r#"{ "NextLockToken": "{LockToken}" }"#;
const LOGGING_CONFIGURATION: &str = r#"{ "LoggingConfiguration": "{*}" }"#;
const IN_SCOPE: &[By] = &[By::Is("Scope", "Scope")];
/// The fields that an update can't change.
const FIXED: [&str; 3] = ["ARN", "Capacity", "IPAddressVersion"];
/// Characters of a name, as on AWS.
const NAME_CHARS_MAX: usize = 128;

fn with_arn(records: &Records<'_>, members: &mut Members, resource_type: &str) -> Result<(), AwsError> {
    let name = text(members, "Name");
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_-".contains(letter);
    if !(1..=NAME_CHARS_MAX).contains(&name.len()) || !name.chars().all(is_allowed) {
        return Err(records.invalid(Aws, format!("Name must have 1 to {NAME_CHARS_MAX} letters, digits, '_' and '-'.")));
    }
    let is_global = text(members, "Scope") == "CLOUDFRONT";
    if is_global && records.scope.region != "us-east-1" {
        return Err(records.invalid(
            Origin::Given(Premise::Scope),
            "The scope is not valid: CLOUDFRONT is available only in us-east-1.",
        ));
    }
    let scope = if is_global { "global" } else { "regional" };
    let start = records.filling(&[]).text("arn:{partition}:wafv2:{region}:{account}");
    let arn = format!("{start}:{scope}/{resource_type}/{name}/{}", text(members, "Id"));
    members.insert("ARN".to_owned(), json!(arn));
    Ok(())
}

/// The resource with a request's id or ARN, if it has the name and scope that the request gives.
fn found(records: &Records<'_>, kind: &str, given: &Members) -> Result<Members, AwsError> {
    let known = records.named(records.kind(kind), given)?.1.members;
    let differs = |name: &str| given.get(name).is_some_and(|value| known.get(name) != Some(value));
    if differs("Name") || differs("Scope") {
        Err(records.refused(Origin::missing(&text(given, "Id")), MISSING, &[]))
    } else {
        Ok(known)
    }
}

/// The same, if the request has the latest lock token.
fn current(records: &Records<'_>, kind: &str, given: &Members) -> Result<Members, AwsError> {
    let known = found(records, kind, given)?;
    if known.get("LockToken") != given.get("LockToken") {
        let text = "AWS WAF couldn't save your changes because someone changed the resource after you started to edit \
                    it. Reapply your changes.";
        return Err(records.refused(Aws, ("WAFOptimisticLockException", text), &[]));
    }
    Ok(known)
}

/// An update replaces the resource, so it unsets the fields that it omits.
fn replacing(records: &Records<'_>, kind: &str, given: &mut Members) -> Result<(), AwsError> {
    for (name, _) in current(records, kind, given)?.into_iter().filter(|(name, _)| !FIXED.contains(&name.as_str())) {
        given.entry(name).or_insert(Value::Null);
    }
    Ok(())
}

fn associated(records: &Records<'_>, given: &Members) -> Answered {
    let Some(association) = records.get(&records.name(records.kind(ASSOCIATION), given)?) else {
        return Ok(Members::new());
    };
    let (_, acl) = records.named(records.kind(WEB_ACL), &association.members)?;
    Ok(Members::from_iter([("WebACL".to_owned(), acl.members.into())]))
}
