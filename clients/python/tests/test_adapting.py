"""Files that were written for an AWS account: what is missing is replaced, and what the test has created is kept."""

import json
import shlex
from pathlib import Path

import pytest

from pytest_drydock import Cluster, DeploymentError

NETWORK = {"awsvpcConfiguration": {"subnets": ["subnet-1"]}}


def registered(drydock: Cluster, service: dict) -> dict:
    return drydock.client("ecs").describe_task_definition(taskDefinition=service["taskDefinition"])["taskDefinition"]


def test_the_described_files_of_an_application_are_deployed(drydock: Cluster, described: Path, capsys):
    created = drydock.deploy(described / "service.json", env={"TOKEN": "t"})
    assert (created["runningCount"], created["launchType"]) == (2, "FARGATE")
    [api] = registered(drydock, created)["containerDefinitions"]
    variables = {one["name"]: one["value"] for one in api["environment"]}
    assert variables.pop("DB_PASSWORD").startswith("Pw1-")
    assert variables == {"TOKEN": "t"}
    assert "service.json: left out serviceRegistries" in capsys.readouterr().out

    updated = drydock.deploy(described / "service.json", images={"api": "shop:2"})
    assert (updated["runningCount"], updated["serviceArn"]) == (2, created["serviceArn"])
    assert registered(drydock, updated)["containerDefinitions"][0]["image"] == "shop:2"


def test_a_missing_cluster_is_created_for_fargate_only(drydock: Cluster, described: Path, web: Path):
    api = {"cluster": "arn:aws:ecs:eu-west-1:123456789012:cluster/shop", "serviceName": "api"}
    spot = {"capacityProviderStrategy": [{"capacityProvider": "FARGATE_SPOT", "weight": 1, "base": 0}]}
    created = drydock.deploy(api | spot | {"networkConfiguration": NETWORK}, described / "task-definition.json")
    assert created["clusterArn"].endswith("cluster/shop")
    assert created["capacityProviderStrategy"] == spot["capacityProviderStrategy"]
    updated = drydock.deploy(api | {"desiredCount": 2, "forceNewDeployment": True})
    assert (updated["serviceArn"], updated["runningCount"]) == (created["serviceArn"], 2)
    assert updated["deployments"][0]["id"] != created["deployments"][0]["id"]

    on_ec2 = drydock.deploy({"cluster": "shop", "serviceName": "web"}, web / "task-definition.json")
    assert (on_ec2["clusterArn"].rpartition("/")[2], on_ec2["runningCount"]) == ("default", 1)


def test_what_the_test_has_created_is_kept(drydock: Cluster, described: Path, capsys):
    definition = json.loads((described / "task-definition.json").read_text())["taskDefinition"]
    del definition["runtimePlatform"]
    [api], [volume] = definition["containerDefinitions"], definition["volumes"]
    drydock.client("ssm").put_parameter(Name="/shop/token", Value="t", Type="SecureString")
    api["secrets"][0]["valueFrom"] = "/shop/token"
    secrets = drydock.client("secretsmanager", region_name="eu-west-1")
    secret = secrets.create_secret(Name="shop/db", SecretString='{"password": "p"}')
    api["secrets"][1]["valueFrom"] = f"{secret['ARN']}:password::"
    drydock.client("logs", region_name="eu-west-1").create_log_group(logGroupName="/ecs/shop")
    drydock.client("s3").create_bucket(Bucket="shop-config")
    drydock.client("s3").put_object(Bucket="shop-config", Key="api.env", Body=b"A=b")
    efs = drydock.client("efs")
    system = efs.create_file_system()["FileSystemId"]
    subnets = [subnet["SubnetId"] for subnet in drydock.client("ec2").describe_subnets()["Subnets"]]
    for subnet in subnets:
        efs.create_mount_target(FileSystemId=system, SubnetId=subnet)
    point = efs.create_access_point(FileSystemId=system)
    volume["efsVolumeConfiguration"]["authorizationConfig"]["accessPointId"] = point["AccessPointId"]

    cloud_map, elb = drydock.client("servicediscovery"), drydock.client("elbv2")
    cloud_map.create_http_namespace(Name="shop")
    [namespace] = cloud_map.list_namespaces()["Namespaces"]
    registry = cloud_map.create_service(Name="api", NamespaceId=namespace["Id"])["Service"]["Arn"]
    [balancer] = elb.create_load_balancer(Name="shop", Subnets=subnets)["LoadBalancers"]
    made = elb.create_target_group(Name="api", Protocol="HTTP", Port=8080, TargetType="ip", VpcId=balancer["VpcId"])
    group = made["TargetGroups"][0]["TargetGroupArn"]
    forward = [{"Type": "forward", "TargetGroupArn": group}]
    elb.create_listener(LoadBalancerArn=balancer["LoadBalancerArn"], Protocol="HTTP", Port=8080, DefaultActions=forward)
    service = {
        "serviceName": "api",
        "launchType": "FARGATE",
        "networkConfiguration": {"awsvpcConfiguration": {"subnets": subnets, "assignPublicIp": "ENABLED"}},
        "loadBalancers": [{"targetGroupArn": group, "containerName": "api", "containerPort": 8080}],
        "serviceRegistries": [{"registryArn": registry}],
        "serviceConnectConfiguration": {"enabled": True, "namespace": "shop"},
    }

    created = drydock.deploy(service, definition)
    assert capsys.readouterr().out == ""
    assert (created["loadBalancers"], created["runningCount"]) == (service["loadBalancers"], 1)
    assert registered(drydock, created)["containerDefinitions"][0]["secrets"] == api["secrets"]
    assert drydock.deploy({"serviceName": "api", "loadBalancers": []})["loadBalancers"] == []


def test_files_in_the_folder_that_stands_for_s3_are_kept(drydock: Cluster, described: Path):
    with_folder = Cluster(drydock.program, drydock.environment, ["--s3-folder", "files"])
    service = {"serviceName": "api", "launchType": "FARGATE", "desiredCount": 0, "networkConfiguration": NETWORK}
    created = with_folder.deploy(service, described / "task-definition.json")
    assert len(registered(drydock, created)["containerDefinitions"][0]["environmentFiles"]) == 1


def test_the_largest_fargate_tasks_find_room(drydock: Cluster):
    definition = {"family": "large", "networkMode": "awsvpc", "cpu": "16384", "memory": "122880"}
    definition["containerDefinitions"] = [{"name": "app", "image": "app:1"}]
    service = {"serviceName": "large", "launchType": "FARGATE", "desiredCount": 4, "networkConfiguration": NETWORK}
    assert drydock.deploy(service, definition)["runningCount"] == 4


def test_changes_that_cannot_be_made_are_refused(drydock: Cluster, web: Path):
    with pytest.raises(DeploymentError, match="no task definition has a container app, only: web"):
        drydock.deploy(web / "service.json", images={"app": "shop:2"})
    with pytest.raises(DeploymentError, match="env and images change the task definition"):
        drydock.deploy({"serviceName": "web", "taskDefinition": "web"}, env={"A": "b"})


def test_an_older_program_gets_the_files_as_they_are(drydock: Cluster, web: Path, tmp_path: Path):
    older = tmp_path / "drydock"
    refuse = """echo "error: unexpected argument '--adapt' found" >&2; exit 2"""
    older.write_text(f'#!/bin/sh\nif [ "$1" = ci ]; then {refuse}; fi\nexec {shlex.quote(drydock.program)} "$@"\n')
    older.chmod(0o755)
    cluster = Cluster(str(older), drydock.environment)
    assert cluster.deploy(web / "service.json")["runningCount"] == 3
    with pytest.raises(DeploymentError, match="is too old for env and images"):
        cluster.deploy(web / "service.json", env={"A": "b"})
