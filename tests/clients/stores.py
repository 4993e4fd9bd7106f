"""The parameter store and the secrets store as a deployer and a task use them, by boto3, with every answer held against
botocore's own model. Takes the endpoints of the controllers; each call goes to the next one.
"""
import itertools
import sys

import boto3
from botocore.exceptions import ClientError

ENDPOINTS = itertools.cycle(sys.argv[1:])


def client(service, region="us-east-1"):
    return boto3.client(service, endpoint_url=next(ENDPOINTS), region_name=region)


def refused(code, text, call, **arguments):
    try:
        answer = call(**arguments)
    except ClientError as error:
        found = error.response["Error"]
        assert found["Code"] == code and text in found["Message"], (code, text, found)
        return
    raise AssertionError((code, arguments, answer))


def parameters():
    ssm = client("ssm")
    refused("ParameterNotFound", "", ssm.get_parameter, Name="/prod/db")
    refused("ValidationException", "type is required", ssm.put_parameter, Name="/prod/db", Value="x")
    made = ssm.put_parameter(Name="/prod/db", Value="s3cret", Type="SecureString", Tags=[{"Key": "team", "Value": "blue"}])
    assert (made["Version"], made["Tier"]) == (1, "Standard"), made
    refused("ParameterAlreadyExists", "overwrite", ssm.put_parameter, Name="/prod/db", Value="x", Type="String")
    assert client("ssm").put_parameter(Name="/prod/db", Value="n3w", Overwrite=True)["Version"] == 2
    ssm = client("ssm")
    sealed = ssm.get_parameter(Name="/prod/db")["Parameter"]
    assert sealed["Type"] == "SecureString" and "n3w" not in sealed["Value"], sealed
    found = ssm.get_parameter(Name=sealed["ARN"], WithDecryption=True)["Parameter"]
    assert (found["Value"], found["Version"], found["Name"]) == ("n3w", 2, "/prod/db"), found
    assert ssm.get_parameter(Name="/prod/db:1", WithDecryption=True)["Parameter"]["Value"] == "s3cret"
    refused("ParameterVersionNotFound", "version 9", ssm.get_parameter, Name="/prod/db:9")
    history = ssm.get_parameter_history(Name="/prod/db", WithDecryption=True)["Parameters"]
    assert [(one["Version"], one["Value"]) for one in history] == [(1, "s3cret"), (2, "n3w")], history
    for number in range(12):
        ssm.put_parameter(Name=f"/many/{number:02}", Value=str(number), Type="String")
    pages = ssm.get_paginator("get_parameters_by_path").paginate(Path="/many")
    values = [one["Value"] for page in pages for one in page["Parameters"]]
    assert values == [str(number) for number in range(12)], values
    asked = ssm.get_parameters(Names=["/many/00", "nothing"])
    assert ([one["Name"] for one in asked["Parameters"]], asked["InvalidParameters"]) == (["/many/00"], ["nothing"]), asked
    wanted = [{"Key": "Name", "Option": "Equals", "Values": ["/prod/db"]}]
    described = ssm.describe_parameters(ParameterFilters=wanted)["Parameters"]
    assert [one["KeyId"] for one in described] == ["alias/aws/ssm"], described
    ssm.add_tags_to_resource(ResourceType="Parameter", ResourceId="/prod/db", Tags=[{"Key": "a", "Value": "1"}])
    ssm.remove_tags_from_resource(ResourceType="Parameter", ResourceId="/prod/db", TagKeys=["team"])
    assert ssm.list_tags_for_resource(ResourceType="Parameter", ResourceId="/prod/db")["TagList"] == [{"Key": "a", "Value": "1"}]
    refused("UnsupportedOperationException", "DescribeMaintenanceWindows", ssm.describe_maintenance_windows)
    ssm.put_parameter(Name="mode", Type="String", Value="one")
    assert ssm.label_parameter_version(Name="/mode", Labels=["stable", "1st"])["InvalidLabels"] == ["1st"]
    ssm.put_parameter(Name="mode", Value="two", Overwrite=True)
    assert ssm.get_parameter(Name="mode:stable")["Parameter"]["Value"] == "one"
    ssm.label_parameter_version(Name="mode", Labels=["stable"])
    assert ssm.get_parameter(Name="mode:stable")["Parameter"]["Value"] == "two"
    assert ssm.unlabel_parameter_version(Name="mode", ParameterVersion=2, Labels=["stable"])["RemovedLabels"] == ["stable"]
    ssm.delete_parameter(Name="/mode")
    # Another region is another store.
    refused("ParameterNotFound", "", client("ssm", "eu-west-1").get_parameter, Name="/prod/db")
    deleted = ssm.delete_parameters(Names=["/many/00", "nothing"])
    assert (deleted["DeletedParameters"], deleted["InvalidParameters"]) == (["/many/00"], ["nothing"]), deleted
    ssm.delete_parameter(Name="/prod/db")
    refused("ParameterNotFound", "", ssm.delete_parameter, Name="/prod/db")


def secrets():
    store = client("secretsmanager")
    refused("ResourceNotFoundException", "can't find the specified secret", store.get_secret_value, SecretId="db")
    token = "a" * 32
    made = store.create_secret(Name="db", SecretString="one", ClientRequestToken=token, Tags=[{"Key": "team", "Value": "blue"}])
    assert made["ARN"].startswith("arn:aws:secretsmanager:us-east-1:") and made["ARN"][-7] == "-", made
    again = client("secretsmanager").create_secret(Name="db", SecretString="one", ClientRequestToken=token)
    assert again["ARN"] == made["ARN"], "the same request is answered in the same way"
    refused("ResourceExistsException", "already exists", store.create_secret, Name="db", SecretString="two")
    second = store.put_secret_value(SecretId="db", SecretString="two")
    assert second["VersionStages"] == ["AWSCURRENT"], second
    refused("ResourceExistsException", "already in use", store.put_secret_value, SecretId="db", SecretString="x", ClientRequestToken=token)
    store = client("secretsmanager")
    for arguments, value in [({}, "two"), ({"VersionStage": "AWSPREVIOUS"}, "one"), ({"VersionId": token}, "one")]:
        assert store.get_secret_value(SecretId=made["ARN"][:-7], **arguments)["SecretString"] == value, arguments
    third = store.put_secret_value(SecretId="db", SecretBinary=b"\x00\xff", VersionStages=["blue"])
    assert store.get_secret_value(SecretId="db", VersionStage="blue")["SecretBinary"] == b"\x00\xff"
    store.update_secret_version_stage(
        SecretId="db", VersionStage="AWSCURRENT", RemoveFromVersionId=second["VersionId"], MoveToVersionId=third["VersionId"])
    stages = store.describe_secret(SecretId="db")["VersionIdsToStages"]
    assert stages == {third["VersionId"]: ["blue", "AWSCURRENT"], second["VersionId"]: ["AWSPREVIOUS"]}, stages
    assert len(store.list_secret_version_ids(SecretId="db", IncludeDeprecated=True)["Versions"]) == 3
    store.update_secret(SecretId="db", Description="the database")
    listed = store.list_secrets(Filters=[{"Key": "description", "Values": ["the"]}])["SecretList"]
    assert [one["Name"] for one in listed] == ["db"], listed
    assert "ResourcePolicy" not in store.get_resource_policy(SecretId="db")
    store.tag_resource(SecretId="db", Tags=[{"Key": "a", "Value": "1"}])
    store.untag_resource(SecretId="db", TagKeys=["team"])
    assert store.describe_secret(SecretId="db")["Tags"] == [{"Key": "a", "Value": "1"}]
    store.delete_secret(SecretId="db", RecoveryWindowInDays=7)
    refused("InvalidRequestException", "marked for deletion", store.get_secret_value, SecretId="db")
    assert "DeletedDate" in store.describe_secret(SecretId="db")
    store.restore_secret(SecretId="db")
    assert store.get_secret_value(SecretId="db", VersionStage="AWSPREVIOUS")["SecretString"] == "two"
    store.delete_secret(SecretId="db", ForceDeleteWithoutRecovery=True)
    refused("ResourceNotFoundException", "", store.describe_secret, SecretId="db")
    refused("InvalidRequestException", "rotates no secret", store.rotate_secret, SecretId="db")


def replicas():
    store, abroad = client("secretsmanager"), client("secretsmanager", "eu-west-1")
    client("secretsmanager", "eu-west-2").create_secret(Name="shared", SecretString="unrelated")
    regions = [{"Region": "eu-west-1"}, {"Region": "eu-west-2"}]
    made = store.create_secret(Name="shared", SecretString="one", AddReplicaRegions=regions)
    assert [replica["Status"] for replica in made["ReplicationStatus"]] == ["InSync", "Failed"], made
    store.update_secret(SecretId="shared", SecretString="two", Description="changed")
    arn = made["ARN"].replace("us-east-1", "eu-west-1")
    assert abroad.get_secret_value(SecretId=arn)["SecretString"] == "two"
    described = abroad.describe_secret(SecretId="shared")
    assert (described["ARN"], described["PrimaryRegion"], described["Description"]) == (arn, "us-east-1", "changed"), described
    refused("InvalidParameterException", "replica secret", abroad.put_secret_value, SecretId="shared", SecretString="x")
    refused("InvalidParameterException", "still has replica regions", store.delete_secret, SecretId="shared")
    store.remove_regions_from_replication(SecretId="shared", RemoveReplicaRegions=["eu-west-1", "eu-west-2"])
    refused("ResourceNotFoundException", "", abroad.describe_secret, SecretId="shared")
    assert client("secretsmanager", "eu-west-2").get_secret_value(SecretId="shared")["SecretString"] == "unrelated"
    store.delete_secret(SecretId="shared", ForceDeleteWithoutRecovery=True)


def settings():
    ssm = client("ssm")
    expiring = {"Name": "expiring", "Value": "x", "Type": "String", "Policies": '[{"Type": "Expiration", "Version": "1.0"}]'}
    refused("ValidationException", "advanced", ssm.put_parameter, **expiring)
    ssm.put_parameter(Tier="Advanced", **expiring)
    assert ssm.get_parameter_history(Name="expiring")["Parameters"][0]["Policies"][0]["PolicyType"] == "Expiration"
    ssm.create_document(Name="steps", Content="{}", Tags=[{"Key": "old", "Value": "1"}])
    document = {"ResourceType": "Document", "ResourceId": "steps"}
    ssm.add_tags_to_resource(Tags=[{"Key": "new", "Value": "2"}], **document)
    ssm.remove_tags_from_resource(TagKeys=["old"], **document)
    assert ssm.list_tags_for_resource(**document)["TagList"] == [{"Key": "new", "Value": "2"}]
    password = client("secretsmanager").get_random_password(PasswordLength=40, ExcludePunctuation=True)["RandomPassword"]
    assert len(password) == 40 and password.isalnum(), password


def another_account():
    assumed = client("sts").assume_role(RoleArn="arn:aws:iam::111122223333:role/deploy", RoleSessionName="ci")
    keys = assumed["Credentials"]
    session = boto3.Session(keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"], "us-east-1")
    identity = session.client("sts", endpoint_url=next(ENDPOINTS)).get_caller_identity()
    assert (identity["Account"], identity["UserId"]) == ("111122223333", assumed["AssumedRoleUser"]["AssumedRoleId"]), identity
    parameter = session.client("ssm", endpoint_url=next(ENDPOINTS)).get_parameter(Name="expiring")["Parameter"]
    assert ":000000000000:" in parameter["ARN"], parameter


parameters()
secrets()
replicas()
settings()
another_account()
print("all is well")
