"""Usage: rehearsed_account.py LISTENER_PORT

Creates the cluster that the tests of `drydock simulate --from-aws` read, on the local endpoint that AWS_ENDPOINT_URL names.

web:1 is correct, and web:2 names resources that don't exist. Every confidential value is "hunter2".
"""

import os
import sys

import boto3

REGION = "us-east-1"
ec2, ecs, elb, logs, scaling, secrets, ssm = (
    boto3.client(name, region_name=REGION, endpoint_url=os.environ["AWS_ENDPOINT_URL"])
    for name in ("ec2", "ecs", "elbv2", "logs", "application-autoscaling", "secretsmanager", "ssm")
)

vpc = ec2.create_vpc(CidrBlock="10.9.0.0/16")["Vpc"]["VpcId"]
subnets = [
    ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.9.{index}.0/24", AvailabilityZone=REGION + letter)["Subnet"]["SubnetId"]
    for index, letter in enumerate("ab")
]
security_group = ec2.create_security_group(GroupName="web", Description="web", VpcId=vpc)["GroupId"]
group = elb.create_target_group(
    Name="web", Protocol="HTTP", Port=80, VpcId=vpc, TargetType="ip", HealthCheckIntervalSeconds=11
)["TargetGroups"][0]["TargetGroupArn"]
elb.modify_target_group_attributes(
    TargetGroupArn=group, Attributes=[{"Key": "deregistration_delay.timeout_seconds", "Value": "47"}]
)
balancer = elb.create_load_balancer(Name="web", Subnets=subnets)["LoadBalancers"][0]["LoadBalancerArn"]
port = int(sys.argv[1])
elb.create_listener(
    LoadBalancerArn=balancer, Protocol="HTTP", Port=port, DefaultActions=[{"Type": "forward", "TargetGroupArn": group}]
)

secret = secrets.create_secret(Name="database", SecretString="hunter2")["ARN"]
account = secret.split(":")[4]
ssm.put_parameter(Name="/web/key", Value="hunter2", Type="SecureString")
logs.create_log_group(logGroupName="/ecs/web")
for typo, image in (("", "nginx:1"), ("x", f"{account}.dkr.ecr.{REGION}.amazonaws.com/web:2")):
    options = {"awslogs-group": "/ecs/web" + typo, "awslogs-region": REGION, "awslogs-stream-prefix": "ecs"}
    container = {
        "name": "web",
        "image": image,
        "portMappings": [{"containerPort": 80}],
        "environment": [{"name": "PASSWORD", "value": "hunter2"}],
        "secrets": [
            {"name": "DATABASE", "valueFrom": secret.replace("database", typo + "database")},
            {"name": "KEY", "valueFrom": "/web/key" + typo},
        ],
        "logConfiguration": {"logDriver": "awslogs", "options": options},
    }
    ecs.register_task_definition(
        family="web",
        cpu="256",
        memory="512",
        networkMode="awsvpc",
        requiresCompatibilities=["FARGATE"],
        executionRoleArn=f"arn:aws:iam::{account}:role/execution",
        containerDefinitions=[container],
    )

ecs.create_cluster(clusterName="shop")
settings = {
    "cluster": "shop",
    "taskDefinition": "web:1",
    "launchType": "FARGATE",
    "networkConfiguration": {"awsvpcConfiguration": {"subnets": subnets, "securityGroups": [security_group]}},
    "deploymentConfiguration": {"deploymentCircuitBreaker": {"enable": True, "rollback": True}},
}
# With these, the services need two pages and two descriptions.
for number in range(10):
    ecs.create_service(serviceName=f"idle-{number}", desiredCount=0, **settings)
target = {"targetGroupArn": group, "containerName": "web", "containerPort": 80}
ecs.create_service(serviceName="web", desiredCount=2, loadBalancers=[target], **settings)
scaling.register_scalable_target(
    ServiceNamespace="ecs",
    ResourceId="service/shop/web",
    ScalableDimension="ecs:service:DesiredCount",
    MinCapacity=2,
    MaxCapacity=4,
)
