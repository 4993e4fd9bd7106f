# A Fargate service in zone b, where a cluster with one instance has no machine.
Resources:
  Vpc: { Type: "AWS::EC2::VPC", Properties: { CidrBlock: 10.0.0.0/16 } }
  SubnetA: { Type: "AWS::EC2::Subnet", Properties: { VpcId: { Ref: Vpc }, CidrBlock: 10.0.1.0/24, AvailabilityZone: us-east-1a } }
  SubnetB: { Type: "AWS::EC2::Subnet", Properties: { VpcId: { Ref: Vpc }, CidrBlock: 10.0.2.0/24, AvailabilityZone: us-east-1b } }
  Gateway: { Type: "AWS::EC2::InternetGateway" }
  Attachment: { Type: "AWS::EC2::VPCGatewayAttachment", Properties: { VpcId: { Ref: Vpc }, InternetGatewayId: { Ref: Gateway } } }
  Routes: { Type: "AWS::EC2::RouteTable", Properties: { VpcId: { Ref: Vpc } } }
  Route:
    Type: AWS::EC2::Route
    DependsOn: Attachment
    Properties: { RouteTableId: { Ref: Routes }, DestinationCidrBlock: 0.0.0.0/0, GatewayId: { Ref: Gateway } }
  RoutesOfB: { Type: "AWS::EC2::SubnetRouteTableAssociation", Properties: { SubnetId: { Ref: SubnetB }, RouteTableId: { Ref: Routes } } }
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
    DependsOn: [Listener, Route, RoutesOfB]
    Properties:
      ServiceName: web
      LaunchType: FARGATE
      DesiredCount: 1
      TaskDefinition: { Ref: Definition }
      NetworkConfiguration: { AwsvpcConfiguration: { Subnets: [{ Ref: SubnetB }], AssignPublicIp: ENABLED } }
      LoadBalancers: [{ TargetGroupArn: { Ref: Targets }, ContainerName: app, ContainerPort: 80 }]
