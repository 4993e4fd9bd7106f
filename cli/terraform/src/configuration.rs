//! All module instances of a root, and what they need from their surroundings.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::PathBuf;

use drydock_stand_ins::{Lookup, Need, Shape};
use serde_json::Value;

use crate::demand::{Demand, Primitive};
use crate::evaluation::Evaluator as _;
use crate::facts::{Fact, Inputs, Known, Marks};
use crate::graph::{Graph, Instance, Vertex};
use crate::scope::{Scope, Values, evaluate};
use crate::syntax::Node;
use crate::uses::Uses;

/// The source of the workspace's name.
pub const WORKSPACE: &str = "terraform.workspace";
const DEFAULT_WORKSPACE: &str = "default";
const REMOTE_STATE: &str = "terraform_remote_state";

/// A managed resource block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    /// Without keys, such as `module.app.aws_lb.main`.
    pub address: String,
    /// Such as `aws_lb`.
    pub type_name: String,
    /// In the copy.
    pub file: PathBuf,
    /// Counted from 1.
    pub lines: RangeInclusive<usize>,
    /// The files and lines of the module calls that lead to it, from the innermost one to the root's.
    pub calls: Vec<(PathBuf, usize)>,
    /// Its `count` or `for_each`, and those of the enclosing module calls.
    pub existence: Inputs,
    /// Its top-level arguments and nested blocks.
    pub arguments: BTreeMap<String, Inputs>,
}

/// A resource or a data source that is a local in the copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replaced {
    /// Without keys, such as `module.app.data.http.address`.
    pub address: String,
    /// Such as `http`.
    pub type_name: String,
    /// In the copy.
    pub file: PathBuf,
    /// Counted from 1.
    pub line: usize,
}

/// A required variable, or the workspace, that has no value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unset {
    /// `var.NAME` or `terraform.workspace`.
    pub source: String,
    /// What to invent.
    pub need: Need,
}

/// The attributes of a replaced block that must be invented.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Substitute {
    /// The block's address. If several calls share its folder, this is the address in the first of them.
    pub source: String,
    /// An object with the attributes that are read, apart from the block's own arguments.
    pub need: Need,
    /// False if the block is known to have no instance. Terraform's validation may still look at the attributes.
    pub is_used: bool,
    /// For `terraform_remote_state`, the block's name and the known texts of its configuration.
    pub(crate) state_hints: Option<Vec<String>>,
}

/// All module instances of a root, read from the unedited texts.
#[derive(Debug)]
pub struct Configuration {
    pub(crate) graph: Graph,
    pub(crate) values: Values,
    /// The sources among the values that the user hasn't chosen.
    pub(crate) assumed: BTreeSet<String>,
    /// The root variables whose defaults don't count.
    pub(crate) blanks: BTreeSet<String>,
    pub(crate) facts: Vec<Fact>,
    pub(crate) uses: Uses,
    blocks: OnceCell<Vec<Block>>,
}

/// What is known about an attribute, whichever block has it.
fn usual_demand(attribute: &str) -> Demand {
    let sha1 = || Demand { pattern: Some("^[0-9a-f]{40}$".to_owned()), ..Demand::default() };
    match attribute {
        "status_code" => Demand { choices: vec![200.into()], ..Demand::default() },
        "certificates" => Demand {
            item: Some(Box::new(Demand::with_field("sha1_fingerprint".to_owned(), sha1(), true))),
            ..Demand::default()
        },
        "response_body" | "body" => Demand::of(Primitive::Text),
        _ => Demand::default(),
    }
}

impl Configuration {
    /// Takes the instances with the root first, and the user's values by their sources, `var.NAME` and `terraform.workspace`.
    #[must_use]
    pub fn new(instances: Vec<Instance>, values: BTreeMap<String, Value>) -> Self {
        let graph = Graph::new(instances);
        let facts = evaluate(&graph, &values);
        let uses = Uses::of(&graph, &facts, &values);
        let (assumed, blanks) = (BTreeSet::new(), BTreeSet::new());
        let mut configuration = Self { graph, values, assumed, blanks, facts, uses, blocks: OnceCell::new() };
        let uses_workspace =
            configuration.graph.instances.iter().any(|instance| !instance.module.workspace_references.is_empty());
        if uses_workspace
            && !configuration.values.contains_key(WORKSPACE)
            && configuration.workspace_options().is_none()
        {
            configuration.assume([(WORKSPACE.to_owned(), DEFAULT_WORKSPACE.into())].into());
        }
        configuration
    }

    /// The workspaces by which the configuration chooses, unless it provides for the default one.
    fn workspace_options(&self) -> Option<&[Value]> {
        let Demand { choices, favourites, .. } = &self.uses.workspace;
        let options = if choices.is_empty() { favourites } else { choices };
        (!options.is_empty() && !options.contains(&DEFAULT_WORKSPACE.into())).then_some(options)
    }

    /// The next values to invent and to pass to [`Self::assume`], or none if all are set. Those on which other needs may depend come
    /// first.
    #[must_use]
    pub fn unset(&self) -> Vec<Unset> {
        let mut unset = Vec::new();
        for (index, variable) in self.vertices("variable").filter(|(_, variable)| variable.instance == 0) {
            let is_required = variable.node.child("default").is_none() || self.blanks.contains(&variable.address);
            if is_required && !self.values.contains_key(&variable.address) {
                let demand = &self.uses.demands[index];
                let need = demand.need(&[variable.node.label(0).to_owned()]);
                let is_early =
                    demand.is_key || matches!(need.shape, Shape::OneOf(_)) || self.decides_region(&variable.address);
                unset.push((is_early, Unset { source: variable.address.clone(), need }));
            }
        }
        if let Some(options) = self.workspace_options().filter(|_| !self.values.contains_key(WORKSPACE)) {
            let names = vec!["environment".to_owned(), "workspace".to_owned()];
            unset.push((
                true,
                Unset { source: WORKSPACE.to_owned(), need: Need { names, shape: Shape::OneOf(options.to_vec()) } },
            ));
        }
        let has_early = unset.iter().any(|(is_early, _)| *is_early);
        unset.into_iter().filter(|(is_early, _)| *is_early == has_early).map(|(_, unset)| unset).collect()
    }

    /// Adds invented values, and works out again what follows from them.
    pub fn assume(&mut self, values: BTreeMap<String, Value>) {
        self.assumed.extend(values.keys().cloned());
        self.values.extend(values);
        self.facts = evaluate(&self.graph, &self.values);
        self.uses = Uses::of(&self.graph, &self.facts, &self.values);
        self.blocks.take();
    }

    /// The values of root variables that [`Self::assume`] was given, by the variables' names.
    pub fn assumed_variables(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.assumed.iter().filter_map(|source| Some((source.strip_prefix("var.")?, self.values.get(source)?)))
    }

    /// Whether the root module declares a variable.
    #[must_use]
    pub fn declares(&self, variable: &str) -> bool {
        self.graph.find(0, &format!("var.{variable}")).is_some()
    }

    /// The facts of the regions of the AWS provider's configurations. That of the root's default configuration is the first.
    fn regions(&self) -> impl Iterator<Item = &Fact> {
        let is_aws = |(_, provider): &(usize, &Vertex)| {
            self.graph.instances[provider.instance].module.provider(provider.node.label(0)) == Some("aws")
        };
        self.vertices("provider").filter(is_aws).map(|(index, _)| &self.facts[index])
    }

    fn decides_region(&self, source: &str) -> bool {
        self.regions().take(1).any(|region| region.all.iter().any(|(_, name)| **name == *source))
    }

    /// The region that the stack gives the AWS provider, if it is known.
    #[must_use]
    pub fn region(&self) -> Option<&str> {
        self.regions().next()?.text().filter(|region| !region.is_empty())
    }

    pub(crate) fn vertices<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = (usize, &'a Vertex)> {
        self.graph.vertices.iter().enumerate().filter(move |(_, vertex)| vertex.kind() == kind)
    }

    pub(crate) fn scope(&self, vertex: &Vertex) -> Scope<'_> {
        Scope::new(&self.graph, &self.facts, &self.values, vertex.instance)
    }

    /// The name of the one secret that an id or an ARN comes from. Only that name tells the lookups of its versions apart.
    fn secret_name(&self, id: &Fact) -> Option<String> {
        let Inputs { sources, resources, .. } = id.all.inputs();
        let is_origin = |block: &&Vertex| {
            let address = self.graph.source(block);
            block.node.label(0) == "aws_secretsmanager_secret"
                && (resources.contains(&address)
                    || sources.iter().any(|source| source.starts_with(&format!("{address}."))))
        };
        let blocks = self.vertices("resource").chain(self.vertices("data")).map(|(_, block)| block).filter(is_origin);
        let mut names = blocks.filter_map(|block| {
            let mut scope = self.scope(block);
            scope.enter(&block.node);
            Some(scope.evaluate(block.node.argument("name").or_else(|| block.node.argument("name_prefix"))?).pattern())
        });
        names.next().filter(|_| names.next().is_none())
    }

    /// The `count` or `for_each` of a block, and those of the calls that lead to it.
    fn repetitions(&self, vertex: &Vertex) -> Vec<Fact> {
        let calls = std::iter::successors(self.graph.callers[vertex.instance], |call| {
            self.graph.callers[self.graph.vertices[*call].instance]
        });
        calls.map(|call| self.facts[call].clone()).chain([self.scope(vertex).repetition(&vertex.node)]).collect()
    }

    pub(crate) fn existence(&self, vertex: &Vertex) -> Inputs {
        let repetitions = self.repetitions(vertex);
        repetitions.iter().fold(Marks::default(), |marks, fact| marks.and(&fact.outline())).deciding().inputs()
    }

    pub(crate) fn may_exist(&self, vertex: &Vertex) -> bool {
        self.repetitions(vertex).iter().all(|repetition| repetition.number().or(repetition.length()) != Some(0))
    }

    pub(crate) fn place(&self, vertex: &Vertex) -> (PathBuf, RangeInclusive<usize>) {
        let Instance { folder, module, .. } = &self.graph.instances[vertex.instance];
        let start = module.place(vertex.node.span.start);
        (folder.join(start.file), start.line..=module.place(vertex.node.span.end - 1).line)
    }

    /// Every `data "aws_…"` block. Its label is its whole address without keys.
    #[must_use]
    pub fn lookups(&self) -> Vec<Lookup> {
        let is_lookup =
            |(_, block): &(usize, &Vertex)| block.node.label(0).starts_with("aws_") && !self.graph.is_replaced(block);
        let lookups = self.vertices("data").filter(is_lookup).map(|(index, block)| {
            let mut scope = self.scope(block);
            scope.enter(&block.node);
            let arguments = block.settings().filter_map(|setting| {
                let fact = scope.evaluate(setting.value.as_ref()?);
                if let Some(name) = (setting.name == "secret_id").then(|| self.secret_name(&fact)).flatten() {
                    return Some((setting.name.clone(), format!("*{name}*")));
                }
                let is_text = fact.text().is_some() || matches!(fact.known, Known::Pattern(_));
                is_text.then(|| (setting.name.clone(), fact.pattern()))
            });
            let demand = &self.uses.demands[index];
            Lookup {
                type_name: block.node.label(0).to_owned(),
                label: self.graph.source(block),
                arguments: arguments.collect(),
                attributes: demand
                    .fields
                    .keys()
                    .map(|name| (name.clone(), demand.field_need(name, block.node.label(1))))
                    .collect(),
            }
        });
        lookups.collect()
    }

    /// Every managed resource block, of all providers.
    #[must_use]
    pub fn blocks(&self) -> &[Block] {
        self.blocks.get_or_init(|| self.vertices("resource").map(|(_, vertex)| self.block(vertex)).collect())
    }

    fn block(&self, vertex: &Vertex) -> Block {
        let mut scope = self.scope(vertex);
        scope.enter(&vertex.node);
        let mut arguments: BTreeMap<&str, Marks> = BTreeMap::new();
        for setting in vertex.settings() {
            let marks = arguments.entry(setting.setting()).or_default();
            *marks = scope.marks(setting).and(marks);
        }
        let (file, lines) = self.place(vertex);
        let caller = |inner: &&Vertex| self.graph.callers[inner.instance].map(|call| &self.graph.vertices[call]);
        let calls = std::iter::successors(caller(&vertex), caller).map(|call| self.place(call));
        Block {
            calls: calls.map(|(file, lines)| (file, *lines.start())).collect(),
            address: self.graph.instances[vertex.instance].address(&vertex.address),
            type_name: vertex.node.label(0).to_owned(),
            file,
            lines,
            existence: self.existence(vertex),
            arguments: arguments.into_iter().map(|(name, marks)| (name.to_owned(), marks.inputs())).collect(),
        }
    }

    /// The blocks that are locals in the copy, except those that are known to have no instance.
    #[must_use]
    pub fn replaced(&self) -> Vec<Replaced> {
        let blocks =
            self.graph.vertices.iter().filter(|vertex| self.graph.is_replaced(vertex) && self.may_exist(vertex));
        let replaced = blocks.map(|vertex| {
            let (file, lines) = self.place(vertex);
            let address = self.graph.instances[vertex.instance].address(&vertex.address);
            Replaced { address, type_name: vertex.node.label(0).to_owned(), file, line: *lines.start() }
        });
        replaced.collect()
    }

    /// The replaced blocks by their sources, each with its instances and with the demand on all of them.
    pub(crate) fn replacements(&self) -> BTreeMap<String, (Vec<&Vertex>, Demand)> {
        let mut replacements: BTreeMap<String, (Vec<&Vertex>, Demand)> = BTreeMap::new();
        for (vertex, demand) in self.graph.vertices.iter().zip(&self.uses.demands) {
            if self.graph.is_replaced(vertex) {
                let (vertices, all) = replacements.entry(self.graph.source(vertex)).or_default();
                vertices.push(vertex);
                all.merge(demand.clone());
            }
        }
        replacements
    }

    /// What to invent for the replaced blocks and the repaired expressions.
    #[must_use]
    pub fn substitutes(&self) -> Vec<Substitute> {
        let substitutes = self.replacements().into_iter().map(|(source, (vertices, mut demand))| {
            let block = &*vertices[0].node;
            demand.fields.retain(|name, _| block.argument(name).is_none());
            let is_remote_state = block.label(0) == REMOTE_STATE;
            if is_remote_state {
                demand.fields.entry("outputs".to_owned()).or_default();
            }
            let attributes = demand.fields.iter().map(|(name, read)| {
                // Whatever is read of these is there in a real account, even if the author is careful.
                let shape =
                    if (is_remote_state && name == "outputs") || (block.label(0) == "external" && name == "result") {
                        Shape::Object(
                            read.fields.keys().map(|key| (key.clone(), read.field_need(key, block.label(1)))).collect(),
                        )
                    } else {
                        let read = Demand::with_field(name.clone(), read.clone().and(usual_demand(name)), true);
                        return (name.clone(), read.field_need(name, block.label(0)));
                    };
                (name.clone(), Need { names: Vec::new(), shape })
            });
            Substitute {
                source,
                need: Need { names: Vec::new(), shape: Shape::Object(attributes.collect()) },
                is_used: vertices.iter().any(|vertex| self.may_exist(vertex)),
                state_hints: is_remote_state.then(|| self.state_hints(vertices[0], block)),
            }
        });
        substitutes.chain(self.mended_values()).collect()
    }

    /// What to invent for the repaired expressions.
    fn mended_values(&self) -> impl Iterator<Item = Substitute> {
        let mut demands: BTreeMap<&str, Demand> = BTreeMap::new();
        for (position, mend) in &self.graph.mends {
            demands.entry(&mend.source).or_default().merge(self.uses.probes[position].demand.clone());
        }
        demands.into_iter().map(|(source, demand)| Substitute {
            source: source.to_owned(),
            need: demand.need(&[]),
            is_used: true,
            state_hints: None,
        })
    }

    fn state_hints(&self, vertex: &Vertex, block: &Node) -> Vec<String> {
        let config = block.argument("config").map(|config| self.scope(vertex).evaluate(config)).unwrap_or_default();
        let places = ["key", "path", "prefix", "workspace_key_prefix", "address"].map(|name| config.field(name));
        let texts = places.into_iter().chain([config.field("workspaces").field("name")]).map(|place| place.pattern());
        texts.chain([block.label(1).to_owned()]).collect()
    }
}
