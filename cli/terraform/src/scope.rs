//! Gives the evaluator the names and files of a configuration, and works out the fact of each of its vertices.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde_json::Value;

use crate::configuration::WORKSPACE;
use crate::evaluation::Evaluator;
use crate::facts::{Fact, Known, Marks, PAYLOADS, Role};
use crate::graph::{Graph, Vertex};
use crate::rules::is_workspace;
use crate::syntax::{Expr, Form, Node, Reference, Step, parse_expression, parse_template};
use crate::uses::json_key;
use crate::variables::literal;

/// A larger template or document counts as unknown.
const FILE_BYTES_MAX: u64 = 1 << 20;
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

impl Evaluator for Scope<'_> {
    const GUESSES: bool = false;

    fn bindings(&mut self) -> &mut Vec<(String, Fact)> {
        &mut self.bindings
    }

    fn named<'s>(&mut self, base: &Expr, steps: &'s [Step]) -> Option<(Fact, &'s [Step])> {
        Reference::of(base, steps).map(|reference| (self.referenced(&reference), reference.rest))
    }

    fn function(&mut self, name: &str, arguments: &[Fact]) -> Option<Fact> {
        match (name, arguments) {
            ("file", [path]) => Some(Fact::scalar(self.read(path)?).with(&path.all)),
            ("templatefile", [path, variables]) => self.rendered(path, variables),
            _ => None,
        }
    }

    fn evaluate(&mut self, expr: &Expr) -> Fact {
        let fact = self.as_written(expr);
        match self.graph.mends.get(&(self.instance, expr.span.start, expr.span.end)) {
            Some(mend) => Fact::unknown(&Marks::one(Role::Deciding, &mend.source).and(&fact.all)),
            None => fact,
        }
    }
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

    /// The reference with which a path begins, unless a loop has taken its first name.
    pub(crate) fn reference<'s>(&mut self, base: &Expr, steps: &'s [Step]) -> Option<Reference<'s>> {
        Reference::of(base, steps).filter(|_| self.is_free(base))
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

    /// Terraform runs in the root's folder.
    pub(crate) fn locate(&self, path: &str) -> PathBuf {
        self.graph.instances[0].folder.join(path)
    }

    fn read(&self, path: &Fact) -> Option<String> {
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
    pub(crate) fn template_at(&mut self, path: &Fact) -> Option<Expr> {
        parse_template(&self.read(path).filter(|_| self.binding(TEMPLATE_MARK).is_none())?, &|_| 0)
    }

    /// Binds a template's variables, and then [`TEMPLATE_MARK`]. Returns the variables' names.
    pub(crate) fn bind_template(&mut self, template: &Expr, variables: &Fact) -> BTreeSet<String> {
        let names = free_names(template);
        let facts = names.iter().map(|name| (name.clone(), variables.field(name)));
        self.bindings.extend(facts.chain([(TEMPLATE_MARK.to_owned(), Fact::default())]));
        names
    }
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
