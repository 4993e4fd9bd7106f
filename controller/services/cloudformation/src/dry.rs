//! The steps of a dry run, which deploys a template only to examine the result. It has the compiler, the schemas and the handlers of a
//! real stack, but it stores no stack, waits for nothing, and carries on after a mistake.

mod updates;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Origin::{self, Gap};
use drydock_kit::resources::{Failure, Purpose, ResourceType, Run, Stop, entries, text};
use drydock_kit::table::Members;
use drydock_kit::{AwsError, Outcome, Query, Registry};
use serde_json::{Value, json};
pub use updates::{
    clashing_name, delete, deletion_calls, is_deleted_first, is_exclusive, may_replace, replace, replacing, update,
};

use crate::engine::values::{self, Values};
use crate::engine::{calls, steps};
use crate::proto::state::{PlannedResource, StackResource};
pub use crate::schema::Expected;
use crate::schema::Schema;
use crate::template::compile::{Inputs, compile};
use crate::template::functions::Evaluator;
use crate::template::{Problem, parameters};
use crate::{Keys, Template, placeholder, types};

/// Calls of one handler. A resource that needs more is refused.
const CALLS_MAX: usize = 500;

/// A mistake in a template.
#[derive(Debug, Clone)]
pub struct Mistake {
    /// Whose refusal it is.
    pub origin: Origin,
    /// CloudFormation's message.
    pub message: String,
    /// The section and the name of the entry that has the mistake, followed by the keys inside it.
    pub path: Vec<String>,
}

impl From<Problem> for Mistake {
    fn from(problem: Problem) -> Self {
        Self { origin: problem.origin, message: crate::deferred::mask(&problem.text), path: problem.path }
    }
}

/// A resource as its template declares it, even if it isn't part of the plan.
#[derive(Debug, Clone)]
pub struct Declaration {
    /// Such as `AWS::EC2::Route`.
    pub type_name: String,
    /// The names that its properties refer to.
    pub references: BTreeSet<String>,
    /// Where it uses conditions that depend on placeholders.
    pub guesses: Vec<Guess>,
}

/// One use of a condition that depends on a placeholder.
#[derive(Debug, Clone)]
pub struct Guess {
    /// The condition's name.
    pub condition: String,
    /// The keys that lead from the resource to the `Fn::If`, such as `Properties` and `Memory`. Empty for the resource's own condition.
    pub path: Vec<String>,
}

/// The parts of a template that a dry run can't compile with certainty.
#[derive(Debug, Default)]
pub struct Gaps {
    /// The mistakes in rules, resources and outputs.
    pub mistakes: Vec<Mistake>,
    /// The resources that have a mistake, which the plan leaves out.
    pub broken: BTreeMap<String, Declaration>,
    /// The resources with a condition that depends on a placeholder.
    pub guessed: BTreeMap<String, Declaration>,
}

/// A compiled template.
#[derive(Debug, Default)]
pub struct Plan {
    /// Each comes after those that it needs.
    pub resources: Vec<PlannedResource>,
    /// The section `Outputs`.
    pub outputs: Members,
    /// What is missing or uncertain.
    pub gaps: Gaps,
}

/// The parameters that have neither a value nor a usable default.
#[must_use]
pub fn open_parameters(template: &Template<'_>, values: &BTreeMap<String, String>) -> Vec<String> {
    entries(&template.root["Parameters"])
        .filter(|(name, declaration)| !values.contains_key(*name) && !parameters::has_usable_default(declaration))
        .map(|(name, _)| name.clone())
        .collect()
}

/// Runs SAM on a template, and compiles it. `keys` must be [dry](Keys::dry), and every open parameter needs a placeholder.
///
/// # Errors
/// A mistake that concerns the whole template, such as a circular dependency.
pub fn plan(
    template: &mut Template<'_>,
    query: Query<'_>,
    keys: &Keys<'_>,
    stack_id: &str,
    values: &BTreeMap<String, String>,
) -> Result<Plan, Mistake> {
    let parameters: Vec<Value> =
        values.iter().map(|(name, value)| json!({ "ParameterKey": name, "ParameterValue": value })).collect();
    let inputs = Inputs { query, keys, stack_id, topics: &[], parameters: &parameters, previous_parameters: &[] };
    let limit = match template.expand(&inputs).map_err(Mistake::from) {
        Ok(()) => None,
        Err(mistake) => {
            let origin = match placeholder::origin_of(&mistake.message) {
                Some(origin) => origin,
                None if mistake.origin == Gap => Gap,
                None => return Err(mistake),
            };
            // AWS may accept the template, so its ordinary resources are still worth checking.
            template.macros.push(crate::sam::TRANSFORM.to_owned());
            Some(Mistake { origin, ..mistake })
        }
    };
    let mut compiled = compile(template, Some(&inputs))?;
    compiled.gaps.mistakes.extend(limit);
    Ok(Plan { resources: compiled.resources, outputs: compiled.outputs, gaps: compiled.gaps })
}

/// Evaluates the functions that a plan leaves open. `look_up` gets the name and the argument of each function that refers to a resource
/// or to another stack.
///
/// # Errors
/// A function doesn't take its arguments.
pub fn evaluate(value: &Value, keys: &Keys<'_>, look_up: &dyn Fn(&str, &Value) -> Value) -> Result<Value, Mistake> {
    let lookup = |function: &str, argument: &Value| Ok(Some(look_up(function, argument)));
    Ok(Evaluator::new(&lookup, Some(keys)).evaluate(value)?)
}

/// The first property that doesn't fit its schema.
#[derive(Debug)]
pub struct Misfit {
    /// The keys and indices that lead to it.
    pub path: Vec<String>,
    /// What the schema wants there.
    pub expected: Expected,
}

/// Converts properties to the types of their schema.
///
/// # Errors
/// A property doesn't fit.
pub fn fit(type_name: &str, properties: &Value) -> Result<Value, Misfit> {
    Schema::of(type_name).fit(properties)
}

/// One property in the type of its schema, or as it is if it doesn't fit.
#[must_use]
pub fn convert(type_name: &str, property: &str, value: &Value) -> Value {
    Schema::of(type_name).fit_property(property, value).unwrap_or_else(|| value.clone())
}

/// The type with this name, unless it is unknown or a provider's code would have to run.
#[must_use]
pub fn resource_type(registry: &Registry, name: &str) -> Option<&'static ResourceType> {
    types::find(registry, name).filter(|kind| kind.name != types::custom::GENERIC)
}

fn values<'a>(query: Query<'a>, stack_id: &'a str) -> Values<'a> {
    Values { query, stack_id, home_region: &query.scope.region, find: Box::new(|_, _| None) }
}

/// The value of `Fn::GetAtt`.
#[must_use]
pub fn attribute(query: Query<'_>, stack_id: &str, resource: &StackResource, name: &str) -> Option<Value> {
    values(query, stack_id).attribute(resource, name)
}

/// The services that a dry run calls.
pub trait Services {
    /// The newest state.
    fn query(&self) -> Query<'_>;

    /// Carries out a write, such as `ec2:CreateVpc`.
    ///
    /// # Errors
    /// AWS's exception.
    fn write(&mut self, operation: &str, request: &Value) -> Result<Outcome, AwsError>;
}

/// The result of a handler.
#[derive(Debug)]
pub struct Creation {
    /// It has a physical id if it exists, which it can despite a refusal.
    pub resource: StackResource,
    /// Why the handler didn't finish.
    pub refusal: Option<Failure>,
}

/// Runs a type's handler until it has finished or starts to wait. The properties must [`fit`].
pub fn create(
    services: &mut dyn Services,
    stack_id: &str,
    logical_id: &str,
    kind: &ResourceType,
    properties: &Value,
) -> Creation {
    let resource = StackResource { logical_id: logical_id.to_owned(), ..StackResource::default() };
    create_from(services, stack_id, resource, kind, properties)
}

/// `resource` has a logical id and a serial number.
fn create_from(
    services: &mut dyn Services,
    stack_id: &str,
    mut resource: StackResource,
    kind: &ResourceType,
    properties: &Value,
) -> Creation {
    kind.name.clone_into(&mut resource.r#type);
    resource.name = match properties[kind.name_property].as_str() {
        Some(name) if !name.is_empty() => name.to_owned(),
        // AWS leaves the stack's name out of a secret's, and policies rely on that.
        _ if kind.name == "AWS::SecretsManager::Secret" => {
            let name = steps::generated_name(kind, stack_id, &resource, "");
            format!("{}-{}", resource.logical_id, name.rsplit('-').next().unwrap_or_default())
        }
        _ => steps::generated_name(kind, stack_id, &resource, ""),
    };
    run_handler(services, stack_id, resource, kind, Purpose::Create, properties)
}

/// `resource` has the properties from before the step.
fn run_handler(
    services: &mut dyn Services,
    stack_id: &str,
    mut resource: StackResource,
    kind: &ResourceType,
    purpose: Purpose,
    properties: &Value,
) -> Creation {
    let before = if purpose == Purpose::Update { crate::json(&resource.properties) } else { Value::Null };
    resource.properties = properties.to_string();
    let mut report = values::report(&resource);
    let mut journal: Vec<Call> = Vec::new();
    let refusal = loop {
        let values = values(services.query(), stack_id);
        let now = values.query.now;
        let look_up = |operation: &str, request: &Value| {
            let call = journal.iter().find(|call| call.operation == operation && call.request == *request)?;
            Some((now, call.result.clone()))
        };
        // A handler builds some requests from the properties that it hasn't used yet.
        report.used.clear();
        let run = Run {
            purpose,
            before: &before,
            is_first: journal.is_empty(),
            journal: &look_up,
            report: RefCell::new(report),
            ..values.reading(&resource, properties)
        };
        let step = if purpose == Purpose::Delete { (kind.delete)(&run) } else { kind.deploy(&run) };
        report = run.report.into_inner();
        drop(values);
        match step {
            Ok(()) | Err(Stop::Wait(_)) => break None,
            Err(Stop::Failed(refusal)) => break Some(refusal),
            Err(Stop::Call(..)) if journal.len() == CALLS_MAX => {
                break Some(
                    crate::invalid(Gap, format!("Drydock makes at most {CALLS_MAX} calls for a resource.")).into(),
                );
            }
            Err(Stop::Call(operation, request)) => journal.push(Call::make(services, operation, request)),
        }
    };
    let exempt = [kind.name_property, &Schema::of(kind.name).tags];
    let names = entries(properties).map(|(name, _)| name);
    if refusal.is_none() && purpose == Purpose::Create {
        resource.ignored =
            names.filter(|name| !report.used.contains(*name) && !exempt.contains(&name.as_str())).cloned().collect();
    }
    resource.physical_id = report.id;
    resource.values = Value::Object(report.attributes).to_string();
    Creation { resource, refusal }
}

struct Call {
    operation: String,
    request: Value,
    result: Result<Value, Failure>,
}

impl Call {
    fn make(services: &mut dyn Services, operation: String, request: Value) -> Self {
        let sent = crate::respelled(&operation, &request);
        let outcome = services.write(&operation, &sent).map_err(Failure::from);
        let query = services.query();
        let result = outcome.and_then(|outcome| calls::result_of(&query, Ok(&outcome)).decode(&query, &operation));
        Self { operation, request, result }
    }
}

/// What a function gives in a dry run, if its argument hides the result.
pub(crate) fn unknown_result(function: &str, argument: &Value) -> Option<Value> {
    match function {
        "Fn::Transform" => Some(placeholder::of(function).into()),
        "Fn::Split" if placeholder::is_bare(&text(&argument[1])) => Some(argument[1].clone()),
        // The key may or may not be in the mapping, so the default doesn't count either.
        "Fn::FindInMap" | "Fn::GetAZs" => placeholder::derived(&argument.to_string()).map(Value::from),
        _ => None,
    }
}
