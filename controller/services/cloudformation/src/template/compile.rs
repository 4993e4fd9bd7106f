//! Evaluates a template's parameters, mappings, conditions and rules, and orders its resources. Only the references to resources and to
//! other stacks remain.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::Premise;
use drydock_kit::resources::{entries, items, text};
use drydock_kit::table::Members;
use drydock_kit::{Query, Registry};
use drydock_model::arn::partition;
use drydock_model::regions;
use serde_json::{Value, json};

use super::functions::{CONDITION, Evaluator, each_function, error, is_known};
use super::{Problem, Template, check_entries, loops, parameters};
use crate::deferred;
use crate::dry::{Declaration, Gaps, Guess};
use crate::keys::Keys;
use crate::proto::state::PlannedResource;
use crate::schema::Schema;
use crate::{placeholder, types};

const POLICIES: [(&str, &str); 2] = [
    ("DeletionPolicy", "Delete Retain RetainExceptOnCreate Snapshot"),
    ("UpdateReplacePolicy", "Delete Retain Snapshot"),
];
const PSEUDO: [&str; 7] = ["AccountId", "NotificationARNs", "Partition", "Region", "StackId", "StackName", "URLSuffix"];

/// The stack for which a template is compiled.
pub(crate) struct Inputs<'a> {
    pub(crate) query: Query<'a>,
    pub(crate) keys: &'a Keys<'a>,
    pub(crate) stack_id: &'a str,
    pub(crate) topics: &'a [Value],
    pub(crate) parameters: &'a [Value],
    pub(crate) previous_parameters: &'a [Value],
}

#[derive(Default)]
pub(crate) struct Compiled {
    pub(crate) resources: Vec<PlannedResource>,
    pub(crate) outputs: Members,
    pub(crate) parameters: Vec<Value>,
    pub(crate) imports: BTreeSet<String>,
    /// The resources whose conditions depend on unknown parameters.
    undecided: BTreeSet<String>,
    /// Only a dry run has any.
    pub(crate) gaps: Gaps,
}

struct Names<'a> {
    original: &'a Value,
    /// The template without its loops.
    expanded: OnceCell<Value>,
    inputs: Option<&'a Inputs<'a>>,
    parameters: Members,
    /// `None` stands for a value that depends on unknown parameters.
    conditions: RefCell<BTreeMap<String, Option<bool>>>,
    /// The conditions that depend on placeholders.
    guessed: RefCell<BTreeSet<String>>,
    /// A macro that hasn't run may add resources with any name.
    has_macros: bool,
    is_in_outputs: Cell<bool>,
}

/// Without inputs, all parameters are unknown, and the result is good only for validation.
pub(crate) fn compile(template: &Template<'_>, inputs: Option<&Inputs<'_>>) -> Result<Compiled, Problem> {
    let bind = |inputs: &Inputs<'_>| {
        parameters::bind(&template.root["Parameters"], inputs.parameters, inputs.previous_parameters, inputs.keys)
    };
    let (parameters, listed) = inputs.map(bind).transpose()?.unwrap_or_default();
    Ok(Compiled { parameters: listed, ..compile_with(template, inputs, parameters)? })
}

/// The resources that a template has whatever its other parameters are. A template that isn't valid has none.
pub(super) fn certain_resources(template: &Template<'_>, parameters: Members) -> Vec<PlannedResource> {
    let Ok(Compiled { mut resources, undecided, .. }) = compile_with(template, None, parameters) else {
        return Vec::new();
    };
    resources.retain(|resource| !undecided.contains(&resource.logical_id));
    resources
}

fn compile_with(
    template: &Template<'_>,
    inputs: Option<&Inputs<'_>>,
    parameters: Members,
) -> Result<Compiled, Problem> {
    let names = Names::new(template, inputs, parameters);
    let lookup = |function: &str, argument: &Value| names.look_up(function, argument);
    let evaluator = Evaluator::new(&lookup, inputs.map(|inputs| inputs.keys));
    if !template.transforms().is_empty() {
        let expanded = loops::expand(&template.root, &evaluator)?;
        check_entries(names.expanded.get_or_init(|| expanded), true)?;
    }
    names.decide_conditions(&evaluator).map_err(|problem| problem.within("Conditions"))?;
    let mut compiled = Compiled::default();
    if let Err(problem) = check_rules(&names.root()["Rules"], &evaluator) {
        names.tolerate(problem.within("Rules"), &names.root()["Rules"], &mut compiled.gaps)?;
    }
    for section in ["Resources", "Outputs"] {
        names.is_in_outputs.set(section == "Outputs");
        for (name, entry) in entries(&names.root()[section]) {
            let added = names.add(section, name, entry, &evaluator, &mut compiled);
            names.note_gaps(section, name, entry, added.is_err(), &mut compiled);
            if let Err(problem) = added {
                names.tolerate(problem.within(name).within(section), entry, &mut compiled.gaps)?;
            }
        }
    }
    let needs =
        compiled.resources.iter().map(|one| (one.logical_id.clone(), one.needs.iter().cloned().collect())).collect();
    let rank = rank(&needs).map_err(|cycle| {
        Problem::new(Aws, format!("Circular dependency between resources: [{}]", in_hash_order(&cycle).join(", ")))
            .within(&cycle[0])
            .within("Resources")
    })?;
    compiled.resources.sort_by_key(|one| rank[&one.logical_id]);
    Ok(compiled)
}

/// AWS's messages list names in the order of Java's `HashSet`, which has 16 buckets or more and fills three quarters of them.
fn in_hash_order(names: &[String]) -> Vec<&str> {
    let buckets = (names.len() * 4).div_ceil(3).next_power_of_two().max(16);
    let mut ordered: Vec<&str> = names.iter().map(String::as_str).collect();
    ordered.sort_by_key(|name| {
        let hash = name.encode_utf16().fold(0_u32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
        (hash ^ (hash >> 16)) as usize % buckets
    });
    ordered
}

/// Expands the loops and decides the conditions for a transform that follows `AWS::LanguageExtensions`.
pub(super) fn with_extensions(
    template: &Template<'_>,
    inputs: Option<&Inputs<'_>>,
    parameters: Members,
    transform: fn(&Value, &Evaluator<'_>) -> Value,
) -> Result<Value, Problem> {
    let names = Names { has_macros: true, ..Names::new(template, inputs, parameters) };
    let lookup = |function: &str, argument: &Value| names.look_up(function, argument);
    let evaluator = Evaluator::new(&lookup, inputs.map(|inputs| inputs.keys));
    let expanded = loops::expand(&template.root, &evaluator)?;
    check_entries(names.expanded.get_or_init(|| expanded), true)?;
    names.decide_conditions(&evaluator).map_err(|problem| problem.within("Conditions"))?;
    Ok(transform(names.root(), &evaluator))
}

fn check_rules(rules: &Value, evaluator: &Evaluator<'_>) -> Result<(), Problem> {
    for (name, rule) in entries(rules) {
        let value = |condition: &Value| evaluator.evaluate(condition).map_err(|problem| problem.within(name));
        if rule.get("RuleCondition").map(value).transpose()?.is_some_and(|applies| applies != true) {
            continue;
        }
        for assertion in items(&rule["Assertions"]) {
            if value(&assertion["Assert"])? == false {
                return Err(Problem::new(
                    Aws,
                    format!("Parameter validation failed: assertion error: {}", text(&assertion["AssertDescription"])),
                )
                .within(name));
            }
        }
    }
    Ok(())
}

/// Numbers names so that each comes after those that it needs, or returns the names that are in or behind a cycle.
fn rank(needs: &BTreeMap<String, BTreeSet<String>>) -> Result<BTreeMap<String, usize>, Vec<String>> {
    let (mut open, mut needed_by) = (BTreeMap::new(), BTreeMap::<&String, Vec<&String>>::new());
    for (name, own) in needs {
        let known: Vec<_> = own.iter().filter(|other| needs.contains_key(*other)).collect();
        open.insert(name, known.len());
        known.into_iter().for_each(|other| needed_by.entry(other).or_default().push(name));
    }
    let mut ready: Vec<&String> = open.iter().filter(|(_, count)| **count == 0).map(|(name, _)| *name).collect();
    let mut ranks = BTreeMap::new();
    while let Some(name) = ready.get(ranks.len()).copied() {
        ranks.insert(name.clone(), ranks.len());
        for other in needed_by.remove(name).unwrap_or_default() {
            let count = open.entry(other).or_default();
            *count -= 1;
            ready.extend((*count == 0).then_some(other));
        }
    }
    if ranks.len() == needs.len() {
        Ok(ranks)
    } else {
        Err(needs.keys().filter(|name| !ranks.contains_key(*name)).cloned().collect())
    }
}

/// In the section `Conditions`, and only there, `Condition` is a function.
fn with_condition_functions(value: &Value) -> Value {
    let field = |(name, field): (&String, &Value)| {
        (if name == "Condition" { CONDITION } else { name }.to_owned(), with_condition_functions(field))
    };
    match value {
        Value::Object(fields) => Value::Object(fields.iter().map(field).collect()),
        Value::Array(all) => all.iter().map(with_condition_functions).collect(),
        other => other.clone(),
    }
}

/// The names that `Ref` and `Fn::GetAtt` refer to.
pub(crate) fn references(value: &Value, enters_if: bool) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    each_function(value, &mut |name, argument| {
        match name {
            "Ref" => found.extend(argument.as_str().map(str::to_owned)),
            "Fn::GetAtt" => {
                let name = argument[0].as_str().or_else(|| argument.as_str()?.split('.').next());
                found.extend(name.map(str::to_owned));
            }
            "Fn::Sub" => {
                let pattern = argument.as_str().or(argument[0].as_str()).unwrap_or_default();
                found.extend(
                    pattern.split("${").skip(1).filter_map(|rest| Some(rest.split_once(['}', '.'])?.0.to_owned())),
                );
            }
            _ => {}
        }
        enters_if || name != "Fn::If"
    });
    found
}

impl<'a> Names<'a> {
    fn new(template: &'a Template<'_>, inputs: Option<&'a Inputs<'a>>, parameters: Members) -> Self {
        Self {
            original: &template.root,
            expanded: OnceCell::new(),
            is_in_outputs: Cell::new(false),
            inputs,
            parameters,
            conditions: RefCell::default(),
            guessed: RefCell::default(),
            has_macros: !template.macros.is_empty(),
        }
    }

    fn root(&self) -> &Value {
        self.expanded.get().unwrap_or(self.original)
    }

    fn is_dry(&self) -> bool {
        self.inputs.is_some_and(|inputs| inputs.keys.is_dry())
    }

    fn has_placeholder(&self, value: &Value) -> bool {
        let names = references(value, true);
        let mut values = names.iter().filter_map(|name| self.parameters.get(name));
        values.any(|value| placeholder::is_placeholder(&text(value)))
    }

    /// Whether a resource or an output uses a condition that depends on a placeholder.
    fn is_guessed(&self, entry: &Value) -> bool {
        let guessed = self.guessed.borrow();
        let mut is_guessed = guessed.contains(&text(&entry["Condition"]));
        if !guessed.is_empty() {
            each_function(entry, &mut |name, argument| {
                is_guessed |= name == "Fn::If" && guessed.contains(&text(&argument[0]));
                true
            });
        }
        is_guessed
    }

    fn find_guesses(&self, value: &Value, path: &mut Vec<String>, guesses: &mut Vec<Guess>) {
        items(value).iter().for_each(|item| self.find_guesses(item, path, guesses));
        for (name, field) in entries(value) {
            if name == "Fn::If" && self.guessed.borrow().contains(&text(&field[0])) {
                guesses.push(Guess { condition: text(&field[0]), path: path.clone() });
            }
            path.push(name.clone());
            self.find_guesses(field, path, guesses);
            path.pop();
        }
    }

    /// A dry run notes a mistake and carries on. A rule that a placeholder breaks is no mistake.
    fn tolerate(&self, problem: Problem, entry: &Value, gaps: &mut Gaps) -> Result<(), Problem> {
        if !self.is_dry() {
            return Err(problem);
        }
        if !(problem.path[0] == "Rules" && self.has_placeholder(entry)) {
            gaps.mistakes.push(problem.into());
        }
        Ok(())
    }

    fn note_gaps(&self, section: &str, name: &str, entry: &Value, is_broken: bool, compiled: &mut Compiled) {
        let is_guessed = self.is_guessed(entry);
        if section == "Outputs" {
            if is_guessed {
                compiled.outputs.remove(name);
            }
            return;
        }
        let declaration = || {
            let references = references(&entry["Properties"], true);
            let condition = text(&entry["Condition"]);
            let own = self.guessed.borrow().contains(&condition).then(|| Guess { condition, path: Vec::new() });
            let mut guesses = Vec::from_iter(own);
            self.find_guesses(entry, &mut Vec::new(), &mut guesses);
            (name.to_owned(), Declaration { type_name: text(&entry["Type"]), references, guesses })
        };
        compiled.gaps.guessed.extend(is_guessed.then(declaration));
        compiled.gaps.broken.extend(is_broken.then(declaration));
    }

    fn decide_conditions(&self, evaluator: &Evaluator<'_>) -> Result<(), Problem> {
        let all: BTreeMap<_, _> = entries(&self.root()["Conditions"])
            .map(|(name, one)| (name.clone(), with_condition_functions(one)))
            .collect();
        let uses = |condition: &Value| {
            let mut used = BTreeSet::new();
            each_function(condition, &mut |name, argument| {
                used.extend(
                    argument
                        .as_str()
                        .or(argument[0].as_str())
                        .filter(|_| name == CONDITION || name == "Fn::If")
                        .map(str::to_owned),
                );
                true
            });
            used
        };
        let ranks = rank(&all.iter().map(|(name, one)| (name.clone(), uses(one))).collect()).map_err(|cycle| {
            Problem::format(Aws, format!("Circular dependency between conditions: [{}]", cycle.join(", ")))
                .within(&cycle[0])
        })?;
        let mut ordered: Vec<_> = all.iter().collect();
        ordered.sort_by_key(|(name, _)| ranks[*name]);
        for (name, condition) in ordered {
            let value = evaluator.evaluate(condition).map_err(|problem| problem.within(name))?;
            if !value.is_boolean() && (self.inputs.is_some() || is_known(&value)) {
                return Err(Problem::format(
                    Aws,
                    "Conditions can only be boolean operations on parameters and other conditions",
                )
                .within(name));
            }
            if self.is_dry()
                && (self.has_placeholder(condition) || !uses(condition).is_disjoint(&self.guessed.borrow()))
            {
                self.guessed.borrow_mut().insert(name.clone());
            }
            self.conditions.borrow_mut().insert(name.clone(), value.as_bool());
        }
        Ok(())
    }

    fn condition(&self, name: &str) -> Result<Option<bool>, Problem> {
        self.conditions
            .borrow()
            .get(name)
            .copied()
            .ok_or_else(|| error(Aws, format!("unresolved condition dependency {name} in Fn::If")))
    }

    /// Whether a resource or an output may be part of the stack.
    fn is_present(&self, entry: &Value) -> Result<bool, Problem> {
        let Some(name) = entry.get("Condition").map(text) else { return Ok(!entry.is_null()) };
        let unresolved = |_| {
            Problem::format(
                Aws,
                format!("Unresolved dependencies [{name}]. Cannot reference a condition that isn't defined."),
            )
            .within("Condition")
        };
        Ok(self.condition(&name).map_err(unresolved)? != Some(false))
    }

    fn add(
        &self,
        section: &str,
        name: &str,
        entry: &Value,
        evaluator: &Evaluator<'_>,
        compiled: &mut Compiled,
    ) -> Result<(), Problem> {
        if !self.is_present(entry)? {
            return Ok(());
        }
        let mut evaluated = evaluator.evaluate(entry)?;
        // An `Fn::If` remains only during validation, where just one of its branches may count.
        let mut needs = references(&evaluated, false);
        needs.retain(|other| self.root()["Resources"].get(other).is_some());
        let mut is_import_late = false;
        each_function(&evaluated, &mut |function, argument| {
            if function == "Fn::ImportValue" {
                compiled.imports.insert(text(argument));
                is_import_late |= !is_known(argument) && self.inputs.is_some();
            }
            true
        });
        if is_import_late {
            return Err(error(
                Aws,
                "the attribute in Fn::ImportValue must not depend on any resources, imported values, or Fn::GetAZs",
            ));
        }
        if section == "Outputs" {
            compiled.outputs.insert(name.to_owned(), evaluated);
            return Ok(());
        }
        let depends_on = evaluated["DependsOn"].take();
        for other in items(&depends_on).iter().chain(Some(&depends_on).filter(|one| one.is_string())).map(text) {
            if self.root()["Resources"].get(&other).is_none() && self.may_be_added(&other) {
                continue;
            }
            let resource =
                self.root()["Resources"].get(&other).ok_or_else(|| unresolved(&other).within("DependsOn"))?;
            needs.extend(self.is_present(resource)?.then_some(other));
        }
        for (policy, allowed) in POLICIES {
            let is_unknown = |value: &str| self.is_dry() && placeholder::is_placeholder(value);
            if let Some(value) = evaluated[policy]
                .as_str()
                .filter(|value| !is_unknown(value) && !allowed.split(' ').any(|known| known == *value))
            {
                return Err(
                    Problem::format(Aws, format!("Unrecognized {policy} {value} for resource {name}")).within(policy)
                );
            }
        }
        let mut properties =
            Some(evaluated["Properties"].take()).filter(|given| !given.is_null()).unwrap_or_else(|| json!({}));
        let has_secret_name =
            self.inputs.map_or(Ok(false), |inputs| inputs.resolve(&text(&entry["Type"]), &mut properties))?;
        let uses = entries(&entry["Properties"]).flat_map(|(property, value)| {
            references(value, true)
                .into_iter()
                .filter(|used| self.parameters.contains_key(used))
                .map(move |used| format!("{property} {used}"))
        });
        let kept = entries(&evaluated).filter(|(field, _)| field.ends_with("Policy") || *field == "Metadata");
        if self.conditions.borrow().get(&text(&entry["Condition"])) == Some(&None) {
            compiled.undecided.insert(name.to_owned());
        }
        compiled.resources.push(PlannedResource {
            logical_id: name.to_owned(),
            r#type: text(&entry["Type"]),
            properties: properties.to_string(),
            attributes: Value::Object(kept.map(|(field, value)| (field.clone(), value.clone())).collect()).to_string(),
            needs: needs.into_iter().collect(),
            uses: uses.collect(),
            has_secret_name,
        });
        Ok(())
    }

    fn look_up(&self, function: &str, argument: &Value) -> Result<Option<Value>, Problem> {
        let (root, name) = (self.root(), text(argument));
        match function {
            CONDITION => Ok(self.condition(&name)?.map(Value::Bool)),
            "Ref" if name == "AWS::NoValue" => Ok(Some(Value::Null)),
            "Ref" if root["Parameters"].get(&name).is_some() => Ok(self.parameters.get(&name).cloned()),
            "Ref" => match name.strip_prefix("AWS::").filter(|pseudo| PSEUDO.contains(pseudo)) {
                Some(pseudo) => Ok(self.inputs.map(|inputs| inputs.pseudo_parameter(pseudo))),
                None if self.resource(&name).is_some() => Ok(None),
                None if self.is_in_outputs.get() => Err(unresolved_in_output(&name)),
                None => Err(unresolved(&name)),
            },
            "Fn::GetAtt" => {
                let (name, attribute) = (text(&argument[0]), text(&argument[1]));
                let kind = self.resource(&name).ok_or_else(|| {
                    error(Aws, format!("instance of Fn::GetAtt references undefined resource {name}"))
                })?;
                let is_output = kind == types::NESTED_STACK && attribute.starts_with("Outputs.");
                let unsupported =
                    || error(Gap, format!("resource {name} does not support attribute type {attribute} in Fn::GetAtt"));
                // A dry run gives a placeholder instead, because AWS may have added the attribute.
                (is_output || self.is_dry() || Schema::of(&kind).has_attribute(&attribute))
                    .then_some(None)
                    .ok_or_else(unsupported)
            }
            "Fn::FindInMap" => {
                let [map, first, second] = [0, 1, 2].map(|at| text(&argument[at]));
                let missing = || {
                    error(
                        self.origin_of_keys([&map, &first, &second]),
                        format!("Unable to get mapping for {map}::{first}::{second}"),
                    )
                };
                let found = root["Mappings"][&map][&first].get(&second).or_else(|| argument[3].get("DefaultValue"));
                found.cloned().map(Some).ok_or_else(missing)
            }
            "Fn::GetAZs" => Ok(self.inputs.map(|Inputs { query: Query { state, scope, .. }, .. }| {
                let is_own = name.is_empty() || name == scope.region;
                // The zones that have instances or subnets come first, so that a deployed template keeps its choice.
                let known: Vec<String> = state.known_zones(scope).iter().map(ToString::to_string).collect();
                let others = regions::zones(&scope.region).into_iter().filter(|zone| !known.contains(zone));
                known.iter().cloned().chain(others).filter(|_| is_own).collect()
            })),
            _ => Ok(None),
        }
    }

    /// A mapping that lacks the region, the account or the stack's name may be complete for another one.
    fn origin_of_keys(&self, keys: [&str; 3]) -> Origin {
        let is_of_scope = |inputs: &Inputs<'_>| {
            ["Region", "AccountId", "StackName"]
                .iter()
                .any(|name| keys.contains(&&*text(&inputs.pseudo_parameter(name))))
        };
        // `Fn::ToJsonString` sorts the fields of a structure here, while AWS keeps their order.
        if keys.iter().any(|key| key.starts_with("{\"")) {
            return Gap;
        }
        if self.inputs.is_some_and(is_of_scope) { Origin::Given(Premise::Scope) } else { Aws }
    }

    /// The type of a resource that is part of the stack. Without inputs, a loop over a parameter may add any name.
    fn resource(&self, name: &str) -> Option<String> {
        let may_come_from_loop = self.inputs.is_none()
            && entries(&self.original["Resources"]).any(|(name, _)| name.starts_with("Fn::ForEach::"));
        let resource = &self.root()["Resources"][name];
        let is_present = self.is_present(resource).unwrap_or(true) || (self.inputs.is_none() && !resource.is_null());
        (is_present || may_come_from_loop || self.may_be_added(name) || self.is_guessed(resource))
            .then(|| text(&resource["Type"]))
    }

    /// Whether a macro or a module may add a resource. The names of a module's resources start with the module's own.
    fn may_be_added(&self, name: &str) -> bool {
        let mut modules =
            entries(&self.root()["Resources"]).filter(|(_, one)| text(&one["Type"]).ends_with("::MODULE"));
        self.has_macros || (self.is_dry() && modules.any(|(module, _)| name.starts_with(module)))
    }
}

pub(crate) fn unresolved(name: &str) -> Problem {
    Problem::format(Aws, format!("Unresolved resource dependencies [{name}] in the Resources block of the template"))
}

/// AWS words an unresolved reference in an output differently.
fn unresolved_in_output(name: &str) -> Problem {
    Problem::new(Aws, format!("Unresolved resource dependencies [{name}] in the Outputs block of the template"))
}

impl Inputs<'_> {
    /// Resolves the plain parameters in a resource's properties, and every reference in its name, which the resource will show anyway.
    /// Returns whether the name was secret. A name that can't be resolved yet fails its resource later.
    fn resolve(&self, type_name: &str, properties: &mut Value) -> Result<bool, Problem> {
        deferred::resolve_parameters(self.keys, properties)
            .map_err(|error| Problem::from(error).within("Properties"))?;
        if self.keys.is_dry() {
            return Ok(false);
        }
        let kind = types::find(Registry::of(self.query.state), type_name);
        let Some(name) = kind.and_then(|kind| properties.get_mut(kind.name_property)) else { return Ok(false) };
        let is_secret = name.as_str().is_some_and(|name| name.contains(deferred::REFERENCE));
        Ok(is_secret && deferred::resolve(self.keys, name).is_ok())
    }

    fn pseudo_parameter(&self, name: &str) -> Value {
        let scope = self.query.scope;
        match name {
            "AccountId" => scope.account.as_str().into(),
            "NotificationARNs" => self.topics.into(),
            "Partition" => partition(&scope.region).into(),
            "Region" => scope.region.as_str().into(),
            "StackId" => self.stack_id.into(),
            "StackName" => self.stack_id.split('/').nth(1).into(),
            _ => "amazonaws.com".into(),
        }
    }
}
