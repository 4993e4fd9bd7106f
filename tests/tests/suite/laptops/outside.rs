//! What `drydock dev` does with a neighbouring machine and with the user's logins. The laptop reaches no registry.

use std::path::Path;

use anyhow::Result;
use drydock_tests::docker::IMAGE;
use serde_json::json;

use super::{LAPTOP, Laptop};

const NEIGHBOUR: &str = "10.0.0.3";
const ECR: &str = "111122223333.dkr.ecr.eu-west-1.amazonaws.com";
const LOGIN_PROGRAM: &str = r#"#!/bin/sh
echo "${0##*-} $(cat) $AWS_PROFILE" >>/run/logins.log
echo '{"Username": "decoy", "Secret": "hunter2"}'
"#;
const SERVICE: &str = "
Resources:
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      Cpu: 512
      ContainerDefinitions:
        - {Name: app, Image: app, Memory: 64, Command: [sleep, '1000'], HealthCheck: {Command: [CMD, 'true'], Interval: 5}}
  Service:
    Type: AWS::ECS::Service
    Properties: {ServiceName: app, TaskDefinition: !Ref Definition, DesiredCount: 1}
";
const BALANCER: &str = "
Resources:
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties: {Name: front, Subnets: [subnet-a, subnet-b]}
  Group:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      {Name: legacy, TargetType: ip, Protocol: HTTP, Port: 80, VpcId: vpc-1, Targets: [{Id: 10.0.0.3, AvailabilityZone: all}]}
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      {LoadBalancerArn: !Ref Balancer, Protocol: HTTP, Port: 80, DefaultActions: [{Type: forward, TargetGroupArn: !Ref Group}]}
";

fn drydock(laptop: &Laptop, arguments: &str) -> Result<String> {
    laptop.run(&format!("HOME=/srv/user AWS_PROFILE=prod '{}' {arguments} 2>&1", drydock_tests::binary().display()))
}

fn dev(laptop: &Laptop, settings: &str) -> Result<String> {
    laptop.machines.write(LAPTOP, Path::new("drydock.yaml"), &format!("cloudformation: stack.yaml\n{settings}"))?;
    drydock(laptop, "dev --once")
}

/// Rehearses the deployment of an image that only a registry could have.
fn rehearse(laptop: &Laptop) -> Result<String> {
    let container = json!({ "name": "app", "image": "127.0.0.1:9/next", "memory": 64 });
    laptop.ecs("RegisterTaskDefinition", &json!({ "family": "next", "containerDefinitions": [container] }))?;
    drydock(laptop, "simulate --deploy app=next 2>&1; [ $? = 4 ]")
}

/// Returns when an agent has tried to pull from ECR and from another registry.
async fn pull(laptop: &Laptop) -> Result<()> {
    let mut tasks = Vec::new();
    for registry in [ECR, "127.0.0.1:9"] {
        let container = json!({ "name": "job", "image": format!("{registry}/job:1"), "memory": 64 });
        laptop.ecs("RegisterTaskDefinition", &json!({ "family": "job", "containerDefinitions": [container] }))?;
        tasks.push(laptop.ecs("RunTask", &json!({ "taskDefinition": "job" }))?);
    }
    for task in tasks {
        laptop.reaches(task["tasks"][0]["taskArn"].as_str().unwrap(), &["STOPPED"]).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs dockerd"]
async fn registry_logins_are_announced_and_can_be_switched_off() -> Result<()> {
    let laptop = Laptop::start().await?;
    let write = |path: &str, text: &str| laptop.machines.write(LAPTOP, Path::new(path), text);
    write("/usr/local/bin/docker-credential-ecr-login", LOGIN_PROGRAM)?;
    write("/usr/local/bin/docker-credential-keychain", LOGIN_PROGRAM)?;
    write("/srv/user/.docker/config.json", r#"{"credHelpers": {"127.0.0.1:9": "keychain"}}"#)?;
    write("stack.yaml", SERVICE)?;
    write("app/Dockerfile", &format!("FROM {IMAGE}\n"))?;
    let images = "images: {app: app}\n";
    dev(&laptop, images)?;
    pull(&laptop).await?;
    laptop.run(&format!("grep 'login {ECR} prod' /run/logins.log && grep keychain /run/logins.log"))?;
    let output = dev(&laptop, images)?;
    for text in [
        &format!("{ECR} has used your credentials, through docker-credential-ecr-login with AWS_PROFILE=prod"),
        "127.0.0.1:9 has used your credentials, through /srv/user/.docker/config.json",
        "builds and pulls may use your Docker logins",
    ] {
        assert!(output.contains(text) && !output.contains("hunter2"), "{text}: {output}");
    }
    let format = "{{.HostConfig.CpuQuota}} {{json .Config.Healthcheck.Timeout}}";
    let limits = laptop.run(&format!("docker inspect --format '{format}' $(docker ps -q --filter health=healthy)"))?;
    assert_eq!(limits.trim(), "0 30000000000");

    assert!(rehearse(&laptop)?.contains("127.0.0.1:9/next is looked up with your Docker login"));

    write("/run/logins.log", "")?;
    let settings = format!("{images}outside: {{registry_logins: false}}");
    dev(&laptop, &settings)?;
    pull(&laptop).await?;
    assert!(!rehearse(&laptop)?.contains("your Docker login"));
    write("app/Dockerfile", "FROM 127.0.0.1:9/base\n")?;
    assert!(dev(&laptop, &settings).is_err());
    assert_eq!(laptop.run("cat /run/logins.log")?, "");
    drydock(&laptop, "down --volumes")?;
    laptop.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs dockerd"]
async fn a_target_on_another_machine_gets_no_request_until_it_is_allowed() -> Result<()> {
    let laptop = Laptop::start().await?;
    let neighbour = |line| laptop.machines.on(NEIGHBOUR, line)?.ok();
    neighbour("echo legacy >index.html && { busybox httpd -f -vv >requests 2>&1 & }")?;
    laptop.machines.write(LAPTOP, Path::new("stack.yaml"), BALANCER)?;
    let output = dev(&laptop, "")?;
    let fetch = "curl -si http://127.0.0.1:4566/_drydock/elb/front/";
    laptop.until(&format!("{fetch} | grep -i -e awselb -e legacy")).await?;
    assert_eq!(neighbour("cat requests")?, "");
    assert!(output.contains("the target group legacy to 10.0.0.3 is held"), "{output}");

    dev(&laptop, "outside: {allow: '10.0.0.*'}")?;
    laptop.until(&format!("{fetch} | grep -x legacy")).await?;
    laptop.finish().await
}
