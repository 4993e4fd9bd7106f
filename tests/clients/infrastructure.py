"""Calls the operations and fields by which ECS manages infrastructure: Express Mode, gateways, Managed Instances, daemons and volumes."""

ROLE = "arn:aws:iam::000000000000:role/infrastructure"
TAGS = [{"key": "team", "value": "shop"}]
CLUSTER = "infrastructure"
RANGES = (
    "vCpuCount", "memoryMiB", "memoryGiBPerVCpu", "networkInterfaceCount", "totalLocalStorageGB", "baselineEbsBandwidthMbps",
    "acceleratorCount", "acceleratorTotalMemoryMiB", "networkBandwidthGbps",
)
REQUIREMENTS = {
    **{field: {"min": 1, "max": 100_000} for field in RANGES},
    "cpuManufacturers": ["intel"], "instanceGenerations": ["current"], "bareMetal": "excluded", "burstablePerformance": "included",
    "requireHibernateSupport": False, "localStorage": "included", "localStorageTypes": ["ssd"], "acceleratorTypes": ["gpu"],
    "acceleratorManufacturers": ["nvidia"], "acceleratorNames": ["t4"], "onDemandMaxPricePercentageOverLowestPrice": 50,
}
TEMPLATE = {
    "ec2InstanceProfileArn": "arn:aws:iam::000000000000:instance-profile/ecsInstanceRole",
    "storageConfiguration": {"storageSizeGiB": 30, "volumeType": "gp3", "iops": 3000, "throughputMiBps": 125},
    "localStorageConfiguration": {"useLocalStorage": False}, "monitoring": "BASIC", "instanceMetadataTagsPropagation": True,
    "capacityReservations": {"reservationGroupArn": "arn:aws:resource-groups:us-east-1:000000000000:group/g", "reservationPreference": "RESERVATIONS_ONLY"},
}
VOLUME = {
    "roleArn": ROLE, "sizeInGiB": 10, "encrypted": True, "kmsKeyId": "alias/data", "volumeType": "gp3", "iops": 3000, "throughput": 125,
    "snapshotId": "snap-0123456789abcdef0", "volumeInitializationRate": 100, "filesystemType": "ext4",
    "tagSpecifications": [{"resourceType": "volume", "tags": TAGS, "propagateTags": "TASK_DEFINITION"}],
}
CONNECTOR = {
    "portName": "web", "filters": {"accessTypes": ["PUBLIC"]}, "deregistrationDelay": {"timeoutSeconds": 0},
    "healthCheck": {
        "healthCheckProtocol": "HTTP", "healthCheckPort": 80, "healthCheckPath": "/up", "healthCheckTimeoutSeconds": 2,
        "healthCheckIntervalSeconds": 5, "healthyThresholdCount": 2, "unhealthyThresholdCount": 2, "matcher": {"httpCode": "200"},
    },
}


def run(recorder):
    cluster_arn = recorder.call("CreateCluster", clusterName=CLUSTER)["cluster"]["clusterArn"]
    subnets = recorder.client("ec2").describe_subnets(Filters=[{"Name": "default-for-az", "Values": ["true"]}])["Subnets"]
    network = {"subnets": [subnet["SubnetId"] for subnet in subnets[:3]]}
    express(recorder)
    gateways(recorder, network)
    daemons(recorder, cluster_arn, network)
    volumes(recorder, network)
    agent_update(recorder)


def retag(recorder, arn):
    recorder.call("TagResource", resourceArn=arn, tags=[{"key": "stage", "value": "test"}])
    recorder.call("UntagResource", resourceArn=arn, tagKeys=["team"])
    assert recorder.call("ListTagsForResource", resourceArn=arn)["tags"] == [{"key": "stage", "value": "test"}]


def register(recorder, family, container, **more):
    containers = [{"name": "app", "image": "app:1", **container}]
    recorder.call("RegisterTaskDefinition", family=family, networkMode="awsvpc", cpu="256", memory="512", containerDefinitions=containers, **more)


def describe_revision(recorder, service):
    arn = recorder.call("ListServiceDeployments", cluster=CLUSTER, service=service)["serviceDeployments"][0]["targetServiceRevisionArn"]
    return recorder.call("DescribeServiceRevisions", serviceRevisionArns=[arn])["serviceRevisions"][0]


def express(recorder):
    call = recorder.call
    roles = {"executionRoleArn": ROLE, "infrastructureRoleArn": ROLE}
    arn = call("CreateExpressGatewayService", cluster=CLUSTER, primaryContainer={"image": "web:1"}, tags=TAGS, **roles)["service"]["serviceArn"]
    target = call("UpdateExpressGatewayService", serviceArn=arn, memory="1024")["service"]["targetConfiguration"]
    assert target["primaryContainer"]["image"] == "web:1"
    revision = call("DescribeServiceRevisions", serviceRevisionArns=[target["serviceRevisionArn"]])["serviceRevisions"][0]
    assert revision["ecsManagedResources"]["ingressPaths"][0]["endpoint"] == target["ingressPaths"][0]["endpoint"]
    assert call("DescribeExpressGatewayService", serviceArn=arn, include=["TAGS"])["service"]["tags"] == TAGS
    assert call("ListServices", cluster=CLUSTER, resourceManagementType="ECS")["serviceArns"] == [arn]
    assert call("DeleteExpressGatewayService", serviceArn=arn)["service"]["status"]["statusCode"] == "DRAINING"


def gateways(recorder, network):
    call = recorder.call
    shared = {"testTrafficRules": {"header": {"name": "x-stage", "values": ["next"]}}}
    arn = call("CreateGateway", name="front", infrastructureRoleArn=ROLE, configuration={"hostSharedAlb": shared}, tags=TAGS)["gatewayArn"]
    retag(recorder, arn)
    assert [gateway["name"] for gateway in call("ListGateways")["gateways"]] == ["front"]
    call("AssociateGatewayWithCluster", gateway="front", cluster=CLUSTER)
    register(recorder, "routed", {"portMappings": [{"name": "web", "containerPort": 80}]})
    service = {"cluster": CLUSTER, "serviceName": "routed", "taskDefinition": "routed", "desiredCount": 0, "launchType": "FARGATE"}
    call("CreateService", networkConfiguration={"awsvpcConfiguration": network}, gatewayConnectors=[CONNECTOR], **service)
    assert describe_revision(recorder, "routed")["gatewayConnectors"] == [CONNECTOR]
    route = call("ListGatewayRoutes", gateway="front")["gatewayRoutes"][0]["gatewayRouteArn"]
    assert call("DescribeGatewayRoute", gatewayRouteArn=route)["gatewayRoute"]["serviceContainerPortName"] == "web"
    resources = call("DescribeGatewayResources", gateway="front")["gatewayResources"]["resources"]
    assert resources["hostSharedAlb"][0]["gatewayRouteArns"] == [route]
    register(recorder, "grpc", {"portMappings": [{"name": "web", "containerPort": 80, "appProtocol": "grpc"}]})
    connectors = [{"portName": "web", "healthCheck": {"matcher": {"grpcCode": "0"}}}]
    service |= {"serviceName": "grpc", "taskDefinition": "grpc"}
    call("CreateService", networkConfiguration={"awsvpcConfiguration": network}, gatewayConnectors=connectors, **service)
    assert describe_revision(recorder, "grpc")["gatewayConnectors"] == connectors
    call("DeleteService", cluster=CLUSTER, service="grpc")
    call("UpdateGateway", gateway="front", deletionProtection=False)
    recorder.until("the gateway is updated", lambda: call("DescribeGateway", gateway=arn)["gateway"]["status"] == "UPDATE_COMPLETE")
    call("UpdateService", cluster=CLUSTER, service="routed", gatewayConnectors=[])
    call("DisassociateGatewayFromCluster", gateway="front", cluster=CLUSTER)
    recorder.until("the cluster has left", lambda: not call("ListGatewayClusterAssociations", gateway="front")["gatewayClusterAssociations"])
    call("DeleteGateway", gateway="front")
    recorder.refused("DescribeGateway", "AccessDeniedException", gateway="front")


def create_provider(recorder, network):
    def put(operation, requirements, **more):
        template = {**TEMPLATE, "networkConfiguration": {**network, "securityGroups": ["sg-1"]}, "instanceRequirements": REQUIREMENTS | requirements, **more}
        settings = {
            "infrastructureRoleArn": ROLE, "instanceLaunchTemplate": template, "propagateTags": "NONE",
            "infrastructureOptimization": {"scaleInAfter": 60}, "autoRepairConfiguration": {"actionsStatus": "ENABLED"},
        }
        provider = recorder.call(operation, name="fleet", cluster=CLUSTER, managedInstancesProvider=settings)["capacityProvider"]
        assert provider["managedInstancesProvider"]["instanceLaunchTemplate"].items() >= template.items()
        return provider["capacityProviderArn"]

    fixed = {"capacityOptionType": "RESERVED", "fipsEnabled": False, "nitroEnclavesEnabled": False}
    put("CreateCapacityProvider", {"allowedInstanceTypes": ["g*"], "spotMaxPricePercentageOverLowestPrice": 50}, **fixed)
    return put("UpdateCapacityProvider", {"excludedInstanceTypes": ["p*"], "maxSpotPriceAsPercentageOfOptimalOnDemandPrice": 80})


def daemons(recorder, cluster_arn, network):
    call = recorder.call
    provider = create_provider(recorder, network)
    containers = [{"name": "collector", "image": "collector:1", "memory": 64}]
    definition = call("RegisterDaemonTaskDefinition", family="collector", containerDefinitions=containers, tags=TAGS)["daemonTaskDefinitionArn"]
    retag(recorder, definition)
    assert call("DescribeDaemonTaskDefinition", daemonTaskDefinition="collector")["daemonTaskDefinition"]["revision"] == 1
    assert call("ListDaemonTaskDefinitions")["daemonTaskDefinitions"][0]["arn"] == definition
    revision = {"daemonTaskDefinitionArn": definition, "capacityProviderArns": [provider]}
    arn = call("CreateDaemon", daemonName="collector", clusterArn=cluster_arn, tags=TAGS, **revision)["daemonArn"]
    retag(recorder, arn)
    deployment = call("UpdateDaemon", daemonArn=arn, critical=False, **revision)["deploymentArn"]
    recorder.ecs.get_waiter("daemon_deployment_successful").wait(daemonDeploymentArns=[deployment], WaiterConfig={"Delay": 1})
    assert call("DescribeDaemon", daemonArn=arn)["daemon"]["deploymentArn"] == deployment
    assert call("ListDaemons", clusterArn=cluster_arn)["daemonSummariesList"][0]["daemonArn"] == arn
    assert deployment in [summary["daemonDeploymentArn"] for summary in call("ListDaemonDeployments", daemonArn=arn)["daemonDeployments"]]
    target = call("DescribeDaemonDeployments", daemonDeploymentArns=[deployment])["daemonDeployments"][0]["targetDaemonRevision"]["arn"]
    assert call("DescribeDaemonRevisions", daemonRevisionArns=[target])["daemonRevisions"][0]["critical"] is False
    assert call("ListTasks", cluster=CLUSTER, daemonName="collector")["taskArns"] == []
    call("DeleteDaemon", daemonArn=arn)
    call("DeleteDaemonTaskDefinition", daemonTaskDefinition=definition)


def volumes(recorder, network):
    call = recorder.call
    mounts = [{"sourceVolume": "data", "containerPath": "/data"}]
    register(recorder, "stateful", {"mountPoints": mounts}, volumes=[{"name": "data", "configuredAtLaunch": True}])
    configurations = [{"name": "data", "managedEBSVolume": VOLUME}]
    with_policy = [{"name": "data", "managedEBSVolume": {**VOLUME, "terminationPolicy": {"deleteOnTermination": True}}}]
    launch = {"cluster": CLUSTER, "taskDefinition": "stateful", "launchType": "FARGATE", "networkConfiguration": {"awsvpcConfiguration": network}}
    task = call("RunTask", volumeConfigurations=with_policy, **launch)["tasks"][0]
    assert "AmazonElasticBlockStorage" in [attachment["type"] for attachment in task["attachments"]]
    call("StopTask", cluster=CLUSTER, task=task["taskArn"])
    service = call("CreateService", serviceName="stateful", desiredCount=0, volumeConfigurations=configurations, **launch)["service"]
    assert service["deployments"][0]["volumeConfigurations"] == configurations
    call("UpdateService", cluster=CLUSTER, service="stateful", volumeConfigurations=configurations)
    assert describe_revision(recorder, "stateful")["volumeConfigurations"] == configurations
    without_volume = {"cluster": CLUSTER, "taskDefinition": "routed", "containerInstances": ["0" * 32]}
    recorder.refused("StartTask", "InvalidParameterException", "no matching configuredAtLaunch", volumeConfigurations=with_policy, **without_volume)


def agent_update(recorder):
    call = recorder.call
    arn = call("RegisterContainerInstance", cluster=CLUSTER, versionInfo={"agentVersion": "1.9.0"})["containerInstance"]["containerInstanceArn"]
    instance = {"cluster": CLUSTER, "containerInstance": arn}
    assert call("UpdateContainerAgent", **instance)["containerInstance"]["agentUpdateStatus"] == "PENDING"
    recorder.refused("UpdateContainerAgent", "UpdateInProgressException", **instance)
    call("RegisterContainerInstance", cluster=CLUSTER, containerInstanceArn=arn, versionInfo={"agentVersion": "1.100.0"})
    recorder.refused("UpdateContainerAgent", "NoUpdateAvailableException", **instance)
