//! The calls that rotate secrets, replicate buckets and fill ECR's pull through caches. Drydock only stores these settings.

use drydock_kit::resources::items;
use drydock_policy::{Decision, Policy, Principal, Request};
use serde_json::{Value, json};

use super::send;
use crate::Consequence::{BrokenFeature, NeverSteady, Refused};
use crate::configuration::image_refusal;
use crate::needs::Repository;
use crate::permissions::call::{Actor, Call, Caller, Purpose, s3_arn};
use crate::stored::in_use;
use crate::{Account, Unreadable};

const ROTATION: Purpose = Purpose::new(
    Refused,
    "be rotated",
    "The rotation is refused with `Secrets Manager cannot invoke the specified Lambda function`.",
);
const NEW_VERSION: Purpose = Purpose::new(BrokenFeature, "be rotated", "The function can't store a new version.");
const REPLICATION: Purpose = Purpose::new(BrokenFeature, "replicate its objects", "No object is replicated.");
const IMPORT: Purpose = Purpose::new(
    NeverSteady,
    "pull an image through a cache",
    "Tasks stop with `CannotPullContainerError` until somebody else has pulled the image.",
);

pub(super) fn of_rotations(account: &Account<'_>) -> Vec<Call> {
    let mut calls = Vec::new();
    for rotation in in_use::rotations(account) {
        let secret = &rotation.secret;
        calls.push(send(&Actor::service(account, secret, "secretsmanager.amazonaws.com"), &ROTATION, &rotation.target));
        let actions = "secretsmanager:PutSecretValue secretsmanager:UpdateSecretVersionStage";
        let storing = Actor::role(account, secret, &rotation.function.role).calls(&NEW_VERSION, actions, &secret.id);
        // The function's own code makes these calls, and may assume another role for them.
        calls.push(storing.with_key("secretsmanager:resource/AllowRotationLambdaArn", &rotation.target).optional());
    }
    calls
}

pub(super) fn of_replications(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    let in_region = json!({ "BucketRegion": account.query.scope.region });
    for bucket in account.list::<Value>("s3:ListBuckets", in_region, "Buckets")? {
        let Some(name) = bucket["Name"].as_str() else { continue };
        let response: Value = match account.read("s3:GetBucketReplication", &json!({ "Bucket": name })) {
            Err(refusal) if refusal.is("ReplicationConfigurationNotFoundError") => continue,
            response => response?,
        };
        let replication = &response["ReplicationConfiguration"];
        let Some(role) = replication["Role"].as_str() else { continue };
        let owner = account.resource("AWS::S3::Bucket", &s3_arn(account, name), name);
        for rule in items(&replication["Rules"]).iter().filter(|rule| rule["Status"] == "Enabled") {
            let Some(destination) = rule["Destination"]["Bucket"].as_str() else { continue };
            let prefixes = [&rule["Prefix"], &rule["Filter"]["Prefix"], &rule["Filter"]["And"]["Prefix"]];
            let prefix = prefixes.into_iter().find_map(Value::as_str).unwrap_or("");
            let objects = format!("{destination}/{prefix}*");
            calls.push(Actor::service(account, &owner, "s3.amazonaws.com").assumes(&REPLICATION, role));
            let copying = Actor::role(account, &owner, role).calls(&REPLICATION, "s3:ReplicateObject", &objects);
            // The final `?` marks the keys as unknown, so a policy for some folders is undecided instead of wrong.
            calls.push(copying.or_on(format!("{objects}?")));
        }
    }
    Ok(())
}

/// The further calls for an image that a pull through cache doesn't have yet.
pub(super) fn of_cached_image(account: &Account<'_>, actor: &Actor, repository: &Repository<'_>) -> Vec<Call> {
    if !in_use::is_cache(account, repository) {
        return Vec::new();
    }
    let Some(refusal) = image_refusal(account, repository) else { return Vec::new() };
    let creation = refusal.is("RepositoryNotFoundException").then_some("ecr:CreateRepository");
    let actions = ["ecr:BatchImportUpstreamImage"].into_iter().chain(creation);
    let calls = actions.filter_map(|action| {
        let call = actor.calls(&IMPORT, action, &repository.arn);
        match registry_decision(account, actor, action, &repository.arn) {
            Some(Decision::Allowed) => None,
            Some(Decision::Undecided(_)) => Some(call.possible("the registry's policy may grant it")),
            Some(Decision::Denied(_)) | None => Some(call),
        }
    });
    calls.collect()
}

/// The registry's policy can grant these calls instead of the role's policies. `None` if there is no such policy or role.
fn registry_decision(account: &Account<'_>, actor: &Actor, action: &str, repository: &str) -> Option<Decision> {
    let Caller::Role(role) = &actor.caller else { return None };
    let role = account.policies.role(account, role)?;
    let response: Value = account.read("ecr:GetRegistryPolicy", &json!({})).ok()?;
    let policy = Policy::parse("the registry's policy", response["policyText"].as_str()?);
    let request =
        Request { principal: Principal::Role(&role), action, resource: Some(repository), context: &actor.context };
    Some(request.decide(&policy))
}
