Parameters:
  Stage: { Type: String }
  Subnet: { Type: "AWS::EC2::Subnet::Id" }
Resources:
  Cluster:
    Type: AWS::ECS::Cluster
    Properties: { ClusterName: kiosk }
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      Family: web
      RequiresCompatibilities: [FARGATE]
      NetworkMode: awsvpc
      Cpu: 256
      Memory: 512
      ContainerDefinitions:
        - { Name: app, Image: "kiosk:1", Memory: 128, Environment: [{ Name: STAGE, Value: !Ref Stage }] }
  Service:
    Type: AWS::ECS::Service
    Properties:
      ServiceName: web
      Cluster: !Ref Cluster
      TaskDefinition: !Ref Definition
      DesiredCount: 1
      LaunchType: FARGATE
      NetworkConfiguration: { AwsvpcConfiguration: { Subnets: [!Ref Subnet], AssignPublicIp: ENABLED } }
