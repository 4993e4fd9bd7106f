//! The Resource Groups Tagging API on a real controller, which makes one call for each resource.

use anyhow::{Context as _, Result};
use drydock_tests::aws_port::{call_in, send};
use drydock_tests::stage::{self, Stage};
use drydock_tests::wait;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::stacks::{Up, WAIT};

fn tagging(up: &Up, region: &str, operation: &str, request: &Value) -> Result<Value> {
    let target = format!("ResourceGroupsTaggingAPI_20170126.{operation}");
    call_in(&up.aws, &format!("{region}/tagging"), &target, request)?.json()
}

/// Adds and removes a tag, which must reach this number of resources.
async fn tag_and_untag(up: &Up, region: &str, arn: &str, reached: usize) -> Result<()> {
    let request = json!({ "ResourceARNList": [arn], "Tags": { "team": "shop" }, "TagKeys": ["team"] });
    for (operation, expected) in [("TagResources", reached), ("UntagResources", 0)] {
        // A stack refuses a change until its previous update has ended.
        wait::holds(operation, WAIT, async || {
            let response = tagging(up, region, operation, &request)?;
            let found = tagging(up, region, "GetResources", &json!({ "TagFilters": [{ "Key": "team" }] }))?;
            let count = found["ResourceTagMappingList"].as_array().context("no list")?.len();
            anyhow::ensure!(response["FailedResourcesMap"] == json!({}) && count == expected, "{response} {found}");
            Ok(())
        })
        .await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_of_another_region_and_a_stack_are_tagged() -> Result<()> {
    const HEAD: &str = "PUT /files HTTP/1.1\r\nAuthorization: AWS4-HMAC-SHA256 \
                        Credential=AKID/20261126/eu-north-1/s3/aws4_request, SignedHeaders=host, Signature=0\r\n";
    const LOCATION: &str =
        "<CreateBucketConfiguration><LocationConstraint>eu-north-1</LocationConstraint></CreateBucketConfiguration>";
    let _stage = Stage::share(false).await?;
    let folder = TempDir::with_prefix_in("tags-", stage::scratch())?;
    let (up, running) = Up::start(folder.path(), &["--runtime", "simulated"]).await?;

    assert_eq!(send(&up.aws, HEAD, LOCATION)?.status, 200);
    tag_and_untag(&up, "eu-north-1", "arn:aws:s3:::files", 1).await?;

    let file = folder.path().join("template.yaml").display().to_string();
    std::fs::write(&file, "Resources: { Queue: { Type: 'AWS::SQS::Queue' } }")?;
    let stack: Value = up.drydock(&["stack", "deploy", "shop", "--file", &file, "--output", "json"])?.parse()?;
    tag_and_untag(&up, "us-east-1", stack["StackId"].as_str().context("no id")?, 2).await?;
    running.terminate(WAIT).await.map(drop)
}
