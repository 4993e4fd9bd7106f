//! The table of projects and their webhooks, and the CloudFormation type of projects.

use drydock_kit::resources::{ResourceType, Run, Step, camel};
use drydock_kit::table::rows::{items, set, text};
use drydock_kit::table::{
    Answered, Change, Decided, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging,
};
use drydock_kit::table::{WHOLE, changes};
use drydock_kit::{AwsError, Protocol};
use serde_json::{Value, json};

use crate::{INVALID, LIMIT, MISSING, builds, invalid};

pub(crate) const PROJECT: &str = "project";
const WEBHOOK: &str = "webhook";
const A_PROJECT: &str = r#"{ "project": "{*}" }"#;
const A_WEBHOOK: &str = r#"{ "webhook": "{*}" }"#;

pub(crate) static TABLE: Table = Table {
    name: "codebuild",
    title: "CodeBuild",
    endpoint: Endpoint::new(&[Protocol::Cbor, Protocol::Json11], "codebuild", "CodeBuild_20161006."),
    kinds: &[
        Kind {
            name: PROJECT,
            key: &["projectName|name|projectArn"],
            canonical: |_, name| name.rsplit_once(":project/").map_or(name, |(_, name)| name).to_owned(),
            made: r#"{ "arn": "arn:{partition}:codebuild:{region}:{account}:project/{name}", "created": "{now}" }"#,
            defaults: r#"{
                "timeoutInMinutes": 60, "queuedTimeoutInMinutes": 480, "projectVisibility": "PRIVATE", "cache": { "type": "NO_CACHE" },
                "encryptionKey": "arn:{partition}:kms:{region}:{account}:alias/aws/s3",
                "environment": { "environmentVariables": [], "privilegedMode": false, "imagePullCredentialsType": "CODEBUILD" }
            }"#,
            changed: r#"{ "lastModified": "{now}" }"#,
            completed: complete,
            arn: "arn",
            shown_tags: "tags",
            missing: (MISSING, "Project cannot be found: arn:{partition}:codebuild:{region}:{account}:project/{key}"),
            exists: ("ResourceAlreadyExistsException", "Project already exists: {arn}"),
            acts: true,
            promises: "see [Builds and pipelines](builds.md)",
            ..Kind::PLAIN
        },
        Kind {
            name: WEBHOOK,
            key: &["projectName"],
            made: r#"{ "url": "https://webhooks.invalid/{hex16}", "payloadUrl": "https://webhooks.invalid/{hex32}", "status": "ACTIVE" }"#,
            missing: (MISSING, "The project {key} has no webhook."),
            exists: ("ResourceAlreadyExistsException", "The project {projectName} already has a webhook."),
            of: Some(PROJECT),
            promises: "no push starts a build",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::added("CreateProject", Does::Create, PROJECT, A_PROJECT),
        Operation::added("UpdateProject", Does::Decide(update), PROJECT, "{}"),
        Operation::added(
            "UpdateProjectVisibility",
            Does::Change,
            PROJECT,
            r#"{ "projectArn": "{arn}", "projectVisibility": "{projectVisibility}" }"#,
        ),
        Operation::added("DeleteProject", Does::Forget, PROJECT, "{}").then(builds::project_deleted),
        Operation::new("BatchGetProjects", Does::Answer(get_projects), PROJECT, "{}"),
        Operation::new("ListProjects", Does::List, PROJECT, r#"{ "projects": ["{name}"] }"#),
        Operation::added("StartBuild", Does::Apply(builds::start), PROJECT, "{}"),
        Operation::added("StopBuild", Does::Apply(builds::stop), PROJECT, "{}"),
        Operation::new("BatchGetBuilds", Does::Answer(builds::get), PROJECT, "{}"),
        Operation::new("ListBuilds", Does::Answer(builds::list), PROJECT, "{}"),
        Operation::new("ListBuildsForProject", Does::Answer(builds::list), PROJECT, "{}"),
        Operation::added("CreateWebhook", Does::Create, WEBHOOK, A_WEBHOOK),
        Operation::added("UpdateWebhook", Does::Change, WEBHOOK, A_WEBHOOK).forgets(&["rotateSecret"]),
        Operation::added("DeleteWebhook", Does::Delete, WEBHOOK, "{}"),
    ],
    tagging: Tagging {
        arn: "arn",
        pair: Some(("key", "value")),
        keys: "",
        missing: (MISSING, "Project cannot be found: {arn}"),
    },
    pages: Pages { size: "", from: "nextToken", next: "nextToken" },
    invalid: INVALID,
    limit: LIMIT,
};

pub(crate) const TYPES: &[ResourceType] = &[ResourceType::new("AWS::CodeBuild::Project", put_project, |run| {
    run.remove("codebuild:DeleteProject", json!({ "name": run.id() }))
})
.named("Name", 150)];

fn complete(_: &Records<'_>, project: &mut Members) -> Result<(), AwsError> {
    let name = text(project, "name");
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
        return Err(invalid("Invalid project name: it can have only letters, digits, dashes and underscores."));
    }
    let has_badge = project.get("badgeEnabled") == Some(&Value::Bool(true));
    project.insert("badge".to_owned(), json!({ "badgeEnabled": has_badge }));
    // An update removes these settings by these values.
    project.retain(|name, value| match &**name {
        "concurrentBuildLimit" => *value != -1,
        "vpcConfig" | "buildBatchConfig" => *value != json!({}),
        _ => true,
    });
    let variables = project.get_mut("environment").and_then(|all| all.get_mut("environmentVariables")?.as_array_mut());
    for variable in variables.into_iter().flatten().filter_map(Value::as_object_mut) {
        variable.entry("type").or_insert("PLAINTEXT".into());
    }
    Ok(())
}

/// Unlike the updates of other services, this update also replaces the tags.
fn update(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (mut changes, mut project) =
        changes::decide(*records, &Operation::added("", Does::Change, PROJECT, WHOLE), given)?;
    if let (Some(Change::Put(_, row)), Some(tags)) = (changes.first_mut(), given.get("tags")) {
        row.tags = changes::take_tags(records, &mut given.clone())?;
        project.insert("tags".to_owned(), tags.clone());
    }
    Ok((changes, set(json!({ "project": project }))))
}

#[allow(clippy::unnecessary_wraps, reason = "the signature of an operation")]
fn get_projects(records: &Records<'_>, given: &Members) -> Answered {
    let (kind, mut found, mut missing) = (records.kind(PROJECT), Vec::new(), Vec::new());
    for name in items(given, "names") {
        let Ok((_, record)) = records.named(kind, &set(json!({ "name": name }))) else {
            missing.push(name);
            continue;
        };
        let mut project = records.shown(kind, &record);
        let webhook = records.named(records.kind(WEBHOOK), &set(json!({ "projectName": project["name"] })));
        project.extend(webhook.ok().map(|(_, webhook)| ("webhook".to_owned(), webhook.members.into())));
        found.push(project);
    }
    Ok(set(json!({ "projects": found, "projectsNotFound": missing })))
}

fn put_project(run: &Run<'_>) -> Step {
    let fields = "Description Source SecondarySources SourceVersion Artifacts SecondaryArtifacts Cache Environment ServiceRole \
        TimeoutInMinutes QueuedTimeoutInMinutes EncryptionKey VpcConfig BadgeEnabled LogsConfig FileSystemLocations BuildBatchConfig \
        ConcurrentBuildLimit AutoRetryLimit";
    let removable = json!({ "Name": run.name, "VpcConfig": {}, "ConcurrentBuildLimit": -1, "TimeoutInMinutes": 60, "Description": "" });
    let mut request = camel(&run.request(fields, removable));
    if let Some(source) = request["source"].as_object_mut()
        && let Some(buildspec) = source.remove("buildSpec")
    {
        source.insert("buildspec".to_owned(), buildspec);
    }
    request["tags"] = run.tags().iter().map(|(key, value)| json!({ "key": key, "value": value })).collect();
    let mut stored =
        run.call(if run.is_new() { "codebuild:CreateProject" } else { "codebuild:UpdateProject" }, request)?;
    run.created(run.name, "Id");
    run.set("Arn", stored["project"]["arn"].take());
    Ok(())
}
