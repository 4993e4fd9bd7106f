Description: A Fargate service behind a load balancer, which calls a second service by its private name
Resources:
  Vpc:
    Type: AWS::EC2::VPC
    Properties: { CidrBlock: 10.146.0.0/16, EnableDnsHostnames: true }
  Gateway: { Type: AWS::EC2::InternetGateway }
  Attachment:
    Type: AWS::EC2::VPCGatewayAttachment
    Properties: { VpcId: !Ref Vpc, InternetGatewayId: !Ref Gateway }
  SubnetA:
    Type: AWS::EC2::Subnet
    Properties: { VpcId: !Ref Vpc, CidrBlock: 10.146.1.0/24, AvailabilityZone: !Select [0, !GetAZs ""] }
  SubnetB:
    Type: AWS::EC2::Subnet
    Properties: { VpcId: !Ref Vpc, CidrBlock: 10.146.2.0/24, AvailabilityZone: !Select [1, !GetAZs ""] }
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
  FrontGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: front
      VpcId: !Ref Vpc
      SecurityGroupIngress: [{ IpProtocol: tcp, FromPort: 8080, ToPort: 8080, SourceSecurityGroupId: !Ref BalancerGroup }]
  BackGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: admits one of the two ports of back
      VpcId: !Ref Vpc
      SecurityGroupIngress: [{ IpProtocol: tcp, FromPort: 8080, ToPort: 8080, SourceSecurityGroupId: !Ref FrontGroup }]
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    DependsOn: Attachment
    Properties: { Subnets: [!Ref SubnetA, !Ref SubnetB], SecurityGroups: [!Ref BalancerGroup] }
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref Vpc
      Protocol: HTTP
      Port: 8080
      TargetType: ip
      HealthCheckPath: /passwd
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
    Properties: { Name: shop.internal, Vpc: !Ref Vpc }
  BackName:
    Type: AWS::ServiceDiscovery::Service
    Properties: { Name: back, NamespaceId: !Ref Namespace, DnsConfig: { DnsRecords: [{ Type: A, TTL: 1 }] } }
  FrontDefinition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      RequiresCompatibilities: [FARGATE]
      NetworkMode: awsvpc
      Cpu: "256"
      Memory: "512"
      ContainerDefinitions:
        - Name: front
          Image: guest/busybox:1
          Command: [/bin/busybox, httpd, -f, -p, "8080", -h, /etc]
          LinuxParameters: { InitProcessEnabled: true }
          PortMappings: [{ ContainerPort: 8080 }]
  BackDefinition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      RequiresCompatibilities: [FARGATE]
      NetworkMode: awsvpc
      Cpu: "256"
      Memory: "512"
      ContainerDefinitions:
        - Name: back
          Image: guest/busybox:1
          Command: [/bin/busybox, sh, -c, "httpd -p 8081 -h /etc && exec httpd -f -p 8080 -h /etc"]
          LinuxParameters: { InitProcessEnabled: true }
          PortMappings: [{ ContainerPort: 8080 }]
  Front:
    Type: AWS::ECS::Service
    DependsOn: Listener
    Properties:
      ServiceName: front
      TaskDefinition: !Ref FrontDefinition
      LaunchType: FARGATE
      DesiredCount: 1
      HealthCheckGracePeriodSeconds: 60
      NetworkConfiguration:
        AwsvpcConfiguration: { Subnets: [!Ref SubnetA], SecurityGroups: [!Ref FrontGroup], AssignPublicIp: ENABLED }
      LoadBalancers: [{ ContainerName: front, ContainerPort: 8080, TargetGroupArn: !Ref Targets }]
  Back:
    Type: AWS::ECS::Service
    Properties:
      ServiceName: back
      TaskDefinition: !Ref BackDefinition
      LaunchType: FARGATE
      DesiredCount: 1
      NetworkConfiguration:
        AwsvpcConfiguration: { Subnets: [!Ref SubnetB], SecurityGroups: [!Ref BackGroup], AssignPublicIp: ENABLED }
      ServiceRegistries: [{ RegistryArn: !GetAtt BackName.Arn }]
