//! IAM's roles: kept and given back as they came.
#![allow(clippy::unwrap_used)]

use drydock_proto::iam::*;
use drydock_state::{Command, State};

use crate::common::World;

const TRUST: &str = r#"{ "Version": "2012-10-17",  "Statement": [{ "Effect": "Allow", "Action": "sts:AssumeRole",
    "Principal": { "Service": "ecs-tasks.amazonaws.com" } }] }"#;
const READ: &str = r#"{"Statement":{"Effect":"Allow","Action":"s3:Get*","Resource":"*"}}"#;

fn text(text: &str) -> Option<String> {
    Some(text.to_owned())
}

fn ask<A: prost::Message + Default>(world: &mut World, name: &str, request: &impl prost::Message) -> Result<A, String> {
    world.call(&format!("/drydock.iam.v1.Iam/{name}"), request)
}

fn tag(key: &str) -> Tag {
    Tag { key: text(key), value: text("v") }
}

fn role(name: &str) -> CreateRoleRequest {
    CreateRoleRequest { role_name: text(name), assume_role_policy_document: text(TRUST), ..Default::default() }
}

#[test]
fn a_role_comes_back_as_it_was_made() {
    let mut world = World::default();
    let asked = CreateRoleRequest {
        path: text("/of/it/"),
        description: text("runs tasks"),
        tags: vec![Tag { key: text("b"), value: text("1") }, Tag { key: text("a"), value: text("2") }],
        ..role("web")
    };
    let made: CreateRoleResponse = ask(&mut world, "CreateRole", &asked).unwrap();
    let made = made.role.unwrap();
    assert_eq!(made.arn(), "arn:aws:iam::123456789012:role/of/it/web");
    assert!(made.role_id().len() == 21 && made.role_id().starts_with("AROA"), "{}", made.role_id());
    // What can be changed is told by GetRole alone, as on AWS.
    assert_eq!((made.max_session_duration, made.description.as_deref()), (None, None));
    // Policies are written as in a URL, which clients undo.
    assert!(made.assume_role_policy_document().starts_with("%7B%20%22Version%22%3A%20%222012-10-17%22%2C%20%20%22"));
    let found: GetRoleResponse = ask(&mut world, "GetRole", &GetRoleRequest { role_name: text("web") }).unwrap();
    let told = Role { max_session_duration: Some(3_600), description: text("runs tasks"), ..made };
    assert_eq!(found.role.unwrap(), Role { role_last_used: Some(RoleLastUsed::default()), ..told });
    // In a snapshot, too.
    let chunks: Vec<Vec<u8>> = world.state.export().collect();
    assert_eq!(State::import(&chunks).unwrap(), world.state);

    let pairs = TagRoleRequest { role_name: text("web"), tags: vec![Tag { key: text("b"), value: text("3") }] };
    let _: TagRoleResponse = ask(&mut world, "TagRole", &pairs).unwrap();
    let one = ListRoleTagsRequest { role_name: text("web"), max_items: Some(1), marker: None };
    let first: ListRoleTagsResponse = ask(&mut world, "ListRoleTags", &one).unwrap();
    assert_eq!((first.tags[0].key(), first.is_truncated()), ("a", true));
    let next: ListRoleTagsResponse =
        ask(&mut world, "ListRoleTags", &ListRoleTagsRequest { marker: first.marker, ..one }).unwrap();
    assert_eq!((next.tags[0].value(), next.is_truncated(), next.marker), ("3", false, None));

    let change = UpdateRoleRequest { role_name: text("web"), max_session_duration: Some(7_200), ..Default::default() };
    let _: UpdateRoleResponse = ask(&mut world, "UpdateRole", &change).unwrap();
    let all: ListRolesResponse = ask(&mut world, "ListRoles", &ListRolesRequest::default()).unwrap();
    let listed = &all.roles[0];
    assert_eq!((listed.max_session_duration(), listed.description(), listed.tags.len()), (7_200, "runs tasks", 0));
    let elsewhere = ListRolesRequest { path_prefix: text("/else/"), ..Default::default() };
    assert!(ask::<ListRolesResponse>(&mut world, "ListRoles", &elsewhere).unwrap().roles.is_empty());
}

#[test]
fn a_role_gets_another_trust_policy() {
    let mut world = World::default();
    let _: CreateRoleResponse = ask(&mut world, "CreateRole", &role("web")).unwrap();
    let change = |policy| UpdateAssumeRolePolicyRequest { role_name: text("web"), policy_document: text(policy) };
    let other = r#"{"Statement":{"Principal":"*","Action":["sts:AssumeRole","sts:TagSession"]}}"#;
    let _: UpdateAssumeRolePolicyResponse = ask(&mut world, "UpdateAssumeRolePolicy", &change(other)).unwrap();
    for (policy, refusal) in [
        ("[]", "This policy contains invalid Json"),
        ("{}", "Policy has no statements"),
        (r#"{"Statement":[]}"#, "Could not parse the policy: Statement is empty!"),
        (r#"{"Statement":{"Action":"sts:AssumeRole"}}"#, "Missing required field Principal"),
        (
            r#"{"Statement":{"Principal":"*","Action":"sts:AssumeRole","Resource":"*"}}"#,
            "Has prohibited field Resource",
        ),
        (
            r#"{"Statement":{"Principal":"*","Action":"sts:*"}}"#,
            "AssumeRole policy may only specify STS AssumeRole actions.",
        ),
    ] {
        let refused = ask::<UpdateAssumeRolePolicyResponse>(&mut world, "UpdateAssumeRolePolicy", &change(policy));
        assert_eq!(refused.unwrap_err(), format!("MalformedPolicyDocumentException: {refusal}"), "{policy}");
    }
    let found: GetRoleResponse = ask(&mut world, "GetRole", &GetRoleRequest { role_name: text("web") }).unwrap();
    assert!(found.role.unwrap().assume_role_policy_document().contains("sts%3ATagSession"));
}

#[test]
fn a_policy_of_aws_needs_its_path() {
    let arn = "arn:aws:iam::aws:policy/AmazonECSTaskExecutionRolePolicy";
    let refusal = format!("NoSuchEntityException: Policy {arn} does not exist or is not attachable.");
    for (schema, expected) in [(5, None), (6, Some(refusal))] {
        let mut world = World::of_schema(schema);
        let _: CreateRoleResponse = ask(&mut world, "CreateRole", &role("web")).unwrap();
        let attach = AttachRolePolicyRequest { role_name: text("web"), policy_arn: text(arn) };
        assert_eq!(ask::<AttachRolePolicyResponse>(&mut world, "AttachRolePolicy", &attach).err(), expected);
    }
}

#[test]
fn policies_keep_a_role_from_being_deleted() {
    let mut world = World::default();
    let _: CreateRoleResponse = ask(&mut world, "CreateRole", &role("web")).unwrap();
    let _: CreateRoleResponse = ask(&mut world, "CreateRole", &role("web2")).unwrap();
    let put = PutRolePolicyRequest { role_name: text("web"), policy_name: text("p"), policy_document: text(READ) };
    let _: PutRolePolicyResponse = ask(&mut world, "PutRolePolicy", &put).unwrap();
    let arn = "arn:aws:iam::aws:policy/service-role/AmazonECSTaskExecutionRolePolicy";
    let attach = AttachRolePolicyRequest { role_name: text("web"), policy_arn: text(arn) };
    for _ in 0..2 {
        let _: AttachRolePolicyResponse = ask(&mut world, "AttachRolePolicy", &attach).unwrap();
    }
    let of_it = |role: &str| ListAttachedRolePoliciesRequest { role_name: text(role), ..Default::default() };
    let attached: ListAttachedRolePoliciesResponse =
        ask(&mut world, "ListAttachedRolePolicies", &of_it("web")).unwrap();
    assert_eq!(attached.attached_policies.len(), 1);
    assert_eq!(attached.attached_policies[0].policy_name(), "AmazonECSTaskExecutionRolePolicy");
    let none: ListAttachedRolePoliciesResponse = ask(&mut world, "ListAttachedRolePolicies", &of_it("web2")).unwrap();
    assert!(none.attached_policies.is_empty());

    let delete = DeleteRoleRequest { role_name: text("web") };
    let refused = ask::<DeleteRoleResponse>(&mut world, "DeleteRole", &delete).unwrap_err();
    assert_eq!(refused, "DeleteConflictException: Cannot delete entity, must detach all policies first.");
    let detach = DetachRolePolicyRequest { role_name: text("web"), policy_arn: text(arn) };
    let _: DetachRolePolicyResponse = ask(&mut world, "DetachRolePolicy", &detach).unwrap();
    let refused = ask::<DeleteRoleResponse>(&mut world, "DeleteRole", &delete).unwrap_err();
    assert_eq!(refused, "DeleteConflictException: Cannot delete entity, must delete policies first.");
    let gone = DeleteRolePolicyRequest { role_name: text("web"), policy_name: text("p") };
    let _: DeleteRolePolicyResponse = ask(&mut world, "DeleteRolePolicy", &gone).unwrap();
    let _: DeleteRoleResponse = ask(&mut world, "DeleteRole", &delete).unwrap();
    let left: ListRolesResponse = ask(&mut world, "ListRoles", &ListRolesRequest::default()).unwrap();
    assert_eq!(left.roles.len(), 1);
}

#[test]
fn a_role_stays_while_an_instance_profile_has_it() {
    let mut world = World::default();
    let _: CreateRoleResponse = ask(&mut world, "CreateRole", &role("web")).unwrap();
    let create = CreateInstanceProfileRequest { instance_profile_name: text("web"), ..Default::default() };
    let made: CreateInstanceProfileResponse = ask(&mut world, "CreateInstanceProfile", &create).unwrap();
    assert_eq!(made.instance_profile.unwrap().arn(), "arn:aws:iam::123456789012:instance-profile/web");
    let add = AddRoleToInstanceProfileRequest { instance_profile_name: text("web"), role_name: text("web") };
    let _: AddRoleToInstanceProfileResponse = ask(&mut world, "AddRoleToInstanceProfile", &add).unwrap();
    let second = ask::<AddRoleToInstanceProfileResponse>(&mut world, "AddRoleToInstanceProfile", &add).unwrap_err();
    assert!(second.starts_with("LimitExceededException: "), "{second}");
    let get = GetInstanceProfileRequest { instance_profile_name: text("web") };
    let found: GetInstanceProfileResponse = ask(&mut world, "GetInstanceProfile", &get).unwrap();
    assert_eq!(found.instance_profile.unwrap().roles[0].arn(), "arn:aws:iam::123456789012:role/web");
    let of_role = ListInstanceProfilesForRoleRequest { role_name: text("web"), ..Default::default() };
    let found: ListInstanceProfilesForRoleResponse = ask(&mut world, "ListInstanceProfilesForRole", &of_role).unwrap();
    assert_eq!(found.instance_profiles.len(), 1);

    let conflict = "DeleteConflictException: Cannot delete entity, must remove roles from instance profile first.";
    let delete = DeleteRoleRequest { role_name: text("web") };
    assert_eq!(ask::<DeleteRoleResponse>(&mut world, "DeleteRole", &delete).unwrap_err(), conflict);
    let gone = DeleteInstanceProfileRequest { instance_profile_name: text("web") };
    let kept = ask::<DeleteInstanceProfileResponse>(&mut world, "DeleteInstanceProfile", &gone).unwrap_err();
    assert_eq!(kept, conflict);
    let remove = RemoveRoleFromInstanceProfileRequest { instance_profile_name: text("web"), role_name: text("web") };
    let _: RemoveRoleFromInstanceProfileResponse = ask(&mut world, "RemoveRoleFromInstanceProfile", &remove).unwrap();
    let _: DeleteInstanceProfileResponse = ask(&mut world, "DeleteInstanceProfile", &gone).unwrap();
    let _: DeleteRoleResponse = ask(&mut world, "DeleteRole", &delete).unwrap();
}

#[test]
fn what_isn_t_right_is_refused_in_aws_s_words() {
    let mut world = World::default();
    let _: CreateRoleResponse = ask(&mut world, "CreateRole", &role("web")).unwrap();
    for (asked, refusal) in [
        (role("web"), "EntityAlreadyExistsException: Role with name web already exists."),
        (role("Web"), "EntityAlreadyExistsException: Role with name Web already exists."),
        (
            CreateRoleRequest { tags: vec![Tag { key: text("k"), value: text("v") }; 2], ..role("x") },
            "InvalidInputException: Duplicate tag keys found. Please note that Tag keys are case insensitive.",
        ),
        (
            CreateRoleRequest { tags: vec![tag("k"), tag("K")], ..role("x") },
            "InvalidInputException: Duplicate tag keys found. Please note that Tag keys are case insensitive.",
        ),
        (
            role("a b"),
            "ValidationError: The specified value for roleName is invalid. It must contain only alphanumeric characters and/or \
             the following: +=,.@_-",
        ),
        (
            CreateRoleRequest { assume_role_policy_document: None, tags: vec![tag("a*")], ..role("x") },
            "ValidationError: 2 validation errors detected: Value at 'assumeRolePolicyDocument' failed to satisfy constraint: \
             Member must not be null; Value at 'tags.1.member.key' failed to satisfy constraint: Member must satisfy regular \
             expression pattern: [\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]+",
        ),
        (
            CreateRoleRequest { assume_role_policy_document: text("{ no"), ..role("x") },
            "MalformedPolicyDocumentException: This policy contains invalid Json",
        ),
        (
            CreateRoleRequest { max_session_duration: Some(60), ..role("x") },
            "ValidationError: 1 validation error detected: Value at 'maxSessionDuration' failed to satisfy constraint: Member must \
             have value greater than or equal to 3600",
        ),
    ] {
        assert_eq!(ask::<CreateRoleResponse>(&mut world, "CreateRole", &asked).unwrap_err(), refusal);
    }
    let missing = ask::<GetRoleResponse>(&mut world, "GetRole", &GetRoleRequest { role_name: text("db") });
    assert_eq!(missing.unwrap_err(), "NoSuchEntityException: The role with name db cannot be found.");
    let attach =
        AttachRolePolicyRequest { role_name: text("web"), policy_arn: text("arn:aws:iam::123456789012:policy/x") };
    let refused = ask::<AttachRolePolicyResponse>(&mut world, "AttachRolePolicy", &attach).unwrap_err();
    assert!(refused.ends_with("policy/x does not exist or is not attachable."), "{refused}");
}

#[test]
fn the_service_linked_role_of_ecs_is_there_already() {
    let mut world = World::default();
    for (service, suffix, exception, part) in [
        ("ecs.amazonaws.com", None, "InvalidInputException", "AWSServiceRoleForECS has been taken"),
        ("ecs.amazonaws.com", text("x"), "InvalidInputException", "suffix is not allowed"),
        ("example.com", None, "InvalidInputException", "template for example.com"),
        ("", None, "ValidationError", "must not be null"),
    ] {
        let request = CreateServiceLinkedRoleRequest {
            aws_service_name: text(service).filter(|name| !name.is_empty()),
            custom_suffix: suffix,
            description: None,
        };
        let refused =
            ask::<CreateServiceLinkedRoleResponse>(&mut world, "CreateServiceLinkedRole", &request).unwrap_err();
        assert!(refused.starts_with(exception) && refused.contains(part), "{service}: {refused}");
    }
}

#[test]
fn strict_names_learn_of_roles() {
    let mut world = World::default();
    world.cluster("default");
    let strict = || Command::PutNames(Box::new(drydock_state::row::Names { strict: true, ..Default::default() }));
    world.apply(strict());
    let mut definition = crate::common::definition("web", 10, 10);
    definition.task_role_arn = text("arn:aws:iam::123456789012:role/web");
    let register = Command::RegisterTaskDefinition(Box::new(definition));
    assert!(world.apply(register.clone()).refused().is_some());
    let _: CreateRoleResponse = ask(&mut world, "CreateRole", &role("web")).unwrap();
    // Also once they are replaced.
    world.apply(strict());
    assert!(world.apply(register.clone()).refused().is_none());
    let _: DeleteRoleResponse = ask(&mut world, "DeleteRole", &DeleteRoleRequest { role_name: text("web") }).unwrap();
    assert!(world.apply(register.clone()).refused().is_some());
    let _: CreateRoleResponse = ask(&mut world, "CreateRole", &role("web")).unwrap();
    world.apply(Command::Reset);
    world.cluster("default");
    assert!(world.apply(register).refused().is_some(), "it went with all others");
}

#[test]
fn a_policy_has_versions_and_stays_while_a_role_has_it() {
    let mut world = World::default();
    let _: CreateRoleResponse = ask(&mut world, "CreateRole", &role("web")).unwrap();
    let create = CreatePolicyRequest { policy_name: text("read"), policy_document: text(READ), ..Default::default() };
    let made: CreatePolicyResponse = ask(&mut world, "CreatePolicy", &create).unwrap();
    let arn = made.policy.unwrap().arn;
    assert_eq!(arn.as_deref(), Some("arn:aws:iam::123456789012:policy/read"));
    let twice = ask::<CreatePolicyResponse>(&mut world, "CreatePolicy", &create).unwrap_err();
    assert!(twice.contains("A policy called read already exists"), "{twice}");
    let attach = AttachRolePolicyRequest { role_name: text("web"), policy_arn: arn.clone() };
    let _: AttachRolePolicyResponse = ask(&mut world, "AttachRolePolicy", &attach).unwrap();

    let next = |document| CreatePolicyVersionRequest {
        policy_arn: arn.clone(),
        policy_document: text(document),
        set_as_default: Some(true),
    };
    for at in 2..=5 {
        let made: CreatePolicyVersionResponse = ask(&mut world, "CreatePolicyVersion", &next(READ)).unwrap();
        assert_eq!(made.policy_version.unwrap().version_id(), format!("v{at}"));
    }
    let sixth = ask::<CreatePolicyVersionResponse>(&mut world, "CreatePolicyVersion", &next(READ)).unwrap_err();
    assert!(sixth.starts_with("LimitExceededException: A managed policy can have up to 5 versions."), "{sixth}");
    let first = GetPolicyVersionRequest { policy_arn: arn.clone(), version_id: text("v1") };
    let found: GetPolicyVersionResponse = ask(&mut world, "GetPolicyVersion", &first).unwrap();
    let found = found.policy_version.unwrap();
    assert!(found.document().starts_with("%7B%22Statement%22%3A%7B") && !found.is_default_version());

    let delete = |version: &str| DeletePolicyVersionRequest { policy_arn: arn.clone(), version_id: text(version) };
    assert!(ask::<DeletePolicyVersionResponse>(&mut world, "DeletePolicyVersion", &delete("v5")).is_err());
    for version in ["v1", "v2", "v3", "v4"] {
        let _: DeletePolicyVersionResponse = ask(&mut world, "DeletePolicyVersion", &delete(version)).unwrap();
    }
    let list = ListPolicyVersionsRequest { policy_arn: arn.clone(), ..Default::default() };
    let left: ListPolicyVersionsResponse = ask(&mut world, "ListPolicyVersions", &list).unwrap();
    assert_eq!(left.versions.iter().map(PolicyVersion::version_id).collect::<Vec<_>>(), ["v5"]);
    // A number isn't given a second time, though the newest version has gone.
    for number in ["v6", "v7"] {
        let made = CreatePolicyVersionRequest { set_as_default: None, ..next(READ) };
        let made: CreatePolicyVersionResponse = ask(&mut world, "CreatePolicyVersion", &made).unwrap();
        assert_eq!(made.policy_version.unwrap().version_id(), number);
        let _: DeletePolicyVersionResponse = ask(&mut world, "DeletePolicyVersion", &delete(number)).unwrap();
    }

    let gone = DeletePolicyRequest { policy_arn: arn.clone() };
    let kept = ask::<DeletePolicyResponse>(&mut world, "DeletePolicy", &gone).unwrap_err();
    assert_eq!(kept, "DeleteConflictException: Cannot delete a policy attached to entities.");
    let all: ListPoliciesResponse = ask(&mut world, "ListPolicies", &ListPoliciesRequest::default()).unwrap();
    assert_eq!((all.policies[0].attachment_count(), all.policies[0].default_version_id()), (1, "v5"));
    let detach = DetachRolePolicyRequest { role_name: text("web"), policy_arn: arn.clone() };
    let _: DetachRolePolicyResponse = ask(&mut world, "DetachRolePolicy", &detach).unwrap();
    let _: DeletePolicyResponse = ask(&mut world, "DeletePolicy", &gone).unwrap();
    assert!(ask::<GetPolicyResponse>(&mut world, "GetPolicy", &GetPolicyRequest { policy_arn: arn }).is_err());
}
