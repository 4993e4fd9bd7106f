//! IAM: OpenID Connect providers, and users with their policies and access keys. Nobody can sign in with them. Roles and managed
//! policies are in [`crate`].

use drydock_kit::table::template::{text, texts};
use drydock_kit::table::{
    By, Does, Endpoint, Kind, Members, Operation, Pages, Record, Records, Table, Tagging, WHOLE, home,
};
use drydock_kit::{AwsError, Scope, State, refused};
use serde_json::json;

use crate::proto::iam::{AttachedPolicy, PolicyUser};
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
    promises: "the policy isn't enforced",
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
            promises: "the user can't sign in, join a group or be renamed",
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
            promises: "the key is refused where [signatures](access.md) are required",
            ..OF_USER
        },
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
            .prepared(|_, given| {
                // Lists compare the canonical form of a field.
                let prefix = text(given, "PathPrefix").to_lowercase();
                given.insert("PathPrefix".to_owned(), json!(prefix));
                Ok(())
            })
            .by(&[By::Begins("PathPrefix", "Path")]),
        Operation::added("DeleteUser", Does::Delete, USER, "{}"),
        Operation::new("ListUserTags", Does::ListTags, USER, TAGS),
        Operation::added("TagUser", Does::Tag, USER, "{}"),
        Operation::added("UntagUser", Does::Untag, USER, "{}"),
        Operation::added("PutUserPolicy", Does::Put, INLINE, "{}").prepared(check_inline),
        Operation::new("GetUserPolicy", Does::Get, INLINE, WHOLE),
        Operation::new(
            "ListUserPolicies",
            Does::List,
            INLINE,
            r#"{ "PolicyNames": ["{PolicyName}"], "IsTruncated": false }"#,
        )
        .by(&[By::Owner]),
        Operation::added("DeleteUserPolicy", Does::Delete, INLINE, "{}"),
        Operation::added("AttachUserPolicy", Does::Put, ATTACHED, "{}").prepared(check_attached),
        Operation::new(
            "ListAttachedUserPolicies",
            Does::List,
            ATTACHED,
            r#"{ "AttachedPolicies": [{ "PolicyName": "{PolicyName}", "PolicyArn": "{PolicyArn}" }], "IsTruncated": false }"#,
        )
        .by(&[By::Owner, By::Begins("PathPrefix", "Path")]),
        Operation::added("DetachUserPolicy", Does::Delete, ATTACHED, "{}"),
        Operation::added("CreateAccessKey", Does::Create, KEY, NEW_KEY),
        Operation::new("ListAccessKeys", Does::List, KEY, r#"{ "AccessKeyMetadata": ["{*}"], "IsTruncated": false }"#)
            .by(&[By::Owner]),
        Operation::added("UpdateAccessKey", Does::Change, KEY, "{}").prepared(check_owner),
        Operation::added("DeleteAccessKey", Does::Delete, KEY, "{}").prepared(check_owner),
        // Terraform looks for all of these before it deletes a user. No user can have any.
        Operation::new("ListGroupsForUser", Does::Get, USER, r#"{ "Groups": [], "IsTruncated": false }"#),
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
                Err(records.refused((MISSING, "Login Profile for User {UserName} cannot be found."), &[given]))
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
const ONE_USER: &str = r#"{ "User": "{*}" }"#;
/// The secret isn't stored, because no signature is verified with it.
const NEW_KEY: &str = r#"{ "AccessKey": {
    "UserName": "{UserName}", "AccessKeyId": "{AccessKeyId}", "Status": "{Status}", "CreateDate": "{CreateDate}",
    "SecretAccessKey": "recorded{hex32}"
} }"#;

/// The managed policies that are attached to users, each with its user.
pub(crate) fn user_attachments(state: &State, scope: &Scope) -> Vec<(Members, AttachedPolicy)> {
    let scope = &home(&TABLE, scope);
    let records = Records::new(&TABLE, state, scope);
    let with_user = |Record { members, .. }: Record| {
        let field = |name: &str| Some(text(&members, name).to_owned());
        let (_, user) = records.named(records.kind(USER), &members).ok()?;
        Some((user.members, AttachedPolicy { policy_name: field("PolicyName"), policy_arn: field("PolicyArn") }))
    };
    records.all(records.kind(ATTACHED)).into_iter().filter_map(with_user).collect()
}

/// The users below a path to whom a managed policy is attached.
pub(crate) fn users_with(state: &State, scope: &Scope, arn: &str, path: &str) -> Vec<PolicyUser> {
    let all = user_attachments(state, scope).into_iter();
    let found = all.filter(|(user, policy)| policy.policy_arn() == arn && text(user, "Path").starts_with(path));
    let field = |user: &Members, name: &str| Some(text(user, name).to_owned());
    found.map(|(user, _)| PolicyUser { user_name: field(&user, "UserName"), user_id: field(&user, "UserId") }).collect()
}

/// IAM requires the scheme, and returns the URL without it.
fn without_scheme(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let Some(rest) = text(given, "Url").strip_prefix("https://").filter(|rest| !rest.is_empty()) else {
        return Err(records.invalid("Invalid Open ID Connect Provider URL. The URL must begin with https://."));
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
    if is_same { Ok(()) } else { Err(records.refused(kind.missing, &[given])) }
}

/// An access key is found by its id, so the user that a request names must be compared.
fn check_owner(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let kind = records.kind(KEY);
    let (_, key) = records.named(kind, given)?;
    let is_other = |user: &str| !user.eq_ignore_ascii_case(text(&key.members, "UserName"));
    if given.remove("UserName").is_some_and(|user| user.as_str().is_some_and(is_other)) {
        return Err(records.refused(kind.missing, &[given]));
    }
    Ok(())
}

fn check_user(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    check(given, &["userName"])?;
    path(given.get("Path").and_then(|path| path.as_str()))?;
    if given.contains_key("PermissionsBoundary") {
        return Err(refused("InvalidInputException", "Drydock doesn't support permissions boundaries."));
    }
    Ok(())
}

/// Stores the document in the encoding that responses have.
fn check_inline(_: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    check(given, &["userName", "policyName", "policyDocument"])?;
    let document = text(given, "PolicyDocument");
    check_permissions(document)?;
    let encoded = written(document);
    given.insert("PolicyDocument".to_owned(), json!(encoded));
    Ok(())
}

fn check_attached(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    check(given, &["userName", "policyArn"])?;
    let name = attachable(records.state, records.scope, text(given, "PolicyArn"))?.to_owned();
    let path = text(given, "PolicyArn").split_once(":policy").and_then(|(_, rest)| rest.strip_suffix(&name));
    given.insert("Path".to_owned(), json!(path));
    given.insert("PolicyName".to_owned(), json!(name));
    Ok(())
}
