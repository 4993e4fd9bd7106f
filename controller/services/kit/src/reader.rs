//! Reads a region through AWS's own operations, so that `drydock check` sees the same defaults as a client. Changes nothing.

use std::fmt;

use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{AwsError, Query};

/// The field of a response that says where the next page starts, and the field of a request that takes its value.
const PAGE_TOKENS: [(&str, &str); 6] = [
    ("NextToken", "NextToken"),
    ("nextToken", "nextToken"),
    ("NextMarker", "Marker"),
    ("Marker", "Marker"),
    ("LastEvaluatedTableName", "ExclusiveStartTableName"),
    ("position", "position"),
];

/// Why a read has no result.
#[derive(Debug, Clone)]
pub enum Unreadable {
    /// The operation was refused, for example because the resource doesn't exist.
    Refused(Box<str>, AwsError),
    /// The response doesn't have the expected shape.
    Malformed(String, String),
}

impl Unreadable {
    /// Whether the read was refused with this exception.
    #[must_use]
    pub fn is(&self, exception: &str) -> bool {
        matches!(self, Self::Refused(_, error) if error.name.as_str() == exception)
    }
}

impl fmt::Display for Unreadable {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(operation, error) => write!(formatter, "{operation} was refused: {error}"),
            Self::Malformed(operation, reason) => {
                write!(formatter, "The response of {operation} can't be read: {reason}")
            }
        }
    }
}

impl std::error::Error for Unreadable {}

/// Responds to an operation and its request in AWS's JSON.
type Respond<'a> = &'a dyn Fn(&Query<'_>, &str, &Value) -> Result<Vec<u8>, Unreadable>;

/// A client of one region, in one version of the state.
pub struct Reader<'a> {
    /// The state and the region.
    pub query: &'a Query<'a>,
    /// The path of requests is above this crate, so the caller supplies it.
    pub respond: Respond<'a>,
}

impl Reader<'_> {
    /// Calls a read, such as `sqs:GetQueueAttributes`. Secrets, parameters and log groups are read from [`Self::query`] instead.
    ///
    /// # Errors
    /// The read was refused, or its response isn't a `T`.
    pub fn read<T: DeserializeOwned>(&self, operation: &str, request: &Value) -> Result<T, Unreadable> {
        let body = (self.respond)(self.query, operation, request)?;
        serde_json::from_slice(&body).map_err(|error| malformed(operation, &error))
    }

    /// Collects the list in the response's `field` from all pages of a read.
    ///
    /// # Errors
    /// Those of [`Self::read`].
    pub fn list<T: DeserializeOwned>(
        &self,
        operation: &str,
        request: Value,
        field: &str,
    ) -> Result<Vec<T>, Unreadable> {
        let items = self.items(operation, request, field)?;
        serde_json::from_value(Value::Array(items)).map_err(|error| malformed(operation, &error))
    }

    fn items(&self, operation: &str, mut request: Value, field: &str) -> Result<Vec<Value>, Unreadable> {
        let mut items = Vec::new();
        loop {
            let mut page: Value = self.read(operation, &request)?;
            // AWS's JSON leaves an empty list out.
            if let Some(Value::Array(page_items)) = page.get_mut(field) {
                items.append(page_items);
            }
            // Some operations repeat the request's token on their last page.
            let next_page = PAGE_TOKENS.iter().find(|(output, input)| {
                page[output].as_str().is_some_and(|token| !token.is_empty() && request[input] != token)
            });
            let Some((output, input)) = next_page else { return Ok(items) };
            request[input] = page[output].take();
        }
    }
}

fn malformed(operation: &str, error: &serde_json::Error) -> Unreadable {
    Unreadable::Malformed(operation.to_owned(), error.to_string())
}
