//! Guesses the values of single expressions, and evaluates only what they refer to. A guess is JSON with [`UNKNOWN`] for each value or
//! part of a string that isn't known. No IO.

use std::cell::Cell;

use serde_json::{Map, Value};

pub use crate::builtins::decode_json;
use crate::evaluation::Evaluator;
pub use crate::facts::UNKNOWN;
use crate::facts::{Fact, Known};
use crate::syntax::{Expr, Form, Node, Step, parse_template};

/// The total [`size`] of all values that are computed with one budget.
const WORK_MAX: usize = 5_000_000;
/// A value that is only looked up counts this many times less.
const LOOKUP_DISCOUNT: usize = 16;
/// Expressions that are being evaluated at once. This also ends references that lead in a circle.
const DEPTH_MAX: usize = 60;

/// Bounds the guesses about one stack. Once it is used up, everything is unknown.
#[derive(Debug, Default)]
pub struct Budget {
    work: Cell<usize>,
    depth: Cell<usize>,
}

impl Budget {
    /// Counts work, and says whether there is room for it.
    pub fn spend(&self, amount: usize) -> bool {
        self.work.update(|work| work.saturating_add(amount));
        self.work.get() < WORK_MAX
    }
}

/// What the names in an expression refer to.
pub trait Names: Sized {
    /// All names that lead to each other must share it.
    fn budget(&self) -> &Budget;

    /// The value at the start of a path such as `["var", "app", "image"]`, and the rest of the path.
    fn named<'p>(&self, path: &'p [&'p str]) -> Option<(Value, &'p [&'p str])>;

    /// The result of a function that needs more than its arguments, such as `file`.
    fn function(&self, name: &str, arguments: &[Value]) -> Option<Value>;

    /// The value of a block's argument, if the block has it.
    fn argument(&self, block: &Node, name: &str) -> Option<Value> {
        Some(Guesser { names: self, bindings: Vec::new() }.evaluate(block.argument(name)?).guess())
    }

    /// The values of all arguments of a block.
    fn arguments(&self, block: &Node) -> Map<String, Value> {
        let mut guesser = Guesser { names: self, bindings: Vec::new() };
        let value = |child: &Node| Some((child.name.clone(), guesser.evaluate(child.value.as_ref()?).guess()));
        block.children.iter().filter_map(value).collect()
    }

    /// Fills in a template, unless it can't be parsed.
    fn render(&self, template: &str, variables: &Value) -> Option<Value> {
        let mut guesser = Guesser { names: self, bindings: Fact::from(variables).entries() };
        Some(guesser.evaluate(&parse_template(template, &|_| 0)?).guess())
    }
}

/// A guess as a part of a string.
#[must_use]
pub fn text(value: &Value) -> String {
    Fact::from(value).pattern()
}

/// The keys and values of a `for_each`. An unknown collection has one unknown entry.
pub fn entries(collection: &Value) -> impl Iterator<Item = (String, Value)> + use<> {
    Fact::from(collection).entries().into_iter().map(|(key, item)| (key, item.guess()))
}

/// Roughly the bytes of a value's JSON.
fn size(fact: &Fact) -> usize {
    2 + match &fact.known {
        Known::List(items) => items.iter().map(size).sum(),
        Known::Object(fields) => fields.iter().map(|(name, field)| name.len() + size(field)).sum(),
        _ => fact.text().map_or(0, str::len),
    }
}

struct Guesser<'a, N> {
    names: &'a N,
    bindings: Vec<(String, Fact)>,
}

impl<N: Names> Evaluator for Guesser<'_, N> {
    const GUESSES: bool = true;

    fn bindings(&mut self) -> &mut Vec<(String, Fact)> {
        &mut self.bindings
    }

    fn named<'s>(&mut self, base: &Expr, steps: &'s [Step]) -> Option<(Fact, &'s [Step])> {
        let Form::Name(root) = &base.form else { return None };
        let keys = steps.iter().map(|step| match step {
            Step::Field(name, _) => name.clone(),
            Step::Index(key) => self.evaluate(key).pattern(),
            Step::Splat => UNKNOWN.to_owned(),
        });
        let path: Vec<String> = [root.clone()].into_iter().chain(keys).collect();
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let (value, rest) = self.names.named(&path)?;
        let (fact, rest) = (Fact::from(&value), &steps[steps.len().checked_sub(rest.len())?..]);
        self.names.budget().spend(size(&fact) / LOOKUP_DISCOUNT).then_some((fact, rest))
    }

    fn function(&mut self, name: &str, arguments: &[Fact]) -> Option<Fact> {
        let arguments: Vec<Value> = arguments.iter().map(Fact::guess).collect();
        let result = match (name, &arguments[..]) {
            ("templatefile", [_, variables]) => {
                self.names.render(self.names.function("file", &arguments[..1])?.as_str()?, variables)
            }
            _ => self.names.function(name, &arguments),
        };
        result.as_ref().map(Fact::from)
    }

    fn evaluate(&mut self, expr: &Expr) -> Fact {
        let budget = self.names.budget();
        if budget.depth.get() >= DEPTH_MAX || !budget.spend(1) {
            return Fact::default();
        }
        budget.depth.update(|depth| depth + 1);
        let fact = self.as_written(expr);
        budget.depth.update(|depth| depth - 1);
        let fact = match &fact.known {
            Known::Scalar(_) | Known::List(_) | Known::Object(_) => fact,
            // An optional attribute that wasn't given is null.
            Known::Absent => Fact::scalar(Value::Null),
            // Functions can then work on the known parts of a string.
            _ => Fact::scalar(fact.pattern()),
        };
        if budget.spend(size(&fact)) && fact.text() != Some(UNKNOWN) { fact } else { Fact::default() }
    }
}
