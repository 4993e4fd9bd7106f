//! Decides what stays in a module, what is left out of its copy, what is replaced, and what stops the run. The lists name what is
//! allowed, so a feature that Terraform gains later isn't trusted by accident.

use std::collections::BTreeMap;

use crate::edits::{Change, File};
use crate::module::{Module, address_of};
use crate::providers::{AWS_FOR_OLD_STACKS, AWS_MAJOR_MIN, WRITERS, implied_provider, may_run};
use crate::syntax::{Expr, Form, Node, address_length};
use crate::version::stays_below;

/// All other settings of a provider choose credentials, accounts, endpoints or the way to them.
const PROVIDER_SETTINGS: [&str; 7] =
    ["alias", "default_tags", "for_each", "ignore_tags", "region", "skip_region_validation", "version"];
/// The name under which a replaced constraint on the AWS provider is listed.
pub const OUTDATED_PROVIDER: &str = "the AWS provider's version";
const RESOURCE_MODES: [&str; 4] = ["resource", "data", "ephemeral", "action"];

/// The local that replaces the block at an address.
pub(crate) fn local_name(address: &str) -> String {
    format!("drydock__{}", address.replace('.', "__"))
}

/// An ephemeral resource that reads a secret of the stack must get its real value. A variable that is passed whole may name one too.
fn reads_own_resource(block: &Node) -> bool {
    let starts =
        |value: &Expr, start: &str| value.reference().is_some_and(|reference| reference.address.starts_with(start));
    let mut is_own = block.children.iter().filter_map(|child| child.value.as_ref()).any(|value| starts(value, "var."));
    block.visit(&mut |part| is_own |= starts(part, "aws_") || starts(part, "module."));
    is_own && block.name == "ephemeral"
}

/// Records the module's edits, and drops the nodes that are left out. Overrides must come last.
pub(crate) fn apply(module: &mut Module, nodes: &mut Vec<Node>) {
    let settings = nodes.iter().filter(|node| node.name == "terraform").flat_map(|node| &node.children);
    for entry in settings.filter(|setting| setting.name == "required_providers").flat_map(|list| &list.children) {
        let source = entry.value.as_ref().and_then(|value| value.field("source")?.text());
        module.sources.insert(entry.name.clone(), source.unwrap_or(&entry.name).to_owned());
    }
    let mut providers = BTreeMap::new();
    for block in nodes.iter().filter(|node| RESOURCE_MODES.contains(&&*node.name)) {
        let implied = (block, implied_provider(block.label(0)).to_owned());
        let (_, provider) = providers.entry(address_of(block)).or_insert(implied);
        if let Some(chosen) = block.argument("provider").and_then(|chosen| chosen.names().into_iter().next()) {
            *provider = chosen;
        }
    }
    for (address, (block, local_name)) in providers {
        let provider = module.provider(&local_name);
        if may_run(&block.name, block.label(0), provider) || (provider == Some("aws") && reads_own_resource(block)) {
            module.providers.extend(provider);
        } else {
            module.replaced.insert(address);
        }
    }
    let mut judge = Judge { module };
    nodes.retain_mut(|node| judge.block(node));
    nodes.iter().for_each(|node| judge.redirect(node));
}

/// Its methods that return a boolean say whether the node stays in the tree.
struct Judge<'a> {
    module: &'a mut Module,
}

impl Judge<'_> {
    fn remove(&mut self, node: &Node) -> bool {
        self.module.edits.push((node.span.clone(), Change::Remove));
        false
    }

    fn omit(&mut self, node: &Node) -> bool {
        self.module.omissions.push((self.module.place(node.span.start), node.setting().to_owned()));
        self.remove(node)
    }

    fn refuse(&mut self, node: &Node, reason: String) -> bool {
        self.module.refusals.push((self.module.place(node.span.start), reason));
        self.remove(node)
    }

    fn require(&mut self, node: &Node) {
        let text = |name| node.argument(name).or_else(|| node.value.as_ref()?.field(name)).and_then(Expr::text);
        let requirement = (&node.name, &node.labels, node.value.as_ref().and_then(Expr::text));
        self.module.requirements.insert(format!("{requirement:?} {:?}", ["source", "version"].map(text)));
    }

    /// Replaces a constraint that admits only outdated versions of the AWS provider.
    fn renew(&mut self, local_name: &str, version: Option<&Expr>) {
        let is_outdated = |version: &&Expr| version.text().is_some_and(|text| stays_below(text, AWS_MAJOR_MIN));
        if let Some(version) = version.filter(is_outdated).filter(|_| self.module.provider(local_name) == Some("aws")) {
            self.module.edits.push((version.span.clone(), Change::Replace(crate::quoted(AWS_FOR_OLD_STACKS))));
            self.module.omissions.push((self.module.place(version.span.start), OUTDATED_PROVIDER.to_owned()));
        }
    }

    /// Terraform 0.11 had its types in quotes, which later versions refuse.
    fn modernize(&mut self, variable: &Node) {
        let Some(kind) = variable.child("type").filter(|kind| kind.value.is_some()) else { return };
        let is_json = self.module.file_at(kind.span.start).is_some_and(File::is_json);
        let current = match kind.value.as_ref().and_then(Expr::text).filter(|_| !is_json) {
            Some("string") => "string",
            Some("list") => "list(any)",
            Some("map") => "map(any)",
            _ => return,
        };
        self.module.edits.push((kind.value_span.clone(), Change::Replace(current.to_owned())));
    }

    fn block(&mut self, block: &mut Node) -> bool {
        match block.name.as_str() {
            "terraform" => block.children.retain_mut(|setting| self.terraform_setting(setting)),
            "provider" if self.module.provider(block.label(0)).is_none() => return self.remove(block),
            "provider" => {
                self.require(block);
                self.renew(block.label(0), block.argument("version"));
                block.children.retain(|setting| PROVIDER_SETTINGS.contains(&setting.setting()) || self.omit(setting));
            }
            "module" => return self.call(block),
            // A check only warns, and its data source would get a stand-in for nothing.
            "import" | "check" => return self.omit(block),
            "moved" | "removed" => {
                if ["from", "to"]
                    .into_iter()
                    .filter_map(|end| block.argument(end))
                    .any(|end| self.has_replaced_type(end))
                {
                    return self.remove(block);
                }
                block
                    .children
                    .retain(|child| !["provisioner", "connection"].contains(&child.setting()) || self.omit(child));
            }
            // The node stays, because the local is made from it.
            mode if RESOURCE_MODES.contains(&mode) && self.module.replaced.contains(&address_of(block)) => {
                block.children.retain(|child| !["provisioner", "connection", "lifecycle"].contains(&child.setting()));
                self.remove(block);
            }
            mode if RESOURCE_MODES.contains(&mode) => {
                let type_name = block.label(0).to_owned();
                let writes = mode != "data" || type_name == "archive_file";
                block.children.retain_mut(|child| self.resource_setting(child, &type_name, writes));
            }
            "variable" => self.modernize(block),
            "locals" | "output" => {}
            name => return self.refuse(block, format!("Drydock doesn't know what a block of the type `{name}` does")),
        }
        true
    }

    fn terraform_setting(&mut self, setting: &mut Node) -> bool {
        match setting.name.as_str() {
            "required_providers" => setting.children.retain(|entry| {
                self.require(entry);
                self.renew(&entry.name, entry.value.as_ref().map(|value| value.field("version").unwrap_or(value)));
                let source = entry.value.as_ref().and_then(|value| value.field("source")?.text());
                let is_allowed = source.is_none_or(crate::is_allowed_provider);
                (is_allowed && self.module.provider(&entry.name).is_some()) || self.remove(entry)
            }),
            "required_version" => {
                let constraints = setting.value.as_ref().and_then(Expr::text).unwrap_or("");
                self.module.required_versions.push((setting.span.clone(), constraints.to_owned()));
            }
            "provider_meta" if self.module.provider(setting.label(0)).is_none() => return self.remove(setting),
            "provider_meta" | "experiments" => {}
            _ => return self.omit(setting),
        }
        true
    }

    fn call(&mut self, call: &Node) -> bool {
        self.require(call);
        let source = call.argument("source").and_then(Expr::text).unwrap_or("");
        let is_in_account =
            source.starts_with("s3::") || source.contains(".amazonaws.com") || source.contains("codecommit:");
        if is_in_account && !source.starts_with("./") && !source.starts_with("../") {
            return self.refuse(call, format!("the module {} would be downloaded from a real account", call.label(0)));
        }
        if let Some(Expr { span, form: Form::Object(passed) }) = call.argument("providers")
            && let Some(file) = self.module.file_at(span.start)
        {
            let stays =
                |provider: &Expr| provider.names().first().is_none_or(|name| self.module.provider(name).is_some());
            let kept = passed.iter().filter(|(_, provider)| stays(provider));
            let kept: Vec<&str> =
                kept.map(|(name, provider)| file.source(name.span.start..provider.span.end)).collect();
            if kept.len() < passed.len() {
                let change = Change::Replace(format!("{{ {} }}", kept.join(", ")));
                self.module.edits.push((span.clone(), change));
            }
        }
        true
    }

    fn resource_setting(&mut self, setting: &mut Node, type_name: &str, writes: bool) -> bool {
        match setting.name.as_str() {
            // The wait would keep a saved fix from reaching a service that fails.
            "provisioner" | "connection" | "wait_for_steady_state" => return self.omit(setting),
            "lifecycle" => setting.children.retain(|rule| match rule.name.as_str() {
                "prevent_destroy" => self.omit(rule),
                // These accept only real resources and actions.
                "replace_triggered_by" | "action_trigger" if self.names_replaced_block(rule) => self.remove(rule),
                _ => true,
            }),
            // A block named `_` is another place for a resource's arguments.
            "_" => setting.children.retain_mut(|inner| self.resource_setting(inner, type_name, writes)),
            argument if writes && WRITERS.contains(&(type_name, argument)) => {
                self.module.written_paths.push(setting.value_span.clone());
            }
            _ => {}
        }
        true
    }

    /// Whether the address in a `moved` or `removed` block, which may lead into other modules, has a type that never runs.
    fn has_replaced_type(&self, address: &Expr) -> bool {
        let names = address.names();
        let mut names = &names[..];
        while names.first().is_some_and(|name| name == "module") {
            names = names.get(2..).unwrap_or_default();
        }
        let type_name = names.iter().find(|name| *name != "data");
        type_name.is_some_and(|name| !may_run("resource", name, self.module.provider(implied_provider(name))))
    }

    /// The replaced block that an entry of a list such as `depends_on` names.
    fn replaced_block(&self, entry: &Expr) -> Option<String> {
        let names = entry.names();
        let address = names.get(..address_length(names.first()?))?.join(".");
        self.module.replaced.contains(&address).then_some(address)
    }

    fn names_replaced_block(&self, node: &Node) -> bool {
        let mut is_found = false;
        node.visit(&mut |part| is_found |= self.replaced_block(part).is_some());
        is_found
    }

    /// Points the references to replaced blocks at their locals.
    fn redirect(&mut self, block: &Node) {
        for child in &block.children {
            if child.name == "depends_on" && block.name != "locals" {
                for entry in child.value.iter().flat_map(Expr::parts) {
                    let Some(address) = self.replaced_block(entry) else { continue };
                    let quote =
                        if self.module.file_at(entry.span.start).is_some_and(File::is_json) { "\"" } else { "" };
                    let change = Change::Replace(format!("{quote}local.{}{quote}", local_name(&address)));
                    self.module.edits.push((entry.span.clone(), change));
                }
                continue;
            }
            child.visit(&mut |part| match part.reference() {
                Some(reference) if self.module.replaced.contains(&reference.address) => {
                    let change = Change::Replace(format!("local.{}", local_name(&reference.address)));
                    self.module.edits.push((reference.span, change));
                }
                Some(reference) if is_workspace(&reference.address) => {
                    self.module.workspace_references.push(reference.span)
                }
                _ => {}
            });
        }
    }
}

pub(crate) fn is_workspace(address: &str) -> bool {
    matches!(address, "terraform.workspace" | "tofu.workspace")
}
