//! Parses the commands of a query.

mod expressions;
mod scanner;

use regex::{Regex, RegexBuilder};
use scanner::Scanner;

use crate::aggregates::Aggregate;
use crate::expression::Expression;
use crate::limits::{FIELDS_MAX, PATTERN_BYTES_MAX, PATTERNS_MAX, QUERY_CHARS_MAX, ROWS_MAX};
use crate::plan::{End, FIXED_FIELDS, POINTER, Query, Slot, SortKey, Stage, Step, TIMESTAMP};

/// Why a query can't run.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// The query is wrong.
    #[error("{0}")]
    Malformed(String),
    /// The query may be valid on AWS.
    #[error("Drydock's Logs Insights doesn't support {0}.")]
    Unsupported(String),
}

type Parsed<T> = Result<T, QueryError>;

fn check_bound(count: usize, max: usize, noun: &str) -> Parsed<()> {
    if count > max { Err(QueryError::Unsupported(format!("more than {max} {noun} in a query"))) } else { Ok(()) }
}

struct Parser<'a> {
    scanner: Scanner<'a>,
    query: Query,
    stage: Stage,
    /// The columns of the last `display`, which replace all others.
    displayed: Option<Vec<Slot>>,
    /// The calls so far, while the parser is in a place that allows them.
    aggregates: Option<Vec<Aggregate>>,
    depth: usize,
    operators: usize,
    patterns: usize,
}

impl Query {
    /// Parses a query.
    ///
    /// # Errors
    /// The query is wrong, or uses a part of the language that this crate lacks.
    pub fn parse(text: &str) -> Result<Self, QueryError> {
        check_bound(text.chars().count(), QUERY_CHARS_MAX, "characters")?;
        let fields = FIXED_FIELDS.map(str::to_owned).to_vec();
        let query = Self { fields, stages: Vec::new(), columns: Vec::new(), limit: None };
        let mut parser = Parser {
            scanner: Scanner::new(text),
            query,
            stage: Stage::default(),
            displayed: None,
            aggregates: None,
            depth: 0,
            operators: 0,
            patterns: 0,
        };
        while !parser.scanner.rest().is_empty() {
            parser.command()?;
            if !parser.scanner.rest().is_empty() {
                parser.scanner.require("|")?;
            }
        }
        parser.finish()
    }
}

impl Parser<'_> {
    fn finish(mut self) -> Parsed<Query> {
        let chosen = std::mem::take(&mut self.query.columns);
        let mut columns = self.displayed.take().unwrap_or(chosen);
        if columns.is_empty() {
            columns = vec![TIMESTAMP, self.slot("@message")?];
        }
        for slot in columns.into_iter().chain([POINTER]) {
            if !self.query.columns.contains(&slot) {
                self.query.columns.push(slot);
            }
        }
        self.end_stage(End::Result);
        Ok(self.query)
    }

    fn command(&mut self) -> Parsed<()> {
        let name = self.scanner.word().ok_or_else(|| self.scanner.expected("a command"))?;
        match name.to_ascii_lowercase().as_str() {
            "fields" => {
                let slots = self.list(Self::assignment)?;
                self.query.columns.extend(slots);
            }
            "display" => self.displayed = Some(self.list(Self::assignment)?),
            "filter" => {
                let condition = self.expression()?;
                self.stage.steps.push(Step::Filter(condition));
            }
            "parse" => self.extraction()?,
            "stats" => self.stats()?,
            "sort" => {
                self.scanner.accept("by");
                self.stage.order = self.list(Self::sort_key)?;
            }
            "dedup" => {
                let slots = self.list(Self::field)?;
                let order = self.stage.order.clone();
                self.end_stage(End::Dedup(slots));
                self.stage.order = order;
            }
            // A limit applies to the result, wherever it stands.
            "limit" => {
                let error = self.scanner.expected(&format!("a limit from 1 to {ROWS_MAX}"));
                let limit = self.scanner.word().and_then(|word| word.parse::<usize>().ok());
                self.query.limit = Some(limit.filter(|limit| (1..=ROWS_MAX).contains(limit)).ok_or(error)?);
            }
            _ => return Err(QueryError::Unsupported(format!("the command {name}"))),
        }
        Ok(())
    }

    fn end_stage(&mut self, end: End) {
        self.stage.end = end;
        self.query.stages.push(std::mem::take(&mut self.stage));
    }

    /// One or more items, separated by commas.
    fn list<T>(&mut self, item: fn(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.scanner.accept(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// The slot of a field. An empty name always gets a new slot.
    fn slot(&mut self, name: &str) -> Parsed<Slot> {
        let fields = &mut self.query.fields;
        if let Some(slot) = fields.iter().position(|known| known == name && !name.is_empty()) {
            return Ok(slot);
        }
        fields.push(name.to_owned());
        check_bound(fields.len(), FIELDS_MAX, "fields")?;
        Ok(fields.len() - 1)
    }

    fn field(&mut self) -> Parsed<Slot> {
        let name = self.scanner.name()?;
        self.slot(&name)
    }

    /// An expression and the slot of its result. Without `as`, the text of the expression is the field's name.
    fn named_expression(&mut self) -> Parsed<(Slot, Expression)> {
        let start = self.scanner;
        let expression = self.expression()?;
        let text = self.scanner.since(start);
        if self.scanner.accept("as") {
            return Ok((self.field()?, expression));
        }
        match expression {
            Expression::Field(slot) if !self.query.fields[slot].is_empty() => Ok((slot, expression)),
            _ => Ok((self.slot(text)?, expression)),
        }
    }

    fn assignment(&mut self) -> Parsed<Slot> {
        let (slot, expression) = self.named_expression()?;
        self.stage.steps.push(Step::Assign(slot, expression));
        Ok(slot)
    }

    /// The key gets a slot of its own, because rows are sorted only at the end of their stage.
    fn sort_key(&mut self) -> Parsed<SortKey> {
        let expression = self.expression()?;
        let slot = self.slot("")?;
        self.stage.steps.push(Step::Assign(slot, expression));
        Ok(SortKey { slot, is_descending: !self.scanner.accept("asc") && self.scanner.accept("desc") })
    }

    fn stats(&mut self) -> Parsed<()> {
        let error = self.scanner.expected("an aggregate function");
        self.aggregates = Some(Vec::new());
        let outputs = self.list(Self::named_expression)?;
        let aggregates = self.aggregates.take().filter(|calls| !calls.is_empty()).ok_or(error)?;
        let keys = if self.scanner.accept("by") { self.list(Self::named_expression)? } else { Vec::new() };
        self.query.columns = keys.iter().chain(&outputs).map(|(slot, _)| *slot).collect();
        self.displayed = None;
        self.end_stage(End::Stats { aggregates, keys });
        self.stage.steps.extend(outputs.into_iter().map(|(slot, expression)| Step::Assign(slot, expression)));
        Ok(())
    }

    /// The command `parse`.
    fn extraction(&mut self) -> Parsed<()> {
        let source =
            if self.scanner.rest().starts_with(['"', '\'', '/']) { self.slot("@message")? } else { self.field()? };
        let mut targets = Vec::new();
        let pattern = if let Some(expression) = self.scanner.delimited('/')? {
            // AWS allows an @ at the start of a group's name, and the regex crate doesn't.
            let pattern = self.pattern(&expression.replace("(?<@", "(?<_at_"))?;
            for name in pattern.capture_names() {
                let name = name
                    .map(|name| name.strip_prefix("_at_").map_or_else(|| name.to_owned(), |rest| format!("@{rest}")));
                targets.push(name.map(|name| self.slot(&name)).transpose()?);
            }
            pattern
        } else {
            let glob = self.scanner.string()?.ok_or_else(|| self.scanner.expected("a glob or a regular expression"))?;
            self.scanner.require("as")?;
            targets.push(None);
            targets.extend(self.list(Self::field)?.into_iter().map(Some));
            let literals: Vec<String> = glob.split('*').map(regex::escape).collect();
            if literals.len() != targets.len() {
                return Err(QueryError::Malformed("The command parse needs one field for each *.".to_owned()));
            }
            let end = if glob.ends_with('*') { "$" } else { "" };
            self.pattern(&format!("(?s){}{end}", literals.join("(.*?)")))?
        };
        self.query.columns.extend(targets.iter().flatten());
        self.stage.steps.push(Step::Parse { source, pattern, targets });
        Ok(())
    }

    fn pattern(&mut self, expression: &str) -> Parsed<Regex> {
        self.patterns += 1;
        check_bound(self.patterns, PATTERNS_MAX, "patterns")?;
        let pattern = RegexBuilder::new(expression).size_limit(PATTERN_BYTES_MAX).build();
        pattern.map_err(|error| QueryError::Malformed(format!("The regular expression can't be used: {error}")))
    }
}
