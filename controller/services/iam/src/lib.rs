//! IAM: roles with their policies, instance profiles and users.

mod authorization;
mod boundaries;
mod details;
mod documents;
mod identity_types;
mod instance_profiles;
mod managed;
mod names;
mod parameters;
mod policies;
mod policy_rules;
mod recorded;
mod resource_types;
mod role_policies;
mod role_reading;
mod roles;
mod service_linked_role;
mod stored;
mod tagged;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use boundaries::*;
use details::get_account_authorization_details;
pub(crate) use documents::{check_permissions, written};
use drydock_kit::{
    Api, DocumentKind, Integration, Protocol, Rpc, SCHEMA_CALLS, SCHEMA_KEPT_DATA, Scope, Service, State, operations,
};
use instance_profiles::*;
pub(crate) use names::path;
pub(crate) use parameters::check;
pub(crate) use policies::attachable;
use policies::*;
use proto::iam;
pub use recorded::user_reading::{owner_of_key, read_user, user_id};
use role_policies::*;
pub use role_reading::read_role;
use roles::*;
use service_linked_role::*;

const OPERATIONS: &[Rpc] = proto::iam_operations!(operations!);

/// IAM.
pub static SERVICE: Service = Service {
    apis: &[Api { fault: "ServiceFailure", ..Api::new("IAM", "iam", &[Protocol::Query], "iam", "") }],
    operations: &[OPERATIONS],
    tables: &[&recorded::TABLE],
    on_leader: |_, write| write.edit(screen_attachment),
    kinds: &[
        DocumentKind::of::<iam::InstanceProfile>(),
        DocumentKind::of::<iam::Policy>(),
        DocumentKind::of::<iam::PolicyVersion>(),
        DocumentKind::of::<iam::CreatePolicyVersionResponse>(),
        DocumentKind::of::<iam::GetRolePolicyResponse>(),
        DocumentKind::of::<iam::AttachedPolicy>(),
        DocumentKind::of::<iam::Role>(),
    ],
    integration: Some(&Iam),
    resource_types: &[resource_types::TYPES, identity_types::TYPES],
    restrictions: &[
        &policy_rules::SESSION,
        &policy_rules::TRUST,
        &policy_rules::MANAGED,
        &policy_rules::OF_ROLE,
        &policy_rules::OF_USER,
        &policy_rules::OF_GROUP,
    ],
    stored: stored::KINDS,
    taggable: tagged::TAGGABLE,
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, first_schema)
};

fn first_schema(write: &str) -> u32 {
    if write.ends_with("RolePermissionsBoundary") { SCHEMA_KEPT_DATA } else { SCHEMA_CALLS }
}

struct Iam;

impl Integration for Iam {
    fn role_arn(&self, state: &State, scope: &Scope, name: &str) -> Option<String> {
        state.document::<iam::Role>(&everywhere(scope), name)?.arn
    }

    fn distrusts(&self, state: &State, scope: &Scope, role: &str, principal: &str) -> Option<bool> {
        Some(read_role(state, scope, role)?.distrusts(&scope.region, principal))
    }

    fn is_role(&self, state: &State, arn: &str) -> Option<bool> {
        Some(is_role(state, arn))
    }
}

/// IAM's things are of no region.
fn everywhere(scope: &Scope) -> Scope {
    Scope { region: "aws-global".to_owned(), account: scope.account.clone() }
}

/// The unique id of a role, if the role exists.
#[must_use]
pub fn role_id(state: &State, account: &str, name: &str) -> Option<String> {
    let scope = Scope { region: String::new(), account: account.to_owned() };
    roles::role(state, &scope, name).ok()?.role_id
}
