//! IAM: roles with their policies, and instance profiles. They are kept and given back as they came; nothing is decided by them.

mod documents;
mod instance_profiles;
mod managed;
mod members;
mod names;
mod policies;
mod role_policies;
mod roles;
mod service_linked_role;

pub(super) use documents::{check_permissions, written};
use drydock_model::arn::Scope;
use instance_profiles::*;
pub(super) use members::check;
pub(super) use names::path;
pub(super) use policies::attachable;
use policies::*;
use role_policies::*;
pub(crate) use roles::is_role;
use roles::*;
use service_linked_role::*;

use super::refused;

drydock_proto::iam_operations! { answers! }

/// IAM's things are of no region.
fn everywhere(scope: &Scope) -> Scope {
    Scope { region: "aws-global".to_owned(), account: scope.account.clone() }
}
