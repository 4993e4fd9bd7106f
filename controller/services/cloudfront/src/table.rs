//! CloudFront's kinds of resources and its operations.

use drydock_kit::Origin::Aws;
use drydock_kit::table::reads::page;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::{at, text};
use drydock_kit::table::{Answered, Does, Endpoint, Kind, Members, Operation, Pages, Record, Records, Table, Tagging};
use drydock_kit::{AwsError, Protocol, SCHEMA_KEPT_DATA, refused};
use serde_json::{Value, json};

use crate::{frontends, parts, policies};

pub(crate) const DISTRIBUTION: &str = "distribution";
pub(crate) const INVALIDATION: &str = "invalidation";
pub(crate) const CONTROL: &str = "origin access control";
pub(crate) const IDENTITY: &str = "origin access identity";

/// The part that all kinds with an id and an ETag share.
pub(crate) const VERSIONED: Kind = Kind {
    key: &["Id"],
    id: Some(("Id", "E{HEX16}")),
    changed: r#"{ "ETag": "ET{HEX16}" }"#,
    acts: true,
    promises: "a bucket's policy can name it",
    ..Kind::PLAIN
};

/// This operation is Drydock's own.
const OVERVIEW: &str = "ListDistributionStates";

pub(crate) const TABLE: Table = Table {
    name: "cloudfront",
    title: "CloudFront",
    endpoint: Endpoint::new(&[Protocol::RestXml], "cloudfront", "").global(),
    kinds: &[
        Kind {
            name: DISTRIBUTION,
            key: &["DistributionId|Id"],
            made: r#"{
                "ARN": "arn:{partition}:cloudfront::{account}:distribution/{Id}", "DomainName": "d{hex16}.cloudfront.net",
                "Status": "Deployed", "InProgressInvalidationBatches": 0,
                "CallerReference": "{DistributionConfig.CallerReference}",
                "ActiveTrustedSigners": { "Enabled": false, "Quantity": 0 },
                "ActiveTrustedKeyGroups": { "Enabled": false, "Quantity": 0 }
            }"#,
            defaults: r#"{ "DistributionConfig": {
                "Aliases": { "Quantity": 0 }, "OriginGroups": { "Quantity": 0 }, "CacheBehaviors": { "Quantity": 0 },
                "CustomErrorResponses": { "Quantity": 0 }, "DefaultRootObject": "", "WebACLId": "", "Staging": false,
                "PriceClass": "PriceClass_All", "HttpVersion": "http2", "IsIPV6Enabled": true,
                "Logging": { "Enabled": false, "IncludeCookies": false, "Bucket": "", "Prefix": "" },
                "Restrictions": { "GeoRestriction": { "RestrictionType": "none", "Quantity": 0 } },
                "ViewerCertificate": { "MinimumProtocolVersion": "TLSv1" }
            } }"#,
            changed: r#"{ "ETag": "ET{HEX16}", "LastModifiedTime": "{now}" }"#,
            completed: with_certificate,
            arn: "ARN",
            unique: &["CallerReference"],
            missing: ("NoSuchDistribution", "The specified distribution does not exist."),
            exists: ("DistributionAlreadyExists", "The caller reference is associated with another distribution."),
            promises: "[serves](../services/cloudfront.md) its origins through the edges",
            ..VERSIONED
        },
        Kind {
            name: INVALIDATION,
            key: &["DistributionId", "Id"],
            id: Some(("Id", "I{HEX16}")),
            made: r#"{ "Status": "Completed", "CreateTime": "{now}" }"#,
            missing: ("NoSuchInvalidation", "The specified invalidation does not exist."),
            of: Some(DISTRIBUTION),
            acts: true,
            promises: "removes paths from the edges' caches",
            ..Kind::PLAIN
        },
        Kind {
            name: CONTROL,
            changed: r#"{ "ETag": "ET{HEX16}", "Name": "{OriginAccessControlConfig.Name}" }"#,
            unique: &["Name"],
            promises: "a distribution reads a bucket as CloudFront's service principal",
            missing: ("NoSuchOriginAccessControl", "The origin access control does not exist."),
            exists: ("OriginAccessControlAlreadyExists", "An origin access control with the same name already exists."),
            ..VERSIONED
        },
        Kind {
            name: IDENTITY,
            made: r#"{ "S3CanonicalUserId": "{hex32}{hex32}{hex32}" }"#,
            missing: ("NoSuchCloudFrontOriginAccessIdentity", "The specified origin access identity does not exist."),
            ..VERSIONED
        },
        policies::CACHE,
        policies::ORIGIN_REQUEST,
        policies::RESPONSE_HEADERS,
        parts::VPC_ORIGIN,
        parts::PUBLIC_KEY,
        parts::KEY_GROUP,
        parts::FUNCTION,
        parts::LIVE_FUNCTION,
        parts::MONITORING,
    ],
    operations: &[
        Operation::added("CreateDistribution", Does::Create, DISTRIBUTION, ONE_DISTRIBUTION).then(frontends::follow),
        Operation::added("CreateDistributionWithTags", Does::Create, DISTRIBUTION, ONE_DISTRIBUTION)
            .prepared(flatten)
            .then(frontends::follow),
        Operation::new("GetDistribution", Does::Get, DISTRIBUTION, ONE_DISTRIBUTION),
        Operation::new(
            "GetDistributionConfig",
            Does::Get,
            DISTRIBUTION,
            r#"{ "DistributionConfig": "{DistributionConfig}", "ETag": "{ETag}" }"#,
        ),
        Operation::added("UpdateDistribution", Does::Change, DISTRIBUTION, ONE_DISTRIBUTION)
            .prepared(check_update)
            .then(frontends::follow),
        Operation::added("DeleteDistribution", Does::Delete, DISTRIBUTION, "{}")
            .prepared(disabled)
            .then(frontends::follow),
        Operation::new(OVERVIEW, Does::Answer(crate::overview::list), DISTRIBUTION, "").for_grpc(&[]),
        Operation::new("ListDistributions", Does::Answer(list_distributions), DISTRIBUTION, ""),
        Operation::added("CreateInvalidation", Does::Create, INVALIDATION, ONE_INVALIDATION)
            .then(frontends::invalidate),
        Operation::new("GetInvalidation", Does::Get, INVALIDATION, ONE_INVALIDATION),
        Operation::added("CreateOriginAccessControl", Does::Create, CONTROL, ONE_CONTROL),
        Operation::new("GetOriginAccessControl", Does::Get, CONTROL, ONE_CONTROL),
        Operation::added("UpdateOriginAccessControl", Does::Change, CONTROL, ONE_CONTROL)
            .prepared(|records, given| current(records, CONTROL, given).map(drop)),
        Operation::added("DeleteOriginAccessControl", Does::Delete, CONTROL, "{}")
            .prepared(|records, given| current(records, CONTROL, given).map(drop)),
        Operation::added("CreateCloudFrontOriginAccessIdentity", Does::Create, IDENTITY, ONE_IDENTITY),
        Operation::new("GetCloudFrontOriginAccessIdentity", Does::Get, IDENTITY, ONE_IDENTITY),
        Operation::added("UpdateCloudFrontOriginAccessIdentity", Does::Change, IDENTITY, ONE_IDENTITY)
            .prepared(|records, given| current(records, IDENTITY, given).map(drop)),
        Operation::added("DeleteCloudFrontOriginAccessIdentity", Does::Delete, IDENTITY, "{}")
            .prepared(|records, given| current(records, IDENTITY, given).map(drop)),
        Operation::added("CreateCachePolicy", Does::Create, policies::CACHE.name, ONE_CACHE)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetCachePolicy", Does::Get, policies::CACHE.name, ONE_CACHE),
        Operation::added("UpdateCachePolicy", Does::Change, policies::CACHE.name, ONE_CACHE)
            .prepared(|records, given| current(records, policies::CACHE.name, given).map(drop))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeleteCachePolicy", Does::Delete, policies::CACHE.name, "{}")
            .prepared(|records, given| parts::check_unused(records, &policies::CACHE, given))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "ListCachePolicies",
            Does::Answer(|records, given| policies::list(records, &policies::CACHE, "CachePolicy", given)),
            policies::CACHE.name,
            "",
        ),
        Operation::added("CreateOriginRequestPolicy", Does::Create, policies::ORIGIN_REQUEST.name, ONE_ORIGIN_REQUEST)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetOriginRequestPolicy", Does::Get, policies::ORIGIN_REQUEST.name, ONE_ORIGIN_REQUEST),
        Operation::added("UpdateOriginRequestPolicy", Does::Change, policies::ORIGIN_REQUEST.name, ONE_ORIGIN_REQUEST)
            .prepared(|records, given| current(records, policies::ORIGIN_REQUEST.name, given).map(drop))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeleteOriginRequestPolicy", Does::Delete, policies::ORIGIN_REQUEST.name, "{}")
            .prepared(|records, given| parts::check_unused(records, &policies::ORIGIN_REQUEST, given))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "ListOriginRequestPolicies",
            Does::Answer(|records, given| {
                policies::list(records, &policies::ORIGIN_REQUEST, "OriginRequestPolicy", given)
            }),
            policies::ORIGIN_REQUEST.name,
            "",
        ),
        Operation::added(
            "CreateResponseHeadersPolicy",
            Does::Create,
            policies::RESPONSE_HEADERS.name,
            ONE_RESPONSE_HEADERS,
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetResponseHeadersPolicy", Does::Get, policies::RESPONSE_HEADERS.name, ONE_RESPONSE_HEADERS),
        Operation::added(
            "UpdateResponseHeadersPolicy",
            Does::Change,
            policies::RESPONSE_HEADERS.name,
            ONE_RESPONSE_HEADERS,
        )
        .prepared(|records, given| current(records, policies::RESPONSE_HEADERS.name, given).map(drop))
        .since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeleteResponseHeadersPolicy", Does::Delete, policies::RESPONSE_HEADERS.name, "{}")
            .prepared(|records, given| parts::check_unused(records, &policies::RESPONSE_HEADERS, given))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "ListResponseHeadersPolicies",
            Does::Answer(|records, given| {
                policies::list(records, &policies::RESPONSE_HEADERS, "ResponseHeadersPolicy", given)
            }),
            policies::RESPONSE_HEADERS.name,
            "",
        ),
        Operation::added("CreateVpcOrigin", Does::Create, parts::VPC_ORIGIN.name, ONE_VPC_ORIGIN)
            .prepared(flatten)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetVpcOrigin", Does::Get, parts::VPC_ORIGIN.name, ONE_VPC_ORIGIN),
        Operation::added("UpdateVpcOrigin", Does::Change, parts::VPC_ORIGIN.name, ONE_VPC_ORIGIN)
            .prepared(|records, given| current(records, parts::VPC_ORIGIN.name, given).map(drop))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeleteVpcOrigin", Does::Delete, parts::VPC_ORIGIN.name, ONE_VPC_ORIGIN)
            .prepared(|records, given| parts::check_unused(records, &parts::VPC_ORIGIN, given))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("CreatePublicKey", Does::Create, parts::PUBLIC_KEY.name, ONE_PUBLIC_KEY)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetPublicKey", Does::Get, parts::PUBLIC_KEY.name, ONE_PUBLIC_KEY),
        Operation::added("UpdatePublicKey", Does::Change, parts::PUBLIC_KEY.name, ONE_PUBLIC_KEY)
            .prepared(|records, given| current(records, parts::PUBLIC_KEY.name, given).map(drop))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeletePublicKey", Does::Delete, parts::PUBLIC_KEY.name, "{}")
            .prepared(|records, given| parts::check_unused(records, &parts::PUBLIC_KEY, given))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("CreateKeyGroup", Does::Create, parts::KEY_GROUP.name, ONE_KEY_GROUP)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetKeyGroup", Does::Get, parts::KEY_GROUP.name, ONE_KEY_GROUP),
        Operation::added("UpdateKeyGroup", Does::Change, parts::KEY_GROUP.name, ONE_KEY_GROUP)
            .prepared(|records, given| current(records, parts::KEY_GROUP.name, given).map(drop))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeleteKeyGroup", Does::Delete, parts::KEY_GROUP.name, "{}")
            .prepared(|records, given| parts::check_unused(records, &parts::KEY_GROUP, given))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("CreateFunction", Does::Create, parts::FUNCTION.name, parts::FUNCTION_SUMMARY)
            .on_leader(parts::screen_function)
            .prepared(flatten)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("UpdateFunction", Does::Change, parts::FUNCTION.name, parts::FUNCTION_SUMMARY)
            .on_leader(parts::screen_function)
            .prepared(|records, given| current(records, parts::FUNCTION.name, given).map(drop))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("PublishFunction", Does::Put, parts::LIVE_FUNCTION.name, parts::FUNCTION_SUMMARY)
            .prepared(parts::copy_for_publication)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("DescribeFunction", Does::Answer(parts::describe_function), parts::FUNCTION.name, ""),
        Operation::new("GetFunction", Does::Answer(parts::get_function), parts::FUNCTION.name, ""),
        Operation::added("DeleteFunction", Does::Delete, parts::FUNCTION.name, "{}")
            .prepared(|records, given| parts::check_unused(records, &parts::FUNCTION, given))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("CreateMonitoringSubscription", Does::Put, parts::MONITORING.name, ONE_SUBSCRIPTION)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetMonitoringSubscription", Does::Get, parts::MONITORING.name, ONE_SUBSCRIPTION),
        Operation::added("DeleteMonitoringSubscription", Does::Delete, parts::MONITORING.name, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": { "Items": "{tags}" } }"#),
        Operation::added("TagResource", Does::Tag, "", "{}").prepared(flatten),
        Operation::added("UntagResource", Does::Untag, "", "{}").prepared(flatten),
    ],
    tagging: Tagging {
        arn: "Resource",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("NoSuchResource", "The specified resource does not exist."),
    },
    pages: Pages { size: "MaxItems", from: "Marker", next: "NextMarker" },
    invalid: "InvalidArgument",
    limit: "TooManyDistributions",
};

const ONE_DISTRIBUTION: &str = r#"{ "Distribution": "{*}", "ETag": "{ETag}" }"#;
const ONE_INVALIDATION: &str = r#"{ "Invalidation": "{*}" }"#;
const ONE_CONTROL: &str = r#"{ "OriginAccessControl": "{*}", "ETag": "{ETag}" }"#;
const ONE_IDENTITY: &str = r#"{ "CloudFrontOriginAccessIdentity": "{*}", "ETag": "{ETag}" }"#;
const ONE_CACHE: &str = r#"{ "CachePolicy": "{*}", "ETag": "{ETag}" }"#;
const ONE_ORIGIN_REQUEST: &str = r#"{ "OriginRequestPolicy": "{*}", "ETag": "{ETag}" }"#;
const ONE_RESPONSE_HEADERS: &str = r#"{ "ResponseHeadersPolicy": "{*}", "ETag": "{ETag}" }"#;
const ONE_VPC_ORIGIN: &str = r#"{ "VpcOrigin": "{*}", "ETag": "{ETag}" }"#;
const ONE_PUBLIC_KEY: &str = r#"{ "PublicKey": "{*}", "ETag": "{ETag}" }"#;
const ONE_KEY_GROUP: &str = r#"{ "KeyGroup": "{*}", "ETag": "{ETag}" }"#;
const ONE_SUBSCRIPTION: &str = r#"{ "MonitoringSubscription": "{MonitoringSubscription}" }"#;
/// Items of a page, unless the request asks for fewer.
const PAGE_MAX: u64 = 100;

/// Moves the configuration and the lists of tags out of the structures that CloudFront wraps them in.
fn flatten(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    if let Some(Value::Object(both)) = given.remove("DistributionConfigWithTags") {
        *given = both;
    }
    for name in ["Tags", "TagKeys"] {
        let items = given.remove(name).and_then(|list| list.get("Items").cloned());
        given.extend(items.map(|items| (name.to_owned(), items)));
    }
    Ok(())
}

/// A distribution without a certificate of its own has CloudFront's.
fn with_certificate(_: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let certificate = members.get_mut("DistributionConfig").and_then(|config| config.get_mut("ViewerCertificate"));
    if let Some(Value::Object(certificate)) = certificate {
        let is_own = ["ACMCertificateArn", "IAMCertificateId"].iter().any(|name| !text(certificate, name).is_empty());
        certificate.entry("CloudFrontDefaultCertificate").or_insert(Value::Bool(!is_own));
    }
    Ok(())
}

/// The resource that a request names, if the request has its latest ETag.
pub(crate) fn current(records: &Records<'_>, kind: &str, given: &mut Members) -> Result<Members, AwsError> {
    let known = records.named(records.kind(kind), given)?.1.members;
    match given.remove("IfMatch") {
        None => {
            Err(refused(Aws, "InvalidIfMatchVersion", "The If-Match version is missing or not valid for the resource."))
        }
        Some(version) if known.get("ETag") == Some(&version) => Ok(known),
        Some(_) => {
            Err(refused(Aws, "PreconditionFailed", "The request failed because it didn't meet the preconditions."))
        }
    }
}

fn check_update(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let known = current(records, DISTRIBUTION, given)?;
    if text(&known, "CallerReference") != text(given, "DistributionConfig.CallerReference") {
        return Err(refused(Aws, "IllegalUpdate", "The caller reference of a distribution can't be changed."));
    }
    Ok(())
}

fn disabled(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    if at(&current(records, DISTRIBUTION, given)?, "DistributionConfig.Enabled") == Some(&Value::Bool(true)) {
        let text = "The distribution you are trying to delete has not been disabled.";
        return Err(refused(Aws, "DistributionNotDisabled", text));
    }
    Ok(())
}

/// A summary has the fields of the configuration beside those of the distribution.
fn list_distributions(records: &Records<'_>, given: &Members) -> Answered {
    let kind = records.kind(DISTRIBUTION);
    let summary = |Record { mut members, .. }: Record| {
        if let Some(Value::Object(config)) = members.remove("DistributionConfig") {
            members.extend(config);
        }
        members
    };
    let list = list_page(records, kind, given, records.all(kind), summary)?;
    Ok(set(json!({ "DistributionList": list })))
}

/// A page in the form that all of CloudFront's lists have.
pub(crate) fn list_page(
    records: &Records<'_>,
    kind: &Kind,
    given: &Members,
    all: Vec<Record>,
    summary: impl Fn(Record) -> Members,
) -> Answered {
    let size = text(given, "MaxItems").parse().unwrap_or(PAGE_MAX);
    let asked = set(json!({ "Marker": given.get("Marker"), "MaxItems": size }));
    let (found, next) = page(records, kind, &asked, all)?;
    let items: Vec<Members> = found.into_iter().map(summary).collect();
    let list = set(json!({
        "Marker": text(given, "Marker"), "IsTruncated": next.is_some(), "NextMarker": next,
        "MaxItems": size.min(PAGE_MAX), "Quantity": items.len(), "Items": items,
    }));
    Ok(list)
}

/// CloudFront's API wraps each list with its length.
pub(crate) fn counted(items: &[impl serde::Serialize]) -> Value {
    json!({ "Quantity": items.len(), "Items": items })
}
