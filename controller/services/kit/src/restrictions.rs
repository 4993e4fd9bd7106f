//! AWS's rules that the leader applies to a request before it enters the log, so that a new or corrected rule needs no schema.

use serde_json::Value;

use crate::{AwsError, Query};

/// A rule by which AWS certainly refuses requests.
pub struct Restriction {
    /// The operations whose requests are judged, each with its package: `s3:CreateBucket`.
    pub operations: &'static [&'static str],
    applies: fn(&Query<'_>, &Value) -> bool,
    judge: fn(&Query<'_>, &Value) -> Result<(), AwsError>,
}

impl Restriction {
    /// `judge` gives AWS's error for a request, in the state before the request. Its message must not quote a secret.
    #[must_use]
    pub const fn new(
        operations: &'static [&'static str],
        judge: fn(&Query<'_>, &Value) -> Result<(), AwsError>,
    ) -> Self {
        Self { operations, applies: |_, _| true, judge }
    }

    /// Limits the rule to some requests. The others are correct, or AWS has another error for them.
    #[must_use]
    pub const fn only_if(self, applies: fn(&Query<'_>, &Value) -> bool) -> Self {
        Self { applies, ..self }
    }

    /// Judges a request.
    ///
    /// # Errors
    /// AWS's exception.
    pub fn judge(&self, query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
        if (self.applies)(query, request) { (self.judge)(query, request) } else { Ok(()) }
    }
}
