//! S3's checksums with SHA-512, MD5 and xxHash, against values from Python's `hashlib` and `xxhash`.

use anyhow::{Context as _, Result};
use drydock_tests::cluster::{Cluster, Options};

use crate::buckets::expect;

/// The algorithm, the checksum of the content, and the composite checksum of an upload with that content as its only part.
const CHECKSUMS: [(&str, &str, &str); 5] = [
    (
        "SHA512",
        "oyd9hMw76bGEY7n3Hfy8K9v428zHDRPlb6Y85OPzv+dDdTWkVcqtjZQtpX/liKfI+Vx3b36bFzBYyCUDTj1Zmw==",
        "Ej+Mprcz9TTAbjozPwGXn/co32ccyFFhqj4WQoREY7XbYcqNwuLMX5sdgGOB+hM1T7idjdyTllT8BSNFmta3eA==",
    ),
    ("MD5", "dUUQ4L4ROIZFQ6LQSghiGg==", "1hLbySMf690dO665MmtCzg=="),
    ("XXHASH64", "Gwu51wWf3/A=", "HhW5tQaYOag="),
    ("XXHASH3", "xn+LyIg9xQM=", "mqcvWoA/PgY="),
    ("XXHASH128", "vxApsNLX/afGf4vIiD3FAw==", "qO4xXFt910ekkeMGkJPZqQ=="),
];

fn between<'a>(text: &'a str, start: &str, end: char) -> Result<&'a str> {
    text.split_once(start).and_then(|(_, rest)| rest.split(end).next()).with_context(|| format!("no {start} in {text}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_and_parts_are_verified_with_each_algorithm() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let member = &cluster.controllers[0];
    let content = "123456789".repeat(1_000);
    expect(member, ("PUT /shop", &[], ""), 200, "").await?;
    for (algorithm, checksum, composite) in CHECKSUMS {
        let header = format!("x-amz-checksum-{}: {checksum}", algorithm.to_lowercase());
        expect(member, ("PUT /shop/a", &[&header], "other"), 400, "BadDigest").await?;
        expect(member, ("PUT /shop/a", &[&header], &content), 200, &header).await?;
        expect(member, ("GET /shop/a", &["x-amz-checksum-mode: ENABLED"], ""), 200, &header).await?;

        let choice = format!("x-amz-checksum-algorithm: {algorithm}");
        let upload = expect(member, ("POST /shop/b?uploads", &[&choice], ""), 200, "COMPOSITE").await?;
        let path = format!("/shop/b?uploadId={}", between(&upload, "<UploadId>", '<')?);
        let part = expect(member, (&format!("PUT {path}&partNumber=1"), &[], &content), 200, &header).await?;
        let parts = format!(
            "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{}</ETag>\
             <Checksum{algorithm}>{checksum}</Checksum{algorithm}></Part></CompleteMultipartUpload>",
            between(&part, "etag: \"", '"')?
        );
        expect(member, (&format!("POST {path}"), &[], &parts), 200, &format!("{composite}-1")).await?;
    }
    cluster.finish().await
}
