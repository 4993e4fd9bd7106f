//! Authorizers, links to Cloud Map and custom domains on real processes.

#[path = "../../../node-agent/edge/routing/tests/issuer.rs"]
mod issuer;

use anyhow::{Context as _, Result, ensure};
use drydock_model::zip;
use drydock_tests::aws_clients::{Stack, Tool};
use drydock_tests::aws_port::{self, call_in, call_rest};
use drydock_tests::balancer::start_edge;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::{engines, wait, workspace};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use crate::stacks::copy;

/// Admits the user `ann`. The response suits simple responses as well as policies.
const AUTHORIZER: &str = r#"
def handle(event, context):
    user = event["queryStringParameters"]["user"]
    if user in ("Unauthorized", "crash"):
        raise Exception(user)
    statement = {"Effect": "Allow" if user == "ann" else "Deny", "Action": "*", "Resource": event.get("methodArn")}
    return {"isAuthorized": user == "ann", "principalId": user, "policyDocument": {"Statement": [statement]}}
"#;

/// Plays an issuer and a backend. Every response is a discovery document and a key set, and also has the request's head.
async fn serve(listener: TcpListener) -> Result<()> {
    let mut document = issuer::key_set();
    document["jwks_uri"] = format!("http://{}/keys", listener.local_addr()?).into();
    loop {
        let mut stream = BufReader::new(listener.accept().await?.0);
        let mut head = String::new();
        while stream.read_line(&mut head).await? > 2 {}
        document["head"] = head.to_lowercase().into();
        let body = document.to_string();
        let response = format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        stream.write_all(response.as_bytes()).await?;
    }
}

async fn responds(address: &str, path: &str, status: u16) -> Result<()> {
    wait::holds("the API responds", SETTLE_MAX, async || {
        let response = aws_port::get(address, path)?;
        ensure!(response.status == status, "{path}: {response:?}");
        Ok(())
    })
    .await
    .map(drop)
}

/// The address of the gateway that was created after the one at `address`.
fn next_gateway(address: &str) -> Result<String> {
    let (host, port) = address.split_once(':').context("no port")?;
    Ok(format!("{host}:{}", port.parse::<u16>()? + 1))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_opens_the_way_from_a_domain_to_an_instance_of_cloud_map() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let edge = start_edge(&cluster)?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    let issuer_url = format!("http://127.0.0.1:{port}");
    let server = tokio::spawn(serve(listener));

    let controller = &cluster.controllers[0].aws_address;
    let cloud_map = |operation: &str, request: Value| {
        let target = format!("Route53AutoNaming_v20170314.{operation}");
        call_in(controller, "us-east-1/servicediscovery", &target, &request)?.json()
    };
    let apis = |line: &str, request: Value| {
        let response = call_rest(controller, "us-east-1/apigateway", line, &request)?;
        ensure!(response.status < 300, "{line}: {response:?}");
        response.json()
    };
    cloud_map("CreateHttpNamespace", json!({ "Name": "shop" }))?;
    let namespace = cloud_map("ListNamespaces", json!({}))?["Namespaces"][0]["Id"].take();
    let service = cloud_map("CreateService", json!({ "Name": "web", "NamespaceId": namespace }))?["Service"].take();
    let link = apis("POST /v2/vpclinks", json!({ "name": "link", "subnetIds": [] }))?;
    let integration = json!({
        "type": "http_proxy", "httpMethod": "ANY", "connectionType": "VPC_LINK", "connectionId": link["vpcLinkId"], "uri": service["Arn"],
        "requestParameters": { "overwrite:header.x-user": "$context.authorizer.claims.sub" },
    });
    let authorizer = json!({
        "type": "jwt", "identitySource": "$request.querystring.token", "jwtConfiguration": { "issuer": issuer_url, "audience": ["shop"] },
    });
    let definition = json!({
        "openapi": "3.0.1",
        "components": { "securitySchemes": { "users": { "x-amazon-apigateway-authorizer": authorizer } } },
        "paths": { "/pets": { "get": { "security": [{ "users": [] }], "x-amazon-apigateway-integration": integration } } },
    });
    let api = apis("PUT /v2/apis", json!({ "body": definition.to_string() }))?;
    let id = api["apiId"].as_str().context("no id")?;
    apis(&format!("POST /v2/apis/{id}/stages"), json!({ "stageName": "$default", "autoDeploy": true }))?;
    apis("POST /v2/domainnames", json!({ "domainName": "shop.test", "domainNameConfigurations": [{}] }))?;
    apis(
        "POST /v2/domainnames/shop.test/apimappings",
        json!({ "apiId": id, "stage": "$default", "apiMappingKey": "v1" }),
    )?;

    let domain = next_gateway(api["apiEndpoint"].as_str().context("no endpoint")?.trim_start_matches("http://"))?;
    let token = issuer::sign("RS256", &json!({ "iss": issuer_url, "aud": "shop", "sub": "ann", "exp": u32::MAX }));
    let path = format!("/v1/pets?token={token}");
    responds(&domain, "/v1/pets", 401).await?;
    let attributes = json!({ "AWS_INSTANCE_IPV4": "127.0.0.1", "AWS_INSTANCE_PORT": port.to_string() });
    let instance = json!({ "ServiceId": service["Id"], "InstanceId": "one", "Attributes": attributes });
    cloud_map("RegisterInstance", instance.clone())?;
    responds(&domain, &path, 200).await?;
    let body = aws_port::get(&domain, &path)?.body;
    assert!(body.contains("get /pets?") && body.contains("x-user: ann"), "{body}");
    cloud_map("DeregisterInstance", instance)?;
    responds(&domain, &path, 500).await?;
    server.abort();
    drop(edge);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, engines, terraform"]
async fn lambda_authorizers_from_terraform_guard_a_task_and_a_mock() -> Result<()> {
    let image = engines::image()?;
    let tool = Tool::terraform()?;
    let cluster = engines::cluster(&image, Options::default()).await?;
    let edge = start_edge(&cluster)?;
    let home = cluster.folder().join("stack");
    copy(&workspace::root().join("tests/clients/apis"), &home, ("", ""))?;
    std::fs::write(home.join("authorizer.zip"), zip::write(&[("authorizer.py", 0o100_644, AUTHORIZER.as_bytes())])?)?;
    let stack = Stack::init_with(tool, home, &cluster.controllers[0].aws_address)?;
    std::fs::write(stack.home.join("terraform.tfvars"), format!("image = {image:?}\n"))?;
    stack.run(&["apply", "-auto-approve"])?;
    stack.run(&["plan", "-detailed-exitcode"])?;

    let endpoint = stack.run(&["output", "-raw", "endpoint"])?;
    let http_api = endpoint.trim().trim_start_matches("http://");
    let rest_api = next_gateway(http_api)?;
    for (address, path) in [(http_api, "/"), (rest_api.as_str(), "/live/pets")] {
        responds(address, &format!("{path}?user=ann"), 200).await?;
        for (user, status) in [("", 401), ("Unauthorized", 401), ("bob", 403), ("crash", 500)] {
            assert_eq!(aws_port::get(address, &format!("{path}?user={user}"))?.status, status, "{path} {user}");
        }
    }
    drop(edge);
    stack.run(&["destroy", "-auto-approve"])?;
    cluster.finish().await
}
