//! Filter policies: SNS's limits for a pattern, and the document that a message's attributes are matched as.

use drydock_kit::AwsError;
use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::pattern::{Pattern, millionths};
use serde_json::Value;

use super::invalid;
use crate::payload::Attributes;

const KEYS_MAX: usize = 5;
pub(super) const COMBINATIONS_MAX: usize = 150;
pub(super) const TOO_COMPLEX: &str = "FilterPolicy: Filter policy is too complex";

pub(super) struct Filter {
    pub(super) pattern: Pattern,
    /// Whether the pattern is for the message's body instead of its attributes.
    pub(super) is_of_body: bool,
}

impl Filter {
    /// Reads a subscription's FilterPolicy and FilterPolicyScope. Returns `None` if the subscription takes all messages.
    pub(super) fn parse(policy: &str, scope: &str) -> Result<Option<Self>, AwsError> {
        if !matches!(scope, "" | "MessageAttributes" | "MessageBody") {
            return Err(invalid(Aws, "FilterPolicyScope: Please use either MessageBody or MessageAttributes"));
        }
        if policy.is_empty() {
            return Ok(None);
        }
        let pattern = Pattern::literal(policy).map_err(|reason| invalid(Gap, format!("FilterPolicy: {reason}")))?;
        let (size, is_of_body) = (pattern.size(), scope == "MessageBody");
        if size.is_nested && !is_of_body {
            Err(invalid(Aws, "Filter policy scope MessageAttributes does not support nested filter policy"))
        } else if size.fields > KEYS_MAX {
            Err(invalid(Aws, format!("FilterPolicy: Filter policy can not have more than {KEYS_MAX} keys")))
        } else if size.combinations > COMBINATIONS_MAX {
            Err(invalid(Aws, TOO_COMPLEX))
        } else {
            Ok((size.fields > 0).then_some(Self { pattern, is_of_body }))
        }
    }

    /// The filter as the entries of a schema match it. A dot means nesting only in a message's body.
    pub(super) fn in_schema(self, policy: &str, schema: u32) -> Self {
        match self.is_of_body.then(|| Pattern::in_schema(policy, schema)) {
            Some(Ok(pattern)) => Self { pattern, is_of_body: true },
            _ => self,
        }
    }
}

/// The combinations of a policy as AWS counts them: the values of a field count once for each level of its nesting, from 1 on.
pub(super) fn weighted_combinations(policy: &Value, level: usize) -> usize {
    let fields = policy.as_object().into_iter().flatten().map(|(name, field)| match field {
        Value::Array(choices) if name == "$or" => {
            choices.iter().map(|choice| weighted_combinations(choice, level)).fold(0, usize::saturating_add)
        }
        Value::Array(values) => values.len() * level,
        nested => weighted_combinations(nested, level + 1),
    });
    fields.fold(1, usize::saturating_mul)
}

/// Attributes as a flat document. Binary attributes are left out.
pub(super) fn document(attributes: &Attributes) -> Value {
    let fields = attributes.iter().filter(|(_, one)| !one.is_binary()).filter_map(|(name, one)| {
        let text = one.text();
        let value = match &*one.data_type {
            "String.Array" => serde_json::from_str(&text).ok()?,
            // JSON doesn't allow all forms of a Number, such as `+1` and `.5`.
            name if name.starts_with("Number") => {
                Value::Number(text.parse().ok().or_else(|| format!("{}e-6", millionths(&text)?).parse().ok())?)
            }
            _ => Value::String(text),
        };
        Some((name.clone(), value))
    });
    Value::Object(fields.collect())
}
