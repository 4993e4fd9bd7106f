//! Declares buckets to the Resource Groups Tagging API.

use drydock_kit::table::Records;
use drydock_kit::table::rows::{Row as _, items, set};
use drydock_kit::taggable::{Notation, Taggable, Writes, tagged_in_json};
use drydock_kit::{Query, Tagged};
use serde_json::json;

use super::TABLE;
use super::buckets::Bucket;
use super::settings::TAGGING;

pub(crate) const BUCKETS: Taggable = Taggable {
    writes: Writes::Replace("PutBucketTagging"),
    request: |retagging| json!({ "Bucket": retagging.path, "Tagging": { "TagSet": retagging.field().1 } }),
    has_short_arns: true,
    is_kept_at_home: true,
    ..Taggable::new("s3", Notation::usual("Bucket")).listed_by(buckets)
};

/// A bucket is listed in the region that it names, wherever it is kept.
fn buckets(query: &Query<'_>) -> Vec<Tagged> {
    let mut resources = Vec::new();
    for scope in query.state.scopes().filter(|scope| scope.account == query.scope.account) {
        let records = Records::new(&TABLE, query.state, scope);
        for (_, bucket) in Bucket::under(&records, "").filter(|(_, bucket)| bucket.region() == query.scope.region) {
            // The bucket exists, so the read is only refused if there are no tags.
            let tagging = TAGGING.get(&records, &set(json!({ "Bucket": bucket.name }))).unwrap_or_default();
            resources.push(tagged_in_json(bucket.arn(), "s3:bucket", items(&tagging, "TagSet")));
        }
    }
    resources
}
