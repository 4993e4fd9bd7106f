//! Deploys one stack: compiles its template, and creates its resources in an order in which they succeed if any order does.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::dry::{self, Gaps, Mistake};
use drydock_cloudformation::proto::state::PlannedResource;
use drydock_cloudformation::{Outline, Template};
use drydock_kit::Origin::{Aws, Given};
use drydock_kit::resources::{Wave, text};
use drydock_kit::table::Members;
use drydock_kit::{AwsError, Premise, State};
use drydock_model::arn::partition;
use drydock_model::ids;
use drydock_services::ALL;
use serde_json::Value;

use super::branches::Branches;
use super::keys::Origin;
use super::record::Record;
use super::refusals::Blame;
use super::resource::{Premature, Progress};
use super::saved::Expectation;
use super::{Deployment, Stack, gaps, guesses};
use crate::report::doubt;
use crate::respects::{self, Reasons, reasons};
use crate::{FindingResource, is_placeholder, templates, values};

pub(super) const NESTED_STACK: &str = "AWS::CloudFormation::Stack";

/// What a stack inherits from its parent.
#[derive(Debug, Clone, Default)]
pub(super) struct Nesting {
    pub(super) depth: usize,
    /// Why all resources of the stack may differ on AWS.
    pub(super) guesses: Reasons,
}

/// A stack that is being deployed.
pub(super) struct StackRun<'a> {
    pub(super) deployment: &'a mut Deployment,
    pub(super) stack: &'a Stack,
    pub(super) nesting: Nesting,
    pub(super) outline: Outline,
    pub(super) gaps: Gaps,
    /// The logical ids of the resources that a broken or conditional resource may change.
    pub(super) suspects: BTreeMap<String, Reasons>,
    /// The resources that have lacked another resource in their first turn, by their logical ids.
    pub(super) premature: BTreeMap<String, Premature>,
    /// The logical id of each resource that is done, with the state after it.
    pub(super) history: Vec<(String, State)>,
    pub(super) record: Record,
    /// What the resources so far need of a saved account, and it doesn't have.
    pub(super) expectations: Vec<Expectation>,
    /// The names that the stack has imported so far.
    imports: RefCell<BTreeSet<String>>,
}

/// A resource whose dependencies are done. The least comes next.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    /// A refused resource may only lack a `DependsOn`, which has a rule of its own. It gets a second turn after all others.
    is_last_chance: bool,
    wave: Wave,
    index: usize,
}

/// Returns the stack's outputs.
pub(super) fn deploy(deployment: &mut Deployment, stack: &Stack, mut nesting: Nesting) -> Result<Members, AwsError> {
    let mut template = Template::parse_without_macros(&stack.template)?;
    let unknowns_of_parent = deployment.unknowns.unreported.take();
    let mut parameters = stack.parameters.clone();
    if nesting.depth == 0 {
        for name in dry::open_parameters(&template, &stack.parameters) {
            parameters.insert(name.clone(), deployment.unknowns.invent(Origin::Parameter, &name));
        }
    }
    for name in &template.macros {
        nesting.guesses.extend(reasons(respects::ALL, &format!("the result of the transform {name}")));
    }
    if stack.template.contains("Fn::ForEach::") {
        for unknown in parameters.values().filter(|value| is_placeholder(value)) {
            nesting.guesses.extend(reasons(respects::ALL, &deployment.source_or_unknown(unknown)));
        }
    }

    let earlier = deployment.earlier.as_ref().and_then(|earlier| earlier.stack(&stack.name));
    let id = earlier.map_or_else(|| stack_id(deployment, &stack.name), |(outline, _)| outline.id.clone());
    let plan = dry::plan(&mut template, deployment.query(), &deployment.keys(), &id, &parameters);
    let is_compiled = plan.is_ok();
    let plan = plan.unwrap_or_else(|mistake| dry::Plan {
        gaps: Gaps { mistakes: vec![mistake], ..Gaps::default() },
        ..dry::Plan::default()
    });
    let suspects = guesses::suspects(&plan.gaps);
    let mut outline = Outline::new(&stack.name, &id, &template, plan.resources.clone());
    outline.absent_dependencies.retain(|absent| !plan.gaps.guessed.contains_key(&absent.dependency));

    let record = Record::new(&plan.gaps, is_compiled, !nesting.guesses.is_empty());
    let mut run = StackRun {
        deployment,
        stack,
        nesting,
        outline,
        gaps: plan.gaps,
        suspects,
        premature: BTreeMap::new(),
        history: Vec::new(),
        record,
        expectations: Vec::new(),
        imports: RefCell::default(),
    };
    run.report_mistakes(&template);
    run.create_all(&plan.resources);
    run.report_expectations();
    run.report_values(&template);
    run.note_absences(is_compiled);
    let outputs = run.outputs(&plan.outputs);
    for (origin, names) in run.deployment.unknowns.unreported.replace(unknowns_of_parent) {
        if let Some(draft) = gaps::unknown_values(run.itself(), origin, names) {
            run.deployment.report.add(draft);
        }
    }
    run.record.imports = run.imports.take();
    run.record.branches = Branches::new(template.root, &run.gaps, &parameters).into();
    run.deployment.records.insert(stack.name.clone(), run.record);
    run.deployment.stacks.push(run.outline);
    Ok(outputs)
}

fn stack_id(deployment: &Deployment, name: &str) -> String {
    let scope = &deployment.scope;
    let uuid = ids::uuid(drydock_requests::DryRun::seed(&deployment.state), 0);
    format!("arn:{}:cloudformation:{}:{}:stack/{name}/{uuid}", partition(&scope.region), scope.region, scope.account)
}

impl Deployment {
    /// A stack, as a finding names it.
    pub(super) fn itself(&self, outline: &Outline) -> FindingResource {
        let resource = self.account().resource(NESTED_STACK, &outline.id, &outline.name);
        FindingResource { stack: outline.name.clone(), ..resource }
    }
}

impl StackRun<'_> {
    pub(super) fn itself(&self) -> FindingResource {
        self.deployment.itself(&self.outline)
    }

    /// One of its resources, as a finding names it.
    pub(super) fn named(&self, logical_id: &str, type_name: &str) -> FindingResource {
        templates::declared(&self.deployment.account(), &self.outline, logical_id, type_name)
    }

    pub(super) fn refuse(&mut self, resource: FindingResource, blame: Blame, message: &str) {
        self.refuse_at(resource, "", blame, message);
    }

    /// Like [`Self::refuse`], with the path of the property that is the cause.
    pub(super) fn refuse_at(&mut self, resource: FindingResource, field: &str, blame: Blame, message: &str) {
        let is_guessed = !self.nesting.guesses.is_empty() || self.gaps.guessed.contains_key(&resource.logical_id);
        let blame = if is_guessed && blame == Blame::Template { Blame::Unknown } else { blame };
        self.refuse_with_fix(resource, field, blame, message, None);
    }

    /// Unlike [`Self::refuse`], this takes the blame as it is.
    pub(super) fn refuse_with_fix(
        &mut self,
        resource: FindingResource,
        field: &str,
        blame: Blame,
        message: &str,
        fix: Option<&str>,
    ) {
        self.record.refusals.insert(resource.logical_id.clone(), (blame, message.to_owned()));
        if blame == Blame::Quota {
            self.deployment.report.add(gaps::above_quota(resource.clone()).at(field));
        }
        let draft =
            gaps::refused(&self.itself(), FindingResource { field: field.to_owned(), ..resource }, blame, message, fix);
        self.deployment.report.add(draft);
    }

    fn report_mistakes(&mut self, template: &Template<'_>) {
        for name in &template.macros {
            let draft = gaps::unsupported_macro(self.itself(), name);
            self.deployment.report.add(draft);
        }
        for mistake in std::mem::take(&mut self.gaps.mistakes) {
            let Mistake { origin, message, path } = mistake;
            let resource = match &path[..] {
                [section, name, ..] if section == "Resources" => {
                    self.named(name, &text(&template.root[section][name]["Type"]))
                }
                _ => {
                    let line = template.line_of(&path).and_then(|line| line.try_into().ok());
                    FindingResource { line: line.unwrap_or(0), ..self.itself() }
                }
            };
            // The region, the account and the stack's name may only be assumed, and rules often test them.
            let is_rule = path.first().is_some_and(|section| section == "Rules");
            let blame = match origin {
                Aws if !is_rule => Blame::Template,
                Given(Premise::Resource(id)) if is_placeholder(&id) => Blame::Unknown,
                _ => Blame::Drydock,
            };
            self.refuse(resource, blame, &message);
        }
    }

    fn report_values(&mut self, template: &Template<'_>) {
        let mut drafts = values::of_template(&self.itself(), &template.root);
        if self.nesting.guesses.is_empty() {
            let named = |logical_id: &str, type_name: &str| self.named(logical_id, type_name);
            drafts.extend(values::of_stack(&self.itself(), &template.root, &self.outline.planned, &self.gaps, &named));
        }
        for planned in &self.outline.planned {
            let guesses = self.gaps.guessed.get(&planned.logical_id).map_or(&[][..], |one| &one.guesses);
            let mut found = values::of_resource(&self.named(&planned.logical_id, &planned.r#type), planned, guesses);
            // The resource may not exist on AWS, or a macro may rewrite it.
            if !self.nesting.guesses.is_empty() || guesses.iter().any(|guess| guess.path.is_empty()) {
                found.iter_mut().for_each(|draft| doubt(&mut draft.0));
            }
            drafts.append(&mut found);
        }
        drafts.into_iter().for_each(|draft| self.deployment.report.add(draft));
    }

    fn create_all(&mut self, resources: &[PlannedResource]) {
        let mut dependents: BTreeMap<&str, Vec<usize>> =
            resources.iter().map(|resource| (resource.logical_id.as_str(), Vec::new())).collect();
        let mut awaited = vec![0_usize; resources.len()];
        for (index, resource) in resources.iter().enumerate() {
            for need in &resource.needs {
                if let Some(list) = dependents.get_mut(need.as_str()) {
                    list.push(index);
                    awaited[index] += 1;
                }
            }
        }
        let first_turn = |index: usize| {
            let wave = match resources[index].r#type.as_str() {
                NESTED_STACK => Wave::Machines,
                name => dry::resource_type(&ALL, name).map_or(Wave::Settings, |kind| kind.wave),
            };
            Turn { is_last_chance: false, wave, index }
        };
        let mut ready: BTreeSet<Turn> =
            (0..resources.len()).filter(|index| awaited[*index] == 0).map(first_turn).collect();
        while let Some(turn) = ready.pop_first() {
            let resource = &resources[turn.index];
            self.supply_from_account(resource);
            self.record_properties(resource);
            if self.create(resource, turn.is_last_chance) == Progress::Postponed {
                ready.insert(Turn { is_last_chance: true, ..turn });
                continue;
            }
            self.history.push((resource.logical_id.clone(), self.deployment.state.clone()));
            for &dependent in &dependents[resource.logical_id.as_str()] {
                awaited[dependent] -= 1;
                if awaited[dependent] == 0 {
                    ready.insert(first_turn(dependent));
                }
            }
        }
    }

    fn outputs(&mut self, declared: &Members) -> Members {
        let mut outputs = Members::new();
        for (name, output) in declared {
            match self.evaluate(output) {
                Ok(output) => {
                    let value = text(&output["Value"]);
                    if let Some(export) = output["Export"]["Name"].as_str() {
                        self.deployment.exports.insert(export.to_owned(), value.clone());
                        self.record.exports.insert(export.to_owned(), value.clone());
                    }
                    outputs.insert(name.clone(), value.into());
                }
                Err(mistake) => {
                    self.refuse(self.itself(), Blame::Drydock, &format!("Output {name}: {}", mistake.message))
                }
            }
        }
        outputs
    }

    pub(super) fn evaluate(&self, value: &Value) -> Result<Value, Mistake> {
        dry::evaluate(value, &self.deployment.keys(), &|function, argument| self.look_up(function, argument))
    }

    pub(super) fn look_up(&self, function: &str, argument: &Value) -> Value {
        let invent = |origin, name: &str| Value::from(self.deployment.unknowns.invent(origin, name));
        let name = text(argument.get(0).unwrap_or(argument));
        let attribute = text(&argument[1]);
        if function == "Fn::ImportValue" {
            self.imports.borrow_mut().insert(name.clone());
        }
        match (function, self.outline.resources.get(&name)) {
            ("Ref", Some(resource)) => resource.physical_id.as_str().into(),
            ("Ref", None) => invent(Origin::Resource, &name),
            ("Fn::GetAtt", Some(resource)) => {
                dry::attribute(self.deployment.query(), &self.outline.id, resource, &attribute)
                    .unwrap_or_else(|| invent(Origin::Attribute, &format!("{name}.{attribute}")))
            }
            ("Fn::GetAtt", None) => invent(Origin::Resource, &format!("{name}.{attribute}")),
            _ => self
                .deployment
                .exports
                .get(&name)
                .map_or_else(|| invent(Origin::Import, &name), |value| value.as_str().into()),
        }
    }
}
