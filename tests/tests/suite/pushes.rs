//! The cluster's own registry: on the wire, with Docker's client, and as tasks get their images from it.

use std::process::Command;

use anyhow::{Context as _, Result};
use drydock_proto::ecs;
use drydock_tests::aws_clients::client;
use drydock_tests::cluster::{Cluster, Member, Options};
use drydock_tests::docker::{Engine, busybox};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::Run;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::buckets::{ask, run, s3, sha256};
use crate::containers::{clean_up, engine};

pub(crate) async fn ecr(member: &Member, operation: &str, request: Value) -> Result<Value> {
    let target = format!("X-Amz-Target: AmazonEC2ContainerRegistry_V20150921.{operation}");
    Ok(serde_json::from_slice(&ask(member, "POST /", &[&target], request.to_string().as_bytes()).await?.body)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn layers_are_uploaded_mounted_and_deleted() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let one = &cluster.controllers[0];
    ecr(one, "CreateRepository", json!({ "repositoryName": "aa" })).await?;
    let made =
        ecr(one, "CreateRepository", json!({ "repositoryName": "b/blobs", "imageTagMutability": "IMMUTABLE" })).await?;
    assert_eq!(made["repository"]["repositoryUri"], format!("{}/b/blobs", one.aws_address));
    let begun = ask(one, "POST /v2/aa/blobs/uploads/", &[], b"").await?;
    let upload = begun.header("location").context("a location")?;
    let [layer, other] = [b"layer", b"other"].map(|bytes| format!("sha256:{}", sha256(bytes)));
    let manifest = json!({ "schemaVersion": 2, "config": { "digest": layer, "size": 5 } }).to_string();
    let digest = format!("sha256:{}", sha256(manifest.as_bytes()));
    let signature = json!({
        "schemaVersion": 2, "config": { "digest": layer, "size": 5 }, "artifactType": "signature", "subject": { "digest": digest },
    })
    .to_string();
    let attached = format!("sha256:{}", sha256(signature.as_bytes()));
    for (first, headers, body, status, part) in [
        ("POST /v2/none/blobs/uploads/", &[][..], "", 404, "NAME_UNKNOWN"),
        (&format!("PATCH {upload}"), &["Content-Range: 0-2"], "lay", 202, "range: 0-2"),
        (&format!("PATCH {upload}"), &["Content-Range: 0-2"], "lay", 416, "range: 0-2"),
        (&format!("PUT {upload}?digest={layer}"), &[], "er", 201, &layer),
        (&format!("PATCH {upload}"), &[], "more", 404, "BLOB_UPLOAD_UNKNOWN"),
        (&format!("POST /v2/aa/blobs/uploads/?digest={other}"), &[], "wrong", 400, "DIGEST_INVALID"),
        (&format!("GET /v2/aa/blobs/{other}"), &[], "", 404, "BLOB_UNKNOWN"),
        ("PUT /v2/b/blobs/manifests/1", &[], &manifest, 400, "MANIFEST_BLOB_UNKNOWN"),
        (&format!("POST /v2/b/blobs/blobs/uploads/?mount={layer}&from=aa"), &[], "", 201, &layer),
        (&format!("GET /v2/b/blobs/blobs/{layer}"), &["Range: bytes=1-3"], "", 206, "aye"),
        ("PUT /v2/b/blobs/manifests/1", &[], "{}", 400, "MANIFEST_INVALID"),
        ("PUT /v2/b/blobs/manifests/1", &[], &manifest, 201, &digest),
        ("PUT /v2/b/blobs/manifests/1", &[], &manifest, 201, &digest),
        ("PUT /v2/b/blobs/manifests/1", &[], &format!("{manifest} "), 400, "TAG_INVALID"),
        ("PUT /v2/b/blobs/manifests/2", &[], &manifest, 201, &digest),
        ("GET /v2/us-east-1/b/blobs/manifests/2", &[], "", 200, &manifest),
        ("GET /v2/b/blobs/tags/list?n=1&last=1", &[], "", 200, r#"["2"]"#),
        (&format!("PUT /v2/b/blobs/manifests/{attached}"), &[], &signature, 201, &format!("oci-subject: {digest}")),
        (&format!("GET /v2/b/blobs/referrers/{digest}"), &[], "", 200, &attached),
        (&format!("GET /v2/b/blobs/referrers/{digest}?artifactType=sbom"), &[], "", 200, r#""manifests":[]"#),
        (&format!("DELETE /v2/b/blobs/manifests/{attached}"), &[], "", 202, ""),
        (&format!("DELETE /v2/b/blobs/blobs/{layer}"), &[], "", 403, "DENIED"),
        (&format!("DELETE /v2/b/blobs/manifests/{digest}"), &[], "", 202, ""),
        ("GET /v2/b/blobs/manifests/1", &[], "", 404, "MANIFEST_UNKNOWN"),
        (&format!("DELETE /v2/b/blobs/blobs/{layer}"), &[], "", 202, ""),
        (&format!("GET /v2/aa/blobs/{layer}"), &[], "", 200, "layer"),
    ] {
        let answer = ask(one, first, headers, body.as_bytes()).await?;
        let said = format!("{}\n{}", answer.head, String::from_utf8_lossy(&answer.body));
        assert!(answer.status == status && said.contains(part), "{first}: {said}");
    }
    an_upload_is_resumed_after_a_broken_request(one).await?;
    cluster.finish().await
}

async fn an_upload_is_resumed_after_a_broken_request(member: &Member) -> Result<()> {
    let begun = ask(member, "POST /v2/aa/blobs/uploads/", &[], b"").await?;
    let (upload, layer) = (begun.header("location").context("a location")?, b"a whole layer");
    assert_eq!(ask(member, &format!("PATCH {upload}"), &[], &layer[..5]).await?.status, 202);
    let mut broken = tokio::net::TcpStream::connect(&*member.aws_address).await?;
    let head =
        format!("PATCH {upload} HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 8\r\n\r\n");
    broken.write_all(head.as_bytes()).await?;
    // The answer 100 says that the registry reads this body now.
    broken.read_exact(&mut [0; 25]).await?;
    broken.write_all(&layer[5..8]).await?;
    drop(broken);
    let status = ask(member, &format!("GET {upload}"), &[], b"").await?;
    assert_eq!((status.status, status.header("range")), (204, Some("0-7")));
    let finish = format!("PUT {upload}?digest=sha256:{}", sha256(layer));
    assert_eq!(ask(member, &finish, &["Content-Range: 8-12"], &layer[8..]).await?.status, 201);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs aws"]
async fn where_signatures_are_required_a_login_is() -> Result<()> {
    let keys = Some("[ann]\naws_access_key_id = any\naws_secret_access_key = any\n");
    let cluster = Cluster::start(Options { controllers: 2, instances: 0, keys, ..Options::default() }).await?;
    let asked = "aws ecr get-authorization-token --query authorizationData[0].authorizationToken --output text";
    let token = run(&cluster, 0, asked)?.ok()?.trim().to_owned();
    // Within the time until which it holds.
    let mut changed = token.clone().into_bytes();
    changed[15] ^= 1;
    for (login, status) in [("", 401), (&token, 200), (std::str::from_utf8(&changed)?, 401)] {
        let answer = ask(&cluster.controllers[1], "GET /v2/", &[&format!("Authorization: Basic {login}")], b"").await?;
        assert_eq!((answer.status, answer.header("www-authenticate").is_some()), (status, status == 401), "{login}");
    }
    assert_eq!(s3(&cluster.controllers[1], "PUT /shop", &[], b"").await?.status, 403);
    cluster.finish().await
}

pub(crate) fn docker(cluster: &Cluster, engine: &Engine, arguments: &[&str]) -> Result<String> {
    let mut command: Command = client("docker", cluster.folder());
    Run::of(command.env("DOCKER_HOST", engine.host()).args(arguments))?.ok()
}

/// The task that ran an image to its end, with a file of the cluster's bucket.
async fn ran(ecs: &Ecs, image: &str) -> Result<ecs::Task> {
    let container = json!({
        "name": "main", "image": image, "memory": 16, "command": ["/bin/sh", "-c", "exit $((IMAGE + FILE))"],
        "environmentFiles": [{ "type": "s3", "value": "arn:aws:s3:::shop/a.env" }],
    });
    let role = "arn:aws:iam::000000000000:role/exec";
    ecs.register(&json!({ "family": "own", "executionRoleArn": role, "containerDefinitions": [container] })).await?;
    let task = ecs.run("own", 1).await?.remove(0);
    ecs.reaches(task.task_arn(), "STOPPED").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn tasks_run_what_docker_pushed_to_a_controller_that_is_gone() -> Result<()> {
    let engine = engine()?;
    let mut cluster = Cluster::start(Options { instances: 1, runtime: "docker", ..Options::default() }).await?;
    let at = cluster.leader().await?;
    let made = ecr(&cluster.controllers[at], "CreateRepository", json!({ "repositoryName": "pushed" })).await?;
    let uri = made["repository"]["repositoryUri"].as_str().context("a URI")?;
    s3(&cluster.controllers[at], "PUT /shop", &[], b"").await?;
    s3(&cluster.controllers[at], "PUT /shop/a.env", &[], b"FILE=10\n").await?;
    std::fs::write(cluster.folder().join("root.tar"), busybox()?)?;
    let [pushed, local] = ["1", "local"].map(|tag| format!("{uri}:{tag}"));
    docker(&cluster, &engine, &["import", "--change", "ENV IMAGE=1", "root.tar", &pushed])?;
    let said = docker(&cluster, &engine, &["push", &pushed])?;
    docker(&cluster, &engine, &["rmi", &pushed])?;
    docker(&cluster, &engine, &["import", "--change", "ENV IMAGE=2", "root.tar", &local])?;
    cluster.controllers[at].kill()?;
    cluster.leader().await?;

    let ecs = Ecs { apis: cluster.apis()? };
    let of_aws = "000000000000.dkr.ecr.us-east-1.amazonaws.com/pushed";
    let mut tasks = Vec::new();
    for (image, code) in
        [(&pushed, Some(11)), (&format!("{of_aws}:1"), Some(11)), (&local, Some(12)), (&format!("{uri}:2"), None)]
    {
        let task = ran(&ecs, image).await?;
        let container = &task.containers[0];
        assert_eq!(container.exit_code, code, "{image}: {task:?}");
        match code {
            Some(11) => assert!(said.contains(&format!("digest: {} ", container.image_digest())), "{said} {task:?}"),
            None => assert!(container.reason().contains("the repository pushed has no image 2"), "{task:?}"),
            Some(_) => {}
        }
        tasks.push(task.task_arn().to_owned());
    }
    cluster.finish().await?;
    clean_up(&engine, &tasks)?;
    engine.remove_images(uri).map(drop)
}
