//! Declares file systems and the recorded resources to the Resource Groups Tagging API.

use drydock_kit::table::Records;
use drydock_kit::table::rows::text;
use drydock_kit::taggable::{Notation, Resources, Taggable, tagged};
use drydock_kit::{Query, Tagged};
use drydock_model::arn::partition;

use crate::{codestar_connections, efs, redshift, ssm, wafv2, xray};

const SSM: Taggable =
    Taggable::new("ssm", Notation::usual("ResourceId")).written_by("AddTagsToResource", "RemoveTagsFromResource");

pub(crate) const TAGGABLE: &[Taggable] = &[
    Taggable::table("redshift", &redshift::TABLE).written_by("CreateTags", "DeleteTags"),
    Taggable::table("elasticfilesystem", &efs::TABLE).by_name(),
    Taggable {
        // The type follows the scope, as in `regional/webacl`.
        resources: Resources::Table(&wafv2::TABLE, |path| Some(path.split('/').take(2).collect::<Vec<_>>().join("/"))),
        ..Taggable::table("wafv2", &wafv2::TABLE)
    },
    Taggable::table("codestar-connections", &codestar_connections::TABLE),
    Taggable::table("xray", &xray::TABLE),
    Taggable {
        request: |retagging| retagging.request_with_type("Document", retagging.path),
        ..SSM.under("document/").listed_by(|query| of_ssm(query, "document", "Name"))
    },
    Taggable {
        request: |retagging| retagging.request_with_type("Association", retagging.path),
        ..SSM.under("association/").listed_by(|query| of_ssm(query, "association", "AssociationId"))
    },
];

/// These resources have no field for their ARN.
fn of_ssm(&Query { state, scope, .. }: &Query<'_>, kind: &str, id_field: &str) -> Vec<Tagged> {
    let records = Records::new(&ssm::TABLE, state, scope);
    let start = format!("arn:{}:ssm:{}:{}:{kind}", partition(&scope.region), scope.region, scope.account);
    records
        .all(records.kind(kind))
        .into_iter()
        .map(|record| {
            tagged(format!("{start}/{}", text(&record.members, id_field)), &format!("ssm:{kind}"), record.tags)
        })
        .collect()
}
