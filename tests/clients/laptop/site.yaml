# Two services with one image, whose repository the stack creates and nobody pushes to.
Resources:
  Repository: { Type: AWS::ECR::Repository, Properties: { RepositoryName: site } }
  Vpc: { Type: AWS::EC2::VPC, Properties: { CidrBlock: 10.8.0.0/16 } }
  First:
    Type: AWS::EC2::Subnet
    Properties: { VpcId: !Ref Vpc, CidrBlock: 10.8.1.0/24, AvailabilityZone: us-east-1a }
  Second:
    Type: AWS::EC2::Subnet
    Properties: { VpcId: !Ref Vpc, CidrBlock: 10.8.2.0/24, AvailabilityZone: us-east-1b }
  Group:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: site
      VpcId: !Ref Vpc
      SecurityGroupIngress: [{ IpProtocol: tcp, FromPort: 80, ToPort: 80, CidrIp: 0.0.0.0/0 }]
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties: { Scheme: internal, Subnets: [!Ref First, !Ref Second], SecurityGroups: [!Ref Group] }
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties: { VpcId: !Ref Vpc, Protocol: HTTP, Port: 80, TargetType: ip }
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: HTTP
      Port: 80
      DefaultActions: [{ Type: forward, TargetGroupArn: !Ref Targets }]
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      Family: site
      NetworkMode: awsvpc
      ContainerDefinitions:
        - Name: app
          Image: !Sub "${Repository.RepositoryUri}:release"
          Memory: 64
          LinuxParameters: { InitProcessEnabled: true }
          PortMappings: [{ ContainerPort: 80 }]
          Environment: [{ Name: MODE, Value: production }]
  Web:
    Type: AWS::ECS::Service
    DependsOn: Listener
    Properties:
      ServiceName: web
      TaskDefinition: !Ref Definition
      DesiredCount: 1
      LoadBalancers: [{ TargetGroupArn: !Ref Targets, ContainerName: app, ContainerPort: 80 }]
      NetworkConfiguration: { AwsvpcConfiguration: { Subnets: [!Ref First], SecurityGroups: [!Ref Group] } }
  Worker:
    Type: AWS::ECS::Service
    Properties:
      ServiceName: worker
      TaskDefinition: !Ref Definition
      DesiredCount: 1
      NetworkConfiguration: { AwsvpcConfiguration: { Subnets: [!Ref First], SecurityGroups: [!Ref Group] } }
