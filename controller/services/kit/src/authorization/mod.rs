//! How a service declares the IAM actions, resources and condition keys of its operations. Live requests and `drydock check` get their
//! [`Permission`]s from these declarations, and a test compares them with AWS's Service Authorization Reference.
//!
//! Nothing here runs in `apply`, so a declaration can be corrected without a schema.

mod permission;
mod request;
mod roles;

pub use drydock_policy::{Arn, Context};
pub use permission::Permission;
pub use request::{ApiRequest, last_segment, with_plain_number};
pub use roles::PassedRole;

/// IAM's view of one API.
pub struct Authorization {
    /// The package of the API.
    pub package: &'static str,
    /// The service's name in actions and ARNs.
    pub prefix: &'static str,
    /// The fields that the service's ARNs have.
    pub arns: ArnForm,
    /// The action for an operation, without the prefix.
    pub action: fn(&str) -> &str,
    /// The first row that matches an operation gives its resources. Every operation needs a row.
    pub rows: &'static [Row],
    /// Adds whatever else follows from the request, such as condition keys.
    pub complete: fn(&ApiRequest<'_>, &mut Permission),
    /// If this list isn't empty, it replaces the operation's own permission, as for the parts of a transaction.
    pub parts: fn(&ApiRequest<'_>) -> Vec<Permission>,
    /// The roles that a write hands to a service.
    pub passed_roles: fn(&ApiRequest<'_>) -> Vec<PassedRole>,
    /// The permissions on other resources that the service will use for a write.
    pub dependent: fn(&ApiRequest<'_>) -> Vec<Permission>,
}

impl Authorization {
    /// A regional API whose prefix is its package, and whose actions are named after its operations.
    #[must_use]
    pub const fn new(package: &'static str, rows: &'static [Row]) -> Self {
        Self {
            package,
            prefix: package,
            arns: ArnForm::Regional,
            action: |operation| operation,
            rows,
            complete: |_, _| {},
            parts: |_| Vec::new(),
            passed_roles: |request| request.roles_within(&[]),
            dependent: |_| Vec::new(),
        }
    }

    /// The row of an operation.
    #[must_use]
    pub fn row(&self, operation: &str) -> Option<&'static Row> {
        let matches = |pattern| drydock_policy::wildcard::matches(pattern, operation);
        self.rows.iter().find(|row| row.operations.split(' ').any(matches))
    }
}

/// Whether ARNs name a region and an account.
#[derive(Debug, Clone, Copy)]
pub enum ArnForm {
    /// They name both.
    Regional,
    /// They name only the account, as IAM's do.
    WithoutRegion,
    /// They name only the region, as API Gateway's do.
    WithoutAccount,
    /// They name neither, as S3's do.
    Global,
}

/// The resources of some operations.
pub struct Row {
    /// The operations' names, separated by spaces. A `*` stands for any text.
    pub operations: &'static str,
    /// A request must be allowed on all resources from all of these. Without any, a policy needs `"Resource": "*"`.
    pub sources: &'static [Source],
}

/// Declares a [`Row`].
#[must_use]
pub const fn on(operations: &'static str, sources: &'static [Source]) -> Row {
    Row { operations, sources }
}

/// Where a request names resources. A source must find the resource on which the handler will act, however the request spells it, or
/// another spelling would evade a `Deny`.
///
/// A pair has the start of the ARN's last field, such as `table/`, and the request's fields as [`ApiRequest::texts`] takes them.
#[derive(Clone, Copy)]
pub enum Source {
    /// The fields have names or ARNs.
    Names(&'static str, &'static str),
    /// Only the part of each field after its last slash counts.
    Ids(&'static str, &'static str),
    /// The fields have ARNs of any kind of the service.
    Arns(&'static str),
    /// The request creates a resource whose id isn't known yet.
    New(&'static str),
    /// The ARN can't be derived from the request, so the resource is looked up in the API's table.
    Stored {
        /// The name of the table's kind.
        kind: &'static str,
        /// The resource's field that has the ARN.
        field: &'static str,
    },
    /// A function returns the ARNs.
    Custom(fn(&ApiRequest<'_>) -> Vec<String>),
}
