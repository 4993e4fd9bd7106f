//! Declares hosted zones and health checks to the Resource Groups Tagging API.

use drydock_kit::table::Records;
use drydock_kit::taggable::{Notation, Taggable, lists_global_resources, tagged};
use drydock_kit::{Query, Tagged};
use drydock_model::arn::partition;

use super::{HEALTH_CHECK, TABLE, ZONE, global, text};

const NOTATION: Notation = Notation { tags: "AddTags", keys: TABLE.tagging.keys, ..Notation::usual("ResourceId") };
const ANY: Taggable = Taggable {
    has_short_arns: true,
    ..Taggable::new("route53", NOTATION).written_by("ChangeTagsForResource", "ChangeTagsForResource")
};

pub(crate) const ZONES: Taggable = Taggable {
    request: |retagging| retagging.request_with_type("hostedzone", retagging.path),
    ..ANY.under("hostedzone/").listed_by(|query| list(query, ZONE, "hostedzone"))
};

pub(crate) const HEALTH_CHECKS: Taggable = Taggable {
    request: |retagging| retagging.request_with_type("healthcheck", retagging.path),
    ..ANY.under("healthcheck/").listed_by(|query| list(query, HEALTH_CHECK.name, "healthcheck"))
};

fn list(query: &Query<'_>, kind: &str, resource_type: &str) -> Vec<Tagged> {
    if !lists_global_resources(query.scope) {
        return Vec::new();
    }
    let mut resources = Vec::new();
    for region in global::regions(&Records::new(&TABLE, query.state, query.scope)) {
        for record in region.all(region.kind(kind)) {
            let id = text(&record.members, "Id").trim_start_matches("/hostedzone/");
            let arn = format!("arn:{}:route53:::{resource_type}/{id}", partition(&query.scope.region));
            resources.push(tagged(arn, &format!("route53:{resource_type}"), record.tags));
        }
    }
    resources
}
