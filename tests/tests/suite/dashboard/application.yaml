# Two services that share their variables, and a function with each kind of trigger.
Resources:
  Vpc: { Type: AWS::EC2::VPC, Properties: { CidrBlock: 10.0.0.0/16, EnableDnsHostnames: true } }
  SubnetA: { Type: AWS::EC2::Subnet, Properties: { VpcId: !Ref Vpc, CidrBlock: 10.0.1.0/24, AvailabilityZone: us-east-1a } }
  SubnetB: { Type: AWS::EC2::Subnet, Properties: { VpcId: !Ref Vpc, CidrBlock: 10.0.2.0/24, AvailabilityZone: us-east-1b } }
  WebGroup: { Type: AWS::EC2::SecurityGroup, Properties: { VpcId: !Ref Vpc, GroupDescription: web } }
  ApiGroup: { Type: AWS::EC2::SecurityGroup, Properties: { VpcId: !Ref Vpc, GroupDescription: api } }
  DatabaseGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Vpc
      GroupDescription: database
      SecurityGroupIngress: [{ IpProtocol: tcp, FromPort: 5432, ToPort: 5432, SourceSecurityGroupId: !Ref ApiGroup }]
  Subnets: { Type: AWS::RDS::DBSubnetGroup, Properties: { DBSubnetGroupDescription: all, SubnetIds: [!Ref SubnetA, !Ref SubnetB] } }
  Database:
    Type: AWS::RDS::DBInstance
    Properties:
      DBInstanceIdentifier: orders
      DBInstanceClass: db.t3.micro
      Engine: postgres
      AllocatedStorage: "20"
      MasterUsername: shop
      ManageMasterUserPassword: true
      DBSubnetGroupName: !Ref Subnets
      VPCSecurityGroups: [!Ref DatabaseGroup]
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      Family: web
      NetworkMode: awsvpc
      ContainerDefinitions:
        - { Name: app, Image: "shop:1", Memory: 64, Environment: [{ Name: DB_HOST, Value: !GetAtt Database.Endpoint.Address }] }
  Web:
    Type: AWS::ECS::Service
    Properties:
      ServiceName: web
      TaskDefinition: !Ref Definition
      NetworkConfiguration: { AwsvpcConfiguration: { Subnets: [!Ref SubnetA], SecurityGroups: [!Ref WebGroup] } }
  Api:
    Type: AWS::ECS::Service
    Properties:
      ServiceName: api
      TaskDefinition: !Ref Definition
      NetworkConfiguration: { AwsvpcConfiguration: { Subnets: [!Ref SubnetA], SecurityGroups: [!Ref ApiGroup] } }

  Jobs: { Type: AWS::SQS::Queue, Properties: { QueueName: jobs } }
  Results: { Type: AWS::SQS::Queue, Properties: { QueueName: results } }
  Audit: { Type: AWS::SQS::Queue, Properties: { QueueName: audit } }
  Logs: { Type: AWS::Logs::LogGroup, Properties: { LogGroupName: /custom/resize } }
  Resize:
    Type: AWS::Lambda::Function
    Properties:
      FunctionName: resize
      Role: arn:aws:iam::000000000000:role/any
      PackageType: Image
      Code: { ImageUri: resize }
      LoggingConfig: { LogGroup: !Ref Logs }
      Environment:
        Variables:
          RESULTS: !Ref Results
          AUDIT_QUEUE: audit
          TITLE: jobs
          NEXT: !Ref Publish
          DATABASE_URL: !Sub "postgres://shop:hunter2@${Database.Endpoint.Address}/shop"
  Mapping: { Type: AWS::Lambda::EventSourceMapping, Properties: { FunctionName: !Ref Resize, EventSourceArn: !GetAtt Jobs.Arn } }
  Uploads:
    Type: AWS::SNS::Topic
    Properties: { TopicName: uploads, Subscription: [{ Protocol: lambda, Endpoint: !GetAtt Resize.Arn }] }
  Nightly:
    Type: AWS::Events::Rule
    Properties: { Name: nightly, ScheduleExpression: rate(1 day), Targets: [{ Id: resize, Arn: !Sub "${Resize.Arn}:$LATEST" }] }
  Weekly:
    Type: AWS::Scheduler::Schedule
    Properties:
      Name: weekly
      ScheduleExpression: cron(0 0 ? * MON *)
      FlexibleTimeWindow: { Mode: "OFF" }
      Target: { Arn: !GetAtt Resize.Arn, RoleArn: "arn:aws:iam::000000000000:role/any" }
  Gateway: { Type: AWS::ApiGatewayV2::Api, Properties: { Name: pictures, ProtocolType: HTTP, Target: !GetAtt Resize.Arn } }
  Balancer: { Type: AWS::ElasticLoadBalancingV2::LoadBalancer, Properties: { Name: front, Subnets: [!Ref SubnetA, !Ref SubnetB] } }
  Targets: { Type: AWS::ElasticLoadBalancingV2::TargetGroup, Properties: { TargetType: lambda, Targets: [{ Id: !GetAtt Resize.Arn }] } }
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties: { LoadBalancerArn: !Ref Balancer, Port: 80, Protocol: HTTP, DefaultActions: [{ Type: forward, TargetGroupArn: !Ref Targets }] }
  Import:
    Type: AWS::StepFunctions::StateMachine
    Properties:
      StateMachineName: import
      RoleArn: arn:aws:iam::000000000000:role/any
      Definition:
        StartAt: Resize
        States: { Resize: { Type: Task, Resource: "arn:aws:states:::lambda:invoke", Parameters: { FunctionName: resize }, End: true } }
  Publish:
    Type: AWS::StepFunctions::StateMachine
    Properties:
      StateMachineName: publish
      RoleArn: arn:aws:iam::000000000000:role/any
      Definition: { StartAt: Done, States: { Done: { Type: Succeed } } }
