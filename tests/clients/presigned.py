"""Uses boto3's presigned URLs and forms at a port that requires signatures."""

import time
from http import HTTPStatus
from typing import Any

import boto3
import urllib3
from botocore.config import Config

HTTP = urllib3.PoolManager()
OBJECT = {"Bucket": "shop", "Key": "in/a b+é"}


def check_urls(s3: Any) -> None:
    parameters = {**OBJECT, "ContentType": "text/plain"}
    put = s3.generate_presigned_url("put_object", parameters)
    get = s3.generate_presigned_url("get_object", OBJECT)
    expiring = s3.generate_presigned_url("get_object", OBJECT, ExpiresIn=1)
    plain = {"Content-Type": "text/plain"}
    assert HTTP.request("PUT", put, body=b"one", headers=plain).status == HTTPStatus.OK
    for method, url, headers in [
        ("PUT", put, {"Content-Type": "text/html"}),
        ("PUT", put, {**plain, "x-amz-acl": "public-read"}),
        ("PUT", put + "&x-amz-acl=public-read", plain),
        ("PUT", put.replace("/in/", "/out/"), plain),
        ("DELETE", get, {}),
        ("GET", get + "&tagging", {}),
        ("GET", get.split("?")[0], {}),
    ]:
        response = HTTP.request(method, url, headers=headers)
        assert response.status == HTTPStatus.FORBIDDEN, (method, url, response.data)
    deadline = time.monotonic() + 30
    while b"Request has expired" not in HTTP.request("GET", expiring).data:
        assert time.monotonic() < deadline, "the URL never expires"
        time.sleep(0.1)
    assert HTTP.request("GET", get).data == b"one"


def check_forms(s3: Any) -> None:
    sizes = ["content-length-range", 1, 300_000]
    form = s3.generate_presigned_post("shop", "in/${filename}", Conditions=[sizes])
    other_policy = s3.generate_presigned_post("shop", "in/b")["fields"]["policy"]
    content = b"\r\n-" * 100_000
    for changes, file, expected in [
        ({}, content, b""),
        ({}, content + b"!", b"EntityTooLarge"),
        ({"key": "out/b"}, b"x", b"Policy Condition failed"),
        ({"acl": "public-read"}, b"x", b"Extra input fields"),
        ({"policy": other_policy}, b"x", b"SignatureDoesNotMatch"),
    ]:
        fields = {**form["fields"], **changes, "file": ("b", file)}
        response = HTTP.request("POST", form["url"], fields=fields)
        assert expected in response.data, (changes, response.data)
    assert s3.get_object(Bucket="shop", Key="in/b")["Body"].read() == content


def main() -> None:
    session = boto3.Session("AKIAANN", "hers", region_name="us-east-1")
    owner = session.client("s3")
    owner.create_bucket(Bucket="shop")
    # Without a named version, boto3 presigns in version 2 for this region.
    for s3 in [owner, session.client("s3", config=Config(signature_version="s3v4"))]:
        check_urls(s3)
        check_forms(s3)
        owner.delete_object(Bucket="shop", Key="in/b")


if __name__ == "__main__":
    main()
