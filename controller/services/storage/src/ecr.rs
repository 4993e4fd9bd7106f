//! ECR: repositories with their images and policies.

pub(super) mod images;
mod lifecycle;
mod manifest;
mod registry;
pub(super) mod restrictions;
pub(super) mod uploads;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::Premise;
use drydock_kit::table::rows::text;
use drydock_kit::table::template::texts;
use drydock_kit::table::{By, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, WHOLE};
use drydock_kit::{AwsError, Leader, Protocol, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, refused};
pub(crate) use registry::TYPES;

use crate::blobs::{EXPIRE, FORGET_LAYER, KEEP_ADDRESS, KEEP_LAYER};

const REPOSITORY: &str = "repository";
const IMAGE: &str = "image";
const LIFECYCLE: &str = "lifecycle policy";
const POLICY: &str = "repository policy";
const EXCLUSIONS: &str = "imageTagMutabilityExclusionFilters";

pub(super) const TABLE: Table = Table {
    name: "ecr",
    title: "ECR",
    endpoint: Endpoint::new(&[Protocol::Json11], "ecr", "AmazonEC2ContainerRegistry_V20150921."),
    kinds: &[
        Kind {
            name: REPOSITORY,
            key: &["repositoryName"],
            made: r#"{
                "repositoryArn": "arn:{partition}:ecr:{region}:{account}:repository/{repositoryName}",
                "registryId": "{account}",
                "repositoryUri": "{account}.dkr.ecr.{region}.amazonaws.com/{repositoryName}",
                "createdAt": "{now}"
            }"#,
            defaults: r#"{
                "imageTagMutability": "MUTABLE",
                "imageScanningConfiguration": { "scanOnPush": false },
                "encryptionConfiguration": { "encryptionType": "AES256" }
            }"#,
            completed: complete_repository,
            arn: "repositoryArn",
            missing: (
                "RepositoryNotFoundException",
                "The repository with name '{key}' does not exist in the registry with id '{account}'",
            ),
            exists: (
                "RepositoryAlreadyExistsException",
                "The repository with name '{repositoryName}' already exists in the registry with id '{account}'",
            ),
            acts: true,
            promises: "it [holds images](../services/images.md), which are neither scanned nor encrypted",
            ..Kind::PLAIN
        },
        Kind { name: IMAGE, acts: true, promises: "tasks can run the image", ..Kind::PLAIN },
        Kind {
            name: LIFECYCLE,
            key: &["repositoryName"],
            made: r#"{ "registryId": "{account}" }"#,
            changed: r#"{ "lastEvaluatedAt": "{now}" }"#,
            missing: (
                "LifecyclePolicyNotFoundException",
                "Lifecycle policy does not exist for the repository with name '{key}' in the registry with id '{account}'",
            ),
            of: Some(REPOSITORY),
            acts: true,
            promises: "images expire by its rules",
            ..Kind::PLAIN
        },
        Kind {
            name: POLICY,
            key: &["repositoryName"],
            made: r#"{ "registryId": "{account}" }"#,
            missing: (
                "RepositoryPolicyNotFoundException",
                "Repository policy does not exist for the repository with name '{key}' in the registry with id '{account}'",
            ),
            of: Some(REPOSITORY),
            promises: "the policy applies only to [tasks and automation](../operations/access.md#resource-policies)",
            ..Kind::PLAIN
        },
        registry::SCANNING,
        registry::REPLICATION,
        registry::POLICY,
        registry::CACHE_RULE,
    ],
    operations: &[
        in_registry("CreateRepository", Does::Create, REPOSITORY, r#"{ "repository": "{*}" }"#),
        in_registry("DescribeRepositories", Does::List, REPOSITORY, r#"{ "repositories": ["{*}"] }"#)
            .by(&[By::Named("repositoryNames", "repositoryName")]),
        in_registry("DeleteRepository", Does::Decide(images::delete_repository), REPOSITORY, "{}"),
        in_registry("PutImageTagMutability", Does::Change, REPOSITORY, MUTABILITY)
            .since(SCHEMA_FAIR_STORES, Some(&FORMER_MUTABILITY)),
        in_registry("PutImageScanningConfiguration", Does::Change, REPOSITORY, CHANGED),
        // The controller that is asked has the keys, and knows by which name it was asked.
        Operation::new("GetAuthorizationToken", Does::Answer(|_, _| Ok(Members::new())), REPOSITORY, "{}"),
        in_registry("PutImage", Does::Decide(images::put), IMAGE, "{}"),
        in_registry("BatchGetImage", Does::Answer(images::get), IMAGE, "{}"),
        in_registry("BatchDeleteImage", Does::Decide(images::delete), IMAGE, "{}"),
        in_registry("BatchCheckLayerAvailability", Does::Answer(images::check_layers), IMAGE, "{}"),
        in_registry("InitiateLayerUpload", Does::Decide(uploads::initiate), IMAGE, "{}")
            .since(SCHEMA_FAIR_STORES, None),
        in_registry("UploadLayerPart", Does::Decide(uploads::add_part), IMAGE, "{}")
            .on_leader(uploads::require_blob)
            .since(SCHEMA_FAIR_STORES, None),
        in_registry("CompleteLayerUpload", Does::Decide(uploads::complete), IMAGE, "{}")
            .on_leader(uploads::require_blob)
            .since(SCHEMA_FAIR_STORES, None),
        in_registry("GetDownloadUrlForLayer", Does::Answer(uploads::download), IMAGE, "{}"),
        in_registry("DescribeImages", Does::Answer(images::describe), IMAGE, "{}"),
        in_registry("ListImages", Does::Answer(images::list), IMAGE, "{}"),
        in_registry("ListImageReferrers", Does::Answer(images::list_referrers), IMAGE, "{}"),
        Operation::new("PutLifecyclePolicy", Does::Decide(images::put_policy), LIFECYCLE, "{}")
            .on_leader(screen_patterns)
            .prepared(check_policy),
        Operation::new("GetLifecyclePolicy", Does::Get, LIFECYCLE, POLICY_TEXT).prepared(check_repository),
        in_registry("DeleteLifecyclePolicy", Does::Delete, LIFECYCLE, POLICY_TEXT).on_leader(require_repository),
        in_registry("SetRepositoryPolicy", Does::Put, POLICY, POLICY_TEXT).on_leader(screen_repository_policy),
        Operation::new("GetRepositoryPolicy", Does::Get, POLICY, POLICY_TEXT).prepared(check_repository),
        in_registry("DeleteRepositoryPolicy", Does::Delete, POLICY, POLICY_TEXT).on_leader(require_repository),
        Operation::added(
            "PutRegistryScanningConfiguration",
            Does::Decide(registry::put_scanning),
            registry::SCANNING.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "GetRegistryScanningConfiguration",
            Does::Get,
            registry::SCANNING.name,
            r#"{ "registryId": "{account}", "scanningConfiguration": "{*}" }"#,
        ),
        Operation::added(
            "PutReplicationConfiguration",
            Does::Decide(registry::put_replication),
            registry::REPLICATION.name,
            "",
        )
        .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "DescribeRegistry",
            Does::Get,
            registry::REPLICATION.name,
            r#"{ "registryId": "{account}", "replicationConfiguration": "{replicationConfiguration}" }"#,
        ),
        Operation::added("PutRegistryPolicy", Does::Put, registry::POLICY.name, WHOLE)
            .on_leader(|_, request| crate::screen_policy(request, "policyText", "InvalidParameterException"))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetRegistryPolicy", Does::Get, registry::POLICY.name, WHOLE),
        Operation::added("DeleteRegistryPolicy", Does::Delete, registry::POLICY.name, WHOLE)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("CreatePullThroughCacheRule", Does::Create, registry::CACHE_RULE.name, WHOLE)
            .prepared(check_request)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "DescribePullThroughCacheRules",
            Does::List,
            registry::CACHE_RULE.name,
            r#"{ "pullThroughCacheRules": ["{*}"] }"#,
        )
        .prepared(check_request)
        .by(&[By::Named("ecrRepositoryPrefixes", "ecrRepositoryPrefix")]),
        Operation::added("UpdatePullThroughCacheRule", Does::Change, registry::CACHE_RULE.name, WHOLE)
            .prepared(check_request)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeletePullThroughCacheRule", Does::Delete, registry::CACHE_RULE.name, WHOLE)
            .prepared(check_request)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "tags": "{tags}" }"#),
        Operation::new("TagResource", Does::Tag, "", "{}"),
        Operation::new("UntagResource", Does::Untag, "", "{}"),
        Operation::new(KEEP_LAYER, Does::Decide(images::keep_layer), IMAGE, "{}").internal(),
        Operation::new(FORGET_LAYER, Does::Decide(images::forget_layer), IMAGE, "{}").internal(),
        Operation::new(EXPIRE, Does::Decide(images::expire), IMAGE, "{}").internal(),
        Operation::new(KEEP_ADDRESS, Does::Decide(images::keep_address), IMAGE, "{}").internal(),
    ],
    tagging: Tagging {
        arn: "resourceArn",
        pair: Some(("Key", "Value")),
        keys: "tagKeys",
        missing: ("RepositoryNotFoundException", "The repository with the ARN '{arn}' does not exist"),
    },
    pages: Pages { size: "maxResults", from: "nextToken", next: "nextToken" },
    invalid: "InvalidParameterException",
    limit: "LimitExceededException",
};

/// An operation whose request names a registry and repositories in it.
const fn in_registry(name: &'static str, does: Does, kind: &'static str, answer: &'static str) -> Operation {
    Operation::new(name, does, kind, answer).prepared(check_request)
}

/// Refuses a request for another account's registry, or for a name that no repository can have.
fn check_request(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let mut names = ["repositoryName", "repositoryNames"].into_iter().flat_map(|member| texts(given.get(member)));
    names.try_for_each(check_name)?;
    let (asked, own) = (text(given, "registryId"), &records.scope.account);
    if asked.is_empty() || asked == own {
        return Ok(());
    }
    let why = format!("The account {own} is not authorized to use the registry with id '{asked}'.");
    Err(refused(Origin::Given(Premise::Scope), "AccessDeniedException", why))
}

/// A request about a policy learns of a missing repository first.
fn check_repository(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    check_request(records, given)?;
    images::repository(records, text(given, "repositoryName")).map(drop)
}

fn require_repository(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    check_repository(&Records::new(&TABLE, leader.state, leader.scope), request)
}

fn has_exclusions(mutability: &str) -> bool {
    mutability.ends_with("_WITH_EXCLUSION")
}

/// A repository that changes to a mutability without exclusions loses its filters.
fn complete_repository(records: &Records<'_>, repository: &mut Members) -> Result<(), AwsError> {
    if records.state.schema() >= SCHEMA_FAIR_STORES && !has_exclusions(text(repository, "imageTagMutability")) {
        repository.remove(EXCLUSIONS);
    }
    check_name(text(repository, "repositoryName"))
}

fn check_policy(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    check_repository(records, given)?;
    lifecycle::check_members(text(given, "lifecyclePolicyText")).map_err(|why| invalid_policy(&why))
}

fn screen_patterns(_: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    lifecycle::check_patterns(text(request, "lifecyclePolicyText")).map_err(|why| invalid_policy(&why))
}

fn screen_repository_policy(_: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    serde_json::from_str::<Members>(text(request, "policyText"))
        .map(drop)
        .map_err(|_| invalid_parameter("PolicyText", "Invalid repository policy provided"))
}

/// ECR's words for a field that breaks a constraint.
fn invalid_parameter(field: &str, constraint: &str) -> AwsError {
    let message = format!("Invalid parameter at '{field}' failed to satisfy constraint: '{constraint}'");
    refused(Aws, "InvalidParameterException", message)
}

fn invalid_policy(why: &str) -> AwsError {
    invalid_parameter("LifecyclePolicyText", why)
}

/// Only what Docker takes for a name.
fn check_name(name: &str) -> Result<(), AwsError> {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let is_joint = |joint: &str| matches!(joint, "." | "_" | "__") || joint.bytes().all(|byte| byte == b'-');
    let is_part =
        |part: &str| part.starts_with(is_plain) && part.ends_with(is_plain) && part.split(is_plain).all(is_joint);
    let constraint = if !name.split('/').all(is_part) {
        r"must satisfy regular expression '[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*'"
    } else if !(2..=256).contains(&name.len()) {
        "must have 2 to 256 characters"
    } else {
        return Ok(());
    };
    Err(invalid_parameter("repositoryName", constraint))
}

/// What changing one answers.
const CHANGED: &str = r#"{
    "registryId": "{registryId}",
    "repositoryName": "{repositoryName}",
    "imageTagMutability": "{imageTagMutability}",
    "imageScanningConfiguration": "{imageScanningConfiguration}"
}"#;
const MUTABILITY: &str = r#"{
    "registryId": "{registryId}",
    "repositoryName": "{repositoryName}",
    "imageTagMutability": "{imageTagMutability}",
    "imageTagMutabilityExclusionFilters": "{imageTagMutabilityExclusionFilters}"
}"#;
/// Stacks have stored the responses of entries before schema 8, which lack the filters.
const FORMER_MUTABILITY: Operation = in_registry("PutImageTagMutability", Does::Change, REPOSITORY, CHANGED);
/// A policy, of either kind.
const POLICY_TEXT: &str = r#"{
    "registryId": "{registryId}",
    "repositoryName": "{repositoryName}",
    "lifecyclePolicyText": "{lifecyclePolicyText}",
    "policyText": "{policyText}",
    "lastEvaluatedAt": "{lastEvaluatedAt}"
}"#;
