//! IAM: OpenID Connect providers, users and groups with their policies and access keys, and the account's settings. They limit
//! requests only under `like_aws`. Roles and managed policies are in [`crate`].

mod account;
mod groups;
pub(crate) mod user_reading;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::template::{at, text, texts};
use drydock_kit::table::{
    By, Does, Endpoint, Kind, Members, Operation, Pages, Record, Records, Table, Tagging, WHOLE, home,
};
use drydock_kit::{AwsError, Leader, SCHEMA_KEPT_DATA, Scope, State, refused};
use serde_json::json;

use crate::proto::iam::{AttachedPolicy, PolicyGroup, PolicyUser};
use crate::{attachable, check, check_permissions, path, written};

const PROVIDER: &str = "OpenID Connect provider";
const USER: &str = "user";
const INLINE: &str = "inline policy of a user";
const ATTACHED: &str = "attached policy of a user";
const KEY: &str = "access key";

const MISSING: &str = "NoSuchEntityException";
const EXISTS: &str = "EntityAlreadyExistsException";
const CONFLICT: &str = "DeleteConflictException";

/// The part that users share with the kinds that belong to them. IAM ignores the case of names.
const OF_USER: Kind = Kind {
    canonical: |_, name| name.to_lowercase(),
    of: Some(USER),
    promises: "the policy is enforced only with `--like-aws`",
    ..Kind::PLAIN
};

pub(super) const TABLE: Table = Table {
    name: "iam",
    title: "IAM",
    endpoint: Endpoint::SHARED.global(),
    kinds: &[
        Kind {
            name: PROVIDER,
            key: &["OpenIDConnectProviderArn|Url"],
            canonical: |_, name| name.split_once(":oidc-provider/").map_or(name, |(_, url)| url).to_owned(),
            made: r#"{
                "OpenIDConnectProviderArn": "arn:{partition}:iam::{account}:oidc-provider/{Url}", "CreateDate": "{now}"
            }"#,
            defaults: r#"{ "ClientIDList": [], "ThumbprintList": [] }"#,
            arn: "OpenIDConnectProviderArn",
            shown_tags: "Tags",
            missing: (MISSING, "OpenIDConnect Provider not found for arn {OpenIDConnectProviderArn}"),
            exists: (EXISTS, "Provider with url https://{Url} already exists."),
            promises: "the provider isn't contacted, and its tokens aren't accepted",
            ..Kind::PLAIN
        },
        Kind {
            name: USER,
            key: &["UserName"],
            made: r#"{
                "UserId": "AIDA0{HEX16}", "Arn": "arn:{partition}:iam::{account}:user{Path}{UserName}", "CreateDate": "{now}"
            }"#,
            defaults: r#"{ "Path": "/" }"#,
            arn: "Arn",
            shown_tags: "Tags",
            missing: (MISSING, "The user with name {UserName} cannot be found."),
            exists: (EXISTS, "User with name {UserName} already exists."),
            of: None,
            promises: "the user can't sign in or be renamed",
            ..OF_USER
        },
        Kind {
            name: INLINE,
            key: &["UserName", "PolicyName"],
            missing: (MISSING, "The user policy with name {PolicyName} cannot be found."),
            holds: Some((CONFLICT, "Cannot delete entity, must delete policies first.")),
            ..OF_USER
        },
        Kind {
            name: ATTACHED,
            key: &["UserName", "PolicyArn"],
            missing: (MISSING, "Policy {PolicyArn} was not found."),
            holds: Some((CONFLICT, "Cannot delete entity, must detach all policies first.")),
            ..OF_USER
        },
        Kind {
            name: KEY,
            key: &["AccessKeyId"],
            id: Some(("AccessKeyId", "AKIA{HEX16}")),
            made: r#"{ "CreateDate": "{now}" }"#,
            defaults: r#"{ "Status": "Active" }"#,
            needs: &["UserName"],
            missing: (MISSING, "The Access Key with id {AccessKeyId} cannot be found."),
            holds: Some((CONFLICT, "Cannot delete entity, must delete access keys first.")),
            promises: "the key is refused where [signatures](../operations/access.md) are required",
            ..OF_USER
        },
        groups::GROUP,
        groups::MEMBERSHIP,
        groups::INLINE,
        groups::ATTACHED,
        account::ALIAS,
        account::PASSWORD_POLICY,
    ],
    operations: &[
        Operation::added("CreateOpenIDConnectProvider", Does::Create, PROVIDER, WHOLE).prepared(without_scheme),
        Operation::new("GetOpenIDConnectProvider", Does::Get, PROVIDER, WHOLE).prepared(check_account),
        Operation::new(
            "ListOpenIDConnectProviders",
            Does::List,
            PROVIDER,
            r#"{ "OpenIDConnectProviderList": [{ "Arn": "{OpenIDConnectProviderArn}" }] }"#,
        ),
        Operation::added("UpdateOpenIDConnectProviderThumbprint", Does::Change, PROVIDER, "{}").prepared(check_account),
        Operation::added("AddClientIDToOpenIDConnectProvider", Does::Change, PROVIDER, "{}")
            .prepared(|records, given| with_clients(records, given, true)),
        Operation::added("RemoveClientIDFromOpenIDConnectProvider", Does::Change, PROVIDER, "{}")
            .prepared(|records, given| with_clients(records, given, false)),
        Operation::added("DeleteOpenIDConnectProvider", Does::Delete, PROVIDER, "{}").prepared(check_account),
        Operation::new("ListOpenIDConnectProviderTags", Does::ListTags, PROVIDER, TAGS).prepared(check_account),
        Operation::added("TagOpenIDConnectProvider", Does::Tag, PROVIDER, "{}").prepared(check_account),
        Operation::added("UntagOpenIDConnectProvider", Does::Untag, PROVIDER, "{}").prepared(check_account),
        Operation::added("CreateUser", Does::Create, USER, ONE_USER).prepared(check_user),
        Operation::new("GetUser", Does::Get, USER, ONE_USER),
        Operation::new("ListUsers", Does::List, USER, r#"{ "Users": ["{*}"], "IsTruncated": false }"#)
            .prepared(lower_prefix)
            .by(&[By::Begins("PathPrefix", "Path")]),
        Operation::added("DeleteUser", Does::Delete, USER, "{}").prepared(groups::check_no_membership),
        Operation::new("ListUserTags", Does::ListTags, USER, TAGS),
        Operation::added("TagUser", Does::Tag, USER, "{}"),
        Operation::added("UntagUser", Does::Untag, USER, "{}"),
        Operation::added("PutUserPolicy", Does::Put, INLINE, "{}").prepared(|_, given| check_inline("userName", given)),
        Operation::new("GetUserPolicy", Does::Get, INLINE, WHOLE),
        Operation::new("ListUserPolicies", Does::List, INLINE, POLICY_NAMES).by(&[By::Owner]),
        Operation::added("DeleteUserPolicy", Does::Delete, INLINE, "{}"),
        Operation::added("AttachUserPolicy", Does::Put, ATTACHED, "{}")
            .on_leader(screen_attached)
            .prepared(|records, given| check_attached(records, "userName", given)),
        Operation::new("ListAttachedUserPolicies", Does::List, ATTACHED, ATTACHED_POLICIES)
            .by(&[By::Owner, By::Begins("PathPrefix", "Path")]),
        Operation::added("DetachUserPolicy", Does::Delete, ATTACHED, "{}"),
        Operation::added("CreateAccessKey", Does::Create, KEY, NEW_KEY),
        Operation::new("ListAccessKeys", Does::List, KEY, r#"{ "AccessKeyMetadata": ["{*}"], "IsTruncated": false }"#)
            .by(&[By::Owner]),
        Operation::added("UpdateAccessKey", Does::Change, KEY, "{}").prepared(check_owner),
        Operation::added("DeleteAccessKey", Does::Delete, KEY, "{}").prepared(check_owner),
        Operation::added("PutUserPermissionsBoundary", Does::Change, USER, "{}")
            .prepared(check_user)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("DeleteUserPermissionsBoundary", Does::Change, USER, "{}")
            .sets(r#"{ "PermissionsBoundary": null }"#)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("CreateGroup", Does::Create, groups::GROUP.name, r#"{ "Group": "{*}" }"#)
            .on_leader(groups::screen)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetGroup", Does::Answer(groups::get), groups::GROUP.name, ""),
        Operation::new("ListGroups", Does::List, groups::GROUP.name, r#"{ "Groups": ["{*}"], "IsTruncated": false }"#)
            .prepared(lower_prefix)
            .by(&[By::Begins("PathPrefix", "Path")]),
        Operation::added("DeleteGroup", Does::Delete, groups::GROUP.name, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("AddUserToGroup", Does::Put, groups::MEMBERSHIP.name, "{}")
            .prepared(groups::check_new_membership)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("RemoveUserFromGroup", Does::Delete, groups::MEMBERSHIP.name, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("ListGroupsForUser", Does::Answer(groups::of_user), groups::MEMBERSHIP.name, ""),
        Operation::added("PutGroupPolicy", Does::Put, groups::INLINE.name, "{}")
            .prepared(|_, given| check_inline("groupName", given))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("GetGroupPolicy", Does::Get, groups::INLINE.name, WHOLE),
        Operation::new("ListGroupPolicies", Does::List, groups::INLINE.name, POLICY_NAMES).by(&[By::Owner]),
        Operation::added("DeleteGroupPolicy", Does::Delete, groups::INLINE.name, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("AttachGroupPolicy", Does::Put, groups::ATTACHED.name, "{}")
            .on_leader(screen_attached)
            .prepared(|records, given| check_attached(records, "groupName", given))
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new("ListAttachedGroupPolicies", Does::List, groups::ATTACHED.name, ATTACHED_POLICIES)
            .by(&[By::Owner, By::Begins("PathPrefix", "Path")]),
        Operation::added("DetachGroupPolicy", Does::Delete, groups::ATTACHED.name, "{}").since(SCHEMA_KEPT_DATA, None),
        Operation::added("CreateAccountAlias", Does::Put, account::ALIAS.name, "{}")
            .on_leader(account::screen_alias)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "ListAccountAliases",
            Does::List,
            account::ALIAS.name,
            r#"{ "AccountAliases": ["{AccountAlias}"], "IsTruncated": false }"#,
        ),
        Operation::added("DeleteAccountAlias", Does::Delete, account::ALIAS.name, "{}")
            .prepared(account::check_current_alias)
            .since(SCHEMA_KEPT_DATA, None),
        Operation::added("UpdateAccountPasswordPolicy", Does::Put, account::PASSWORD_POLICY.name, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        Operation::new(
            "GetAccountPasswordPolicy",
            Does::Get,
            account::PASSWORD_POLICY.name,
            r#"{ "PasswordPolicy": "{*}" }"#,
        ),
        Operation::added("DeleteAccountPasswordPolicy", Does::Delete, account::PASSWORD_POLICY.name, "{}")
            .since(SCHEMA_KEPT_DATA, None),
        // Terraform looks for all of these before it deletes a user. No user can have any.
        Operation::new("ListSSHPublicKeys", Does::Get, USER, r#"{ "SSHPublicKeys": [], "IsTruncated": false }"#),
        Operation::new("ListMFADevices", Does::Get, USER, r#"{ "MFADevices": [], "IsTruncated": false }"#),
        Operation::new("ListSigningCertificates", Does::Get, USER, r#"{ "Certificates": [], "IsTruncated": false }"#),
        Operation::new("ListServiceSpecificCredentials", Does::Get, USER, r#"{ "ServiceSpecificCredentials": [] }"#),
        Operation::new(
            "ListVirtualMFADevices",
            Does::Answer(|_, _| Ok(Members::from_iter([("VirtualMFADevices".to_owned(), json!([]))]))),
            USER,
            "",
        ),
        Operation::new(
            "DeleteLoginProfile",
            Does::Answer(|records, given| {
                Err(records.refused(
                    Origin::missing(&text(given, "UserName")),
                    (MISSING, "Login Profile for User {UserName} cannot be found."),
                    &[given],
                ))
            }),
            USER,
            "",
        ),
    ],
    tagging: Tagging { arn: "", pair: Some(("Key", "Value")), keys: "TagKeys", missing: (MISSING, "") },
    pages: Pages { size: "MaxItems", from: "Marker", next: "Marker" },
    invalid: "ValidationError",
    limit: "LimitExceededException",
};

const TAGS: &str = r#"{ "Tags": "{tags}", "IsTruncated": false }"#;
const POLICY_NAMES: &str = r#"{ "PolicyNames": ["{PolicyName}"], "IsTruncated": false }"#;
const ATTACHED_POLICIES: &str =
    r#"{ "AttachedPolicies": [{ "PolicyName": "{PolicyName}", "PolicyArn": "{PolicyArn}" }], "IsTruncated": false }"#;
const ONE_USER: &str = r#"{ "User": "{*}" }"#;
/// The secret isn't stored, because no signature is verified with it.
const NEW_KEY: &str = r#"{ "AccessKey": {
    "UserName": "{UserName}", "AccessKeyId": "{AccessKeyId}", "Status": "{Status}", "CreateDate": "{CreateDate}",
    "SecretAccessKey": "recorded{hex32}"
} }"#;

/// The managed policies that are attached to users or to groups, each with its holder.
fn attachments(state: &State, scope: &Scope, kind: &str) -> Vec<(Members, AttachedPolicy)> {
    let scope = &home(&TABLE, scope);
    let records = Records::new(&TABLE, state, scope);
    let kind = records.kind(kind);
    let with_holder = |Record { members, .. }: Record| {
        let (_, holder) = records.named(records.kind(kind.of?), &members).ok()?;
        Some((
            holder.members,
            AttachedPolicy { policy_name: field(&members, "PolicyName"), policy_arn: field(&members, "PolicyArn") },
        ))
    };
    records.all(kind).into_iter().filter_map(with_holder).collect()
}

fn field(members: &Members, path: &str) -> Option<String> {
    at(members, path)?.as_str().map(str::to_owned)
}

pub(crate) fn recorded_attachments(state: &State, scope: &Scope) -> Vec<AttachedPolicy> {
    let all = [ATTACHED, groups::ATTACHED.name].into_iter().flat_map(|kind| attachments(state, scope, kind));
    all.map(|(_, policy)| policy).collect()
}

/// The holders below a path to whom a managed policy is attached.
fn holders(attachments: Vec<(Members, AttachedPolicy)>, arn: &str, path: &str) -> impl Iterator<Item = Members> {
    let found = attachments
        .into_iter()
        .filter(move |(holder, policy)| policy.policy_arn() == arn && text(holder, "Path").starts_with(path));
    found.map(|(holder, _)| holder)
}

pub(crate) fn users_with(state: &State, scope: &Scope, arn: &str, path: &str) -> Vec<PolicyUser> {
    let users = holders(attachments(state, scope, ATTACHED), arn, path);
    users.map(|user| PolicyUser { user_name: field(&user, "UserName"), user_id: field(&user, "UserId") }).collect()
}

pub(crate) fn groups_with(state: &State, scope: &Scope, arn: &str, path: &str) -> Vec<PolicyGroup> {
    let groups = holders(attachments(state, scope, groups::ATTACHED.name), arn, path);
    groups
        .map(|group| PolicyGroup { group_name: field(&group, "GroupName"), group_id: field(&group, "GroupId") })
        .collect()
}

pub(crate) fn boundaries_of_users(state: &State, scope: &Scope) -> Vec<String> {
    let users = Records::new(&TABLE, state, &home(&TABLE, scope)).all(TABLE.kind(USER));
    users.iter().filter_map(|user| field(&user.members, "PermissionsBoundary.PermissionsBoundaryArn")).collect()
}

/// Lists compare the canonical form of a field.
fn lower_prefix(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let prefix = text(given, "PathPrefix").to_lowercase();
    given.insert("PathPrefix".to_owned(), json!(prefix));
    Ok(())
}

fn screen_attached(_: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    crate::managed::screen_path(text(given, "PolicyArn"))
}

/// IAM requires the scheme, and returns the URL without it.
fn without_scheme(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let Some(rest) = text(given, "Url").strip_prefix("https://").filter(|rest| !rest.is_empty()) else {
        return Err(records.invalid(Aws, "Invalid Open ID Connect Provider URL. The URL must begin with https://."));
    };
    let url = json!(rest);
    given.insert("Url".to_owned(), url);
    Ok(())
}

/// Replaces the request's single client id by the whole list that results.
fn with_clients(records: &Records<'_>, given: &mut Members, adds: bool) -> Result<(), AwsError> {
    check_account(records, given)?;
    let (_, known) = records.named(records.kind(PROVIDER), given)?;
    let client = text(given, "ClientID").to_owned();
    let mut clients = texts(known.members.get("ClientIDList"));
    clients.retain(|other| *other != client);
    clients.extend(adds.then_some(client.as_str()));
    given.remove("ClientID");
    given.insert("ClientIDList".to_owned(), json!(clients));
    Ok(())
}

/// A provider is found by its URL, so the rest of its ARN must be compared.
fn check_account(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let kind = records.kind(PROVIDER);
    let is_same = records.named(kind, given)?.1.members.get(kind.arn) == given.get(kind.arn);
    if is_same { Ok(()) } else { Err(records.refused(Origin::missing(&text(given, kind.arn)), kind.missing, &[given])) }
}

/// An access key is found by its id, so the user that a request names must be compared.
fn check_owner(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let kind = records.kind(KEY);
    let (_, key) = records.named(kind, given)?;
    let is_other = |user: &str| !user.eq_ignore_ascii_case(text(&key.members, "UserName"));
    if given.remove("UserName").is_some_and(|user| user.as_str().is_some_and(is_other)) {
        return Err(records.refused(Origin::missing(&text(given, "AccessKeyId")), kind.missing, &[given]));
    }
    Ok(())
}

fn check_user(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    check(given, &["userName"])?;
    path(given.get("Path").and_then(|path| path.as_str()))?;
    let Some(arn) = field(given, "PermissionsBoundary") else { return Ok(()) };
    if records.state.schema() < SCHEMA_KEPT_DATA {
        return Err(refused(Gap, "InvalidInputException", "Drydock doesn't support permissions boundaries."));
    }
    attachable(records.state, records.scope, &arn)?;
    let boundary = json!({ "PermissionsBoundaryType": "PermissionsBoundaryPolicy", "PermissionsBoundaryArn": arn });
    given.insert("PermissionsBoundary".to_owned(), boundary);
    Ok(())
}

/// Stores the document in the encoding that responses have.
fn check_inline(holder: &str, given: &mut Members) -> Result<(), AwsError> {
    check(given, &[holder, "policyName", "policyDocument"])?;
    let document = text(given, "PolicyDocument");
    check_permissions(document)?;
    let encoded = written(document);
    given.insert("PolicyDocument".to_owned(), json!(encoded));
    Ok(())
}

fn check_attached(records: &Records<'_>, holder: &str, given: &mut Members) -> Result<(), AwsError> {
    check(given, &[holder, "policyArn"])?;
    let name = attachable(records.state, records.scope, text(given, "PolicyArn"))?.to_owned();
    let path = text(given, "PolicyArn").split_once(":policy").and_then(|(_, rest)| rest.strip_suffix(&name));
    given.insert("Path".to_owned(), json!(path));
    given.insert("PolicyName".to_owned(), json!(name));
    Ok(())
}
