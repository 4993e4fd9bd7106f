//! Orders the variables, locals, outputs and blocks of all module instances, so that one pass in each direction analyses them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::rc::Rc;

use crate::module::Module;
use crate::repairs::Mend;
use crate::syntax::{Expr, Node, Reference, Step};

/// The arguments that say how a block is run. Their values never reach the provider.
const META_ARGUMENTS: [&str; 6] = ["count", "for_each", "depends_on", "provider", "providers", "lifecycle"];

/// One call of a module, or the root.
#[derive(Debug, Clone)]
pub struct Instance {
    /// The names of the calls that lead to it, joined by dots. The root's is empty.
    pub key: String,
    /// Its folder in the copy.
    pub folder: PathBuf,
    /// The value of `path.module`, which is relative to the root's folder.
    pub path: String,
    /// The contents of its folder.
    pub module: Rc<Module>,
}

impl Instance {
    /// The whole address of something in this module.
    pub(crate) fn address(&self, inner: &str) -> String {
        let calls = self.key.split('.').filter(|name| !name.is_empty());
        calls.flat_map(|name| ["module.", name, "."]).chain([inner]).collect()
    }
}

#[derive(Debug)]
pub(crate) struct Vertex {
    pub(crate) instance: usize,
    /// The address inside the module.
    pub(crate) address: String,
    pub(crate) node: Rc<Node>,
}

impl Vertex {
    /// `local`, or the type of the block.
    pub(crate) fn kind(&self) -> &str {
        if self.node.value.is_some() { "local" } else { &self.node.name }
    }

    /// A block's own arguments and nested blocks.
    pub(crate) fn settings(&self) -> impl Iterator<Item = &Node> {
        self.node.children.iter().filter(|child| !META_ARGUMENTS.contains(&&*child.name))
    }
}

/// An instance, and the start and the end of an expression in its module.
pub(crate) type Position = (usize, usize, usize);

#[derive(Debug)]
pub(crate) struct Graph {
    /// The root is the first.
    pub(crate) instances: Vec<Instance>,
    pub(crate) vertices: Vec<Vertex>,
    /// Each vertex follows those that it refers to, unless they form a cycle, which Terraform reports.
    pub(crate) order: Vec<usize>,
    /// For each instance, the vertex of its call.
    pub(crate) callers: Vec<Option<usize>>,
    pub(crate) mends: BTreeMap<Position, Mend>,
    /// For each instance, its vertices by address.
    addresses: Vec<BTreeMap<String, usize>>,
    /// The instance that each call creates.
    callees: BTreeMap<usize, usize>,
}

impl Graph {
    pub(crate) fn new(instances: Vec<Instance>) -> Self {
        let (mut vertices, mut addresses) = (Vec::new(), Vec::new());
        for (instance, Instance { module, .. }) in instances.iter().enumerate() {
            addresses.push(module.blocks.keys().cloned().zip(vertices.len()..).collect::<BTreeMap<_, _>>());
            let blocks = module.blocks.iter();
            vertices.extend(blocks.map(|(address, node)| Vertex {
                instance,
                address: address.clone(),
                node: Rc::clone(node),
            }));
        }
        let by_key: BTreeMap<&str, usize> = instances.iter().map(|instance| instance.key.as_str()).zip(0..).collect();
        let caller = |instance: &Instance| {
            let (parent, name) = instance.key.rsplit_once('.').unwrap_or(("", &instance.key));
            addresses[*by_key.get(parent)?].get(&format!("module.{name}")).copied().filter(|_| !name.is_empty())
        };
        let callers: Vec<Option<usize>> = instances.iter().map(caller).collect();
        let callees = callers.iter().zip(0..).filter_map(|(call, instance)| Some(((*call)?, instance))).collect();
        let mut graph =
            Self { instances, vertices, order: Vec::new(), callers, mends: BTreeMap::new(), addresses, callees };
        graph.order = graph.sorted();
        graph
    }

    pub(crate) fn find(&self, instance: usize, address: &str) -> Option<usize> {
        self.addresses.get(instance)?.get(address).copied()
    }

    pub(crate) fn is_replaced(&self, vertex: &Vertex) -> bool {
        self.instances[vertex.instance].module.replaced.contains(&vertex.address)
    }

    /// The name under which a block's values are invented. The instances of a folder share its edited files, and so their values.
    pub(crate) fn source(&self, vertex: &Vertex) -> String {
        let own = &self.instances[vertex.instance];
        let first = self.is_replaced(vertex).then(|| self.instances.iter().find(|other| other.folder == own.folder));
        first.flatten().unwrap_or(own).address(&vertex.address)
    }

    /// The call that sets a variable, and the value that it passes.
    pub(crate) fn passed(&self, variable: &Vertex) -> Option<(usize, &Expr)> {
        let call = self.callers[variable.instance]?;
        Some((call, self.vertices[call].node.argument(variable.node.label(0))?))
    }

    /// The names and vertices of the outputs that a reference to a call reads. Two modules may each read an output of the other.
    pub(crate) fn outputs(&self, call: usize, rest: &[Step]) -> Vec<(&str, usize)> {
        let Some(callee) = self.callees.get(&call) else { return Vec::new() };
        let outputs = self.addresses[*callee].range("output.".to_owned().."output/".to_owned());
        let outputs = outputs.map(|(address, vertex)| (&address["output.".len()..], *vertex));
        match rest.get(usize::from(self.vertices[call].node.is_repeated())) {
            Some(Step::Field(name, _)) => outputs.filter(|(output, _)| output == name).collect(),
            _ => outputs.collect(),
        }
    }

    fn dependencies(&self, vertex: &Vertex) -> Vec<usize> {
        let mut found: Vec<usize> = self.callers[vertex.instance].into_iter().collect();
        let passed = self.passed(vertex).filter(|_| vertex.kind() == "variable");
        let instance = passed.map_or(vertex.instance, |(call, _)| self.vertices[call].instance);
        let mut add = |part: &Expr| {
            let Some(Reference { address, rest, .. }) = part.reference() else { return };
            let Some(target) = self.find(instance, &address) else { return };
            found.push(target);
            found.extend(self.outputs(target, rest).into_iter().map(|(_, output)| output));
        };
        match vertex.kind() {
            "variable" => passed.into_iter().for_each(|(_, value)| value.visit(&mut add)),
            "local" => vertex.node.visit(&mut add),
            kind => {
                let is_read = |child: &&Node| match child.name.as_str() {
                    "count" | "for_each" => true,
                    name => kind != "module" && name != "depends_on",
                };
                vertex.node.children.iter().filter(is_read).for_each(|child| child.visit(&mut add));
            }
        }
        found
    }

    /// The given vertices, and all that refer to them, directly or not.
    pub(crate) fn with_dependents(&self, mut found: BTreeSet<usize>) -> BTreeSet<usize> {
        for &index in &self.order {
            if self.dependencies(&self.vertices[index]).iter().any(|needed| found.contains(needed)) {
                found.insert(index);
            }
        }
        found
    }

    fn sorted(&self) -> Vec<usize> {
        let mut order = Vec::new();
        let mut is_seen = vec![false; self.vertices.len()];
        let mut pending: Vec<(usize, bool)> = (0..self.vertices.len()).map(|vertex| (vertex, false)).collect();
        while let Some((vertex, is_ready)) = pending.pop() {
            if is_ready {
                order.push(vertex);
            } else if !std::mem::replace(&mut is_seen[vertex], true) {
                pending.push((vertex, true));
                pending.extend(self.dependencies(&self.vertices[vertex]).into_iter().map(|next| (next, false)));
            }
        }
        order
    }
}
