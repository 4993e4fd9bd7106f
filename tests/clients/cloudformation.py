"""CloudFormation through boto3: the calls of `cdk bootstrap` and `cdk deploy`, nested stacks in S3, and stack sets."""

import json
import time

import boto3
from botocore.exceptions import ClientError

CFN, S3, SSM, STS = (boto3.client(name) for name in ("cloudformation", "s3", "ssm", "sts"))
QUICKLY = {"Delay": 0.2, "MaxAttempts": 600}
BOOTSTRAP = """
Resources:
  Bucket: {Type: AWS::S3::Bucket, Properties: {BucketName: cdk-assets, VersioningConfiguration: {Status: Enabled}}}
  Repository: {Type: AWS::ECR::Repository, Properties: {RepositoryName: cdk-images, ImageTagMutability: IMMUTABLE}}
  Version: {Type: AWS::SSM::Parameter, Properties: {Name: /cdk-bootstrap/own/version, Type: String, Value: '30'}}
  Role:
    Type: AWS::IAM::Role
    Properties:
      RoleName: cdk-deploy
      AssumeRolePolicyDocument: {Statement: [{Effect: Allow, Action: 'sts:AssumeRole', Principal: {AWS: !Ref AWS::AccountId}}]}
Outputs:
  Role: {Value: !GetAtt Role.Arn}
"""


def message_of(call, **arguments):
    try:
        return call(**arguments)
    except ClientError as error:
        return error.response["Error"]["Message"]


def deploy(name, kind, **template):
    """Deploys as the CDK's command does, and returns the stack."""
    named = {"StackName": name, "ChangeSetName": "cdk-deploy-change-set"}
    if kind == "UPDATE":
        CFN.delete_change_set(**named)
        assert "does not exist" in message_of(CFN.describe_change_set, **named)
    capabilities = ["CAPABILITY_IAM", "CAPABILITY_NAMED_IAM", "CAPABILITY_AUTO_EXPAND"]
    CFN.create_change_set(**named, **template, ChangeSetType=kind, Capabilities=capabilities, IncludeNestedStacks=True)
    CFN.get_waiter("change_set_create_complete").wait(**named, WaiterConfig=QUICKLY)
    assert CFN.describe_change_set(**named, IncludePropertyValues=True)["Changes"]
    CFN.execute_change_set(**named, ClientRequestToken=f"exec-{kind}")
    CFN.get_waiter(f"stack_{kind.lower()}_complete").wait(StackName=name, WaiterConfig=QUICKLY)
    events = CFN.describe_stack_events(StackName=name)["StackEvents"]
    assert len({event["EventId"] for event in events}) == len(events)
    return CFN.describe_stacks(StackName=name)["Stacks"][0]


def upload(key, template):
    S3.put_object(Bucket="cdk-assets", Key=key, Body=json.dumps(template))
    return f"https://s3.us-east-1.amazonaws.com/cdk-assets/{key}"


def queue(delay):
    resource = {"Type": "AWS::SQS::Queue", "Properties": {"DelaySeconds": delay}}
    return {"Resources": {"Queue": resource}, "Outputs": {"Url": {"Value": {"Ref": "Queue"}}}}


def application(version, delay, *, fails=False):
    inner = {"Type": "AWS::CloudFormation::Stack", "Properties": {"TemplateURL": upload(f"inner{version}.json", queue(delay))}}
    last = {"Type": "AWS::SQS::Queue", "DependsOn": "Inner", "Properties": {"DelaySeconds": 9_999 if fails else 0}}
    outputs = {"Url": {"Value": {"Fn::GetAtt": ["Inner", "Outputs.Url"]}}}
    return upload(f"outer{version}.json", {"Resources": {"Inner": inner, "Last": last}, "Outputs": outputs})


def delay_of(stack):
    url = stack["Outputs"][0]["OutputValue"]
    return boto3.client("sqs").get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]["DelaySeconds"]


def cdk():
    assert message_of(CFN.describe_stacks, StackName="CDKToolkit") == "Stack with id CDKToolkit does not exist"
    toolkit = deploy("CDKToolkit", "CREATE", TemplateBody=BOOTSTRAP, ImportExistingResources=True)
    assert STS.assume_role(RoleArn=toolkit["Outputs"][0]["OutputValue"], RoleSessionName="cdk")["Credentials"]
    assert SSM.get_parameter(Name="/cdk-bootstrap/own/version")["Parameter"]["Value"] == "30"
    assert CFN.get_template(StackName="CDKToolkit")["TemplateBody"] == BOOTSTRAP
    assert "can't be read" in message_of(CFN.validate_template, TemplateURL="https://cdk-assets.s3.amazonaws.com/none")
    assert delay_of(deploy("app", "CREATE", TemplateURL=application(1, 1))) == "1"
    stack = deploy("app", "UPDATE", TemplateURL=application(2, 2))
    assert delay_of(stack) == "2"
    # This overwrites the nested template that the stack has.
    CFN.update_stack(StackName="app", TemplateURL=application(2, 3, fails=True))
    CFN.get_waiter("stack_rollback_complete").wait(StackName="app", WaiterConfig=QUICKLY)
    assert delay_of(stack) == "2"
    CFN.delete_stack(StackName="app")
    CFN.get_waiter("stack_delete_complete").wait(StackName="app", WaiterConfig=QUICKLY)
    assert [one["StackName"] for one in CFN.describe_stacks()["Stacks"]] == ["CDKToolkit"]


def secrets():
    def template(key):
        secret = {"Name": "token", "SecretString": "placeholder", "Description": key, "Tags": [{"Key": key, "Value": "v"}]}
        return json.dumps({"Resources": {"Secret": {"Type": "AWS::SecretsManager::Secret", "Properties": secret}}})

    manager = boto3.client("secretsmanager")
    deploy("secret", "CREATE", TemplateBody=template("valid"))
    manager.put_secret_value(SecretId="token", SecretString="real")
    CFN.update_stack(StackName="secret", TemplateBody=template("too long" * 20))
    CFN.get_waiter("stack_rollback_complete").wait(StackName="secret", WaiterConfig=QUICKLY)
    assert manager.get_secret_value(SecretId="token")["SecretString"] == "real"


def stack_sets():
    there = boto3.client("cloudformation", region_name="eu-west-1")
    where = {"StackSetName": "queues", "Accounts": [STS.get_caller_identity()["Account"]], "Regions": ["eu-west-1"]}
    CFN.create_stack_set(StackSetName="queues", TemplateBody=json.dumps(queue(1)))
    operation = CFN.create_stack_instances(**where)["OperationId"]
    deadline = time.monotonic() + 120
    while CFN.describe_stack_set_operation(StackSetName="queues", OperationId=operation)["StackSetOperation"]["Status"] == "RUNNING":
        assert time.monotonic() < deadline, "the stack set's operation doesn't end"
    (instance,) = CFN.list_stack_instances(StackSetName="queues")["Summaries"]
    assert there.describe_stacks(StackName=instance["StackId"])["Stacks"][0]["StackStatus"] == "CREATE_COMPLETE"
    CFN.delete_stack_instances(**where, RetainStacks=False)
    there.get_waiter("stack_delete_complete").wait(StackName=instance["StackId"], WaiterConfig=QUICKLY)


cdk()
secrets()
stack_sets()
