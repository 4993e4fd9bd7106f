//! OpenSearch Service: its domains and operations. A domain that runs has a workload with one node, and a frontend
//! (`drydock_kit::frontends`) at which the edges take its requests.

pub(crate) mod describe;
pub(crate) mod lifecycle;
pub(crate) mod resource_type;
mod versions;

use drydock_kit::table::{Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging};
use drydock_kit::taggable::Taggable;
use drydock_kit::{AwsError, Protocol, SCHEMA_FAIR_STORES};

use crate::resource::{Resource, atomic};

/// The field of a row with the domain's endpoint, which the API returns in one of two places.
pub(crate) const HOST: &str = "DrydockHost";

pub(crate) const DOMAIN: Resource = Resource {
    table: || &TABLE,
    kind: "search domain",
    id: "DomainName",
    noun: "DomainStatus",
    status: "DomainProcessingStatus",
    prefix: "opensearch/domain",
    wrong_state: "ValidationException",
    show: describe::show,
};

pub(crate) const TAGGABLE: Taggable = Taggable {
    request: |retagging| {
        let (field, items) = retagging.field();
        serde_json::json!({ "ARN": retagging.arn, if field == "Tags" { "TagList" } else { field }: items })
    },
    ..Taggable::table("es", &TABLE).written_by("AddTags", "RemoveTags")
};

pub(crate) const TABLE: Table = Table {
    name: "opensearch",
    title: "OpenSearch Service",
    endpoint: Endpoint::new(&[Protocol::RestJson], "es", ""),
    kinds: &[Kind {
        name: DOMAIN.kind,
        key: &[DOMAIN.id],
        made: r#"{
            "ARN": "arn:{partition}:es:{region}:{account}:domain/{DomainName}", "DomainId": "{account}/{DomainName}",
            "CreationDate": "{now}"
        }"#,
        changed: r#"{ "UpdateDate": "{now}" }"#,
        defaults: DEFAULTS,
        arn: "ARN",
        missing: ("ResourceNotFoundException", "Domain not found: {key}"),
        exists: ("ResourceAlreadyExistsException", "The domain {DomainName} already exists."),
        acts: true,
        promises: "[runs](../services/opensearch.md) OpenSearch on one node",
        ..Kind::PLAIN
    }],
    operations: &[
        Operation::added("CreateDomain", atomic!(lifecycle::create), DOMAIN.kind, "")
            .on_leader(lifecycle::screen)
            .prepared(rename_tags)
            .since(SCHEMA_FAIR_STORES, None),
        Operation::added("UpdateDomainConfig", atomic!(lifecycle::update), DOMAIN.kind, "")
            .on_leader(lifecycle::screen)
            .since(SCHEMA_FAIR_STORES, None),
        Operation::added("UpgradeDomain", atomic!(lifecycle::upgrade), DOMAIN.kind, "")
            .on_leader(versions::screen_upgrade)
            .since(SCHEMA_FAIR_STORES, None),
        Operation::added("DeleteDomain", atomic!(lifecycle::delete), DOMAIN.kind, "").since(SCHEMA_FAIR_STORES, None),
        Operation::new("DescribeDomain", Does::Answer(describe::one), DOMAIN.kind, ""),
        Operation::new("DescribeDomains", Does::Answer(describe::several), DOMAIN.kind, ""),
        Operation::new("DescribeDomainConfig", Does::Answer(describe::config), DOMAIN.kind, ""),
        Operation::new("ListDomainNames", Does::Answer(describe::names), DOMAIN.kind, ""),
        Operation::new("ListVersions", Does::Answer(versions::list), DOMAIN.kind, ""),
        Operation::new("GetCompatibleVersions", Does::Answer(versions::compatible), DOMAIN.kind, ""),
        Operation::new("GetUpgradeStatus", Does::Answer(versions::upgrade_status), DOMAIN.kind, ""),
        Operation::new("ListTags", Does::ListTags, "", r#"{ "TagList": "{tags}" }"#),
        Operation::added("AddTags", Does::Tag, "", "{}").prepared(rename_tags).since(SCHEMA_FAIR_STORES, None),
        Operation::added("RemoveTags", Does::Untag, "", "{}").since(SCHEMA_FAIR_STORES, None),
    ],
    tagging: Tagging {
        arn: "ARN",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("ValidationException", "There is no domain {arn}."),
    },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: "ValidationException",
    limit: "LimitExceededException",
};

const DEFAULTS: &str = r#"{
    "ClusterConfig": {
        "InstanceType": "m5.large.search", "InstanceCount": 1, "DedicatedMasterEnabled": false, "ZoneAwarenessEnabled": false,
        "WarmEnabled": false, "ColdStorageOptions": { "Enabled": false }, "MultiAZWithStandbyEnabled": false
    },
    "EBSOptions": { "EBSEnabled": false }, "AccessPolicies": "", "IPAddressType": "ipv4", "AdvancedOptions": {},
    "SnapshotOptions": { "AutomatedSnapshotStartHour": 0 }, "CognitoOptions": { "Enabled": false },
    "EncryptionAtRestOptions": { "Enabled": false }, "NodeToNodeEncryptionOptions": { "Enabled": false },
    "DomainEndpointOptions": {
        "EnforceHTTPS": false, "TLSSecurityPolicy": "Policy-Min-TLS-1-2-2019-07", "CustomEndpointEnabled": false
    },
    "AdvancedSecurityOptions": { "Enabled": false, "InternalUserDatabaseEnabled": false, "AnonymousAuthEnabled": false },
    "AutoTuneOptions": { "DesiredState": "DISABLED", "RollbackOnDisable": "NO_ROLLBACK", "UseOffPeakWindow": false },
    "OffPeakWindowOptions": { "Enabled": true, "OffPeakWindow": { "WindowStartTime": { "Hours": 2, "Minutes": 0 } } },
    "SoftwareUpdateOptions": { "AutoSoftwareUpdateEnabled": false }
}"#;

/// Tables know a request's tags by another name.
fn rename_tags(_: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    let tags = request.remove("TagList");
    request.extend(tags.map(|tags| ("Tags".to_owned(), tags)));
    Ok(())
}
