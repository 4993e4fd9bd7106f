//! Declares EC2's resources to the Resource Groups Tagging API.

use drydock_kit::table::Records;
use drydock_kit::table::rows::text;
use drydock_kit::taggable::{Notation, Taggable};
use drydock_kit::{Query, Tagged};

use crate::autoscaling::instances::instances;
use crate::lists::arn;
use crate::recorded::TABLE;
use crate::tags::all_tagged;

const NOTATION: Notation = Notation { keys: "Tags", ..Notation::usual("Resources") };

/// As on AWS, Auto Scaling groups aren't among them.
pub(crate) const TAGGABLE: &[Taggable] = &[Taggable {
    request: |retagging| retagging.request([retagging.name()]),
    ..Taggable::new("ec2", NOTATION).written_by("CreateTags", "DeleteTags").listed_by(resources)
}];

/// The machines of groups and capacity providers inherit their tags, so they have no document for them.
fn resources(query: &Query<'_>) -> Vec<Tagged> {
    let mut resources = all_tagged(query);
    for (machine, tags) in instances(&Records::new(&TABLE, query.state, query.scope)) {
        let arn = arn(query.scope, "instance", text(&machine, "InstanceId"));
        resources.push(Tagged::new(arn, "ec2:instance", tags.iter().map(|tag| (tag.key(), tag.value()))));
    }
    resources
}
