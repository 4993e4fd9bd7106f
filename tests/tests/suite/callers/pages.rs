//! A CORS rule grants no permission.

use anyhow::{Result, ensure};
use drydock_tests::cluster::{Cluster, Member, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tls::TASK_TOKEN_PREFIX;
use serde_json::json;

use crate::buckets::{SIGNED, ask, expect};
use crate::web;

const SITE: &str = "Origin: https://other.example";
const LOCAL: &str = "Origin: http://localhost:3000";
const PRESIGNED: &str = "AWSAccessKeyId=any&Signature=x&Expires=99999999999";
const FORM: &str = "Content-Type: multipart/form-data; boundary=a";

async fn gets(member: &Member, (first, headers, body): (&str, &[&str], &str), status: u16) -> Result<()> {
    let answer = ask(member, first, &[headers, &["Sec-Fetch-Site: cross-site"]].concat(), body.as_bytes()).await?;
    ensure!(answer.status == status, "{first} {headers:?}: {}\n{}", answer.head, String::from_utf8_lossy(&answer.body));
    Ok(())
}

fn form(fields: &[(&str, &str)]) -> String {
    let all = [("key", "posted")].into_iter().chain(fields.iter().copied()).chain([("file", "x")]);
    let parts =
        all.map(|(name, value)| format!("--a\r\nContent-Disposition: form-data; name={name}\r\n\r\n{value}\r\n"));
    parts.collect::<String>() + "--a--"
}

fn signed_form(token: &str) -> String {
    use base64::Engine as _;
    let conditions = json!([{ "bucket": "uploads" }, { "key": "posted" }, { "x-amz-security-token": token }]);
    let policy = json!({ "expiration": "2999-01-01T00:00:00Z", "conditions": conditions }).to_string();
    let policy = base64::engine::general_purpose::STANDARD.encode(policy);
    form(&[("AWSAccessKeyId", "any"), ("Signature", "x"), ("policy", &policy), ("x-amz-security-token", token)])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cors_rule_grants_a_page_no_permission() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let (member, ecs) = (&cluster.controllers[0], Ecs { apis: cluster.apis()? });
    let task = ecs.run(&ecs.register(&web("site", "nginx")).await?, 1).await?.remove(0);
    let token = format!("{TASK_TOKEN_PREFIX}{}", task.task_arn());
    let methods =
        ["GET", "PUT", "POST", "DELETE"].map(|name| format!("<AllowedMethod>{name}</AllowedMethod>")).concat();
    let rules = format!("<a><CORSRule><AllowedOrigin>*</AllowedOrigin>{methods}</CORSRule></a>");
    for (first, body) in [("PUT /uploads", ""), ("PUT /uploads?cors", &rules), ("PUT /uploads/invoice", "private")] {
        expect(member, (first, &[], body), 200, "").await?;
    }

    for first in
        ["GET /uploads?list-type=2", "GET /uploads/invoice?", "PUT /uploads/invoice?", "DELETE /uploads/invoice?"]
    {
        for origin in [SITE, LOCAL, "Origin: null"] {
            gets(member, (first, &[origin], ""), 403).await?;
        }
        gets(member, (first, &[SITE, SIGNED], ""), 403).await?;
        gets(member, (&format!("{first}&{PRESIGNED}"), &[SITE, "Referer: http://localhost/"], ""), 403).await?;
    }
    gets(member, ("GET /uploads/invoice", &["Sec-Fetch-Dest: script"], ""), 403).await?;
    for body in [form(&[]), signed_form("made-up")] {
        gets(member, ("POST /uploads", &[SITE, FORM], &body), 403).await?;
    }
    // Browsers don't say where a request to this address comes from.
    let disguised = ask(member, "GET /uploads/invoice", &["Host: 0.0.0.0", "User-Agent: Mozilla/5.0"], b"").await?;
    assert_eq!(disguised.status, 403);
    expect(member, ("GET /uploads/invoice", &[], ""), 200, "private").await?;

    gets(member, (&format!("PUT /uploads/new?{PRESIGNED}"), &[LOCAL], "x"), 200).await?;
    gets(member, (&format!("PUT /uploads/new?{PRESIGNED}&x-amz-security-token={token}"), &[SITE], "x"), 200).await?;
    gets(member, ("POST /uploads", &[LOCAL, FORM], &signed_form("made-up")), 204).await?;
    gets(member, ("POST /uploads", &[SITE, FORM], &signed_form(&token)), 204).await?;

    let statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::uploads/in/*" });
    expect(member, ("DELETE /uploads?publicAccessBlock", &[], ""), 204, "").await?;
    expect(member, ("PUT /uploads?policy", &[], &json!({ "Statement": [statement] }).to_string()), 204, "").await?;
    for (first, status) in
        [("PUT /uploads/in/a", 200), ("PUT /uploads/a", 403), ("GET /uploads/in/a", 403), ("GET /uploads", 403)]
    {
        gets(member, (first, &[SITE], ""), status).await?;
    }
    expect(member, ("DELETE /uploads?ownershipControls", &[], ""), 204, "").await?;
    expect(member, ("PUT /uploads?acl", &["x-amz-acl: public-read"], ""), 200, "").await?;
    for (first, status) in [("GET /uploads", 200), ("GET /uploads/invoice", 403), ("PUT /uploads/a", 403)] {
        gets(member, (first, &[SITE], ""), status).await?;
    }
    cluster.finish().await
}
