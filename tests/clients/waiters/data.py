"""The waiters of identities, stores, databases, names and alarms."""

import json

from compute import new_network
from support import client, wait


def identities() -> None:
    iam = client("iam")
    statement = {"Effect": "Allow", "Action": "sts:AssumeRole"}
    permissions = {"Version": "2012-10-17", "Statement": [{**statement, "Resource": "*"}]}
    trust = {"Version": "2012-10-17", "Statement": [{**statement, "Principal": {"Service": "ec2.amazonaws.com"}}]}
    policy = iam.create_policy(PolicyName="app", PolicyDocument=json.dumps(permissions))["Policy"]["Arn"]
    wait("iam", "policy_exists", PolicyArn=policy)
    iam.create_role(RoleName="app", AssumeRolePolicyDocument=json.dumps(trust))
    wait("iam", "role_exists", RoleName="app")
    iam.attach_role_policy(RoleName="app", PolicyArn=policy)
    iam.create_instance_profile(InstanceProfileName="app")
    wait("iam", "instance_profile_exists", InstanceProfileName="app")
    iam.add_role_to_instance_profile(InstanceProfileName="app", RoleName="app")
    iam.create_user(UserName="app")
    wait("iam", "user_exists", UserName="app")
    iam.attach_user_policy(UserName="app", PolicyArn=policy)


def stores() -> None:
    s3 = client("s3")
    dynamodb = client("dynamodb")
    kinesis = client("kinesis")
    # The second round needs the names that the first round has freed.
    for _ in range(2):
        s3.create_bucket(Bucket="files")
        wait("s3", "bucket_exists", Bucket="files")
        s3.put_object(Bucket="files", Key="a", Body=b"text")
        wait("s3", "object_exists", Bucket="files", Key="a")
        assert s3.get_object(Bucket="files", Key="a")["Body"].read() == b"text"
        s3.delete_object(Bucket="files", Key="a")
        wait("s3", "object_not_exists", Bucket="files", Key="a")
        s3.delete_bucket(Bucket="files")
        wait("s3", "bucket_not_exists", Bucket="files")
        dynamodb.create_table(
            TableName="locks",
            BillingMode="PAY_PER_REQUEST",
            KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
        )
        wait("dynamodb", "table_exists", TableName="locks")
        dynamodb.put_item(TableName="locks", Item={"id": {"S": "a"}})
        dynamodb.update_contributor_insights(TableName="locks", ContributorInsightsAction="ENABLE")
        wait("dynamodb", "contributor_insights_enabled", TableName="locks")
        kinesis.create_stream(StreamName="changes", ShardCount=1)
        wait("kinesis", "stream_exists", StreamName="changes")
        stream = kinesis.describe_stream(StreamName="changes")["StreamDescription"]
        dynamodb.enable_kinesis_streaming_destination(TableName="locks", StreamArn=stream["StreamARN"])
        wait("dynamodb", "kinesis_streaming_destination_active", TableName="locks")
        dynamodb.put_item(TableName="locks", Item={"id": {"S": "b"}})
        dynamodb.delete_table(TableName="locks")
        wait("dynamodb", "table_not_exists", TableName="locks")
        kinesis.delete_stream(StreamName="changes")
        wait("kinesis", "stream_not_exists", StreamName="changes")


def database_instance() -> None:
    rds = client("rds")
    snapshot = {"DBSnapshotIdentifier": "before"}
    instance = {"DBInstanceIdentifier": "main"}
    with new_network() as network:
        rds.create_db_subnet_group(DBSubnetGroupName="main", DBSubnetGroupDescription="main", SubnetIds=network.subnets)
        place = {"DBSubnetGroupName": "main", "VpcSecurityGroupIds": [network.group], "DBInstanceClass": "db.t3.micro"}
        rds.create_db_instance(
            **instance,
            **place,
            Engine="postgres",
            AllocatedStorage=20,
            MasterUsername="app",
            ManageMasterUserPassword=True,
        )
        wait("rds", "db_instance_available", **instance)
        rds.reboot_db_instance(**instance)
        wait("rds", "db_instance_available", **instance)
        rds.create_db_snapshot(**instance, **snapshot)
        wait("rds", "db_snapshot_completed", **snapshot)
        rds.delete_db_instance(**instance, SkipFinalSnapshot=True)
        wait("rds", "db_snapshot_available", **snapshot)
        wait("rds", "db_instance_deleted", **instance)
        rds.restore_db_instance_from_db_snapshot(**instance, **snapshot, **place)
        wait("rds", "db_instance_available", **instance)
        rds.delete_db_snapshot(**snapshot)
        wait("rds", "db_snapshot_deleted", **snapshot)
        rds.delete_db_instance(**instance, FinalDBSnapshotIdentifier="before")
        wait("rds", "db_instance_deleted", **instance)
        rds.delete_db_subnet_group(DBSubnetGroupName="main")


def database_cluster() -> None:
    rds = client("rds")
    cluster = {"DBClusterIdentifier": "aurora"}
    writer = {"DBInstanceIdentifier": "writer"}
    snapshot = {"DBClusterSnapshotIdentifier": "nightly"}
    for _ in range(2):
        rds.create_db_cluster(
            **cluster, Engine="aurora-postgresql", MasterUsername="app", ManageMasterUserPassword=True
        )
        wait("rds", "db_cluster_available", **cluster)
        rds.create_db_instance(**cluster, **writer, Engine="aurora-postgresql", DBInstanceClass="db.t3.medium")
        wait("rds", "db_instance_available", **writer)
        rds.create_db_cluster_snapshot(**cluster, **snapshot)
        wait("rds", "db_cluster_snapshot_available", **snapshot)
        rds.delete_db_cluster_snapshot(**snapshot)
        wait("rds", "db_cluster_snapshot_deleted", **snapshot)
        rds.delete_db_instance(**writer)
        wait("rds", "db_instance_deleted", **writer)
        rds.delete_db_cluster(**cluster, SkipFinalSnapshot=True)
        wait("rds", "db_cluster_deleted", **cluster)


def caches() -> None:
    service = client("elasticache")
    subnet_group = {"CacheSubnetGroupName": "caches"}
    with new_network() as network:
        service.create_cache_subnet_group(**subnet_group, CacheSubnetGroupDescription="all", SubnetIds=network.subnets)
        settings = {
            **subnet_group,
            "Engine": "redis",
            "CacheNodeType": "cache.t3.micro",
            "SecurityGroupIds": [network.group],
        }
        service.create_cache_cluster(CacheClusterId="single", NumCacheNodes=1, **settings)
        wait("elasticache", "cache_cluster_available", CacheClusterId="single")
        service.delete_cache_cluster(CacheClusterId="single")
        wait("elasticache", "cache_cluster_deleted", CacheClusterId="single")
        service.create_replication_group(ReplicationGroupId="pair", ReplicationGroupDescription="pair", **settings)
        wait("elasticache", "replication_group_available", ReplicationGroupId="pair")
        service.delete_replication_group(ReplicationGroupId="pair")
        wait("elasticache", "replication_group_deleted", ReplicationGroupId="pair")
        service.delete_cache_subnet_group(**subnet_group)


def certificates() -> None:
    acm = client("acm")
    route53 = client("route53")
    zone = route53.create_hosted_zone(Name="shop.test", CallerReference="1")["HostedZone"]["Id"]
    arn = acm.request_certificate(DomainName="shop.test", ValidationMethod="DNS")["CertificateArn"]
    proof = acm.describe_certificate(CertificateArn=arn)["Certificate"]["DomainValidationOptions"][0]["ResourceRecord"]
    record = {"Name": proof["Name"], "Type": "CNAME", "TTL": 60, "ResourceRecords": [{"Value": proof["Value"]}]}
    batch = {"Changes": [{"Action": "CREATE", "ResourceRecordSet": record}]}
    change = route53.change_resource_record_sets(HostedZoneId=zone, ChangeBatch=batch)["ChangeInfo"]["Id"]
    wait("route53", "resource_record_sets_changed", Id=change)
    assert record in route53.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
    wait("acm", "certificate_validated", CertificateArn=arn)
    assert "BEGIN CERTIFICATE" in acm.get_certificate(CertificateArn=arn)["Certificate"]


def distributions() -> None:
    service = client("cloudfront")
    config = {
        "CallerReference": "1",
        "Comment": "",
        "Enabled": False,
        "Origins": {"Quantity": 1, "Items": [{"Id": "shop", "DomainName": "shop.test"}]},
        "DefaultCacheBehavior": {"TargetOriginId": "shop", "ViewerProtocolPolicy": "allow-all"},
    }
    created = service.create_distribution(DistributionConfig=config)
    distribution = created["Distribution"]["Id"]
    wait("cloudfront", "distribution_deployed", Id=distribution)
    batch = {"CallerReference": "1", "Paths": {"Quantity": 1, "Items": ["/*"]}}
    response = service.create_invalidation(DistributionId=distribution, InvalidationBatch=batch)
    wait("cloudfront", "invalidation_completed", DistributionId=distribution, Id=response["Invalidation"]["Id"])
    service.delete_distribution(Id=distribution, IfMatch=created["ETag"])


def alarms() -> None:
    service = client("cloudwatch")
    service.put_metric_alarm(
        AlarmName="busy",
        Namespace="App",
        MetricName="Load",
        Statistic="Sum",
        Period=60,
        EvaluationPeriods=1,
        Threshold=1,
        ComparisonOperator="GreaterThanThreshold",
    )
    wait("cloudwatch", "alarm_exists", AlarmNames=["busy"])
    service.put_composite_alarm(AlarmName="any", AlarmRule="ALARM(busy)")
    wait("cloudwatch", "composite_alarm_exists", AlarmNames=["any"], AlarmTypes=["CompositeAlarm"])
    service.set_alarm_state(AlarmName="any", StateValue="ALARM", StateReason="test")


SCENARIOS = [identities, stores, database_instance, database_cluster, caches, certificates, distributions, alarms]
