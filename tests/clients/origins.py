"""Uses each kind of origin through one distribution. A second run, with the argument `later`, finds that distribution again."""

import json
import socket
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import boto3
from fronts import ALL_VIEWER, CACHING_DISABLED, CACHING_OPTIMIZED, PORT, Browser, cloudfront, elb, listed, s3, until

ALL_VIEWER_EXCEPT_HOST = "b689b0a8-53d0-40ab-baf2-68738e2966ac"
KEY, ACCEPT = "dGhlIHNhbXBsZSBub25jZQ==", "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
RELEASED = threading.Event()


class Target(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.headers["Upgrade"] == "websocket" and self.headers["Sec-WebSocket-Key"] == KEY:
            return self.echo()
        if self.path == "/slow":
            RELEASED.wait(60)
        self.send_response(503 if self.path == "/group/spare" else 200)
        self.send_header("Content-Length", "6")
        self.end_headers()
        return self.wfile.write(b"target")

    def echo(self):
        self.send_response(101)
        for name, value in {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Accept": ACCEPT}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(self.rfile.readline())
        self.close_connection = True

    def log_message(self, *_):
        pass


def create_load_balancer():
    server = ThreadingHTTPServer(("127.0.0.1", 0), Target)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    subnets = [subnet["SubnetId"] for subnet in boto3.client("ec2").describe_subnets()["Subnets"]]
    balancer = elb.create_load_balancer(Name="web", Subnets=subnets)["LoadBalancers"][0]
    groups = elb.create_target_group(Name="web", Protocol="HTTP", Port=server.server_port, VpcId=balancer["VpcId"], TargetType="ip")
    group = groups["TargetGroups"][0]["TargetGroupArn"]
    elb.register_targets(TargetGroupArn=group, Targets=[{"Id": "127.0.0.1", "AvailabilityZone": "all"}])
    forward = [{"Type": "forward", "TargetGroupArn": group}]
    elb.create_listener(LoadBalancerArn=balancer["LoadBalancerArn"], Protocol="HTTP", Port=80, DefaultActions=forward)
    return balancer["DNSName"]


def create_api():
    gateway = boto3.client("apigateway")
    api = gateway.create_rest_api(name="api")
    resource = gateway.create_resource(restApiId=api["id"], parentId=api["rootResourceId"], pathPart="{proxy+}")
    method = {"restApiId": api["id"], "resourceId": resource["id"], "httpMethod": "GET"}
    gateway.put_method(**method, authorizationType="NONE")
    gateway.put_integration(**method, type="MOCK", requestTemplates={"application/json": '{"statusCode": 200}'})
    gateway.put_method_response(**method, statusCode="200")
    gateway.put_integration_response(**method, statusCode="200", responseTemplates={"application/json": "api"})
    gateway.create_deployment(restApiId=api["id"], stageName="live")
    return f"{api['id']}.execute-api.us-east-1.amazonaws.com"


def create_bucket():
    s3.create_bucket(Bucket="spare")
    s3.delete_public_access_block(Bucket="spare")
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Principal": "*", "Resource": "arn:aws:s3:::spare/*"}
    s3.put_bucket_policy(Bucket="spare", Policy=json.dumps({"Statement": [statement]}))
    for key in ["group/spare", "cached"]:
        s3.put_object(Bucket="spare", Key=key, Body=b"bucket")
    return "spare.s3.amazonaws.com"


def create_distribution():
    connection = {"HTTPPort": 80, "HTTPSPort": 443, "OriginProtocolPolicy": "http-only"}
    balancer = create_load_balancer()
    origins = listed(
        {"Id": "web", "DomainName": balancer, "CustomOriginConfig": connection},
        {"Id": "impatient", "DomainName": balancer, "CustomOriginConfig": connection | {"OriginReadTimeout": 1}},
        {"Id": "api", "DomainName": create_api(), "OriginPath": "/live", "CustomOriginConfig": connection | {"OriginProtocolPolicy": "https-only"}},
        {"Id": "spare", "DomainName": create_bucket(), "S3OriginConfig": {"OriginAccessIdentity": ""}},
    )
    group = {"Id": "group", "FailoverCriteria": {"StatusCodes": listed(503)}, "Members": listed({"OriginId": "web"}, {"OriginId": "spare"})}
    uncached = {"ViewerProtocolPolicy": "allow-all", "CachePolicyId": CACHING_DISABLED}
    config = {
        "CallerReference": "origins",
        "Comment": "",
        "Enabled": True,
        "Origins": origins,
        "OriginGroups": listed(group),
        "DefaultCacheBehavior": uncached | {"TargetOriginId": "web", "OriginRequestPolicyId": ALL_VIEWER},
        "CacheBehaviors": listed(
            uncached | {"PathPattern": "/slow", "TargetOriginId": "impatient"},
            uncached | {"PathPattern": "/group/*", "TargetOriginId": "group"},
            uncached | {"PathPattern": "/api/host", "TargetOriginId": "api", "OriginRequestPolicyId": ALL_VIEWER},
            uncached | {"PathPattern": "/api/*", "TargetOriginId": "api", "OriginRequestPolicyId": ALL_VIEWER_EXCEPT_HOST},
            uncached | {"PathPattern": "/cached", "TargetOriginId": "spare", "CachePolicyId": CACHING_OPTIMIZED},
        ),
    }
    return cloudfront.create_distribution(DistributionConfig=config)["Distribution"]


def a_websocket_carries_bytes_both_ways(browser):
    headers = f"Host: {browser.host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {KEY}"
    with socket.create_connection(("127.0.0.1", PORT), timeout=60) as connection, connection.makefile("rb") as incoming:
        connection.sendall(f"GET /socket HTTP/1.1\r\n{headers}\r\n\r\n".encode())
        head = b"".join(iter(lambda: incoming.readline().strip(), b"")).decode()
        assert head.startswith("HTTP/1.1 101") and ACCEPT in head, head
        connection.sendall(b"ping\n")
        assert incoming.readline() == b"ping\n"


def every_origin_answers(browser):
    until(lambda: browser.get("/").body == b"target")
    assert [browser.get(path).body for path in ["/group/a", "/group/spare", "/cached"]] == [b"target", b"bucket", b"bucket"]
    until(lambda: browser.get("/api/a").body == b"api")
    assert browser.get("/api/host").status == 403
    assert browser.get("/slow").status == 504
    RELEASED.set()
    a_websocket_carries_bytes_both_ways(browser)


def the_cache_lasts_until_it_is_invalidated(distribution):
    browser = Browser(distribution)
    s3.put_object(Bucket="spare", Key="cached", Body=b"changed")
    until(lambda: browser.get("/cached").status == 200)
    assert browser.get("/cached").body == b"bucket"
    cloudfront.create_invalidation(DistributionId=distribution["Id"], InvalidationBatch={"CallerReference": "1", "Paths": listed("/cached")})
    until(lambda: browser.get("/cached").body == b"changed")


if sys.argv[1:] == ["later"]:
    the_cache_lasts_until_it_is_invalidated(*cloudfront.list_distributions()["DistributionList"]["Items"])
else:
    every_origin_answers(Browser(create_distribution()))
