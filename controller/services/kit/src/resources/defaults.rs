//! Restores the defaults of the properties that an update has dropped.
//!
//! Most of AWS's operations keep the settings that a request leaves out, whereas a template describes the whole resource. A handler
//! therefore sees a dropped property as one that has changed to its [default](ResourceType::defaults).

use std::cell::RefCell;

use serde_json::Value;

use super::{ResourceType, Run, Step, entries};
use crate::Registry;
use crate::table::template::at;
use crate::table::{Filling, Members};

impl ResourceType {
    /// Creates or updates a resource.
    ///
    /// # Errors
    /// The handler hasn't finished.
    pub fn deploy(&self, run: &Run<'_>) -> Step {
        if run.is_new() {
            return (self.put)(run);
        }
        let mut properties = run.properties.clone();
        restore(&(self.defaults)(run), run.before, &mut properties);
        let restored = Run { properties: &properties, report: RefCell::new(run.report.take()), ..*run };
        let result = (self.put)(&restored);
        run.report.swap(&restored.report);
        result
    }
}

/// A field that the template never had is left alone, because somebody else may manage it.
fn restore(defaults: &Value, before: &Value, after: &mut Value) {
    let Value::Object(fields) = after else { return };
    for (name, default) in entries(defaults).filter(|(name, default)| !default.is_null() && !before[name].is_null()) {
        let field = fields.entry(name).or_insert(Value::Null);
        if field.is_null() {
            *field = if default.is_object() { Members::new().into() } else { default.clone() };
        }
        restore(default, &before[name], field);
    }
}

/// A value of an API whose fields begin with a small letter, in the form of a template.
#[must_use]
pub fn capitalized(value: &Value) -> Value {
    let Value::Object(fields) = value else { return value.clone() };
    let field = |(name, field): (&String, &Value)| {
        let mut letters = name.chars();
        (
            letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect::<String>(),
            capitalized(field),
        )
    };
    fields.iter().map(field).collect()
}

impl Run<'_> {
    /// The defaults that a table declares for the resources of an operation such as `ecr:CreateRepository`, in the form of a
    /// template. `others` are added, and take precedence.
    ///
    /// In `renamed`, `A>B.C` says that the table has the property `A` as the field `B.C`. Such pairs are separated by spaces.
    #[must_use]
    pub fn defaults_of(&self, operation: &str, renamed: &str, others: Value) -> Value {
        let filling = Filling { scope: self.query.scope, now: self.started_at, bits: 0, members: &[] };
        super::calls::audit_call(self.query.state, operation, &Value::Null, &[]);
        let kind = operation.split_once(':').and_then(|(package, name)| {
            let table = Registry::of(self.query.state).table(package)?;
            Some(table.kind(table.operation(name)?.kind))
        });
        let Some(kind) = kind else { return others };
        let declared = filling.members(kind.defaults);
        let mut defaults = capitalized(&declared.clone().into());
        for (property, path) in renamed.split_whitespace().filter_map(|pair| pair.split_once('>')) {
            defaults[property] = at(&declared, path).map(capitalized).into();
        }
        if let (Value::Object(defaults), Value::Object(others)) = (&mut defaults, others) {
            defaults.extend(others);
        }
        defaults
    }
}
