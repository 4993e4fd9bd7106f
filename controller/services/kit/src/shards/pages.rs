//! Pages of records. Each document's name stays in memory while its body is on the disk, so small records share a document. A page has
//! the name of its last record, and a search for any of its positions therefore finds it first.

use super::{Shard, ShardRecord, footprint, record_name};
use crate::{Apply, SCHEMA_FAIR_STORES};

/// The footprint of the records that make a page. Reading one record decodes its whole page.
const PAGE_BYTES: u64 = 64 * 1_024;

/// Stores a shard's newest record, alone or as the end of a page. The caller stores the shard.
pub(super) fn store(apply: &mut Apply<'_>, shard: &mut Shard, mut record: ShardRecord) {
    if apply.schema >= SCHEMA_FAIR_STORES {
        if shard.loose_bytes == 0 {
            shard.loose_from = record.position;
        }
        shard.loose_bytes += footprint(&record);
    }
    if shard.loose_bytes >= PAGE_BYTES {
        record.preceding = shard.records_and_gaps(apply.state, apply.scope, shard.loose_from).collect();
        // A gap must stay a document of its own, and a page can't span it.
        let after_gaps = record.preceding.iter().rposition(ShardRecord::is_gap).map_or(0, |gap| gap + 1);
        record.preceding.drain(..after_gaps);
        for loose in &record.preceding {
            apply.remove_document::<ShardRecord>(apply.scope, &record_name(shard, loose.position));
        }
        shard.loose_bytes = 0;
    }
    apply.put_document(apply.scope, &record_name(shard, record.position), &record);
}

/// The records of a document, in their order.
pub(super) fn unpack(mut last: ShardRecord) -> impl Iterator<Item = ShardRecord> {
    std::mem::take(&mut last.preceding).into_iter().chain([last])
}
