//! Evaluates expressions as far as that is possible without Terraform. It reads the documents that they decode.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use hcl_edit::expr::BinaryOperator;
use serde_json::Value;

use crate::configuration::WORKSPACE;
use crate::facts::{Fact, Known, Marks, PAYLOADS, Role, marks_of};
use crate::graph::{Graph, Vertex};
use crate::rules::is_workspace;
use crate::syntax::{EXPANSION, Expr, For, Form, Node, Reference, Step, parse_expression, parse_template};
use crate::uses::json_key;
use crate::variables::literal;

/// A larger template or document counts as unknown.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// A longer string or list counts as unknown.
const LENGTH_MAX: usize = 4096;
/// This name is bound while a template's file is being followed.
const TEMPLATE_MARK: &str = "(template)";

/// The values of root variables and of the workspace, by their sources.
pub(crate) type Values = BTreeMap<String, Value>;

/// The fact of each vertex. That of a call is the fact of its `count` or `for_each`.
pub(crate) fn evaluate(graph: &Graph, values: &Values) -> Vec<Fact> {
    let mut facts = vec![Fact::default(); graph.vertices.len()];
    for &index in &graph.order {
        let vertex = &graph.vertices[index];
        facts[index] = Scope::new(graph, &facts, values, vertex.instance).vertex(vertex);
    }
    facts
}

/// The names that an expression can see.
pub(crate) struct Scope<'a> {
    pub(crate) graph: &'a Graph,
    facts: &'a [Fact],
    values: &'a Values,
    pub(crate) instance: usize,
    /// The names of loops and templates, the innermost last.
    pub(crate) bindings: Vec<(String, Fact)>,
}

/// The value of `each`, or of a dynamic block's iterator. In a set, each item is its own key.
pub(crate) fn iteration(collection: &Fact) -> Fact {
    let key = if matches!(collection.known, Known::List(_)) { collection.item() } else { collection.key() };
    Fact::object([("key".to_owned(), key), ("value".to_owned(), collection.item())])
}

fn joined(parts: &[Fact]) -> Fact {
    let text: String = parts.iter().map(Fact::pattern).collect();
    let known = match parts.iter().all(|part| part.value().is_some_and(|value| !value.is_null())) {
        _ if text.len() > LENGTH_MAX => Known::Nothing,
        true => Known::Scalar(text.into()),
        false => Known::Pattern(text.into()),
    };
    Fact::from(known).with(&marks_of(parts))
}

impl<'a> Scope<'a> {
    pub(crate) fn new(graph: &'a Graph, facts: &'a [Fact], values: &'a Values, instance: usize) -> Self {
        Self { graph, facts, values, instance, bindings: Vec::new() }
    }

    /// The fact of a block's `count` or `for_each`.
    pub(crate) fn repetition(&mut self, block: &Node) -> Fact {
        let repetition = block.argument("count").or_else(|| block.argument("for_each"));
        repetition.map(|value| self.evaluate(value)).unwrap_or_default()
    }

    /// Binds `each` for the arguments of a block, and returns the block's repetition.
    pub(crate) fn enter(&mut self, block: &Node) -> Fact {
        let repetition = self.repetition(block);
        self.bindings.push(("each".to_owned(), iteration(&repetition)));
        repetition
    }

    /// Moves to the caller's module, and binds `each` for the arguments of its call.
    pub(crate) fn enter_call(&mut self, call: usize) {
        self.instance = self.graph.vertices[call].instance;
        self.bindings.push(("each".to_owned(), iteration(&self.facts[call])));
    }

    fn vertex(&mut self, vertex: &Vertex) -> Fact {
        let node = &*vertex.node;
        match vertex.kind() {
            "local" => node.value.as_ref().map(|value| self.evaluate(value)).unwrap_or_default(),
            "output" => node.argument("value").map(|value| self.evaluate(value)).unwrap_or_default(),
            "variable" => self.variable(vertex),
            "module" => self.repetition(node),
            "provider" => node.argument("region").map(|value| self.evaluate(value)).unwrap_or_default(),
            "resource" if !self.graph.is_replaced(vertex) => {
                let address = self.graph.instances[vertex.instance].address(&vertex.address);
                Fact::unknown(&Marks::one(Role::Resource, &address))
            }
            _ => {
                let repetition = self.enter(node);
                let source = Fact::from(Known::Source(self.graph.source(vertex).into()));
                let instance = if self.graph.is_replaced(vertex) {
                    source
                } else {
                    vertex.settings().fold(source, |source, setting| source.with(&self.marks(setting)))
                };
                if node.is_repeated() { Fact::items(instance).with(&repetition.outline().deciding()) } else { instance }
            }
        }
    }

    fn variable(&mut self, variable: &Vertex) -> Fact {
        let default = variable.node.argument("default").map(|value| self.evaluate(value));
        if let Some((call, value)) = self.graph.passed(variable) {
            self.enter_call(call);
            let passed = self.evaluate(value);
            let refuses_null = variable.node.argument("nullable").is_some_and(|value| literal(value) == false);
            let is_unset = refuses_null && passed.value().is_some_and(Value::is_null);
            return if is_unset { default.unwrap_or_default().with(&passed.all) } else { passed };
        }
        if self.graph.callers[variable.instance].is_some() {
            return default.unwrap_or_default();
        }
        let is_collection = variable.node.argument("type").is_some_and(|kind| matches!(kind.form, Form::Call(..)));
        let given = self.values.get(&variable.address).map(|value| match value.as_str().filter(|_| is_collection) {
            // The value of a `TF_VAR_` variable is in HCL.
            Some(text) => parse_expression(text).map(|value| self.evaluate(&value)).unwrap_or_default(),
            None => value.into(),
        });
        given.or(default).unwrap_or_default().with(&Marks::one(Role::Source, &variable.address))
    }

    /// What an argument or a nested block rests on.
    pub(crate) fn marks(&mut self, setting: &Node) -> Marks {
        if let Some(value) = &setting.value {
            return self.evaluate(value).all;
        }
        let depth = self.bindings.len();
        let mut marks = Marks::default();
        let mut children = &setting.children;
        if let ("dynamic", Some(content)) = (setting.name.as_str(), setting.child("content")) {
            let collection = self.repetition(setting);
            self.bindings.push((setting.iterator(), iteration(&collection)));
            (marks, children) = (collection.outline().deciding(), &content.children);
        }
        let marks = children.iter().fold(marks, |marks, child| marks.and(&self.marks(child)));
        self.bindings.truncate(depth);
        marks
    }

    pub(crate) fn binding(&self, name: &str) -> Option<usize> {
        self.bindings.iter().rposition(|(bound, _)| bound == name)
    }

    /// The reference with which a path begins, unless a loop has taken its first name.
    pub(crate) fn reference<'s>(&self, base: &Expr, steps: &'s [Step]) -> Option<Reference<'s>> {
        Reference::of(base, steps).filter(|_| !matches!(&base.form, Form::Name(name) if self.binding(name).is_some()))
    }

    pub(crate) fn evaluate(&mut self, expr: &Expr) -> Fact {
        let fact = self.as_written(expr);
        match self.graph.mends.get(&(self.instance, expr.span.start, expr.span.end)) {
            Some(mend) => Fact::unknown(&Marks::one(Role::Deciding, &mend.source).and(&fact.all)),
            None => fact,
        }
    }

    fn as_written(&mut self, expr: &Expr) -> Fact {
        match &expr.form {
            Form::Literal(value) => value.into(),
            Form::Name(name) => self.binding(name).map(|index| self.bindings[index].1.clone()).unwrap_or_default(),
            Form::List(items) => Known::List(self.all(items).into()).into(),
            Form::Object(fields) => {
                let (keys, values): (Vec<_>, Vec<_>) =
                    fields.iter().map(|(key, value)| (self.evaluate(key), self.evaluate(value))).unzip();
                let object = if keys.iter().all(|key| key.value().is_some()) {
                    Fact::object(keys.iter().map(Fact::pattern).zip(values))
                } else {
                    Fact::items(Fact::either(values))
                };
                object.with(&marks_of(&keys))
            }
            Form::Template(parts) => joined(&self.all(parts)),
            Form::Path(base, steps) => self.path(base, steps),
            Form::Call(name, arguments) => {
                let facts = self.all(arguments);
                self.call(name, arguments, &facts).unwrap_or_else(|| Fact::unknown(&marks_of(&facts)))
            }
            Form::Conditional(parts) => {
                let condition = self.evaluate(&parts[0]);
                let result = match condition.truth() {
                    Some(holds) => self.evaluate(&parts[if holds { 1 } else { 2 }]),
                    None => Fact::either(self.all(&parts[1..])),
                };
                result.with(&condition.all.deciding())
            }
            Form::Not(inner) => {
                let inner = self.evaluate(inner);
                inner.truth().map(|holds| Fact::scalar(!holds)).unwrap_or_default().with(&inner.all)
            }
            Form::Binary(operator, sides) => binary(*operator, &self.evaluate(&sides[0]), &self.evaluate(&sides[1])),
            Form::For(each) => self.each(each),
        }
    }

    fn all(&mut self, parts: &[Expr]) -> Vec<Fact> {
        parts.iter().map(|part| self.evaluate(part)).collect()
    }

    pub(crate) fn path(&mut self, base: &Expr, steps: &[Step]) -> Fact {
        let (start, rest) = match self.reference(base, steps) {
            Some(reference) => (self.referenced(&reference), reference.rest),
            None => (self.evaluate(base), steps),
        };
        self.follow(start, rest)
    }

    fn follow(&mut self, mut fact: Fact, steps: &[Step]) -> Fact {
        for (position, step) in steps.iter().enumerate() {
            fact = match step {
                Step::Field(name, _) => fact.field(name),
                Step::Index(key) => fact.index(&self.evaluate(key)),
                Step::Splat => {
                    let item = if matches!(fact.known, Known::Object(_)) { fact.clone() } else { fact.item() };
                    return Fact::items(self.follow(item, &steps[position + 1..])).with(&fact.outline());
                }
            };
        }
        fact
    }

    fn referenced(&self, reference: &Reference<'_>) -> Fact {
        let Some(index) = self.graph.find(self.instance, &reference.address) else {
            return match reference.address.as_str() {
                "path.module" => Fact::scalar(self.graph.instances[self.instance].path.as_str()),
                "path.root" | "path.cwd" => Fact::scalar("."),
                address if is_workspace(address) => self
                    .values
                    .get(WORKSPACE)
                    .map(Fact::from)
                    .unwrap_or_default()
                    .with(&Marks::one(Role::Source, WORKSPACE)),
                _ => Fact::default(),
            };
        };
        let vertex = &self.graph.vertices[index];
        if vertex.kind() != "module" {
            return self.facts[index].clone();
        }
        let outputs = self.graph.outputs(index, reference.rest).into_iter();
        let outputs = Fact::object(outputs.map(|(name, output)| (name.to_owned(), self.facts[output].clone())));
        if vertex.node.is_repeated() {
            Fact::items(outputs).with(&self.facts[index].outline().deciding())
        } else {
            outputs
        }
    }

    /// Binds a loop's two names, and returns its collection.
    pub(crate) fn enter_loop(&mut self, each: &For) -> Fact {
        let collection = self.evaluate(&each.collection);
        self.bindings.extend([(each.key_name.clone(), collection.key()), (each.value_name.clone(), collection.item())]);
        collection
    }

    fn each(&mut self, each: &For) -> Fact {
        let depth = self.bindings.len();
        let collection = self.enter_loop(each);
        if drops_nulls(each) {
            self.bindings.truncate(depth);
            return collection;
        }
        let [key, condition] = [&each.key, &each.condition]
            .map(|part| part.as_ref().map(|part| self.evaluate(part).all).unwrap_or_default());
        let value = self.evaluate(&each.value);
        self.bindings.truncate(depth);
        let result = match (collection.length(), &each.key) {
            (Some(0), Some(_)) => Fact::object([]),
            (Some(0), None) => Known::List([].into()).into(),
            _ => Fact::items(if each.is_grouped { Fact::items(value) } else { value }),
        };
        result.with(&collection.outline().and(&key).and(&condition.deciding()))
    }

    /// Terraform runs in the root's folder.
    pub(crate) fn locate(&self, path: &str) -> PathBuf {
        self.graph.instances[0].folder.join(path)
    }

    pub(crate) fn read(&self, path: &Fact) -> Option<String> {
        let file = self.locate(path.text()?);
        file.metadata().ok().filter(|metadata| metadata.is_file() && metadata.len() <= FILE_BYTES_MAX)?;
        std::fs::read_to_string(file).ok()
    }

    /// The result of `templatefile`, of which only the marks are known.
    fn rendered(&mut self, path: &Fact, variables: &Fact) -> Option<Fact> {
        let template = self.template_at(path)?;
        let Form::Template(parts) = &template.form else { return None };
        let depth = self.bindings.len();
        self.bind_template(&template, variables);
        let mut marks = path.all.clone();
        for (position, part) in parts.iter().enumerate() {
            let before = position.checked_sub(1).and_then(|position| parts[position].text()).unwrap_or("");
            // The key of a value that has several interpolations is in front of the first.
            let line_start = parts[..position].iter().rev().filter_map(Expr::text).find(|text| text.contains('\n'));
            let line = line_start.unwrap_or(before).rsplit('\n').next().unwrap_or_default().trim_start();
            let key = json_key(before).map(|(key, _)| key).or_else(|| line.strip_prefix('"')?.split('"').next());
            let own = self.evaluate(part).all;
            marks = marks.and(&if key.is_some_and(|key| PAYLOADS.contains(&key)) { own.carried() } else { own });
        }
        self.bindings.truncate(depth);
        Some(Fact::unknown(&marks))
    }

    /// Templates may include each other without end, so only the outermost is read. Its parts get no positions, so that none of them is
    /// edited.
    pub(crate) fn template_at(&self, path: &Fact) -> Option<Expr> {
        parse_template(&self.read(path).filter(|_| self.binding(TEMPLATE_MARK).is_none())?, &|_| 0)
    }

    /// Binds a template's variables, and then [`TEMPLATE_MARK`]. Returns the variables' names.
    pub(crate) fn bind_template(&mut self, template: &Expr, variables: &Fact) -> BTreeSet<String> {
        let names = free_names(template);
        let facts = names.iter().map(|name| (name.clone(), variables.field(name)));
        self.bindings.extend(facts.chain([(TEMPLATE_MARK.to_owned(), Fact::default())]));
        names
    }

    /// `None` if only Terraform can tell.
    fn call(&mut self, name: &str, arguments: &[Expr], facts: &[Fact]) -> Option<Fact> {
        if arguments.last().is_some_and(|last| matches!(&last.form, Form::Call(name, _) if name == EXPANSION)) {
            return None;
        }
        let is_present = |fact: &&Fact| !matches!(fact.known, Known::Absent);
        let result = match (name, facts) {
            (
                "tolist" | "toset" | "tomap" | "tostring" | "sensitive" | "nonsensitive" | "abspath" | "pathexpand",
                [only],
            ) => {
                return Some(only.clone());
            }
            ("sort" | "distinct" | "compact" | "reverse" | "values", [only]) => Fact::items(only.item()),
            ("lower", [only]) => Fact::scalar(only.text()?.to_lowercase()),
            ("upper", [only]) => Fact::scalar(only.text()?.to_uppercase()),
            ("length", [only]) => {
                return Some(only.length().map(Fact::scalar).unwrap_or_default().with(&only.outline()));
            }
            ("keys", [only]) => return Some(Fact::items(only.key()).with(&only.outline())),
            ("element", [list, index]) => return Some(list.index(index)),
            ("one", [list]) => return Some(list.item()),
            ("lookup", [map, key, default @ ..]) => {
                let found = map.index(key);
                let default = default.first().map(|default| default.clone().with(&found.outline().deciding()));
                return Some(first_present(&[found].into_iter().chain(default).collect::<Vec<_>>()));
            }
            ("try", _) => return Some(first_present(facts)),
            ("coalesce", _) => {
                let is_set = |fact: &&Fact| !fact.value().is_some_and(|value| value.is_null() || value == "");
                first_present(&facts.iter().filter(is_present).filter(is_set).cloned().collect::<Vec<_>>())
            }
            ("contains", [_, _]) => Fact::unknown(&marks_of(facts).deciding()),
            ("merge", _) => return Some(merged(facts)),
            ("concat", _) => return Some(concatenated(facts)),
            ("format", [format, values @ ..]) => {
                let texts: Vec<&str> = format.text()?.split("%s").flat_map(|text| text.split("%d")).collect();
                let is_plain = texts.len() == values.len() + 1 && !texts.iter().any(|text| text.contains('%'));
                let values = is_plain.then_some(values)?.iter().cloned().chain([Fact::scalar("")]);
                joined(
                    &texts
                        .into_iter()
                        .zip(values)
                        .flat_map(|(text, value)| [Fact::scalar(text), value])
                        .collect::<Vec<_>>(),
                )
            }
            ("join", [separator, Fact { known: Known::List(items), .. }]) => {
                joined(&items.iter().flat_map(|item| [separator.clone(), item.clone()]).skip(1).collect::<Vec<_>>())
            }
            ("jsonencode", [value]) => return Some(Fact::unknown(&value.encoded_marks())),
            ("templatefile", [path, variables]) => return self.rendered(path, variables),
            ("file", [path]) => Fact::scalar(self.read(path)?),
            ("jsondecode", [text]) if text.text().is_none() => return Some(Fact::unknown(&text.all.unpacked())),
            ("jsondecode" | "yamldecode", [text]) => Fact::from(&decoded(name, text.text()?)?),
            _ => return None,
        };
        Some(result.with(&marks_of(facts)))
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

fn decoded(function: &str, text: &str) -> Option<Value> {
    if function == "jsondecode" {
        serde_json::from_str(text).ok()
    } else {
        drydock_yaml::read(text, drydock_yaml::Options::default()).ok()
    }
}

/// The result of `try`.
fn first_present(facts: &[Fact]) -> Fact {
    let (absent, present): (Vec<&Fact>, Vec<&Fact>) =
        facts.iter().partition(|fact| matches!(fact.known, Known::Absent));
    let is_certain = |fact: &&Fact| matches!(fact.known, Known::Scalar(_) | Known::List(_) | Known::Object(_));
    let count = present.iter().position(is_certain).map_or(present.len(), |position| position + 1);
    Fact::either(present.into_iter().take(count).cloned()).with(&marks_of(absent))
}

fn merged(maps: &[Fact]) -> Fact {
    let mut fields = BTreeMap::new();
    for map in maps {
        let Known::Object(more) = &map.known else { return Fact::either(maps.iter().cloned()) };
        fields.extend(more.keys().map(|name| (name.clone(), map.field(name))));
    }
    maps.iter().fold(Fact::object(fields), |result, map| result.with(&map.outline()))
}

fn concatenated(lists: &[Fact]) -> Fact {
    let known = lists.iter().map(|list| if let Known::List(items) = &list.known { Some(&items[..]) } else { None });
    let result = match known.collect::<Option<Vec<_>>>().map(|lists| lists.concat()) {
        Some(items) if items.len() <= LENGTH_MAX => Known::List(items.into()).into(),
        _ => Fact::items(Fact::either(lists.iter().map(Fact::item))),
    };
    lists.iter().fold(result, |result, list| result.with(&list.outline()))
}

fn binary(operator: BinaryOperator, left: &Fact, right: &Fact) -> Fact {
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

/// The names in a template that none of its loops binds.
fn free_names(template: &Expr) -> BTreeSet<String> {
    match &template.form {
        Form::Name(name) => [name.clone()].into(),
        Form::For(each) => {
            let inner = [&each.value].into_iter().chain(&each.key).chain(&each.condition).flat_map(free_names);
            inner
                .filter(|name| *name != each.key_name && *name != each.value_name)
                .chain(free_names(&each.collection))
                .collect()
        }
        _ => template.parts().into_iter().flat_map(free_names).collect(),
    }
}
