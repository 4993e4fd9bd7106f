//! The example `uploads` on Docker, under `--like-aws`: a browser's upload, a push that the pipeline deploys, and a restart.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::call_in;
use drydock_tests::chromium::Browser;
use drydock_tests::docker::Engine;
use drydock_tests::process::Run;
use drydock_tests::{engines, stage, wait, workspace};
use serde_json::{Value, json};

use crate::stacks::{Up, WAIT};

/// The example's first two instructions need the internet. The test's image has their effect.
fn push(folder: &Path, base: &str, repository: &str, release: &str) -> Result<()> {
    let app = workspace::root().join("examples/uploads/app");
    let dockerfile = std::fs::read_to_string(app.join("Dockerfile"))?;
    let rest = dockerfile.splitn(3, '\n').nth(2).context("the Dockerfile is too short")?;
    let file = folder.join("Dockerfile");
    std::fs::write(&file, format!("FROM {base}\n{rest}"))?;
    let argument = format!("RELEASE={release}");
    let build = ["build", "--network", "none", "--build-arg", &argument, "--tag", repository, "--file"];
    Run::of(Command::new("docker").args(build).arg(file).arg(app))?.ok()?;
    Run::of(Command::new("docker").args(["push", repository]))?.ok()?;
    Run::of(Command::new("docker").args(["rmi", repository]))?.ok().map(drop)
}

fn curl(url: &str) -> Command {
    let mut command = Command::new("curl");
    command.args(["-fsS", "--noproxy", "*", "-m", "30", url]);
    command
}

fn get(url: &str) -> Result<Value> {
    Ok(Run::of(&mut curl(url))?.ok()?.parse()?)
}

/// Makes the requests of the page's script, and waits until the worker and the function have seen the file.
async fn upload(origin: &str, name: &str) -> Result<Value> {
    let (form, _) = wait::until("the page gets a form", WAIT, async || get(&format!("{origin}/form"))).await?;
    let url = form["url"].as_str().filter(|url| url.contains(".localhost:")).with_context(|| form.to_string())?;
    let mut post = curl(url);
    post.args([
        "-i",
        "-H",
        &format!("Origin: {origin}"),
        "-H",
        "Sec-Fetch-Site: cross-site",
        "-H",
        "Sec-Fetch-Mode: cors",
    ]);
    for (field, value) in form["fields"].as_object().context("no fields")? {
        post.args(["--form-string", &format!("{field}={}", value.as_str().context("no text")?)]);
    }
    let response = Run::of(post.args(["-F", &format!("file=hello;filename={name}")]))?.ok()?;
    ensure!(response.to_lowercase().contains(&format!("access-control-allow-origin: {origin}")), "{response}");
    listed(origin, name).await
}

/// Unlike curl, a browser enforces the bucket's CORS rules, and runs the page's own script.
async fn upload_in_browser(folder: &Path, origin: &str) -> Result<()> {
    let file = folder.join("q & a.pdf");
    std::fs::write(&file, vec![b'x'; 3_000_000])?;
    let mut browser = Browser::start(folder).await?;
    browser.open(origin).await?;
    let input = browser.call("Runtime.evaluate", json!({ "expression": "document.querySelector('input')" })).await?;
    let choice = json!({ "objectId": input["result"]["objectId"], "files": [file] });
    browser.call("DOM.setFileInputFiles", choice).await?;
    browser.shows("[role=status]", &["q & a.pdf was uploaded."]).await?;
    browser.shows("tbody", &["q & a.pdf", "3000000", "application/pdf"]).await?;
    browser.close().await
}

async fn listed(origin: &str, name: &str) -> Result<Value> {
    let found = wait::until("the page lists the file with its media type", WAIT, async || {
        let files = get(&format!("{origin}/files"))?;
        let mut complete = files.as_array().context("no list")?.iter().filter(|file| file["mediaType"].is_string());
        complete.find(|file| file["name"] == name).cloned().with_context(|| files.to_string())
    });
    Ok(found.await?.0)
}

async fn has_succeeded(up: &Up, executions: usize) -> Result<()> {
    let ended = wait::until("the pipeline's execution ends", WAIT, async || {
        let target = "CodePipeline_20150709.ListPipelineExecutions";
        let mut listed =
            call_in(&up.aws, "us-east-1/codepipeline", target, &json!({ "pipelineName": "uploads" }))?.json()?;
        let mut all = listed["pipelineExecutionSummaries"].take();
        ensure!(all.as_array().map(Vec::len) == Some(executions) && all[0]["status"] != "InProgress", "{all}");
        Ok(all[0].take())
    });
    let (latest, _) = ended.await?;
    ensure!(latest["status"] == "Succeeded", "{latest}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs chromium, curl, docker, engines"]
async fn an_upload_reaches_the_function_before_and_after_a_deployment_and_a_restart() -> Result<()> {
    let image = engines::image()?;
    let folder = tempfile::TempDir::with_prefix_in("uploads-", stage::scratch())?;
    let runtime = format!("--engine-image=python3.13={image}");
    let flags = [
        "--like-aws",
        "--runtime=docker",
        "--controllers=1",
        "--instance-cpu=2048",
        "--instance-memory=4096",
        &runtime,
    ];
    let (up, running) = Up::start(folder.path(), &flags).await?;
    let target = "AmazonEC2ContainerRegistry_V20150921.CreateRepository";
    let created = call_in(&up.aws, "us-east-1/ecr", target, &json!({ "repositoryName": "uploads" }))?.json()?;
    let repository = created["repository"]["repositoryUri"].as_str().with_context(|| created.to_string())?;
    push(folder.path(), &image, repository, "1")?;
    let template = workspace::root().join("examples/uploads/template.yaml").display().to_string();
    let builder = format!("BuildImage={image}");
    let printed =
        up.drydock(&["stack", "deploy", "uploads", "-f", &template, "-p", "Visitors=0.0.0.0/0", "-p", &builder])?;
    let origin = printed.lines().find_map(|line| line.trim().strip_prefix("Url ")?.split_whitespace().next());
    let origin = origin.with_context(|| printed.clone())?;
    has_succeeded(&up, 1).await?;

    let first = upload(origin, "a note.txt").await?;
    assert_eq!([&first["bytes"], &first["release"], &first["mediaType"]], ["5", "1", "text/plain"]);
    upload_in_browser(folder.path(), origin).await?;
    push(folder.path(), &image, repository, "2")?;
    has_succeeded(&up, 2).await?;
    assert_eq!(upload(origin, "second.html").await?["release"], "2");
    crate::false_alarms::ensure_none(&mut up.command())?;

    running.terminate(WAIT).await?;
    std::fs::remove_file(up.folder.with_extension("log"))?;
    let (up, running) = Up::start(folder.path(), &flags).await?;
    assert_eq!(listed(origin, "a note.txt").await?, first);
    assert_eq!(upload(origin, "third.png").await?["release"], "2");
    has_succeeded(&up, 2).await?;
    running.terminate(WAIT).await?;
    Engine::reach()?.remove_images("000000000000.dkr.ecr.us-east-1.amazonaws.com/uploads").map(drop)
}
