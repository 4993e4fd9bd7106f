Description: A browser uploads to S3, a worker records each file in DynamoDB, and a pipeline deploys each new image
Parameters:
  Visitors: { Type: String, Description: The CIDR range that may open the page and upload files }
  Repository: { Type: String, Default: uploads, Description: An ECR repository that has the image as latest }
  BuildImage: { Type: String, Default: "public.ecr.aws/docker/library/python:3.13-slim", Description: Any image with a shell }
Resources:
  # The path of a file: bucket, queue, worker, table, function.
  Files:
    Type: AWS::S3::Bucket
    DependsOn: QueuePolicy
    Properties:
      # The queue's policy must name the bucket before the bucket exists.
      BucketName: !Sub "${AWS::StackName}-${AWS::AccountId}-files"
      CorsConfiguration:
        CorsRules: [{ AllowedMethods: [POST], AllowedOrigins: [!Sub "http://${Balancer.DNSName}"] }]
      NotificationConfiguration:
        QueueConfigurations:
          - Event: "s3:ObjectCreated:*"
            Queue: !GetAtt Queue.Arn
            Filter: { S3Key: { Rules: [{ Name: prefix, Value: inbox/ }] } }
  Queue:
    Type: AWS::SQS::Queue
    Properties:
      RedrivePolicy: { deadLetterTargetArn: !GetAtt DeadLetters.Arn, maxReceiveCount: 5 }
  DeadLetters: { Type: AWS::SQS::Queue }
  QueuePolicy:
    Type: AWS::SQS::QueuePolicy
    Properties:
      Queues: [!Ref Queue]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: { Service: s3.amazonaws.com }
            Action: "sqs:SendMessage"
            Resource: !GetAtt Queue.Arn
            Condition:
              ArnEquals: { "aws:SourceArn": !Sub "arn:${AWS::Partition}:s3:::${AWS::StackName}-${AWS::AccountId}-files" }
              StringEquals: { "aws:SourceAccount": !Ref "AWS::AccountId" }
  Table:
    Type: AWS::DynamoDB::Table
    Properties:
      BillingMode: PAY_PER_REQUEST
      AttributeDefinitions: [{ AttributeName: folder, AttributeType: S }, { AttributeName: upload, AttributeType: S }]
      KeySchema: [{ AttributeName: folder, KeyType: HASH }, { AttributeName: upload, KeyType: RANGE }]
      StreamSpecification: { StreamViewType: NEW_IMAGE }
  Classifier:
    Type: AWS::Lambda::Function
    Properties:
      Runtime: python3.13
      Handler: index.handle
      Timeout: 60
      MemorySize: 256
      Role: !GetAtt ClassifierRole.Arn
      LoggingConfig: { LogGroup: !Ref Logs }
      Environment: { Variables: { TABLE: !Ref Table } }
      Code:
        ZipFile: |
          import mimetypes
          import os

          import boto3

          dynamodb = boto3.client("dynamodb")


          def handle(event, context):
              for record in event["Records"]:
                  media_type, _ = mimetypes.guess_type(record["dynamodb"]["NewImage"]["name"]["S"])
                  dynamodb.update_item(
                      TableName=os.environ["TABLE"],
                      Key=record["dynamodb"]["Keys"],
                      UpdateExpression="SET mediaType = :type",
                      ExpressionAttributeValues={":type": {"S": media_type or "application/octet-stream"}},
                  )
  NewItems:
    Type: AWS::Lambda::EventSourceMapping
    Properties:
      EventSourceArn: !GetAtt Table.StreamArn
      FunctionName: !Ref Classifier
      StartingPosition: TRIM_HORIZON
      # The function's own update must not invoke it again.
      FilterCriteria:
        Filters:
          - Pattern: '{"eventName": ["INSERT", "MODIFY"], "dynamodb": {"NewImage": {"mediaType": {"S": [{"exists": false}]}}}}'
  ClassifierRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{ Effect: Allow, Action: "sts:AssumeRole", Principal: { Service: lambda.amazonaws.com } }]
      Policies:
        - PolicyName: access
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: ["dynamodb:DescribeStream", "dynamodb:GetRecords", "dynamodb:GetShardIterator"]
                Resource: !GetAtt Table.StreamArn
              - Effect: Allow
                Action: ["dynamodb:ListStreams"]
                Resource: "*"
              - Effect: Allow
                Action: ["dynamodb:UpdateItem"]
                Resource: !GetAtt Table.Arn
              - Effect: Allow
                Action: ["logs:CreateLogStream", "logs:PutLogEvents"]
                Resource: !GetAtt Logs.Arn

  # The two services, which share one image.
  Cluster: { Type: AWS::ECS::Cluster, Properties: { ClusterName: !Ref "AWS::StackName" } }
  Logs: { Type: AWS::Logs::LogGroup, Properties: { RetentionInDays: 7 } }
  WebDefinition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      Family: !Sub "${AWS::StackName}-web"
      RequiresCompatibilities: [FARGATE]
      NetworkMode: awsvpc
      Cpu: "256"
      Memory: "512"
      ExecutionRoleArn: !GetAtt ExecutionRole.Arn
      TaskRoleArn: !GetAtt WebRole.Arn
      ContainerDefinitions:
        - Name: app
          Image: !Sub "${AWS::AccountId}.dkr.ecr.${AWS::Region}.amazonaws.com/${Repository}:latest"
          Command: [python3, web.py]
          Environment: [{ Name: BUCKET, Value: !Ref Files }, { Name: TABLE, Value: !Ref Table }]
          PortMappings: [{ ContainerPort: 8080 }]
          LinuxParameters: { InitProcessEnabled: true }
          LogConfiguration:
            LogDriver: awslogs
            Options: { awslogs-group: !Ref Logs, awslogs-region: !Ref "AWS::Region", awslogs-stream-prefix: web }
  Web:
    Type: AWS::ECS::Service
    DependsOn: [Listener, ToInternet, RoutesOfA, RoutesOfB]
    Properties:
      ServiceName: web
      Cluster: !Ref Cluster
      TaskDefinition: !Ref WebDefinition
      LaunchType: FARGATE
      DesiredCount: 1
      DeploymentConfiguration: { DeploymentCircuitBreaker: { Enable: true, Rollback: true } }
      NetworkConfiguration:
        AwsvpcConfiguration: { Subnets: [!Ref SubnetA, !Ref SubnetB], SecurityGroups: [!Ref TaskGroup], AssignPublicIp: ENABLED }
      HealthCheckGracePeriodSeconds: 120
      LoadBalancers: [{ ContainerName: app, ContainerPort: 8080, TargetGroupArn: !Ref Targets }]
  WebRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{ Effect: Allow, Action: "sts:AssumeRole", Principal: { Service: ecs-tasks.amazonaws.com } }]
      Policies:
        - PolicyName: access
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: ["s3:PutObject"]
                Resource: !Sub "${Files.Arn}/inbox/*"
              - Effect: Allow
                Action: ["dynamodb:Query"]
                Resource: !GetAtt Table.Arn
  WorkerDefinition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      Family: !Sub "${AWS::StackName}-worker"
      RequiresCompatibilities: [FARGATE]
      NetworkMode: awsvpc
      Cpu: "256"
      Memory: "512"
      ExecutionRoleArn: !GetAtt ExecutionRole.Arn
      TaskRoleArn: !GetAtt WorkerRole.Arn
      ContainerDefinitions:
        - Name: app
          Image: !Sub "${AWS::AccountId}.dkr.ecr.${AWS::Region}.amazonaws.com/${Repository}:latest"
          Command: [python3, worker.py]
          Environment: [{ Name: QUEUE, Value: !Ref Queue }, { Name: TABLE, Value: !Ref Table }]
          LinuxParameters: { InitProcessEnabled: true }
          LogConfiguration:
            LogDriver: awslogs
            Options: { awslogs-group: !Ref Logs, awslogs-region: !Ref "AWS::Region", awslogs-stream-prefix: worker }
  Worker:
    Type: AWS::ECS::Service
    DependsOn: [ToInternet, RoutesOfA, RoutesOfB]
    Properties:
      ServiceName: worker
      Cluster: !Ref Cluster
      TaskDefinition: !Ref WorkerDefinition
      LaunchType: FARGATE
      DesiredCount: 1
      DeploymentConfiguration: { DeploymentCircuitBreaker: { Enable: true, Rollback: true } }
      NetworkConfiguration:
        AwsvpcConfiguration: { Subnets: [!Ref SubnetA, !Ref SubnetB], SecurityGroups: [!Ref TaskGroup], AssignPublicIp: ENABLED }
  WorkerRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{ Effect: Allow, Action: "sts:AssumeRole", Principal: { Service: ecs-tasks.amazonaws.com } }]
      Policies:
        - PolicyName: access
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: ["sqs:ReceiveMessage", "sqs:DeleteMessage"]
                Resource: !GetAtt Queue.Arn
              - Effect: Allow
                Action: ["s3:GetObject"]
                Resource: !Sub "${Files.Arn}/inbox/*"
              - Effect: Allow
                Action: ["dynamodb:PutItem"]
                Resource: !GetAtt Table.Arn
  ExecutionRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{ Effect: Allow, Action: "sts:AssumeRole", Principal: { Service: ecs-tasks.amazonaws.com } }]
      Policies:
        - PolicyName: access
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: ["ecr:GetAuthorizationToken"]
                Resource: "*"
              - Effect: Allow
                Action: ["ecr:BatchGetImage", "ecr:GetDownloadUrlForLayer"]
                Resource: !Sub "arn:${AWS::Partition}:ecr:${AWS::Region}:${AWS::AccountId}:repository/${Repository}"
              - Effect: Allow
                Action: ["logs:CreateLogStream", "logs:PutLogEvents"]
                Resource: !GetAtt Logs.Arn

  # The pipeline, which each push of the tag latest starts.
  Artifacts: { Type: AWS::S3::Bucket }
  Pipeline:
    Type: AWS::CodePipeline::Pipeline
    Properties:
      Name: !Ref "AWS::StackName"
      PipelineType: V2
      RoleArn: !GetAtt PipelineRole.Arn
      ArtifactStore: { Type: S3, Location: !Ref Artifacts }
      Stages:
        - Name: Source
          Actions:
            - Name: Image
              Namespace: Image
              ActionTypeId: { Category: Source, Owner: AWS, Provider: ECR, Version: "1" }
              Configuration: { RepositoryName: !Ref Repository, ImageTag: latest }
              OutputArtifacts: [{ Name: Image }]
        - Name: Build
          Actions:
            - Name: Definitions
              ActionTypeId: { Category: Build, Owner: AWS, Provider: CodeBuild, Version: "1" }
              Configuration:
                ProjectName: !Ref Project
                EnvironmentVariables: '[{"name": "IMAGE", "value": "#{Image.ImageURI}", "type": "PLAINTEXT"}]'
              InputArtifacts: [{ Name: Image }]
              OutputArtifacts: [{ Name: Definitions }]
        - Name: Deploy
          Actions:
            - Name: Web
              ActionTypeId: { Category: Deploy, Owner: AWS, Provider: ECS, Version: "1" }
              Configuration: { ClusterName: !Ref Cluster, ServiceName: !GetAtt Web.Name }
              InputArtifacts: [{ Name: Definitions }]
            - Name: Worker
              ActionTypeId: { Category: Deploy, Owner: AWS, Provider: ECS, Version: "1" }
              Configuration: { ClusterName: !Ref Cluster, ServiceName: !GetAtt Worker.Name }
              InputArtifacts: [{ Name: Definitions }]
  PipelineRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{ Effect: Allow, Action: "sts:AssumeRole", Principal: { Service: codepipeline.amazonaws.com } }]
      Policies:
        - PolicyName: access
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: ["ecr:DescribeImages"]
                Resource: !Sub "arn:${AWS::Partition}:ecr:${AWS::Region}:${AWS::AccountId}:repository/${Repository}"
              - Effect: Allow
                Action: ["s3:GetObject", "s3:GetObjectVersion", "s3:PutObject"]
                Resource: !Sub "${Artifacts.Arn}/*"
              - Effect: Allow
                Action: ["codebuild:StartBuild", "codebuild:BatchGetBuilds"]
                Resource: !GetAtt Project.Arn
              - Effect: Allow
                Action: ["ecs:DescribeTaskDefinition", "ecs:RegisterTaskDefinition"]
                Resource: "*"
              - Effect: Allow
                Action: ["ecs:TagResource"]
                Resource: !Sub "arn:${AWS::Partition}:ecs:${AWS::Region}:${AWS::AccountId}:task-definition/${AWS::StackName}-*"
              - Effect: Allow
                Action: ["ecs:DescribeServices", "ecs:UpdateService"]
                Resource: [!Ref Web, !Ref Worker]
              - Effect: Allow
                Action: ["iam:PassRole"]
                Resource: [!GetAtt ExecutionRole.Arn, !GetAtt WebRole.Arn, !GetAtt WorkerRole.Arn]
  Project:
    Type: AWS::CodeBuild::Project
    Properties:
      ServiceRole: !GetAtt ProjectRole.Arn
      Environment: { Type: LINUX_CONTAINER, ComputeType: BUILD_GENERAL1_SMALL, Image: !Ref BuildImage }
      LogsConfig: { CloudWatchLogs: { Status: ENABLED, GroupName: !Ref Logs, StreamName: build } }
      Artifacts: { Type: CODEPIPELINE }
      Source:
        Type: CODEPIPELINE
        BuildSpec: |
          version: 0.2
          phases:
            build:
              commands:
                - printf '[{"name":"app","imageUri":"%s"}]' "$IMAGE" >imagedefinitions.json
          artifacts:
            files: [imagedefinitions.json]
  ProjectRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{ Effect: Allow, Action: "sts:AssumeRole", Principal: { Service: codebuild.amazonaws.com } }]
      Policies:
        - PolicyName: access
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: ["s3:GetObject", "s3:PutObject"]
                Resource: !Sub "${Artifacts.Arn}/*"
              - Effect: Allow
                Action: ["logs:CreateLogStream", "logs:PutLogEvents"]
                Resource: !GetAtt Logs.Arn
  Pushes:
    Type: AWS::Events::Rule
    Properties:
      EventPattern:
        source: [aws.ecr]
        detail-type: [ECR Image Action]
        detail: { action-type: [PUSH], result: [SUCCESS], repository-name: [!Ref Repository], image-tag: [latest] }
      Targets:
        - Id: pipeline
          Arn: !Sub "arn:${AWS::Partition}:codepipeline:${AWS::Region}:${AWS::AccountId}:${Pipeline}"
          RoleArn: !GetAtt PushesRole.Arn
  PushesRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{ Effect: Allow, Action: "sts:AssumeRole", Principal: { Service: events.amazonaws.com } }]
      Policies:
        - PolicyName: access
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: ["codepipeline:StartPipelineExecution"]
                Resource: !Sub "arn:${AWS::Partition}:codepipeline:${AWS::Region}:${AWS::AccountId}:${Pipeline}"

  # The network: two public subnets and a load balancer.
  Vpc:
    Type: AWS::EC2::VPC
    Properties: { CidrBlock: 10.183.0.0/16, EnableDnsHostnames: true }
  Gateway: { Type: AWS::EC2::InternetGateway }
  Attachment:
    Type: AWS::EC2::VPCGatewayAttachment
    Properties: { VpcId: !Ref Vpc, InternetGatewayId: !Ref Gateway }
  Routes: { Type: AWS::EC2::RouteTable, Properties: { VpcId: !Ref Vpc } }
  ToInternet:
    Type: AWS::EC2::Route
    DependsOn: Attachment
    Properties: { RouteTableId: !Ref Routes, DestinationCidrBlock: 0.0.0.0/0, GatewayId: !Ref Gateway }
  SubnetA:
    Type: AWS::EC2::Subnet
    Properties: { VpcId: !Ref Vpc, CidrBlock: 10.183.1.0/24, AvailabilityZone: !Select [0, !GetAZs ""] }
  RoutesOfA:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: { SubnetId: !Ref SubnetA, RouteTableId: !Ref Routes }
  SubnetB:
    Type: AWS::EC2::Subnet
    Properties: { VpcId: !Ref Vpc, CidrBlock: 10.183.2.0/24, AvailabilityZone: !Select [1, !GetAZs ""] }
  RoutesOfB:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: { SubnetId: !Ref SubnetB, RouteTableId: !Ref Routes }
  BalancerGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: load balancer
      VpcId: !Ref Vpc
      SecurityGroupIngress: [{ IpProtocol: tcp, FromPort: 80, ToPort: 80, CidrIp: !Ref Visitors }]
  TaskGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: tasks
      VpcId: !Ref Vpc
      SecurityGroupIngress: [{ IpProtocol: tcp, FromPort: 8080, ToPort: 8080, SourceSecurityGroupId: !Ref BalancerGroup }]
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    DependsOn: Attachment
    Properties:
      # A generated name has capital letters, which a browser's origin doesn't have.
      Name: !Ref "AWS::StackName"
      Subnets: [!Ref SubnetA, !Ref SubnetB]
      SecurityGroups: [!Ref BalancerGroup]
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref Vpc
      Protocol: HTTP
      Port: 8080
      TargetType: ip
      HealthCheckIntervalSeconds: 10
      HealthyThresholdCount: 2
      TargetGroupAttributes: [{ Key: deregistration_delay.timeout_seconds, Value: "10" }]
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: HTTP
      Port: 80
      DefaultActions: [{ Type: forward, TargetGroupArn: !Ref Targets }]
Outputs:
  Url: { Value: !Sub "http://${Balancer.DNSName}" }
