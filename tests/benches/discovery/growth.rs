//! The leader's processor time for one change, with 30 services and with 300. Each service has three tasks, a name, a target group and a
//! security group, and ten services share a load balancer. Three edges and three resolvers follow the leader.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_proto::resolver::WatchRequest;
use drydock_proto::resolver::directory_client::DirectoryClient;
use drydock_tests::aws_port::{call_query, done};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::Process;
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::{CAPACITY, namespace, registries};

const SIZES: [usize; 2] = [30, 300];
const SERVICES_A_BALANCER: usize = 10;
const TASKS_EACH: usize = 3;
/// How often each of the first 30 services is changed, and changed back.
const ROUNDS: usize = 2;
/// The time between two changes. It is longer than the pause between two updates of an edge, so no changes are sent together.
const PAUSE: Duration = Duration::from_millis(120);
/// The time in which the last change has had its effects.
const AFTERMATH: Duration = Duration::from_secs(2);
const SETUP_MAX: Duration = Duration::from_secs(600);

/// Calls EC2 or Elastic Load Balancing, and returns the text of an element of the response.
fn query(aws: &str, service: &str, form: &str, element: &str) -> Result<String> {
    let version = if service == "ec2" { "2016-11-15" } else { "2015-12-01" };
    let response = call_query(aws, service, &format!("Version={version}&Action={form}"))?;
    ensure!(response.status == 200, "{form}: {}", response.body);
    let (_, rest) = response.body.split_once(&format!("<{element}>")).unwrap_or_default();
    Ok(rest.split('<').next().unwrap_or_default().to_owned())
}

/// Creates the services, and returns their security groups.
fn create(aws: &str, count: usize) -> Result<Vec<String>> {
    let elb = |form: String, element| query(aws, "elasticloadbalancing", &form, element);
    let group = |name: &str| {
        query(aws, "ec2", &format!("CreateSecurityGroup&GroupName={name}&GroupDescription=bench"), "groupId")
    };
    let (namespace, front, mut listener, mut groups) = (namespace(aws)?, group("front")?, String::new(), Vec::new());
    let subnets = "Subnets.member.1=subnet-1&Subnets.member.2=subnet-2";
    for number in 0..count {
        let name = format!("s{number}");
        if number % SERVICES_A_BALANCER == 0 {
            let owner = elb(
                format!("CreateLoadBalancer&Name={name}&{subnets}&SecurityGroups.member.1={front}"),
                "LoadBalancerArn",
            )?;
            let action = "DefaultActions.member.1.Type=fixed-response&DefaultActions.member.1.FixedResponseConfig.StatusCode=404";
            listener =
                elb(format!("CreateListener&LoadBalancerArn={owner}&Protocol=HTTP&Port=8080&{action}"), "ListenerArn")?;
        }
        let target = elb(
            format!("CreateTargetGroup&Name={name}&Protocol=HTTP&Port=80&VpcId=vpc-1&TargetType=ip"),
            "TargetGroupArn",
        )?;
        let delay = "Attributes.member.1.Key=deregistration_delay.timeout_seconds&Attributes.member.1.Value=0";
        elb(format!("ModifyTargetGroupAttributes&TargetGroupArn={target}&{delay}"), "")?;
        let path = format!("Conditions.member.1.Field=path-pattern&Conditions.member.1.Values.member.1=/{name}");
        let action = format!("Actions.member.1.Type=forward&Actions.member.1.TargetGroupArn={target}");
        elb(format!("CreateRule&ListenerArn={listener}&Priority={}&{path}&{action}", number + 1), "")?;
        let own = group(&name)?;
        query(aws, "ec2", &format!("Authorize{}", rule(&own, 80, &front)), "")?;
        let request = json!({
            "serviceName": name, "taskDefinition": "web", "desiredCount": TASKS_EACH, "serviceRegistries": registries(aws, &namespace, &name)?,
            "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1"], "securityGroups": [own] } },
            "loadBalancers": [{ "targetGroupArn": target, "containerName": "main", "containerPort": 80 }],
        });
        done(aws, "CreateService", &request)?;
        groups.push(own);
    }
    Ok(groups)
}

/// An ingress rule as a request, without its verb.
fn rule(group: &str, port: u16, source: &str) -> String {
    let fields = [
        ("IpProtocol", "tcp"),
        ("FromPort", &port.to_string()),
        ("ToPort", &port.to_string()),
        ("Groups.1.GroupId", source),
    ];
    format!(
        "SecurityGroupIngress&GroupId={group}&{}",
        fields.map(|(name, value)| format!("IpPermissions.1.{name}={value}")).join("&")
    )
}

/// Returns the milliseconds for a change of a task, for a change of a rule, and for an idle pause.
async fn measure(services: usize) -> Result<[f64; 3]> {
    let mut cluster = Cluster::start(Options { capacity: CAPACITY, alone: true, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let (aws, api) = (cluster.controllers[leader].aws_address.clone(), cluster.controllers[leader].api_address.clone());
    let mut edges = Vec::new();
    for number in 0..3 {
        let (folder, mut command) =
            (cluster.folder().join(format!("edge-{number}")), std::process::Command::new(drydock_tests::binary()));
        command.args(["--endpoint", &api, "edge", "--data-dir"]).arg(&folder);
        edges.push(Process::start("edge", command, &folder.with_extension("log"))?);
        let mut updates =
            DirectoryClient::connect(format!("http://{api}")).await?.watch(WatchRequest {}).await?.into_inner();
        tokio::spawn(async move { while let Ok(Some(_)) = updates.message().await {} });
    }
    let container = json!({ "name": "main", "image": "web", "memory": 8, "portMappings": [{ "containerPort": 80 }] });
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&json!({ "family": "web", "networkMode": "awsvpc", "containerDefinitions": [container] })).await?;
    let groups = create(&aws, services)?;
    wait::holds("the last service is stable", SETUP_MAX, async || {
        ecs.stable(&format!("s{}", services - 1)).await.map(drop)
    })
    .await?;
    wait::for_load(AFTERMATH).await;
    let scale = |number: usize, is_more: bool| {
        let request: Value =
            json!({ "service": format!("s{number}"), "desiredCount": TASKS_EACH + usize::from(is_more) });
        done(&aws, "UpdateService", &request).map(drop)
    };
    let allow = |number: usize, is_more: bool| {
        let (verb, group) = (if is_more { "Authorize" } else { "Revoke" }, groups.get(number).context("a group")?);
        query(&aws, "ec2", &format!("{verb}{}", rule(group, 81, &groups[0])), "").map(drop)
    };
    let kinds: [&dyn Fn(usize, bool) -> Result<()>; 3] = [&scale, &allow, &|_, _| Ok(())];
    let (mut costs, changes) = ([0.0; 3], 2 * ROUNDS * SIZES[0]);
    for (change, cost) in kinds.into_iter().zip(&mut costs) {
        let before = cluster.controllers[leader].process()?.cpu_time()?;
        for step in 0..changes {
            change(step % SIZES[0], (step / SIZES[0]).is_multiple_of(2))?;
            wait::for_load(PAUSE).await;
        }
        wait::for_load(AFTERMATH).await;
        *cost = cluster.controllers[leader].process()?.cpu_time()?.saturating_sub(before).as_secs_f64() * 1e3
            / changes as f64;
    }
    ensure!(cluster.leader().await? == leader, "the leader has changed");
    edges.into_iter().try_for_each(Process::kill)?;
    cluster.finish().await?;
    Ok(costs)
}

pub(crate) async fn run() -> Result<()> {
    let (few, many) = (measure(SIZES[0]).await?, measure(SIZES[1]).await?);
    println!("The leader's processor time with {} and with {} services", SIZES[0], SIZES[1]);
    for (at, what) in
        ["one task more or less", "one rule more or less", "as long without a change"].into_iter().enumerate()
    {
        println!("  {what}: {:.2} and {:.2} ms; ratio {:.2}", few[at], many[at], many[at] / few[at]);
    }
    Ok(())
}
