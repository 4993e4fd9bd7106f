//! Cloud Map: namespaces and their services. Their names lead nowhere yet. What takes AWS a while is done at once here, so that the id
//! of such an operation says all that can be asked of it.

use drydock_kit::table::template::join;
use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, template};
use drydock_kit::{AwsError, Protocol, Scope, State};
use drydock_model::error::ExceptionName;
use serde_json::{Value, json};

const NAMESPACE: &str = "namespace";
pub(super) const SERVICE_KIND: &str = "service";

pub(super) const TABLE: Table = Table {
    name: "servicediscovery",
    title: "Cloud Map",
    endpoint: Endpoint::new(&[Protocol::Cbor, Protocol::Json11], "servicediscovery", "Route53AutoNaming_v20170314."),
    kinds: &[
        Kind {
            name: NAMESPACE,
            key: &["NamespaceId|Id"],
            canonical: |_, name| last(name),
            id: Some(("Id", "ns-{hex16}")),
            made: r#"{
                "Arn": "arn:{partition}:servicediscovery:{region}:{account}:namespace/{Id}",
                "ResourceOwner": "{account}",
                "CreateDate": "{now}"
            }"#,
            arn: "Arn",
            maps: &["Properties"],
            unique: &["Name", "Type", "Vpc"],
            missing: ("NamespaceNotFound", "Can't find the namespace with ID: {key}"),
            exists: ("NamespaceAlreadyExists", "There is a namespace with the name {Name} already."),
            promises: "its names aren't resolved",
            ..Kind::PLAIN
        },
        Kind {
            name: SERVICE_KIND,
            key: &["ServiceId|Id"],
            canonical: |_, name| last(name),
            id: Some(("Id", "srv-{hex16}")),
            made: r#"{
                "Arn": "arn:{partition}:servicediscovery:{region}:{account}:service/{Id}",
                "ResourceOwner": "{account}",
                "CreateDate": "{now}",
                "InstanceCount": 0
            }"#,
            maps: &["DnsConfig"],
            completed: with_namespace,
            arn: "Arn",
            unique: &["NamespaceId", "Name"],
            missing: ("ServiceNotFound", "Can't find the service with ID: {key}"),
            exists: ("ServiceAlreadyExists", "Service already exists."),
            of: Some(NAMESPACE),
            holds: Some(("ResourceInUse", "The namespace {Id} has services.")),
            promises: "it never has an instance, whatever ECS service names it",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::new("CreateHttpNamespace", Does::Create, NAMESPACE, CREATED).sets(
            r#"{
                    "Type": "HTTP",
                    "Properties": { "DnsProperties": { "SOA": {} }, "HttpProperties": { "HttpName": "{Name}" } }
                }"#,
        ),
        Operation::new("CreatePrivateDnsNamespace", Does::Create, NAMESPACE, CREATED).sets(
            r#"{
                "Type": "DNS_PRIVATE",
                "Properties": {
                    "DnsProperties": { "HostedZoneId": "Z{HEX16}" }, "HttpProperties": { "HttpName": "{Name}" }
                }
            }"#,
        ),
        Operation::new("CreatePublicDnsNamespace", Does::Create, NAMESPACE, CREATED).sets(
            r#"{
                "Type": "DNS_PUBLIC",
                "Properties": {
                    "DnsProperties": { "HostedZoneId": "Z{HEX16}" }, "HttpProperties": { "HttpName": "{Name}" }
                }
            }"#,
        ),
        Operation::new("UpdateHttpNamespace", Does::Change, NAMESPACE, UPDATED).within("Namespace"),
        Operation::new("UpdatePrivateDnsNamespace", Does::Change, NAMESPACE, UPDATED).within("Namespace"),
        Operation::new("UpdatePublicDnsNamespace", Does::Change, NAMESPACE, UPDATED).within("Namespace"),
        Operation::new("GetNamespace", Does::Get, NAMESPACE, r#"{ "Namespace": "{*}" }"#),
        Operation::new("ListNamespaces", Does::List, NAMESPACE, r#"{ "Namespaces": ["{*}"] }"#).by(&[
            By::Filter("TYPE", "Type"),
            By::Filter("NAME", "Name"),
            By::Filter("HTTP_NAME", "Properties.HttpProperties.HttpName"),
        ]),
        Operation::new("DeleteNamespace", Does::Delete, NAMESPACE, r#"{ "OperationId": "delete-{Id}" }"#),
        Operation::new("GetOperation", Does::Answer(operation), "", "{}"),
        Operation::new("CreateService", Does::Create, SERVICE_KIND, r#"{ "Service": "{*}" }"#),
        Operation::new("GetService", Does::Get, SERVICE_KIND, r#"{ "Service": "{*}" }"#),
        Operation::new("ListServices", Does::List, SERVICE_KIND, r#"{ "Services": ["{*}"] }"#)
            .by(&[By::Filter("NAMESPACE_ID", "NamespaceId")]),
        Operation::new("UpdateService", Does::Change, SERVICE_KIND, UPDATED).within("Service"),
        Operation::new("DeleteService", Does::Delete, SERVICE_KIND, "{}"),
        Operation::new("ListInstances", Does::Get, SERVICE_KIND, r#"{ "Instances": [] }"#),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#),
        Operation::new("TagResource", Does::Tag, "", "{}"),
        Operation::new("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceARN",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("ResourceNotFoundException", "The resource {arn} doesn't exist."),
    },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: "InvalidInput",
    limit: "ResourceLimitExceeded",
};

const CREATED: &str = r#"{ "OperationId": "create-{Id}" }"#;
const UPDATED: &str = r#"{ "OperationId": "update-{Id}" }"#;

/// What an ARN ends with.
fn last(name: &str) -> String {
    name.rsplit('/').next().unwrap_or_default().to_owned()
}

/// The namespace may stand in either of two places, and is shown in both.
fn with_namespace(_: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let within = members.get("DnsConfig").and_then(|config| config.get("NamespaceId"));
    let namespace = members.get("NamespaceId").or(within).and_then(Value::as_str).map(last);
    let Some(namespace) = namespace else { return Ok(()) };
    members.insert("NamespaceId".to_owned(), json!(namespace));
    let resolves = matches!(members.get("DnsConfig"), Some(Value::Object(_)));
    if let Some(Value::Object(config)) = members.get_mut("DnsConfig") {
        let mut whole = Members::from_iter([("RoutingPolicy".to_owned(), json!("MULTIVALUE"))]);
        join(&mut whole, std::mem::take(config));
        whole.insert("NamespaceId".to_owned(), json!(namespace));
        *config = whole;
    }
    members.entry("Type").or_insert_with(|| json!(if resolves { "DNS_HTTP" } else { "HTTP" }));
    Ok(())
}

/// GetOperation: `create-ns-…` is the making of that namespace.
fn operation(records: &Records<'_>, given: &Members) -> Result<Members, AwsError> {
    let id = given.get("OperationId").and_then(Value::as_str).unwrap_or_default();
    let (verb, target) = id.split_once('-').unwrap_or_default();
    let noun = match target.split('-').next() {
        Some("ns") => "NAMESPACE",
        Some("srv") => "SERVICE",
        _ => "",
    };
    if noun.is_empty() || !["create", "update", "delete"].contains(&verb) {
        let missing = ExceptionName::Own("OperationNotFound");
        return Err(AwsError::new(missing, format!("Can't find the operation with ID: {id}")));
    }
    let kind = format!("{}_{noun}", verb.to_uppercase());
    let told = Members::from_iter([("id", id), ("type", &kind), ("noun", noun), ("target", target)].map(text));
    Ok(records.filling(&[&told]).members(
        r#"{
            "Operation": {
                "Id": "{id}", "Type": "{type}", "Status": "SUCCESS", "CreateDate": "{now}", "UpdateDate": "{now}",
                "Targets": { "{noun}": "{target}" }
            }
        }"#,
    ))
}

fn text((name, value): (&str, &str)) -> (String, Value) {
    (name.to_owned(), json!(value))
}

/// The types of the DNS records that a service of Cloud Map has; `None` where there is no such service.
pub(crate) fn records_of_registry(state: &State, scope: &Scope, arn: &str) -> Option<Vec<String>> {
    let records = Records::new(&TABLE, state, scope);
    let (_, _, found) = records.with_arn(arn).ok().filter(|(kind, ..)| kind.name == SERVICE_KIND)?;
    let all = found.members.get("DnsConfig").and_then(|config| config.get("DnsRecords")?.as_array());
    let kinds = all.into_iter().flatten().filter_map(|record| record.get("Type")?.as_str().map(str::to_owned));
    Some(kinds.collect())
}

/// Whether Cloud Map has a namespace of this name or ARN.
pub(crate) fn is_namespace(state: &State, scope: &Scope, name: &str) -> bool {
    let records = Records::new(&TABLE, state, scope);
    let all = records.all(records.kind("namespace"));
    all.iter().any(|one| ["Name", "Arn"].iter().any(|member| template::text(&one.members, member) == name))
}
