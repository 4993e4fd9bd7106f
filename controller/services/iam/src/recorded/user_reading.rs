//! Reads users from the state: the owner of an access key, and a user's policies for the evaluator.

use drydock_kit::table::template::text;
use drydock_kit::table::{Kind, Members, Record, Records, home};
use drydock_kit::{Scope, State};
use drydock_policy::{Policy, RolePolicies};
use percent_encoding::percent_decode_str;
use serde_json::json;

use super::{ATTACHED, INLINE, KEY, TABLE, USER, field, groups};
use crate::everywhere;
use crate::role_reading::managed_policy;

/// The ARN of the user for whom `CreateAccessKey` has made a key. An inactive key still has its owner.
#[must_use]
pub fn owner_of_key(state: &State, scope: &Scope, key_id: &str) -> Option<String> {
    let scope = home(&TABLE, scope);
    let records = Records::new(&TABLE, state, &scope);
    let key = find(&records, KEY, "AccessKeyId", key_id)?;
    field(&find(&records, USER, "UserName", text(&key.members, "UserName"))?.members, "Arn")
}

/// The unique id of the user with this ARN, if the user exists.
#[must_use]
pub fn user_id(state: &State, scope: &Scope, arn: &str) -> Option<String> {
    field(&user(&Records::new(&TABLE, state, &home(&TABLE, scope)), arn)?.members, "UserId")
}

/// The user with this ARN, if it exists, with its own policies and those of its groups. The evaluator takes a user for a role that
/// nobody may assume.
#[must_use]
pub fn read_user(state: &State, scope: &Scope, arn: &str) -> Option<RolePolicies> {
    let table_scope = home(&TABLE, scope);
    let records = Records::new(&TABLE, state, &table_scope);
    let Record { members, tags } = user(&records, arn)?;
    let name = text(&members, "UserName");
    let managed = |arn: &str| managed_policy(state, &everywhere(scope), arn);

    let mut inline = held_by(&records, records.kind(INLINE), name);
    let mut attached = held_by(&records, records.kind(ATTACHED), name);
    for membership in held_by(&records, &groups::MEMBERSHIP, name) {
        let group = text(&membership, "GroupName");
        inline.extend(held_by(&records, &groups::INLINE, group));
        attached.extend(held_by(&records, &groups::ATTACHED, group));
    }
    let mut permissions = Policy::default();
    for policy in &inline {
        let document = percent_decode_str(text(policy, "PolicyDocument")).decode_utf8_lossy();
        permissions.append(Policy::parse(&format!("the policy {}", text(policy, "PolicyName")), &document));
    }
    for policy in &attached {
        permissions.append(managed(text(policy, "PolicyArn")));
    }
    let boundary_arn = field(&members, "PermissionsBoundary.PermissionsBoundaryArn");
    Some(RolePolicies {
        arn: arn.to_owned(),
        name: name.to_owned(),
        account: scope.account.clone(),
        tags: tags.into_iter().map(|(key, value)| (key.to_ascii_lowercase(), value)).collect(),
        permissions,
        boundary: boundary_arn.as_deref().map(managed),
        boundary_arn,
        ..RolePolicies::default()
    })
}

fn user(records: &Records<'_>, arn: &str) -> Option<Record> {
    find(records, USER, "UserName", arn.rsplit('/').next()?).filter(|user| text(&user.members, "Arn") == arn)
}

fn find(records: &Records<'_>, kind: &str, key: &str, value: &str) -> Option<Record> {
    let members = Members::from_iter([(key.to_owned(), json!(value))]);
    records.get(&records.name(records.kind(kind), &members).ok()?)
}

/// The records of a kind whose key begins with the name of a user or a group.
fn held_by(records: &Records<'_>, kind: &Kind, holder: &str) -> Vec<Members> {
    let names = records.names_under(kind, &holder.to_lowercase());
    names.iter().filter_map(|name| records.get(name)).map(|record| record.members).collect()
}
