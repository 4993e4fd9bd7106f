#!/usr/bin/env python3
"""Fills a cluster with one of everything that users store, and writes what a client is told of it: clients.py fill|dump URL > FILE.

`dump` asks only, in a fixed order, and leaves out what changes by itself (running tasks, events, times of tasks).
"""

import json
import sys

import boto3
from botocore.config import Config

mode, url = sys.argv[1:3]
conf = {
    "endpoint_url": url,
    "region_name": "us-east-1",
    "aws_access_key_id": "any",
    "aws_secret_access_key": "any",
    "config": Config(retries={"max_attempts": 8}),
}
ecs, ssm, sm, logs = (boto3.client(s, **conf) for s in ("ecs", "ssm", "secretsmanager", "logs"))


def fill():
    for n in ("shop", "batch"):
        ecs.create_cluster(
            clusterName=n,
            tags=[{"key": "team", "value": n}],
            settings=[{"name": "containerInsights", "value": "enabled"}],
        )
    ecs.create_capacity_provider(
        name="spare",
        autoScalingGroupProvider={
            "autoScalingGroupArn": "arn:aws:autoscaling:us-east-1:000000000000:autoScalingGroup:1:autoScalingGroupName/spare",
            "managedScaling": {"status": "ENABLED", "targetCapacity": 80},
        },
        tags=[{"key": "a", "value": "b"}],
    )
    ecs.put_cluster_capacity_providers(
        cluster="shop",
        capacityProviders=["spare", "FARGATE", "FARGATE_SPOT"],
        defaultCapacityProviderStrategy=[
            {"capacityProvider": "FARGATE", "base": 1, "weight": 3},
            {"capacityProvider": "FARGATE_SPOT", "weight": 1},
        ],
    )
    sm.create_secret(
        Name="prod/db", SecretString='{"user":"app","password":"correct horse"}', Tags=[{"Key": "k", "Value": "v"}]
    )
    sm.put_secret_value(SecretId="prod/db", SecretString='{"user":"app","password":"battery staple"}')
    for i in range(3):
        ssm.put_parameter(Name="/prod/token", Value=f"value {i}", Type="SecureString", Overwrite=i > 0)
    ssm.put_parameter(Name="/prod/list", Value="a,b", Type="StringList")
    logs.create_log_group(logGroupName="/ecs/web")
    logs.put_retention_policy(logGroupName="/ecs/web", retentionInDays=7)
    logs.create_log_stream(logGroupName="/ecs/web", logStreamName="hand/made")
    web = {
        "family": "web",
        "networkMode": "awsvpc",
        "requiresCompatibilities": ["FARGATE"],
        "cpu": "256",
        "memory": "512",
        "executionRoleArn": "arn:aws:iam::000000000000:role/exec",
        "tags": [{"key": "app", "value": "web"}],
        "containerDefinitions": [
            {
                "name": "web",
                "image": "nginx:1.27",
                "essential": True,
                "portMappings": [{"containerPort": 80, "name": "http"}],
                "environment": [{"name": "STAGE", "value": "prod"}],
                "secrets": [{"name": "TOKEN", "valueFrom": "/prod/token"}],
                "logConfiguration": {
                    "logDriver": "awslogs",
                    "options": {
                        "awslogs-group": "/ecs/web",
                        "awslogs-region": "us-east-1",
                        "awslogs-stream-prefix": "web",
                    },
                },
                "healthCheck": {"command": ["CMD-SHELL", "true"], "interval": 5, "retries": 2},
            }
        ],
    }
    for tag in ("1.27", "1.28", "1.29"):
        web["containerDefinitions"][0]["image"] = f"nginx:{tag}"
        ecs.register_task_definition(**web)
    ecs.deregister_task_definition(taskDefinition="web:1")
    ecs.register_task_definition(
        family="worker",
        networkMode="bridge",
        volumes=[{"name": "scratch"}],
        placementConstraints=[{"type": "memberOf", "expression": "attribute:ecs.os-type == linux"}],
        containerDefinitions=[
            {"name": "prepare", "image": "busybox:1", "essential": False, "memory": 32, "command": ["true"]},
            {
                "name": "work",
                "image": "busybox:1",
                "memory": 64,
                "dependsOn": [{"containerName": "prepare", "condition": "SUCCESS"}],
                "mountPoints": [{"sourceVolume": "scratch", "containerPath": "/s"}],
                "ulimits": [{"name": "nofile", "softLimit": 10, "hardLimit": 20}],
            },
        ],
    )
    net = {"awsvpcConfiguration": {"subnets": ["subnet-0123456789abcdef0"], "securityGroups": ["sg-0123456789abcdef0"]}}
    ecs.create_service(
        cluster="shop",
        serviceName="front",
        taskDefinition="web:2",
        desiredCount=2,
        networkConfiguration=net,
        propagateTags="SERVICE",
        tags=[{"key": "t", "value": "1"}],
        deploymentConfiguration={
            "deploymentCircuitBreaker": {"enable": True, "rollback": True},
            "minimumHealthyPercent": 50,
            "maximumPercent": 150,
        },
        enableExecuteCommand=True,
    )
    ecs.create_service(
        cluster="default",
        serviceName="workers",
        taskDefinition="worker",
        desiredCount=3,
        placementStrategy=[
            {"type": "spread", "field": "attribute:ecs.availability-zone"},
            {"type": "binpack", "field": "memory"},
        ],
    )
    ecs.create_service(cluster="default", serviceName="each", taskDefinition="worker", schedulingStrategy="DAEMON")
    ecs.create_service(cluster="shop", serviceName="sets", desiredCount=4, deploymentController={"type": "EXTERNAL"})
    ts = ecs.create_task_set(
        cluster="shop",
        service="sets",
        taskDefinition="web:3",
        launchType="FARGATE",
        networkConfiguration=net,
        scale={"value": 50, "unit": "PERCENT"},
        externalId="blue",
    )["taskSet"]["id"]
    ecs.update_service_primary_task_set(cluster="shop", service="sets", primaryTaskSet=ts)
    ecs.update_service(cluster="shop", service="front", taskDefinition="web:3")
    ecs.create_service(
        cluster="batch",
        serviceName="gone",
        taskDefinition="web:3",
        desiredCount=0,
        launchType="FARGATE",
        networkConfiguration=net,
    )
    ecs.delete_service(cluster="batch", service="gone", force=True)
    ecs.put_account_setting_default(name="containerInsights", value="enabled")
    ecs.put_account_setting(name="tagResourceAuthorization", value="off")
    ins = ecs.list_container_instances(cluster="default")["containerInstanceArns"]
    if ins:
        ecs.put_attributes(
            cluster="default",
            attributes=[{"name": "disk", "value": "ssd", "targetType": "container-instance", "targetId": ins[0]}],
        )
    big = "x" * 60000  # past the size at which the log is cut after a snapshot
    for i in range(int(sys.argv[3]) if len(sys.argv) > 3 else 0):
        ecs.register_task_definition(
            family="big",
            containerDefinitions=[
                {
                    "name": "a",
                    "image": "busybox:1",
                    "memory": 8,
                    "environment": [{"name": "BIG", "value": big[i % 100 :]}],
                }
            ],
        )


def clean(x):
    drop = {
        "ResponseMetadata",
        "runningCount",
        "pendingCount",
        "runningTasksCount",
        "pendingTasksCount",
        "events",
        "failedTasks",
        "updatedAt",
        "rolloutState",
        "rolloutStateReason",
        "remainingResources",
        "agentConnected",
        "versionInfo",
        "stabilityStatus",
        "stabilityStatusAt",
        "computedDesiredCount",
        "statistics",
        "version",
        "activeServicesCount",
        "lastAccessedDate",
        "LastAccessedDate",
        "storedBytes",
        "status",
        "deployments",
        "currentServiceDeployment",
        "currentServiceRevisions",
        "registeredContainerInstancesCount",
    }
    if isinstance(x, dict):
        return {k: clean(v) for k, v in sorted(x.items()) if k not in drop}
    if isinstance(x, list):
        return [clean(v) for v in x]
    return x if isinstance(x, (str, int, float, bool, type(None))) else str(x)


def dump():
    out = {}
    cl = sorted(ecs.list_clusters()["clusterArns"])
    out["clusters"] = ecs.describe_clusters(clusters=cl, include=["TAGS", "SETTINGS", "CONFIGURATIONS"])["clusters"]
    out["clusters"].sort(key=lambda c: c["clusterName"])
    out["capacityProviders"] = sorted(
        ecs.describe_capacity_providers(include=["TAGS"])["capacityProviders"], key=lambda c: c["name"]
    )
    tds = [
        a
        for s in ("ACTIVE", "INACTIVE")
        for p in ecs.get_paginator("list_task_definitions").paginate(status=s)
        for a in p["taskDefinitionArns"]
    ]
    out["taskDefinitions"] = [
        ecs.describe_task_definition(taskDefinition=a, include=["TAGS"])
        for a in sorted(tds)
        if "/big:" not in a or a.endswith(":1")
    ]
    out["taskDefinitionCount"] = len(tds)
    out["services"] = []
    for c in cl:
        for a in sorted(ecs.list_services(cluster=c)["serviceArns"]):
            s = ecs.describe_services(cluster=c, services=[a], include=["TAGS"])["services"][0]
            s["taskSets"] = [
                {k: t[k] for k in ("id", "taskDefinition", "scale", "externalId")} for t in s.get("taskSets", [])
            ]
            out["services"].append(s)
    out["settings"] = ecs.list_account_settings(effectiveSettings=True)["settings"]
    out["attributes"] = ecs.list_attributes(cluster="default", targetType="container-instance", attributeName="disk")[
        "attributes"
    ]
    out["parameters"] = [
        ssm.get_parameter_history(Name=n, WithDecryption=True)["Parameters"] for n in ("/prod/token", "/prod/list")
    ]
    out["secrets"] = [
        sm.describe_secret(SecretId="prod/db"),
        sm.get_secret_value(SecretId="prod/db"),
        sm.get_secret_value(SecretId="prod/db", VersionStage="AWSPREVIOUS"),
    ]
    out["logGroups"] = [
        {k: g.get(k) for k in ("logGroupName", "retentionInDays", "creationTime", "arn")}
        for g in logs.describe_log_groups()["logGroups"]
    ]
    json.dump(clean(out), sys.stdout, indent=1, sort_keys=True)
    print()


{"fill": fill, "dump": dump}[mode]()
