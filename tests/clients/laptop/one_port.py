"""Uses a cluster in a container from the machine, from a sibling and from tasks. The argument is the container's network."""

import functools
import io
import json
import pathlib
import subprocess
import sys
import zipfile

import boto3
from harness import (
    BUSYBOX,
    ENDPOINT,
    MOUNTS,
    PORT,
    PROGRAM,
    ROLE,
    SMALL,
    await_empty_engine,
    container_of,
    curl,
    deploy,
    docker,
    forward,
    in_task,
    run,
    start,
    status,
    until,
    web_definition,
)

NETWORK = sys.argv[1]
WEB = f"http://web.elb.localhost:{PORT}"
WGET = ["busybox", "wget", "-qO-"]
BOOTSTRAP = """#!/bin/sh
api=http://$AWS_LAMBDA_RUNTIME_API/2018-06-01/runtime/invocation
while wget -S -O /dev/null "$api/next" 2>/tmp/head; do
    wget -qO /dev/null --post-data '{"statusCode": 200, "body": "function"}' "$api/$(sed -n 's/.*aws-request-id: //p' /tmp/head)/response"
done"""


def in_sibling(*command):
    return docker("exec", "sibling", *command)


def call(place, url, target, request):
    headers = ["--header", f"X-Amz-Target: {target}", "--header", "Content-Type: application/x-amz-json-1.0"]
    return json.loads(place(*WGET, *headers, "--post-data", json.dumps(request), url))


def in_web(*command):
    return in_task("web", *command)


def deploy_with_file_system():
    efs = boto3.client("efs")
    system = efs.create_file_system()["FileSystemId"]
    for subnet in boto3.client("ec2").describe_subnets()["Subnets"]:
        efs.create_mount_target(FileSystemId=system, SubnetId=subnet["SubnetId"])
    root = {"Path": "/app", "CreationInfo": {"OwnerUid": 1001, "OwnerGid": 1001, "Permissions": "750"}}
    point = efs.create_access_point(FileSystemId=system, RootDirectory=root)["AccessPointId"]
    volume = {"fileSystemId": system, "transitEncryption": "ENABLED", "authorizationConfig": {"accessPointId": point}}
    definition = web_definition("web", mountPoints=[{"sourceVolume": "files", "containerPath": "/files"}])
    return deploy(definition | {"taskRoleArn": ROLE, "volumes": [{"name": "files", "efsVolumeConfiguration": volume}]})


def an_access_point_belongs_to_its_owner():
    docker("exec", "--user=1001", container_of("web"), "sh", "-c", "echo kept >/files/note")


def targets_of_both_network_modes_answer_at_the_reported_url():
    deploy(web_definition("bridged", "bridge"))
    assert docker("exec", "drydock", "drydock", "service", "open", "web") == WEB
    assert until(lambda: curl(run(PROGRAM, "service", "open", "bridged"))) == "bridged"
    assert curl(WEB) == in_task("bridged", *WGET, WEB) == "web"
    assert WEB in curl("-H", "Accept: text/html", f"{ENDPOINT}/")
    assert f"dashboard: {ENDPOINT}/" in docker("logs", "drydock")


def the_ports_of_tasks_stay_on_loopback():
    assert docker("port", container_of("bridged"), "80").startswith("127.0.0.1:")


def applications_share_no_origin_with_drydock():
    by_path = f"{ENDPOINT}/_drydock/elb/web/"
    assert curl(by_path, WEB, f"{ENDPOINT}/_drydock/elb/bridged") == "web\nweb\nbridged"
    for header in ["User-Agent: Mozilla/5.0", "Sec-Fetch-Site: same-origin", f"Origin: {ENDPOINT}"]:
        assert status("-H", header, by_path) == 403, header
        assert status("-H", header, WEB) == 200, header
    assert status("-H", f"Origin: {WEB}", f"{ENDPOINT}/_drydock/health") == 403
    for host in [WEB, f"http://gone.elb.localhost:{PORT}"]:
        assert status(f"{host}/_drydock/health") == 404
    assert curl("--http2-prior-knowledge", WEB) == "web"
    in_web("sh", "-c", "busybox mkdir /www/cart; echo cart >/www/cart/index.html")
    assert curl("--location", f"{by_path}cart") == "cart"


def a_redirect_to_https_stays_on_the_port(balancer):
    elb = boto3.client("elbv2")
    arn = balancer["LoadBalancerArn"]
    certificate = boto3.client("acm").request_certificate(DomainName="shop.example")["CertificateArn"]
    certificates = [{"CertificateArn": certificate}]
    elb.create_listener(
        LoadBalancerArn=arn, Protocol="HTTPS", Port=443, Certificates=certificates, DefaultActions=balancer["Actions"]
    )
    redirect = {"Type": "redirect", "RedirectConfig": {"Protocol": "HTTPS", "Port": "443", "StatusCode": "HTTP_301"}}
    elb.create_listener(LoadBalancerArn=arn, Protocol="HTTP", Port=8080, DefaultActions=[redirect])
    pathlib.Path("root.pem").write_text(run(PROGRAM, "edge", "root-certificate"))
    assert until(lambda: curl("-L", "--cacert", "root.pem", f"http://web--8080.elb.localhost:{PORT}")) == "web"


def a_function_answers_at_its_url_and_behind_an_api():
    code = io.BytesIO()
    with zipfile.ZipFile(code, "w") as archive:
        entry = zipfile.ZipInfo("bootstrap")
        entry.external_attr = 0o100755 << 16
        archive.writestr(entry, BOOTSTRAP)
    functions = boto3.client("lambda")
    arn = functions.create_function(
        FunctionName="hello",
        Role=ROLE,
        Runtime="provided.al2023",
        Handler="a",
        Timeout=60,
        Code={"ZipFile": code.getvalue()},
    )["FunctionArn"]
    url = functions.create_function_url_config(FunctionName="hello", AuthType="NONE")["FunctionUrl"]
    api = boto3.client("apigatewayv2").create_api(Name="hello", ProtocolType="HTTP", Target=arn)["ApiEndpoint"]
    assert until(lambda: status(url) == 403)
    assert status(api) == 500
    allow = functools.partial(functions.add_permission, FunctionName="hello")
    allow(StatementId="api", Action="lambda:InvokeFunction", Principal="apigateway.amazonaws.com")
    allow(StatementId="url", Action="lambda:InvokeFunctionUrl", Principal="*", FunctionUrlAuthType="NONE")
    assert until(lambda: curl(url)) == curl(api) == in_web(*WGET, api) == "function"


def urls_from_the_machine_work_in_tasks_and_builds():
    queue = boto3.client("sqs").create_queue(QueueName="jobs")["QueueUrl"]
    assert "MessageId" in call(in_web, queue, "AmazonSQS.SendMessage", {"QueueUrl": queue, "MessageBody": "a"})
    s3 = boto3.client("s3")
    s3.create_bucket(Bucket="files")
    s3.put_object(Bucket="files", Key="note", Body=b"object")
    assert in_web(*WGET, s3.generate_presigned_url("get_object", {"Bucket": "files", "Key": "note"})) == "object"
    assert status(in_web("sh", "-c", "echo $AWS_ENDPOINT_URL/_drydock/health")) == 200

    registry = boto3.client("ecr").create_repository(repositoryName="app")["repository"]["repositoryUri"].split("/")[0]
    buildspec = {
        "version": 0.2,
        "phases": {"build": {"commands": [f"busybox wget -qO- http://{registry}/v2/app/tags/list"]}},
    }
    builds = boto3.client("codebuild")
    builds.create_project(
        name="app",
        serviceRole=ROLE,
        artifacts={"type": "NO_ARTIFACTS"},
        source={"type": "NO_SOURCE", "buildspec": json.dumps(buildspec)},
        environment={"type": "LINUX_CONTAINER", "computeType": "BUILD_GENERAL1_SMALL", "image": BUSYBOX},
    )
    ids = [builds.start_build(projectName="app")["build"]["id"]]
    until(lambda: builds.batch_get_builds(ids=ids)["builds"][0]["buildComplete"])
    assert builds.batch_get_builds(ids=ids)["builds"][0]["buildStatus"] == "SUCCEEDED"


def outputs_and_exports_have_the_published_port():
    output = {"Value": {"Ref": "Queue"}, "Export": {"Name": "queue"}}
    template = {"Resources": {"Queue": {"Type": "AWS::SQS::Queue"}}, "Outputs": {"Url": output}}
    stacks = boto3.client("cloudformation")
    stacks.create_stack(StackName="queue", TemplateBody=json.dumps(template))
    url = until(lambda: stacks.list_exports()["Exports"])[0]["Value"]
    assert f":{PORT}/" in url
    assert until(lambda: stacks.describe_stacks()["Stacks"][0].get("Outputs"))[0]["OutputValue"] == url
    assert url in run(PROGRAM, "stack", "list", "-o", "json")


def a_server_in_a_task_keeps_the_published_number():
    in_task("bridged", "busybox", "httpd", "-h", "/www", "-p", f"127.0.0.1:{PORT}")
    assert in_task("bridged", *WGET, ENDPOINT) == "bridged"


def a_sibling_gets_addresses_that_work_for_it():
    link = "--link=drydock" if NETWORK == "bridge" else f"--network={NETWORK}"
    docker("run", "-d", "--name=sibling", link, BUSYBOX, "busybox", "httpd", "-f", "-h", "/")
    endpoint = "http://drydock:4566"
    queue = call(in_sibling, endpoint, "AmazonSQS.GetQueueUrl", {"QueueName": "jobs"})["QueueUrl"]
    for place in [in_sibling, in_web]:
        assert "MessageId" in call(place, queue, "AmazonSQS.SendMessage", {"QueueUrl": queue, "MessageBody": "b"})
    assert in_sibling(*WGET, f"{endpoint}/_drydock/elb/web/") == "web"
    signature = "Authorization: AWS4-HMAC-SHA256 Credential=any/20260101/us-east-1/s3/aws4_request"
    assert (
        in_sibling(*WGET, "--header", "Host: files.drydock:4566", "--header", signature, f"{endpoint}/note") == "object"
    )
    repositories = call(in_sibling, endpoint, "AmazonEC2ContainerRegistry_V20150921.DescribeRepositories", {})
    image = repositories["repositories"][0]["repositoryUri"]
    docker("tag", BUSYBOX, image)
    docker("push", image)
    if NETWORK != "bridge":
        # The sibling's web server stands in for another emulator.
        assert curl("-H", signature.replace("/s3/", "/glue/"), f"{ENDPOINT}/etc/hostname") == in_sibling(
            "cat", "/etc/hostname"
        )
    docker("rm", "--force", "sibling")


def a_service_is_forwarded_without_ecs_exec():
    for name in ["web", "bridged"]:
        with forward(name) as address:
            assert curl(address, address) == f"{name}\n{name}"


def a_task_in_the_hosts_network_opens_no_other_port_of_the_machine():
    boto3.client("ecs").register_task_definition(
        **web_definition("host", "host", command=["sleep", "999"], portMappings=[])
    )
    task = json.loads(run(PROGRAM, "task", "run", "host", "--wait=running", "-o", "json"))["tasks"][0]["taskArn"]
    refusal = subprocess.run(
        [PROGRAM, "forward", task, f"--remote-port={PORT}"], capture_output=True, timeout=60, check=False
    )
    assert b"doesn't map port" in refusal.stderr, refusal


def tasks_resolve_new_names_after_a_kill(balancer):
    docker("kill", "drydock")
    docker("start", "drydock")
    assert until(lambda: curl(WEB)) == "web"
    route53 = boto3.client("route53")
    vpc = {"VPCRegion": "us-east-1", "VPCId": balancer["VpcId"]}
    zone = route53.create_hosted_zone(Name="shop.test", CallerReference="a", VPC=vpc)["HostedZone"]["Id"]
    alias = {
        "HostedZoneId": balancer["CanonicalHostedZoneId"],
        "DNSName": balancer["DNSName"],
        "EvaluateTargetHealth": False,
    }
    change = {"Action": "CREATE", "ResourceRecordSet": {"Name": "new.shop.test", "Type": "A", "AliasTarget": alias}}
    route53.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": [change]})
    assert until(lambda: in_web(*WGET, "http://new.shop.test")) == "web"
    assert in_web("cat", "/files/note") == "kept"


def nothing_is_left_behind():
    if NETWORK == "bridge":
        # Here both containers are killed at once, so a third has to clean up.
        containers = ["drydock", docker("ps", "--quiet", "--filter=label=drydock.inner")]
        docker("kill", "--signal=STOP", *containers)
        docker("rm", "--force", *containers)
        docker("create", "--label=drydock.front=gone", "drydock")
        assert "removed container" in docker("run", "--rm", *MOUNTS, "drydock", "up", "--clean")
    else:
        docker("rm", "--force", "drydock")
    await_empty_engine()
    until(lambda: not docker("volume", "ls", "--quiet"))
    assert not list(pathlib.Path("/var/lib/drydock").iterdir())


if NETWORK == "bridge":
    # With port 80, a load balancer's DNS name is a name.
    options = ["--publish=127.0.0.1:80:4566"]
else:
    docker("network", "create", NETWORK)
    options = [f"--network={NETWORK}"]
start(
    *SMALL, f"--engine-image=provided.al2023={BUSYBOX}", "--fallback-endpoint=glue=http://sibling:80", options=options
)
docker("exec", "drydock", "drydock", "container-health")
web = deploy_with_file_system()
assert web["DNSName"].endswith(".localhost") == (NETWORK == "bridge")
assert until(lambda: curl("--connect-to", f"::127.0.0.1:{PORT}", web["DNSName"])) == "web"
an_access_point_belongs_to_its_owner()
targets_of_both_network_modes_answer_at_the_reported_url()
the_ports_of_tasks_stay_on_loopback()
applications_share_no_origin_with_drydock()
a_redirect_to_https_stays_on_the_port(web)
a_function_answers_at_its_url_and_behind_an_api()
urls_from_the_machine_work_in_tasks_and_builds()
outputs_and_exports_have_the_published_port()
a_server_in_a_task_keeps_the_published_number()
a_sibling_gets_addresses_that_work_for_it()
a_service_is_forwarded_without_ecs_exec()
a_task_in_the_hosts_network_opens_no_other_port_of_the_machine()
tasks_resolve_new_names_after_a_kill(web)
nothing_is_left_behind()
