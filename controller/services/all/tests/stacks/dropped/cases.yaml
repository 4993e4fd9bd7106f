# The cases of the test of dropped properties. Each has the name of a resource in tests/templates/every-type.yaml.
#
#   Like       makes the case a variant of that resource
#   With       changes the resource's properties
#   Values     has the values to set and to drop; other properties get their values from the template or from their types
#   History    names fields that only record that the resource has changed
#   Implied    names values that mean the same as an absent field
#   Required   has the properties that AWS requires but a creation here doesn't, each with words of the update's refusal under `like_aws`
#   KeptByAws  lists the properties that AWS keeps too, according to its documentation or its published handlers
#   Gaps       lists the other properties that Drydock doesn't restore, each with its reason
Parameters:
  Version: {Type: String, Default: '1'}
  Password: {Type: String, Default: long-enough-password}

# These repeat the type of another resource, have no service behind them, or need a real controller.
Skipped: [B, Private, Through, OfB, Inner, Guests, Logs, Given, Secret, Second, Modern, Blue, Green, Plain, Idle, Shifted, External, Dead, Queue,
  SharedTopic, ApplianceAddress, Handle, Condition, Metadata, Nested, Attached, Restricted, Retention, Emptied, Pruned]

History: [LastModifiedTimestamp, LastModified, lastModified, LastModifiedTime, lastModifiedTime, LastModifiedDate, RevisionId, revisionId, updatedAt,
  LastUpdatedDate, lastUpdatedDate, ETag, LockToken, AlarmConfigurationUpdatedTimestamp, LastModificationDate, LastChangedDate, lastUpdatedTime,
  LastUpdateTimestamp, lastModifiedTimeStamp, LastUpdateAssociationDate, ModifiedAt, updateDate, updated_at, updated, updateStatus, StreamLabel,
  UpdateDate]

# The reads that show a type's resources. <It> is the physical id, and <It.Arn> an attribute. For other types, the tables' rows are compared.
# Only a real controller answers the reads of log groups, parameters and secrets, so their updates are only known to succeed.
Reads:
  AWS::CodePipeline::Pipeline:
    codepipeline:GetPipeline: {name: <It>}
    codepipeline:ListTagsForResource: {resourceArn: <It.Arn>}
  AWS::EC2::LaunchTemplate:
    ec2:DescribeLaunchTemplateVersions: {LaunchTemplateId: <It>, Versions: [$Latest]}
  AWS::ServiceDiscovery::Service:
    servicediscovery:ListTagsForResource: {ResourceARN: <It.Arn>}
    servicediscovery:GetService: {Id: <It>}
    servicediscovery:GetServiceAttributes: {ServiceId: <It>}
  AWS::CertificateManager::Certificate:
    acm:DescribeCertificate: {CertificateArn: <It>}
    acm:ListTagsForCertificate: {CertificateArn: <It>}
  AWS::CodeDeploy::Application:
    codedeploy:ListTagsForResource: {ResourceArn: 'arn:aws:codedeploy:eu-west-1:123456789012:application:<It>'}
  AWS::CodeDeploy::DeploymentGroup:
    codedeploy:GetDeploymentGroup: {applicationName: <Application>, deploymentGroupName: <It>}
  AWS::EC2::EgressOnlyInternetGateway:
    ec2:DescribeEgressOnlyInternetGateways: {}
  AWS::EC2::EIP:
    ec2:DescribeAddresses: {}
  AWS::EC2::FlowLog:
    ec2:DescribeFlowLogs: {}
  AWS::EC2::InternetGateway:
    ec2:DescribeInternetGateways: {}
  AWS::EC2::NatGateway:
    ec2:DescribeNatGateways: {}
  AWS::EC2::NetworkAcl:
    ec2:DescribeNetworkAcls: {}
  AWS::EC2::NetworkAclEntry:
    ec2:DescribeNetworkAcls: {}
  AWS::EC2::Route:
    ec2:DescribeRouteTables: {}
  AWS::EC2::RouteTable:
    ec2:DescribeRouteTables: {}
  AWS::EC2::SecurityGroup:
    ec2:DescribeSecurityGroups: {}
  AWS::EC2::SecurityGroupEgress:
    ec2:DescribeSecurityGroups: {}
  AWS::EC2::SecurityGroupIngress:
    ec2:DescribeSecurityGroups: {}
  AWS::EC2::Subnet:
    ec2:DescribeSubnets: {}
  AWS::EC2::VPCEndpoint:
    ec2:DescribeVpcEndpoints: {}
  AWS::EC2::NetworkInterface:
    ec2:DescribeNetworkInterfaces: {}
  AWS::EC2::VPC:
    ec2:DescribeVpcs: {}
    ec2:DescribeVpcAttribute: {VpcId: <It>, Attribute: enableDnsHostnames}
  AWS::ECS::CapacityProvider:
    ecs:DescribeCapacityProviders: {capacityProviders: [<It>], include: [TAGS]}
  AWS::ECS::Cluster:
    ecs:DescribeClusters: {clusters: [<It>], include: [TAGS, SETTINGS, CONFIGURATIONS]}
  AWS::ECS::Daemon:
    ecs:DescribeDaemon: {daemonArn: <It>}
    ecs:ListTagsForResource: {resourceArn: <It>}
  AWS::ECS::ExpressGatewayService:
    ecs:DescribeExpressGatewayService: {serviceArn: <It>, include: [TAGS]}
  AWS::ECS::Gateway:
    ecs:DescribeGateway: {gateway: <It>}
    ecs:ListTagsForResource: {resourceArn: <It>}
  AWS::ECS::Service:
    ecs:DescribeServices: {cluster: <Cluster>, services: [<It>], include: [TAGS]}
  AWS::ECS::TaskDefinition:
    ecs:ListTagsForResource: {resourceArn: <It>}
  AWS::ECS::TaskSet:
    ecs:DescribeTaskSets: {cluster: <Cluster>, service: <External>, include: [TAGS]}
  AWS::ElasticLoadBalancingV2::Listener:
    elasticloadbalancingv2:DescribeListeners: {ListenerArns: [<It>]}
    elasticloadbalancingv2:DescribeListenerAttributes: {ListenerArn: <It>}
    elasticloadbalancingv2:DescribeTags: {ResourceArns: [<It>]}
  AWS::ElasticLoadBalancingV2::LoadBalancer:
    elasticloadbalancingv2:DescribeLoadBalancers: {LoadBalancerArns: [<It>]}
    elasticloadbalancingv2:DescribeLoadBalancerAttributes: {LoadBalancerArn: <It>}
    elasticloadbalancingv2:DescribeCapacityReservation: {LoadBalancerArn: <It>}
    elasticloadbalancingv2:DescribeTags: {ResourceArns: [<It>]}
  AWS::ElasticLoadBalancingV2::TargetGroup:
    elasticloadbalancingv2:DescribeTargetGroups: {TargetGroupArns: [<It>]}
    elasticloadbalancingv2:DescribeTargetGroupAttributes: {TargetGroupArn: <It>}
    elasticloadbalancingv2:DescribeTargetHealth: {TargetGroupArn: <It>}
    elasticloadbalancingv2:DescribeTags: {ResourceArns: [<It>]}
  AWS::ElasticLoadBalancingV2::ListenerRule:
    elasticloadbalancingv2:DescribeTags: {ResourceArns: [<It>]}
    elasticloadbalancingv2:DescribeRules: {RuleArns: [<It>]}
  AWS::IAM::ManagedPolicy:
    iam:GetPolicy: {PolicyArn: <It>}
  AWS::IAM::Role:
    iam:GetRole: {RoleName: <It>}
    iam:ListRolePolicies: {RoleName: <It>}
    iam:ListAttachedRolePolicies: {RoleName: <It>}
  AWS::IAM::ServiceLinkedRole:
    iam:GetRole: {RoleName: <It>}
  AWS::Kinesis::Stream:
    kinesis:DescribeStreamSummary: {StreamName: <It>}
    kinesis:ListTagsForStream: {StreamName: <It>}
  AWS::Lambda::Alias:
    lambda:ListAliases: {FunctionName: <Function>}
    lambda:ListProvisionedConcurrencyConfigs: {FunctionName: <Function>}
  AWS::Lambda::CodeSigningConfig:
    lambda:ListTags: {Resource: <It>}
    lambda:GetCodeSigningConfig: {CodeSigningConfigArn: <It>}
  AWS::Lambda::EventInvokeConfig:
    lambda:ListFunctionEventInvokeConfigs: {FunctionName: <Function>}
  AWS::Lambda::EventSourceMapping:
    lambda:ListTags: {Resource: <It.EventSourceMappingArn>}
    lambda:GetEventSourceMapping: {UUID: <It>}
  AWS::Lambda::Function:
    lambda:GetFunctionConfiguration: {FunctionName: <It>}
    lambda:GetFunctionConcurrency: {FunctionName: <It>}
    lambda:GetFunctionCodeSigningConfig: {FunctionName: <It>}
    lambda:GetFunctionRecursionConfig: {FunctionName: <It>}
    lambda:GetRuntimeManagementConfig: {FunctionName: <It>}
    lambda:ListTags: {Resource: <It.Arn>}
  AWS::Lambda::Url:
    lambda:GetFunctionUrlConfig: {FunctionName: <Function>}

Cases:
  Address:
    Values: {InstanceId: !Ref Instance}
  Alarm:
    Values:
      Dimensions: [{Name: a, Value: b}]
      OKActions: [!Ref Topic]
      InsufficientDataActions: [!Ref Topic]
      TreatMissingData: breaching
      Unit: Count
      DatapointsToAlarm: 1
  Appliance:
    Values: {GroupSet: [!Ref Group]}
  Archive:
    Values: {EventPattern: {source: [app]}}
  Attachment:
    # CloudFormation's reference asks for either this gateway or a VPN gateway.
    Required: {InternetGatewayId: Gateway}
  Aurora:
    With: {ManageMasterUserPassword: !Ref AWS::NoValue, MasterUserPassword: !Ref Password}
    Values:
      BackupRetentionPeriod: 7
      AssociatedRoles: [{RoleArn: !GetAtt Role.Arn}]
      DBClusterParameterGroupName: !Ref ClusterSettings
      EnableCloudwatchLogsExports: [postgresql]
      NetworkType: DUAL
      PreferredBackupWindow: '01:00-02:00'
      PreferredMaintenanceWindow: 'sun:03:00-sun:04:00'
      ServerlessV2ScalingConfiguration: {MinCapacity: 1, MaxCapacity: 2}
      VpcSecurityGroupIds: [!Ref Group]
    # AWS's handler (aws-cloudformation-resource-providers-rds, Translator.java) leaves these out of its modification.
    KeptByAws: [AllocatedStorage, AutoMinorVersionUpgrade, BacktrackWindow, CopyTagsToSnapshot, DBClusterInstanceClass,
      DBClusterParameterGroupName, DeletionProtection, Domain, DomainIAMRoleName, EnableGlobalWriteForwarding,
      EnableIAMDatabaseAuthentication, EnableInternetAccessGateway, EnableVPCNetworking, EngineLifecycleSupport, Iops,
      MonitoringInterval, MonitoringRoleArn, NetworkType, PerformanceInsightsEnabled, PerformanceInsightsKmsKeyId,
      PerformanceInsightsRetentionPeriod, PreferredBackupWindow, PreferredMaintenanceWindow, ServerlessV2ScalingConfiguration,
      StorageType]
  Balancer:
    Values: {MinimumLoadBalancerCapacity: {CapacityUnits: 100}, IpAddressType: dualstack}
    # The pool is only stored, and Drydock lacks ModifyIpPools.
    Gaps: [Ipv4IpamPoolId]
  Bucket:
    Values:
      OwnershipControls: {Rules: [{ObjectOwnership: ObjectWriter}]}
      NotificationConfiguration: {EventBridgeConfiguration: {EventBridgeEnabled: true}}
      BucketEncryption: {ServerSideEncryptionConfiguration: [{ServerSideEncryptionByDefault: {SSEAlgorithm: 'aws:kms'}}]}
    # S3's User Guide says that Object Lock can't be disabled, and that versioning can only be suspended.
    KeptByAws: [ObjectLockEnabled, VersioningConfiguration]
  Bus:
    Values:
      DeadLetterConfig: {Arn: !GetAtt Dead.Arn}
      LogConfig: {Level: INFO, IncludeDetail: FULL}
      Policy: {Version: '2012-10-17', Statement: [{Effect: Allow, Principal: {AWS: '111122223333'}, Action: 'events:*', Resource: '*'}]}
  Cache:
    Values:
      CacheParameterGroupName: !Ref CacheSettings
      PreferredMaintenanceWindow: 'sun:03:00-sun:04:00'
      SnapshotWindow: '01:00-02:00'
      IpDiscovery: ipv6
    # In AWS's model, ModifyCacheCluster has neither field. In the type's schema, neither replaces the cache.
    KeptByAws: [PreferredAvailabilityZone, TransitEncryptionEnabled]
  Certificate:
    Values: {CertificateTransparencyLoggingPreference: DISABLED}
    # In the type's current schema, the method is write-only and doesn't replace the certificate. No operation of AWS's model changes it.
    KeptByAws: [ValidationMethod]
  Clicks:
    With: {ShardCount: !Ref AWS::NoValue}
    Values:
      ShardCount: 5
      DesiredShardLevelMetrics: [IncomingBytes]
      StreamEncryption: {EncryptionType: KMS, KeyId: alias/aws/kinesis}
      StreamModeDetails: {StreamMode: ON_DEMAND}
    Implied: [CurrentMiBps=0, TargetMiBps=0]
  ClicksMapping:
    Values: {DestinationConfig: {OnFailure: {Destination: !GetAtt Dead.Arn}}, TumblingWindowInSeconds: 0}
  Cluster:
    Values:
      CapacityProviders: [FARGATE]
      Configuration: {ExecuteCommandConfiguration: {Logging: NONE}}
      ServiceConnectDefaults: {Namespace: !GetAtt Http.Arn}
  Composite:
    Values: {AlarmActions: [!Ref Topic], OKActions: [!Ref Topic], InsufficientDataActions: [!Ref Topic]}
  Daemon:
    History: [arn, deploymentArn]
  Database:
    With: {MasterUsername: app, MasterUserPassword: !Ref Password}
    Values:
      AssociatedRoles: [{RoleArn: !GetAtt Role.Arn, FeatureName: s3Import}]
      EnableCloudwatchLogsExports: [postgresql]
      NetworkType: DUAL
      Port: '5433'
      PreferredBackupWindow: '01:00-02:00'
      PreferredMaintenanceWindow: 'sun:03:00-sun:04:00'
      StorageType: gp3
    # AWS's handler (aws-cloudformation-resource-providers-rds, Translator.java) leaves these out of its modification.
    KeptByAws: [AllocatedStorage, AutoMinorVersionUpgrade, AvailabilityZone, BackupRetentionPeriod, CACertificateIdentifier,
      CopyTagsToSnapshot, DedicatedLogVolume, DeletionProtection, DBParameterGroupName, EnableIAMDatabaseAuthentication, EnablePerformanceInsights, EngineLifecycleSupport, EngineVersion, Iops,
      LicenseModel, MonitoringInterval, MonitoringRoleArn, MultiAZ, NetworkType, OptionGroupName, PerformanceInsightsKMSKeyId,
      PerformanceInsightsRetentionPeriod, Port, PreferredBackupWindow, PreferredMaintenanceWindow, PromotionTier,
      PubliclyAccessible, StorageThroughput, StorageType, TdeCredentialArn]
  DatabaseEvents:
    Values: {EventCategories: [backup]}
  Deployments:
    Values:
      AlarmConfiguration: {Enabled: true, Alarms: [{Name: errors}]}
      AutoRollbackConfiguration: {Enabled: true, Events: [DEPLOYMENT_FAILURE]}
      OutdatedInstancesStrategy: IGNORE
      TriggerConfigurations: [{TriggerName: all, TriggerTargetArn: !Ref Topic, TriggerEvents: [DeploymentFailure]}]
    Implied: [outdatedInstancesStrategy=UPDATE]
  Detector:
    Values: {Configuration: {MetricTimeZone: Europe/Paris}}
  Discovery:
    Values: {ServiceAttributes: {team: shop}}
    # By AWS's model, UpdateService deletes the records that a request omits. Drydock's keeps them, and its callers may rely on that, so
    # no operation removes them.
    Gaps: [DnsConfig]
  Endpoint:
    Values:
      PolicyDocument: {Version: '2012-10-17', Statement: [{Effect: Allow, Principal: {AWS: '111122223333'}, Action: 's3:*', Resource: '*'}]}
  Express:
    Values:
      Cpu: '512'
      Memory: '1024'
      HealthCheckPath: /health
      TaskRoleArn: !GetAtt Role.Arn
      PrimaryContainer: {Image: web, ContainerPort: 8080, Command: [serve], Environment: [{Name: A, Value: b}]}
      ScalingTarget: {MinTaskCount: 0, MaxTaskCount: 3, AutoScalingMetric: AVERAGE_MEMORY, AutoScalingTargetValue: 50}
    History: [createdAt, serviceRevisionArn, taskDefinitionArn, currentDeployment]
    With: {Memory: '1024'}
  FifoQueue:
    Like: SharedQueue
    With: {FifoQueue: true}
    Values: {ContentBasedDeduplication: true, DeduplicationScope: messageGroup, FifoThroughputLimit: perMessageGroupId}
  FifoTopic:
    Like: SharedTopic
    With: {FifoTopic: true}
    Values: {ContentBasedDeduplication: true, FifoThroughputScope: MessageGroup}
  Files:
    Values:
      BackupPolicy: {Status: ENABLED}
      FileSystemPolicy: {Version: '2012-10-17', Statement: [{Effect: Allow, Principal: {AWS: '111122223333'}, Action: 'elasticfilesystem:*', Resource: '*'}]}
      FileSystemProtection: {ReplicationOverwriteProtection: DISABLED}
      ThroughputMode: elastic
  Firehose:
    Values:
      DeliveryStreamEncryptionConfigurationInput: {KeyType: AWS_OWNED_CMK}
      ExtendedS3DestinationConfiguration: {BucketARN: !GetAtt Bucket.Arn, RoleARN: !GetAtt Role.Arn, Prefix: a/, ErrorOutputPrefix: b/, FileExtension: .gz,
        CompressionFormat: GZIP, CustomTimeZone: Europe/Paris, BufferingHints: {IntervalInSeconds: 60, SizeInMBs: 1}}
    History: [VersionId]
    Implied: [CustomTimeZone=UTC]
  Firewall:
    Values: {TokenDomains: [example.com], CaptchaConfig: {ImmunityTimeProperty: {ImmunityTime: 100}}}
  Fleet:
    Values:
      AvailabilityZoneDistribution: {CapacityDistributionStrategy: balanced-only}
      Cooldown: '60'
      DesiredCapacity: '1'
      DesiredCapacityType: vcpu
      HealthCheckType: ELB
      InstanceMaintenancePolicy: {MinHealthyPercentage: 90, MaxHealthyPercentage: 120}
      LifecycleHookSpecificationList: [{LifecycleHookName: drain, LifecycleTransition: 'autoscaling:EC2_INSTANCE_TERMINATING'}]
      NotificationConfigurations: [{TopicARN: !Ref Topic, NotificationTypes: ['autoscaling:EC2_INSTANCE_LAUNCH']}]
      TargetGroupARNs: [!Ref Blue]
      TerminationPolicies: [OldestInstance]
    Implied: [DefaultInstanceWarmup=-1, DesiredCapacityType=units, MaxHealthyPercentage=-1, MinHealthyPercentage=-1, MaxInstanceLifetime=0,
      CapacityDistributionStrategy=balanced-best-effort]
    # The CDK's pull request 5507 removes this property from templates so that deployments leave the capacity untouched.
    KeptByAws: [DesiredCapacity]
  Forward:
    Values: {Distribution: Random}
  Function:
    Values:
      Architectures: [arm64]
      Environment: {Variables: {PORT: 8080}}
      DeadLetterConfig: {TargetArn: !GetAtt Dead.Arn}
      EphemeralStorage: {Size: 1024}
      KmsKeyArn: !GetAtt Key.Arn
      LoggingConfig: {LogFormat: JSON, LogGroup: own}
      RuntimeManagementConfig: {UpdateRuntimeOn: FunctionUpdate}
      SnapStart: {ApplyOn: PublishedVersions}
      TracingConfig: {Mode: Active}
      VpcConfig: {SubnetIds: [!Ref A], SecurityGroupIds: [!Ref Group]}
    History: [CodeSha256]
    With: {Environment: !Ref AWS::NoValue}
    # Lambda's model asks for an object, a zip or an image.
    Required: {Code/ZipFile: The function has no code}
  FunctionAlias:
    Values: {ProvisionedConcurrencyConfig: {ProvisionedConcurrentExecutions: 1}}
  GlobalTable:
    Values: {TimeToLiveSpecification: {AttributeName: ttl, Enabled: true}}
    Implied: [AttributeName=ttl]
  Group:
    Values: {SecurityGroupEgress: [{IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.0.0.0/8}]}
  Hook:
    Values: {DefaultResult: CONTINUE}
  HttpApi:
    Values: {CorsConfiguration: {AllowOrigins: ['*'], MaxAge: 60}, IpAddressType: dualstack}
    # AWS's model of UpdateApi says that the quick route and its credentials change only if these fields are given.
    KeptByAws: [CredentialsArn, RouteKey]
  HttpAuthorizer:
    Implied: [AuthorizerResultTtlInSeconds=0]
  HttpDomain:
    Values: {RoutingMode: ROUTING_RULE_ONLY}
  HttpIntegration:
    Values:
      TlsConfig: {ServerNameToVerify: example.com}
      ResponseParameters: {'200': {ResponseParameters: [{Destination: 'overwrite:statuscode', Source: '201'}]}}
  HttpRoute:
    Values: {AuthorizationType: AWS_IAM}
  HttpStage:
    Values:
      AccessLogSettings: {DestinationArn: !GetAtt Logs.Arn, Format: $context.requestId}
      DefaultRouteSettings: {DetailedMetricsEnabled: true, ThrottlingBurstLimit: 5}
    # AWS's model has no operation that takes a deployment from its stage, and in the type's schema the id doesn't replace the stage.
    KeptByAws: [DeploymentId]
  Hub:
    # AWS's published handler leaves a dropped property out of ModifyTransitGateway.
    KeptByAws: [Description, DnsSupport]
  Instance:
    Values: {MetadataOptions: {HttpTokens: required}}
    # Drydock lacks ModifyInstanceMetadataOptions.
    Gaps: [MetadataOptions, MetadataOptions/HttpTokens]
  InterfaceEndpoint:
    Like: Endpoint
    With: {VpcEndpointType: Interface, RouteTableIds: !Ref AWS::NoValue, ServiceName: com.amazonaws.eu-west-1.sqs}
    Values: {PrivateDnsEnabled: true, SecurityGroupIds: [!Ref Group], SubnetIds: [!Ref A]}
  Key:
    Values:
      KeyPolicy: {Version: '2012-10-17', Statement: [{Effect: Allow, Principal: {AWS: '111122223333'}, Action: 'kms:*', Resource: '*'}]}
    # botocore's CreateKey says that the value can't change. CloudFormation's reference adds that AWS fails such an update.
    KeptByAws: [MultiRegion]
  Listener:
    Values:
      SslPolicy: ELBSecurityPolicy-TLS13-1-2-2021-06
      MutualAuthentication: {Mode: passthrough}
      ListenerAttributes: [{Key: routing.http.response.server.enabled, Value: 'false'}]
  LogAnomalies:
    Values: {EvaluationFrequency: ONE_HOUR}
    # AWS's published handler only calls UpdateLogAnomalyDetector, without the name, the key or a dropped frequency.
    KeptByAws: [DetectorName, EvaluationFrequency, KmsKeyId]
  LogDelivery:
    Values: {RecordFields: [message]}
  LogDestination:
    # AWS's published handler only puts a policy that is given, and AWS's model has no operation that deletes it.
    KeptByAws: [DestinationPolicy]
  ManagedInstances:
    Implied: [min=0]
  Mapping:
    Values:
      FilterCriteria: {Filters: [{Pattern: '{"body":["a"]}'}]}
      FunctionResponseTypes: [ReportBatchItemFailures]
      KmsKeyArn: !GetAtt Key.Arn
      MetricsConfig: {Metrics: [EventCount]}
      ScalingConfig: {MaximumConcurrency: 5}
      ProvisionedPollerConfig: {MinimumPollers: 2}
  Namespace:
    Values: {Properties: {DnsProperties: {SOA: {TTL: 100}}}}
    Implied: [TTL=15]
  Offer:
    Values: {AcceptanceRequired: false, SupportedIpAddressTypes: [ipv6], SupportedRegions: [eu-west-2]}
  OfferBalancer:
    With: {SecurityGroups: [!Ref Group]}
    Values: {EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic: 'off'}
    # In the type's schema, neither replaces the balancer. In AWS's model, ModifyIpPools is only for Application Load Balancers. AWS
    # refuses to remove a Network Load Balancer's last group, which is why Terraform's provider replaces the balancer.
    KeptByAws: [Ipv4IpamPoolId, SecurityGroups]
  OfficeRanges:
    History: [State, Version]
  OnEvent:
    Values: {State: DISABLED, RoleArn: !GetAtt Role.Arn}
  Outer:
    Values: {Properties: {DnsProperties: {SOA: {TTL: 100}}}}
    Implied: [TTL=15]
  Parameter:
    Values: {AllowedPattern: '.*', Tier: Advanced}
  Pipeline:
    Values: {DisableInboundStageTransitions: [{StageName: Build, Reason: later}], PipelineType: V2, ExecutionMode: QUEUED}
    History: [version]
  Pool:
    Values: {PoolState: Running, InstanceReusePolicy: {ReuseOnScaleIn: true}}
  Probe:
    Values:
      HealthCheckConfig: {Type: HTTP, FullyQualifiedDomainName: example.com, ResourcePath: /a, Port: 8080, FailureThreshold: 5, Inverted: true}
    History: [HealthCheckVersion]
  Project:
    Values:
      Cache: {Type: LOCAL, Modes: [LOCAL_SOURCE_CACHE]}
      LogsConfig: {CloudWatchLogs: {Status: DISABLED}}
      SecondarySources: [{Type: S3, Location: code/a.zip, SourceIdentifier: a}]
      SecondaryArtifacts: [{Type: S3, Location: code, ArtifactIdentifier: a}]
      VpcConfig: {VpcId: !Ref Vpc, Subnets: [!Ref A], SecurityGroupIds: [!Ref Group]}
    Implied: [autoRetryLimit=0]
  Provider:
    Values:
      AutoScalingGroupProvider: {AutoScalingGroupArn: !Ref Fleet, ManagedDraining: DISABLED,
        ManagedScaling: {Status: ENABLED, TargetCapacity: 80, InstanceWarmupPeriod: 10, MinimumScalingStepSize: 2, MaximumScalingStepSize: 5}}
  Replicas:
    Values:
      CacheParameterGroupName: !Ref CacheSettings
      PreferredMaintenanceWindow: 'sun:03:00-sun:04:00'
      SnapshotWindow: '01:00-02:00'
      SecurityGroupIds: [!Ref Group]
      ReplicasPerNodeGroup: 2
    # The row keeps the number that it was created with. MemberClusters has the nodes.
    History: [NumCacheClusters]
    # AWS turns encryption off only in the mode `preferred`, as the acceptance tests of Terraform's provider show. See ReplicasInTransition.
    KeptByAws: [TransitEncryptionEnabled]
    # The group returns to one shard and keeps its cluster mode, which ElastiCache's User Guide says can't be reverted. CloudFormation's
    # guide says that AWS does so only with UseOnlineResharding, and otherwise replaces the group. In Drydock, no policy decides that.
    Gaps: [NumNodeGroups]
  ReplicasInTransition:
    Like: Replicas
    With: {TransitEncryptionMode: preferred}
    Values: {TransitEncryptionEnabled: true}
  Replicated:
    Values: {KmsKeyId: !GetAtt Key.Arn}
  Repository:
    Values:
      ImageScanningConfiguration: {ScanOnPush: true}
      RepositoryPolicyText: {Version: '2012-10-17', Statement: [{Effect: Allow, Principal: {AWS: '111122223333'}, Action: 'ecr:*', Resource: '*'}]}
  RestApi:
    Values:
      ApiKeySourceType: AUTHORIZER
      BinaryMediaTypes: [image/png]
      EndpointConfiguration: {Types: [REGIONAL]}
      Policy: {Version: '2012-10-17', Statement: [{Effect: Allow, Principal: {AWS: '111122223333'}, Action: 'execute-api:*', Resource: '*'}]}
  RestDeployment:
    # In the type's schema, the name is write-only and doesn't replace the deployment. It only serves to create a stage. Reports in
    # the repositories of SAM and of CloudFormation's guide say that it can't be updated.
    KeptByAws: [StageName]
  RestDomain:
    Values: {EndpointConfiguration: {Types: [REGIONAL]}}
    History: [regionalDomainName, regionalHostedZoneId]
  RestMapping:
    Values: {Stage: !Ref RestStage}
  RestMethod:
    Values: {ApiKeyRequired: true, RequestParameters: {method.request.path.proxy: true}, MethodResponses: [{StatusCode: '200'}]}
  RestPlan:
    Values: {Throttle: {BurstLimit: 5, RateLimit: 5}}
  RestResponse:
    Values: {ResponseTemplates: {json: '{}'}}
  RestStage:
    Values:
      AccessLogSetting: {DestinationArn: !GetAtt Logs.Arn, Format: $context.requestId}
      CacheClusterSize: '1.6'
      CanarySetting: {PercentTraffic: 10}
      Variables: {team: shop}
  RestValidator:
    Values: {ValidateRequestBody: true}
  Retries:
    Values: {DestinationConfig: {OnFailure: {Destination: !GetAtt Dead.Arn}}}
  Rewrite:
    # AWS's model has no operation that withdraws a published function, and in the type's schema only the name replaces it.
    KeptByAws: [AutoPublish]
  Role:
    Values: {PermissionsBoundary: 'arn:aws:iam::aws:policy/PowerUserAccess'}
  Runbook:
    # With NewVersion, AWS's published handler leaves a dropped property out of UpdateDocument, which by AWS's model refuses unchanged
    # content. Otherwise, it replaces the document.
    KeptByAws: [TargetType, VersionName]
  RunbookReplaced:
    Like: Runbook
    With: {UpdateMethod: !Ref AWS::NoValue}
    Values: {TargetType: /AWS::EC2::Instance, VersionName: first, DocumentFormat: YAML}
    History: [CreatedDate]
  RunbookRuns:
    Values: {ComplianceSeverity: HIGH, Parameters: {a: [b]}, SyncCompliance: MANUAL}
    History: [AssociationVersion]
  Scalable:
    Values: {SuspendedState: {DynamicScalingInSuspended: true, ScheduledScalingSuspended: true}}
    History: [ScheduledActionARN]
  Schedule:
    Values: {State: DISABLED, ScheduleExpressionTimezone: Europe/Paris, StartDate: '1971-01-01T00:00:00.000Z'}
  Service:
    With: {TaskDefinition: !Ref Idle, LaunchType: FARGATE, DesiredCount: 0}
    Values:
      AvailabilityZoneRebalancing: DISABLED
      PlatformVersion: 1.3.0
      PropagateTags: SERVICE
      DeploymentConfiguration: {MaximumPercent: 150, MinimumHealthyPercent: 50, BakeTimeInMinutes: 1,
        DeploymentCircuitBreaker: {Enable: true, Rollback: true}, Alarms: {AlarmNames: [errors], Enable: true, Rollback: true}}
    History: [deployments, events, currentServiceDeployment, currentServiceRevisions]
    # CloudFormation's reference says that an update without this property defaults to the existing service's value.
    KeptByAws: [AvailabilityZoneRebalancing]
  ServiceOnMachines:
    Like: External
    With: {TaskDefinition: !Ref Idle, DeploymentController: !Ref AWS::NoValue, NetworkConfiguration: {AwsvpcConfiguration: {Subnets: [!Ref A]}}}
    Values:
      PlacementConstraints: [{Type: distinctInstance}]
      PlacementStrategies: [{Type: random}]
      DeploymentConfiguration: {Strategy: BLUE_GREEN}
    History: [deployments, events, currentServiceDeployment, currentServiceRevisions]
    # The strategies are removed, but the service keeps the AvailabilityZoneRebalancing that they have implied.
    KeptByAws: [PlacementStrategies]
  Set:
    With: {TaskDefinition: !Ref Idle}
    Values: {Scale: {Unit: PERCENT, Value: 50}}
  Sharded:
    Like: Replicas
    With: {ClusterMode: enabled}
    Values: {NumNodeGroups: 3, CacheParameterGroupName: !Ref CacheSettings}
  SharedIngress:
    Values: {PropagateTags: NONE}
    History: [status]
  SharedQueue:
    Values: {RedriveAllowPolicy: {redrivePermission: denyAll}, RedrivePolicy: {deadLetterTargetArn: !GetAtt Dead.Arn, maxReceiveCount: 3}}
  Signing:
    Values: {CodeSigningPolicies: {UntrustedArtifactOnDeployment: Enforce}}
  Spoke:
    Values: {Options: {DnsSupport: disable, ApplianceModeSupport: enable}}
  Subscription:
    Values: {FilterPolicyScope: MessageBody, RedrivePolicy: {deadLetterTargetArn: !GetAtt Dead.Arn}}
  Table:
    Values:
      ContributorInsightsSpecification: {Enabled: true}
      KinesisStreamSpecification: {StreamArn: !GetAtt Clicks.Arn}
      PointInTimeRecoverySpecification: {PointInTimeRecoveryEnabled: true}
      ResourcePolicy: {PolicyDocument: {Version: '2012-10-17', Statement: [{Effect: Allow, Principal: {AWS: '111122223333'}, Action: 'dynamodb:*', Resource: '*'}]}}
      SSESpecification: {SSEEnabled: true}
      StreamSpecification: {StreamViewType: NEW_IMAGE}
      TableClass: STANDARD_INFREQUENT_ACCESS
    Implied: [TableClass=STANDARD, AttributeName=ttl]
    # Both are turned off, and remain as disabled settings. AWS's model has no operation that removes them.
    KeptByAws: [ContributorInsightsSpecification, KinesisStreamSpecification]
    # DynamoDB's model asks for the throughput of a provisioned table.
    Required: {ProvisionedThroughput: ProvisionedThroughput must be specified}
  Targets:
    Values: {HealthCheckPort: '8080', HealthCheckProtocol: HTTPS, Matcher: {HttpCode: '204'}}
  Team:
    Values: {Path: /team/}
    # The group is only recorded, and Drydock lacks UpdateGroup.
    Gaps: [Path]
  Template:
    History: [CreateTime, Version, VersionNumber, DefaultVersion]
  Topic:
    Values: {SignatureVersion: '2', TracingConfig: Active, Subscription: [{Protocol: sqs, Endpoint: !GetAtt Dead.Arn}],
      DataProtectionPolicy: {Name: mask, Version: '2021-06-01', Statement: []}}
    With: {Subscription: !Ref AWS::NoValue}
  TraceGroup:
    Values: {InsightsConfiguration: {InsightsEnabled: true}}
  User:
    Values: {ManagedPolicyArns: ['arn:aws:iam::aws:policy/ReadOnlyAccess']}
  UserKey:
    Values: {Status: Inactive}
  Workflow:
    Values:
      TracingConfiguration: {Enabled: true}
      EncryptionConfiguration: {Type: CUSTOMER_MANAGED_KMS_KEY, KmsKeyId: !GetAtt Key.Arn}
      LoggingConfiguration: {Level: ALL, IncludeExecutionData: true, Destinations: [{CloudWatchLogsLogGroup: {LogGroupArn: !GetAtt Logs.Arn}}]}
  SearchDomain:
    # UpdateDomainConfig keeps the fields that a request omits, and a dropped version starts no upgrade.
    Gaps: [EBSOptions, EBSOptions/VolumeSize, EngineVersion]
  Zone:
    Values: {QueryLoggingConfig: {CloudWatchLogsLogGroupArn: !GetAtt Logs.Arn}}
