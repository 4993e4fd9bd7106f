//! IAM's recorded resources: OpenID Connect providers and users.

use drydock_world::{done, refused};
use serde_json::json;

const DOCUMENT: &str = r#"{"Statement":[{"Effect":"Allow","Action":"ecs:*","Resource":"*"}]}"#;

#[test]
fn a_provider_is_named_after_its_url() {
    let w = &mut crate::world();
    refused(w, "iam:CreateOpenIDConnectProvider", json!({ "Url": "ci.example.com" }), "ValidationError");
    let create = json!({ "Url": "https://ci.example.com/a", "ClientIDList": ["one"] });
    let arn = done(w, "iam:CreateOpenIDConnectProvider", create.clone())["OpenIDConnectProviderArn"].take();
    assert_eq!(arn, "arn:aws:iam::123456789012:oidc-provider/ci.example.com/a");
    refused(w, "iam:CreateOpenIDConnectProvider", create, "EntityAlreadyExistsException");
    let foreign = json!({ "OpenIDConnectProviderArn": "arn:aws:iam::999999999999:oidc-provider/ci.example.com/a" });
    refused(w, "iam:DeleteOpenIDConnectProvider", foreign, "NoSuchEntityException");
    let client = |id: &str| json!({ "OpenIDConnectProviderArn": arn, "ClientID": id });
    done(w, "iam:AddClientIDToOpenIDConnectProvider", client("two"));
    done(w, "iam:RemoveClientIDFromOpenIDConnectProvider", client("one"));
    let found = done(w, "iam:GetOpenIDConnectProvider", json!({ "OpenIDConnectProviderArn": arn }));
    assert_eq!((&found["Url"], &found["ClientIDList"]), (&json!("ci.example.com/a"), &json!(["two"])));
}

#[test]
fn an_attached_policy_holds_its_user_and_is_held_itself() {
    let w = &mut crate::world();
    let user = done(w, "iam:CreateUser", json!({ "UserName": "Deployer", "Path": "/ci/" }))["User"].take();
    assert_eq!(user["Arn"], "arn:aws:iam::123456789012:user/ci/Deployer");
    refused(w, "iam:CreateUser", json!({ "UserName": "deployer" }), "EntityAlreadyExistsException");
    refused(w, "iam:CreateUser", json!({ "UserName": "a b" }), "ValidationError");
    let arn = "arn:aws:iam::123456789012:policy/deploy";
    let attachment = json!({ "UserName": "Deployer", "PolicyArn": arn });
    refused(w, "iam:AttachUserPolicy", attachment.clone(), "NoSuchEntityException");
    done(w, "iam:CreatePolicy", json!({ "PolicyName": "deploy", "PolicyDocument": DOCUMENT }));
    done(w, "iam:AttachUserPolicy", attachment.clone());
    for (prefix, count) in [("/", 1), ("/service-role/", 0)] {
        let listed = done(w, "iam:ListAttachedUserPolicies", json!({ "UserName": "Deployer", "PathPrefix": prefix }));
        assert_eq!(listed["AttachedPolicies"].as_array().map_or(0, Vec::len), count, "{listed}");
    }

    let policy = json!({ "PolicyArn": arn });
    assert_eq!(done(w, "iam:ListEntitiesForPolicy", policy.clone())["PolicyUsers"][0]["UserName"], "Deployer");
    refused(w, "iam:DeletePolicy", policy.clone(), "DeleteConflictException");
    refused(w, "iam:DeleteUser", json!({ "UserName": "Deployer" }), "DeleteConflictException");
    done(w, "iam:DetachUserPolicy", attachment);
    done(w, "iam:DeletePolicy", policy);
    done(w, "iam:DeleteUser", json!({ "UserName": "Deployer" }));
}

#[test]
fn the_secret_of_an_access_key_is_shown_once() {
    let w = &mut crate::world();
    let user = json!({ "UserName": "ci" });
    refused(w, "iam:CreateAccessKey", user.clone(), "NoSuchEntityException");
    done(w, "iam:CreateUser", user.clone());
    let key = done(w, "iam:CreateAccessKey", user.clone())["AccessKey"].take();
    assert_eq!(key["SecretAccessKey"].as_str().unwrap().len(), 40);
    let listed = done(w, "iam:ListAccessKeys", user)["AccessKeyMetadata"][0].take();
    assert_eq!((&listed["AccessKeyId"], listed.get("SecretAccessKey")), (&key["AccessKeyId"], None));
    let of = |user: &str| json!({ "UserName": user, "AccessKeyId": key["AccessKeyId"] });
    refused(w, "iam:DeleteAccessKey", of("other"), "NoSuchEntityException");
    done(w, "iam:DeleteAccessKey", of("CI"));
}
