//! Whether the owner of an object lets everybody read it, by the bucket's policy or by the object's ACL. Changes nothing.

use drydock_kit::Query;
use drydock_kit::resources::text;
use drydock_kit::table::rows::items;
use drydock_kit::table::{Members, Records};
use drydock_policy::{Context, Decision, Effect, Policy, Principal, Request};
use serde_json::Value;

use super::buckets::arn_of;
use super::setting_rules::{blocks, bucket_in, stored};
use super::settings::{GROUPS, POLICY};
use super::{TABLE, objects};

/// Whether anybody may make this request of GetObject or HeadObject. A policy that depends on a fact that isn't known makes nothing
/// public.
///
/// The public access block counts only under the setting `like_aws`. Every new bucket has one, and without that setting it doesn't
/// keep the owner from putting a public policy or ACL either.
#[must_use]
pub fn is_public_object(query: &Query<'_>, request: &Value, referer: Option<&str>) -> bool {
    let Some((bucket, fields)) = bucket_in(query, request).zip(request.as_object()) else { return false };
    let is_blocked = |switch: &str| query.state.settings().like_aws && blocks(query, &bucket.name, switch);
    let written = stored(query, &bucket.name, &POLICY);
    let policy = written["Policy"].as_str().map(|text| Policy::parse("the bucket's policy", text)).unwrap_or_default();
    let mut context = Context::default();
    context.set("aws:SecureTransport", "true");
    context.set_all("aws:Referer", referer);
    let resource = format!("{}/{}", arn_of(bucket.region(), &bucket.name), text(&request["Key"]));
    let action = if fields.contains_key("VersionId") { "s3:GetObjectVersion" } else { "s3:GetObject" };
    let read = Request { principal: Principal::Anonymous, action, resource: Some(&resource), context: &context };
    let may_be_denied = matches!(read.effect_of(&policy), Some((Effect::Deny, _)));
    let by_policy = read.decide(&policy) == Decision::Allowed && !is_blocked("RestrictPublicBuckets");
    !may_be_denied && (by_policy || (has_public_acl(query, fields) && !is_blocked("IgnorePublicAcls")))
}

fn has_public_acl(query: &Query<'_>, request: &Members) -> bool {
    let everybody = format!("{GROUPS}/global/AllUsers");
    let lets_read = |grant: &Value| {
        grant["Grantee"]["URI"] == everybody && matches!(grant["Permission"].as_str(), Some("READ" | "FULL_CONTROL"))
    };
    let acl = objects::acl(&Records::new(&TABLE, query.state, query.scope), request);
    acl.is_ok_and(|acl| items(&acl, "Grants").iter().any(lets_read))
}
