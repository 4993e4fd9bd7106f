//! Finds the values that a configuration declares as sensitive, as far as they are known before Terraform runs.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::configuration::Configuration;
use crate::evaluation::Evaluator as _;
use crate::facts::{Fact, Known};
use crate::graph::Vertex;
use crate::scope::Scope;
use crate::syntax::{Expr, Form, Node};
use crate::variables::literal;

/// The result of these is one text, in which secrets are mixed with ordinary settings.
const ENCODERS: [&str; 2] = ["jsonencode", "yamlencode"];
/// The result of these is their first argument in another form, whatever the other arguments are.
const CONVERTERS: [&str; 7] = ["lookup", "replace", "substr", "trim", "trimprefix", "trimsuffix", "textencodebase64"];

/// The sensitive values of all modules. An unknown part is null.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Sensitive {
    /// The values of sensitive and ephemeral variables.
    pub variables: Vec<Value>,
    /// The values of sensitive and ephemeral outputs, and the arguments of `sensitive()`. Terraform demands that mark for a whole
    /// collection if one part has it.
    pub results: Vec<Value>,
}

fn is_marked(block: &Node) -> bool {
    let mut marks = ["sensitive", "ephemeral"].into_iter().filter_map(|name| block.argument(name)).map(literal);
    marks.any(|mark| mark == true || mark == "true")
}

fn known(fact: &Fact) -> Value {
    match &fact.known {
        Known::Scalar(value) => value.clone(),
        Known::List(parts) | Known::Either(parts) => parts.iter().map(known).collect(),
        Known::Object(fields) => fields.iter().map(|(name, field)| (name.clone(), known(field))).collect(),
        Known::Items(item) => [known(item)].into_iter().collect(),
        Known::Nothing | Known::Absent | Known::Pattern(_) | Known::Source(_) => Value::Null,
    }
}

impl Configuration {
    /// The values that Terraform's own plan would hide. Call this before [`Self::assume`], because an invented value is no secret.
    #[must_use]
    pub fn sensitive(&self) -> Sensitive {
        let mut sensitive = Sensitive::default();
        for (index, vertex) in self.graph.vertices.iter().enumerate() {
            match vertex.kind() {
                "variable" if is_marked(&vertex.node) => {
                    sensitive.variables.extend(Trail::new(self).of_vertex(index));
                    // The text of a `TF_VAR_` variable, in case it can't be parsed.
                    let given =
                        self.values.get(&vertex.address).filter(|value| vertex.instance == 0 && value.is_string());
                    sensitive.variables.extend(given.cloned());
                }
                "output" if is_marked(&vertex.node) => sensitive.results.extend(Trail::new(self).of_vertex(index)),
                _ => {}
            }
            vertex.node.visit(&mut |part: &Expr| {
                if let Form::Call(name, arguments) = &part.form
                    && let ("sensitive", [argument]) = (name.as_str(), &arguments[..])
                {
                    let mut trail = Trail::new(self);
                    trail.follow(&mut self.inner_scope(vertex), argument);
                    sensitive.results.append(&mut trail.values);
                }
            });
        }
        sensitive
    }

    fn inner_scope(&self, vertex: &Vertex) -> Scope<'_> {
        let mut scope = self.scope(vertex);
        scope.enter(&vertex.node);
        scope
    }
}

/// The way from a sensitive value back to its origins. If only Terraform can compute `chomp(file("token"))`, the file's text is the
/// secret.
struct Trail<'a> {
    configuration: &'a Configuration,
    values: Vec<Value>,
    visited: BTreeSet<usize>,
    pending: Vec<usize>,
}

impl<'a> Trail<'a> {
    const fn new(configuration: &'a Configuration) -> Self {
        Self { configuration, values: Vec::new(), visited: BTreeSet::new(), pending: Vec::new() }
    }

    fn of_vertex(mut self, index: usize) -> Vec<Value> {
        self.pending.push(index);
        self.finish();
        self.values
    }

    fn follow(&mut self, scope: &mut Scope<'_>, expr: &Expr) {
        self.step(scope, expr);
        self.finish();
    }

    fn finish(&mut self) {
        let configuration = self.configuration;
        while let Some(index) = self.pending.pop() {
            if !self.visited.insert(index) || self.take(&configuration.facts[index]) {
                continue;
            }
            let vertex = &configuration.graph.vertices[index];
            let mut scope = configuration.scope(vertex);
            let value = match vertex.kind() {
                "variable" => configuration.graph.passed(vertex).map(|(call, value)| {
                    scope.enter_call(call);
                    value
                }),
                "output" => vertex.node.argument("value"),
                _ => vertex.node.value.as_ref(),
            };
            value.into_iter().for_each(|value| self.step(&mut scope, value));
        }
    }

    /// Returns whether anything is known about the value.
    fn take(&mut self, fact: &Fact) -> bool {
        let value = known(fact);
        let is_known = !value.is_null();
        self.values.extend(is_known.then_some(value));
        is_known
    }

    fn step(&mut self, scope: &mut Scope<'_>, expr: &Expr) {
        if self.take(&scope.evaluate(expr)) {
            return;
        }
        match &expr.form {
            Form::Call(name, arguments) if !ENCODERS.contains(&name.as_str()) => {
                let converts = arguments.len() == 1 || CONVERTERS.contains(&name.as_str());
                arguments.first().filter(|_| converts).into_iter().for_each(|argument| self.step(scope, argument));
            }
            Form::Path(..) => {
                let whole = expr.reference().filter(|reference| reference.rest.is_empty());
                self.pending.extend(whole.and_then(|reference| scope.graph.find(scope.instance, &reference.address)));
            }
            _ => {}
        }
    }
}
