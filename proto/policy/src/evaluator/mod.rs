//! Decides whether a principal may make a call, by the "Policy evaluation logic" of IAM's user guide. A fact that isn't known makes the
//! decision undecided only if the result depends on that fact.

mod conditions;
mod context;
mod decision;
mod patterns;
mod policy;
mod principals;
mod role;

pub use context::Context;
pub use decision::{Decision, Layer, Refusal};
pub use policy::Policy;
pub use principals::Principal;
pub use role::{Organization, RolePolicies, Session};

/// A call that is to be decided.
#[derive(Debug, Clone, Copy)]
pub struct Request<'a> {
    /// Who makes the call.
    pub principal: Principal<'a>,
    /// Such as `sqs:SendMessage`.
    pub action: &'a str,
    /// An ARN, or `*` for an action that has no resource. `None` if the resource isn't known. Inside an ARN, `*` can stand for an id
    /// that AWS will generate, because only a wildcard matches either.
    pub resource: Option<&'a str>,
    /// The condition keys.
    pub context: &'a Context,
}

/// A value of three-valued logic. By this order, `min` is "and", and `max` is "or".
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Truth {
    #[default]
    No,
    Maybe,
    Yes,
}

impl Truth {
    fn any(values: impl Iterator<Item = Self>) -> Self {
        values.max().unwrap_or(Self::No)
    }

    fn all(values: impl Iterator<Item = Self>) -> Self {
        values.min().unwrap_or(Self::Yes)
    }

    const fn maybe_if(is_possible: bool) -> Self {
        if is_possible { Self::Maybe } else { Self::No }
    }

    const fn negated_if(self, is_negated: bool) -> Self {
        match self {
            Self::No if is_negated => Self::Yes,
            Self::Yes if is_negated => Self::No,
            unchanged => unchanged,
        }
    }
}

impl From<bool> for Truth {
    fn from(holds: bool) -> Self {
        if holds { Self::Yes } else { Self::No }
    }
}
