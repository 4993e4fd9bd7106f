//! How the permissions of a request follow from its API's declaration.

use drydock_kit::authorization::{ArnForm, Authorization, Permission, Source, last_segment, on, with_plain_number};
use drydock_kit::{SCHEMA_STRICTER, Service};
use drydock_world::{World, scope};
use serde_json::{Value, json};

const JOBS: Authorization = Authorization {
    prefix: "batch",
    action: |operation| if operation == "PeekJob" { "GetJob" } else { operation },
    parts: |request| request.texts("Steps.Action").map(|action| Permission::on(action, "*")).collect(),
    passed_roles: |request| request.roles_within(&["Steps"]),
    dependent: |request| request.texts("Key").map(|key| Permission::on("kms:Decrypt", key)).collect(),
    ..Authorization::new(
        "jobs",
        &[
            on("CreateJob", &[Source::New("job/")]),
            on("StopJob", &[Source::Ids("job/", "Job")]),
            on("Tag*", &[Source::Arns("Resources")]),
            on("ListJobs", &[]),
            on("*Job *Jobs", &[Source::Names("job/", "Job Jobs.Name"), Source::Names("queue/", "Queue")]),
        ],
    )
};
const FILES: Authorization =
    Authorization { arns: ArnForm::Global, ..Authorization::new("files", &[on("*", &[Source::Names("", "Folder")])]) };
static SERVICE: Service = Service { authorization: &[JOBS, FILES], ..Service::new(&[], &[], |_| SCHEMA_STRICTER) };

fn permission(package: &str, operation: &str, fields: &Value) -> Permission {
    Permission::of(&World::with(&[&SERVICE]).state, &scope(), package, operation, fields)
}

fn arn(resource: &str) -> String {
    let scope = scope();
    format!("arn:aws:batch:{}:{}:{resource}", scope.region, scope.account)
}

#[test]
fn the_first_matching_row_gives_the_resources() {
    let foreign = "arn:aws:batch:sa-east-1:444455556666:job/a";
    for (operation, fields, resources) in [
        ("CreateJob", json!({ "Job": "a" }), vec![arn("job/*")]),
        ("GetJob", json!({ "Job": "a", "Queue": "q" }), vec![arn("job/a"), arn("queue/q")]),
        ("GetJob", json!({ "Job": foreign, "Queue": "" }), vec![arn("job/a")]),
        ("GetJobs", json!({ "Jobs": [{ "Name": "a" }, { "Name": "b" }, {}] }), vec![arn("job/a"), arn("job/b")]),
        ("GetJobs", json!({ "Jobs": "a" }), vec!["*".to_owned()]),
        ("StopJob", json!({ "Job": "other/a" }), vec![arn("job/a")]),
        ("TagResource", json!({ "Resources": [foreign] }), vec![arn("job/a")]),
        ("ListJobs", json!({ "Job": "a" }), vec!["*".to_owned()]),
        ("Undeclared", json!({ "Job": "a" }), vec!["*".to_owned()]),
    ] {
        assert_eq!(permission("jobs", operation, &fields).resources, resources, "{operation} {fields}");
    }
    assert_eq!(permission("files", "Read", &json!({ "Folder": "a" })).resources, ["arn:aws:files:::a"]);
}

#[test]
fn the_action_has_the_declared_prefix_and_name() {
    for (package, operation, action) in
        [("jobs", "PeekJob", "batch:GetJob"), ("jobs", "StopJob", "batch:StopJob"), ("other", "Run", "other:Run")]
    {
        let mut permission = permission(package, operation, &json!({}));
        assert_eq!((permission.action.as_str(), permission.action_in_policies()), (action, action));
        permission.policy_action = Some("batch:POST".to_owned());
        assert_eq!(permission.action_in_policies(), "batch:POST");
    }
}

#[test]
fn a_write_needs_its_parts_its_roles_and_the_resources_that_it_uses() {
    let world = World::with(&[&SERVICE]);
    let step = json!({ "Action": "s3:GetObject", "TaskRoleArn": "arn:aws:iam::444455556666:role/task", "Role": "" });
    let fields =
        json!({ "RoleARN": "arn:any", "role": "job", "Key": "key", "Steps": [step], "Tags": { "role": "web" } });
    let named = |permissions: Vec<Permission>| -> Vec<String> {
        let mut lines: Vec<_> = permissions.iter().map(|one| format!("{} {}", one.action, one.resources[0])).collect();
        lines.sort();
        lines
    };
    assert_eq!(named(Permission::of_parts(&world.state, &scope(), "jobs", "CreateJob", &fields)), ["s3:GetObject *"]);
    let dependent = Permission::dependent(&world.state, &scope(), "jobs", "CreateJob", &fields);
    assert_eq!(dependent[0].certain_keys["iam:passedtoservice"], "batch.amazonaws.com");
    let own_role = format!("iam:PassRole arn:aws:iam::{}:role/job", scope().account);
    let expected =
        ["iam:PassRole arn:any", &own_role, "iam:PassRole arn:aws:iam::444455556666:role/task", "kms:Decrypt key"];
    assert_eq!(named(dependent), expected);
}

#[test]
fn other_spellings_of_a_name_are_the_same_resource() {
    assert_eq!(["a", "x/y/a"].map(last_segment), ["a", "a"]);
    let spellings = ["web:01", "web:+1", "web:live", "web"].map(|name| with_plain_number(name.to_owned()));
    assert_eq!(spellings, ["web:1", "web:1", "web:live", "web"]);
}

#[test]
fn a_live_request_has_the_certain_keys_and_those_of_its_fields() {
    let mut permission = permission("jobs", "GetJob", &json!({}));
    permission.certain_keys.insert("batch:queue".to_owned(), "q".to_owned());
    let keys = permission.live_keys().to_record(1_000);
    assert_eq!((&*keys["batch:queue"], &*keys["aws:requestedregion"]), ("q", &*scope().region));
}
