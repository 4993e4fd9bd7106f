//! Who asks, and where: the region and account that a request is about, and the principal that its entry in the log names.

use drydock_model::account_settings;
use drydock_model::arn::{Scope, partition};

use crate::invocations::Invocation;

/// Of one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Caller {
    /// The region and account whose clusters it sees.
    pub(crate) scope: Scope,
    /// ARN of the principal.
    pub(crate) principal: String,
    /// Which attempt of which call it is.
    pub(crate) invocation: Invocation,
}

impl Caller {
    /// A principal, or a part of the control plane.
    pub(crate) fn named(scope: Scope, principal: String) -> Self {
        Self { scope, principal, invocation: Invocation::default() }
    }

    /// The account's root user: nobody is told apart from anybody else.
    pub(crate) fn root(scope: Scope) -> Self {
        let principal = account_settings::root(&scope);
        Self::named(scope, principal)
    }

    /// A user of the account.
    pub(crate) fn user(scope: Scope, name: &str) -> Self {
        let principal = format!("arn:{}:iam::{}:user/{name}", partition(&scope.region), scope.account);
        Self::named(scope, principal)
    }

    /// Whether it is a user, and not the root user.
    pub(crate) fn is_user(&self) -> bool {
        !self.principal.ends_with(":root")
    }
}
