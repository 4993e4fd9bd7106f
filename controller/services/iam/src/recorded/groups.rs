//! Groups of users, with their members and their policies.

use drydock_kit::Origin::Aws;
use drydock_kit::table::reads::page;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, Kind, Members, Records};
use drydock_kit::{AwsError, Leader, refused};
use serde_json::{Value, json};

use super::{CONFLICT, EXISTS, MISSING, OF_USER, USER};
use crate::{check, path};

/// Groups of one user: AWS's quota.
const GROUPS_MAX: usize = 10;

pub(super) const GROUP: Kind = Kind {
    name: "group",
    key: &["GroupName"],
    made: r#"{
        "GroupId": "AGPA0{HEX16}", "Arn": "arn:{partition}:iam::{account}:group{Path}{GroupName}", "CreateDate": "{now}"
    }"#,
    defaults: r#"{ "Path": "/" }"#,
    arn: "Arn",
    missing: (MISSING, "The group with name {GroupName} cannot be found."),
    exists: (EXISTS, "Group with name {GroupName} already exists."),
    of: None,
    promises: "the group can't be renamed",
    ..OF_USER
};

const OF_GROUP: Kind = Kind { of: Some(GROUP.name), ..OF_USER };

pub(super) const MEMBERSHIP: Kind = Kind {
    name: "group membership",
    key: &["UserName", "GroupName"],
    missing: (MISSING, "The user {UserName} is not in the group {GroupName}."),
    holds: Some((CONFLICT, "Cannot delete entity, must remove users from group first.")),
    promises: "the membership counts only with `--like-aws`",
    ..OF_GROUP
};

pub(super) const INLINE: Kind = Kind {
    name: "inline policy of a group",
    key: &["GroupName", "PolicyName"],
    missing: (MISSING, "The group policy with name {PolicyName} cannot be found."),
    holds: Some((CONFLICT, "Cannot delete entity, must delete policies first.")),
    ..OF_GROUP
};

pub(super) const ATTACHED: Kind = Kind {
    name: "attached policy of a group",
    key: &["GroupName", "PolicyArn"],
    missing: (MISSING, "Policy {PolicyArn} was not found."),
    holds: Some((CONFLICT, "Cannot delete entity, must detach all policies first.")),
    ..OF_GROUP
};

pub(super) fn screen(_: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    check(request, &["groupName"])?;
    path(request.get("Path").and_then(Value::as_str)).map(drop)
}

/// The names in the state of the memberships of a request's user.
fn memberships(records: &Records<'_>, request: &Members) -> Vec<String> {
    records.names_under(&MEMBERSHIP, &text(request, "UserName").to_lowercase())
}

pub(super) fn check_new_membership(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    records.named(records.kind(USER), request)?;
    let existing = memberships(records, request);
    if existing.len() >= GROUPS_MAX && !existing.contains(&records.name(&MEMBERSHIP, request)?) {
        return Err(refused(
            Aws,
            "LimitExceededException",
            format!("Cannot exceed quota for GroupsPerUser: {GROUPS_MAX}"),
        ));
    }
    Ok(())
}

pub(super) fn check_no_membership(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    if memberships(records, request).is_empty() {
        return Ok(());
    }
    Err(refused(Aws, CONFLICT, "Cannot delete entity, must remove users from group first."))
}

pub(super) fn get(records: &Records<'_>, request: &Members) -> Answered {
    let (_, group) = records.named(&GROUP, request)?;
    let mut memberships = records.all(&MEMBERSHIP);
    memberships
        .retain(|membership| text(&membership.members, "GroupName").eq_ignore_ascii_case(text(request, "GroupName")));
    let (memberships, marker) = page(records, &MEMBERSHIP, request, memberships)?;
    let mut users = Vec::new();
    for membership in memberships {
        users.push(records.named(records.kind(USER), &membership.members)?.1.members);
    }
    Ok(set(json!({ "Group": group.members, "Users": users, "IsTruncated": marker.is_some(), "Marker": marker })))
}

pub(super) fn of_user(records: &Records<'_>, request: &Members) -> Answered {
    records.named(records.kind(USER), request)?;
    let mut groups = Vec::new();
    for membership in memberships(records, request).iter().filter_map(|name| records.get(name)) {
        groups.push(records.named(&GROUP, &membership.members)?.1.members);
    }
    Ok(set(json!({ "Groups": groups, "IsTruncated": false })))
}
