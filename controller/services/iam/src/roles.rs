//! Roles.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::tags::{self, Problem, TAGS_MAX};
use drydock_kit::{Apply, AwsError, ClockShift, Document, Query, Scope, State, refused, timestamp};
use drydock_model::arn::partition;

use crate::boundaries::boundary;
use crate::documents::{check_trust, size, written};
use crate::everywhere;
use crate::instance_profiles::is_in_profile;
use crate::names::{page, path};
use crate::parameters::check;
use crate::proto::iam::{
    AttachedPolicy, CreateRoleRequest, CreateRoleResponse, DeleteRoleRequest, DeleteRoleResponse,
    GetRolePolicyResponse, GetRoleRequest, GetRoleResponse, ListRoleTagsRequest, ListRoleTagsResponse,
    ListRolesRequest, ListRolesResponse, Role, RoleLastUsed, Tag, TagRoleRequest, TagRoleResponse, UntagRoleRequest,
    UntagRoleResponse, UpdateAssumeRolePolicyRequest, UpdateAssumeRolePolicyResponse, UpdateRoleDescriptionRequest,
    UpdateRoleDescriptionResponse, UpdateRoleRequest, UpdateRoleResponse,
};

/// Roles of an account: AWS's quota.
const ROLES_MAX: usize = 1_000;
/// Characters of the policy that says who may take a role on: AWS's quota.
const TRUST_MAX: usize = 2_048;
/// No account can raise that quota any further.
const TRUST_RAISED_MAX: usize = 8_192;
/// Seconds of a session, where nobody says how many.
pub(super) const SESSION_SECONDS: i32 = 3_600;

impl Document for Role {
    const KIND: &'static str = "iam:role";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.in_document(&mut self.create_date);
    }
}

/// A role that is there.
///
/// # Errors
/// It isn't.
pub(super) fn role(state: &State, scope: &Scope, name: &str) -> Result<Role, AwsError> {
    let missing = || {
        refused(Origin::missing(&name), "NoSuchEntityException", format!("The role with name {name} cannot be found."))
    };
    state.document(&everywhere(scope), name).ok_or_else(missing)
}

/// Whether an ARN is that of a role that somebody made.
pub(crate) fn is_role(state: &State, arn: &str) -> bool {
    let account = arn.split(':').nth(4).unwrap_or_default().to_owned();
    let scope = everywhere(&Scope { region: String::new(), account });
    arn.rsplit('/').next().and_then(|name| state.document::<Role>(&scope, name)).is_some_and(|role| role.arn() == arn)
}

/// A role as answers have it.
pub(super) fn answer(mut role: Role) -> Role {
    role.assume_role_policy_document = role.assume_role_policy_document.as_deref().map(written);
    role
}

pub(super) fn create_role(apply: &mut Apply<'_>, request: &CreateRoleRequest) -> Result<CreateRoleResponse, AwsError> {
    check(request, &["roleName", "assumeRolePolicyDocument"])?;
    let name = request.role_name();
    let path = path(request.path.as_deref())?;
    check_trust_policy(request.assume_role_policy_document())?;
    let permissions_boundary = match request.permissions_boundary() {
        "" => None,
        arn => Some(boundary(apply, arn)?),
    };
    let scope = everywhere(apply.scope);
    let all: Vec<Role> = apply.state.documents(&scope, "");
    if all.iter().any(|role| role.role_name().eq_ignore_ascii_case(name)) {
        return Err(refused(Aws, "EntityAlreadyExistsException", format!("Role with name {name} already exists.")));
    }
    if all.len() >= ROLES_MAX {
        let text = format!("Cannot exceed quota for RolesPerAccount: {ROLES_MAX}");
        return Err(refused(Origin::Quota, "LimitExceededException", text));
    }
    let role = Role {
        path: Some(path.to_owned()),
        role_name: Some(name.to_owned()),
        role_id: Some(id("AROA", apply.ids.bits())),
        arn: Some(format!("arn:{}:iam::{}:role{path}{name}", partition(&apply.scope.region), scope.account)),
        create_date: Some(timestamp(apply.now)),
        assume_role_policy_document: request.assume_role_policy_document.clone(),
        description: request.description.clone(),
        max_session_duration: request.max_session_duration.or(Some(SESSION_SECONDS)),
        max_signin_session_duration: request.max_signin_session_duration,
        permissions_boundary,
        tags: tagged(Vec::new(), &request.tags, str::eq_ignore_ascii_case)?,
        ..Role::default()
    };
    apply.put_document(&scope, name, &role);
    apply.set_role_exists(role.arn(), true);
    // What can be changed is told by GetRole alone.
    let role = Role { description: None, max_session_duration: None, max_signin_session_duration: None, ..role };
    Ok(CreateRoleResponse { role: Some(answer(role)) })
}

/// An id as IAM's are: a kind's four letters, and seventeen more.
pub(super) fn id(kind: &str, mut bits: u128) -> String {
    const LETTERS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    let mut id = kind.to_owned();
    for _ in 0..17 {
        id.push(LETTERS.get(usize::try_from(bits % 32).unwrap_or_default()).copied().unwrap_or(b'A').into());
        bits /= 32;
    }
    id
}

fn check_trust_policy(document: &str) -> Result<(), AwsError> {
    check_trust(document)?;
    if size(document) > TRUST_MAX {
        let text = format!("Cannot exceed quota for ACLSizePerRole: {TRUST_MAX}");
        let origin = if size(document) > TRUST_RAISED_MAX { Aws } else { Origin::Quota };
        return Err(refused(origin, "LimitExceededException", text));
    }
    Ok(())
}

/// Whether two keys of tags are one: of a role they are in any case, of a policy only as they are written.
pub(super) type SameKey = fn(&str, &str) -> bool;

/// Tags with some more, which win.
pub(super) fn tagged(mut tags: Vec<Tag>, more: &[Tag], is_same: SameKey) -> Result<Vec<Tag>, AwsError> {
    if more.iter().enumerate().any(|(at, tag)| more[..at].iter().any(|other| is_same(other.key(), tag.key()))) {
        let hint = if is_same("a", "A") { " Please note that Tag keys are case insensitive." } else { "" };
        return Err(refused(Aws, "InvalidInputException", format!("Duplicate tag keys found.{hint}")));
    }
    tags.retain(|tag| more.iter().all(|new| !is_same(new.key(), tag.key())));
    // The other rules were checked with the request's parameters.
    tags::merge(
        tags,
        more,
        |tag| (tag.key(), tag.value()),
        |problem, _| {
            let text = || format!("The number of tags has reached the maximum limit of {TAGS_MAX}.");
            (problem == Problem::TooMany).then(|| refused(Aws, "LimitExceededException", text()))
        },
    )
}

pub(super) fn get_role(query: &Query<'_>, request: &GetRoleRequest) -> Result<GetRoleResponse, AwsError> {
    check(request, &["roleName"])?;
    let stored = role(query.state, query.scope, request.role_name());
    let role = answer(stored.or_else(|missing| crate::built_in_role(query.scope, request.role_name()).ok_or(missing))?);
    // It isn't known when a role was used: then AWS says so by an empty one.
    Ok(GetRoleResponse { role: Some(Role { role_last_used: Some(RoleLastUsed::default()), ..role }) })
}

pub(super) fn list_roles(query: &Query<'_>, request: &ListRolesRequest) -> Result<ListRolesResponse, AwsError> {
    check(request, &[])?;
    let mut roles: Vec<Role> = query.state.documents(&everywhere(query.scope), "");
    roles.retain(|role| role.path().starts_with(request.path_prefix()));
    let (roles, marker) = page(roles, request.marker.as_deref(), request.max_items, Role::role_name);
    // Lists have neither tags nor boundaries, as on AWS.
    let roles =
        roles.into_iter().map(|role| answer(Role { tags: Vec::new(), permissions_boundary: None, ..role })).collect();
    Ok(ListRolesResponse { roles, is_truncated: Some(marker.is_some()), marker })
}

pub(super) fn update_role(apply: &mut Apply<'_>, request: &UpdateRoleRequest) -> Result<UpdateRoleResponse, AwsError> {
    check(request, &["roleName"])?;
    let mut role = role(apply.state, apply.scope, request.role_name())?;
    role.description = request.description.clone().or(role.description);
    role.max_session_duration = request.max_session_duration.or(role.max_session_duration);
    role.max_signin_session_duration = request.max_signin_session_duration.or(role.max_signin_session_duration);
    apply.put_document(&everywhere(apply.scope), request.role_name(), &role);
    Ok(UpdateRoleResponse::default())
}

pub(super) fn update_role_description(
    apply: &mut Apply<'_>,
    request: &UpdateRoleDescriptionRequest,
) -> Result<UpdateRoleDescriptionResponse, AwsError> {
    check(request, &["roleName", "description"])?;
    let role =
        Role { description: request.description.clone(), ..role(apply.state, apply.scope, request.role_name())? };
    apply.put_document(&everywhere(apply.scope), request.role_name(), &role);
    Ok(UpdateRoleDescriptionResponse { role: Some(answer(role)) })
}

pub(super) fn update_assume_role_policy(
    apply: &mut Apply<'_>,
    request: &UpdateAssumeRolePolicyRequest,
) -> Result<UpdateAssumeRolePolicyResponse, AwsError> {
    check(request, &["roleName", "policyDocument"])?;
    check_trust_policy(request.policy_document())?;
    let mut role = role(apply.state, apply.scope, request.role_name())?;
    role.assume_role_policy_document = request.policy_document.clone();
    apply.put_document(&everywhere(apply.scope), request.role_name(), &role);
    Ok(UpdateAssumeRolePolicyResponse::default())
}

pub(super) fn delete_role(apply: &mut Apply<'_>, request: &DeleteRoleRequest) -> Result<DeleteRoleResponse, AwsError> {
    check(request, &["roleName"])?;
    let name = request.role_name();
    let role = role(apply.state, apply.scope, name)?;
    let (scope, of_it) = (everywhere(apply.scope), format!("{name}/"));
    if is_in_profile(apply.state, apply.scope, name) {
        let text = "Cannot delete entity, must remove roles from instance profile first.";
        return Err(refused(Aws, "DeleteConflictException", text));
    }
    if !apply.state.documents::<AttachedPolicy>(&scope, &of_it).is_empty() {
        return Err(refused(Aws, "DeleteConflictException", "Cannot delete entity, must detach all policies first."));
    }
    if !apply.state.documents::<GetRolePolicyResponse>(&scope, &of_it).is_empty() {
        return Err(refused(Aws, "DeleteConflictException", "Cannot delete entity, must delete policies first."));
    }
    apply.remove_document::<Role>(&scope, name);
    apply.set_role_exists(role.arn(), false);
    Ok(DeleteRoleResponse::default())
}

pub(super) fn tag_role(apply: &mut Apply<'_>, request: &TagRoleRequest) -> Result<TagRoleResponse, AwsError> {
    check(request, &["roleName"])?;
    let mut role = role(apply.state, apply.scope, request.role_name())?;
    role.tags = tagged(role.tags, &request.tags, str::eq_ignore_ascii_case)?;
    apply.put_document(&everywhere(apply.scope), request.role_name(), &role);
    Ok(TagRoleResponse::default())
}

pub(super) fn untag_role(apply: &mut Apply<'_>, request: &UntagRoleRequest) -> Result<UntagRoleResponse, AwsError> {
    check(request, &["roleName"])?;
    let mut role = role(apply.state, apply.scope, request.role_name())?;
    role.tags.retain(|tag| !request.tag_keys.iter().any(|key| key.eq_ignore_ascii_case(tag.key())));
    apply.put_document(&everywhere(apply.scope), request.role_name(), &role);
    Ok(UntagRoleResponse::default())
}

pub(super) fn list_role_tags(
    query: &Query<'_>,
    request: &ListRoleTagsRequest,
) -> Result<ListRoleTagsResponse, AwsError> {
    check(request, &["roleName"])?;
    let mut tags = role(query.state, query.scope, request.role_name())?.tags;
    tags.sort_by(|one, other| one.key().cmp(other.key()));
    let (tags, marker) = page(tags, request.marker.as_deref(), request.max_items, Tag::key);
    Ok(ListRoleTagsResponse { tags, is_truncated: Some(marker.is_some()), marker })
}
