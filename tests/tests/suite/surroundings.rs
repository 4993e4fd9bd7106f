//! Stand-ins in a real controller.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Result;
use drydock_client::client::{Client, Kind as Call};
use drydock_client::tables;
use drydock_proto::ecs::TaskDefinition;
use drydock_proto::elasticloadbalancingv2::{DescribeListenersInput, DescribeTargetGroupsInput};
use drydock_proto::secretsmanager::{CreateSecretRequest, GetSecretValueRequest};
use drydock_proto::ssm::GetParameterRequest;
use drydock_stand_ins::{Kind, Need, Shape, StandIn, Surroundings, is_placeholder};
use drydock_tests::cluster::{Cluster, Options};
use serde_json::{Value, json};

const REGION: &str = "us-east-1";

#[tokio::test(flavor = "multi_thread")]
async fn stand_ins_are_created_once_and_fit_together() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let client = Client::new(&cluster.addresses().join(","), false)?;
    Box::pin(examine(&client, cluster.folder())).await?;
    cluster.finish().await
}

async fn examine(client: &Client, folder: &Path) -> Result<()> {
    Box::pin(every_kind_is_created_once(client, folder)).await?;
    let values = serde_json::from_value(json!({ "secret.vendor.user": "ann", "vpc-0bbbbbbb": "vpc-mine" }))?;
    let surroundings = Surroundings::open(client, &folder.join("ledger.json"), &values).await?;
    Box::pin(values_fit_together(client, &surroundings)).await?;
    Box::pin(literals_are_replaced(&surroundings)).await?;
    Box::pin(tasks_are_supplied(client, &surroundings)).await
}

async fn all_kinds(client: &Client, ledger: &Path, region: &str) -> Result<Vec<StandIn>> {
    let surroundings = Surroundings::open(client, ledger, &BTreeMap::new()).await?;
    let mut all = Vec::new();
    for kind in Kind::ALL {
        let source = format!("var.{kind:?}");
        let stand_in = surroundings.resource(region, &source, kind, None, None).await;
        let stand_in = stand_in.inspect_err(|_| println!("{kind:?}"))?;
        let inventions = surroundings.inventions().await;
        assert!(inventions.iter().any(|one| one.source == source && one.ids.contains(&stand_in.arn)), "{kind:?}");
        for text in [&stand_in.id, &stand_in.arn] {
            assert_eq!(
                surroundings.resource(region, "again", kind, Some(text), None).await?.arn,
                stand_in.arn,
                "{kind:?}"
            );
            assert_eq!(surroundings.replacement(region, text, Some(kind)).await?, None, "{kind:?}");
        }
        all.push(stand_in);
    }
    Ok(all)
}

/// Counts kinds of which a service would accept a second copy.
async fn counts(client: &Client) -> Result<Vec<usize>> {
    let lists = [
        ("kms", "ListKeys", "Keys"),
        ("efs", "DescribeFileSystems", "FileSystems"),
        ("servicediscovery", "ListNamespaces", "Namespaces"),
        ("route53", "ListHostedZones", "HostedZones"),
    ];
    let mut counts = Vec::new();
    for (service, operation, field) in lists {
        counts.push(tables::all(client, service, operation, json!({}), field).await?.len());
    }
    Ok(counts)
}

async fn every_kind_is_created_once(client: &Client, folder: &Path) -> Result<()> {
    let before = counts(client).await?;
    let first = all_kinds(client, &folder.join("first.json"), REGION).await?;
    assert_eq!(all_kinds(client, &folder.join("first.json"), REGION).await?, first);
    assert_eq!(all_kinds(client, &folder.join("lost.json"), REGION).await?, first);
    let added: Vec<usize> = counts(client).await?.iter().zip(before).map(|(after, before)| after - before).collect();
    assert_eq!(added, [1; 4]);
    let balancer = first.iter().find(|one| one.attributes.contains_key("load_balancer_type")).unwrap();
    let request = DescribeListenersInput { load_balancer_arn: Some(balancer.arn.clone()), ..Default::default() };
    let listeners = client.ask(Call::Read, request).await?.listeners;
    assert_eq!(listeners.iter().map(|one| one.port()).collect::<BTreeSet<_>>(), [443, 8_999].into());
    all_kinds(client, &folder.join("first.json"), "eu-west-2").await.map(drop)
}

async fn variable(surroundings: &Surroundings, name: &str) -> Result<Value> {
    Ok(surroundings.value(REGION, &format!("var.{name}"), &Need::default()).await?)
}

async fn values_fit_together(client: &Client, surroundings: &Surroundings) -> Result<()> {
    let subnets = surroundings.subnets(REGION, "data.aws_subnets.all").await?;
    let ids: Vec<&str> = subnets.iter().map(|subnet| subnet.id.as_str()).collect();
    assert_eq!(variable(surroundings, "private_subnet_ids").await?, json!(ids));
    assert_eq!(variable(surroundings, "vpc_id").await?, subnets[0].attributes["vpc_id"]);
    let mut zones = BTreeSet::new();
    for letter in ["b", "c", "d", "e"] {
        let id = variable(surroundings, &format!("public_subnet_{letter}")).await?;
        let subnet = surroundings.resource(REGION, "data.aws_subnet.one", Kind::Subnet, id.as_str(), None).await?;
        zones.insert(subnet.attributes["availability_zone"].to_string());
    }
    assert_eq!(zones.len(), 4);

    let arn = variable(surroundings, "alb_arn").await?;
    let balancer = surroundings.resource(REGION, "data.aws_lb.main", Kind::LoadBalancer, arn.as_str(), None).await?;
    assert_eq!(variable(surroundings, "alb_dns_name").await?, balancer.attributes["dns_name"]);
    assert_eq!(json!([variable(surroundings, "alb_security_group_id").await?]), balancer.attributes["security_groups"]);
    assert_ne!(variable(surroundings, "http_listener_arn").await?, variable(surroundings, "https_listener_arn").await?);
    assert!(variable(surroundings, "nlb_listener_arn").await?.to_string().contains("listener/net/"));
    let group = variable(surroundings, "web_target_group_arn").await?;
    let request =
        DescribeTargetGroupsInput { target_group_arns: vec![group.as_str().unwrap().into()], ..Default::default() };
    assert_eq!(client.ask(Call::Read, request).await?.target_groups[0].load_balancer_arns, [balancer.arn]);

    let bucket = variable(surroundings, "assets_bucket_name").await?;
    assert_eq!(
        variable(surroundings, "assets_bucket_arn").await?,
        format!("arn:aws:s3:::{}", bucket.as_str().unwrap())
    );
    assert!(variable(surroundings, "jobs_fifo_queue_url").await?.as_str().unwrap().ends_with(".fifo"));
    Ok(())
}

async fn literals_are_replaced(surroundings: &Surroundings) -> Result<()> {
    let mut seen = BTreeSet::new();
    let foreign = |rest: &str| format!("arn:aws:{}", rest.replace('@', "us-east-1:111122223333"));
    let ids = [
        "vpc-0aaaaaaa",
        "sg-0aaaaaaa",
        "sg-0bbbbbbb",
        "subnet-0aaaaaaa",
        "subnet-0bbbbbbb",
        "rtb-0aaaaaaa",
        "fs-0aaaaaaa",
        "ns-abcdefgh23456789",
    ];
    let arns = [
        "acm:@:certificate/1",
        "acm:@:certificate/2",
        "elasticloadbalancing:@:loadbalancer/app/shared/1",
        "elasticloadbalancing:@:listener/app/shared/1/2",
        "elasticloadbalancing:@:listener/app/shared/1/3",
        "elasticloadbalancing:@:targetgroup/web/1",
        "ecs:@:cluster/shared",
        "kms:@:key/1234abcd-12ab-34cd-56ef-1234567890ab",
        "kms:@:alias/shared",
        "sns:@:alerts",
        "sqs:@:jobs",
        "logs:@:log-group:/shared:*",
        "secretsmanager:@:secret:shared-AbCdEf:user::",
        "ssm:@:parameter/shared/host",
        "iam::111122223333:policy/team/boundary",
    ];
    for text in ids.map(str::to_owned).into_iter().chain(arns.map(foreign)) {
        let new = surroundings.replacement(REGION, &text, None).await.inspect_err(|_| println!("{text}"))?.unwrap();
        assert_eq!(Kind::of_literal(&new), Kind::of_literal(&text), "{text}: {new}");
        assert_eq!(surroundings.replacement(REGION, &text, None).await?.as_ref(), Some(&new));
        assert_eq!(surroundings.replacement(REGION, &new, None).await?, None, "{new}");
        assert!(surroundings.inventions().await.iter().any(|one| one.source == text && one.value == new), "{text}");
        assert!(seen.insert(new), "{text}");
    }
    let zone = surroundings.replacement(REGION, "Z0123456789ABC", Some(Kind::HostedZone)).await?;
    assert!(zone.is_some_and(|zone| zone.starts_with('Z')));
    assert_eq!(surroundings.replacement(REGION, "arn:aws:s3:::shared-assets", None).await?, None);
    assert!(surroundings.inventions().await.iter().any(|one| one.ids.contains(&"shared-assets".to_owned())));
    assert_eq!(surroundings.replacement(REGION, "vpc-0bbbbbbb", None).await?.as_deref(), Some("vpc-mine"));
    Ok(())
}

async fn secret(client: &Client, arn: &str) -> Result<Value> {
    let request = GetSecretValueRequest { secret_id: Some(arn.to_owned()), ..Default::default() };
    Ok(client.ask(Call::Read, request).await?.secret_string().parse()?)
}

async fn tasks_are_supplied(client: &Client, surroundings: &Surroundings) -> Result<()> {
    let arn = |name: &str| format!("arn:aws:secretsmanager:{REGION}:000000000000:secret:{name}");
    for (name, secret_string) in [("own", Some(r#"{"host":"db"}"#.to_owned())), ("empty", None)] {
        client
            .ask(Call::Once, CreateSecretRequest { name: Some(name.into()), secret_string, ..Default::default() })
            .await?;
    }
    let definition = |key: &str| {
        let secrets = ["own", "empty", "vendor-AbCdEf"].map(|name| format!("{}:{key}::", arn(name)));
        let secrets = secrets
            .into_iter()
            .chain(["/app/token:2".to_owned()])
            .map(|from| json!({ "name": "X", "valueFrom": from }));
        serde_json::from_value::<TaskDefinition>(json!({ "containerDefinitions": [{
            "name": "web", "secrets": secrets.collect::<Value>(),
            "environmentFiles": [{ "type": "s3", "value": "arn:aws:s3:::settings/web.env" }],
            "logConfiguration": { "logDriver": "awslogs", "options": { "awslogs-group": "/ecs/web" } },
        }] }))
    };
    for (key, creates) in [("password", true), ("password", false), ("port", true)] {
        assert_eq!(surroundings.supply_tasks(REGION, &definition(key)?).await?, creates, "{key}");
    }
    assert_eq!(secret(client, &arn("own")).await?, json!({ "host": "db" }));
    let (empty, vendor) = (secret(client, &arn("empty")).await?, secret(client, &arn("vendor-AbCdEf")).await?);
    assert!(is_placeholder(&empty["password"].to_string()) && empty["port"] == "8080", "{empty}");
    assert!(vendor["user"] == "ann" && vendor["password"].is_string(), "{vendor}");
    client.ask(Call::Read, GetParameterRequest { name: Some("/app/token:2".into()), with_decryption: None }).await?;
    let sources: BTreeSet<String> = surroundings.inventions().await.into_iter().map(|one| one.source).collect();
    for source in ["secret.empty.port", "ssm./app/token", "arn:aws:s3:::settings/web.env"] {
        assert!(sources.contains(source), "{source}: {sources:?}");
    }
    assert!(sources.iter().any(|source| source.ends_with("log-group:/ecs/web")));
    assert!(!sources.iter().any(|source| source.starts_with("secret.own")));

    let need = Need { names: Vec::new(), shape: Shape::Number };
    surroundings.resource(REGION, "data.aws_ssm_parameter.db", Kind::Parameter, Some("/db/port"), Some(&need)).await?;
    let request = GetParameterRequest { name: Some("/db/port".into()), with_decryption: None };
    assert_eq!(client.ask(Call::Read, request).await?.parameter.unwrap().value(), "5432");
    Ok(())
}
