//! Follows each use of a value back to the variables and blocks that it comes from, and leaves its demand there.

use std::collections::BTreeMap;
use std::path::PathBuf;

use hcl_edit::expr::BinaryOperator;
use serde_json::Value;

use crate::demand::{Collection, Demand, Primitive};
use crate::evaluation::Evaluator as _;
use crate::facts::{Fact, Known, Marks};
use crate::graph::{Graph, Position, Vertex};
use crate::providers::WRITERS;
use crate::rules::is_workspace;
use crate::scope::{Scope, Values, iteration};
use crate::syntax::{Expr, For, Form, Node, Reference, Span, Step};

/// The arguments that name what a build has made.
const ARTIFACT_ARGUMENTS: [(&str, Reading); 6] = [
    ("archive_file.source_dir", Reading::Folder),
    ("archive_file.source_file", Reading::File),
    ("aws_lambda_function.filename", Reading::File),
    ("aws_lambda_layer_version.filename", Reading::File),
    ("aws_s3_bucket_object.source", Reading::File),
    ("aws_s3_object.source", Reading::File),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reading {
    Folder,
    File,
    /// A function's argument, of which only a digest or an encoding is used.
    Digest,
    /// A function's argument that is a public key of SSH.
    PublicKey,
}

/// An expression that names a file which the repository may lack.
#[derive(Debug)]
pub(crate) struct FileUse {
    /// The vertex that is being followed, which may be a variable of a module that the instance calls.
    pub(crate) vertex: usize,
    pub(crate) instance: usize,
    pub(crate) span: Span,
    pub(crate) reading: Reading,
    pub(crate) path: Fact,
}

/// What the walk has learnt about one expression.
#[derive(Debug, Default)]
pub(crate) struct Probe {
    pub(crate) demand: Demand,
    pub(crate) marks: Marks,
}

#[derive(Debug, Default)]
pub(crate) struct Uses {
    /// For each vertex. That of a call is the demand on its `each`, and that of a repeated block is the demand on one instance.
    pub(crate) demands: Vec<Demand>,
    pub(crate) workspace: Demand,
    pub(crate) files: Vec<FileUse>,
    /// The files that the stack writes itself.
    pub(crate) written: Vec<PathBuf>,
    pub(crate) probes: BTreeMap<Position, Probe>,
}

impl Uses {
    pub(crate) fn of(graph: &Graph, facts: &[Fact], values: &Values) -> Self {
        Self::probing(graph, facts, values, graph.mends.keys().copied())
    }

    pub(crate) fn probing(
        graph: &Graph,
        facts: &[Fact],
        values: &Values,
        positions: impl Iterator<Item = Position>,
    ) -> Self {
        let probes = positions.map(|position| (position, Probe::default())).collect();
        let mut uses = Self { demands: vec![Demand::default(); graph.vertices.len()], probes, ..Self::default() };
        for &index in graph.order.iter().rev() {
            let vertex = &graph.vertices[index];
            let scope = Scope::new(graph, facts, values, vertex.instance);
            Walk { vertex: index, scope, uses: &mut uses, bound: Vec::new(), mood: Mood::Plain, count: None }
                .vertex(index, vertex);
        }
        uses
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mood {
    Plain,
    /// An error is caught.
    Tolerant,
    /// The expression must be true.
    Asserted,
    /// The expression must be false.
    Denied,
}

pub(crate) struct Walk<'a> {
    vertex: usize,
    pub(crate) scope: Scope<'a>,
    pub(crate) uses: &'a mut Uses,
    /// The demands on the scope's bindings.
    bound: Vec<Demand>,
    pub(crate) mood: Mood,
    /// The block's `count`, if it is known.
    count: Option<usize>,
}

/// The demand on the collection behind `each` or an iterator.
fn iterated(mut iterator: Demand, collection: Collection) -> Demand {
    let [key, value] = ["key", "value"].map(|name| iterator.fields.remove(name).unwrap_or_default());
    Demand { key: Some(Box::new(key)), ..Demand::collection(collection, value) }
}

/// The key of the JSON member whose value follows a text, and whether the value is in quotes.
pub(crate) fn json_key(before: &str) -> Option<(&str, bool)> {
    let unquoted = before.strip_suffix('"');
    let key = unquoted.unwrap_or(before).trim_end().strip_suffix(':')?.trim_end().strip_suffix('"')?;
    Some((key.rsplit_once('"')?.1, unquoted.is_some()))
}

impl Walk<'_> {
    fn vertex(&mut self, index: usize, vertex: &Vertex) {
        let node = &*vertex.node;
        match vertex.kind() {
            "local" => {
                let demand = std::mem::take(&mut self.uses.demands[index]).named(&node.name);
                node.value.iter().for_each(|value| self.push(value, demand.clone()));
            }
            "output" => {
                let demand = std::mem::take(&mut self.uses.demands[index]).named(node.label(0));
                node.argument("value").into_iter().for_each(|value| self.push(value, demand.clone()));
                self.conditions(node);
            }
            "variable" => self.variable(index, vertex),
            "module" => {
                let each = std::mem::take(&mut self.uses.demands[index]);
                self.repetition(node, each);
            }
            _ => {
                self.count = self.scope.enter(node).number();
                let is_replaced = self.scope.graph.is_replaced(vertex);
                for setting in vertex.settings() {
                    let read = self.uses.demands[index].fields.get(&setting.name).cloned();
                    match (&setting.value, read) {
                        // A replaced block keeps the arguments that are read.
                        (Some(value), Some(read)) if is_replaced => self.push(value, read),
                        _ if is_replaced => {}
                        _ => self.setting(setting, node.label(0)),
                    }
                }
                node.child("lifecycle").into_iter().for_each(|lifecycle| self.conditions(lifecycle));
                let each = self.unbind();
                self.repetition(node, each);
            }
        }
    }

    fn variable(&mut self, index: usize, variable: &Vertex) {
        self.conditions(&variable.node);
        let mut demand = std::mem::take(&mut self.uses.demands[index]);
        if let Some(declaration) = variable.node.argument("type") {
            demand = demand.declared(declaration);
        }
        let Some((call, value)) = self.scope.graph.passed(variable) else {
            self.uses.demands[index] = demand;
            return;
        };
        self.scope.enter_call(call);
        self.push(value, demand.named(variable.node.label(0)));
        let each = self.unbind();
        self.uses.demands[call].merge(each);
    }

    fn conditions(&mut self, parent: &Node) {
        for condition in parent.children.iter().filter_map(|rule| rule.argument("condition")) {
            self.in_mood(Mood::Asserted, |walk| walk.push(condition, Demand::of(Primitive::Bool)));
        }
    }

    fn repetition(&mut self, block: &Node, each: Demand) {
        if let Some(count) = block.argument("count") {
            self.push(count, Demand::of(Primitive::Number));
        }
        if let Some(collection) = block.argument("for_each") {
            self.push(collection, iterated(each, Collection::Map));
        }
    }

    fn setting(&mut self, setting: &Node, parent: &str) {
        let name = format!("{parent}.{}", setting.setting());
        if let Some(value) = &setting.value {
            if let Some((_, reading)) = ARTIFACT_ARGUMENTS.iter().find(|(argument, _)| *argument == name) {
                self.use_file(value, setting.value_span.clone(), *reading);
            } else if WRITERS.contains(&(parent, &setting.name)) {
                let path = self.scope.evaluate(value);
                self.uses.written.extend(path.text().map(|path| self.scope.locate(path)));
            }
            self.push(value, Demand::received_by(name));
        } else if let (Some(collection), Some(content)) = (setting.argument("for_each"), setting.child("content")) {
            let iterator = iteration(&self.scope.evaluate(collection));
            self.scope.bindings.push((setting.iterator(), iterator));
            content.children.iter().for_each(|child| self.setting(child, &name));
            let iterator = self.unbind();
            let kind = if iterator.fields.contains_key("key") { Collection::Map } else { Collection::Any };
            self.push(collection, iterated(iterator, kind));
        } else {
            setting.children.iter().for_each(|child| self.setting(child, &name));
        }
    }

    pub(crate) fn use_file(&mut self, path: &Expr, span: Span, reading: Reading) {
        let path = self.scope.evaluate(path);
        self.uses.files.push(FileUse { vertex: self.vertex, instance: self.scope.instance, span, reading, path });
    }

    /// Ends the innermost binding, and returns the demand on it.
    pub(crate) fn unbind(&mut self) -> Demand {
        self.bound.resize_with(self.scope.bindings.len(), Demand::default);
        self.scope.bindings.pop();
        self.bound.pop().unwrap_or_default()
    }

    /// Inside a tolerant expression, every part is tolerant.
    pub(crate) fn in_mood(&mut self, mood: Mood, action: impl FnOnce(&mut Self)) {
        let outer = self.mood;
        self.mood = if outer == Mood::Tolerant { outer } else { mood };
        action(self);
        self.mood = outer;
    }

    pub(crate) fn push(&mut self, expr: &Expr, demand: Demand) {
        if let Some(probe) = self.uses.probes.get_mut(&(self.scope.instance, expr.span.start, expr.span.end)) {
            probe.demand.merge(demand.clone());
            probe.marks = self.scope.evaluate(expr).all.and(&probe.marks);
        }
        match &expr.form {
            Form::Literal(_) => {}
            Form::Name(name) => {
                if let Some(binding) = self.scope.binding(name) {
                    self.bound.resize_with(self.scope.bindings.len(), Demand::default);
                    self.bound[binding].merge(demand);
                }
            }
            Form::List(items) => {
                for item in items.iter().filter(|item| !matches!(item.form, Form::Literal(_))) {
                    self.push(item, item_demand(item, &demand));
                }
            }
            Form::Object(fields) => self.object(expr, fields, &demand),
            Form::Template(parts) => self.template(parts, &demand),
            Form::Path(base, steps) => self.path(base, steps, demand),
            Form::Call(name, arguments) => self.call(name, arguments, demand),
            Form::Conditional(parts) => {
                self.in_mood(Mood::Plain, |walk| walk.push(&parts[0], Demand::of(Primitive::Bool)));
                self.push(&parts[1], demand.clone());
                self.push(&parts[2], demand);
            }
            Form::Not(inner) => {
                let mood = match self.mood {
                    Mood::Asserted => Mood::Denied,
                    Mood::Denied => Mood::Asserted,
                    mood => mood,
                };
                self.in_mood(mood, |walk| walk.push(inner, Demand::of(Primitive::Bool)));
            }
            Form::Binary(operator, sides) => self.binary(*operator, sides),
            Form::For(each) => self.each(each, &demand),
        }
    }

    fn object(&mut self, object: &Expr, fields: &[(Expr, Expr)], demand: &Demand) {
        // In a container's variable, the name says what the value means.
        let label = ["name", "Name"].into_iter().find_map(|key| object.field(key)?.text());
        for (key, value) in fields {
            self.push(key, Demand::of(Primitive::Text));
            if matches!(value.form, Form::Literal(_)) {
                continue;
            }
            let mut field = match (self.scope.evaluate(key).text(), label) {
                (Some("value" | "Value"), Some(label)) => Demand::of(Primitive::Text)
                    .named(label)
                    .and(demand.fields.get("value").cloned().unwrap_or_default()),
                (Some(name), _) => demand.on_field(name),
                (None, _) => demand.any_item(),
            };
            field.is_required = false;
            self.push(value, field);
        }
    }

    pub(crate) fn template(&mut self, parts: &[Expr], demand: &Demand) {
        let has_options = !demand.choices.is_empty() || !demand.favourites.is_empty();
        let facts: Vec<Fact> = parts.iter().filter(|_| has_options).map(|part| self.scope.evaluate(part)).collect();
        for (position, part) in parts.iter().enumerate().filter(|(_, part)| part.text().is_none()) {
            let before = position.checked_sub(1).and_then(|position| parts[position].text()).unwrap_or("");
            let after = parts.get(position + 1).and_then(Expr::text).unwrap_or("");
            let mut inner = match json_key(before) {
                _ if matches!(part.form, Form::For(_)) => Demand::default(),
                Some((key, true)) if after.starts_with('"') => Demand::of(Primitive::Text).named(key),
                Some((key, false)) if matches!(part.form, Form::Path(..) | Form::Name(_)) => unquoted(key),
                _ if after.starts_with("/32") => Demand::of(Primitive::Text).named("ip_address"),
                _ if before.ends_with(":iam::") => Demand::of(Primitive::Text).named("account_id"),
                _ => Demand::of(Primitive::Text),
            };
            inner.is_key = demand.is_key;
            if has_options {
                let [start, end] = [&facts[..position], &facts[position + 1..]]
                    .map(|side| side.iter().map(Fact::pattern).collect::<String>());
                let middles = |options: &[Value]| -> Vec<Value> {
                    options
                        .iter()
                        .filter_map(|whole| Some(whole.as_str()?.strip_prefix(&start)?.strip_suffix(&end)?.into()))
                        .collect()
                };
                (inner.choices, inner.favourites) = (middles(&demand.choices), middles(&demand.favourites));
            }
            self.push(part, inner);
        }
    }

    fn binary(&mut self, operator: BinaryOperator, [left, right]: &[Expr; 2]) {
        use BinaryOperator::{And, Eq, Greater, GreaterEq, NotEq, Or};
        let forbidding = if operator == Eq { Mood::Denied } else { Mood::Asserted };
        for (side, other, is_left) in [(left, right, true), (right, left, false)] {
            let mut demand = Demand::of(if matches!(operator, And | Or) { Primitive::Bool } else { Primitive::Number });
            let other = if matches!(operator, And | Or) { Fact::default() } else { self.scope.evaluate(other) };
            if matches!(operator, Eq | NotEq) {
                demand = match other.value() {
                    Some(Value::Bool(_)) => Demand::of(Primitive::Bool),
                    Some(Value::Number(_)) => demand,
                    Some(Value::String(text)) if !text.is_empty() && self.mood != forbidding => {
                        Demand { favourites: vec![text.as_str().into()], ..Demand::of(Primitive::Text) }
                    }
                    Some(Value::String(_)) => Demand::of(Primitive::Text),
                    _ => Demand::default(),
                };
            }
            // `length` passes this on to its argument.
            if let (Some(bound), Eq | Greater | GreaterEq, true) = (other.number(), operator, is_left) {
                demand.length_min = bound.saturating_add(usize::from(operator == Greater));
            }
            self.push(side, demand);
        }
    }

    fn each(&mut self, each: &For, demand: &Demand) {
        self.scope.enter_loop(each);
        let value = match &each.key {
            Some(_) if each.is_grouped => demand.any_item().element(),
            Some(_) => demand.any_item(),
            None => item_demand(&each.value, demand),
        };
        self.push(&each.value, value);
        if let Some(key) = &each.key {
            self.push(key, Demand::of(Primitive::Text).and(demand.key.as_deref().cloned().unwrap_or_default()));
        }
        if let Some(condition) = &each.condition {
            self.in_mood(Mood::Plain, |walk| walk.push(condition, Demand::of(Primitive::Bool)));
        }
        let (value, key) = (self.unbind(), self.unbind());
        let is_index = ["", "i", "idx", "index", "n"].contains(&&*each.key_name) || key.primitive == Primitive::Number;
        let mut collection = Demand::collection(if is_index { Collection::Any } else { Collection::Map }, value);
        collection.key = Some(Box::new(key));
        collection.length_min = demand.length_min;
        self.push(&each.collection, collection);
    }

    fn path(&mut self, base: &Expr, steps: &[Step], mut demand: Demand) {
        let reference = self.scope.reference(base, steps);
        let first = reference.as_ref().map_or(0, |reference| steps.len() - reference.rest.len());
        let length_min = demand.length_min;
        for _ in steps.iter().filter(|step| matches!(step, Step::Splat)) {
            demand = demand.element();
        }
        for (position, step) in steps.iter().enumerate().skip(first).rev() {
            demand = match step {
                Step::Field(name, _) => Demand::with_field(name.clone(), demand, self.mood != Mood::Tolerant),
                Step::Splat => Demand { length_min, ..Demand::collection(Collection::List, demand) },
                Step::Index(key) => {
                    let container = self.scope.path(base, &steps[..position]);
                    self.index(&container, key, demand, self.mood != Mood::Tolerant)
                }
            };
        }
        match reference {
            Some(reference) => self.refer(&reference, demand),
            None => self.push(base, demand),
        }
    }

    /// Follows the key, and returns the demand on the container.
    pub(crate) fn index(&mut self, container: &Fact, key: &Expr, item: Demand, is_required: bool) -> Demand {
        let is_counted = matches!(key.form, Form::Binary(..))
            || matches!(container.known, Known::List(_))
            || key.names().last().is_some_and(|name| ["i", "idx", "index"].contains(&&**name));
        let mut on_key = Demand::of(if is_counted { Primitive::Number } else { Primitive::Any });
        on_key.is_key = true;
        let keys = container.keys().into_iter().flatten().map(Value::from).collect();
        *(if is_required { &mut on_key.choices } else { &mut on_key.favourites }) = keys;
        self.push(key, on_key);
        let key = self.scope.evaluate(key);
        let names = key.texts();
        if let Some(index) = key.number() {
            Demand { length_min: index.saturating_add(1), ..Demand::collection(Collection::List, item) }
        } else if !names.is_empty() {
            names
                .into_iter()
                .map(|name| Demand::with_field(name, item.clone(), is_required))
                .fold(Demand::default(), Demand::and)
        } else if is_counted {
            Demand { length_min: self.count.unwrap_or(1), ..Demand::collection(Collection::List, item) }
        } else {
            Demand::collection(Collection::Map, item)
        }
    }

    fn refer(&mut self, reference: &Reference<'_>, mut demand: Demand) {
        let graph = self.scope.graph;
        let Some(index) = graph.find(self.scope.instance, &reference.address) else {
            if is_workspace(&reference.address) {
                self.uses.workspace.merge(demand);
            }
            return;
        };
        let vertex = &graph.vertices[index];
        if matches!(vertex.kind(), "local" | "variable") {
            return self.uses.demands[index].merge(demand);
        }
        if vertex.node.is_repeated() {
            demand = demand.any_item();
        } else if let Some(item) = demand.item.take_if(|_| demand.collection == Collection::List) {
            // A splat makes a list of a single block.
            demand.merge(*item);
        }
        if vertex.kind() == "module" {
            for (name, output) in graph.outputs(index, reference.rest) {
                let read = demand.fields.remove(name).into_iter().chain(demand.item.as_deref().cloned());
                read.for_each(|read| self.uses.demands[output].merge(read));
            }
        } else if vertex.kind() != "resource" || graph.is_replaced(vertex) {
            self.uses.demands[index].merge(demand);
        }
    }
}

/// The demand on an item of a list. Under `flatten`, the item may be a list itself.
fn item_demand(item: &Expr, list: &Demand) -> Demand {
    let may_be_list = !matches!(item.form, Form::Object(_) | Form::Template(_) | Form::Name(_));
    if list.is_flattened && may_be_list { list.clone() } else { list.element() }
}

/// The demand on a value that is put into a JSON document without quotes.
fn unquoted(key: &str) -> Demand {
    let demand = match key {
        "environment" | "secrets" | "command" | "entryPoint" | "portMappings" | "mountPoints" => {
            Demand { choices: vec!["[]".into()], ..Demand::default() }
        }
        "essential" | "privileged" | "readonlyRootFilesystem" => Demand::of(Primitive::Bool),
        _ => Demand::of(Primitive::Number),
    };
    demand.named(key)
}
