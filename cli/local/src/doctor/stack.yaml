Description: The stack of `drydock doctor`. It is correct, so whatever keeps it from working is the machine's fault.
Parameters:
  Image: { Type: String }
Resources:
  Vpc:
    Type: AWS::EC2::VPC
    Properties: { CidrBlock: 10.213.0.0/16, EnableDnsHostnames: true }
  Gateway: { Type: AWS::EC2::InternetGateway }
  Attachment:
    Type: AWS::EC2::VPCGatewayAttachment
    Properties: { VpcId: !Ref Vpc, InternetGatewayId: !Ref Gateway }
  SubnetA:
    Type: AWS::EC2::Subnet
    Properties: { VpcId: !Ref Vpc, CidrBlock: 10.213.1.0/24, AvailabilityZone: !Select [0, !GetAZs ""] }
  SubnetB:
    Type: AWS::EC2::Subnet
    Properties: { VpcId: !Ref Vpc, CidrBlock: 10.213.2.0/24, AvailabilityZone: !Select [1, !GetAZs ""] }
  Routes: { Type: AWS::EC2::RouteTable, Properties: { VpcId: !Ref Vpc } }
  RoutesOfA:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: { SubnetId: !Ref SubnetA, RouteTableId: !Ref Routes }
  RoutesOfB:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: { SubnetId: !Ref SubnetB, RouteTableId: !Ref Routes }
  ToInternet:
    Type: AWS::EC2::Route
    DependsOn: Attachment
    Properties: { RouteTableId: !Ref Routes, DestinationCidrBlock: 0.0.0.0/0, GatewayId: !Ref Gateway }
  BalancerGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: load balancer
      VpcId: !Ref Vpc
      SecurityGroupIngress: [{ IpProtocol: tcp, FromPort: 80, ToPort: 80, CidrIp: 0.0.0.0/0 }]
  TaskGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: task
      VpcId: !Ref Vpc
      SecurityGroupIngress: [{ IpProtocol: tcp, FromPort: 8080, ToPort: 8080, CidrIp: 10.213.0.0/16 }]
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    DependsOn: Attachment
    Properties: { Name: doctor, Subnets: [!Ref SubnetA, !Ref SubnetB], SecurityGroups: [!Ref BalancerGroup] }
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref Vpc
      Protocol: HTTP
      Port: 8080
      TargetType: ip
      HealthCheckIntervalSeconds: 5
      HealthCheckTimeoutSeconds: 4
      TargetGroupAttributes: [{ Key: deregistration_delay.timeout_seconds, Value: "0" }]
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: HTTP
      Port: 80
      DefaultActions: [{ Type: forward, TargetGroupArn: !Ref Targets }]
  Namespace:
    Type: AWS::ServiceDiscovery::PrivateDnsNamespace
    Properties: { Name: doctor.internal, Vpc: !Ref Vpc }
  PrivateName:
    Type: AWS::ServiceDiscovery::Service
    Properties:
      Name: neighbour
      NamespaceId: !Ref Namespace
      DnsConfig: { DnsRecords: [{ Type: A, TTL: 1 }] }
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      RequiresCompatibilities: [FARGATE]
      NetworkMode: awsvpc
      Cpu: "1024"
      Memory: "2048"
      ContainerDefinitions:
        - Name: web
          Image: !Ref Image
          Command: [serve-hello, --port=8080, "--call=neighbour.doctor.internal:8080", --call-for=/name]
          PortMappings: [{ ContainerPort: 8080 }]
  Service:
    Type: AWS::ECS::Service
    DependsOn: [Listener, ToInternet, RoutesOfA]
    Properties:
      ServiceName: web
      TaskDefinition: !Ref Definition
      LaunchType: FARGATE
      DesiredCount: 1
      HealthCheckGracePeriodSeconds: 600
      NetworkConfiguration:
        AwsvpcConfiguration: { Subnets: [!Ref SubnetA], SecurityGroups: [!Ref TaskGroup], AssignPublicIp: ENABLED }
      LoadBalancers: [{ ContainerName: web, ContainerPort: 8080, TargetGroupArn: !Ref Targets }]
  # The first task calls this one, because a firewall may drop what the machine forwards between containers.
  Neighbour:
    Type: AWS::ECS::Service
    DependsOn: [ToInternet, RoutesOfB]
    Properties:
      ServiceName: neighbour
      TaskDefinition: !Ref Definition
      LaunchType: FARGATE
      DesiredCount: 1
      NetworkConfiguration:
        AwsvpcConfiguration: { Subnets: [!Ref SubnetB], SecurityGroups: [!Ref TaskGroup], AssignPublicIp: ENABLED }
      ServiceRegistries: [{ RegistryArn: !GetAtt PrivateName.Arn }]
