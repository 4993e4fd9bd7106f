//! Declares projects and report groups to the Resource Groups Tagging API.

use drydock_kit::taggable::{Notation, Taggable, Writes};

use crate::table::TABLE;

const ANY: Taggable = Taggable {
    notation: Notation { tags: "tags", pair: TABLE.tagging.pair, ..Notation::usual("arn") },
    ..Taggable::table("codebuild", &TABLE)
};

pub(crate) const TAGGABLE: &[Taggable] = &[
    Taggable { writes: Writes::Replace("UpdateProject"), ..ANY.under("project/").named_in("name").by_name() },
    Taggable { writes: Writes::Replace("UpdateReportGroup"), ..ANY.under("report-group/") },
];
