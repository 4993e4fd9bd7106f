//! A template: its text, and the checks of its form that need no parameters.

pub(crate) mod compile;
pub(crate) mod functions;
pub(crate) mod include;
mod loops;
pub(crate) mod packaging;
pub(crate) mod parameters;
mod serverless;
pub(crate) mod text;
pub(crate) mod unsupported;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::AwsError;
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::{entries, items, text};
use serde_json::Value;

use crate::invalid;
use crate::schema::Schema;

/// A larger template is refused unread.
pub const TEMPLATE_BYTES_MAX: usize = 1_024 * 1_024;
const LANGUAGE_EXTENSIONS: &str = "AWS::LanguageExtensions";
/// Of the last three, Drydock deploys the resources as they stand. They only shift traffic gradually, or rotate secrets.
const SUPPORTED_TRANSFORMS: [&str; 5] = [
    LANGUAGE_EXTENSIONS,
    crate::sam::TRANSFORM,
    "AWS::CodeDeployBlueGreen",
    "AWS::SecretsManager-2020-07-23",
    "AWS::SecretsManager-2024-09-16",
];
const SECTIONS: [&str; 11] = [
    "AWSTemplateFormatVersion",
    "Description",
    "Metadata",
    "Parameters",
    "Rules",
    "Mappings",
    "Conditions",
    "Transform",
    "Hooks",
    "Resources",
    "Outputs",
];
/// Each section with named entries, the noun for an entry, and the most entries.
const LIMITS: [(&str, &str, usize); 6] = [
    ("Resources", "Resource", 500),
    ("Parameters", "Parameter", 200),
    ("Outputs", "Output", 200),
    ("Mappings", "Mapping", 200),
    ("Conditions", "", 1_000),
    ("Rules", "", 200),
];
/// AWS doesn't document `Description`, but vendors publish templates that have it.
const RESOURCE_FIELDS: &str = "Type Properties DependsOn Condition Metadata DeletionPolicy UpdateReplacePolicy UpdatePolicy \
                               CreationPolicy Version Description";
const DYNAMIC_REFERENCES_MAX: usize = 60;

/// A mistake in a template.
#[derive(Debug, Clone)]
pub(crate) struct Problem {
    pub(crate) origin: Origin,
    pub(crate) text: String,
    /// The keys and indices that lead to the mistake.
    pub(crate) path: Vec<String>,
}

impl Problem {
    pub(crate) fn new(origin: Origin, text: impl Into<String>) -> Self {
        Self { origin, text: text.into(), path: Vec::new() }
    }

    fn format(origin: Origin, text: impl AsRef<str>) -> Self {
        Self::new(origin, format!("Template format error: {}", text.as_ref()))
    }

    /// The same mistake, seen from the list or structure around it.
    pub(crate) fn within(mut self, step: impl std::fmt::Display) -> Self {
        self.path.insert(0, step.to_string());
        self
    }

    /// The same mistake, seen from the template around a resource's properties.
    pub(crate) fn in_properties(self, logical_id: &str) -> Self {
        self.within("Properties").within(logical_id).within("Resources")
    }

    /// A property that doesn't fit its schema.
    pub(crate) fn of_schema(self, logical_id: &str) -> Self {
        Self { text: format!("Property validation failure: [/{}: {}]", self.path.join("/"), self.text), ..self }
            .in_properties(logical_id)
    }

    /// The text, with the mistake's line in a template.
    pub(crate) fn with_line(&self, body: &str) -> String {
        let text = crate::deferred::mask(&self.text);
        let line = Some(&self.path).filter(|path| !path.is_empty()).and_then(|path| text::line_of(body, path));
        line.map_or_else(|| text.clone(), |line| format!("{text} (line {line})"))
    }
}

impl From<AwsError> for Problem {
    fn from(error: AwsError) -> Self {
        Self::new(error.origin, error.message)
    }
}

/// A template that is well-formed.
#[derive(Debug)]
pub struct Template<'a> {
    pub(crate) body: &'a str,
    /// The template as JSON, with the long forms of all functions.
    pub root: Value,
    /// Oddities that AWS accepts.
    pub warnings: Vec<String>,
    /// The transforms that [`Self::parse_without_macros`] has left out.
    pub macros: Vec<String>,
    /// The resources that SAM has generated, with the logical ids of their sources.
    pub(crate) origins: BTreeMap<String, String>,
}

impl<'a> Template<'a> {
    /// Reads JSON or YAML.
    ///
    /// # Errors
    /// `ValidationError`, with the line of the mistake.
    pub fn parse(body: &'a str) -> Result<Self, AwsError> {
        Self::read(body)?.checked()
    }

    /// Like [`Self::parse`], but leaves out the transforms that Drydock can't run, and the sections and attributes that only they know.
    ///
    /// # Errors
    /// See [`Self::parse`].
    pub fn parse_without_macros(body: &'a str) -> Result<Self, AwsError> {
        let mut template = Self::read(body)?;
        let names = template.transforms().iter().map(|transform| text(transform.get("Name").unwrap_or(transform)));
        let (supported, mut macros): (Vec<String>, Vec<String>) =
            names.partition(|name| SUPPORTED_TRANSFORMS.contains(&name.as_str()));
        let uses_sam = template.uses_sam();
        remove_snippets(&mut template.root, 0, &mut macros);
        if let Some(sections) = template.root.as_object_mut().filter(|_| !macros.is_empty()) {
            sections.insert("Transform".to_owned(), supported.into());
            sections.retain(|name, _| is_section(name, uses_sam));
            let resources = sections.get_mut("Resources").and_then(Value::as_object_mut).into_iter().flatten();
            for attributes in resources.filter_map(|(_, resource)| resource.as_object_mut()) {
                attributes.retain(|name, _| is_attribute(name, uses_sam));
            }
        }
        template.macros = macros;
        template.checked()
    }

    fn read(body: &'a str) -> Result<Self, AwsError> {
        if body.len() > TEMPLATE_BYTES_MAX {
            return Err(invalid(Aws, "Template may not exceed 1048576 bytes in size."));
        }
        let (root, warnings) = text::parse(body).map_err(|why| invalid(Aws, Problem::format(Aws, why).text))?;
        Ok(Self { body, root, warnings, macros: Vec::new(), origins: BTreeMap::new() })
    }

    fn checked(self) -> Result<Self, AwsError> {
        self.check_sections().map_err(|problem| self.refusal(&problem))?;
        Ok(self)
    }

    /// The line of the value at a path, or of its nearest ancestor.
    #[must_use]
    pub fn line_of(&self, path: &[String]) -> Option<usize> {
        text::line_of(self.body, path)
    }

    /// Checks everything that doesn't depend on the values of parameters, and returns the properties that don't fit their schemas.
    ///
    /// # Errors
    /// `ValidationError` for a mistake that CloudFormation finds before it creates anything.
    pub fn validate(&self) -> Result<Vec<String>, AwsError> {
        let compiled = compile::compile(self, None).map_err(|problem| self.refusal(&problem))?;
        let misfits = compiled.resources.iter().filter_map(|resource| {
            let misfit = Schema::of(&resource.r#type).convert(&crate::json(&resource.properties)).err();
            // A snippet may have the properties that seem to be missing.
            let misfit = misfit.filter(|_| self.macros.iter().all(|name| name != include::INCLUDE));
            let problem = resource
                .misspelling()
                .or_else(|| resource.unknown_guard())
                .or_else(|| Some(misfit?.of_schema(&resource.logical_id)))?;
            Some(format!("{}: {}", resource.logical_id, problem.traced(&self.origins).with_line(self.body)))
        });
        Ok(misfits.collect())
    }

    pub(crate) fn refusal(&self, problem: &Problem) -> AwsError {
        invalid(problem.origin.clone(), problem.clone().traced(&self.origins).with_line(self.body))
    }

    pub(crate) fn transforms(&self) -> &[Value] {
        transforms(&self.root)
    }

    fn check_sections(&self) -> Result<(), Problem> {
        if !self.root.is_object() && !self.root.is_null() {
            return Err(Problem::format(Aws, "unsupported structure."));
        }
        if !self.root["Resources"].is_object() && !self.root["Resources"].is_null() {
            return Err(Problem::format(Aws, "Any Resources member must be an object.").within("Resources"));
        }
        if self.transforms().iter().any(|transform| transform.is_object() && !transform["Name"].is_string()) {
            return Err(Problem::new(Aws, "Key Name of transform definition must be a string.").within("Transform"));
        }
        let is_supported =
            |name: &Value| SUPPORTED_TRANSFORMS.contains(&text(name).as_str()) || name["Name"] == include::INCLUDE;
        if let Some(other) = self.transforms().iter().find(|name| !is_supported(name)) {
            let why = format!(
                "Drydock doesn't support the transform {}. Deploy the processed template instead.",
                text(other)
            );
            return Err(Problem::format(Gap, why).within("Transform"));
        }
        if let Some((name, _)) = entries(&self.root).find(|(name, _)| !is_section(name, self.uses_sam())) {
            return Err(Problem::new(Aws, format!("Invalid template property or properties [{name}]")).within(name));
        }
        if entries(&self.root["Resources"]).next().is_none() && self.macros.is_empty() {
            return Err(Problem::format(Aws, "At least one Resources member must be defined."));
        }
        if self.body.matches(crate::deferred::REFERENCE).count() > DYNAMIC_REFERENCES_MAX {
            return Err(Problem::format(
                Aws,
                format!("A template can have at most {DYNAMIC_REFERENCES_MAX} dynamic references."),
            ));
        }
        check_entries(&self.root, self.transforms().is_empty())
    }
}

fn transforms(root: &Value) -> &[Value] {
    let transform = &root["Transform"];
    if transform.is_array() || transform.is_null() { items(transform) } else { std::slice::from_ref(transform) }
}

fn is_section(name: &str, uses_sam: bool) -> bool {
    SECTIONS.contains(&name) || (uses_sam && name == serverless::SECTION)
}

fn is_attribute(name: &str, uses_sam: bool) -> bool {
    RESOURCE_FIELDS.split(' ').any(|known| known == name) || (uses_sam && serverless::ATTRIBUTES.contains(&name))
}

/// Collects the macros of all `Fn::Transform`s, and removes those that add fields instead of giving a value.
fn remove_snippets(value: &mut Value, depth: usize, macros: &mut Vec<String>) {
    /// The depth of an entry's own fields: below the root, the section and the entry.
    const VALUE_DEPTH: usize = 3;
    match value {
        Value::Object(fields) => {
            macros.extend(
                fields.get("Fn::Transform").map(|snippet| text(snippet.get("Name").unwrap_or(&snippet[0]["Name"]))),
            );
            if depth < VALUE_DEPTH || fields.len() > 1 {
                fields.remove("Fn::Transform");
            }
            fields.values_mut().for_each(|field| remove_snippets(field, depth + 1, macros));
        }
        Value::Array(list) => list.iter_mut().for_each(|item| remove_snippets(item, depth + 1, macros)),
        _ => {}
    }
}

/// Checks the entries of all sections. The entries of a template with loops are checked once more after its expansion.
fn check_entries(root: &Value, is_expanded: bool) -> Result<(), Problem> {
    let uses_sam = serverless::is_declared(root);
    for (section, noun, max) in LIMITS {
        let (all, at) = (&root[section], |problem: Problem| problem.within(section));
        if !all.is_object() && !all.is_null() {
            return Err(at(Problem::format(Aws, format!("The {section} section must be a map."))));
        }
        if entries(all).count() > max {
            return Err(at(Problem::format(
                Aws,
                format!(
                    "Number of {}, {}, is greater than maximum allowed, {max}",
                    section.to_lowercase(),
                    entries(all).count()
                ),
            )));
        }
        for (name, entry) in entries(all).filter(|(name, _)| is_expanded || !name.starts_with("Fn::ForEach::")) {
            let is_name = (1..=255).contains(&name.len()) && name.bytes().all(|letter| letter.is_ascii_alphanumeric());
            let result = match noun {
                "" => Ok(()),
                _ if name == include::FUNCTION || entry.get(include::FUNCTION).is_some() => Ok(()),
                _ if !is_name => Err(Problem::format(Aws, format!("{noun} name {name} is non alphanumeric."))),
                _ => check_entry(section, name, entry, uses_sam),
            };
            result.map_err(|problem| at(problem.within(name)))?;
        }
    }
    Ok(())
}

fn check_entry(section: &str, name: &str, entry: &Value, uses_sam: bool) -> Result<(), Problem> {
    let unknown = entries(entry).map(|(field, _)| field).find(|field| !is_attribute(field, uses_sam));
    Err(match (section, unknown) {
        ("Resources" | "Parameters", _) if !entry["Type"].is_string() => {
            Problem::format(Aws, format!("[/{section}/{name}] Every {section} object must contain a Type member."))
        }
        ("Resources", Some(field)) => {
            Problem::new(Aws, format!("Invalid template resource property '{field}'")).within(field)
        }
        ("Outputs", _) if entry.get("Value") == Some(&Value::Null) => {
            Problem::new(Aws, format!("[/Outputs/{name}/Value] 'null' values are not allowed in templates"))
        }
        ("Outputs", _) if entry["Value"].is_null() => {
            Problem::format(Aws, "Every Outputs member must contain a Value object")
        }
        ("Mappings", _) if !entry.is_object() => {
            Problem::format(Aws, format!("Every Mappings member {name} must be a map"))
        }
        ("Parameters", _)
            if !["String", "Number", "List<", "CommaDelimitedList", "AWS::"]
                .iter()
                .any(|start| text(&entry["Type"]).starts_with(start)) =>
        {
            Problem::format(Aws, format!("Unrecognized parameter type: {}", text(&entry["Type"])))
        }
        _ => return Ok(()),
    })
}

/// The capability that the template's IAM resources need, and their types.
pub(crate) fn iam_capability(template: &Value) -> Option<(&'static str, BTreeSet<String>)> {
    let iam: Vec<&Value> = entries(&template["Resources"])
        .map(|(_, resource)| resource)
        .filter(|resource| text(&resource["Type"]).starts_with("AWS::IAM::"))
        .collect();
    let is_named = |resource: &&Value| {
        resource["Type"] != "AWS::IAM::RolePolicy"
            && ["RoleName", "UserName", "ManagedPolicyName", "InstanceProfileName"]
                .iter()
                .any(|name| resource["Properties"].get(name).is_some())
    };
    let capability = if iam.iter().any(is_named) { "CAPABILITY_NAMED_IAM" } else { "CAPABILITY_IAM" };
    (!iam.is_empty()).then(|| (capability, iam.iter().map(|resource| text(&resource["Type"])).collect()))
}
