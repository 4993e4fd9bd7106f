//! S3 by the AWS CLI, by Terraform's backend and on the wire; and what becomes of the bytes when a controller is lost.

use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_clients::client;
use drydock_tests::cluster::{Cluster, Member, Options, READY_MAX};
use drydock_tests::http::{Answer, Connection};
use drydock_tests::process::Run;
use drydock_tests::wait;
use sha2::{Digest as _, Sha256};

/// For S3, as far as anybody looks.
pub(crate) const SIGNED: &str = "Authorization: AWS4-HMAC-SHA256 Credential=any/20261126/us-east-1/s3/aws4_request";

/// A request to a controller's AWS port.
pub(crate) async fn ask(member: &Member, first: &str, headers: &[&str], body: &[u8]) -> Result<Answer> {
    let has = |name: &str| headers.iter().any(|line| line.starts_with(name));
    let own = [format!("Host: {}", member.aws_address), format!("Content-Length: {}", body.len())];
    let own = own.iter().map(String::as_str).filter(|line| !has(line.split(' ').next().unwrap_or_default()));
    let lines: String = headers.iter().copied().chain(own).map(|line| format!("{line}\r\n")).collect();
    let head = format!("{first} HTTP/1.1\r\n{lines}\r\n");
    Connection::dial(&member.aws_address).await?.call(&[head.as_bytes(), body].concat()).await
}

pub(crate) async fn s3(member: &Member, first: &str, headers: &[&str], body: &[u8]) -> Result<Answer> {
    ask(member, first, &[headers, &[SIGNED]].concat(), body).await
}

pub(crate) fn sha256(bytes: &[u8]) -> String {
    Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// What a program of AWS's or Terraform does with one controller.
pub(crate) fn run(cluster: &Cluster, at: usize, line: &str) -> Result<Run> {
    let mut words = line.split(' ');
    let mut command = client(words.next().context("a program")?, cluster.folder());
    command.env("AWS_ENDPOINT_URL", format!("http://{}", cluster.controllers[at].aws_address));
    Run::of(command.env("CHECKPOINT_DISABLE", "1").args(words))
}

#[tokio::test(flavor = "multi_thread")]
async fn what_isn_t_as_announced_changes_nothing() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let chunked = ["X-Amz-Content-Sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Trailer: x-amz-checksum-crc32"];
    let chunks = "2\r\nhe\r\n3;chunk-signature=0\r\nllo\r\n0\r\nx-amz-checksum-crc32:NhCmhg==\r\n\r\n";
    let signed = format!("X-Amz-Content-Sha256: {}", sha256(b"hello"));
    let nvme = "X-Amz-Checksum-Crc64nvme: rosUhgp5mIg=";
    for (first, headers, body, status, part) in [
        ("PUT /shop/a", &[][..], "x", 404, "NoSuchBucket"),
        ("PUT /Shop", &[], "", 400, "InvalidBucketName"),
        ("PUT /", &["Host: shop.localhost:1"], "", 200, ""),
        ("PUT /shop/sum", &[nvme], "123456789", 200, ""),
        ("PUT /shop/a%20b/../c", &chunked, chunks, 200, ""),
        ("PUT /shop/a%20b/../c", &chunked, &chunks.replace("he", "ha"), 400, "BadDigest"),
        ("PUT /shop/a%20b/../c", &chunked, "2\r\nhe\r\n", 400, "IncompleteBody"),
        ("PUT /shop/a%20b/../c", &[&signed], "other", 400, "XAmzContentSHA256Mismatch"),
        ("PUT /shop/a%20b/../c", &["Content-MD5: XUFAKrxLKna5cZ2REBfFkg=="], "other", 400, "BadDigest"),
        ("PUT /shop/a%20b/../c", &["If-None-Match: *"], "other", 412, "PreconditionFailed"),
        ("PUT /shop/a%20b/../c", &["Content-Length: 6000000000"], "", 400, "EntityTooLarge"),
        ("PUT /shop/a%20b/../c?retention", &[], "<Retention/>", 400, "InvalidRequest"),
        ("DELETE /shop?metadataTable", &[], "", 400, "NotImplemented"),
        ("DELETE /shop", &[], "", 409, "BucketNotEmpty"),
        ("GET /a%20b/../c", &["Host: shop.s3.eu-west-1.localhost"], "", 200, "hello"),
        ("GET /shop/a%20b/../c", &["Range: bytes=-4"], "", 206, "ello"),
        ("GET /shop/a%20b/../c", &["Range: bytes=5-"], "", 416, "InvalidRange"),
        ("GET /shop?list-type=2", &[], "", 200, "<ETag>&quot;5d41402abc4b2a76b9719d911017c592&quot;</ETag>"),
        ("GET /shop?cors", &[], "", 404, "NoSuchCORSConfiguration"),
        ("PUT /shop?versioning", &[], "<a><Status>Enabled</Status></a>", 200, ""),
        ("GET /shop?versioning", &[], "", 200, "<Status>Enabled</Status></VersioningConfiguration>"),
    ] {
        expect(&cluster.controllers[0], (first, headers, body), status, part).await?;
    }
    presigned_urls_and_unusual_headers_work(&cluster.controllers[0]).await?;
    s3_control_changes_the_tags_of_a_bucket(&cluster.controllers[0]).await?;
    checksums_of_multipart_uploads_are_verified(&cluster.controllers[0]).await?;
    other_pages_may_link_to_presigned_urls(&cluster.controllers[0]).await?;
    cors_rules_admit_only_to_their_own_objects(&cluster.controllers[0]).await?;
    other_sites_embed_only_what_was_opened_to_them(&cluster.controllers[0]).await?;
    cluster.finish().await
}

/// Sends a signed request. The answer must have this status, and this part in its head or its body. Returns both as one text.
pub(crate) async fn expect(member: &Member, request: (&str, &[&str], &str), status: u16, part: &str) -> Result<String> {
    let answer = s3(member, request.0, request.1, request.2.as_bytes()).await?;
    let said = format!("{}\n{}", answer.head, String::from_utf8_lossy(&answer.body));
    ensure!(answer.status == status && said.contains(part), "{request:?}: {said}");
    Ok(said)
}

async fn presigned_urls_and_unusual_headers_work(member: &Member) -> Result<()> {
    let url = "/shop/p?AWSAccessKeyId=any&Signature=x&Expires=9999999999";
    let form = "Content-Type: multipart/form-data; boundary=a";
    for (first, headers, status, part) in [
        (
            &*format!("PUT {url}&content-type=text%2Fplain&x-amz-meta-a=b%20c&x-amz-meta-who=Zo%C3%AB"),
            &["Content-Type: text/plain", "Content-Disposition: attachment; filename=r\u{e9}sum\u{e9}"][..],
            200,
            "",
        ),
        (&format!("GET {url}&v=3&fresh"), &[], 200, "x-amz-meta-who: =?UTF-8?Q?Zo=C3=AB?="),
        (&format!("GET {url}"), &[], 200, "content-disposition: attachment; filename=r\u{e9}sum\u{e9}"),
        (&format!("GET {url}"), &["If-Modified-Since: yesterday"], 200, "x-amz-meta-a: b c"),
        (&format!("GET {url}&torrent"), &[], 400, "NotImplemented"),
        (&format!("DELETE {url}&invented"), &[], 400, "NotImplemented"),
        (&format!("PUT {url}"), &["Expect: 100-continue"], 200, "connection: close"),
        ("POST /shop", &[form], 400, "MalformedPOSTRequest"),
    ] {
        let answer = ask(member, first, headers, b"").await?;
        let said = format!("{}\n{}", answer.head, String::from_utf8_lossy(&answer.body));
        ensure!(answer.status == status && said.contains(part), "{first} {headers:?}: {said}");
    }
    let parts: String = (1..=9_000).map(|number| format!("<Part><PartNumber>{number}</PartNumber></Part>")).collect();
    let parts = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
    expect(member, ("POST /shop/p?uploadId=any", &[], &parts), 400, "at most 1025 parts").await?;
    let whole = expect(member, ("GET /shop/sum?partNumber=1", &[], ""), 206, "123456789").await?;
    ensure!(!whole.contains("x-amz-mp-parts-count"), "{whole}");
    Ok(())
}

async fn other_pages_may_link_to_presigned_urls(member: &Member) -> Result<()> {
    let url = "/shop/p?AWSAccessKeyId=any&Signature=x&Expires=9999999999";
    let link = ["Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: document"];
    for (first, headers, status, part) in [
        (&*format!("GET {url}"), &["Sec-Fetch-Site: same-site", "Sec-Fetch-Dest: image"][..], 200, "sandbox"),
        (&format!("GET {url}"), &link, 200, "sandbox"),
        (&format!("GET {url}"), &["Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: script"], 403, "another origin"),
        (&format!("GET {url}"), &[link[0], link[1], "Host: example.org"], 421, "--public-name"),
        (&format!("DELETE {url}"), &link, 403, "another origin"),
        ("GET /metrics", &link, 403, "another origin"),
    ] {
        let answer = ask(member, first, headers, b"").await?;
        let said = format!("{}\n{}", answer.head, String::from_utf8_lossy(&answer.body));
        ensure!(answer.status == status && said.contains(part), "{first} {headers:?}: {said}");
    }
    Ok(())
}

async fn other_sites_embed_only_what_was_opened_to_them(member: &Member) -> Result<()> {
    let rule = "<AllowedOrigin>http://app.test</AllowedOrigin><AllowedMethod>GET</AllowedMethod>";
    expect(member, ("PUT /media", &["X-Amz-Object-Ownership: ObjectWriter"], ""), 200, "").await?;
    expect(member, ("DELETE /media?publicAccessBlock", &[], ""), 204, "").await?;
    expect(member, ("PUT /media?cors", &[], &format!("<a><CORSRule>{rule}</CORSRule></a>")), 200, "").await?;
    expect(member, ("PUT /media/open", &["X-Amz-Acl: public-read"], "x"), 200, "").await?;
    expect(member, ("PUT /media/own", &[], "x"), 200, "").await?;
    let (local, allowed, stranger) =
        ("Referer: http://localhost:3000/", "Referer: http://app.test/a", "Referer: http://app.test.example/");
    let token = "&x-amz-security-token=drydock-made-up-arn:aws:ecs:us-east-1:000000000000:task/default/0";
    for (first, headers, status) in [
        ("GET /media/open", &[][..], 200),
        ("HEAD /media/open", &[stranger], 200),
        ("GET /open", &["Host: media.s3.localhost", "Range: bytes=0-"], 206),
        ("GET /media/open", &["Origin: http://app.example"], 200),
        ("GET /media/open", &["Host: example.org"], 403),
        ("GET /media/open?acl", &[local], 403),
        ("GET /media/open/../own", &[], 403),
        ("DELETE /media/open", &[local], 403),
        ("GET /media/own", &[allowed], 403),
        ("GET /media/own?SIGNED", &[allowed], 403),
        ("GET /media/own", &[local], 403),
        ("GET /media/own", &[stranger], 403),
        ("GET /media/own", &["Origin: http://app.example"], 403),
        ("GET /media/own?SIGNED", &[local], 200),
        ("GET /media/own?SIGNED", &[stranger], 403),
        ("GET /media/own?SIGNED", &[], 403),
        (&format!("GET /media/own?SIGNED{token}"), &[], 403),
        ("GET /media/own?AWSAccessKeyId=any&Signature=x&Expires=1", &[local], 403),
        ("GET /media?SIGNED", &[local], 403),
        ("GET /media", &[allowed], 403),
        ("GET /metrics", &[local], 403),
    ] {
        let first = first.replace("SIGNED", "AWSAccessKeyId=any&Signature=x&Expires=99999999999");
        for destination in ["image", "style", "script", "font", "video", "iframe"] {
            let fetch = ["Sec-Fetch-Site: cross-site", &format!("Sec-Fetch-Dest: {destination}")];
            let answer = ask(member, &first, &[headers, &fetch].concat(), b"").await?;
            let is_confined = status == 403 || answer.header("content-security-policy") == Some("sandbox");
            ensure!(answer.status == status && is_confined, "{first} {headers:?} {destination}: {}", answer.head);
        }
    }
    Ok(())
}

async fn cors_rules_admit_only_to_their_own_objects(member: &Member) -> Result<()> {
    let rule = "<AllowedOrigin>http://*.localhost</AllowedOrigin><AllowedMethod>PUT</AllowedMethod><AllowedMethod>POST</AllowedMethod>";
    expect(member, ("PUT /shop?cors", &[], &format!("<a><CORSRule>{rule}</CORSRule></a>")), 200, "").await?;
    let page = "Origin: http://app.localhost";
    let stranger = "Origin: http://app.example";
    let asks_for_put = "Access-Control-Request-Method: PUT";
    let form = "Content-Type: multipart/form-data; boundary=a";
    let body = "--a\r\nContent-Disposition: form-data; name=key\r\n\r\nk\r\n--a\r\nContent-Disposition: form-data; name=file\r\n\r\nx\r\n--a--";
    let ecs = "X-Amz-Target: AmazonEC2ContainerServiceV20141113.CreateCluster";
    for (first, headers, status, is_readable) in [
        ("OPTIONS /shop/k", &[page, asks_for_put][..], 200, true),
        ("OPTIONS /shop/k", &[page, asks_for_put, "Access-Control-Request-Headers: x-other"], 403, false),
        ("OPTIONS /shop/k", &[stranger, asks_for_put], 403, false),
        ("PUT /shop/k", &[page, SIGNED], 200, true),
        ("POST /shop", &[page, form], 403, true),
        ("POST /shop", &[stranger, form], 403, false),
        ("GET /shop/k", &[page, SIGNED], 200, false),
        ("GET /shop/k", &[page], 403, false),
        ("DELETE /shop/k", &[page, SIGNED, asks_for_put], 403, false),
        ("PUT /shop?cors", &[page, SIGNED], 403, false),
        ("PUT /shop/k", &[page, SIGNED, "X-Amz-Copy-Source: other/k"], 403, false),
        ("PUT /shop/k", &[page, SIGNED, "Host: example.org"], 403, false),
        ("POST /", &[page, ecs, "Host: shop.localhost"], 403, false),
        ("GET /metrics", &[page, "Host: shop.localhost"], 403, false),
    ] {
        let answer = ask(member, first, headers, body.as_bytes()).await?;
        let is_allowed = answer.header("access-control-allow-origin") == Some("http://app.localhost");
        ensure!(answer.status == status && is_allowed == is_readable, "{first} {headers:?}: {}", answer.head);
    }
    Ok(())
}

async fn s3_control_changes_the_tags_of_a_bucket(member: &Member) -> Result<()> {
    let own = ["Host: 000000000000.localhost:1", "X-Amz-Account-Id: 000000000000"];
    let path = "/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Ashop";
    let [a, b] = ["a", "b"].map(|key| format!("<Tag><Key>{key}</Key><Value>1</Value></Tag>"));
    for (first, headers, body, status, part) in [
        (&*format!("GET {path}"), &own[..], "", 200, "<Tags></Tags>"),
        (
            &format!("POST {path}"),
            &own,
            &format!("<TagResourceRequest><Tags>{a}{b}</Tags></TagResourceRequest>"),
            204,
            "",
        ),
        (&format!("DELETE {path}?tagKeys=a&tagKeys=c"), &own, "", 204, ""),
        (&format!("GET {path}"), &own, "", 200, &format!("<Tags>{b}</Tags>")),
        ("GET /shop?tagging", &[], "", 200, &format!("<TagSet>{b}</TagSet>")),
        (&format!("GET {path}-2"), &own, "", 404, "<Code>NoSuchBucket</Code>"),
        (&format!("GET {path}"), &["X-Amz-Account-Id: 111111111111"], "", 403, "AccessDenied"),
        ("GET /v20180820/tags/shop", &own, "", 400, "InvalidRequest"),
        ("GET /v20180820/jobs", &own, "", 400, "NotImplemented"),
    ] {
        expect(member, (first, headers, body), status, part).await?;
    }
    Ok(())
}

async fn checksums_of_multipart_uploads_are_verified(member: &Member) -> Result<()> {
    // The CRC32 of "hello", and the CRC32 of that.
    for (kind, whole) in [("FULL_OBJECT", "NhCmhg=="), ("COMPOSITE", "FKTmaw==-1")] {
        let method = ["X-Amz-Checksum-Algorithm: CRC32", &format!("X-Amz-Checksum-Type: {kind}")];
        let begun = expect(member, ("POST /shop/m?uploads", &method, ""), 200, "checksum-algorithm: CRC32").await?;
        let id = begun.split("<UploadId>").nth(1).and_then(|rest| rest.split('<').next()).context("an id")?;
        let part = format!("PUT /shop/m?uploadId={id}&partNumber=1");
        expect(member, (&part, &[], "hello"), 200, "x-amz-checksum-crc32: NhCmhg==").await?;
        let complete = format!("POST /shop/m?uploadId={id}");
        let parts = |sum: &str| {
            let etag = "<ETag>5d41402abc4b2a76b9719d911017c592</ETag>";
            format!("<a><Part><PartNumber>1</PartNumber>{etag}<ChecksumCRC32>{sum}</ChecksumCRC32></Part></a>")
        };
        let (right, said) = (parts("NhCmhg=="), format!("X-Amz-Checksum-Crc32: {whole}"));
        expect(member, (&complete, &[], &parts("AAAAAA==")), 400, "InvalidPart").await?;
        expect(member, (&complete, &["X-Amz-Checksum-Crc32: AAAAAA=="], &right), 400, "BadDigest").await?;
        for _ in 0..2 {
            expect(member, (&complete, &[&said, method[1]], &right), 200, &format!("<ChecksumCRC32>{whole}<")).await?;
        }
        expect(member, ("GET /shop/m", &["X-Amz-Checksum-Mode: ENABLED"], ""), 200, &format!("crc32: {whole}")).await?;
        expect(member, ("GET /shop/m?partNumber=1", &[], ""), 206, "x-amz-mp-parts-count: 1").await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn bytes_outlive_the_controller_that_took_them_and_garbage_goes() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let bytes: Vec<u8> = (0..600_000_u32).map(|at| at.to_le_bytes()[1]).collect();
    let file = |member: &Member, bytes: &[u8]| member.data_dir.join("blobs").join(sha256(bytes));
    for (first, body) in [("PUT /shop", &b""[..]), ("PUT /shop/a", b"old")] {
        assert_eq!(s3(&cluster.controllers[0], first, &[], body).await?.status, 200);
    }
    let old = file(&cluster.controllers[2], b"old");
    wait::holds("all have it", READY_MAX, async || Ok(old.metadata().map(drop)?)).await?;
    cluster.controllers[2].kill()?;
    std::fs::File::open(&old)?.set_modified(SystemTime::now() - Duration::from_secs(3_600))?;
    cluster.leader().await?;
    assert_eq!(s3(&cluster.controllers[0], "PUT /shop/a", &[], &bytes).await?.status, 200);
    assert!(file(&cluster.controllers[1], &bytes).exists(), "a majority has it before the answer");

    cluster.controllers[0].kill()?;
    cluster.controllers[2].start()?;
    let new = file(&cluster.controllers[2], &bytes);
    wait::holds("who was away catches up", READY_MAX, async || {
        ensure!(new.exists() && !old.exists(), "{new:?} {old:?}");
        Ok(())
    })
    .await?;
    std::fs::remove_file(&new)?;
    assert!(s3(&cluster.controllers[2], "GET /shop/a", &[], b"").await?.body == bytes, "what is lacking is fetched");
    cluster.controllers[1].kill()?;
    assert_eq!(s3(&cluster.controllers[2], "PUT /shop/b", &[], b"alone").await?.status, 503);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs aws, terraform"]
async fn the_aws_cli_copies_in_parts_and_terraform_keeps_its_state() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let (folder, done) = (cluster.folder(), |line: &str| run(&cluster, 0, line)?.ok());
    let large: Vec<u8> = (0..9_000_000_u32).map(|at| at.to_le_bytes()[2]).collect();
    std::fs::create_dir(folder.join("up"))?;
    std::fs::write(folder.join("up/large + \u{e4}"), &large)?;
    for line in ["aws s3 mb s3://state", "aws s3 sync up s3://state/a", "aws s3 sync s3://state/a s3://state/b"] {
        done(line)?;
    }
    done("aws s3 sync s3://state/b down")?;
    assert!(std::fs::read(folder.join("down/large + \u{e4}"))? == large);

    let page = std::fs::read_to_string(drydock_tests::workspace::root().join("docs/services/s3.md"))?;
    let backend = page.split("```hcl\n").nth(1).and_then(|rest| rest.split("```").next()).context("no hcl block")?;
    std::fs::write(folder.join("main.tf"), format!("{backend}resource \"terraform_data\" \"one\" {{}}\n"))?;
    done(
        "aws dynamodb create-table --table-name locks --attribute-definitions AttributeName=LockID,AttributeType=S \
         --key-schema AttributeName=LockID,KeyType=HASH --billing-mode PAY_PER_REQUEST",
    )?;
    done("terraform init")?;
    done("terraform apply -auto-approve")?;
    let state = s3(&cluster.controllers[0], "GET /state/shop.tfstate", &[], b"").await?.body;
    assert!(String::from_utf8(state)?.contains("terraform_data"));
    done(r#"aws dynamodb put-item --table-name locks --item {"LockID":{"S":"state/shop.tfstate"},"Info":{"S":"{}"}}"#)?;
    let locked = run(&cluster, 0, "terraform plan")?;
    assert!(locked.stderr.contains("ConditionalCheckFailedException"), "{locked:?}");
    done("aws s3 rb s3://state --force")?;
    cluster.finish().await
}
