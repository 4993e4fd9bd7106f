//! The field of a request that a refusal is about, from which a command finds the line in the user's file.
//!
//! Each check names the field within the value that it was given, and its caller adds the path to that value. The paths are whole for
//! the requests that commands read from files: task definitions, services and task sets.

use std::fmt::Display;

use crate::error::AwsError;

/// Where the cause of a refusal is. It never enters the state or a response, so it can be corrected without a schema.
///
/// All fields are equal, so that no comparison of refusals can depend on them.
#[derive(Debug, Clone, Default)]
pub struct Field(Option<Box<Known>>);

#[derive(Debug, Clone, Default)]
struct Known {
    path: String,
    remedy: Option<String>,
}

impl PartialEq for Field {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Field {}

impl Field {
    /// Names and indices between slashes, such as `containerDefinitions/0/memory`. The request may lack the last ones. It is empty if
    /// no single field is the cause.
    #[must_use]
    pub fn path(&self) -> &str {
        self.0.as_ref().map_or("", |known| &known.path)
    }

    /// What to write, if the message doesn't say where.
    #[must_use]
    pub fn remedy(&self) -> Option<&str> {
        self.0.as_ref()?.remedy.as_deref()
    }
}

impl AwsError {
    /// Puts steps before the path of its field.
    #[must_use]
    pub fn at(mut self, steps: impl Display) -> Self {
        let path = &mut self.field.0.get_or_insert_default().path;
        *path = if path.is_empty() { steps.to_string() } else { format!("{steps}/{path}") };
        self
    }

    /// Says what a file has to have, and where.
    pub(crate) fn remedy(mut self, setting: &str, place: &str) -> Self {
        self.field.0.get_or_insert_default().remedy = Some(format!("write `{setting}` {place}"));
        self
    }
}

/// [`AwsError::at`] for the result of a check.
pub trait At {
    /// Puts steps before the path of a refusal's field.
    #[must_use]
    fn at(self, steps: impl Display) -> Self;
}

impl<T> At for Result<T, AwsError> {
    fn at(self, steps: impl Display) -> Self {
        self.map_err(|error| error.at(steps))
    }
}

/// Checks the items of the named list.
///
/// # Errors
/// The first refusal, with the path to its item.
pub fn each<'a, T>(
    name: &str,
    items: &'a [T],
    mut check: impl FnMut(&'a T) -> Result<(), AwsError>,
) -> Result<(), AwsError> {
    items.iter().enumerate().try_for_each(|(index, item)| check(item).at(format_args!("{name}/{index}")))
}
