//! Whether the owner of an object lets everybody read it, or a distribution, by the bucket's policy or by the object's ACL. Changes
//! nothing.

use drydock_kit::Query;
use drydock_kit::authorization::Permission;
use drydock_kit::resources::text;
use drydock_kit::table::rows::items;
use drydock_kit::table::{Members, Records};
use drydock_policy::{Context, Decision, Document, Effect, Policy, Principal, Request};
use serde_json::Value;

use super::buckets::arn_of;
use super::setting_rules::{blocks, bucket_in, stored};
use super::settings::{ACL, GROUPS, POLICY};
use super::{TABLE, objects};

/// Who reads a bucket without credentials of the account.
#[derive(Debug, Clone, Copy)]
pub enum Outsider<'a> {
    /// A client without a signature.
    Anybody,
    /// The distribution with this ARN, through an origin access control.
    Distribution(&'a str),
    /// An origin access identity.
    Identity {
        /// Its id.
        id: &'a str,
        /// Its canonical user.
        canonical_user: &'a str,
    },
}

/// An outsider's request, with the headers that policies can ask for.
#[derive(Debug, Clone, Copy)]
pub struct OutsideRead<'a> {
    /// Who makes it.
    pub reader: Outsider<'a>,
    /// Its `Referer`.
    pub referer: Option<&'a str>,
    /// Its `User-Agent`, if that is known.
    pub user_agent: Option<&'a str>,
}

/// Whether anybody may make this request of GetObject or HeadObject. A policy that depends on a fact that isn't known makes nothing
/// public.
#[must_use]
pub fn is_public_object(query: &Query<'_>, request: &Value, referer: Option<&str>) -> bool {
    OutsideRead { reader: Outsider::Anybody, referer, user_agent: None }.may_get(query, request)
}

/// Like [`is_public_object`], for the other requests about a bucket's objects, which need this permission.
#[must_use]
pub fn is_public_request(query: &Query<'_>, request: &Value, permission: &Permission, referer: Option<&str>) -> bool {
    let action = permission.action_in_policies();
    let needed_grant = match action {
        "s3:ListBucket" | "s3:ListBucketVersions" | "s3:ListBucketMultipartUploads" => Some("READ"),
        "s3:PutObject" | "s3:DeleteObject" => Some("WRITE"),
        _ => None,
    };
    let by_acl = || {
        let (acl, everybody) = (stored(query, &text(&request["Bucket"]), &ACL), format!("{GROUPS}/global/AllUsers"));
        let grants = acl["Grants"].as_array().into_iter().flatten();
        let mut public = grants.filter(|grant| grant["Grantee"]["URI"] == everybody).map(|grant| &grant["Permission"]);
        needed_grant.is_some_and(|needed| public.any(|granted| *granted == needed || *granted == "FULL_CONTROL"))
    };
    let anybody = OutsideRead { reader: Outsider::Anybody, referer, user_agent: None };
    permission.resources.iter().all(|arn| {
        let path = arn.find('/').map_or("", |at| &arn[at..]);
        anybody.is_allowed(query, request, action, path, by_acl)
    })
}

impl OutsideRead<'_> {
    /// Whether the reader may make this request of GetObject or HeadObject.
    #[must_use]
    pub fn may_get(&self, query: &Query<'_>, request: &Value) -> bool {
        let Some(fields) = request.as_object() else { return false };
        let action = if fields.contains_key("VersionId") { "s3:GetObjectVersion" } else { "s3:GetObject" };
        let path = format!("/{}", text(&request["Key"]));
        self.is_allowed(query, request, action, &path, || self.has_grant(query, fields))
    }

    /// Whether the bucket's policy might allow the reader an action on some object. Each of its resources stands for the keys that it
    /// covers.
    #[must_use]
    pub fn may_use_any(&self, query: &Query<'_>, bucket: &str, action: &str) -> bool {
        let request = serde_json::json!({ "Bucket": bucket });
        let Some(found) = bucket_in(query, &request) else { return false };
        let written = stored(query, &found.name, &POLICY);
        let Ok(policy) = Document::parse(&text(&written["Policy"])) else { return false };
        let prefix = format!(":::{bucket}/");
        let statements = policy.statements().into_iter().flatten();
        let resources = statements.flat_map(|one| one.resources().iter().chain(one.excepted_resources()));
        let keys = resources.filter_map(|resource| Some(resource.split_once(&prefix)?.1));
        // A statement may name no key of this bucket. Only a `NotResource` that excepts all keys excepts the key `*`.
        let mut keys = keys.chain(["index.html", "*"]);
        keys.any(|key| self.is_allowed(query, &request, action, &format!("/{key}"), || false))
    }

    /// Whether the reader may list the request's bucket. If not, S3 doesn't tell it that a key is missing.
    #[must_use]
    pub fn may_list(&self, query: &Query<'_>, request: &Value) -> bool {
        self.is_allowed(query, request, "s3:ListBucket", "", || false)
    }

    fn is_allowed(
        &self,
        query: &Query<'_>,
        request: &Value,
        action: &str,
        path: &str,
        by_acl: impl Fn() -> bool,
    ) -> bool {
        let Some(bucket) = bucket_in(query, request) else { return false };
        let written = stored(query, &bucket.name, &POLICY);
        let policy =
            written["Policy"].as_str().map(|text| Policy::parse("the bucket's policy", text)).unwrap_or_default();
        let mut context = Context::default();
        context.set("aws:SecureTransport", "true");
        context.set_all("aws:Referer", self.referer);
        if let Some(user_agent) = self.user_agent {
            context.set("aws:UserAgent", user_agent);
        }
        let identity_arn;
        let principal = match self.reader {
            Outsider::Anybody => Principal::Anonymous,
            Outsider::Distribution(arn) => {
                context.set("aws:SourceArn", arn);
                context.set("aws:SourceAccount", &query.scope.account);
                Principal::Service { name: "cloudfront.amazonaws.com", region: bucket.region() }
            }
            Outsider::Identity { id, canonical_user } => {
                identity_arn = format!("arn:aws:iam::cloudfront:user/CloudFront Origin Access Identity {id}");
                Principal::OriginIdentity { arn: &identity_arn, canonical_user }
            }
        };
        let resource = arn_of(bucket.region(), &bucket.name) + path;
        let read = Request { principal, action, resource: Some(&resource), context: &context };
        if !matches!(self.reader, Outsider::Anybody) {
            // The owner has chosen this reader, so a fact that only AWS knows doesn't count against it.
            return match read.decide(&policy) {
                Decision::Denied(refusal) => refusal.statement.is_none() && by_acl(),
                Decision::Allowed | Decision::Undecided(_) => true,
            };
        }
        let is_blocked = |switch: &str| blocks(query, &bucket.name, switch);
        let may_be_denied = matches!(read.effect_of(&policy), Some((Effect::Deny, _)));
        let by_policy = read.decide(&policy) == Decision::Allowed && !is_blocked("RestrictPublicBuckets");
        !may_be_denied && (by_policy || (by_acl() && !is_blocked("IgnorePublicAcls")))
    }

    fn has_grant(&self, query: &Query<'_>, request: &Members) -> bool {
        let everybody = format!("{GROUPS}/global/AllUsers");
        let is_reader = |grantee: &Value| {
            let is_identity =
                matches!(self.reader, Outsider::Identity { canonical_user, .. } if grantee["ID"] == canonical_user);
            is_identity || grantee["URI"] == everybody
        };
        let lets_read = |grant: &Value| {
            is_reader(&grant["Grantee"]) && matches!(grant["Permission"].as_str(), Some("READ" | "FULL_CONTROL"))
        };
        let acl = objects::acl(&Records::new(&TABLE, query.state, query.scope), request);
        acl.is_ok_and(|acl| items(&acl, "Grants").iter().any(lets_read))
    }
}
