//! Readers don't see the credentials that are part of resources' configuration.

use anyhow::{Context as _, Result};
use drydock_client::login::{self, Login};
use drydock_kit::proto::recorded::{Answer, ReadResourceRequest};
use drydock_tests::aws_port::call_query;
use drydock_tests::closed::Caller;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use prost::Message as _;
use serde_json::{Value, json};

const SECRET: &str = "correct-horse";
const ROLE: &str = "arn:aws:iam::000000000000:role/any";

async fn call(caller: &Caller, service: &str, operation: &str, request: &Value) -> Result<Value> {
    let rpc = if operation.contains("Get") || operation.starts_with("List") { "Read" } else { "Write" };
    // The requests of both rpcs have the same fields.
    let message =
        ReadResourceRequest { service: service.into(), operation: operation.into(), request: request.to_string() };
    let response =
        caller.call(&format!("/drydock.recorded.v1.Recorded/{rpc}Resource"), message.encode_to_vec()).await?;
    Ok(Answer::decode(&response[..])?.json.parse()?)
}

fn add_header_rule(cluster: &Cluster) -> Result<()> {
    let create = |form: &str| -> Result<String> {
        let form = format!("Version=2015-12-01&Action={form}");
        let body = call_query(&cluster.controllers[0].aws_address, "elasticloadbalancing", &form)?.body;
        let mut arns = body.split(['<', '>']).filter(|text| text.starts_with("arn:"));
        Ok(arns
            .find(|arn| !arn.contains(":loadbalancer/") || form.contains("CreateLoadBalancer"))
            .with_context(|| body.clone())?
            .to_owned())
    };
    let action =
        |list: &str| format!("{list}.member.1.Type=fixed-response&{list}.member.1.FixedResponseConfig.StatusCode=200");
    let balancer = create("CreateLoadBalancer&Name=web&Subnets.member.1=subnet-1&Subnets.member.2=subnet-2")?;
    let listener = create(&format!(
        "CreateListener&LoadBalancerArn={balancer}&Protocol=HTTP&Port=80&{}",
        action("DefaultActions")
    ))?;
    let header = "Conditions.member.1.HttpHeaderConfig";
    let condition = format!(
        "Conditions.member.1.Field=http-header&{header}.HttpHeaderName=X-Verify&{header}.Values.member.1={SECRET}"
    );
    create(&format!("CreateRule&ListenerArn={listener}&Priority=1&{condition}&{}", action("Actions"))).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_see_no_credentials_and_operators_see_what_terraform_compares() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    add_header_rule(&cluster)?;
    cluster.close().await?;
    let user = |role: &str| {
        let file = cluster.user(role, &format!("--role {role}"))?;
        let mut rules = cluster.client(&["listener", "rules", "web:80", "--output", "json"]);
        let rules = Run::of(rules.env(login::VARIABLE, &file))?.ok()?;
        assert_eq!(
            [SECRET, "****"].map(|text| rules.contains(text)),
            [role == "operator", role == "reader"],
            "{rules}"
        );
        Caller::new(&cluster.controllers[0].api_address, Login::read(&file)?)
    };
    let operator = user("operator")?;
    let reader = user("reader")?;
    let subscriber = std::net::TcpListener::bind("127.0.0.1:0")?;
    let url = format!("http://shop:{SECRET}@{}/sales", subscriber.local_addr()?);
    let topic = call(&operator, "sns", "CreateTopic", &json!({ "Name": "sales" })).await?;
    let request =
        json!({ "TopicArn": topic["TopicArn"], "Protocol": "http", "Endpoint": url, "ReturnSubscriptionArn": true });
    let subscription = call(&operator, "sns", "Subscribe", &request).await?;
    let action_type = json!({ "category": "Source", "owner": "ThirdParty", "provider": "GitHub", "version": "1" });
    let settings = json!({ "Owner": "shop", "Repo": "shop", "Branch": "main", "OAuthToken": SECRET });
    let action = json!({ "name": "Get", "actionTypeId": action_type, "configuration": settings, "outputArtifacts": [{ "name": "Code" }] });
    let approval = json!({ "name": "Approve", "actionTypeId": { "category": "Approval", "owner": "AWS", "provider": "Manual", "version": "1" } });
    let stages = json!([{ "name": "Source", "actions": [action] }, { "name": "Review", "actions": [approval] }]);
    let pipeline = json!({ "name": "shop", "roleArn": ROLE, "artifactStore": { "type": "S3", "location": "releases" }, "stages": stages });
    call(&operator, "codepipeline", "CreatePipeline", &json!({ "pipeline": pipeline })).await?;
    let source = json!({
        "type": "GITHUB", "location": format!("https://{SECRET}@git.example/shop"), "auth": { "type": "OAUTH", "resource": SECRET },
    });
    let project = json!({
        "name": "shop", "source": source, "serviceRole": ROLE, "artifacts": { "type": "NO_ARTIFACTS" },
        "environment": { "type": "LINUX_CONTAINER", "image": "builder", "computeType": "BUILD_GENERAL1_SMALL" },
    });
    call(&operator, "codebuild", "CreateProject", &project).await?;
    let headers = json!({ "Quantity": 1, "Items": [{ "HeaderName": "X-Verify", "HeaderValue": SECRET }] });
    let origins =
        json!({ "Quantity": 1, "Items": [{ "Id": "shop", "DomainName": "shop.example", "CustomHeaders": headers }] });
    let behavior = json!({ "TargetOriginId": "shop", "ViewerProtocolPolicy": "allow-all" });
    let config = json!({ "CallerReference": "shop", "Comment": "", "Enabled": true, "Origins": origins, "DefaultCacheBehavior": behavior });
    call(&operator, "cloudfront", "CreateDistribution", &json!({ "DistributionConfig": config })).await?;

    for (service, operation, request, is_shown_to_operators) in [
        ("sns", "GetSubscriptionAttributes", subscription, true),
        ("sns", "ListSubscriptions", json!({}), false),
        ("sns", "ListSubscriptionsByTopic", topic, false),
        ("codepipeline", "GetPipeline", json!({ "name": "shop" }), false),
        ("codebuild", "BatchGetProjects", json!({ "names": ["shop"] }), true),
        ("cloudfront", "ListDistributions", json!({}), true),
    ] {
        let masked = call(&reader, service, operation, &request).await?.to_string();
        let shown = call(&operator, service, operation, &request).await?.to_string();
        assert!(masked.contains("****"), "{operation}: {masked}");
        assert_eq!(masked, shown.replace(SECRET, "****"), "{operation}");
        assert_eq!(shown.contains(SECRET), is_shown_to_operators, "{operation}");
    }
    let message = json!({ "Subject": { "Data": "Welcome" }, "Body": { "Text": { "Data": "Hello" } } });
    let mail =
        json!({ "Source": "shop@shop.test", "Destination": { "ToAddresses": ["ann@shop.test"] }, "Message": message });
    let refusal = call(&operator, "ses", "SendEmail", &mail).await.unwrap_err();
    assert!(refusal.to_string().contains("a closed cluster takes none"), "{refusal}");
    cluster.finish().await
}
