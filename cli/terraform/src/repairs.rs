//! Mends the copy where Terraform has failed. A value that was invented without knowing all its uses, or a lookup in an account that is
//! almost empty, can break an expression that works in the real account.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::configuration::Configuration;
use crate::edits::File;
use crate::facts::{Inputs, Known};
use crate::graph::{Graph, Position, Vertex};
use crate::syntax::{Expr, Form, Node, Span, Step};
use crate::uses::Uses;

/// These lookups give the same results as in the real account.
const FAITHFUL_LOOKUPS: [&str; 5] =
    ["aws_arn", "aws_caller_identity", "aws_iam_policy_document", "aws_partition", "aws_region"];
const REPETITIONS: [&str; 2] = ["count", "for_each"];

/// An error of Terraform.
#[derive(Debug, Clone)]
pub struct Fault {
    /// In the copy.
    pub file: PathBuf,
    /// The text of that file, with all edits.
    pub edited: String,
    /// The part of that text which the error is about.
    pub bytes: Range<usize>,
    /// The plan had succeeded, so the error may be due to an attribute that only a real resource has.
    pub is_late: bool,
}

/// A change of the copy that avoids an error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Repair {
    /// This root variable's default is empty, and is invented like a missing value.
    Variable(String),
    /// An expression gets an invented value.
    Expression(Mend),
}

/// The repair of one expression.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mend {
    /// The name of the invented value, such as `aws_lb.main:13:23`.
    pub source: String,
    pub(crate) folder: PathBuf,
    pub(crate) span: Span,
    /// The expression as it was written. The repair lapses if the text changes.
    text: String,
    pub(crate) method: Method,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Method {
    /// The invented value is used where the expression fails.
    Catch,
    /// It is also used where the expression is null.
    CatchNull,
    /// It is always used.
    Replace,
}

/// What can be said about an error.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Diagnosis {
    /// The expression rests on nothing that would be different in the real account.
    pub is_mistake: bool,
    /// Empty if no further repair is possible.
    pub repairs: Vec<Repair>,
}

/// The offsets in the original file between which an offset of its edited text lies. Edits move no line.
pub(crate) fn original_offsets(file: &File, edited: &str, offset: usize) -> Option<Span> {
    let before = edited.get(..offset)?;
    let (number, column) = (before.matches('\n').count(), offset - before.rfind('\n').map_or(0, |end| end + 1));
    let start = file.base + file.text.split('\n').take(number).map(|line| line.len() + 1).sum::<usize>();
    let (old, new) = (file.text.split('\n').nth(number)?.as_bytes(), edited.split('\n').nth(number)?.as_bytes());
    let prefix = old.iter().zip(new).take_while(|(one, other)| one == other).count();
    let suffix = old.iter().rev().zip(new.iter().rev()).take_while(|(one, other)| one == other).count();
    let columns = match new.len() - column {
        _ if column <= prefix => column..column,
        rest if rest <= suffix => old.len() - rest..old.len() - rest,
        _ => prefix.min(old.len() - suffix)..prefix.max(old.len() - suffix),
    };
    Some(start + columns.start..start + columns.end)
}

fn covers(outer: &Span, inner: &Span) -> bool {
    outer.start <= inner.start && inner.end <= outer.end
}

fn argument_at<'a>(node: &'a Node, span: &Span) -> Option<&'a Node> {
    match node.value {
        Some(_) => covers(&node.span, span).then_some(node),
        None => node.children.iter().find_map(|child| argument_at(child, span)),
    }
}

/// An error's place in one instance of a module.
struct Place<'a> {
    vertex: &'a Vertex,
    file: &'a File,
    span: Span,
    argument: &'a Node,
    /// The expressions that contain the error, from the argument's value to the innermost one.
    chain: Vec<&'a Expr>,
}

impl Place<'_> {
    /// The groups of repairs to try, the least intrusive first.
    fn attempts(&self) -> Vec<Vec<(&Expr, Method)>> {
        let [outer @ .., innermost] = &self.chain[..] else { return Vec::new() };
        let whole = self.chain[0];
        // An invented document would hide everything else in it.
        let is_document = matches!(whole.form, Form::Object(_))
            || ["container_definitions", "policy"].iter().any(|name| self.argument.name.ends_with(name));
        let replacement = (!is_document).then(|| vec![(whole, Method::Replace)]);
        let is_about_value = covers(&self.span, &innermost.span);
        if is_about_value && outer.is_empty() {
            return Vec::from_iter(replacement);
        }
        let mut first = vec![(*innermost, if is_about_value { Method::CatchNull } else { Method::Catch })];
        // Terraform blames an argument for the failure of its function.
        let ancestors = outer.iter().rev().filter(|expr| !(is_document && expr.span == whole.span));
        let call = ancestors.clone().next().filter(|parent| is_about_value && matches!(parent.form, Form::Call(..)));
        first.extend(call.map(|call| (*call, Method::Catch)));
        [first].into_iter().chain(ancestors.map(|expr| vec![(*expr, Method::Catch)])).chain(replacement).collect()
    }

    /// Whether the error is about what the author has written out, whichever values it is given: the keys of an object, or the name of an
    /// attribute that the provider's schema lacks.
    fn is_about_spelling(&self, graph: &Graph) -> bool {
        let Some(innermost) = self.chain.last() else { return false };
        if covers(&self.span, &innermost.span) {
            return self.chain.len() > 1 && matches!(innermost.form, Form::Object(_));
        }
        let Some(reference) = innermost.reference() else { return false };
        let block = graph.find(self.vertex.instance, &reference.address).map(|index| &graph.vertices[index]);
        let has_schema = |block: &Vertex| matches!(block.kind(), "resource" | "data") && !graph.is_replaced(block);
        let first_field =
            reference.rest.iter().find_map(|step| if let Step::Field(_, end) = step { Some(*end) } else { None });
        block.is_some_and(has_schema) && first_field == Some(self.span.end)
    }

    fn position(&self, expr: &Expr) -> Position {
        (self.vertex.instance, expr.span.start, expr.span.end)
    }
}

impl Configuration {
    /// Applies the repairs that still fit the files.
    #[must_use]
    pub fn repaired(mut self, repairs: &[Repair]) -> Self {
        for repair in repairs {
            match repair {
                Repair::Variable(source) => drop(self.blanks.insert(source.clone())),
                Repair::Expression(mend) => {
                    for (index, instance) in self.graph.instances.iter().enumerate() {
                        let file = instance.module.file_at(mend.span.start).filter(|_| instance.folder == mend.folder);
                        if file.is_some_and(|file| file.source(mend.span.clone()) == mend.text) {
                            self.graph.mends.insert((index, mend.span.start, mend.span.end), mend.clone());
                        }
                    }
                }
            }
        }
        if !repairs.is_empty() {
            self.assume([].into());
        }
        self
    }

    /// The blocks and locals that have a line of a file. A module that is called twice has each of them twice.
    fn vertices_at<'a>(&'a self, file: &'a Path, line: usize) -> impl Iterator<Item = (usize, &'a Vertex)> {
        self.graph.vertices.iter().enumerate().filter(move |(_, vertex)| {
            let (own_file, lines) = self.place(vertex);
            own_file == file && lines.contains(&line)
        })
    }

    /// The address of the block or the local that has a line of a file.
    #[must_use]
    pub fn address_at(&self, file: &Path, line: usize) -> Option<String> {
        self.vertices_at(file, line)
            .next()
            .map(|(_, vertex)| self.graph.instances[vertex.instance].address(&vertex.address))
    }

    /// The resources and lookups on which the `count` or `for_each` of the blocks at some lines depends. The evaluation finds more than
    /// Terraform does, so those that need one of these blocks themselves are left out.
    #[must_use]
    pub fn prerequisites(&self, places: &[(PathBuf, usize)]) -> BTreeSet<String> {
        let blocked: BTreeSet<usize> =
            places.iter().flat_map(|(file, line)| self.vertices_at(file, *line)).map(|(index, _)| index).collect();
        let counts: Vec<Inputs> = blocked.iter().map(|index| self.existence(&self.graph.vertices[*index])).collect();
        let blocked = self.graph.with_dependents(blocked);
        let blocks = self.vertices("resource").chain(self.vertices("data"));
        let blocks = blocks.filter(|(index, block)| !blocked.contains(index) && !self.graph.is_replaced(block));
        let is_needed = |address: &String| {
            let is_read = |source: &String| source.starts_with(&format!("{address}."));
            counts.iter().any(|count| count.resources.contains(address) || count.sources.iter().any(is_read))
        };
        blocks.map(|(_, block)| self.graph.source(block)).filter(is_needed).collect()
    }

    fn places<'a>(&'a self, fault: &'a Fault) -> impl Iterator<Item = Place<'a>> {
        let line = 1 + fault.edited.get(..fault.bytes.start).unwrap_or_default().matches('\n').count();
        self.vertices_at(&fault.file, line).filter_map(move |(_, vertex)| {
            let module = &self.graph.instances[vertex.instance].module;
            let file = module.file_at(vertex.node.span.start).filter(|file| !file.is_json())?;
            let [start, end] = [fault.bytes.start, fault.bytes.end].map(|at| original_offsets(file, &fault.edited, at));
            let span = start?.start..end?.end;
            // An error about an argument's name can't be repaired by any value.
            let argument = argument_at(&vertex.node, &span).filter(|argument| argument.value_span.start < span.end)?;
            let inner = |expr: &&'a Expr| expr.parts().into_iter().find(|part| covers(&part.span, &span));
            let chain = std::iter::successors(argument.value.as_ref(), inner).collect();
            Some(Place { vertex, file, span, argument, chain })
        })
    }

    /// Whether a root variable is left at a default that is empty or zero. Teams often set those in a file that they don't commit.
    fn is_blank(&self, source: &str) -> bool {
        let variable = self.graph.find(0, source).filter(|_| source.starts_with("var."));
        variable.filter(|_| !self.values.contains_key(source)).is_some_and(|index| {
            let fact = &self.facts[index];
            fact.length() == Some(0)
                || matches!(&fact.known, Known::Scalar(value) if value.is_null() || value == "" || value == 0)
        })
    }

    /// Whether a value could be different in the real account.
    fn may_differ(&self, inputs: &Inputs, is_late: bool, is_invented: &dyn Fn(&str) -> bool) -> bool {
        let is_lookup = |source: &str| {
            let type_name = source.split_once("data.").and_then(|(_, rest)| rest.split('.').next());
            type_name.is_some_and(|name| !FAITHFUL_LOOKUPS.contains(&name))
        };
        let counts = self.blocks().iter().filter(|block| inputs.resources.contains(&block.address));
        let mut sources =
            inputs.sources.union(&inputs.carried).chain(counts.flat_map(|block| &block.existence.sources));
        (is_late && !inputs.resources.is_empty()) || sources.any(|source| is_invented(source) || is_lookup(source))
    }

    /// `None` unless the error is inside an argument. `is_invented` takes the name of a source.
    #[must_use]
    pub fn diagnose(&self, fault: &Fault, is_invented: &dyn Fn(&str) -> bool) -> Option<Diagnosis> {
        let places: Vec<Place<'_>> = self.places(fault).collect();
        let positions = places.iter().flat_map(|place| place.chain.iter().map(|expr| place.position(expr)));
        let probes = Uses::probing(&self.graph, &self.facts, &self.values, positions).probes;
        let place = places.first()?;
        if place.is_about_spelling(&self.graph) {
            return Some(Diagnosis { is_mistake: true, repairs: Vec::new() });
        }
        let is_new = |(expr, method): &(&Expr, Method)| {
            let mend = self.graph.mends.get(&place.position(expr));
            let is_heredoc = place.file.source(expr.span.clone()).starts_with("<<");
            !is_heredoc && mend.is_none_or(|mend| *method == Method::Replace && mend.method != Method::Replace)
        };
        let attempts = place.attempts();
        let attempt = attempts.iter().find(|attempt| attempt.iter().all(is_new)).map_or(&[][..], Vec::as_slice);
        let judged = attempt.last().map_or(place.chain[0], |(expr, _)| expr);
        let inputs = places.iter().map(|place| probes[&place.position(judged)].marks.inputs());
        let inputs: Vec<Inputs> = inputs.collect();

        let plain = inputs.iter().flat_map(|inputs| inputs.sources.difference(&inputs.deciding));
        let blanks: BTreeSet<&String> = plain.filter(|source| self.is_blank(source)).collect();
        // A document has so many inputs that an empty one says nothing about its error.
        if !blanks.is_empty() && !attempt.is_empty() {
            let repairs = blanks.into_iter().cloned().map(Repair::Variable).collect();
            return Some(Diagnosis { is_mistake: false, repairs });
        }
        // A count that can't be planned from nothing may well work in an account that has grown over time.
        let is_late = fault.is_late || REPETITIONS.contains(&&*place.argument.name);
        Some(Diagnosis {
            is_mistake: !inputs.iter().any(|inputs| self.may_differ(inputs, is_late, is_invented)),
            repairs: attempt.iter().map(|(expr, method)| self.mend(place, expr, *method)).collect(),
        })
    }

    fn mend(&self, place: &Place<'_>, expr: &Expr, method: Method) -> Repair {
        let instance = &self.graph.instances[place.vertex.instance];
        let before = place.file.source(place.file.base..expr.span.start);
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
        let line = place.file.line(expr.span.start);
        Repair::Expression(Mend {
            source: format!("{}:{line}:{column}", instance.address(&place.vertex.address)),
            folder: instance.folder.clone(),
            span: expr.span.clone(),
            text: place.file.source(expr.span.clone()).to_owned(),
            method,
        })
    }
}

impl Mend {
    /// The name of the local that has the invented value, and its expression.
    pub(crate) fn local(&self, value: Option<&Value>) -> (String, String) {
        let json = crate::quoted(&value.unwrap_or(&Value::Null).to_string());
        (format!("drydock_repair_{}_{}", self.span.start, self.span.end), format!("jsondecode({json})"))
    }
}
