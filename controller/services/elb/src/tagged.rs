//! Declares load balancers, their parts and certificates to the Resource Groups Tagging API.

use drydock_kit::taggable::{Notation, Taggable};

use crate::{acm, tags};

pub(crate) const TAGGABLE: &[Taggable] = &[
    Taggable {
        package: "elasticloadbalancingv2",
        request: |retagging| retagging.request([retagging.arn]),
        ..Taggable::new("elasticloadbalancing", Notation::usual("ResourceArns"))
            .written_by("AddTags", "RemoveTags")
            .listed_by(tags::all_tagged)
    },
    Taggable::new("acm", Notation { keys: "Tags", ..Notation::usual("CertificateArn") })
        .written_by("AddTagsToCertificate", "RemoveTagsFromCertificate")
        .listed_by(acm::all_tagged),
];
