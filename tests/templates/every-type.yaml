# One resource of every type that Drydock has. With Version=2, an update changes most of them.
Parameters:
  Version: {Type: String, Default: '1', AllowedValues: ['1', '2']}
  Password: {Type: String, NoEcho: true, Default: never-in-the-clear}
Conditions:
  Next: !Equals [!Ref Version, '2']
Resources:
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.9.0.0/16, EnableDnsHostnames: !If [Next, false, true], Tags: [{Key: !Sub 'v${Version}', Value: x}]}}
  Block: {Type: AWS::EC2::VPCCidrBlock, Properties: {VpcId: !Ref Vpc, AmazonProvidedIpv6CidrBlock: true}}
  A: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.9.0.0/24, AvailabilityZone: !Select [0, !GetAZs ''], MapPublicIpOnLaunch: !If [Next, false, true]}}
  B: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.9.1.0/24, AvailabilityZone: !Select [1, !GetAZs '']}}
  SubnetBlock:
    Type: AWS::EC2::SubnetCidrBlock
    DependsOn: Block
    Properties: {SubnetId: !Ref B, Ipv6CidrBlock: !Select [0, !Cidr [!Select [0, !GetAtt Vpc.Ipv6CidrBlocks], 2, 64]]}
  Gateway: {Type: AWS::EC2::InternetGateway}
  Attachment: {Type: AWS::EC2::VPCGatewayAttachment, Properties: {VpcId: !Ref Vpc, InternetGatewayId: !Ref Gateway}}
  EgressOnly: {Type: AWS::EC2::EgressOnlyInternetGateway, Properties: {VpcId: !Ref Vpc}}
  Vpn: {Type: AWS::EC2::VPNGateway, Properties: {Type: ipsec.1}}
  OfficeRanges: {Type: AWS::EC2::PrefixList, Properties: {PrefixListName: office, AddressFamily: IPv4, MaxEntries: 2, Entries: [{Cidr: !Sub '10.${Version}.0.0/16'}]}}
  LoginKey: {Type: AWS::EC2::KeyPair, Properties: {KeyName: !Sub 'every${Version}'}}
  Apart: {Type: AWS::EC2::PlacementGroup, Properties: {Strategy: spread}}
  Peering: {Type: AWS::EC2::VPCPeeringConnection, Properties: {VpcId: !Ref Vpc, PeerVpcId: vpc-01234567, Tags: [{Key: !Sub 'v${Version}', Value: x}]}}
  Hub: {Type: AWS::EC2::TransitGateway, Properties: {DnsSupport: disable}}
  Spoke: {Type: AWS::EC2::TransitGatewayAttachment, Properties: {TransitGatewayId: !Ref Hub, VpcId: !Ref Vpc, SubnetIds: [!If [Next, !Ref B, !Ref A]]}}
  SharedSpoke: {Type: AWS::EC2::TransitGatewayVpcAttachment, Properties: {TransitGatewayId: tgw-01234567, VpcId: !Ref Vpc, SubnetIds: [!Ref A]}}
  Propagation: {Type: AWS::EC2::VPNGatewayRoutePropagation, Properties: {VpnGatewayId: !Ref Vpn, RouteTableIds: [!If [Next, !Ref Public, !Ref Private]]}}
  Appliance: {Type: AWS::EC2::NetworkInterface, Properties: {SubnetId: !Ref A, Description: !Ref Version, SourceDestCheck: false}}
  AppliancePlug: {Type: AWS::EC2::NetworkInterfaceAttachment, Properties: {NetworkInterfaceId: !Ref Appliance, InstanceId: !Ref Instance, DeviceIndex: '1'}}
  ApplianceAddress: {Type: AWS::EC2::EIP, Properties: {Domain: vpc}}
  AddressOwner: {Type: AWS::EC2::EIPAssociation, Properties: {AllocationId: !GetAtt ApplianceAddress.AllocationId, NetworkInterfaceId: !Ref Appliance}}
  OfferBalancer: {Type: AWS::ElasticLoadBalancingV2::LoadBalancer, Properties: {Type: network, Scheme: internal, Subnets: [!Ref A]}}
  Offer: {Type: AWS::EC2::VPCEndpointService, Properties: {NetworkLoadBalancerArns: [!Ref OfferBalancer], AcceptanceRequired: !If [Next, false, true]}}
  OfferUsers: {Type: AWS::EC2::VPCEndpointServicePermissions, Properties: {ServiceId: !Ref Offer, AllowedPrincipals: [!Sub 'arn:aws:iam::11111111111${Version}:root']}}
  TrustStore: {Type: AWS::ElasticLoadBalancingV2::TrustStore, Properties: {CaCertificatesBundleS3Bucket: pki, CaCertificatesBundleS3Key: !Ref Version}}
  Revoked: {Type: AWS::ElasticLoadBalancingV2::TrustStoreRevocation, Properties: {TrustStoreArn: !Ref TrustStore, RevocationContents: [{S3Bucket: pki, S3Key: crl}]}}
  Probe: {Type: AWS::Route53::HealthCheck, Properties: {HealthCheckConfig: {Type: HTTP, FullyQualifiedDomainName: example.com, ResourcePath: !Sub '/${Version}'}}}
  ZoneKey: {Type: AWS::Route53::KeySigningKey, Properties: {HostedZoneId: !Ref Zone, Name: main, Status: ACTIVE, KeyManagementServiceArn: !GetAtt Key.Arn}}
  ZoneSigning: {Type: AWS::Route53::DNSSEC, DependsOn: ZoneKey, Properties: {HostedZoneId: !Ref Zone}}
  Address: {Type: AWS::EC2::EIP, DependsOn: Attachment, Properties: {Domain: vpc}}
  Nat: {Type: AWS::EC2::NatGateway, Properties: {AllocationId: !GetAtt Address.AllocationId, SubnetId: !Ref A}}
  Public: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Vpc}}
  Private: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Vpc}}
  Out: {Type: AWS::EC2::Route, DependsOn: Attachment, Properties: {RouteTableId: !Ref Public, DestinationCidrBlock: 0.0.0.0/0, GatewayId: !Ref Gateway}}
  Through:
    Type: AWS::EC2::Route
    Properties:
      RouteTableId: !Ref Private
      DestinationCidrBlock: 0.0.0.0/0
      NatGatewayId: !If [Next, !Ref AWS::NoValue, !Ref Nat]
      GatewayId: !If [Next, !Ref Gateway, !Ref AWS::NoValue]
  OfA: {Type: AWS::EC2::SubnetRouteTableAssociation, Properties: {SubnetId: !Ref A, RouteTableId: !Ref Public}}
  OfB: {Type: AWS::EC2::SubnetRouteTableAssociation, Properties: {SubnetId: !Ref B, RouteTableId: !If [Next, !Ref Public, !Ref Private]}}
  Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties: {VpcId: !Ref Vpc, ServiceName: !Sub 'com.amazonaws.${AWS::Region}.s3', RouteTableIds: [!If [Next, !Ref Public, !Ref Private]]}
  Flow: {Type: AWS::EC2::FlowLog, Properties: {ResourceId: !Ref Vpc, ResourceType: VPC, TrafficType: ALL, LogGroupName: !Ref Logs, DeliverLogsPermissionArn: !GetAtt Role.Arn}}
  Dhcp: {Type: AWS::EC2::DHCPOptions, Properties: {DomainName: !Sub 'v${Version}.internal', DomainNameServers: [AmazonProvidedDNS]}}
  OfDhcp: {Type: AWS::EC2::VPCDHCPOptionsAssociation, Properties: {VpcId: !Ref Vpc, DhcpOptionsId: !Ref Dhcp}}
  Acl: {Type: AWS::EC2::NetworkAcl, Properties: {VpcId: !Ref Vpc}}
  Entry: {Type: AWS::EC2::NetworkAclEntry, Properties: {NetworkAclId: !Ref Acl, RuleNumber: 100, Protocol: -1, RuleAction: allow, CidrBlock: !If [Next, 10.0.0.0/8, 0.0.0.0/0]}}
  OfAcl: {Type: AWS::EC2::SubnetNetworkAclAssociation, Properties: {SubnetId: !Ref B, NetworkAclId: !Ref Acl}}
  Group:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: web
      VpcId: !Ref Vpc
      SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 80, ToPort: !If [Next, 90, 80], CidrIp: 0.0.0.0/0}]
  Inner: {Type: AWS::EC2::SecurityGroup, Properties: {GroupDescription: !Sub 'inner ${Version}', VpcId: !Ref Vpc}}
  In: {Type: AWS::EC2::SecurityGroupIngress, Properties: {GroupId: !Ref Inner, IpProtocol: -1, SourceSecurityGroupId: !Ref Group}}
  Egress: {Type: AWS::EC2::SecurityGroupEgress, Properties: {GroupId: !Ref Inner, IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.0.0.0/8}}
  Restricted: {Type: Custom::VpcRestrictDefaultSG, Properties: {ServiceToken: !GetAtt Function.Arn, DefaultSecurityGroupId: !GetAtt Vpc.DefaultSecurityGroup}}
  Template:
    Type: AWS::EC2::LaunchTemplate
    Properties:
      LaunchTemplateData:
        ImageId: '{{resolve:ssm:/aws/service/ecs/optimized-ami/amazon-linux-2/recommended/image_id}}'
        InstanceType: !If [Next, m5.large, t3.medium]
        IamInstanceProfile: {Arn: !GetAtt Profile.Arn}
  Instance: {Type: AWS::EC2::Instance, Properties: {ImageId: '{{resolve:ssm:/aws/service/ecs/optimized-ami/amazon-linux-2/recommended/image_id}}', InstanceType: t3.micro, SubnetId: !Ref A}}
  Configuration:
    Type: AWS::AutoScaling::LaunchConfiguration
    Properties: {ImageId: '{{resolve:ssm:/aws/service/ecs/optimized-ami/amazon-linux-2/recommended/image_id}}', InstanceType: !If [Next, m5.large, t3.medium]}
  Fleet:
    Type: AWS::AutoScaling::AutoScalingGroup
    UpdatePolicy: {AutoScalingRollingUpdate: {}}
    Properties:
      MinSize: 0
      MaxSize: !Ref Version
      VPCZoneIdentifier: [!Ref A]
      LaunchTemplate: {LaunchTemplateId: !Ref Template, Version: !GetAtt Template.LatestVersionNumber}
      MetricsCollection: [{Granularity: 1Minute}]
      Tags: [{Key: !Sub 'v${Version}', Value: x, PropagateAtLaunch: true}]
  Hook: {Type: AWS::AutoScaling::LifecycleHook, Properties: {AutoScalingGroupName: !Ref Fleet, LifecycleTransition: 'autoscaling:EC2_INSTANCE_TERMINATING', HeartbeatTimeout: !If [Next, 60, 30]}}
  Grow: {Type: AWS::AutoScaling::ScalingPolicy, Properties: {AutoScalingGroupName: !Ref Fleet, AdjustmentType: ChangeInCapacity, ScalingAdjustment: !Ref Version, Cooldown: 60}}
  Night: {Type: AWS::AutoScaling::ScheduledAction, Properties: {AutoScalingGroupName: !Ref Fleet, Recurrence: !Sub '0 ${Version} * * *', MaxSize: 1}}
  Pool: {Type: AWS::AutoScaling::WarmPool, Properties: {AutoScalingGroupName: !Ref Fleet, MinSize: !Ref Version}}

  Role:
    Type: AWS::IAM::Role
    Properties:
      Description: !Ref Version
      AssumeRolePolicyDocument: {Statement: [{Effect: Allow, Action: 'sts:AssumeRole', Principal: {Service: [ecs-tasks.amazonaws.com, !If [Next, ec2.amazonaws.com, events.amazonaws.com]]}}]}
      ManagedPolicyArns: [!If [Next, 'arn:aws:iam::aws:policy/AWSCodeDeployRoleForECS', 'arn:aws:iam::aws:policy/service-role/AmazonECSTaskExecutionRolePolicy']]
      Policies: [{PolicyName: !Sub 'own${Version}', PolicyDocument: {Version: '2012-10-17', Statement: [{Effect: Allow, Action: '*', Resource: '*'}]}}]
  Team: {Type: AWS::IAM::Group, Properties: {ManagedPolicyArns: !If [Next, [], ['arn:aws:iam::aws:policy/ReadOnlyAccess']]}}
  Guests: {Type: AWS::IAM::Group, Properties: {Path: /guests/}}
  Joined: {Type: AWS::IAM::UserToGroupAddition, Properties: {GroupName: !Ref Guests, Users: [!Ref User]}}
  TeamPolicy: {Type: AWS::IAM::GroupPolicy, Properties: {GroupName: !Ref Team, PolicyName: own, PolicyDocument: {Version: '2012-10-17', Statement: [{Sid: !Sub 'v${Version}', Effect: Allow, Action: 's3:Get*', Resource: '*'}]}}}
  UserPolicy: {Type: AWS::IAM::UserPolicy, Properties: {UserName: !Ref User, PolicyName: own, PolicyDocument: {Version: '2012-10-17', Statement: [{Sid: !Sub 'v${Version}', Effect: Allow, Action: 's3:Get*', Resource: '*'}]}}}
  UserKey: {Type: AWS::IAM::AccessKey, Properties: {UserName: !Ref User, Status: !If [Next, Inactive, Active]}}
  User: {Type: AWS::IAM::User, Properties: {Groups: [!Ref Team], PermissionsBoundary: !If [Next, !Ref AWS::NoValue, 'arn:aws:iam::aws:policy/PowerUserAccess'], Tags: [{Key: v, Value: !Ref Version}]}}
  Policy:
    Type: AWS::IAM::Policy
    Properties: {PolicyName: !Sub 'p${Version}', Roles: [!Ref Role], Users: [!Ref User], PolicyDocument: {Version: '2012-10-17', Statement: [{Effect: Allow, Action: 's3:*', Resource: '*'}]}}
  RolePolicy:
    Type: AWS::IAM::RolePolicy
    Properties: {PolicyName: more, RoleName: !Ref Role, PolicyDocument: {Version: '2012-10-17', Statement: [{Effect: Allow, Action: !Sub 'sqs:Get${Version}', Resource: '*'}]}}
  Managed:
    Type: AWS::IAM::ManagedPolicy
    Properties: {Roles: [!Ref Role], PolicyDocument: {Version: '2012-10-17', Statement: [{Effect: Allow, Action: !Sub 'sns:Get${Version}', Resource: '*'}]}}
  Profile: {Type: AWS::IAM::InstanceProfile, Properties: {Roles: [!Ref Role]}}
  Linked: {Type: AWS::IAM::ServiceLinkedRole, Properties: {AWSServiceName: autoscaling.amazonaws.com, CustomSuffix: own, Description: !Ref Version}}
  Oidc: {Type: AWS::IAM::OIDCProvider, Properties: {Url: 'https://tokens.example.com', ClientIdList: [sts.amazonaws.com], ThumbprintList: [!Sub '${Version}938fd4d98bab03faadb97b34396831e3780aea1']}}

  Logs: {Type: AWS::Logs::LogGroup, Properties: {RetentionInDays: !If [Next, !Ref AWS::NoValue, 7]}}
  Stream: {Type: AWS::Logs::LogStream, Properties: {LogGroupName: !Ref Logs}}
  Errors:
    Type: AWS::Logs::MetricFilter
    Properties: {LogGroupName: !Ref Logs, FilterPattern: !Sub 'ERROR${Version}', MetricTransformations: [{MetricName: Errors, MetricNamespace: App, MetricValue: '1'}]}
  Forward: {Type: AWS::Logs::SubscriptionFilter, Properties: {LogGroupName: !Ref Logs, FilterPattern: !Ref Version, DestinationArn: !GetAtt Function.Arn}}
  Firehose:
    Type: AWS::KinesisFirehose::DeliveryStream
    Properties:
      ExtendedS3DestinationConfiguration: {BucketARN: !GetAtt Bucket.Arn, RoleARN: !GetAtt Role.Arn, Prefix: !Sub 'v${Version}/'}
  GuardedLogs:
    Type: AWS::Logs::LogGroup
    Properties:
      KmsKeyId: !If [Next, !Ref AWS::NoValue, !GetAtt Key.Arn]
      DeletionProtectionEnabled: !If [Next, false, true]
      DataProtectionPolicy: !If [Next, !Ref AWS::NoValue, {Name: mask, Statement: []}]
      FieldIndexPolicies: [{Fields: [!Ref Version]}]
      ResourcePolicyDocument: {Id: !Ref Version, Statement: [{Effect: Deny, Principal: '*', Action: logs:Unmask}]}
  SavedQuery: {Type: AWS::Logs::QueryDefinition, Properties: {Name: newest, QueryString: !Sub 'limit ${Version}', LogGroupNames: [!Ref Logs]}}
  LogIndexes: {Type: AWS::Logs::AccountPolicy, Properties: {PolicyName: all, PolicyType: FIELD_INDEX_POLICY, PolicyDocument: !Sub '{"Fields":["${Version}"]}'}}
  LogTransformer: {Type: AWS::Logs::Transformer, Properties: {LogGroupIdentifier: !Ref Logs, TransformerConfig: [{ParseJSON: {Destination: !Ref Version}}]}}
  LogAnomalies: {Type: AWS::Logs::LogAnomalyDetector, Properties: {LogGroupArnList: [!GetAtt Logs.Arn], FilterPattern: !Ref Version}}
  LogDestination:
    Type: AWS::Logs::Destination
    Properties: {DestinationName: central, RoleArn: !GetAtt Role.Arn, TargetArn: !GetAtt Function.Arn, DestinationPolicy: !Sub '{"Id":"${Version}","Statement":[{"Effect":"Deny","Principal":"*","Action":"logs:Unmask"}]}'}
  LogSource: {Type: AWS::Logs::DeliverySource, Properties: {Name: app, ResourceArn: !GetAtt Function.Arn, LogType: APPLICATION_LOGS, Tags: [{Key: v, Value: !Ref Version}]}}
  LogSink: {Type: AWS::Logs::DeliveryDestination, Properties: {Name: app, DestinationResourceArn: !GetAtt Logs.Arn, Tags: [{Key: v, Value: !Ref Version}]}}
  LogDelivery: {Type: AWS::Logs::Delivery, Properties: {DeliverySourceName: !Ref LogSource, DeliveryDestinationArn: !GetAtt LogSink.Arn, FieldDelimiter: !Ref Version}}
  Writers: {Type: AWS::Logs::ResourcePolicy, Properties: {PolicyName: writers, PolicyDocument: !Sub '{"Id":"${Version}","Statement":[{"Effect":"Deny","Principal":"*","Action":"logs:Unmask"}]}'}}
  Retention: {Type: Custom::LogRetention, Properties: {ServiceToken: !GetAtt Function.Arn, LogGroupName: /kept, RetentionInDays: !If [Next, 3, 1], RemovalPolicy: destroy}}
  Parameter: {Type: AWS::SSM::Parameter, Properties: {Name: /every/version, Type: String, Value: !Ref Version, Tags: {v: !Ref Version}}}
  Given: {Type: AWS::SecretsManager::Secret, Properties: {Name: given, SecretString: !Sub '${Password}-${Version}'}}
  Secret:
    Type: AWS::SecretsManager::Secret
    Properties: {Name: database, Description: !Ref Version, GenerateSecretString: {SecretStringTemplate: '{"username":"app"}', GenerateStringKey: password, ExcludePunctuation: true}}
  Attached: {Type: AWS::SecretsManager::SecretTargetAttachment, Properties: {SecretId: !Ref Secret, TargetId: !Ref Database, TargetType: AWS::RDS::DBInstance}}
  Replicated: {Type: AWS::SecretsManager::Secret, Properties: {SecretString: x, ReplicaRegions: [{Region: !If [Next, eu-north-1, eu-west-3]}]}}
  SecretPolicy: {Type: AWS::SecretsManager::ResourcePolicy, Properties: {SecretId: !Ref Replicated, ResourcePolicy: {Version: '2012-10-17', Statement: [{Sid: !Sub 'v${Version}', Effect: Allow, Principal: {AWS: !GetAtt Role.Arn}, Action: 'secretsmanager:Get*', Resource: '*'}]}}}
  Rotation: {Type: AWS::SecretsManager::RotationSchedule, Properties: {SecretId: !Ref Replicated, HostedRotationLambda: {RotationType: PostgreSQLSingleUser}, RotationRules: {AutomaticallyAfterDays: !Ref Version}}}
  Runbook: {Type: AWS::SSM::Document, Properties: {DocumentType: Command, UpdateMethod: NewVersion, Content: {schemaVersion: '2.2', description: !Ref Version}, Tags: [{Key: !Sub 'v${Version}', Value: x}]}}
  RunbookRuns: {Type: AWS::SSM::Association, Properties: {Name: !Ref Runbook, MaxErrors: !Ref Version, Targets: [{Key: InstanceIds, Values: ['*']}]}}
  Key: {Type: AWS::KMS::Key, Properties: {Description: !Ref Version, EnableKeyRotation: !If [Next, false, true]}}
  Alias: {Type: AWS::KMS::Alias, Properties: {AliasName: alias/every, TargetKeyId: !Ref Key}}

  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    DependsOn: Attachment
    Properties:
      Subnets: [!Ref A, !Ref B]
      SecurityGroups: !If [Next, [!Ref Group, !Ref Inner], [!Ref Group]]
      LoadBalancerAttributes: !If [Next, [], [{Key: idle_timeout.timeout_seconds, Value: 30}]]
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref Vpc
      Port: 80
      Protocol: HTTP
      TargetType: ip
      HealthCheckPath: !If [Next, !Ref AWS::NoValue, /health]
      TargetGroupAttributes: [{Key: deregistration_delay.timeout_seconds, Value: !Ref Version}]
  Certificate: {Type: AWS::CertificateManager::Certificate, Properties: {DomainName: a.example.com, ValidationMethod: DNS, Tags: [{Key: !Sub 'v${Version}', Value: x}]}}
  Second: {Type: AWS::CertificateManager::Certificate, Properties: {DomainName: !Sub 'v${Version}.example.com'}}
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Port: !If [Next, 8443, 443]
      Protocol: HTTPS
      Certificates: [{CertificateArn: !Ref Certificate}]
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref Targets}]
  More: {Type: AWS::ElasticLoadBalancingV2::ListenerCertificate, Properties: {ListenerArn: !Ref Listener, Certificates: [{CertificateArn: !Ref Second}]}}
  Rule:
    Type: AWS::ElasticLoadBalancingV2::ListenerRule
    Properties:
      ListenerArn: !Ref Listener
      Priority: !Ref Version
      Conditions: [{Field: path-pattern, Values: [!Sub '/v${Version}']}]
      Actions: [{Type: fixed-response, FixedResponseConfig: {StatusCode: 404}}]

  Cluster: {Type: AWS::ECS::Cluster, Properties: {ClusterSettings: [{Name: containerInsights, Value: !If [Next, disabled, enabled]}]}}
  Provider:
    Type: AWS::ECS::CapacityProvider
    Properties: {AutoScalingGroupProvider: {AutoScalingGroupArn: !Ref Fleet, ManagedScaling: {Status: DISABLED, TargetCapacity: !If [Next, 80, 100]}}}
  Providers:
    Type: AWS::ECS::ClusterCapacityProviderAssociations
    Properties: {Cluster: !Ref Cluster, CapacityProviders: [FARGATE, !Ref Provider], DefaultCapacityProviderStrategy: [{CapacityProvider: FARGATE, Weight: !Ref Version}]}
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      Cpu: 256
      Memory: 512
      NetworkMode: awsvpc
      RequiresCompatibilities: [FARGATE]
      ExecutionRoleArn: !GetAtt Role.Arn
      Volumes: [{Name: data, EFSVolumeConfiguration: {FilesystemId: !Ref Files, TransitEncryption: ENABLED, AuthorizationConfig: {AccessPointId: !Ref Point, IAM: ENABLED}}}]
      ContainerDefinitions:
        - Name: web
          Image: !Sub 'nginx:${Version}'
          PortMappings: [{ContainerPort: 80}]
          DockerLabels: {Owner: Team}
          Environment: [{Name: DATABASE, Value: !Sub '${Database.Endpoint.Address}:${Database.Endpoint.Port}'}, {Name: CACHE, Value: !GetAtt Cache.RedisEndpoint.Address}]
          Secrets: [{Name: PASSWORD, ValueFrom: !Sub '${Secret}:password::'}]
  Service:
    Type: AWS::ECS::Service
    DependsOn: Listener
    Properties:
      Cluster: !Ref Cluster
      TaskDefinition: !Ref Definition
      NetworkConfiguration: {AwsvpcConfiguration: {Subnets: [!Ref A], SecurityGroups: [!Ref Group], AssignPublicIp: ENABLED}}
      LoadBalancers: [{ContainerName: web, ContainerPort: 80, TargetGroupArn: !Ref Targets}]
      ServiceRegistries: [{RegistryArn: !GetAtt Discovery.Arn}]
  External: {Type: AWS::ECS::Service, Properties: {Cluster: !Ref Cluster, DesiredCount: 0, DeploymentController: {Type: EXTERNAL}}}
  Set:
    Type: AWS::ECS::TaskSet
    Properties:
      Cluster: !Ref Cluster
      Service: !Ref External
      TaskDefinition: !Ref Definition
      LaunchType: FARGATE
      NetworkConfiguration: {AwsVpcConfiguration: {Subnets: [!Ref A]}}
  Primary: {Type: AWS::ECS::PrimaryTaskSet, Properties: {Cluster: !Ref Cluster, Service: !Ref External, TaskSetId: !GetAtt Set.Id}}
  Modern: {Type: AWS::ECS::Cluster}
  ManagedInstances:
    Type: AWS::ECS::CapacityProvider
    Properties:
      ClusterName: !Ref Modern
      ManagedInstancesProvider:
        InfrastructureRoleArn: !GetAtt Role.Arn
        InfrastructureOptimization: {ScaleInAfter: !Ref Version}
        InstanceLaunchTemplate:
          Ec2InstanceProfileArn: !GetAtt Profile.Arn
          NetworkConfiguration: {Subnets: [!Ref A], SecurityGroups: [!Ref Group]}
          InstanceRequirements: {VCpuCount: {Min: 2}, MemoryMiB: {Min: 2048}}
  Collector: {Type: AWS::ECS::DaemonTaskDefinition, Properties: {ContainerDefinitions: [{Name: collector, Image: !Sub 'collector:${Version}', Memory: 64}]}}
  Daemon:
    Type: AWS::ECS::Daemon
    Properties:
      ClusterArn: !GetAtt Modern.Arn
      DaemonTaskDefinitionArn: !Ref Collector
      CapacityProviderArns: [!Sub 'arn:aws:ecs:${AWS::Region}:${AWS::AccountId}:capacity-provider/${ManagedInstances}']
  Express:
    Type: AWS::ECS::ExpressGatewayService
    Properties:
      Cluster: !Ref Modern
      ExecutionRoleArn: !GetAtt Role.Arn
      InfrastructureRoleArn: !GetAtt Role.Arn
      PrimaryContainer: {Image: !Sub 'web:${Version}'}
      NetworkConfiguration: {Subnets: [!Ref A, !Ref B]}
      ScalingTarget: {MinTaskCount: 0}
  SharedIngress:
    Type: AWS::ECS::Gateway
    Properties:
      GatewayName: every
      InfrastructureRoleArn: !GetAtt Role.Arn
      DeletionProtection: false
      Configuration: {HostSharedAlb: {MaxAlbCount: !Ref Version, NetworkConfiguration: {Subnets: [!Ref A, !Ref B]}}}
  SharedIngressCluster: {Type: AWS::ECS::GatewayClusterAssociations, Properties: {Gateway: !Ref SharedIngress, Cluster: !Ref Modern}}
  Application: {Type: AWS::CodeDeploy::Application, Properties: {ComputePlatform: ECS, Tags: [{Key: v, Value: !Ref Version}]}}
  Canary:
    Type: AWS::CodeDeploy::DeploymentConfig
    Properties: {ComputePlatform: ECS, TrafficRoutingConfig: {Type: TimeBasedCanary, TimeBasedCanary: {CanaryInterval: !Ref Version, CanaryPercentage: 10}}}
  Blue: {Type: AWS::ElasticLoadBalancingV2::TargetGroup, Properties: {VpcId: !Ref Vpc, Port: 80, Protocol: HTTP, TargetType: ip}}
  Green: {Type: AWS::ElasticLoadBalancingV2::TargetGroup, Properties: {VpcId: !Ref Vpc, Port: 80, Protocol: HTTP, TargetType: ip}}
  Plain: {Type: AWS::ElasticLoadBalancingV2::Listener, Properties: {LoadBalancerArn: !Ref Balancer, Port: 80, Protocol: HTTP, DefaultActions: [{Type: forward, TargetGroupArn: !Ref Blue}]}}
  Idle:
    Type: AWS::ECS::TaskDefinition
    Properties: {Cpu: 256, Memory: 512, NetworkMode: awsvpc, RequiresCompatibilities: [FARGATE], ContainerDefinitions: [{Name: web, Image: nginx, PortMappings: [{ContainerPort: 80}]}]}
  Shifted:
    Type: AWS::ECS::Service
    DependsOn: Plain
    Properties:
      Cluster: !Ref Cluster
      TaskDefinition: !Ref Idle
      DesiredCount: 0
      LaunchType: FARGATE
      DeploymentController: {Type: CODE_DEPLOY}
      NetworkConfiguration: {AwsvpcConfiguration: {Subnets: [!Ref A]}}
      LoadBalancers: [{ContainerName: web, ContainerPort: 80, TargetGroupArn: !Ref Blue}]
  Deployments:
    Type: AWS::CodeDeploy::DeploymentGroup
    Properties:
      ApplicationName: !Ref Application
      DeploymentConfigName: !Ref Canary
      ServiceRoleArn: !GetAtt Role.Arn
      DeploymentStyle: {DeploymentType: BLUE_GREEN, DeploymentOption: WITH_TRAFFIC_CONTROL}
      BlueGreenDeploymentConfiguration:
        DeploymentReadyOption: {ActionOnTimeout: CONTINUE_DEPLOYMENT}
        TerminateBlueInstancesOnDeploymentSuccess: {Action: TERMINATE, TerminationWaitTimeInMinutes: 0}
      ECSServices: [{ClusterName: !Ref Cluster, ServiceName: !GetAtt Shifted.Name}]
      LoadBalancerInfo:
        TargetGroupPairInfoList: [{ProdTrafficRoute: {ListenerArns: [!Ref Plain]}, TargetGroups: [{Name: !GetAtt Blue.TargetGroupName}, {Name: !GetAtt Green.TargetGroupName}]}]

  Scalable:
    Type: AWS::ApplicationAutoScaling::ScalableTarget
    Properties:
      ServiceNamespace: ecs
      ScalableDimension: ecs:service:DesiredCount
      ResourceId: !Sub 'service/${Cluster}/${Service.Name}'
      MinCapacity: 1
      MaxCapacity: !Ref Version
      ScheduledActions: [{ScheduledActionName: !Sub 'v${Version}', Schedule: 'cron(0 3 1 1 ? *)', EndTime: '2099-01-01T00:00:00Z', ScalableTargetAction: {MinCapacity: 1}}]
  Tracking:
    Type: AWS::ApplicationAutoScaling::ScalingPolicy
    Properties:
      PolicyName: cpu
      PolicyType: TargetTrackingScaling
      ScalingTargetId: !Ref Scalable
      TargetTrackingScalingPolicyConfiguration: {TargetValue: !If [Next, 60, 50], PredefinedMetricSpecification: {PredefinedMetricType: ECSServiceAverageCPUUtilization}}
  Alarm:
    Type: AWS::CloudWatch::Alarm
    Properties: {Namespace: App, MetricName: Errors, Statistic: Sum, Period: 60, EvaluationPeriods: 1, Threshold: !Ref Version, ComparisonOperator: GreaterThanThreshold, AlarmActions: [!Ref Topic]}
  Composite: {Type: AWS::CloudWatch::CompositeAlarm, Properties: {AlarmRule: !Sub 'ALARM("${Alarm.Arn}")', AlarmDescription: !Ref Version}}
  Detector: {Type: AWS::CloudWatch::AnomalyDetector, Properties: {Namespace: App, MetricName: !Sub 'Errors${Version}', Stat: Sum}}
  Archive: {Type: AWS::Events::Archive, Properties: {SourceArn: !GetAtt Bus.Arn, RetentionDays: !Ref Version}}
  BusPolicy:
    Type: AWS::Events::EventBusPolicy
    Properties:
      EventBusName: !Ref Bus
      StatementId: partner
      Statement: {Effect: Allow, Principal: {AWS: !Sub '11112222333${Version}'}, Action: events:PutEvents, Resource: !GetAtt Bus.Arn}
  ReportGroup: {Type: AWS::CodeBuild::ReportGroup, Properties: {Type: TEST, ExportConfig: {ExportConfigType: NO_EXPORT}, Tags: [{Key: v, Value: !Ref Version}]}}
  SourceCredential: {Type: AWS::CodeBuild::SourceCredential, Properties: {ServerType: GITHUB, AuthType: PERSONAL_ACCESS_TOKEN, Token: !Sub '${Password}${Version}'}}
  SharedQueue: {Type: AWS::SQS::Queue}
  SharedQueuePolicy:
    Type: AWS::SQS::QueueInlinePolicy
    Properties: {Queue: !Ref SharedQueue, PolicyDocument: {Statement: [{Sid: !Ref Version, Effect: Allow, Principal: '*', Action: sqs:SendMessage, Resource: '*'}]}}
  SharedTopic: {Type: AWS::SNS::Topic, Properties: {DataProtectionPolicy: {Name: !Ref Version, Version: '2021-06-01', Statement: []}}}
  SharedTopicPolicy:
    Type: AWS::SNS::TopicInlinePolicy
    Properties: {TopicArn: !Ref SharedTopic, PolicyDocument: {Statement: [{Sid: !Ref Version, Effect: Allow, Principal: '*', Action: sns:Publish, Resource: '*'}]}}
  Dashboard: {Type: AWS::CloudWatch::Dashboard, Properties: {DashboardBody: !Sub '{"widgets":[],"start":"-PT${Version}H"}'}}
  Bus: {Type: AWS::Events::EventBus, Properties: {Name: every, Description: !Ref Version}}
  OnEvent:
    Type: AWS::Events::Rule
    Properties:
      EventBusName: !Ref Bus
      EventPattern: {source: [!Sub 'app${Version}']}
      Targets:
        - Id: !Sub 'task${Version}'
          Arn: !GetAtt Cluster.Arn
          RoleArn: !GetAtt Role.Arn
          EcsParameters:
            TaskDefinitionArn: !Ref Idle
            CapacityProviderStrategy: [{CapacityProvider: FARGATE, Weight: 1}]
            NetworkConfiguration: {AwsVpcConfiguration: {Subnets: [!Ref A]}}
  Schedules: {Type: AWS::Scheduler::ScheduleGroup, Properties: {Tags: [{Key: v, Value: !Ref Version}]}}
  Schedule:
    Type: AWS::Scheduler::Schedule
    Properties:
      GroupName: !Ref Schedules
      ScheduleExpression: !Sub 'cron(0 ${Version} 1 1 ? *)'
      EndDate: '2099-01-01T00:00:00.000Z'
      FlexibleTimeWindow: {Mode: 'OFF'}
      Target:
        Arn: !GetAtt Cluster.Arn
        RoleArn: !GetAtt Role.Arn
        EcsParameters: {TaskDefinitionArn: !Ref Idle, TaskCount: 1, LaunchType: FARGATE, NetworkConfiguration: {AwsvpcConfiguration: {Subnets: [!Ref A]}}}

  Dead: {Type: AWS::SQS::Queue, Properties: {FifoQueue: !If [Next, true, false]}}
  Queue: {Type: AWS::SQS::Queue, Properties: {VisibilityTimeout: !If [Next, !Ref AWS::NoValue, 60], RedrivePolicy: !If [Next, !Ref AWS::NoValue, {deadLetterTargetArn: !GetAtt Dead.Arn, maxReceiveCount: 3}]}}
  QueuePolicy: {Type: AWS::SQS::QueuePolicy, Properties: {Queues: [!Ref Queue], PolicyDocument: {Statement: [{Effect: Allow, Principal: '*', Action: 'sqs:SendMessage', Resource: '*'}]}}}
  Topic: {Type: AWS::SNS::Topic, Properties: {DisplayName: !Ref Version, Subscription: !If [Next, [], [{Protocol: sqs, Endpoint: !GetAtt Dead.Arn}]]}}
  TopicPolicy: {Type: AWS::SNS::TopicPolicy, Properties: {Topics: [!Ref Topic], PolicyDocument: {Statement: [{Effect: Allow, Principal: '*', Action: 'sns:Publish', Resource: '*'}]}}}
  Subscription: {Type: AWS::SNS::Subscription, Properties: {TopicArn: !Ref Topic, Protocol: sqs, Endpoint: !GetAtt Queue.Arn, RawMessageDelivery: true, FilterPolicy: {v: [!Ref Version]}}}

  Bucket:
    Type: AWS::S3::Bucket
    Properties:
      BucketEncryption: {ServerSideEncryptionConfiguration: [{ServerSideEncryptionByDefault: {SSEAlgorithm: AES256}}]}
      CorsConfiguration: !If [Next, !Ref AWS::NoValue, {CorsRules: [{AllowedMethods: [GET], AllowedOrigins: ['*'], MaxAge: 60}]}]
      PublicAccessBlockConfiguration: {BlockPublicAcls: true}
      VersioningConfiguration: {Status: Enabled}
      LoggingConfiguration: !If [Next, !Ref AWS::NoValue, {LogFilePrefix: logs/}]
      LifecycleConfiguration: !If [Next, !Ref AWS::NoValue, {Rules: [{Status: Enabled, NoncurrentVersionExpirationInDays: 7, Transitions: [{StorageClass: Glacier, TransitionInDays: 30}]}]}]
      Tags: [{Key: v, Value: !Ref Version}]
  BucketPolicy: {Type: AWS::S3::BucketPolicy, Properties: {Bucket: !Ref Bucket, PolicyDocument: {Statement: [{Effect: Deny, Principal: '*', Action: 's3:DeleteBucketWebsite', Resource: !GetAtt Bucket.Arn}]}}}
  Emptied: {Type: Custom::S3AutoDeleteObjects, Properties: {ServiceToken: !GetAtt Function.Arn, BucketName: !Ref Bucket}}
  Repository:
    Type: AWS::ECR::Repository
    Properties:
      ImageTagMutability: !If [Next, MUTABLE, IMMUTABLE]
      LifecyclePolicy: !If [Next, !Ref AWS::NoValue, {LifecyclePolicyText: '{"rules":[{"rulePriority":1,"selection":{"tagStatus":"any","countType":"imageCountMoreThan","countNumber":5},"action":{"type":"expire"}}]}'}]
      Tags: [{Key: v, Value: !Ref Version}]
  Pruned: {Type: Custom::ECRAutoDeleteImages, Properties: {ServiceToken: !GetAtt Function.Arn, RepositoryName: !Ref Repository}}
  Scanning: {Type: AWS::ECR::RegistryScanningConfiguration, Properties: {ScanType: BASIC, Rules: [{ScanFrequency: SCAN_ON_PUSH, RepositoryFilters: [{Filter: !Sub 'v${Version}', FilterType: WILDCARD}]}]}}
  ImageCopies: {Type: AWS::ECR::ReplicationConfiguration, Properties: {ReplicationConfiguration: {Rules: [{Destinations: [{Region: !Sub 'eu-west-${Version}', RegistryId: !Ref AWS::AccountId}]}]}}}
  RegistryPolicy: {Type: AWS::ECR::RegistryPolicy, Properties: {PolicyText: {Version: '2012-10-17', Statement: [{Sid: !Sub 'v${Version}', Effect: Allow, Principal: {AWS: !GetAtt Role.Arn}, Action: 'ecr:Get*', Resource: '*'}]}}}
  Upstream: {Type: AWS::ECR::PullThroughCacheRule, Properties: {EcrRepositoryPrefix: !Sub 'v${Version}', UpstreamRegistryUrl: images.example.com}}
  GlobalTable:
    Type: AWS::DynamoDB::GlobalTable
    Properties:
      BillingMode: PAY_PER_REQUEST
      AttributeDefinitions: [{AttributeName: id, AttributeType: S}]
      KeySchema: [{AttributeName: id, KeyType: HASH}]
      GlobalSecondaryIndexes: !If [Next, [{IndexName: added, KeySchema: [{AttributeName: id, KeyType: HASH}], Projection: {ProjectionType: ALL}}], !Ref AWS::NoValue]
      StreamSpecification: !If [Next, !Ref AWS::NoValue, {StreamViewType: NEW_IMAGE}]
      SSESpecification: {SSEEnabled: true}
      Replicas:
        - Region: !Ref AWS::Region
          ContributorInsightsSpecification: {Enabled: true}
          ResourcePolicy: {PolicyDocument: {Version: '2012-10-17', Statement: [{Sid: !Sub 'v${Version}', Effect: Allow, Principal: {AWS: !GetAtt Role.Arn}, Action: 'dynamodb:Get*', Resource: '*'}]}}
          Tags: [{Key: !Sub 'v${Version}', Value: x}]
  Table:
    Type: AWS::DynamoDB::Table
    Properties:
      AttributeDefinitions: [{AttributeName: id, AttributeType: S}]
      KeySchema: [{AttributeName: id, KeyType: HASH}]
      ProvisionedThroughput: {ReadCapacityUnits: !Ref Version, WriteCapacityUnits: 1}
      TimeToLiveSpecification: {AttributeName: ttl, Enabled: true}
  Files: {Type: AWS::EFS::FileSystem, Properties: {Encrypted: true, FileSystemTags: [{Key: v, Value: !Ref Version}], LifecyclePolicies: [{TransitionToIA: AFTER_30_DAYS}]}}
  Mount: {Type: AWS::EFS::MountTarget, Properties: {FileSystemId: !Ref Files, SubnetId: !Ref A, SecurityGroups: [!Ref Inner]}}
  Point: {Type: AWS::EFS::AccessPoint, Properties: {FileSystemId: !Ref Files, PosixUser: {Uid: '1000', Gid: '1000'}, RootDirectory: {Path: /app, CreationInfo: {OwnerUid: '1000', OwnerGid: '1000', Permissions: '755'}}}}

  Http: {Type: AWS::ServiceDiscovery::HttpNamespace, Properties: {Name: every, Description: !Ref Version}}
  Outer: {Type: AWS::ServiceDiscovery::PublicDnsNamespace, Properties: {Name: every.example.org}}
  Namespace: {Type: AWS::ServiceDiscovery::PrivateDnsNamespace, Properties: {Name: every.local, Vpc: !Ref Vpc}}
  Discovery: {Type: AWS::ServiceDiscovery::Service, Properties: {Name: web, NamespaceId: !Ref Namespace, DnsConfig: {DnsRecords: [{Type: A, TTL: !Ref Version}]}, HealthCheckCustomConfig: {FailureThreshold: 1}}}
  Registered: {Type: AWS::ServiceDiscovery::Instance, Properties: {ServiceId: !Ref Discovery, InstanceAttributes: {AWS_INSTANCE_IPV4: !Sub '10.9.0.${Version}'}}}
  Zone: {Type: AWS::Route53::HostedZone, Properties: {Name: example.com, HostedZoneConfig: {Comment: !Ref Version}, HostedZoneTags: [{Key: !Sub 'v${Version}', Value: x}]}}
  Record:
    Type: AWS::Route53::RecordSet
    Properties: {HostedZoneId: !Ref Zone, Name: www.example.com, Type: A, AliasTarget: {DNSName: !GetAtt Balancer.DNSName, HostedZoneId: !GetAtt Balancer.CanonicalHostedZoneID}}
  Records:
    Type: AWS::Route53::RecordSetGroup
    DependsOn: Zone
    Properties: {HostedZoneName: example.com., RecordSets: [{Name: !Sub 'v${Version}.example.com', Type: A, TTL: 60, ResourceRecords: [10.0.0.1]}]}

  Subnets: {Type: AWS::RDS::DBSubnetGroup, Properties: {DBSubnetGroupDescription: !Ref Version, SubnetIds: [!Ref A, !Ref B]}}
  Settings: {Type: AWS::RDS::DBParameterGroup, Properties: {Description: own, Family: postgres16, Parameters: !If [Next, {max_connections: 50}, {work_mem: 8192}]}}
  Database:
    Type: AWS::RDS::DBInstance
    DeletionPolicy: Delete
    Properties:
      Engine: postgres
      EngineVersion: '16'
      DBInstanceClass: db.t3.micro
      AllocatedStorage: !If [Next, 30, 20]
      DBSubnetGroupName: !Ref Subnets
      DBParameterGroupName: !Ref Settings
      VPCSecurityGroups: [!Ref Group]
      MasterUsername: !Sub '{{resolve:secretsmanager:${Secret}:SecretString:username}}'
      MasterUserPassword: !Sub '{{resolve:secretsmanager:${Secret}:SecretString:password}}'
  ClusterSettings: {Type: AWS::RDS::DBClusterParameterGroup, Properties: {Description: own, Family: aurora-postgresql16, Parameters: {timezone: UTC}}}
  Aurora:
    Type: AWS::RDS::DBCluster
    DeletionPolicy: Delete
    Properties: {Engine: aurora-postgresql, MasterUsername: app, ManageMasterUserPassword: true, DBSubnetGroupName: !Ref Subnets, BackupRetentionPeriod: !Ref Version}
  EngineOptions: {Type: AWS::RDS::OptionGroup, Properties: {EngineName: mysql, MajorEngineVersion: '8.0', OptionGroupDescription: own, OptionConfigurations: [{OptionName: !If [Next, MEMCACHED, MARIADB_AUDIT_PLUGIN]}]}}
  DatabaseEvents: {Type: AWS::RDS::EventSubscription, Properties: {SnsTopicArn: !Ref Topic, SourceType: db-instance, SourceIds: !If [Next, [], [!Ref Database]], Tags: [{Key: !Sub 'v${Version}', Value: x}]}}
  CacheSubnets: {Type: AWS::ElastiCache::SubnetGroup, Properties: {Description: !Ref Version, SubnetIds: [!Ref A]}}
  CacheSettings: {Type: AWS::ElastiCache::ParameterGroup, Properties: {CacheParameterGroupFamily: redis7, Description: own, Properties: {timeout: !Ref Version}}}
  Cache:
    Type: AWS::ElastiCache::CacheCluster
    Properties: {Engine: redis, CacheNodeType: cache.t3.micro, NumCacheNodes: 1, CacheSubnetGroupName: !Ref CacheSubnets, VpcSecurityGroupIds: [!Ref Inner], SnapshotRetentionLimit: !Ref Version}
  Replicas: {Type: AWS::ElastiCache::ReplicationGroup, Properties: {ReplicationGroupDescription: !Ref Version, Engine: redis, CacheNodeType: cache.t3.micro, NumCacheClusters: 2}}

  Addresses: {Type: AWS::WAFv2::IPSet, Properties: {Scope: REGIONAL, IPAddressVersion: IPV4, Addresses: [!Sub '10.0.0.${Version}/32']}}
  Rules: {Type: AWS::WAFv2::RuleGroup, Properties: {Scope: REGIONAL, Capacity: 10, VisibilityConfig: {CloudWatchMetricsEnabled: false, MetricName: !Sub 'v${Version}', SampledRequestsEnabled: false}}}
  Firewall:
    Type: AWS::WAFv2::WebACL
    Properties:
      Scope: REGIONAL
      DefaultAction: {Allow: {}}
      VisibilityConfig: {CloudWatchMetricsEnabled: false, MetricName: !Sub 'v${Version}', SampledRequestsEnabled: false}
      Rules:
        - {Name: listed, Priority: 1, Action: {Block: {}}, Statement: {IPSetReferenceStatement: {Arn: !GetAtt Addresses.Arn}}, VisibilityConfig: {CloudWatchMetricsEnabled: false, MetricName: m, SampledRequestsEnabled: false}}
  Guarded: {Type: AWS::WAFv2::WebACLAssociation, Properties: {ResourceArn: !Ref Balancer, WebACLArn: !GetAtt Firewall.Arn}}
  Access: {Type: AWS::CloudFront::OriginAccessControl, Properties: {OriginAccessControlConfig: {Name: every, Description: !Ref Version, OriginAccessControlOriginType: s3, SigningBehavior: always, SigningProtocol: sigv4}}}
  Identity: {Type: AWS::CloudFront::CloudFrontOriginAccessIdentity, Properties: {CloudFrontOriginAccessIdentityConfig: {Comment: !Ref Version}}}
  SearchDomain:
    Type: AWS::OpenSearchService::Domain
    Properties:
      EngineVersion: OpenSearch_2.19
      EBSOptions: {EBSEnabled: true, VolumeSize: 10}
      Tags: [{Key: version, Value: !Ref Version}]
  Distribution:
    Type: AWS::CloudFront::Distribution
    Properties:
      DistributionConfig:
        Enabled: true
        Comment: !Ref Version
        Origins:
          - {Id: bucket, DomainName: !GetAtt Bucket.RegionalDomainName, OriginAccessControlId: !Ref Access, S3OriginConfig: {}}
          - {Id: app, DomainName: example.com, CustomOriginConfig: {OriginProtocolPolicy: https-only, OriginSSLProtocols: [TLSv1.2]}}
        CustomErrorResponses: [{ErrorCode: 404, ResponseCode: 200, ResponsePagePath: /}]
        Restrictions: {GeoRestriction: {RestrictionType: none}}
        DefaultCacheBehavior:
          TargetOriginId: bucket
          ViewerProtocolPolicy: redirect-to-https
          AllowedMethods: [GET, HEAD]
          CachedMethods: [GET, HEAD]
          CachePolicyId: !Ref Caching
          TrustedKeyGroups: [!Ref Signers]
          FunctionAssociations: [{EventType: viewer-request, FunctionARN: !GetAtt Rewrite.FunctionMetadata.FunctionARN}]
      Tags: [{Key: !Sub 'v${Version}', Value: x}]
  Caching: {Type: AWS::CloudFront::CachePolicy, Properties: {CachePolicyConfig: {Name: every, MinTTL: 0, DefaultTTL: !Ref Version, MaxTTL: 9, ParametersInCacheKeyAndForwardedToOrigin: {EnableAcceptEncodingGzip: true, CookiesConfig: {CookieBehavior: none}, HeadersConfig: {HeaderBehavior: whitelist, Headers: [Accept]}, QueryStringsConfig: {QueryStringBehavior: all}}}}}
  Forwarding: {Type: AWS::CloudFront::OriginRequestPolicy, Properties: {OriginRequestPolicyConfig: {Name: every, Comment: !Ref Version, CookiesConfig: {CookieBehavior: all}, HeadersConfig: {HeaderBehavior: none}, QueryStringsConfig: {QueryStringBehavior: all}}}}
  AddedHeaders: {Type: AWS::CloudFront::ResponseHeadersPolicy, Properties: {ResponseHeadersPolicyConfig: {Name: every, CustomHeadersConfig: {Items: [{Header: v, Value: !Ref Version, Override: true}]}}}}
  PrivateOrigin: {Type: AWS::CloudFront::VpcOrigin, Properties: {VpcOriginEndpointConfig: {Name: !Sub 'v${Version}', Arn: !Ref Balancer}, Tags: [{Key: !Sub 'v${Version}', Value: x}]}}
  Signer: {Type: AWS::CloudFront::PublicKey, Properties: {PublicKeyConfig: {Name: every, CallerReference: every, EncodedKey: key, Comment: !Ref Version}}}
  Signers: {Type: AWS::CloudFront::KeyGroup, Properties: {KeyGroupConfig: {Name: every, Items: [!Ref Signer], Comment: !Ref Version}}}
  Rewrite: {Type: AWS::CloudFront::Function, Properties: {Name: every, AutoPublish: true, FunctionCode: !Sub '// ${Version}', FunctionConfig: {Comment: own, Runtime: cloudfront-js-2.0}, Tags: [{Key: !Sub 'v${Version}', Value: x}]}}
  FrontMetrics: {Type: AWS::CloudFront::MonitoringSubscription, Properties: {DistributionId: !Ref Distribution, MonitoringSubscription: {RealtimeMetricsSubscriptionConfig: {RealtimeMetricsSubscriptionStatus: !If [Next, Disabled, Enabled]}}}}
  Patterns: {Type: AWS::WAFv2::RegexPatternSet, Properties: {Scope: REGIONAL, RegularExpressionList: [!Ref Version]}}
  FirewallLogs: {Type: AWS::WAFv2::LoggingConfiguration, Properties: {ResourceArn: !GetAtt Firewall.Arn, LogDestinationConfigs: [!GetAtt Bucket.Arn], RedactedFields: [{SingleHeader: {Name: !Sub 'v${Version}'}}]}}
  Connection: {Type: AWS::CodeStarConnections::Connection, Properties: {ConnectionName: every, ProviderType: GitHub, Tags: [{Key: v, Value: !Ref Version}]}}

  Function:
    Type: AWS::Lambda::Function
    Properties:
      Role: !GetAtt Role.Arn
      Runtime: python3.13
      Handler: index.handle
      Code: {ZipFile: !Ref Version}
      Layers: [!Ref Layer]
      CodeSigningConfigArn: !If [Next, !Ref AWS::NoValue, !Ref Signing]
      RecursiveLoop: !If [Next, !Ref AWS::NoValue, Allow]
      Environment: {Variables: {PORT: 8080, NEXT: !If [Next, true, false], PASSWORD: !Ref Password}}
      Timeout: !If [Next, !Ref AWS::NoValue, 10]
      ReservedConcurrentExecutions: !If [Next, !Ref AWS::NoValue, 2]
      Tags: [{Key: !Sub 'v${Version}', Value: x}]
  FunctionVersion: {Type: AWS::Lambda::Version, Properties: {FunctionName: !Ref Function, Description: !Ref Version}}
  Layer: {Type: AWS::Lambda::LayerVersion, Properties: {Content: {S3Bucket: elsewhere, S3Key: !Ref Version}, CompatibleRuntimes: [python3.13]}}
  LayerPermission: {Type: AWS::Lambda::LayerVersionPermission, Properties: {LayerVersionArn: !Ref Layer, Action: 'lambda:GetLayerVersion', Principal: '*'}}
  Signing:
    Type: AWS::Lambda::CodeSigningConfig
    Properties: {Description: !Ref Version, AllowedPublishers: {SigningProfileVersionArns: ['arn:aws:signer:eu-west-1:123456789012:/signing-profiles/team/1']}}
  FunctionAlias: {Type: AWS::Lambda::Alias, Properties: {FunctionName: !Ref Function, Name: live, FunctionVersion: !GetAtt FunctionVersion.Version}}
  Permission: {Type: AWS::Lambda::Permission, Properties: {FunctionName: !Ref Function, Action: 'lambda:InvokeFunction', Principal: sns.amazonaws.com}}
  Mapping: {Type: AWS::Lambda::EventSourceMapping, Properties: {FunctionName: !Ref Function, EventSourceArn: !GetAtt Queue.Arn}}
  Clicks: {Type: AWS::Kinesis::Stream, Properties: {ShardCount: !If [Next, 2, 1], RetentionPeriodHours: !If [Next, 24, 48]}}
  ClicksConsumer: {Type: AWS::Kinesis::StreamConsumer, Properties: {StreamARN: !GetAtt Clicks.Arn, ConsumerName: reader}}
  ClicksPolicy:
    Type: AWS::Kinesis::ResourcePolicy
    Properties:
      ResourceArn: !GetAtt Clicks.Arn
      ResourcePolicy: {Statement: [{Effect: Allow, Principal: {AWS: !Ref AWS::AccountId}, Action: kinesis:GetRecords, Resource: !GetAtt Clicks.Arn}]}
  ClicksMapping:
    Type: AWS::Lambda::EventSourceMapping
    Properties: {FunctionName: !Ref Function, EventSourceArn: !Ref ClicksConsumer, StartingPosition: LATEST, BatchSize: !If [Next, 50, 20]}
  Retries: {Type: AWS::Lambda::EventInvokeConfig, Properties: {FunctionName: !Ref Function, Qualifier: $LATEST, MaximumRetryAttempts: !If [Next, 0, 1]}}
  FunctionUrl: {Type: AWS::Lambda::Url, Properties: {TargetFunctionArn: !GetAtt Function.Arn, AuthType: NONE, Cors: !If [Next, !Ref AWS::NoValue, {AllowOrigins: ['*']}]}}
  HttpApi: {Type: AWS::ApiGatewayV2::Api, Properties: {Name: every, ProtocolType: HTTP, Description: !Ref Version, Tags: {version: !Ref Version}}}
  HttpLink: {Type: AWS::ApiGatewayV2::VpcLink, Properties: {Name: !Sub 'v${Version}', SubnetIds: [!Ref A]}}
  HttpIntegration:
    Type: AWS::ApiGatewayV2::Integration
    Properties:
      ApiId: !Ref HttpApi
      IntegrationType: HTTP_PROXY
      IntegrationMethod: ANY
      IntegrationUri: !Ref Listener
      ConnectionType: VPC_LINK
      ConnectionId: !Ref HttpLink
      PayloadFormatVersion: '1.0'
      RequestParameters: {'overwrite:header.x-version': !Ref Version}
  HttpRoute: {Type: AWS::ApiGatewayV2::Route, Properties: {ApiId: !Ref HttpApi, RouteKey: !Sub 'GET /v${Version}', Target: !Sub 'integrations/${HttpIntegration}'}}
  HttpDeployment: {Type: AWS::ApiGatewayV2::Deployment, DependsOn: HttpRoute, Properties: {ApiId: !Ref HttpApi, Description: !Ref Version}}
  HttpStage: {Type: AWS::ApiGatewayV2::Stage, Properties: {ApiId: !Ref HttpApi, StageName: live, DeploymentId: !Ref HttpDeployment, StageVariables: {version: !Ref Version}}}
  HttpAuthorizer:
    Type: AWS::ApiGatewayV2::Authorizer
    Properties:
      ApiId: !Ref HttpApi
      Name: users
      AuthorizerType: JWT
      IdentitySource: [$request.header.Authorization]
      JwtConfiguration: {Issuer: 'https://localhost', Audience: [!Ref Version]}
  HttpDomain: {Type: AWS::ApiGatewayV2::DomainName, Properties: {DomainName: http.example.com, DomainNameConfigurations: [{CertificateArn: !Ref Certificate}], Tags: {version: !Ref Version}}}
  HttpMapping: {Type: AWS::ApiGatewayV2::ApiMapping, Properties: {DomainName: !Ref HttpDomain, ApiId: !Ref HttpApi, Stage: !Ref HttpStage, ApiMappingKey: !Sub 'v${Version}'}}
  RestApi: {Type: AWS::ApiGateway::RestApi, Properties: {Name: every, Description: !Ref Version, Tags: [{Key: version, Value: !Ref Version}]}}
  RestAccount: {Type: AWS::ApiGateway::Account, Properties: {CloudWatchRoleArn: !GetAtt Role.Arn}}
  RestLink: {Type: AWS::ApiGateway::VpcLink, Properties: {Name: !Sub 'v${Version}', TargetArns: [!Ref Balancer]}}
  RestResource: {Type: AWS::ApiGateway::Resource, Properties: {RestApiId: !Ref RestApi, ParentId: !GetAtt RestApi.RootResourceId, PathPart: '{proxy+}'}}
  RestMethod:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref RestApi
      ResourceId: !Ref RestResource
      HttpMethod: ANY
      AuthorizationType: NONE
      ApiKeyRequired: !If [Next, true, false]
      Integration:
        Type: AWS_PROXY
        IntegrationHttpMethod: POST
        Uri: !Sub 'arn:aws:apigateway:${AWS::Region}:lambda:path/2015-03-31/functions/${Function.Arn}/invocations'
  RestDeployment: {Type: AWS::ApiGateway::Deployment, DependsOn: RestMethod, Properties: {RestApiId: !Ref RestApi, Description: !Ref Version}}
  RestStage:
    Type: AWS::ApiGateway::Stage
    Properties:
      RestApiId: !Ref RestApi
      DeploymentId: !Ref RestDeployment
      StageName: live
      MethodSettings: [{ResourcePath: '/*', HttpMethod: '*', ThrottlingBurstLimit: !If [Next, 10, 20]}]
  RestAuthorizer:
    Type: AWS::ApiGateway::Authorizer
    Properties:
      RestApiId: !Ref RestApi
      Name: !Sub 'v${Version}'
      Type: TOKEN
      IdentitySource: method.request.header.Authorization
      AuthorizerUri: !Sub 'arn:aws:apigateway:${AWS::Region}:lambda:path/2015-03-31/functions/${Function.Arn}/invocations'
  RestModel: {Type: AWS::ApiGateway::Model, Properties: {RestApiId: !Ref RestApi, ContentType: application/json, Schema: {title: !Ref Version}}}
  RestValidator: {Type: AWS::ApiGateway::RequestValidator, Properties: {RestApiId: !Ref RestApi, ValidateRequestBody: !If [Next, true, false]}}
  RestResponse: {Type: AWS::ApiGateway::GatewayResponse, Properties: {RestApiId: !Ref RestApi, ResponseType: DEFAULT_4XX, StatusCode: !If [Next, '400', '404']}}
  RestPart: {Type: AWS::ApiGateway::DocumentationPart, Properties: {RestApiId: !Ref RestApi, Location: {Type: API}, Properties: !Sub '{"summary": "${Version}"}'}}
  RestManual: {Type: AWS::ApiGateway::DocumentationVersion, DependsOn: RestPart, Properties: {RestApiId: !Ref RestApi, DocumentationVersion: one, Description: !Ref Version}}
  RestDomain: {Type: AWS::ApiGateway::DomainName, Properties: {DomainName: rest.example.com, CertificateArn: !Ref Certificate, SecurityPolicy: !If [Next, TLS_1_2, TLS_1_0]}}
  RestMapping: {Type: AWS::ApiGateway::BasePathMapping, Properties: {DomainName: !Ref RestDomain, RestApiId: !Ref RestApi, Stage: !If [Next, !Ref RestStage, !Ref AWS::NoValue]}}
  RestKey: {Type: AWS::ApiGateway::ApiKey, Properties: {Enabled: true, Description: !Ref Version}}
  RestPlan: {Type: AWS::ApiGateway::UsagePlan, Properties: {ApiStages: [{ApiId: !Ref RestApi, Stage: !Ref RestStage}], Quota: {Limit: !If [Next, 10, 20], Period: DAY}}}
  RestPlanKey: {Type: AWS::ApiGateway::UsagePlanKey, Properties: {KeyId: !Ref RestKey, KeyType: API_KEY, UsagePlanId: !Ref RestPlan}}
  Activity: {Type: AWS::StepFunctions::Activity, Properties: {Name: every, Tags: [{Key: version, Value: !Ref Version}]}}
  Workflow:
    Type: AWS::StepFunctions::StateMachine
    Properties:
      RoleArn: !GetAtt Role.Arn
      Definition: {Comment: !Ref Version, StartAt: Work, States: {Work: {Type: Task, Resource: '${activity}', End: true}}}
      DefinitionSubstitutions: {activity: !Ref Activity}
  WorkflowVersion:
    Type: AWS::StepFunctions::StateMachineVersion
    Properties: {StateMachineArn: !Ref Workflow, StateMachineRevisionId: !GetAtt Workflow.StateMachineRevisionId}
  WorkflowAlias:
    Type: AWS::StepFunctions::StateMachineAlias
    Properties: {Name: live, DeploymentPreference: {Type: ALL_AT_ONCE, StateMachineVersionArn: !Ref WorkflowVersion}}
  Project:
    Type: AWS::CodeBuild::Project
    Properties:
      ServiceRole: !GetAtt Role.Arn
      Source: {Type: NO_SOURCE, BuildSpec: !Sub '{"version": "0.2", "env": {"variables": {"V": "${Version}"}}}'}
      Artifacts: {Type: NO_ARTIFACTS}
      Environment: {Type: LINUX_CONTAINER, ComputeType: BUILD_GENERAL1_SMALL, Image: 'aws/codebuild/standard:7.0'}
      Tags: [{Key: !Sub 'v${Version}', Value: x}]
  Pipeline:
    Type: AWS::CodePipeline::Pipeline
    Properties:
      RoleArn: !GetAtt Role.Arn
      ArtifactStore: {Type: S3, Location: !Ref Bucket}
      Stages:
        - Name: Source
          Actions:
            - Name: Get
              ActionTypeId: {Category: Source, Owner: AWS, Provider: S3, Version: '1'}
              Configuration: {S3Bucket: !Ref Bucket, S3ObjectKey: !Sub 'v${Version}.zip', PollForSourceChanges: false}
              OutputArtifacts: [{Name: source}]
        - Name: Build
          Actions:
            - Name: Build
              ActionTypeId: {Category: Build, Owner: AWS, Provider: CodeBuild, Version: '1'}
              Configuration: {ProjectName: !Ref Project}
              InputArtifacts: [{Name: source}]
  Webhook:
    Type: AWS::CodePipeline::Webhook
    Properties:
      TargetPipeline: !Ref Pipeline
      TargetPipelineVersion: 1
      TargetAction: Get
      Authentication: UNAUTHENTICATED
      AuthenticationConfiguration: {}
      Filters: [{JsonPath: $.ref, MatchEquals: !Ref Version}]
  TraceGroup: {Type: AWS::XRay::Group, Properties: {GroupName: every, FilterExpression: !Sub 'responsetime > ${Version}'}}
  SamplingRule:
    Type: AWS::XRay::SamplingRule
    Properties:
      SamplingRule:
        {RuleName: every, Priority: !If [Next, 2, 1], FixedRate: 0.5, ReservoirSize: 1, Host: '*', HTTPMethod: '*', ResourceARN: '*', ServiceName: '*', ServiceType: '*', URLPath: '*'}
  Metadata: {Type: AWS::CDK::Metadata, Properties: {Analytics: !Ref Version}}
  Handle: {Type: AWS::CloudFormation::WaitConditionHandle}
  Condition: {Type: AWS::CloudFormation::WaitCondition, Properties: {Handle: !Ref Handle, Count: 0, Timeout: 60}}
  Nested: {Type: AWS::CloudFormation::Stack, Properties: {TemplateURL: nested.yaml, Parameters: {Text: !Sub '${Password}-${Version}', Delay: !Ref Version}}}
Outputs:
  Queue: {Value: !GetAtt Nested.Outputs.Queue}
  Cache: {Value: !Sub '${Replicas.PrimaryEndPoint.Address}:${Replicas.PrimaryEndPoint.Port}'}
  Login: {Value: !GetAtt Aurora.MasterUserSecret.SecretArn}
