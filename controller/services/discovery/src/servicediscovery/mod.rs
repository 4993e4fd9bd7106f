//! Cloud Map: the table of its namespaces, services and instances.

pub(crate) mod instances;
mod missing;
mod operations;
pub(crate) mod queries;
mod registration;
pub(crate) mod restrictions;
mod services;

use drydock_kit::Protocol;
use drydock_kit::table::{By, Does, Endpoint, Kind, Operation, Pages, Table, Tagging};
pub(crate) use registration::{SETTLING, note_registration};
pub(crate) use services::{create_namespace, dns_records, namespace, registry};

use crate::last;

pub(crate) const NAMESPACE: &str = "namespace";
pub(crate) const SERVICE: &str = "service";
pub(crate) const INSTANCE: &str = "instance";
const REVISION: &str = "instances revision";
const ATTRIBUTES: &str = "service attributes";

/// A kind with one row for each service, which is deleted with its service.
const OF_SERVICE: Kind =
    Kind { key: &["ServiceId"], canonical: |_, name| last(name), of: Some(SERVICE), acts: true, ..Kind::PLAIN };

pub(crate) const TABLE: Table = Table {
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
            acts: true,
            promises: "tasks [resolve its names](../services/discovery.md), unless it is an HTTP namespace",
            ..Kind::PLAIN
        },
        Kind {
            name: SERVICE,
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
            completed: services::with_namespace,
            arn: "Arn",
            unique: &["NamespaceId", "Name"],
            missing: ("ServiceNotFound", "Can't find the service with ID: {key}"),
            exists: ("ServiceAlreadyExists", "Service already exists."),
            of: Some(NAMESPACE),
            holds: Some((
                "ResourceInUse",
                "Namespace has associated services; delete the services before deleting the namespace",
            )),
            acts: true,
            promises: "tasks are [registered in it](../services/discovery.md). `HealthCheckConfig` is only stored",
            ..Kind::PLAIN
        },
        Kind {
            name: INSTANCE,
            key: &["ServiceId", "InstanceId"],
            of: Some(SERVICE),
            acts: true,
            promises: "DNS and DiscoverInstances return it",
            ..Kind::PLAIN
        },
        Kind { name: REVISION, promises: "it counts the registrations and deregistrations of a service", ..OF_SERVICE },
        Kind { name: ATTRIBUTES, promises: "clients can read them", ..OF_SERVICE },
    ],
    operations: &[
        CREATE_HTTP_NAMESPACE,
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
        Operation::new("UpdateHttpNamespace", Does::Change, NAMESPACE, UPDATED)
            .within("Namespace")
            .on_leader(missing::require_namespace),
        Operation::new("UpdatePrivateDnsNamespace", Does::Change, NAMESPACE, UPDATED)
            .within("Namespace")
            .on_leader(missing::require_namespace)
            .prepared(services::keep_zone),
        Operation::new("UpdatePublicDnsNamespace", Does::Change, NAMESPACE, UPDATED)
            .within("Namespace")
            .on_leader(missing::require_namespace)
            .prepared(services::keep_zone),
        Operation::new("GetNamespace", Does::Get, NAMESPACE, r#"{ "Namespace": "{*}" }"#)
            .prepared(|records, given| missing::read(records, NAMESPACE, given).map(drop)),
        Operation::new("ListNamespaces", Does::List, NAMESPACE, r#"{ "Namespaces": ["{*}"] }"#)
            .by(&[
                By::Filter("TYPE", "Type"),
                By::Filter("NAME", "Name"),
                By::Filter("HTTP_NAME", "Properties.HttpProperties.HttpName"),
                services::BY_OWNER,
            ])
            .prepared(services::name_owner),
        Operation::new("DeleteNamespace", Does::Delete, NAMESPACE, r#"{ "OperationId": "delete-{Id}" }"#)
            .on_leader(missing::require_namespace)
            .prepared(services::check_unused),
        Operation::new("GetOperation", Does::Answer(operations::get), "", "{}"),
        Operation::new("ListOperations", Does::Answer(operations::list), "", "{}"),
        Operation::new("CreateService", Does::Decide(services::create), SERVICE, ONE_SERVICE)
            .formerly(Some(Does::Create)),
        Operation::new("GetService", Does::Answer(services::get), SERVICE, "{}"),
        Operation::new("ListServices", Does::Answer(services::list), SERVICE, "{}").prepared(services::name_owner),
        Operation::new("UpdateService", Does::Change, SERVICE, UPDATED)
            .within("Service")
            .on_leader(missing::require_service)
            .prepared(services::check_update),
        Operation::new("DeleteService", Does::Delete, SERVICE, "{}")
            .on_leader(missing::require_service)
            .prepared(services::check_delete),
        Operation::new("GetServiceAttributes", Does::Answer(services::get_attributes), ATTRIBUTES, "{}"),
        Operation::added("UpdateServiceAttributes", Does::Decide(services::change_attributes), ATTRIBUTES, "{}")
            .on_leader(missing::require_service_silently),
        Operation::added("DeleteServiceAttributes", Does::Decide(services::change_attributes), ATTRIBUTES, "{}")
            .on_leader(missing::require_service_silently),
        Operation::added("RegisterInstance", Does::Decide(registration::register), INSTANCE, "{}")
            .on_leader(missing::require_service),
        Operation::added("DeregisterInstance", Does::Decide(registration::deregister), INSTANCE, "{}")
            .on_leader(missing::require_service),
        Operation::added("UpdateInstanceCustomHealthStatus", Does::Decide(registration::update_health), INSTANCE, "{}"),
        Operation::added(registration::SETTLE, Does::Decide(registration::settle), INSTANCE, "{}").internal(),
        Operation::new("GetInstance", Does::Answer(queries::get), INSTANCE, "{}"),
        Operation::new("ListInstances", Does::Answer(queries::list), INSTANCE, "{}"),
        Operation::new("GetInstancesHealthStatus", Does::Answer(queries::health_status), INSTANCE, "{}"),
        Operation::new("DiscoverInstances", Does::Answer(queries::discover), INSTANCE, "{}"),
        Operation::new("DiscoverInstancesRevision", Does::Answer(queries::discover_revision), INSTANCE, "{}"),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#)
            .prepared(missing::find_tagged),
        Operation::new("TagResource", Does::Tag, "", "{}").on_leader(missing::require_tagged),
        Operation::new("UntagResource", Does::Untag, "", "{}").on_leader(missing::require_tagged),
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
const ONE_SERVICE: &str = r#"{ "Service": "{*}" }"#;

const CREATE_HTTP_NAMESPACE: Operation = Operation::new("CreateHttpNamespace", Does::Create, NAMESPACE, CREATED).sets(
    r#"{
        "Type": "HTTP",
        "Properties": { "DnsProperties": { "SOA": {} }, "HttpProperties": { "HttpName": "{Name}" } }
    }"#,
);
