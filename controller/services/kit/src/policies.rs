//! The checks of the policies that services take.

use drydock_policy::Document;
pub use drydock_policy::{Flaw, Grammar};
use serde_json::Value;

use crate::Origin::Aws;
use crate::{AwsError, refused};

/// The check that most releases' services make in `apply`, so its result can't change.
///
/// # Errors
/// The service's own `exception`, if the text isn't a JSON object with a `Statement`.
pub fn require_statement(text: &str, exception: &'static str) -> Result<(), AwsError> {
    if Document::is_plausible(text) {
        Ok(())
    } else {
        Err(refused(Aws, exception, "A policy must be a JSON object with a Statement."))
    }
}

/// Holds the policy in a request to IAM's grammar. [`crate::policy_restriction`] makes a [`crate::Restriction`] of the rule.
pub struct PolicyRule {
    /// As in [`crate::Restriction`].
    pub operations: &'static [&'static str],
    /// The kind of policy.
    pub grammar: Grammar,
    /// The policy in a request. `None` if the request leaves the policy as it is. An empty text removes it.
    pub policy: fn(&Value) -> Option<String>,
    /// The service's error.
    pub refusal: fn(&Flaw) -> AwsError,
}

impl PolicyRule {
    /// Judges a request.
    ///
    /// # Errors
    /// The service's error for the first flaw of the request's policy.
    pub fn judge(&self, request: &Value) -> Result<(), AwsError> {
        let Some(policy) = (self.policy)(request).filter(|policy| !policy.is_empty()) else { return Ok(()) };
        self.grammar.check(&policy).map(drop).map_err(|flaw| (self.refusal)(&flaw))
    }
}

/// The [`crate::Restriction`] for a constant [`PolicyRule`]. It is a macro because a restriction's functions can't capture the rule.
#[macro_export]
macro_rules! policy_restriction {
    ($rule:expr) => {{
        const RULE: $crate::policies::PolicyRule = $rule;
        $crate::Restriction::new(RULE.operations, |_, request| RULE.judge(request))
    }};
}

/// The text at the first of these JSON pointers that has one.
#[must_use]
pub fn text_at(request: &Value, pointers: &[&str]) -> Option<String> {
    pointers.iter().find_map(|pointer| request.pointer(pointer)?.as_str()).map(str::to_owned)
}
