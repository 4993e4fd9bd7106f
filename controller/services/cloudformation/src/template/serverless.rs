//! Runs [SAM](crate::sam) on a template, after `AWS::LanguageExtensions` and before the compiler.

use std::collections::BTreeMap;

use drydock_kit::AwsError;
use drydock_kit::resources::{entries, text};
use drydock_kit::table::Members;
use drydock_model::arn::partition;
use serde_json::Value;

use super::compile::{Inputs, with_extensions};
use super::functions::{Evaluator, function};
use super::{LANGUAGE_EXTENSIONS, Problem, Template, check_entries, parameters};
use crate::deferred;
use crate::sam::{self, Surroundings};

/// The section and the attributes of resources that only SAM knows.
pub(super) const SECTION: &str = "Globals";
pub(super) const ATTRIBUTES: [&str; 2] = ["Connectors", "IgnoreGlobals"];

pub(super) fn is_declared(root: &Value) -> bool {
    super::transforms(root).iter().any(|name| name == sam::TRANSFORM)
}

fn is_serverless(resource: &Value) -> bool {
    text(&resource["Type"]).starts_with(sam::TYPE_PREFIX)
}

impl Problem {
    /// Moves a mistake in a generated resource to the resource that it comes from.
    pub(crate) fn traced(mut self, origins: &BTreeMap<String, String>) -> Self {
        if let [section, id, ..] = &mut self.path[..]
            && section == "Resources"
            && let Some(origin) = origins.get(id.as_str())
        {
            id.clone_from(origin);
        }
        self
    }
}

impl Template<'_> {
    pub(crate) fn uses_sam(&self) -> bool {
        is_declared(&self.root)
    }

    fn uses_extensions(&self) -> bool {
        self.transforms().iter().any(|name| name == LANGUAGE_EXTENSIONS)
    }

    /// Replaces the serverless resources with those that SAM generates for a stack. A mistake leaves the template as it was.
    pub(crate) fn expand(&mut self, inputs: &Inputs<'_>) -> Result<(), Problem> {
        if !self.uses_sam() {
            return Ok(());
        }
        let (values, _) =
            parameters::bind(&self.root["Parameters"], inputs.parameters, inputs.previous_parameters, inputs.keys)?;
        self.expand_with(Some(inputs), values)
    }

    /// The template after SAM, as far as the defaults of its parameters tell. It may name local files, and is good only for validation.
    ///
    /// # Errors
    /// `ValidationError` for a mistake in a serverless resource.
    pub fn preview(mut self) -> Result<Self, AwsError> {
        match self.expand_with_defaults() {
            Ok(()) => {}
            // The extensions can turn any function into the literal that SAM needs, once the parameters are known.
            Err(problem) if self.uses_extensions() => {
                let message = problem.with_line(self.body);
                self.warnings.push(format!(
                    "The serverless resources weren't checked, because they fail without parameters. {message}"
                ));
                self.leave_out_serverless();
            }
            Err(problem) => return Err(self.refusal(&problem)),
        }
        Ok(self)
    }

    /// Like [`Self::preview`], for the operations in which AWS doesn't run the transform, and so finds no mistake.
    pub(crate) fn lenient_preview(mut self) -> Self {
        if self.expand_with_defaults().is_err() {
            self.leave_out_serverless();
        }
        self
    }

    fn leave_out_serverless(&mut self) {
        if let Some(resources) = self.root["Resources"].as_object_mut() {
            resources.retain(|id, resource| !is_serverless(resource) && !id.starts_with("Fn::ForEach::"));
        }
        self.macros.push(sam::TRANSFORM.to_owned());
    }

    fn expand_with_defaults(&mut self) -> Result<(), Problem> {
        self.leave_out_includes();
        if !self.uses_sam() {
            return Ok(());
        }
        // A loop over an unknown list may add resources with any name.
        if entries(&self.root["Resources"]).any(|(id, _)| id.starts_with("Fn::ForEach::")) {
            self.macros.push(LANGUAGE_EXTENSIONS.to_owned());
        }
        self.expand_with(None, super::unsupported::known_parameters(self, &Value::Null))
    }

    fn expand_with(&mut self, inputs: Option<&Inputs<'_>>, mut values: Members) -> Result<(), Problem> {
        let root = match self.uses_extensions() {
            true => with_extensions(self, inputs, values.clone(), evaluate_serverless)?,
            false => self.root.clone(),
        };
        check_entries(&root, true)?;
        let region = inputs.map(|inputs| inputs.query.scope.region.as_str());
        let partition = region.map_or("aws", partition);
        values.retain(|_, value| !deferred::is_sealed(&text(value)));
        values.insert("AWS::Partition".to_owned(), partition.into());
        values.extend(region.map(|region| ("AWS::Region".to_owned(), region.into())));
        let surroundings = Surroundings {
            parameters: values,
            partition: partition.to_owned(),
            is_draft: inputs.is_none_or(|inputs| inputs.keys.is_dry()),
            nonce: inputs.map(|inputs| inputs.keys.random()).transpose()?.unwrap_or(0),
        };
        let expanded = sam::expand(root, &surroundings)?;
        self.root = expanded.root;
        self.origins = expanded.origins;
        Ok(())
    }

    /// The stage `Processed` of a valid template that has a transform.
    pub(crate) fn processed(&self, inputs: &Inputs<'_>) -> Option<String> {
        let root = if self.uses_sam() {
            masked(&self.root)
        } else if self.uses_extensions() {
            let (values, _) =
                parameters::bind(&self.root["Parameters"], inputs.parameters, inputs.previous_parameters, inputs.keys)
                    .ok()?;
            masked(&with_extensions(self, Some(inputs), values, evaluate_extensions).ok()?)
        } else {
            return None;
        };
        let sections = entries(&root).filter(|(name, _)| *name != "Transform");
        Some(sections.map(|(name, section)| (name.clone(), section.clone())).collect::<Value>().to_string())
    }
}

/// Evaluates the functions that only `AWS::LanguageExtensions` has. A function may fail in a part of the template that isn't used.
fn evaluate_extensions(value: &Value, evaluator: &Evaluator<'_>) -> Value {
    match value {
        _ if matches!(function(value), Some(("Fn::Length" | "Fn::ToJsonString", _))) => {
            evaluator.evaluate(value).unwrap_or_else(|_| value.clone())
        }
        Value::Array(all) => all.iter().map(|item| evaluate_extensions(item, evaluator)).collect(),
        Value::Object(fields) => {
            fields.iter().map(|(name, field)| (name.clone(), evaluate_extensions(field, evaluator))).collect()
        }
        other => other.clone(),
    }
}

/// Hides the NoEcho values that the language extensions have filled in.
fn masked(value: &Value) -> Value {
    match value {
        Value::String(text) => deferred::mask(text).into(),
        Value::Array(all) => all.iter().map(masked).collect(),
        Value::Object(fields) => fields.iter().map(|(name, field)| (name.clone(), masked(field))).collect(),
        other => other.clone(),
    }
}

/// Evaluates the functions in SAM's part of a template as far as possible, which is why templates combine the two transforms.
fn evaluate_serverless(root: &Value, evaluator: &Evaluator<'_>) -> Value {
    // The compiler reports a function that fails, if its resource is part of the stack.
    let evaluate = |value: &mut Value| {
        if let Ok(result) = evaluator.evaluate(value) {
            *value = result;
        }
    };
    let mut root = root.clone();
    root.get_mut(SECTION).into_iter().for_each(evaluate);
    let resources = root.get_mut("Resources").and_then(Value::as_object_mut).into_iter().flat_map(Members::values_mut);
    resources.filter(|resource| is_serverless(resource)).for_each(evaluate);
    root
}
