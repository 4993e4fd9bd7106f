# A Fargate service in zone b, where a cluster with one instance has no machine.
Resources:
  Vpc: { Type: "AWS::EC2::VPC", Properties: { CidrBlock: 10.0.0.0/16 } }
  SubnetA: { Type: "AWS::EC2::Subnet", Properties: { VpcId: { Ref: Vpc }, CidrBlock: 10.0.1.0/24, AvailabilityZone: us-east-1a } }
  SubnetB: { Type: "AWS::EC2::Subnet", Properties: { VpcId: { Ref: Vpc }, CidrBlock: 10.0.2.0/24, AvailabilityZone: us-east-1b } }
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties: { Scheme: internal, Subnets: [{ Ref: SubnetA }, { Ref: SubnetB }] }
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties: { VpcId: { Ref: Vpc }, Protocol: HTTP, Port: 80, TargetType: ip }
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: { Ref: Balancer }
      Protocol: HTTP
      Port: 8182
      DefaultActions: [{ Type: forward, TargetGroupArn: { Ref: Targets } }]
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      RequiresCompatibilities: [FARGATE]
      NetworkMode: awsvpc
      Cpu: "256"
      Memory: "512"
      ContainerDefinitions: [{ Name: app, Image: app, PortMappings: [{ ContainerPort: 80 }] }]
  Service:
    Type: AWS::ECS::Service
    DependsOn: Listener
    Properties:
      ServiceName: web
      LaunchType: FARGATE
      DesiredCount: 1
      TaskDefinition: { Ref: Definition }
      NetworkConfiguration: { AwsvpcConfiguration: { Subnets: [{ Ref: SubnetB }] } }
      LoadBalancers: [{ TargetGroupArn: { Ref: Targets }, ContainerName: app, ContainerPort: 80 }]
