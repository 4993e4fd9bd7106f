//! How a service declares the settings that it stores and returns, but that have no effect here. `drydock check` lists the settings
//! that are in use. Nothing here runs in `apply`, so a declaration can change without a schema.

use drydock_proto::ecs::{LaunchType, ServiceConnectConfiguration, TaskDefinition, TaskManagedEbsVolumeConfiguration};
use serde_json::{Value, json};

use crate::{Reader, Unreadable};

/// All resources of a kind in a region, in AWS's JSON.
pub type Descriptions = Result<Vec<Value>, Unreadable>;

/// A kind of resource that has stored-only settings.
pub struct Kind {
    /// CloudFormation's name for the kind.
    pub resource_type: &'static str,
    /// How the resources are read.
    pub source: Source,
    /// The field that has the resource's ARN or id. A stack's resource is located by this value.
    pub id: &'static str,
    /// The field that has the resource's name.
    pub name: &'static str,
    /// The settings, by their paths in a description.
    pub settings: &'static [Setting],
}

/// Where the descriptions of all resources of a kind come from.
pub enum Source {
    /// The list in one field of a read that needs no parameters.
    List {
        /// Such as `rds:DescribeDBInstances`.
        operation: &'static str,
        /// The field of the response.
        field: &'static str,
    },
    /// A function that joins several reads, or reads the state.
    Function(fn(&Reader<'_>) -> Descriptions),
    /// The same for resources that have no region, so that only one region's check lists them.
    Global(fn(&Reader<'_>) -> Descriptions),
}

/// One way in which tasks start: as a service, a daemon or a standalone task, or by automation.
pub struct Workload<'a> {
    /// What the tasks run.
    pub definition: &'a TaskDefinition,
    /// Where they run.
    pub launch_type: LaunchType,
    /// The EBS volume that each task gets.
    pub ebs_volume: Option<&'a TaskManagedEbsVolumeConfiguration>,
    /// Only a service can have this.
    pub service_connect: Option<&'a ServiceConnectConfiguration>,
}

/// The stored-only settings of a [`Workload`]. A [`Kind`] would list all revisions, which would repeat every finding.
pub enum InTasks {
    /// Settings of the task definition.
    Definition(&'static [Setting]),
    /// Settings of the resource that starts the tasks, in the description that the function gives.
    Starter(fn(&Workload<'_>) -> Value, &'static [Setting]),
    /// A sentence about a part of the task definition that no path can name.
    Remark(fn(&Workload<'_>) -> Option<String>),
}

/// A setting that has no effect here.
pub struct Setting {
    /// See [`Self::at`].
    pub path: &'static str,
    neutral_values: &'static [&'static str],
    consequence: &'static str,
    is_lenient: bool,
}

impl Kind {
    /// Reads the region's resources.
    ///
    /// # Errors
    /// A read has failed.
    pub fn descriptions(&self, reader: &Reader<'_>) -> Descriptions {
        match self.source {
            Source::List { operation, field } => reader.list(operation, json!({}), field),
            Source::Function(read) | Source::Global(read) => read(reader),
        }
    }
}

impl Setting {
    /// `path` joins the names of fields with dots, and passes through lists. `consequence` is a clause, such as
    /// "the logs aren't encrypted". The setting is in use unless its value is absent, empty, false or zero.
    #[must_use]
    pub const fn at(path: &'static str, consequence: &'static str) -> Self {
        Self { path, neutral_values: &[], consequence, is_lenient: false }
    }

    /// The setting has its effect, but without a restriction or a delay that an application must expect on AWS.
    #[must_use]
    pub const fn lenient(path: &'static str, consequence: &'static str) -> Self {
        Self { is_lenient: true, ..Self::at(path, consequence) }
    }

    /// The whole resource has no effect.
    #[must_use]
    pub const fn resource(consequence: &'static str) -> Self {
        Self::at("", consequence)
    }

    /// Names further values that ask for nothing, such as `DISABLED` or AWS's default.
    #[must_use]
    pub const fn unless(mut self, neutral_values: &'static [&'static str]) -> Self {
        self.neutral_values = neutral_values;
        self
    }

    /// Whether a resource asks for the setting.
    #[must_use]
    pub fn is_used_by(&self, description: &Value) -> bool {
        self.is_used_at(self.path, description)
    }

    /// The sentence for a finding.
    #[must_use]
    pub fn cause(&self) -> String {
        match self.path {
            _ if self.is_lenient => format!("Drydock is more lenient than AWS: {}.", self.consequence),
            "" => format!("The resource is only recorded: {}.", self.consequence),
            path => format!("The setting {path} is stored only: {}.", self.consequence),
        }
    }

    fn is_used_at(&self, path: &str, value: &Value) -> bool {
        match value {
            Value::Array(items) => items.iter().any(|item| self.is_used_at(path, item)),
            _ if !path.is_empty() => {
                let (field, rest) = path.split_once('.').unwrap_or((path, ""));
                self.is_used_at(rest, &value[field])
            }
            Value::Object(fields) => fields.values().any(|field| self.is_used_at("", field)),
            Value::String(text) => !text.is_empty() && !self.neutral_values.contains(&text.as_str()),
            Value::Number(number) => {
                number.as_u64() != Some(0) && !self.neutral_values.contains(&number.to_string().as_str())
            }
            Value::Bool(is_enabled) => *is_enabled,
            Value::Null => false,
        }
    }
}

/// Lists resources, and completes each item of the list.
///
/// # Errors
/// A read has failed.
pub fn describe_each(
    reader: &Reader<'_>,
    operation: &str,
    field: &str,
    describe: impl Fn(&Value) -> Result<Value, Unreadable>,
) -> Descriptions {
    reader.list::<Value>(operation, json!({}), field)?.iter().map(describe).collect()
}

/// The name at the end of an ARN or a URL.
#[must_use]
pub fn last_part(id: &Value) -> Value {
    id.as_str().and_then(|id| id.rsplit([':', '/']).next()).into()
}
