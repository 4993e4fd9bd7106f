//! Declares IAM's resources to the Resource Groups Tagging API.

use drydock_kit::taggable::{Notation, Taggable, lists_global_resources};
use drydock_kit::{Document, Query, Tagged};

use crate::proto::iam::{InstanceProfile, Policy, Tag};
use crate::{everywhere, recorded};

pub(crate) const TAGGABLE: &[Taggable] = &[
    // AWS tags roles and users through this API, but doesn't list them.
    kind("role/", "RoleName").written_by("TagRole", "UntagRole").by_name(),
    kind("user/", "UserName").written_by("TagUser", "UntagUser").by_name(),
    kind("policy/", "PolicyArn").written_by("TagPolicy", "UntagPolicy").listed_by(policies),
    kind("instance-profile/", "InstanceProfileName")
        .written_by("TagInstanceProfile", "UntagInstanceProfile")
        .by_name()
        .listed_by(instance_profiles),
    Taggable { has_short_arns: true, ..Taggable::table("iam", &recorded::TABLE) }
        .under("oidc-provider/")
        .named_in("OpenIDConnectProviderArn")
        .written_by("TagOpenIDConnectProvider", "UntagOpenIDConnectProvider"),
];

const fn kind(prefix: &'static str, field: &'static str) -> Taggable {
    Taggable { prefix, has_short_arns: true, ..Taggable::new("iam", Notation::usual(field)) }
}

fn policies(query: &Query<'_>) -> Vec<Tagged> {
    list::<Policy>(query, "iam:policy", |policy| (policy.arn(), &policy.tags))
}

fn instance_profiles(query: &Query<'_>) -> Vec<Tagged> {
    list::<InstanceProfile>(query, "iam:instance-profile", |profile| (profile.arn(), &profile.tags))
}

fn list<D: Document>(query: &Query<'_>, kind: &str, parts: fn(&D) -> (&str, &[Tag])) -> Vec<Tagged> {
    if !lists_global_resources(query.scope) {
        return Vec::new();
    }
    let documents: Vec<D> = query.state.documents(&everywhere(query.scope), "");
    documents
        .iter()
        .map(parts)
        .map(|(arn, tags)| Tagged::new(arn.to_owned(), kind, tags.iter().map(|tag| (tag.key(), tag.value()))))
        .collect()
}
