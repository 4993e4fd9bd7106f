//! Stacks whose machines and load balancers depend on other services.

use serde_json::json;

use super::Cloud;

#[test]
fn machines_join_the_cluster_that_cfn_init_would_configure() {
    let template = "
Resources:
  Cluster: { Type: AWS::ECS::Cluster, Properties: { ClusterName: shop } }
  Configuration:
    Type: AWS::AutoScaling::LaunchConfiguration
    Metadata:
      AWS::CloudFormation::Init:
        config: { commands: { join: { command: !Sub 'echo ECS_CLUSTER=${Cluster} >> /etc/ecs/ecs.config' } } }
    Properties: { ImageId: ami-1, InstanceType: t4g.small, UserData: !Base64 /opt/aws/bin/cfn-init --resource Configuration }
  Group:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties: { LaunchConfigurationName: !Ref Configuration, MinSize: 1, MaxSize: 1, AvailabilityZones: !GetAZs '' }
";
    let mut cloud = Cloud::new();
    cloud.run("CreateStack", Cloud::request("pool", template, &[]));
    let machine = drydock_world::done(&mut cloud.world, "machines:ListMachines", json!({}))["machines"][0].take();
    assert_eq!(machine["cluster"], "shop", "{machine}");
    assert_eq!(machine["attributes"]["ecs.cpu-architecture"], "arm64");
}

#[test]
fn an_instance_joins_its_cluster_and_a_bastion_is_only_recorded() {
    let template = "
Resources:
  Cluster: { Type: AWS::ECS::Cluster, Properties: { ClusterName: shop } }
  Vpc: { Type: AWS::EC2::VPC, Properties: { CidrBlock: 10.0.0.0/16 } }
  Subnet: { Type: AWS::EC2::Subnet, Properties: { VpcId: !Ref Vpc, CidrBlock: 10.0.0.0/24 } }
  Bastion: { Type: AWS::EC2::Instance, Properties: { ImageId: ami-1, SubnetId: !Ref Subnet } }
  Host:
    Type: AWS::EC2::Instance
    Metadata:
      AWS::CloudFormation::Init:
        config: { commands: { join: { command: !Sub 'echo ECS_CLUSTER=${Cluster} >> /etc/ecs/ecs.config' } } }
    Properties: { ImageId: ami-1, SubnetId: !Ref Subnet, UserData: !Base64 /opt/aws/bin/cfn-init --resource Host }
";
    let mut cloud = Cloud::new();
    cloud.run("CreateStack", Cloud::request("hosts", template, &[]));
    let events = cloud.events(&json!("hosts"));
    let machines = drydock_world::done(&mut cloud.world, "machines:ListMachines", json!({}))["machines"].take();
    assert_eq!((&machines[0]["cluster"], machines.get(1)), (&json!("shop"), None), "{events:#?}");
    let noted = events.iter().filter(|event| event.contains("Recorded only"));
    assert_eq!(noted.filter_map(|event| event.split(' ').next()).collect::<Vec<_>>(), ["Bastion"]);
}

#[test]
fn a_dual_stack_load_balancer_needs_subnets_with_ipv6() {
    let template = "
Resources:
  Vpc: { Type: AWS::EC2::VPC, Properties: { CidrBlock: 10.0.0.0/16 } }
  Block: { Type: AWS::EC2::VPCCidrBlock, Properties: { VpcId: !Ref Vpc, AmazonProvidedIpv6CidrBlock: true } }
  Subnet: { Type: AWS::EC2::Subnet, DependsOn: Block, Properties: { VpcId: !Ref Vpc, CidrBlock: 10.0.0.0/24, Ipv6CidrBlock: RANGE } }
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties: { Type: network, Subnets: [!Ref Subnet], IpAddressType: dualstack }
";
    let first_range = "!Select [0, !Cidr [!Select [0, !GetAtt Vpc.Ipv6CidrBlocks], 2, 64]]";
    for (range, status) in [(first_range, "CREATE_COMPLETE"), ("!Ref AWS::NoValue", "ROLLBACK_COMPLETE")] {
        let stack = Cloud::new().run("CreateStack", Cloud::request("web", &template.replace("RANGE", range), &[]));
        assert_eq!(stack["StackStatus"], status);
    }
}
