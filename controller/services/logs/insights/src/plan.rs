//! A parsed query. Data only.

use regex::Regex;

use crate::aggregates::Aggregate;
use crate::expression::Expression;

/// The index of a field in a row.
pub(crate) type Slot = usize;

/// The fields that every query has, in the order of their slots.
pub(crate) const FIXED_FIELDS: [&str; 2] = ["@timestamp", "@ptr"];
pub(crate) const TIMESTAMP: Slot = 0;
pub(crate) const POINTER: Slot = 1;

/// A valid query.
#[derive(Debug)]
pub struct Query {
    /// The name of each slot. The slots of intermediate values have an empty name.
    pub(crate) fields: Vec<String>,
    /// At least one stage. Only the last stage ends with [`End::Result`].
    pub(crate) stages: Vec<Stage>,
    pub(crate) columns: Vec<Slot>,
    pub(crate) limit: Option<usize>,
}

#[derive(Debug, Default)]
pub(crate) struct Stage {
    pub(crate) steps: Vec<Step>,
    pub(crate) order: Vec<SortKey>,
    pub(crate) end: End,
}

/// A command that looks at one row.
#[derive(Debug)]
pub(crate) enum Step {
    Assign(Slot, Expression),
    Filter(Expression),
    /// `targets` has the slot of each group of the pattern, starting with group 0.
    Parse {
        source: Slot,
        pattern: Regex,
        targets: Vec<Option<Slot>>,
    },
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct SortKey {
    pub(crate) slot: Slot,
    pub(crate) is_descending: bool,
}

#[derive(Debug, Default)]
pub(crate) enum End {
    #[default]
    Result,
    Dedup(Vec<Slot>),
    Stats {
        aggregates: Vec<Aggregate>,
        keys: Vec<(Slot, Expression)>,
    },
}
