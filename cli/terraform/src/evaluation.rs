//! Evaluates expressions as far as that is possible without Terraform. No IO.

use std::collections::BTreeMap;

use hcl_edit::expr::BinaryOperator;
use serde_json::Value;

use crate::builtins::{self, joined};
use crate::facts::{Fact, Known, Marks, UNKNOWN, marks_of};
use crate::syntax::{EXPANSION, Expr, For, Form, Step};

/// The rules of the language. An implementation supplies the names, the files and the bounds.
pub(crate) trait Evaluator {
    /// Whether the likely value is wanted, in which the known parts stand for the whole. Otherwise, a fact holds in every case.
    const GUESSES: bool;

    /// The names of loops and templates, the innermost last.
    fn bindings(&mut self) -> &mut Vec<(String, Fact)>;

    /// What the start of a path refers to, and the steps after that start.
    fn named<'s>(&mut self, base: &Expr, steps: &'s [Step]) -> Option<(Fact, &'s [Step])>;

    /// The result of a function that needs more than its arguments. `None` leaves the call to [`builtins`].
    fn function(&mut self, name: &str, arguments: &[Fact]) -> Option<Fact>;

    /// Every part of an expression passes through here on its way to [`Self::as_written`].
    fn evaluate(&mut self, expr: &Expr) -> Fact;

    fn binding(&mut self, name: &str) -> Option<usize> {
        self.bindings().iter().rposition(|(bound, _)| bound == name)
    }

    /// Whether this is a name that no loop or template has taken.
    fn is_free(&mut self, expr: &Expr) -> bool {
        matches!(&expr.form, Form::Name(name) if self.binding(name).is_none())
    }

    fn as_written(&mut self, expr: &Expr) -> Fact {
        match &expr.form {
            Form::Literal(value) => value.into(),
            Form::Name(name) => self.binding(name).map(|index| self.bindings()[index].1.clone()).unwrap_or_default(),
            Form::List(items) => Fact::list(self.all(items)),
            Form::Object(fields) => {
                let (keys, values): (Vec<_>, Vec<_>) =
                    fields.iter().map(|(key, value)| (self.evaluate(key), self.evaluate(value))).unzip();
                let object = if Self::GUESSES || keys.iter().all(|key| key.value().is_some()) {
                    Fact::object(keys.iter().map(Fact::pattern).zip(values))
                } else {
                    Fact::items(Fact::either(values))
                };
                object.with(&marks_of(&keys))
            }
            Form::Template(parts) => joined(&self.all(parts), Self::GUESSES),
            Form::Path(base, steps) => self.path(base, steps),
            Form::Call(name, arguments) => self.call(name, arguments),
            Form::Conditional(parts) => {
                let condition = self.evaluate(&parts[0]);
                let result = match condition.truth() {
                    Some(holds) => self.evaluate(&parts[if holds { 1 } else { 2 }]),
                    None if Self::GUESSES => Fact::default(),
                    None => Fact::either(self.all(&parts[1..])),
                };
                result.with(&condition.all.deciding())
            }
            Form::Not(inner) => {
                let inner = self.evaluate(inner);
                inner.truth().map(|holds| Fact::scalar(!holds)).unwrap_or_default().with(&inner.all)
            }
            Form::Binary(operator, sides) => {
                binary(*operator, &self.evaluate(&sides[0]), &self.evaluate(&sides[1]), Self::GUESSES)
            }
            Form::For(each) if Self::GUESSES => self.unrolled(each),
            Form::For(each) => self.each(each),
        }
    }

    fn all(&mut self, parts: &[Expr]) -> Vec<Fact> {
        parts.iter().map(|part| self.evaluate(part)).collect()
    }

    fn path(&mut self, base: &Expr, steps: &[Step]) -> Fact {
        let named = self.is_free(base).then(|| self.named(base, steps)).flatten();
        let (start, rest) = named.unwrap_or_else(|| (self.evaluate(base), steps));
        self.follow(start, rest)
    }

    fn follow(&mut self, mut fact: Fact, steps: &[Step]) -> Fact {
        for (position, step) in steps.iter().enumerate() {
            fact = match step {
                Step::Field(name, _) => fact.field(name),
                Step::Index(key) => fact.index(&self.evaluate(key)),
                Step::Splat if Self::GUESSES => return Fact::default(),
                Step::Splat => {
                    let item = if matches!(fact.known, Known::Object(_)) { fact.clone() } else { fact.item() };
                    return Fact::items(self.follow(item, &steps[position + 1..])).with(&fact.outline());
                }
            };
        }
        fact
    }

    /// Binds a loop's two names, and returns its collection.
    fn enter_loop(&mut self, each: &For) -> Fact {
        let collection = self.evaluate(&each.collection);
        self.bindings()
            .extend([(each.key_name.clone(), collection.key()), (each.value_name.clone(), collection.item())]);
        collection
    }

    /// Goes through a loop once, with names that stand for any entry.
    fn each(&mut self, each: &For) -> Fact {
        let depth = self.bindings().len();
        let collection = self.enter_loop(each);
        if drops_nulls(each) {
            self.bindings().truncate(depth);
            return collection;
        }
        let [key, condition] = [&each.key, &each.condition]
            .map(|part| part.as_ref().map(|part| self.evaluate(part).all).unwrap_or_default());
        let value = self.evaluate(&each.value);
        self.bindings().truncate(depth);
        let result = match (collection.length(), &each.key) {
            (Some(0), Some(_)) => Fact::object([]),
            (Some(0), None) => Fact::list([]),
            _ => Fact::items(if each.is_grouped { Fact::items(value) } else { value }),
        };
        result.with(&collection.outline().and(&key).and(&condition.deciding()))
    }

    /// Goes through a loop for each entry. An entry stays unless its condition is known to be false.
    fn unrolled(&mut self, each: &For) -> Fact {
        let depth = self.bindings().len();
        let mut groups: BTreeMap<String, Vec<Fact>> = BTreeMap::new();
        for (key, item) in self.evaluate(&each.collection).entries() {
            self.bindings().extend([(each.key_name.clone(), Fact::scalar(key)), (each.value_name.clone(), item)]);
            if each.condition.as_ref().is_none_or(|condition| self.evaluate(condition).truth() != Some(false)) {
                let key = each.key.as_ref().map_or_default(|key| self.evaluate(key).pattern());
                groups.entry(key).or_default().push(self.evaluate(&each.value));
            }
            self.bindings().truncate(depth);
        }
        let groups = groups.into_iter();
        match each.key {
            None => Fact::list(groups.flat_map(|(_, values)| values)),
            Some(_) if each.is_grouped => Fact::object(groups.map(|(key, values)| (key, Fact::list(values)))),
            Some(_) => Fact::object(groups.filter_map(|(key, mut values)| Some((key, values.pop()?)))),
        }
    }

    fn call(&mut self, name: &str, arguments: &[Expr]) -> Fact {
        let mut facts = self.all(arguments);
        let (marks, mut outline) = (marks_of(&facts), Marks::default());
        let expands =
            arguments.last().is_some_and(|last| matches!(&last.form, Form::Call(name, _) if name == EXPANSION));
        if let Some(list) = facts.pop_if(|_| expands) {
            let Known::List(items) = &list.known else { return Fact::unknown(&marks) };
            facts.extend_from_slice(items);
            outline = list.outline();
        }
        let result = self.function(name, &facts).or_else(|| builtins::call(name, &facts, Self::GUESSES));
        result.map_or_else(|| Fact::unknown(&marks), |result| result.with(&outline))
    }
}

/// Whether a loop has the form `{ for k, v in object : k => v if v != null }`, with which modules finish a container's definition.
fn drops_nulls(each: &For) -> bool {
    let is_name = |expr: &Expr, name: &str| matches!(&expr.form, Form::Name(own) if own == name);
    let Some(Expr { form: Form::Binary(BinaryOperator::NotEq, sides), .. }) = &each.condition else { return false };
    each.key.as_ref().is_some_and(|key| is_name(key, &each.key_name))
        && is_name(&each.value, &each.value_name)
        && is_name(&sides[0], &each.value_name)
        && matches!(sides[1].form, Form::Literal(Value::Null))
}

fn binary(operator: BinaryOperator, left: &Fact, right: &Fact, guesses: bool) -> Fact {
    use BinaryOperator::{And, Eq, Greater, GreaterEq, Less, LessEq, NotEq, Or};
    let marks = marks_of([left, right]);
    let numbers = left.number().zip(right.number());
    let result = match operator {
        And | Or => {
            // One side can settle the result, whatever the other rests on.
            let settling = operator == Or;
            if let Some(side) = [left, right].into_iter().find(|side| side.truth() == Some(settling)) {
                return Fact::scalar(settling).with(&side.all.deciding());
            }
            left.truth().and(right.truth())
        }
        Eq | NotEq if guesses => {
            let [left, right] = [left, right].map(Fact::guess);
            // A text with unknown parts is only known not to be blank.
            let is_open = |one: &Value, other: &Value| {
                one == UNKNOWN
                    || (one.as_str().is_some_and(|text| text.contains(UNKNOWN))
                        && other.as_str().is_some_and(|text| !text.is_empty()))
            };
            (!is_open(&left, &right) && !is_open(&right, &left)).then(|| (left == right) == (operator == Eq))
        }
        // A text from the environment may yet be converted to the other side's type.
        Eq | NotEq => left
            .value()
            .zip(right.value())
            .filter(|(left, right)| left.is_string() == right.is_string() || left.is_null() || right.is_null())
            .map(|(left, right)| (left == right) == (operator == Eq)),
        Less => numbers.map(|(left, right)| left < right),
        LessEq => numbers.map(|(left, right)| left <= right),
        Greater => numbers.map(|(left, right)| left > right),
        GreaterEq => numbers.map(|(left, right)| left >= right),
        _ => return Fact::unknown(&marks),
    };
    result.map(Fact::scalar).unwrap_or_default().with(&marks.deciding())
}
