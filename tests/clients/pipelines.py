"""Usage: pipelines.py SCENARIO...

Pipelines whose actions read real artifacts, with boto3, on the simulated cluster at AWS_ENDPOINT_URL.
"""

import io
import json
import os
import sys
import time
import zipfile
from typing import Any

import boto3

WAIT_MAX_SECONDS = 180
ROLE = "arn:aws:iam::000000000000:role/pipeline"
BUCKET = "releases"
TEMPLATE = """
Parameters: { Name: { Type: String }, Delay: { Type: String, Default: "0" } }
Resources:
  Queue: { Type: AWS::SQS::Queue, Properties: { QueueName: !Ref Name, DelaySeconds: !Ref Delay } }
Outputs: { Name: { Value: !GetAtt Queue.QueueName }, Delay: { Value: !Ref Delay } }
"""
APPSPEC = """
version: 0.0
Resources:
  - TargetService:
      Type: AWS::ECS::Service
      Properties:
        TaskDefinition: <TASK_DEFINITION>
        LoadBalancerInfo: { ContainerName: app, ContainerPort: 80 }
"""

Json = dict[str, Any]


def client(service: str) -> Any:
    return boto3.client(service, endpoint_url=os.environ["AWS_ENDPOINT_URL"])


s3, ecs, pipelines = map(client, ["s3", "ecs", "codepipeline"])


def action(name: str, provider: str, **configuration: str) -> Json:
    return {
        "name": name,
        "namespace": name,
        "actionTypeId": {"category": "Deploy", "owner": "AWS", "provider": provider, "version": "1"},
        "configuration": configuration,
        "inputArtifacts": [{"name": "source"}],
    }


def create(name: str, actions: list[Json]) -> None:
    """A pipeline that polls NAME.zip, and runs its actions one after the other."""
    source = action("Get", "S3", S3Bucket=BUCKET, S3ObjectKey=f"{name}.zip")
    source["actionTypeId"]["category"] = "Source"
    source["outputArtifacts"] = source.pop("inputArtifacts")
    ordered = [{**step, "runOrder": order} for order, step in enumerate(actions, 1)]
    stages = [{"name": "Source", "actions": [source]}, {"name": "Deploy", "actions": ordered}]
    store = {"type": "S3", "location": BUCKET}
    pipelines.create_pipeline(pipeline={"name": name, "roleArn": ROLE, "artifactStore": store, "stages": stages})
    assert "can't be read" in outcome(name, [])


def outcome(name: str, versions: list[str]) -> str:
    """The failure or the status of the execution that has these revisions."""
    deadline = time.monotonic() + WAIT_MAX_SECONDS
    while time.monotonic() < deadline:
        latest = pipelines.list_pipeline_executions(pipelineName=name)["pipelineExecutionSummaries"][0]
        revisions = [source["revisionId"] for source in latest["sourceRevisions"]]
        if revisions == versions and latest["status"] != "InProgress":
            return str(latest.get("statusSummary", latest["status"]))
        time.sleep(0.2)
    raise TimeoutError(pipelines.get_pipeline_state(name=name))


def release(name: str, files: Json, expected: str = "Succeeded") -> None:
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        for path, value in files.items():
            archive.writestr(path, value if isinstance(value, str) else json.dumps(value))
    version = s3.put_object(Bucket=BUCKET, Key=f"{name}.zip", Body=content.getvalue())["VersionId"]
    actual = outcome(name, [version])
    assert expected in actual, actual


def definition(family: str, image: str) -> Json:
    container = {"name": "app", "image": image, "memory": 64, "portMappings": [{"containerPort": 80}]}
    return {"family": family, "containerDefinitions": [container]}


def deployed_image(service: str) -> str:
    arn = ecs.describe_services(services=[service])["services"][0]["taskDefinition"]
    return str(ecs.describe_task_definition(taskDefinition=arn)["taskDefinition"]["containerDefinitions"][0]["image"])


def rolling() -> None:
    ecs.register_task_definition(**definition("web", "web:1"))
    ecs.create_service(serviceName="web", taskDefinition="web", desiredCount=1)
    create("web", [action("Roll", "ECS", ClusterName="default", ServiceName="web")])
    release("web", {"other.json": []}, "has no file imagedefinitions.json")
    release("web", {"imagedefinitions.json": [{"name": "app", "imageUri": "web:2"}]})
    assert deployed_image("web") == "web:2"


def blue_green() -> None:
    elb, codedeploy = map(client, ["elbv2", "codedeploy"])
    subnets = client("ec2").describe_subnets()["Subnets"][:2]
    balancer = elb.create_load_balancer(Name="api", Subnets=[subnet["SubnetId"] for subnet in subnets])
    for name in ["green", "blue"]:
        created = elb.create_target_group(Name=name, Protocol="HTTP", Port=80, VpcId=subnets[0]["VpcId"])
    blue = created["TargetGroups"][0]["TargetGroupArn"]
    listener = elb.create_listener(
        LoadBalancerArn=balancer["LoadBalancers"][0]["LoadBalancerArn"],
        Protocol="HTTP",
        Port=80,
        DefaultActions=[{"Type": "forward", "TargetGroupArn": blue}],
    )["Listeners"][0]["ListenerArn"]
    ecs.register_task_definition(**definition("api", "api:1"))
    ecs.create_service(
        serviceName="api",
        taskDefinition="api",
        desiredCount=0,
        deploymentController={"type": "CODE_DEPLOY"},
        loadBalancers=[{"targetGroupArn": blue, "containerName": "app", "containerPort": 80}],
    )
    pair = {"targetGroups": [{"name": "blue"}, {"name": "green"}], "prodTrafficRoute": {"listenerArns": [listener]}}
    codedeploy.create_application(applicationName="shop", computePlatform="ECS")
    codedeploy.create_deployment_group(
        applicationName="shop",
        deploymentGroupName="api",
        serviceRoleArn=ROLE,
        deploymentStyle={"deploymentType": "BLUE_GREEN", "deploymentOption": "WITH_TRAFFIC_CONTROL"},
        blueGreenDeploymentConfiguration={
            "deploymentReadyOption": {"actionOnTimeout": "CONTINUE_DEPLOYMENT"},
            "terminateBlueInstancesOnDeploymentSuccess": {"action": "TERMINATE", "terminationWaitTimeInMinutes": 0},
        },
        ecsServices=[{"serviceName": "api", "clusterName": "default"}],
        loadBalancerInfo={"targetGroupPairInfoList": [pair]},
    )
    sources = dict.fromkeys(
        ["TaskDefinitionTemplateArtifact", "AppSpecTemplateArtifact", "Image1ArtifactName"], "source"
    )
    group = {"ApplicationName": "shop", "DeploymentGroupName": "api"}
    create("api", [action("Shift", "CodeDeployToECS", Image1ContainerName="IMAGE", **group, **sources)])
    files = {"taskdef.json": definition("api", "<IMAGE>"), "imageDetail.json": {"ImageURI": "api:2"}}
    release("api", {**files, "appspec.yaml": APPSPEC})
    assert deployed_image("api") == "api:2"


def stacks() -> None:
    cloudformation = client("cloudformation")

    def on_stack(name: str, mode: str, stack: str, **more: str) -> Json:
        return action(name, "CloudFormation", ActionMode=mode, StackName=stack, TemplatePath="source::a.yaml", **more)

    def files(name: str, delay: str) -> Json:
        return {"a.yaml": TEMPLATE, "a.json": {"Parameters": {"Name": name, "Delay": delay}}}

    first = on_stack(
        "First", "REPLACE_ON_FAILURE", "first", TemplateConfiguration="source::a.json", OutputFileName="out"
    )
    first["outputArtifacts"] = [{"name": "outputs"}]
    overrides = json.dumps({"Name": "#{First.Name}-copy", "Delay": {"Fn::GetParam": ["outputs", "out", "Delay"]}})
    plan = on_stack("Plan", "CHANGE_SET_REPLACE", "second", ChangeSetName="next", ParameterOverrides=overrides)
    plan["inputArtifacts"] += first["outputArtifacts"]
    execute = on_stack("Execute", "CHANGE_SET_EXECUTE", "second", ChangeSetName="next")
    trial = on_stack("Try", "CREATE_UPDATE", "trial", ParameterOverrides='{"Name": "trial"}')
    create("queues", [first, plan, execute, trial, on_stack("Clean", "DELETE_ONLY", "trial")])
    release("queues", files("not a name", "1"), "ROLLBACK_COMPLETE")
    # The second of these releases changes nothing.
    for delay in ["1", "1", "2"]:
        release("queues", files("jobs", delay))
        outputs = cloudformation.describe_stacks(StackName="second")["Stacks"][0]["Outputs"]
        assert {output["OutputValue"] for output in outputs} == {"jobs-copy", delay}, outputs
    assert {stack["StackName"] for stack in cloudformation.describe_stacks()["Stacks"]} == {"first", "second"}


s3.create_bucket(Bucket=BUCKET)
s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
for scenario in sys.argv[1:]:
    {"rolling": rolling, "blue-green": blue_green, "stacks": stacks}[scenario]()
