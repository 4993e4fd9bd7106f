//! A stack as `drydock check` reads it: its template, its plan and its resources.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Query;

use crate::ordering::{self, AbsentDependency, Race};
use crate::proto::state::{PlannedResource, Stack, StackResource};
use crate::schema::{Schema, UnknownProperty};
use crate::store::inflate_text;
use crate::template::Problem;
use crate::template::compile::references;
use crate::{Template, json};

/// A stack of a cluster or of a dry run.
#[derive(Debug, Clone, Default)]
pub struct Outline {
    /// The stack's name.
    pub name: String,
    /// The stack's ARN.
    pub id: String,
    /// The text of the template.
    pub body: String,
    /// The resources whose conditions are true.
    pub planned: Vec<PlannedResource>,
    /// The resources that exist, by their logical ids.
    pub resources: BTreeMap<String, StackResource>,
    /// Dependencies on resources whose conditions are false.
    pub absent_dependencies: Vec<AbsentDependency>,
    /// The resources that don't wait for a resource that they need.
    pub races: Vec<Race>,
    /// The names in the section `Hooks`, which Drydock doesn't run.
    pub hooks: Vec<String>,
    /// See [`Template::empty_values`].
    pub empty_values: Vec<Vec<String>>,
    /// AWS's refusal of the section `Mappings`.
    pub mapping_mistake: Option<String>,
    /// The keys that AWS refuses in that section, each after the name of its mapping.
    pub misspelled_mapping_keys: Vec<(String, String)>,
    /// The resources that have a `Description` beside their `Type`.
    pub described: Vec<String>,
    /// The resources that SAM has generated, with the logical ids of their sources.
    pub origins: BTreeMap<String, String>,
}

impl Outline {
    /// A stack that has no resources yet.
    #[must_use]
    pub fn new(name: &str, id: &str, template: &Template<'_>, planned: Vec<PlannedResource>) -> Self {
        Self {
            name: name.to_owned(),
            id: id.to_owned(),
            body: template.body.to_owned(),
            absent_dependencies: ordering::absent_dependencies(&template.root, &planned),
            races: ordering::races(&planned),
            hooks: drydock_kit::resources::entries(&template.root["Hooks"]).map(|(name, _)| name.clone()).collect(),
            mapping_mistake: template.misshapen_mapping().map(|problem| problem.with_line(template.body)),
            misspelled_mapping_keys: template.misspelled_mapping_keys(),
            described: planned
                .iter()
                .map(|resource| resource.logical_id.clone())
                .filter(|id| template.root["Resources"][id].get("Description").is_some())
                .collect(),
            empty_values: template.empty_values(),
            origins: template.origins.clone(),
            planned,
            resources: BTreeMap::new(),
        }
    }

    /// The region's stacks that have a template. A deleted stack has none.
    #[must_use]
    pub fn all(query: &Query<'_>) -> Vec<Self> {
        let outline = |stack: Stack| {
            let plan = stack.current_plan(query.state, query.scope);
            let body = inflate_text(&plan.body);
            let mut template = Template::parse(&body).ok()?;
            if !plan.processed.is_empty() {
                let transform = template.root["Transform"].take();
                template.root = json(&inflate_text(&plan.processed));
                template.root["Transform"] = transform;
                template.origins = plan.origins;
            }
            let mut outline = Self::new(&stack.name, &stack.id, &template, plan.resources);
            let resources = stack.resources(query.state, query.scope).into_iter();
            let existing = resources.filter(|resource| !resource.physical_id.is_empty());
            outline.resources = existing.map(|resource| (resource.logical_id.clone(), resource)).collect();
            Some(outline)
        };
        query.state.documents::<Stack>(query.scope, "").into_iter().filter_map(outline).collect()
    }

    /// The line of each resource, by its logical id. This reads the template's text again.
    #[must_use]
    pub fn lines(&self) -> BTreeMap<String, usize> {
        let mut lines = crate::template::text::resource_lines(&self.body);
        for (id, origin) in &self.origins {
            let line = lines.get(origin).copied();
            lines.extend(line.map(|line| (id.clone(), line)));
        }
        lines
    }
}

impl PlannedResource {
    /// The properties that the type's schema doesn't have.
    #[must_use]
    pub fn unknown_properties(&self) -> Vec<UnknownProperty> {
        Schema::of(&self.r#type).unknown_properties(&json(&self.properties))
    }

    /// The refusal of the first unknown property that may control access.
    pub(crate) fn unknown_guard(&self) -> Option<Problem> {
        self.unknown_properties().iter().find_map(|property| property.refusal_as_guard(&self.r#type, &self.logical_id))
    }

    /// AWS's refusal of the first misspelled property.
    pub(crate) fn misspelling(&self) -> Option<Problem> {
        self.unknown_properties().iter().find_map(|property| property.refusal(&self.logical_id))
    }

    /// The resources that the properties refer to, without those in `DependsOn`.
    #[must_use]
    pub fn references(&self) -> BTreeSet<String> {
        references(&json(&self.properties), true)
    }
}

impl StackResource {
    /// Everything by which other resources name this one. The ARN comes first if the physical id isn't one.
    #[must_use]
    pub fn ids(&self) -> Vec<String> {
        let attributes = json(&self.values);
        let others = ["Arn", "AllocationId", "EventSourceMappingArn"].into_iter();
        let others = others.filter_map(|name| attributes[name].as_str());
        // The attribute of a log group stands for its streams.
        others.chain([self.physical_id.as_str()]).map(|id| id.trim_end_matches(":*").to_owned()).collect()
    }
}
