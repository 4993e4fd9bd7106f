//! Declares APIs and their parts to the Resource Groups Tagging API.

use drydock_kit::table::Table;
use drydock_kit::taggable::{Resources, Taggable};

use crate::{http, rest};

pub(crate) const TAGGABLE: &[Taggable] = &[of_table(&rest::TABLE), of_table(&http::TABLE)];

const fn of_table(table: &'static Table) -> Taggable {
    // Types alternate with ids, so the type of `/restapis/a1/stages/live` is `restapis/stages`.
    let resources =
        Resources::Table(table, |path| Some(path.split('/').skip(1).step_by(2).collect::<Vec<_>>().join("/")));
    Taggable { resources, has_short_arns: true, ..Taggable::table("apigateway", table) }
}
