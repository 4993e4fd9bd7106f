//! Runs a query over events, which may arrive in any order.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use crate::aggregates::{Accumulator, Aggregate};
use crate::event::Event;
use crate::expression::Expression;
use crate::limits::{ROWS_DEFAULT, STAGE_BYTES_MAX};
use crate::plan::{End, POINTER, Query, Slot, SortKey, Stage, Step, TIMESTAMP};
use crate::value::{Row, Value, row_size};

/// The names and values of the fields that a row of the result has.
pub type ResultRow = Vec<(String, String)>;

/// A query needs too much memory.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("The query needs more than {} MiB. Add a filter or a limit, or shorten the time range.", STAGE_BYTES_MAX >> 20)]
pub struct TooLarge;

/// A running query.
#[derive(Debug)]
pub struct Execution {
    query: Query,
    limit: usize,
    collector: Collector,
    matched: u64,
}

/// The rows or groups at the end of one stage.
#[derive(Debug, Default)]
struct Collector {
    rows: Vec<Row>,
    groups: BTreeMap<Vec<Option<String>>, Group>,
    bytes: usize,
}

#[derive(Debug)]
struct Group {
    row: Row,
    accumulators: Vec<Accumulator>,
}

impl Execution {
    /// `limit` is the request's limit, which applies beside the query's own.
    #[must_use]
    pub fn new(query: Query, limit: Option<usize>) -> Self {
        let limit = limit.into_iter().chain(query.limit).min().unwrap_or(ROWS_DEFAULT);
        Self { query, limit, collector: Collector::default(), matched: 0 }
    }

    /// Examines an event.
    ///
    /// # Errors
    /// The query needs too much memory.
    pub fn push(&mut self, event: &Event<'_>) -> Result<(), TooLarge> {
        let stage = &self.query.stages[0];
        let Some(row) = run_steps(stage, event.row(&self.query.fields)) else { return Ok(()) };
        self.matched += 1;
        self.collector.push(stage, row, self.limit)
    }

    /// The number of events that have passed the filters.
    #[must_use]
    pub fn matched(&self) -> u64 {
        self.matched
    }

    /// The result for all events so far.
    ///
    /// # Errors
    /// The query needs too much memory.
    pub fn finish(self) -> Result<Vec<ResultRow>, TooLarge> {
        let mut rows = self.collector.finish(&self.query.stages[0], self.limit);
        for stage in &self.query.stages[1..] {
            let mut collector = Collector::default();
            for row in rows.into_iter().filter_map(|row| run_steps(stage, row)) {
                collector.push(stage, row, self.limit)?;
            }
            rows = collector.finish(stage, self.limit);
        }
        let mut results = Vec::new();
        let mut bytes = 0;
        for row in rows {
            let field =
                |slot: &Slot| Some((self.query.fields[*slot].clone(), row[*slot].as_ref()?.text().into_owned()));
            let result: ResultRow = self.query.columns.iter().filter_map(field).collect();
            // Every row repeats the names of its fields, which can be long.
            bytes += result.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
            if bytes > STAGE_BYTES_MAX {
                return Err(TooLarge);
            }
            results.push(result);
        }
        Ok(results)
    }
}

/// `None` if a filter drops the row.
fn run_steps(stage: &Stage, mut row: Row) -> Option<Row> {
    for step in &stage.steps {
        match step {
            Step::Assign(slot, expression) => row[*slot] = expression.evaluate(&row),
            Step::Filter(condition) if condition.holds(&row) => {}
            Step::Filter(_) => return None,
            Step::Parse { source, pattern, targets } => {
                let Some(text) = text_at(&row, *source) else { continue };
                let Some(captures) = pattern.captures(&text) else { continue };
                for (capture, slot) in captures.iter().zip(targets).filter_map(|(capture, slot)| capture.zip(*slot)) {
                    row[slot] = Some(Value::Text(capture.as_str().to_owned()));
                }
            }
        }
    }
    Some(row)
}

fn text_at(row: &[Option<Value>], slot: Slot) -> Option<String> {
    row[slot].as_ref().map(|value| value.text().into_owned())
}

/// Rows with equal keys are ordered by time, the newest first unless the last key ascends.
fn compare(order: &[SortKey], left: &[Option<Value>], right: &[Option<Value>]) -> Ordering {
    let is_descending = order.last().is_none_or(|key| key.is_descending);
    let tiebreakers = [TIMESTAMP, POINTER].map(|slot| SortKey { slot, is_descending });
    for key in order.iter().chain(&tiebreakers) {
        let ordering = match (&left[key.slot], &right[key.slot]) {
            // The id of an event has too many digits for a number.
            (Some(left), Some(right)) if key.slot == POINTER => left.text().cmp(&right.text()),
            (Some(left), Some(right)) => left.order(right),
            (left, right) => left.is_some().cmp(&right.is_some()),
        };
        if ordering.is_ne() {
            return if key.is_descending { ordering.reverse() } else { ordering };
        }
    }
    Ordering::Equal
}

impl Collector {
    fn push(&mut self, stage: &Stage, row: Row, limit: usize) -> Result<(), TooLarge> {
        if let End::Stats { aggregates, keys } = &stage.end {
            self.aggregate(aggregates, keys, &row);
            return if self.bytes > STAGE_BYTES_MAX { Err(TooLarge) } else { Ok(()) };
        }
        self.bytes += row_size(&row);
        self.rows.push(row);
        let has_surplus = matches!(stage.end, End::Result) && self.rows.len() / 2 > limit;
        if has_surplus || self.bytes > STAGE_BYTES_MAX {
            self.prune(stage, limit);
            // Without some free room, every further row would cause a sort.
            if self.bytes > STAGE_BYTES_MAX / 4 * 3 {
                return Err(TooLarge);
            }
        }
        Ok(())
    }

    fn aggregate(&mut self, aggregates: &[Aggregate], keys: &[(Slot, Expression)], row: &[Option<Value>]) {
        let mut key_row: Row = vec![None; row.len()];
        for (slot, expression) in keys {
            key_row[*slot] = expression.evaluate(row);
        }
        let key = keys.iter().map(|(slot, _)| text_at(&key_row, *slot)).collect();
        let group = self.groups.entry(key).or_insert_with(|| {
            self.bytes += 2 * row_size(&key_row) + aggregates.len() * size_of::<Accumulator>();
            Group { row: key_row, accumulators: aggregates.iter().map(|call| call.initial.clone()).collect() }
        });
        for (call, accumulator) in aggregates.iter().zip(&mut group.accumulators) {
            if let Some(value) = call.argument.evaluate(row) {
                self.bytes += accumulator.add(value, row);
            }
        }
    }

    /// Sorts the rows, and drops those that can't be part of the stage's result.
    fn prune(&mut self, stage: &Stage, limit: usize) {
        self.rows.sort_by(|left, right| compare(&stage.order, left, right));
        if let End::Dedup(slots) = &stage.end {
            let mut seen = BTreeSet::new();
            // As on AWS, a row that lacks one of the fields is never a duplicate.
            self.rows.retain(|row| {
                let key: Option<Vec<String>> = slots.iter().map(|slot| text_at(row, *slot)).collect();
                key.is_none_or(|key| seen.insert(key))
            });
        } else {
            self.rows.truncate(limit);
        }
        self.bytes = self.rows.iter().map(|row| row_size(row)).sum();
    }

    fn finish(mut self, stage: &Stage, limit: usize) -> Vec<Row> {
        let End::Stats { aggregates, .. } = &stage.end else {
            self.prune(stage, limit);
            return self.rows;
        };
        // In reverse, the newest bin comes first.
        for Group { mut row, accumulators } in self.groups.into_values().rev() {
            for (call, accumulator) in aggregates.iter().zip(accumulators) {
                row[call.slot] = accumulator.result();
            }
            self.rows.push(row);
        }
        self.rows
    }
}
