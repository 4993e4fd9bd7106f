#!/usr/bin/env python3
"""bodies.py fill URL REGION, or dump URL PROGRAM: the data that 57737d3c was the first to store. These are items and records whose bodies are in
`bodies.sqlite`, a distribution that serves a private bucket, and held mail. DRYDOCK_ENDPOINT names the cluster for `dump`.
"""

import hashlib
import json
import subprocess
import sys
import time
import urllib.parse
from functools import cache
from http.client import HTTPConnection

import boto3
from botocore.config import Config

mode, url = sys.argv[1:3]
# The first region is filled before clients.py, so it is in the snapshot. The second is filled last, so it is only in the log.
REGIONS = ("ap-south-1", "ap-southeast-2")
COUNT = 100  # With 30 KB each, this is more than a controller keeps in memory.


@cache
def client(service, region):
    config = Config(retries={"max_attempts": 8}, s3={"addressing_style": "path"})
    return boto3.client(
        service,
        endpoint_url=url,
        region_name=region,
        aws_access_key_id="any",
        aws_secret_access_key="any",
        config=config,
    )


def aws(service):
    return client(service, region)


def body(number):
    return hashlib.sha256(f"{region} {number}".encode()).hexdigest() * 470


def digest(texts):
    return {"count": len(texts), "sha256": hashlib.sha256("".join(texts).encode()).hexdigest()}


def fill():
    keys = [("owner", "S", "HASH"), ("number", "N", "RANGE")]
    aws("dynamodb").create_table(
        TableName="scans",
        BillingMode="PAY_PER_REQUEST",
        KeySchema=[{"AttributeName": n, "KeyType": k} for n, _, k in keys],
        AttributeDefinitions=[{"AttributeName": n, "AttributeType": t} for n, t, _ in keys],
    )
    aws("kinesis").create_stream(StreamName="frames", ShardCount=1)
    aws("dynamodb").get_waiter("table_exists").wait(TableName="scans", WaiterConfig={"Delay": 1})
    aws("kinesis").get_waiter("stream_exists").wait(StreamName="frames", WaiterConfig={"Delay": 1})
    for number in range(COUNT):
        aws("dynamodb").put_item(
            TableName="scans", Item={"owner": {"S": "a"}, "number": {"N": str(number)}, "text": {"S": body(number)}}
        )
        aws("kinesis").put_record(StreamName="frames", PartitionKey="a", Data=body(number).encode())
    aws("dynamodb").delete_item(TableName="scans", Key={"owner": {"S": "a"}, "number": {"N": "7"}})

    bucket = f"pages-{region}"
    aws("s3").create_bucket(Bucket=bucket, CreateBucketConfiguration={"LocationConstraint": region})
    aws("s3").put_object(Bucket=bucket, Key="index.html", Body=f"the page of {region}".encode())
    control = aws("cloudfront").create_origin_access_control(
        OriginAccessControlConfig={
            "Name": bucket,
            "SigningProtocol": "sigv4",
            "SigningBehavior": "always",
            "OriginAccessControlOriginType": "s3",
        }
    )["OriginAccessControl"]["Id"]
    origin = {
        "Id": "pages",
        "DomainName": f"{bucket}.s3.{region}.amazonaws.com",
        "OriginAccessControlId": control,
        "S3OriginConfig": {"OriginAccessIdentity": ""},
    }
    arn = aws("cloudfront").create_distribution(
        DistributionConfig={
            "CallerReference": bucket,
            "Comment": region,
            "Enabled": True,
            "DefaultRootObject": "index.html",
            "Origins": {"Quantity": 1, "Items": [origin]},
            "DefaultCacheBehavior": {
                "TargetOriginId": "pages",
                "ViewerProtocolPolicy": "allow-all",
                "CachePolicyId": "658327ea-f89d-4fab-a63d-7e88639e58f6",
            },
        }
    )["Distribution"]["ARN"]
    aws("s3").put_bucket_policy(
        Bucket=bucket,
        Policy=json.dumps(
            {
                "Version": "2012-10-17",
                "Statement": [
                    {
                        "Effect": "Allow",
                        "Action": "s3:GetObject",
                        "Principal": {"Service": "cloudfront.amazonaws.com"},
                        "Resource": f"arn:aws:s3:::{bucket}/*",
                        "Condition": {"StringEquals": {"AWS:SourceArn": arn}},
                    }
                ],
            }
        ),
    )
    aws("ses").send_email(
        Source="shop@example.com",
        Destination={"ToAddresses": ["ann@example.com"]},
        Message={"Subject": {"Data": f"Welcome to {region}"}, "Body": {"Text": {"Data": "Your account is ready."}}},
    )


def records():
    shard = aws("kinesis").list_shards(StreamName="frames")["Shards"][0]["ShardId"]
    at, found = (
        aws("kinesis").get_shard_iterator(StreamName="frames", ShardId=shard, ShardIteratorType="TRIM_HORIZON")[
            "ShardIterator"
        ],
        [],
    )
    while (page := aws("kinesis").get_records(ShardIterator=at))["Records"]:
        at, found = page["NextShardIterator"], found + [record["Data"].decode() for record in page["Records"]]
    return found


def page(domain):
    """An edge gets its table a moment after the start."""
    address = urllib.parse.urlsplit(url)
    for _ in range(60):
        connection = HTTPConnection(address.hostname, address.port, timeout=20)
        connection.request("GET", "/", headers={"Host": domain.replace(".net", f".localhost:{address.port}")})
        response = connection.getresponse()
        if response.status == 200:
            break
        time.sleep(1)
    return [response.status, response.read().decode()]


def dump():
    pages = (
        aws("dynamodb")
        .get_paginator("query")
        .paginate(
            TableName="scans",
            KeyConditionExpression="#o = :o",
            ExpressionAttributeNames={"#o": "owner"},
            ExpressionAttributeValues={":o": {"S": "a"}},
        )
    )
    (distribution,) = [
        item
        for item in aws("cloudfront").list_distributions()["DistributionList"]["Items"]
        if item["Comment"] == region
    ]
    mail = subprocess.run(
        [sys.argv[3], "mail", "show", "--region", region, "--output", "json"],
        capture_output=True,
        text=True,
        check=True,
    ).stdout
    return {
        "items": digest([item["text"]["S"] for part in pages for item in part["Items"]]),
        "frames": digest(records()),
        "distribution": aws("cloudfront").get_distribution_config(Id=distribution["Id"])["DistributionConfig"],
        "page": page(distribution["DomainName"]),
        "mail": json.loads(mail),
    }


if mode == "fill":
    region = sys.argv[3]
    fill()
else:
    answers = {}
    for region in REGIONS:
        answers[region] = dump()
    print(json.dumps(answers, indent=1, sort_keys=True))
