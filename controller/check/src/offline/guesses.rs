//! Finds the reasons for which a template's resource may differ on AWS, property by property, and the services that are absent.

use std::collections::BTreeMap;

use drydock_cloudformation::dry::{Declaration, Gaps};
use drydock_cloudformation::proto::state::PlannedResource;
use drydock_explain::findings::SERVICE;
use serde_json::Value;

use super::Deployment;
use super::doubts::is_modifier;
use super::fitting::{Repairs, each_text};
use super::parts::Part;
use super::stack::{NESTED_STACK, StackRun};
use crate::coverage::absent;
use crate::managed::EXPRESS_TYPE;
use crate::respects::{self, Reasons, of_property, reasons};

/// The path that stands for a whole resource.
pub(super) const WHOLE: &[&str] = &[];

fn of_conditions(declaration: &Declaration) -> Reasons {
    let mut all = Reasons::new();
    for guess in &declaration.guesses {
        let concerned = match guess.path.split_first() {
            None => of_property(&declaration.type_name, WHOLE),
            Some((first, path)) if first == "Properties" => of_property(&declaration.type_name, path),
            Some(_) => respects::OF_NO_MODEL,
        };
        all.extend(reasons(concerned, &format!("the condition {}", guess.condition)));
    }
    all
}

/// For the resources that a missing one would have changed.
pub(super) fn of_absence(logical_id: &str, type_name: &str) -> Reasons {
    reasons(of_property(type_name, WHOLE), &format!("{logical_id}, which wasn't created"))
}

/// The logical ids of the resources that a broken or conditional resource may change.
pub(super) fn suspects(gaps: &Gaps) -> BTreeMap<String, Reasons> {
    let guessed = gaps.guessed.values().map(|one| (one, of_conditions(one)));
    let broken = gaps.broken.iter().map(|(name, one)| (one, of_absence(name, &one.type_name)));
    let mut suspects = BTreeMap::<String, Reasons>::new();
    for (declaration, reasons) in guessed.chain(broken).filter(|(one, _)| is_modifier(&one.type_name)) {
        for name in &declaration.references {
            suspects.entry(name.clone()).or_default().extend(reasons.iter().cloned());
        }
    }
    suspects
}

impl Deployment {
    pub(super) fn source_or_unknown(&self, text: &str) -> String {
        self.source_of_text(text).unwrap_or_else(|| "an unknown value".to_owned())
    }
}

impl StackRun<'_> {
    /// The guesses of the stack, of the resource's conditions, and of the resources that its properties name.
    pub(super) fn guesses(&self, planned: &PlannedResource, properties: &Value) -> Reasons {
        let mut all = self.inherited_guesses(planned, properties);
        all.extend(self.gaps.guessed.get(&planned.logical_id).map(of_conditions).unwrap_or_default());
        all
    }

    /// Whether a refusal may follow from a guess. `part` is the one without which the resource is accepted.
    pub(super) fn may_be_refused_for_guess(
        &self,
        planned: &PlannedResource,
        properties: &Value,
        repairs: &Repairs,
        part: Option<Part>,
    ) -> bool {
        let conditions = self.gaps.guessed.get(&planned.logical_id).into_iter().flat_map(|one| &one.guesses);
        let mut paths = (conditions.map(|guess| &guess.path))
            .chain(repairs.guesses.iter().map(|(path, _)| path))
            .chain(repairs.misfits.iter().map(|misfit| &misfit.path));
        paths.any(|path| part.is_none_or(|part| part.may_depend_on(&planned.r#type, path)))
            || !self.inherited_guesses(planned, properties).is_empty()
    }

    fn inherited_guesses(&self, planned: &PlannedResource, properties: &Value) -> Reasons {
        let mut all = self.nesting.guesses.clone();
        each_text(properties, &mut Vec::new(), &mut |path, text| {
            if self.deployment.doubts.is_registered(text) {
                all.extend(self.deployment.doubts.inherited(text, of_property(&planned.r#type, path)));
            }
        });
        all
    }

    /// The settings that were left out, because they are unknown or don't fit their schema.
    pub(super) fn guesses_of_repairs(&self, planned: &PlannedResource, repairs: &Repairs) -> Reasons {
        let unknown = repairs.guesses.iter().map(|(path, text)| (path, self.deployment.source_or_unknown(text)));
        let misfits = repairs.misfits.iter();
        let misfits =
            misfits.map(|one| (&one.path, format!("a valid {} of {}", one.path.join("."), planned.logical_id)));
        unknown.chain(misfits).flat_map(|(path, source)| reasons(of_property(&planned.r#type, path), &source)).collect()
    }

    /// What a resource lacks because of a refusal.
    pub(super) fn lacks(&self, planned: &PlannedResource, part: Option<Part>, refusal: &str) -> Reasons {
        let source = self.deployment.source_of_text(refusal);
        let source = source.unwrap_or_else(|| format!("the settings of {} that were refused", planned.logical_id));
        match part {
            Some(part) => {
                part.paths().iter().flat_map(|path| reasons(of_property(&planned.r#type, path), &source)).collect()
            }
            // A handler that has stopped halfway doesn't say which properties it hasn't reached.
            None => reasons(of_property(&planned.r#type, WHOLE), &source),
        }
    }

    /// Notes the services that the stack declares but lacks, and the stacks that may have further services.
    pub(super) fn note_absences(&mut self, is_compiled: bool) {
        let mut lacking = BTreeMap::new();
        let planned = self.outline.planned.iter().map(|one| (&one.logical_id, &one.r#type));
        for (name, type_name) in planned.chain(self.gaps.broken.iter().map(|(name, one)| (name, &one.type_name))) {
            let fact = match type_name.as_str() {
                NESTED_STACK => format!("the template of the nested stack {name}"),
                _ => format!("{name}, which wasn't created"),
            };
            lacking.insert(name, (type_name, fact));
        }
        for (name, declaration) in &self.gaps.guessed {
            if let Some(guess) = declaration.guesses.iter().find(|guess| guess.path.is_empty()) {
                lacking.entry(name).or_insert((&declaration.type_name, format!("the condition {}", guess.condition)));
            }
        }
        let mut entries = Vec::new();
        for (name, (type_name, fact)) in lacking {
            let may_run_tasks = matches!(type_name.as_str(), SERVICE | EXPRESS_TYPE | NESTED_STACK);
            if may_run_tasks && !self.outline.resources.contains_key(name) {
                entries.push(absent(self.named(name, type_name), &fact));
            }
        }
        if !is_compiled {
            entries.push(absent(self.itself(), &format!("the resources of the stack {}", self.outline.name)));
        }
        self.deployment.absent.extend(entries);
    }
}
