//! Why the handler of a resource has failed.

use drydock_model::field::Field;

use super::ResourceType;
use crate::{AwsError, Origin};

/// The exceptions of a service that don't fail a handler. A stack stores only the name of a call's exception, and not its origin.
/// Names are separated by spaces.
pub struct Exceptions {
    /// What a call deletes or removes is already gone.
    pub missing: &'static str,
    /// What a call deletes is still in use, so the call is repeated.
    pub in_use: &'static str,
    /// What a call [adds](super::Run::add) is already there.
    pub existing: &'static str,
}

impl Exceptions {
    /// Every exception fails its handler.
    pub const NONE: Self = Self { missing: "", in_use: "", existing: "" };

    /// Declares the exceptions with the service's types. They hold for every handler, because a handler may call other services.
    #[must_use]
    pub const fn with_types<const N: usize>(&'static self, mut types: [ResourceType; N]) -> [ResourceType; N] {
        let mut at = 0;
        while at < N {
            types[at].exceptions = self;
            at += 1;
        }
        types
    }
}

/// A service's refusal, or a failure that the handler has found itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// AWS's name of the exception. It is empty if no service has reported the failure.
    pub exception: String,
    /// The exception's message.
    pub message: String,
    /// `None` for a refusal that a stack has stored, because origins stay out of the state.
    pub origin: Option<Origin>,
    /// The request's field that a refusal is about. A stack doesn't store it either.
    pub field: Field,
}

impl Failure {
    /// A failure whose origin is known.
    pub fn new(origin: Origin, exception: &str, message: impl Into<String>) -> Self {
        Self { exception: exception.to_owned(), message: message.into(), origin: Some(origin), field: Field::default() }
    }

    /// Whether a read has failed because a resource doesn't exist.
    #[must_use]
    pub const fn is_missing(&self) -> bool {
        matches!(self.origin, Some(Origin::Missing(_)))
    }
}

impl From<AwsError> for Failure {
    fn from(error: AwsError) -> Self {
        Self { field: error.field, ..Self::new(error.origin, error.name.as_str(), error.message) }
    }
}
