//! `drydock dev` supplies whatever a team's template expects of its account.

use std::fs;

use anyhow::Result;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use serde_json::json;

const TEMPLATE: &str = "
Parameters:
  Stage: {Type: String, AllowedValues: [dev, prod]}
  Network: {Type: String, AllowedPattern: '[a-z]+'}
  Groups: {Type: 'List<AWS::EC2::SecurityGroup::Id>'}
  Cluster: {Type: 'AWS::SSM::Parameter::Value<String>', Default: /platform/cluster}
Mappings:
  Stages:
    dev: {Vpc: vpc-0123456789abcdef0}
    prod: {Vpc: vpc-0123456789abcdef1}
Resources:
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties:
      Subnets: !Split [',', {'Fn::ImportValue': !Sub '${Network}-public'}]
      SecurityGroups: !Ref Groups
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties: {VpcId: !FindInMap [Stages, !Ref Stage, Vpc], Port: 80, Protocol: HTTP, TargetType: ip}
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Port: 443
      Protocol: HTTPS
      Certificates: [{CertificateArn: 'arn:aws:acm:us-east-1:111122223333:certificate/0a1b2c3d-0000-4000-8000-000000000001'}]
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref Targets}]
  Worker:
    Type: AWS::Lambda::Function
    Properties:
      Runtime: python3.12
      Handler: index.handler
      Role: !ImportValue worker-role
      Code: {S3Bucket: team-builds, S3Key: worker.zip}
  Hook:
    Type: Custom::Hook
    Properties: {ServiceToken: 'arn:aws:lambda:us-east-1:000000000000:function:team-hook'}
  Web:
    Type: AWS::CloudFormation::Stack
    DependsOn: Listener
    Properties:
      TemplateURL: https://s3.amazonaws.com/team-templates/parts/web.yaml
      Parameters: {Cluster: !Ref Cluster, Targets: !Ref Targets}
Outputs:
  Greeting: {Value: !ImportValue greeting}
";
const WEB: &str = "
Parameters: {Cluster: {Type: String}, Targets: {Type: String}}
Resources:
  Token: {Type: AWS::SecretsManager::Secret}
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      NetworkMode: awsvpc
      RequiresCompatibilities: [FARGATE]
      Cpu: 256
      Memory: 512
      ExecutionRoleArn: !ImportValue execution-role
      ContainerDefinitions:
        - Name: app
          Image: app
          PortMappings: [{ContainerPort: 80}]
          Environment:
            - {Name: DB_HOST, Value: '{{resolve:ssm:/db/host:3}}'}
            - {Name: DB_USER, Value: '{{resolve:secretsmanager:team/db:SecretString:user}}'}
          Secrets:
            - {Name: VENDOR, ValueFrom: !Sub 'arn:aws:secretsmanager:${AWS::Region}:${AWS::AccountId}:secret:vendor:key::'}
            - {Name: OF_TEAM, ValueFrom: 'arn:aws:secretsmanager:us-east-1:111122223333:secret:team-AbCdEf:key::'}
            - {Name: OF_CLUSTER, ValueFrom: !Sub 'arn:aws:secretsmanager:us-east-1:111122223333:secret:${Cluster}/a:key::'}
            - {Name: ELSEWHERE, ValueFrom: !Sub 'arn:aws:ssm:eu-west-1:${AWS::AccountId}:parameter/team/mode'}
            - {Name: TOKEN, ValueFrom: !Ref Token}
  Service:
    Type: AWS::ECS::Service
    Properties:
      ServiceName: web
      Cluster: !Ref Cluster
      LaunchType: FARGATE
      TaskDefinition: !Ref Definition
      NetworkConfiguration: {AwsvpcConfiguration: {Subnets: [!ImportValue private-a]}}
      LoadBalancers: [{ContainerName: app, ContainerPort: 80, TargetGroupArn: !Ref Targets}]
";

#[tokio::test(flavor = "multi_thread")]
async fn a_template_that_is_one_part_of_an_account_reaches_a_steady_service() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let folder = cluster.folder();
    fs::create_dir(folder.join("parts"))?;
    fs::write(folder.join("parts/web.yaml"), WEB)?;
    let dev = |template: &str, settings: &str| {
        fs::write(folder.join("stack.yaml"), template)?;
        fs::write(folder.join("drydock.yaml"), format!("name: shop\ncloudformation: stack.yaml\n{settings}"))?;
        Run::of(cluster.client(&["dev", "--once"]).current_dir(folder).env("HOME", folder))?.ok()
    };
    dev(TEMPLATE, "")?;
    let hook = json!({ "StackName": "shop", "LogicalResourceId": "Hook" });
    let hook = cluster.call_table("cloudformation:DescribeStackResource", hook).await?;
    assert_eq!(hook["StackResourceDetail"]["ResourceType"], "Omitted::Custom::Hook");

    dev(TEMPLATE, "values: {import.greeting: hello}\n")?;
    let stacks = cluster.call_table("cloudformation:DescribeStacks", json!({ "StackName": "shop" })).await?;
    assert_eq!(stacks["Stacks"][0]["Outputs"][0]["OutputValue"], "hello");

    let mistake = "  Queue: {Type: AWS::SQS::Queue, Properties: {DelaySeconds: 5000}}\nOutputs:";
    let failure = dev(&TEMPLATE.replace("Outputs:", mistake), "").unwrap_err().to_string();
    assert!(failure.contains("DelaySeconds"), "{failure}");
    Ok(())
}

/// The tasks get no public address, and so need a NAT gateway for their image.
const PRIVATE_TASKS: &str = "
Parameters: {Subnet: {Type: 'AWS::EC2::Subnet::Id'}}
Resources:
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.9.0.0/16}}
  Isolated: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.9.0.0/24}}
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      NetworkMode: awsvpc
      RequiresCompatibilities: [FARGATE]
      Cpu: 256
      Memory: 512
      ContainerDefinitions: [{Name: app, Image: nginx}]
  Service:
    Type: AWS::ECS::Service
    Properties:
      ServiceName: web
      LaunchType: FARGATE
      TaskDefinition: !Ref Definition
      NetworkConfiguration: {AwsvpcConfiguration: {Subnets: [!Ref Subnet]}}
";

#[tokio::test(flavor = "multi_thread")]
async fn tasks_fail_for_a_mistake_of_the_template_but_not_for_a_stand_in() -> Result<()> {
    let mut cluster = Cluster::prepare(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let mut config: serde_json::Value = serde_json::from_slice(&fs::read(&cluster.controllers[0].config)?)?;
    config["settings"]["like_aws"] = json!(true);
    fs::write(&cluster.controllers[0].config, config.to_string())?;
    cluster.begin().await?;
    let folder = cluster.folder();
    fs::write(folder.join("drydock.yaml"), "name: shop\ncloudformation: stack.yaml\n")?;
    let dev = |template: &str| {
        fs::write(folder.join("stack.yaml"), template)?;
        Run::of(cluster.client(&["dev", "--once"]).current_dir(folder).env("HOME", folder))
    };
    dev(PRIVATE_TASKS)?.ok()?;
    let ran = dev(&PRIVATE_TASKS.replace("[!Ref Subnet]", "[!Ref Isolated]"))?;
    assert!(ran.code == 4 && ran.stderr.contains("the tasks of web fail: CannotPullContainerError"), "{ran:?}");
    assert!(ran.stdout.contains("no-route"), "{ran:?}");
    cluster.finish().await
}
