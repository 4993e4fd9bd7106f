//! IAM's roles and policies: kept and given back as they came.

use drydock_iam::proto::iam::AttachRolePolicyRequest;
use drydock_proto::Operation as _;
use drydock_state::Command;
use drydock_world::{World, ask, done, refused, text};
use prost::Message as _;
use serde_json::{Value, json};

const TRUST: &str = r#"{ "Version": "2012-10-17",  "Statement": [{ "Effect": "Allow", "Action": "sts:AssumeRole",
    "Principal": { "Service": "ecs-tasks.amazonaws.com" } }] }"#;
const READ: &str = r#"{"Statement":{"Effect":"Allow","Action":"s3:Get*","Resource":"*"}}"#;
const CONFLICT: &str = "DeleteConflictException: Cannot delete entity, must";

/// A request about the role `web`, with more fields.
fn web(more: Value) -> Value {
    let mut request = json!({ "RoleName": "web" });
    request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    request
}

fn role(name: &str) -> Value {
    json!({ "RoleName": name, "AssumeRolePolicyDocument": TRUST })
}

fn with_role(mut world: World) -> World {
    done(&mut world, "iam:CreateRole", role("web"));
    world
}

fn tag(key: &str, value: &str) -> Value {
    json!({ "Key": key, "Value": value })
}

#[test]
fn a_role_comes_back_as_it_was_made() {
    let w = &mut crate::world();
    let tags = [tag("b", "1"), tag("a", "2")];
    let asked =
        json!({ "AssumeRolePolicyDocument": TRUST, "Path": "/of/it/", "Description": "runs tasks", "Tags": tags });
    let mut made = done(w, "iam:CreateRole", web(asked))["Role"].take();
    assert_eq!(made["Arn"], "arn:aws:iam::123456789012:role/of/it/web");
    assert!(text(&made, "/RoleId").len() == 21 && text(&made, "/RoleId").starts_with("AROA"), "{made}");
    // What can be changed is told by GetRole alone, as on AWS.
    assert_eq!((made.get("MaxSessionDuration"), made.get("Description")), (None, None));
    // Policies are written as in a URL, which clients undo.
    assert!(
        text(&made, "/AssumeRolePolicyDocument").starts_with("%7B%20%22Version%22%3A%20%222012-10-17%22%2C%20%20%22")
    );
    (made["MaxSessionDuration"], made["Description"], made["RoleLastUsed"]) =
        (json!(3_600), json!("runs tasks"), json!({}));
    assert_eq!(done(w, "iam:GetRole", web(json!({})))["Role"], made);
    assert_eq!(w.reimported(), w.state);

    done(w, "iam:TagRole", web(json!({ "Tags": [tag("b", "3")] })));
    let first = done(w, "iam:ListRoleTags", web(json!({ "MaxItems": 1 })));
    assert_eq!((&first["Tags"], &first["IsTruncated"]), (&json!([tag("a", "2")]), &json!(true)));
    let next = done(w, "iam:ListRoleTags", web(json!({ "MaxItems": 1, "Marker": first["Marker"] })));
    assert_eq!(next, json!({ "Tags": [tag("b", "3")], "IsTruncated": false }));

    done(w, "iam:UpdateRole", web(json!({ "MaxSessionDuration": 7_200 })));
    let listed = done(w, "iam:ListRoles", json!({}))["Roles"][0].take();
    assert_eq!((&listed["MaxSessionDuration"], &listed["Description"]), (&json!(7_200), &json!("runs tasks")));
    assert_eq!(listed["Tags"].get(0), None);
    assert_eq!(done(w, "iam:ListRoles", json!({ "PathPrefix": "/else/" }))["Roles"].get(0), None);
}

#[test]
fn a_role_gets_another_trust_policy() {
    let w = &mut with_role(crate::world());
    let other = r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":["sts:AssumeRole","sts:TagSession"]}}"#;
    done(w, "iam:UpdateAssumeRolePolicy", web(json!({ "PolicyDocument": other })));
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
        let found = ask(w, "iam:UpdateAssumeRolePolicy", &web(json!({ "PolicyDocument": policy })));
        assert_eq!(found, Err(format!("MalformedPolicyDocumentException: {refusal}")), "{policy}");
    }
    assert!(
        text(&done(w, "iam:GetRole", web(json!({}))), "/Role/AssumeRolePolicyDocument").contains("sts%3ATagSession")
    );
}

#[test]
fn a_policy_of_aws_needs_its_path() {
    let arn = "arn:aws:iam::aws:policy/AmazonECSTaskExecutionRolePolicy";
    let refusal = format!("NoSuchEntityException: Policy {arn} does not exist or is not attachable.");
    let w = &mut with_role(crate::world());
    assert_eq!(ask(w, "iam:AttachRolePolicy", &web(json!({ "PolicyArn": arn }))), Err(refusal));
    // An earlier leader puts the request into the log without looking at it.
    let request: AttachRolePolicyRequest = serde_json::from_value(web(json!({ "PolicyArn": arn }))).unwrap();
    let call = drydock_kit::Call { operation: AttachRolePolicyRequest::PATH.into(), request: request.encode_to_vec() };
    for (schema, attached) in [(5, 1), (6, 0)] {
        let w = &mut with_role(crate::world().at_schema(schema));
        w.apply(Command::Call(call.clone()));
        let listed = done(w, "iam:ListAttachedRolePolicies", web(json!({})));
        assert_eq!(listed["AttachedPolicies"].as_array().unwrap().len(), attached);
    }
}

#[test]
fn policies_keep_a_role_from_being_deleted() {
    let w = &mut with_role(crate::world());
    done(w, "iam:CreateRole", role("web2"));
    done(w, "iam:PutRolePolicy", web(json!({ "PolicyName": "p", "PolicyDocument": READ })));
    let attachment =
        web(json!({ "PolicyArn": "arn:aws:iam::aws:policy/service-role/AmazonECSTaskExecutionRolePolicy" }));
    done(w, "iam:AttachRolePolicy", attachment.clone());
    done(w, "iam:AttachRolePolicy", attachment.clone());
    let mut attached =
        |name| done(w, "iam:ListAttachedRolePolicies", json!({ "RoleName": name }))["AttachedPolicies"].take();
    assert_eq!(
        attached("web"),
        json!([{ "PolicyName": "AmazonECSTaskExecutionRolePolicy", "PolicyArn": attachment["PolicyArn"] }])
    );
    assert_eq!(attached("web2").get(0), None);

    refused(w, "iam:DeleteRole", web(json!({})), &format!("{CONFLICT} detach all policies first."));
    done(w, "iam:DetachRolePolicy", attachment);
    refused(w, "iam:DeleteRole", web(json!({})), &format!("{CONFLICT} delete policies first."));
    done(w, "iam:DeleteRolePolicy", web(json!({ "PolicyName": "p" })));
    done(w, "iam:DeleteRole", web(json!({})));
    assert_eq!(done(w, "iam:ListRoles", json!({}))["Roles"].as_array().unwrap().len(), 1);
}

#[test]
fn a_role_stays_while_an_instance_profile_has_it() {
    let w = &mut with_role(crate::world());
    let profile = json!({ "InstanceProfileName": "web" });
    let made = done(w, "iam:CreateInstanceProfile", profile.clone());
    assert_eq!(made["InstanceProfile"]["Arn"], "arn:aws:iam::123456789012:instance-profile/web");
    done(w, "iam:AddRoleToInstanceProfile", web(profile.clone()));
    refused(w, "iam:AddRoleToInstanceProfile", web(profile.clone()), "LimitExceededException: ");
    let found = done(w, "iam:GetInstanceProfile", profile.clone());
    assert_eq!(found["InstanceProfile"]["Roles"][0]["Arn"], "arn:aws:iam::123456789012:role/web");
    assert_eq!(
        done(w, "iam:ListInstanceProfilesForRole", web(json!({})))["InstanceProfiles"].as_array().unwrap().len(),
        1
    );

    let conflict = format!("{CONFLICT} remove roles from instance profile first.");
    refused(w, "iam:DeleteRole", web(json!({})), &conflict);
    refused(w, "iam:DeleteInstanceProfile", profile.clone(), &conflict);
    done(w, "iam:RemoveRoleFromInstanceProfile", web(profile.clone()));
    done(w, "iam:DeleteInstanceProfile", profile);
    done(w, "iam:DeleteRole", web(json!({})));
}

#[test]
fn what_isn_t_right_is_refused_in_aws_s_words() {
    let w = &mut with_role(crate::world());
    let duplicate = "InvalidInputException: Duplicate tag keys found. Please note that Tag keys are case insensitive.";
    for (more, refusal) in [
        (json!({ "RoleName": "web" }), "EntityAlreadyExistsException: Role with name web already exists."),
        (json!({ "RoleName": "Web" }), "EntityAlreadyExistsException: Role with name Web already exists."),
        (json!({ "Tags": [tag("k", "v"), tag("k", "v")] }), duplicate),
        (json!({ "Tags": [tag("k", "v"), tag("K", "v")] }), duplicate),
        (
            json!({ "RoleName": "a b" }),
            "ValidationError: The specified value for roleName is invalid. It must contain only alphanumeric characters and/or \
             the following: +=,.@_-",
        ),
        (
            json!({ "AssumeRolePolicyDocument": null, "Tags": [tag("a*", "v")] }),
            "ValidationError: 2 validation errors detected: Value at 'assumeRolePolicyDocument' failed to satisfy constraint: \
             Member must not be null; Value at 'tags.1.member.key' failed to satisfy constraint: Member must satisfy regular \
             expression pattern: [\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]+",
        ),
        (
            json!({ "AssumeRolePolicyDocument": "{ no" }),
            "MalformedPolicyDocumentException: This policy contains invalid Json",
        ),
        (
            json!({ "MaxSessionDuration": 60 }),
            "ValidationError: 1 validation error detected: Value at 'maxSessionDuration' failed to satisfy constraint: Member must \
             have value greater than or equal to 3600",
        ),
    ] {
        let mut request = role("x");
        request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        assert_eq!(ask(w, "iam:CreateRole", &request).unwrap_err(), refusal);
    }
    refused(
        w,
        "iam:GetRole",
        json!({ "RoleName": "db" }),
        "NoSuchEntityException: The role with name db cannot be found.",
    );
    let refusal = ask(w, "iam:AttachRolePolicy", &web(json!({ "PolicyArn": "arn:aws:iam::123456789012:policy/x" })));
    assert!(refusal.unwrap_err().ends_with("policy/x does not exist or is not attachable."));
}

#[test]
fn the_service_linked_role_of_ecs_can_be_created_once() {
    let world = &mut crate::world();
    done(world, "iam:CreateServiceLinkedRole", json!({ "AWSServiceName": "ecs.amazonaws.com" }));
    for (service, suffix, exception, part) in [
        (Some("ecs.amazonaws.com"), None, "InvalidInputException", "AWSServiceRoleForECS has been taken"),
        (Some("ecs.amazonaws.com"), Some("x"), "InvalidInputException", "suffix is not allowed"),
        (Some("example.com"), None, "InvalidInputException", "template for example.com"),
        (None, None, "ValidationError", "must not be null"),
    ] {
        let request = json!({ "AWSServiceName": service, "CustomSuffix": suffix });
        let refusal = ask(world, "iam:CreateServiceLinkedRole", &request).unwrap_err();
        assert!(refusal.starts_with(exception) && refusal.contains(part), "{request}: {refusal}");
    }
}

#[test]
fn strict_names_learn_of_roles() {
    let w = &mut crate::world();
    w.cluster("default");
    let strict = || Command::PutNames(Box::new(drydock_state::row::Names { strict: true, ..Default::default() }));
    w.apply(strict());
    let mut definition = drydock_world::definition("web", 10, 10);
    definition.task_role_arn = Some("arn:aws:iam::123456789012:role/web".to_owned());
    assert!(w.call(&definition).is_err());
    done(w, "iam:CreateRole", role("web"));
    // Also once they are replaced.
    w.apply(strict());
    assert!(w.call(&definition).is_ok());
    done(w, "iam:DeleteRole", web(json!({})));
    assert!(w.call(&definition).is_err());
    done(w, "iam:CreateRole", role("web"));
    w.apply(Command::Reset);
    w.cluster("default");
    assert!(w.call(&definition).is_err(), "it went with all others");
    // The services are still attached.
    done(w, "iam:CreateRole", role("web"));
}

#[test]
fn a_policy_has_versions_and_stays_while_a_role_has_it() {
    let w = &mut with_role(crate::world());
    let (create, arn) =
        (json!({ "PolicyName": "read", "PolicyDocument": READ }), "arn:aws:iam::123456789012:policy/read");
    assert_eq!(done(w, "iam:CreatePolicy", create.clone())["Policy"]["Arn"], arn);
    assert!(ask(w, "iam:CreatePolicy", &create).unwrap_err().contains("A policy called read already exists"));
    let policy = json!({ "PolicyArn": arn });
    done(w, "iam:AttachRolePolicy", web(policy.clone()));

    let next = |is_default: bool| json!({ "PolicyArn": arn, "PolicyDocument": READ, "SetAsDefault": is_default });
    for at in 2..=5 {
        assert_eq!(done(w, "iam:CreatePolicyVersion", next(true))["PolicyVersion"]["VersionId"], format!("v{at}"));
    }
    refused(
        w,
        "iam:CreatePolicyVersion",
        next(true),
        "LimitExceededException: A managed policy can have up to 5 versions.",
    );
    let version = |id: &str| json!({ "PolicyArn": arn, "VersionId": id });
    let found = done(w, "iam:GetPolicyVersion", version("v1"))["PolicyVersion"].take();
    assert!(text(&found, "/Document").starts_with("%7B%22Statement%22%3A%7B") && found["IsDefaultVersion"] == false);

    assert!(ask(w, "iam:DeletePolicyVersion", &version("v5")).is_err());
    for id in ["v1", "v2", "v3", "v4"] {
        done(w, "iam:DeletePolicyVersion", version(id));
    }
    let left = done(w, "iam:ListPolicyVersions", policy.clone())["Versions"].take();
    assert_eq!((&left[0]["VersionId"], left.get(1)), (&json!("v5"), None));
    // A number isn't given a second time, though the newest version has gone.
    for id in ["v6", "v7"] {
        assert_eq!(done(w, "iam:CreatePolicyVersion", next(false))["PolicyVersion"]["VersionId"], id);
        done(w, "iam:DeletePolicyVersion", version(id));
    }

    refused(
        w,
        "iam:DeletePolicy",
        policy.clone(),
        "DeleteConflictException: Cannot delete a policy attached to entities.",
    );
    let listed = done(w, "iam:ListPolicies", json!({}))["Policies"][0].take();
    assert_eq!((&listed["AttachmentCount"], &listed["DefaultVersionId"]), (&json!(1), &json!("v5")));
    done(w, "iam:DetachRolePolicy", web(policy.clone()));
    done(w, "iam:DeletePolicy", policy.clone());
    refused(w, "iam:GetPolicy", policy, "NoSuchEntityException");
}
