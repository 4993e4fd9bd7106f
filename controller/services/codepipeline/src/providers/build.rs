//! CodeBuild. The build itself reads and writes the artifacts, as its own role.

use drydock_kit::resources::{items, read, text};
use drydock_model::builds::EXPORTS_FILE;
use serde_json::{Value, json};

use super::job::parse;
use super::{Job, Progress, Stop, Success};
use crate::artifacts::{Access, read_s3};
use crate::present;
use crate::proto::state::PipelineArtifact;

fn request(job: &Job<'_>, project: &str, exports: Option<&PipelineArtifact>) -> Progress<Value> {
    let source = job.input(job.optional("PrimarySource"))?;
    let named = |artifact: &PipelineArtifact| (artifact.name.clone(), job.location(artifact));
    let secondary_sources: Value =
        job.action.inputs.iter().filter(|input| input.name != source.name).map(named).collect();
    let mut pipeline = json!({
        "name": job.execution.pipeline, "revision": present(&source.revision), "source": job.location(source),
        "secondary_sources": secondary_sources, "exports": exports.map(|exports| job.location(exports)),
    });
    match job.action.outputs.as_slice() {
        [only] => pipeline["artifacts"] = job.location(only).into(),
        several => pipeline["secondary_artifacts"] = several.iter().map(named).collect(),
    }
    let mut request = json!({
        "projectName": project, "sourceTypeOverride": "CODEPIPELINE", "artifactsOverride": { "type": "CODEPIPELINE" },
        "sourceVersion": job.s3_arn(&job.location(source)), "drydockPipeline": pipeline,
    });
    if let Some(variables) = job.optional("EnvironmentVariables") {
        request["environmentVariablesOverride"] = parse("EnvironmentVariables", variables)?;
    }
    if let Some(buildspec) = job.optional("BuildspecOverride") {
        request["buildspecOverride"] = buildspec.into();
    }
    Ok(request)
}

fn await_success(job: &Job<'_>, id: &str) -> Progress {
    let found = read(&job.query, "codebuild:BatchGetBuilds", &json!({ "ids": [id] }))?;
    let build = &found["builds"][0];
    match build["buildStatus"].as_str() {
        Some("SUCCEEDED") => Ok(()),
        Some("IN_PROGRESS") => Err(Stop::Wait),
        Some(status) => {
            let mut message = format!("Build terminated with state: {status}.");
            if let Some(phase) = items(&build["phases"]).iter().find(|phase| phase["phaseStatus"] != "SUCCEEDED") {
                message += &format!(
                    " Phase: {}, Message: {}",
                    text(&phase["phaseType"]),
                    text(&phase["contexts"][0]["message"])
                );
            }
            Err(Stop::Failed(message))
        }
        None => Err(Stop::Failed(format!("The build {id} no longer exists."))),
    }
}

pub(super) fn run(job: &Job<'_>) -> Progress<Success> {
    if job.optional("BatchEnabled").is_some_and(|enabled| enabled.eq_ignore_ascii_case("true")) {
        return Err(Stop::Failed("Drydock doesn't support batch builds.".to_owned()));
    }
    let project = job.required("ProjectName")?;
    // The exported variables lie beside an artifact, where the build's role is likeliest to have access.
    let neighbour = job.action.outputs.first().unwrap_or(job.input(None)?);
    let exports =
        PipelineArtifact { key: format!("{}.{}", neighbour.key, job.action.id), ..PipelineArtifact::default() };
    let wanted_exports = job.declared.namespace.as_deref().and_then(present).map(|_| &exports);
    let id = text(&job.call("codebuild", "StartBuild", &request(job, project, wanted_exports)?)?["build"]["id"]);
    job.identify(&id)?;
    let project_arn = if project.starts_with("arn:") {
        project.to_owned()
    } else {
        job.arn("codebuild", &format!("project/{project}"))
    };
    let has_exports = job.observe("codebuild:BatchGetBuilds", &project_arn, &|| {
        await_success(job, &id)?;
        Ok(read_s3(&job.query, "GetObject", &json!({ "Bucket": job.action.bucket, "Key": exports.key })).is_ok().into())
    })?;
    if has_exports != true {
        return Ok(Success::default());
    }
    let variables = parse(EXPORTS_FILE, &job.access(&exports.key, EXPORTS_FILE, Access::Read)?)?;
    Ok(Success { variables, ..Success::default() })
}
