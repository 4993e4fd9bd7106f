//! The CDK's cloud assembly: its stacks in the order of their dependencies, and their assets.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::programs::{self, Purpose};
use drydock_client::tables;
use drydock_kit::resources::{entries, items, text};
use drydock_proto::control::{StatusRequest, StatusResponse};
use http::Uri;
use serde_json::{Value, json};

use super::assets;
use super::source::{self, Wanted, wrong};

/// Stages can be nested this deep.
const STAGES_MAX: usize = 8;

/// An image asset.
#[derive(Debug)]
pub(super) struct Image {
    folder: PathBuf,
    /// The asset's `source`, which says how to build the image.
    source: Value,
    repository: String,
    tag: String,
    /// The name that the template uses.
    name: String,
    /// The path in the cluster's registry.
    path: String,
}

/// A file or a folder that a stack expects in S3.
#[derive(Debug)]
pub(super) struct FileAsset {
    pub(super) path: PathBuf,
    pub(super) needs_zip: bool,
    pub(super) bucket: String,
    pub(super) key: String,
}

/// A stack of a manifest.
struct Artifact {
    folder: PathBuf,
    id: String,
    manifest: Value,
}

fn read_json(path: &Path) -> Result<Value, Failure> {
    serde_json::from_str(&source::read(path)?).map_err(|error| wrong(path, error))
}

impl Artifact {
    fn own(&self) -> &Value {
        &self.manifest["artifacts"][&self.id]
    }

    fn name(&self) -> String {
        self.own()["properties"]["stackName"].as_str().unwrap_or(&self.id).to_owned()
    }

    /// The manifests of the stack's assets.
    fn assets(&self) -> Result<Vec<Value>, Failure> {
        let dependencies = items(&self.own()["dependencies"]).iter().map(|id| &self.manifest["artifacts"][text(id)]);
        let manifests = dependencies.filter(|artifact| artifact["type"] == "cdk:asset-manifest");
        manifests.map(|manifest| read_json(&self.folder.join(text(&manifest["properties"]["file"])))).collect()
    }

    fn needs(&self, other: &Self) -> bool {
        self.folder == other.folder && items(&self.own()["dependencies"]).contains(&other.id.as_str().into())
    }
}

/// The stacks of an assembly and of its stages.
fn stacks(folder: &Path, depth: usize) -> Result<Vec<Artifact>, Failure> {
    let (manifest, mut all) = (read_json(&folder.join("manifest.json"))?, Vec::new());
    for (id, artifact) in entries(&manifest["artifacts"]) {
        match artifact["type"].as_str() {
            Some("aws:cloudformation:stack") => {
                all.push(Artifact { folder: folder.to_owned(), id: id.clone(), manifest: manifest.clone() })
            }
            Some("cdk:cloud-assembly") if depth < STAGES_MAX => {
                all.extend(stacks(&folder.join(text(&artifact["properties"]["directoryName"])), depth + 1)?)
            }
            _ => {}
        }
    }
    Ok(all)
}

/// All stacks, or one with its dependencies, in the order of their deployment.
fn ordered(folder: &Path, only: Option<&str>) -> Result<Vec<Artifact>, Failure> {
    let (mut left, mut ordered) = (stacks(folder, 0)?, Vec::<Artifact>::new());
    // A stack is looked at after all stacks that need it.
    while let Some(at) = left.iter().rposition(|one| !left.iter().any(|other| other.needs(one))) {
        let one = left.remove(at);
        if only.is_none_or(|name| name == one.name() || one.own()["displayName"] == name)
            || ordered.iter().any(|other| other.needs(&one))
        {
            ordered.push(one);
        }
    }
    if ordered.is_empty() || !left.is_empty() {
        let why = if left.is_empty() {
            format!("there is no stack {}", only.unwrap_or_default())
        } else {
            "the stacks depend on each other".to_owned()
        };
        return Err(wrong(folder, why.trim_end()));
    }
    ordered.reverse();
    Ok(ordered)
}

/// The stacks to deploy, with their assets.
pub async fn read(context: &Context, folder: &Path, only: Option<&str>) -> Result<Vec<Wanted>, Failure> {
    let manifest = read_json(&folder.join("manifest.json"))?;
    if let Some(missing) = items(&manifest["missing"]).first() {
        return Err(wrong(
            folder,
            format!(
                "the app needs the context value {}. Add it to cdk.context.json, and synthesize again",
                missing["key"]
            ),
        ));
    }
    let artifacts = ordered(folder, only)?;
    let status = context.client.ask(Kind::Read, StatusRequest {}).await?;
    artifacts.iter().map(|artifact| for_cluster(context, &status, artifact)).collect()
}

/// The stacks without their assets, which needs no cluster.
pub fn read_templates(context: &Context, folder: &Path, only: Option<&str>) -> Result<Vec<Wanted>, Failure> {
    ordered(folder, only)?.iter().map(|artifact| templates(context, artifact)).collect()
}

fn templates(context: &Context, artifact: &Artifact) -> Result<Wanted, Failure> {
    let properties = &artifact.own()["properties"];
    let environment = text(&artifact.own()["environment"]);
    let (account, region) = environment.trim_start_matches("aws://").split_once('/').unwrap_or_default();
    let is_known = |part: &&str| !part.is_empty() && !part.starts_with("unknown-");
    let region = Some(region).filter(is_known).or(context.client.region());
    let context = Context { client: context.client.in_region(region)?, ..context.clone() };
    let mut wanted =
        Wanted::read(context, artifact.name(), &artifact.folder.join(text(&properties["templateFile"])), false)?;
    wanted.account = Some(account).filter(is_known).map(str::to_owned);
    wanted.tags = entries(&properties["tags"]).map(|(key, value)| (key.clone(), text(value))).collect();
    for assets in artifact.assets()? {
        for (path, file) in file_assets(&assets).filter(|(path, _)| path.ends_with(".nested.template.json")) {
            let path = artifact.folder.join(path);
            let body = source::read(&path)?;
            for (_, place) in entries(&file["destinations"]) {
                wanted.files.insert(text(&place["objectKey"]), body.clone());
                wanted.paths.insert(text(&place["objectKey"]), path.display().to_string());
            }
        }
    }
    Ok(wanted)
}

/// The assets that are single files, each with its path.
fn file_assets(assets: &Value) -> impl Iterator<Item = (String, &Value)> {
    let files = entries(&assets["files"]).filter(|(_, file)| file["source"]["packaging"] == "file");
    files.map(|(_, file)| (text(&file["source"]["path"]), file))
}

fn for_cluster(context: &Context, status: &StatusResponse, artifact: &Artifact) -> Result<Wanted, Failure> {
    let folder = &artifact.folder;
    let mut wanted = templates(context, artifact)?;
    if let Some(account) = wanted.account.as_ref().filter(|account| **account != status.account_id) {
        let why = format!(
            "the stack {} is for the account {account}, but the cluster's account is {}",
            wanted.name, status.account_id
        );
        return Err(wrong(folder, why));
    }
    let region = wanted.context.client.region().unwrap_or(&status.region);
    let in_environment =
        |name: &Value| text(name).replace("${AWS::AccountId}", &status.account_id).replace("${AWS::Region}", region);
    for assets in artifact.assets()? {
        for (_, file) in entries(&assets["files"]) {
            // The stack's own template goes with the request.
            if file["source"]["path"] == artifact.own()["properties"]["templateFile"] {
                continue;
            }
            let path = file["source"]["path"].as_str();
            let path = path.ok_or_else(|| {
                wrong(folder, "a file asset has no path. Use `cdk deploy` for assets that a command builds")
            })?;
            for (_, place) in entries(&file["destinations"]) {
                // A nested template goes with the request too, so it needs no bucket.
                if path.ends_with(".nested.template.json") && place["bucketName"].is_null() {
                    continue;
                }
                wanted.file_assets.push(FileAsset {
                    path: folder.join(path),
                    needs_zip: file["source"]["packaging"] == "zip",
                    bucket: in_environment(&place["bucketName"]),
                    key: in_environment(&place["objectKey"]),
                });
            }
        }
        for (_, image) in entries(&assets["dockerImages"]) {
            for (_, place) in entries(&image["destinations"]) {
                let repository = in_environment(&place["repositoryName"]);
                let (tag, source) = (text(&place["imageTag"]), image["source"].clone());
                let name = format!("{}.dkr.ecr.{region}.amazonaws.com/{repository}:{tag}", status.account_id);
                let path = if region == status.region {
                    format!("{repository}:{tag}")
                } else {
                    format!("{region}/{repository}:{tag}")
                };
                wanted.images.push(Image {
                    folder: folder.join(text(&source["directory"])),
                    source,
                    repository,
                    tag,
                    name,
                    path,
                });
            }
        }
    }
    Ok(wanted)
}

/// Runs Docker's own command, which knows the user's builders and logins.
async fn docker(wanted: &Wanted, folder: &Path, arguments: &[String]) -> Result<(), Failure> {
    let secrets = arguments.iter().map(String::as_str).filter(|argument| argument.starts_with("--secret="));
    let mut command = programs::async_command("docker", Purpose::Docker);
    command.envs(programs::named_in(&secrets.collect::<Vec<_>>().join(" ")));
    command.envs(wanted.docker_variables.iter().cloned());
    let status =
        command.args(arguments).current_dir(folder).stdin(Stdio::null()).stdout(std::io::stderr()).status().await;
    match status.map_err(|error| {
        Failure::Other(format!("the image asset in {} needs the command docker: {error}", folder.display()))
    })? {
        status if status.success() => Ok(()),
        status => Err(Failure::Other(format!("docker {} has failed with {status}", arguments[0]))),
    }
}

fn build_arguments(image: &Image, pushed: &str) -> Vec<String> {
    let options = [
        ("dockerFile", "file"),
        ("dockerBuildTarget", "target"),
        ("networkMode", "network"),
        ("platform", "platform"),
        ("dockerBuildSsh", "ssh"),
    ];
    let options =
        options.into_iter().filter_map(|(field, flag)| Some(format!("--{flag}={}", image.source[field].as_str()?)));
    let maps = [
        ("dockerBuildArgs", "--build-arg="),
        ("dockerBuildSecrets", "--secret=id="),
        ("dockerBuildContexts", "--build-context="),
    ];
    let maps = maps.into_iter().flat_map(|(field, flag)| {
        let separator = if field == "dockerBuildSecrets" { ',' } else { '=' };
        entries(&image.source[field]).map(move |(name, value)| format!("{flag}{name}{separator}{}", text(value)))
    });
    let tags = [&image.name, pushed].map(|name| format!("--tag={name}"));
    ["build".to_owned()].into_iter().chain(tags).chain(options).chain(maps).chain([".".to_owned()]).collect()
}

/// Gives the cluster the assets that it doesn't have yet.
pub(super) async fn publish(wanted: &Wanted) -> Result<(), Failure> {
    for file in &wanted.file_assets {
        let content = || if file.needs_zip { assets::zip(&file.path) } else { assets::read(&file.path) };
        assets::upload(&wanted.context.client, &file.bucket, &file.key, content).await?;
    }
    push_images(wanted).await
}

/// Builds and pushes the images that the cluster's registry doesn't have yet.
async fn push_images(wanted: &Wanted) -> Result<(), Failure> {
    let ecr = async |kind, operation, request: Value| {
        tables::call(&wanted.context.client, kind, "ecr", operation, &request).await
    };
    for image in &wanted.images {
        match ecr(
            Kind::Read,
            "DescribeImages",
            json!({ "repositoryName": image.repository, "imageIds": [{ "imageTag": image.tag }] }),
        )
        .await
        {
            Err(Failure::Ecs { exception, .. }) if exception == "RepositoryNotFoundException" => {
                ecr(Kind::Once, "CreateRepository", json!({ "repositoryName": image.repository })).await?;
            }
            Err(Failure::Ecs { .. }) => {}
            found => {
                found?;
                continue;
            }
        }
        let url =
            ecr(Kind::Read, "GetAuthorizationToken", json!({})).await?["authorizationData"][0]["proxyEndpoint"].clone();
        let host = url
            .as_str()
            .and_then(|url| url.parse::<Uri>().ok()?.into_parts().authority)
            .ok_or_else(|| Failure::Other("the controller has no AWS port, and therefore no registry".to_owned()))?;
        let pushed = format!("{host}/{}", image.path);
        docker(wanted, &image.folder, &build_arguments(image, &pushed)).await?;
        docker(wanted, &image.folder, &["push".to_owned(), pushed]).await?;
    }
    Ok(())
}
