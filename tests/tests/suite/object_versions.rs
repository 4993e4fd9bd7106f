//! Versions, copies and locks on the wire, with and without forwarding to the leader.

use anyhow::{Context as _, Result};
use drydock_tests::cluster::{Cluster, Member, Options};

use crate::buckets::expect;

const HELLO_MD5: &str = "5d41402abc4b2a76b9719d911017c592";

fn between<'a>(text: &'a str, start: &str, ends: &[char]) -> Result<&'a str> {
    text.split_once(start)
        .and_then(|(_, rest)| rest.split(ends).next())
        .with_context(|| format!("no {start} in {text}"))
}

/// Sends a request that adds a version, and returns the version's id.
async fn add_version(member: &Member, request: (&str, &[&str], &str), status: u16) -> Result<String> {
    let response = expect(member, request, status, "").await?;
    Ok(between(&response, "x-amz-version-id: ", &['\r', '\n'])?.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_object_is_read_and_restored_by_its_version() -> Result<()> {
    let cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let member = &cluster.controllers[0];
    expect(member, ("PUT /shop", &["x-amz-bucket-object-lock-enabled: true"], ""), 200, "").await?;
    let until = "x-amz-object-lock-retain-until-date: 2999-01-01T00:00:00.000Z";
    let headers = ["x-amz-meta-team: a", "x-amz-meta-team: b", "x-amz-object-lock-mode: COMPLIANCE", until];
    let first = add_version(member, ("PUT /shop/a%20b", &headers, "hello"), 200).await?;
    add_version(member, ("PUT /shop/a%20b", &[], "other"), 200).await?;
    let marker = add_version(member, ("DELETE /shop/a%20b", &[], ""), 204).await?;
    for member in &cluster.controllers {
        for (request, status, part) in [
            ("GET /shop/a%20b".to_owned(), 404, "<Key>a b</Key>"),
            (format!("GET /shop/a%20b?versionId={first}"), 200, until),
            (format!("DELETE /shop/a%20b?versionId={first}"), 403, "object lock"),
            (format!("DELETE /shop/a%20b?tagging&versionId={marker}"), 405, "x-amz-delete-marker: true"),
            ("GET /shop?versions".to_owned(), 200, ".000Z</LastModified>"),
        ] {
            expect(member, (&request, &[], ""), status, part).await?;
        }
    }
    let source = format!("x-amz-copy-source: shop/a+b?versionId={first}");
    let copy = [source.as_str(), "x-amz-checksum-algorithm: CRC32"];
    expect(member, ("PUT /shop/a%20b", &copy, ""), 200, "<ChecksumCRC32>NhCmhg==<").await?;
    expect(member, ("GET /shop/a%20b", &[], ""), 200, "x-amz-meta-team: a,b").await?;
    a_copy_of_parts_has_one_part(member, &source).await?;
    cluster.finish().await
}

async fn a_copy_of_parts_has_one_part(member: &Member, source: &str) -> Result<()> {
    let upload = expect(member, ("POST /shop/c%20d?uploads", &[], ""), 200, "").await?;
    let path = format!("/shop/c%20d?uploadId={}", between(&upload, "<UploadId>", &['<'])?);
    for (last, status, part) in [(5, 400, "InvalidArgument"), (4, 200, HELLO_MD5)] {
        let range = format!("x-amz-copy-source-range: bytes=0-{last}");
        expect(member, (&format!("PUT {path}&partNumber=1"), &[source, &range], ""), status, part).await?;
    }
    let parts = format!("<a><Part><PartNumber>1</PartNumber><ETag>{HELLO_MD5}</ETag></Part></a>");
    let location = format!("<Location>http://{}/shop/c%20d<", member.aws_address);
    expect(member, (&format!("POST {path}"), &[], &parts), 200, &location).await?;
    let attributes = ["x-amz-object-attributes: ObjectParts, Checksum"];
    expect(member, ("GET /shop/c%20d?attributes", &attributes, ""), 200, "<ChecksumCRC64NVME>").await?;
    expect(member, ("PUT /shop/e", &["x-amz-copy-source: shop/c%20d"], ""), 200, HELLO_MD5).await.map(drop)
}
