//! CloudFormation's resource types. A type maps a resource's properties to calls, and lives beside the operations that it calls.
//!
//! A handler is written as if its calls returned at once. [`Run::call`] stops the handler at the first call that has no response yet.
//! The leader makes that call exactly once, and runs the handler again from its start. A handler must therefore build the same requests
//! each time, and must guard a check that its own calls would spoil with [`Run::is_first`].

pub mod audit;
mod calls;
mod defaults;
mod failure;
pub mod ingress;
mod properties;

use std::cell::RefCell;
use std::collections::BTreeSet;

pub use calls::{decode_response, read};
pub use defaults::capitalized;
pub use failure::{Exceptions, Failure};
pub use properties::{camel, entries, items, text};
use serde_json::Value;

use crate::table::Members;
use crate::{Millis, Origin, Query};

/// The result of a handler, or of one of its steps.
pub type Step<T = ()> = Result<T, Stop>;
/// The time and the result of a call that was already made, by the call's operation and request.
pub type Journal<'a> = &'a dyn Fn(&str, &Value) -> Option<(Millis, Result<Value, Failure>)>;

/// Why a handler hasn't finished.
#[derive(Debug, Clone, PartialEq)]
pub enum Stop {
    /// This operation, such as `ec2:CreateVpc`, must be called with this request.
    Call(String, Value),
    /// The resource isn't ready. A text that isn't empty becomes an event.
    Wait(String),
    /// The resource has failed.
    Failed(Failure),
}

impl Stop {
    /// A failure that no service has reported.
    pub fn failed(origin: Origin, message: impl Into<String>) -> Self {
        Self::Failed(Failure::new(origin, "", message))
    }
}

/// The order of resources that don't depend on each other. Templates often rely on AWS being slow to start machines and tasks, and omit a
/// `DependsOn` for their routes, policies, listeners and capacity providers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wave {
    /// Resources that start nothing.
    Settings,
    /// Resources that start machines.
    Machines,
    /// Resources that start tasks.
    Tasks,
}

/// One resource type.
#[derive(Clone, Copy)]
pub struct ResourceType {
    /// Such as `AWS::EC2::VPC`.
    pub name: &'static str,
    /// Creates the resource, or updates it in place. It reports the physical id with [`Run::created`] as soon as the resource exists.
    put: fn(&Run<'_>) -> Step,
    defaults: fn(&Run<'_>) -> Value,
    /// Deletes the resource, which may be incomplete or already gone.
    pub delete: fn(&Run<'_>) -> Step,
    /// Reads the actual properties and attributes under CloudFormation's names, for drift detection and `Fn::GetAtt`.
    pub read: Option<fn(&Run<'_>) -> Step<Value>>,
    /// The property with the physical name, or an empty text.
    pub name_property: &'static str,
    /// The longest name that is generated.
    pub name_chars_max: usize,
    /// Generated names have no capital letters.
    pub is_lower_case: bool,
    /// Properties that replace the resource, although AWS's schema says that they only might.
    pub replaced_by: &'static str,
    /// A sentence for the events of a resource that has no effect.
    pub note: &'static str,
    /// The resource starts only when no resource of an earlier wave is making calls.
    pub wave: Wave,
    /// The resource changes the resources that it refers to, as a route changes its table.
    pub is_modifier: bool,
    independent: &'static [&'static str],
    exceptions: &'static Exceptions,
}

impl ResourceType {
    /// A type without a name of its own, and without drift detection.
    #[must_use]
    pub const fn new(name: &'static str, put: fn(&Run<'_>) -> Step, delete: fn(&Run<'_>) -> Step) -> Self {
        Self {
            name,
            put,
            defaults: |_| Value::Null,
            delete,
            read: None,
            name_property: "",
            name_chars_max: 128,
            is_lower_case: false,
            replaced_by: "",
            note: "",
            wave: Wave::Settings,
            is_modifier: false,
            independent: &[],
            exceptions: &Exceptions::NONE,
        }
    }

    /// Sets `name_property` and `name_chars_max`.
    #[must_use]
    pub const fn named(self, name_property: &'static str, name_chars_max: usize) -> Self {
        Self { name_property, name_chars_max, ..self }
    }

    /// Gives the values that properties take when an update drops them, in the form of a template. A structure has the defaults of its
    /// fields. Take them from the service, with [`Run::defaults_of`] or from its constants.
    #[must_use]
    pub const fn defaults(self, defaults: fn(&Run<'_>) -> Value) -> Self {
        Self { defaults, ..self }
    }

    /// Sets `is_lower_case`.
    #[must_use]
    pub const fn lower_case(self) -> Self {
        Self { is_lower_case: true, ..self }
    }

    /// Sets `read`.
    #[must_use]
    pub const fn read(self, read: fn(&Run<'_>) -> Step<Value>) -> Self {
        Self { read: Some(read), ..self }
    }

    /// Sets `replaced_by`.
    #[must_use]
    pub const fn replaced_by(self, replaced_by: &'static str) -> Self {
        Self { replaced_by, ..self }
    }

    /// Sets `note`.
    #[must_use]
    pub const fn note(self, note: &'static str) -> Self {
        Self { note, ..self }
    }

    /// Sets `wave`.
    #[must_use]
    pub const fn wave(self, wave: Wave) -> Self {
        Self { wave, ..self }
    }

    /// Sets `is_modifier`.
    #[must_use]
    pub const fn modifier(self) -> Self {
        Self { is_modifier: true, ..self }
    }

    /// Names the properties, at any depth, that are [independent](Self::is_independent).
    #[must_use]
    pub const fn independent(self, independent: &'static [&'static str]) -> Self {
        Self { independent, ..self }
    }

    /// Whether an unknown value in a property has a valid form, and doesn't bear on the validity of the other properties.
    #[must_use]
    pub fn is_independent(&self, property: &str) -> bool {
        matches!(property, "Description" | "Tags") || self.independent.contains(&property)
    }

    /// Marks a type whose resources are only recorded.
    #[must_use]
    pub const fn recorded(self) -> Self {
        self.note("Recorded only: this resource has no effect in Drydock.")
    }
}

/// The reason for which a handler runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// The resource is new.
    Create,
    /// The resource has the properties [`Run::before`].
    Update,
    /// An update after a step that failed halfway. Every property counts as changed.
    Repair,
    /// The resource is deleted.
    Delete,
    /// The resource is deleted after a final snapshot.
    Snapshot,
    /// The resource is read.
    Read,
}

/// The facts that a handler has reported.
#[derive(Debug, Clone, Default)]
pub struct Report {
    /// The physical id, which `Ref` returns.
    pub id: String,
    /// The values of `Fn::GetAtt`, and the handler's own notes.
    pub attributes: Members,
    /// The properties that the handler has looked at. The user is told about the others.
    pub used: BTreeSet<String>,
    /// A sentence for the user, or an empty text.
    pub remark: String,
}

/// One run of a handler.
pub struct Run<'a> {
    /// The state, in the stack's region.
    pub query: Query<'a>,
    /// The controllers' own region, which holds the buckets of all regions.
    pub home_region: &'a str,
    /// The stack's ARN.
    pub stack_id: &'a str,
    /// The resource's name in the template.
    pub logical_id: &'a str,
    /// The resource's type, as the template has it.
    pub type_name: &'a str,
    /// Why the handler runs.
    pub purpose: Purpose,
    /// The given or generated name.
    pub name: &'a str,
    /// The properties, which have the types of AWS's schema.
    pub properties: &'a Value,
    /// The properties before an update, or `null`.
    pub before: &'a Value,
    /// The resource's `CreationPolicy` and `UpdatePolicy`, under these names.
    pub policies: &'a Value,
    /// See [`ResourceType::name_property`].
    pub name_property: &'a str,
    /// The property with the tags, or an empty text.
    pub tag_property: &'a str,
    /// When the step began.
    pub started_at: Millis,
    /// The number of SUCCESS signals that the resource has received.
    pub signals: usize,
    /// No call has been made yet.
    pub is_first: bool,
    /// The calls that were made.
    pub journal: Journal<'a>,
    /// The facts so far, including those of earlier steps.
    pub report: RefCell<Report>,
}

impl Run<'_> {
    /// Adds a sentence to the event that ends the step.
    pub fn remark(&self, sentence: impl Into<String>) {
        self.report.borrow_mut().remark = sentence.into();
    }

    /// The failure of a resource that doesn't exist.
    #[must_use]
    pub fn missing(&self) -> Stop {
        Stop::Failed(Failure::new(Origin::missing(&self.id()), "NotFound", "The resource doesn't exist."))
    }

    /// Whether the resource is being created.
    #[must_use]
    pub fn is_new(&self) -> bool {
        self.purpose == Purpose::Create
    }

    /// The physical id.
    #[must_use]
    pub fn id(&self) -> String {
        self.report.borrow().id.clone()
    }

    /// Reports the physical id, which is also the value of these attributes, separated by spaces.
    pub fn created(&self, id: impl Into<Value>, attributes: &str) {
        let id = text(&id.into());
        attributes.split_whitespace().for_each(|name| self.set(name, id.clone()));
        self.report.borrow_mut().id = id;
    }

    /// Reports an attribute.
    pub fn set(&self, name: &str, value: impl Into<Value>) {
        self.report.borrow_mut().attributes.insert(name.to_owned(), value.into());
    }

    /// An attribute that was reported, or `null`.
    #[must_use]
    pub fn attribute(&self, name: &str) -> Value {
        self.report.borrow().attributes.get(name).cloned().unwrap_or_default()
    }

    /// An ARN in the stack's region and account.
    #[must_use]
    pub fn arn(&self, service: &str, resource: &str) -> String {
        let crate::Scope { region, account } = self.query.scope;
        format!("arn:{}:{service}:{region}:{account}:{resource}", drydock_model::arn::partition(region))
    }

    /// Waits until a condition holds.
    ///
    /// # Errors
    /// The condition doesn't hold yet, or `timeout_ms` have passed since the step began.
    pub fn wait_until(&self, is_ready: bool, timeout_ms: Millis, awaited: &str) -> Step {
        match is_ready {
            true => Ok(()),
            false if self.query.now < self.started_at.saturating_add(timeout_ms) => Err(Stop::Wait(String::new())),
            false => Err(Stop::failed(Origin::Machine, format!("Timed out while waiting for {awaited}."))),
        }
    }

    /// The number of signals that the `CreationPolicy` asks for, and their timeout.
    #[must_use]
    pub fn wanted_signals(&self) -> Option<(usize, Millis)> {
        let wanted = self.policies["CreationPolicy"].get("ResourceSignal").filter(|_| self.is_new())?;
        let parts =
            wanted["Timeout"].as_str().unwrap_or("PT5M").trim_start_matches("PT").split_inclusive(['H', 'M', 'S']);
        let millis = |part: &str| {
            let (unit, ms) =
                [('H', 3_600_000), ('M', 60_000), ('S', 1_000)].into_iter().find(|(unit, _)| part.ends_with(*unit))?;
            Some(u64::from(part.trim_end_matches(unit).parse::<u32>().ok()?) * ms)
        };
        Some((text(&wanted["Count"]).parse().unwrap_or(1), parts.filter_map(millis).fold(0, u64::saturating_add)))
    }
}
