"""Resources that are only recorded, by boto3: each service in the protocol that its client speaks, read back as they were made. Takes
the endpoints of the controllers; each call goes to the next one.
"""
import itertools
import sys

import boto3
from botocore.exceptions import ClientError

ENDPOINTS = itertools.cycle(sys.argv[1:])


class Service:
    """A service whose every call goes to the next controller."""

    def __init__(self, name):
        clients = [boto3.client(name, endpoint_url=url, region_name="us-east-1") for url in sys.argv[1:]]
        self.marker = None if name == "cloudwatch" else "true"
        self.clients = itertools.cycle(clients)

    def __getattr__(self, operation):
        def call(**arguments):
            answer = getattr(next(self.clients), operation)(**arguments)
            headers = answer.pop("ResponseMetadata")["HTTPHeaders"]
            assert headers.get("x-drydock-recorded") == self.marker, headers
            return answer
        return call


def refused(code, call, **arguments):
    try:
        answer = call(**arguments)
    except ClientError as error:
        found = error.response
        assert found["Error"]["Code"] == code, (code, found)
        assert found["ResponseMetadata"]["HTTPStatusCode"] < 500, found
        return
    raise AssertionError((code, arguments, answer))


def alarms():
    cloudwatch = Service("cloudwatch")
    alarm = {
        "AlarmName": "busy", "Threshold": 10.5, "ComparisonOperator": "GreaterThanThreshold", "EvaluationPeriods": 2,
        "MetricName": "Queued", "Namespace": "Shop", "Period": 60, "Statistic": "Maximum", "AlarmActions": ["arn:aws:sns:x"],
        "Dimensions": [{"Name": "Queue", "Value": "jobs <&>"}], "TreatMissingData": "breaching",
    }
    cloudwatch.put_metric_alarm(**alarm)
    found = cloudwatch.describe_alarms(AlarmNames=["busy"])["MetricAlarms"][0]
    assert {name: found[name] for name in alarm} == alarm, found
    assert found["AlarmConfigurationUpdatedTimestamp"].year > 2000, found
    refused("ResourceNotFound", cloudwatch.get_dashboard, DashboardName="none")
    cloudwatch.delete_alarms(AlarmNames=["busy"])


def others():
    """One of each, in JSON and forms."""
    rds = Service("rds")
    database = rds.create_db_instance(
        DBInstanceIdentifier="db", DBInstanceClass="db.t4g.micro", Engine="postgres", AllocatedStorage=20,
        MasterUserPassword="s3cret-s3cret")["DBInstance"]
    assert (database["Endpoint"]["Port"], database["DBInstanceStatus"]) == (5432, "available"), database
    boto3.client("rds", endpoint_url=next(ENDPOINTS), region_name="us-east-1").get_waiter("db_instance_available").wait(
        DBInstanceIdentifier="db")
    rds.delete_db_instance(DBInstanceIdentifier="db", SkipFinalSnapshot=True)
    refused("DBInstanceNotFound", rds.describe_db_instances, DBInstanceIdentifier="db")
    kms = boto3.client("kms", endpoint_url=next(ENDPOINTS))
    key = kms.create_key(Description="left", KeySpec="ML_DSA_44", KeyUsage="SIGN_VERIFY")["KeyMetadata"]
    assert key["CreationDate"].year > 2000, key
    names = boto3.client("servicediscovery", endpoint_url=next(ENDPOINTS))
    operation = names.create_http_namespace(Name="left")["OperationId"]
    assert names.get_operation(OperationId=operation)["Operation"]["Status"] == "SUCCESS"


def fronts():
    """Services whose clients address them in an unusual way, or share them between regions."""
    connections = Service("codestar-connections")
    arn = connections.create_connection(ConnectionName="code", ProviderType="GitHub")["ConnectionArn"]
    assert connections.get_connection(ConnectionArn=arn)["Connection"]["ConnectionStatus"] == "PENDING"
    connections.delete_connection(ConnectionArn=arn)
    waf = Service("wafv2")
    made = waf.create_ip_set(Name="office", Scope="REGIONAL", IPAddressVersion="IPV4", Addresses=["192.0.2.0/24"])["Summary"]
    waf.delete_ip_set(Name="office", Scope="REGIONAL", Id=made["Id"], LockToken=made["LockToken"])
    refused("NoSuchDistribution", Service("cloudfront").get_distribution, Id="E1")
    iam = Service("iam")
    iam.create_user(UserName="ci")
    elsewhere = boto3.client("iam", endpoint_url=next(ENDPOINTS), region_name="eu-west-1")
    elsewhere.delete_user(UserName="ci")
    assert "x-drydock-recorded" not in elsewhere.list_roles()["ResponseMetadata"]["HTTPHeaders"]
    refused("NoSuchEntity", iam.get_user, UserName="ci")


fronts()
alarms()
others()
print("all is well")
