"""Uses a distribution in front of a bucket and of a load balancer that signs users in, and sends mail."""

import base64
import copy
import http.client
import json
import os
import secrets
import threading
import time
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import ClassVar

import boto3

PORT = urllib.parse.urlsplit(os.environ["AWS_ENDPOINT_URL"]).port
CACHING_OPTIMIZED = "658327ea-f89d-4fab-a63d-7e88639e58f6"
CACHING_DISABLED = "4135ea2d-6df8-44a3-9df3-4b5a84be39ad"
ALL_VIEWER = "216adef6-5c7f-47e4-b989-5492eafa07d3"
cloudfront, elb, s3 = (boto3.client(name) for name in ["cloudfront", "elbv2", "s3"])


class Server(BaseHTTPRequestHandler):
    """Plays the identity provider and the target. The code `brief` gets an access token that has expired at once.

    A refresh token works only once.
    """

    refresh_tokens: ClassVar[set[str]] = set()

    def reply(self, status, document):
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        is_client = form.get("client_secret") == "hunter2" or self.headers["Authorization"] == "Basic c2hvcDpodW50ZXIy"
        grant = form.get("code") or ("renewed" if form["refresh_token"] in self.refresh_tokens else "wrong")
        self.refresh_tokens.discard(form.get("refresh_token"))
        if not is_client or grant == "wrong":
            return self.reply(400, {"error": "invalid_grant"})
        claims = {"iss": ISSUER, "aud": "shop", "sub": "ann", "exp": int(time.time()) + 60}
        id_token = f"e30.{base64.urlsafe_b64encode(json.dumps(claims).encode()).decode().rstrip('=')}.c2ln"
        tokens = {"access_token": grant, "token_type": "Bearer", "id_token": id_token, "refresh_token": secrets.token_hex()}
        self.refresh_tokens.add(tokens["refresh_token"])
        return self.reply(200, tokens | {"expires_in": 0 if grant == "brief" else 3600})

    def do_GET(self):
        headers = {name.lower(): value for name, value in self.headers.items()}
        self.reply(200, {"sub": "ann", "name": "Ann"} if self.path == "/userinfo" else headers | {"id": secrets.token_hex()})

    def log_message(self, *_):
        pass


SERVER = ThreadingHTTPServer(("127.0.0.1", 0), Server)
ISSUER = f"http://127.0.0.1:{SERVER.server_port}"
threading.Thread(target=SERVER.serve_forever, daemon=True).start()


class Browser:
    def __init__(self, distribution):
        self.host = f"{distribution['DomainName'].split('.')[0]}.cloudfront.localhost:{PORT}"
        self.cookies = {}

    def get(self, path, **headers):
        connection = http.client.HTTPConnection("127.0.0.1", PORT, timeout=60)
        cookies = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        connection.request("GET", path, headers={"Host": self.host, "Cookie": cookies} | headers)
        response = connection.getresponse()
        response.body = response.read()
        self.cookies.update(cookie.split(";")[0].split("=", 1) for cookie in response.headers.get_all("Set-Cookie", []))
        return response

    def sign_in(self, code):
        location = self.get("/api/a?b").headers["Location"]
        query = dict(urllib.parse.parse_qsl(location.removeprefix(f"{ISSUER}/authorize?")))
        assert query["redirect_uri"] == f"http://{self.host}/oauth2/idpresponse", location
        return self.get(f"/oauth2/idpresponse?code={code}&state={query['state']}")


def until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def listed(*items):
    return {"Quantity": len(items), "Items": list(items)}


def create_load_balancer():
    subnets = [subnet["SubnetId"] for subnet in boto3.client("ec2").describe_subnets()["Subnets"]]
    balancer = elb.create_load_balancer(Name="api", Subnets=subnets)["LoadBalancers"][0]
    groups = elb.create_target_group(Name="api", Protocol="HTTP", Port=SERVER.server_port, VpcId=balancer["VpcId"], TargetType="ip")
    forward = {"Type": "forward", "Order": 2, "TargetGroupArn": groups["TargetGroups"][0]["TargetGroupArn"]}
    elb.register_targets(TargetGroupArn=forward["TargetGroupArn"], Targets=[{"Id": "127.0.0.1", "AvailabilityZone": "all"}])
    endpoints = {"AuthorizationEndpoint": "authorize", "TokenEndpoint": "token", "UserInfoEndpoint": "userinfo"}
    config = {name: f"{ISSUER}/{path}" for name, path in endpoints.items()} | {"Issuer": ISSUER, "ClientId": "shop", "ClientSecret": "hunter2"}
    certificate = boto3.client("acm").request_certificate(DomainName="shop.test", ValidationMethod="DNS")["CertificateArn"]
    listener = elb.create_listener(
        LoadBalancerArn=balancer["LoadBalancerArn"],
        Protocol="HTTPS",
        Port=443,
        Certificates=[{"CertificateArn": certificate}],
        DefaultActions=[{"Type": "authenticate-oidc", "Order": 1, "AuthenticateOidcConfig": config}, forward],
    )["Listeners"][0]
    assert "hunter2" not in str(listener)
    is_public = [{"Field": "path-pattern", "Values": ["/public/*"]}]
    elb.create_rule(ListenerArn=listener["ListenerArn"], Priority=1, Conditions=is_public, Actions=[forward])
    return balancer["DNSName"]


def create_distribution(name, api, request_policy):
    control = {"Name": name, "SigningProtocol": "sigv4", "SigningBehavior": "always", "OriginAccessControlOriginType": "s3"}
    control = cloudfront.create_origin_access_control(OriginAccessControlConfig=control)["OriginAccessControl"]["Id"]
    page = {"Id": "page", "DomainName": "page.s3.amazonaws.com", "OriginAccessControlId": control}
    connection = {"HTTPPort": 80, "HTTPSPort": 443, "OriginProtocolPolicy": "https-only"}
    cached = {"ViewerProtocolPolicy": "redirect-to-https", "CachePolicyId": CACHING_OPTIMIZED}
    uncached = cached | {"TargetOriginId": "api", "CachePolicyId": CACHING_DISABLED, "OriginRequestPolicyId": request_policy}
    behaviors = [uncached | {"PathPattern": pattern} for pattern in ["/api/*", "/oauth2/*"]]
    config = {
        "CallerReference": name,
        "Comment": "",
        "Enabled": True,
        "DefaultRootObject": "index.html",
        "Origins": listed(page, {"Id": "api", "DomainName": api, "CustomOriginConfig": connection}),
        "DefaultCacheBehavior": cached | {"TargetOriginId": "page"},
        "CacheBehaviors": listed(*behaviors, cached | {"PathPattern": "/public/*", "TargetOriginId": "api"}),
        "CustomErrorResponses": listed({"ErrorCode": 403, "ResponsePagePath": "/index.html", "ResponseCode": "404"}),
    }
    distribution = cloudfront.create_distribution(DistributionConfig=config)["Distribution"]
    until(lambda: Browser(distribution).get("/api/").status == 302)
    return distribution


def objects_are_private_and_cached_until_they_are_invalidated(distribution):
    browser, large = Browser(distribution), secrets.token_bytes(9_000_000)
    s3.put_object(Bucket="page", Key="index.html", Body=b"first")
    s3.put_object(Bucket="page", Key="a b", Body=large)
    assert browser.get("/").status == 403
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Principal": {"Service": "cloudfront.amazonaws.com"}}
    statement |= {"Resource": "arn:aws:s3:::page/*", "Condition": {"StringEquals": {"AWS:SourceArn": distribution["ARN"]}}}
    s3.put_bucket_policy(Bucket="page", Policy=json.dumps({"Statement": [statement]}))
    assert browser.get("/").body == b"first"
    s3.put_object(Bucket="page", Key="index.html", Body=b"second")
    hit, missing = browser.get("/"), browser.get("/missing")
    assert (hit.body, hit.headers["X-Cache"], missing.status, missing.body) == (b"first", "Hit from cloudfront", 404, b"first")
    cloudfront.create_invalidation(DistributionId=distribution["Id"], InvalidationBatch={"CallerReference": "1", "Paths": listed("/*")})
    until(lambda: browser.get("/").body == b"second")
    assert browser.get("/a%20b").body == large
    assert browser.get("/a%20b", Range="bytes=5000000-5000009").body == large[5_000_000:5_000_010]
    until(lambda: browser.get("/public/a").status == 200)
    assert browser.get("/public/a").body == browser.get("/public/a").body != browser.get("/public/b").body


def a_user_signs_in(distribution):
    browser = Browser(distribution)
    assert browser.sign_in("wrong").status == 561
    assert browser.sign_in("brief").headers["Location"] == f"http://{browser.host}/api/a?b"
    before, other_tab = dict(browser.cookies), copy.deepcopy(browser)
    seen = json.loads(browser.get("/api/a", **{"X-Amzn-Oidc-Identity": "admin"}).body)
    assert other_tab.get("/api/b").status == 200
    assert (seen["x-amzn-oidc-identity"], seen["x-amzn-oidc-accesstoken"], seen["host"]) == ("ann", "renewed", distribution["DomainName"])
    header, claims = (json.loads(base64.urlsafe_b64decode(part)) for part in seen["x-amzn-oidc-data"].split(".")[:2])
    assert (header["alg"], header["client"], claims["name"]) == ("ES256", "shop", "Ann") and browser.cookies != before
    assert b"BEGIN PUBLIC KEY" in browser.get(f"/_drydock/public-keys/{header['kid']}", Host=f"127.0.0.1:{PORT}").body
    assert Browser(distribution).get("/api/a").status == 302
    browser.cookies["AWSELBAuthSessionCookie-0"] = browser.cookies["AWSELBAuthSessionCookie-0"].swapcase()
    assert browser.get("/api/a").status == 302


def a_policy_without_cookies_breaks_the_sign_in(api):
    config = {
        "Name": "no-cookies",
        "HeadersConfig": {"HeaderBehavior": "allViewer"},
        "CookiesConfig": {"CookieBehavior": "none"},
        "QueryStringsConfig": {"QueryStringBehavior": "all"},
    }
    policy = cloudfront.create_origin_request_policy(OriginRequestPolicyConfig=config)["OriginRequestPolicy"]["Id"]
    browser = Browser(create_distribution("broken", api, policy))
    assert browser.sign_in("right").status == 401
    assert browser.get("/").status == 403, "the bucket's policy names only the other distribution"


def the_html_of_mail_is_inert(browser):
    message = {"Subject": {"Data": "<i>Welcome"}, "Body": {"Html": {"Data": "<script>1</script><link rel=preconnect href=//a.test>"}}}
    destination = {"ToAddresses": ["ann@shop.test"]}
    boto3.client("ses").send_raw_email(RawMessage={"Data": "From: shop@shop.test\r\nTo: bob@shop.test\r\nSubject: Raw\r\n\r\nhello"})
    sent = boto3.client("sesv2").send_email(FromEmailAddress="shop@shop.test", Destination=destination, Content={"Simple": message})
    dashboard = {"Host": f"127.0.0.1:{PORT}", "Accept": "text/html"}
    until(lambda: b"&lt;i&gt;Welcome" in browser.get("/_drydock/mail", **dashboard).body)
    page = browser.get(f"/_drydock/mail/html?mail={sent['MessageId']}", **dashboard)
    policy = page.headers["Content-Security-Policy"]
    assert page.status == 200 and b"<link" not in page.body, page.body
    assert policy.startswith("sandbox") and "default-src 'none'" in policy and "script" not in policy


if __name__ == "__main__":
    s3.create_bucket(Bucket="page")
    api = create_load_balancer()
    distribution = create_distribution("site", api, ALL_VIEWER)
    objects_are_private_and_cached_until_they_are_invalidated(distribution)
    a_user_signs_in(distribution)
    a_policy_without_cookies_breaks_the_sign_in(api)
    the_html_of_mail_is_inert(Browser(distribution))
