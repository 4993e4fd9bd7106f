"""Uses the libraries that applications bring, with nothing but the endpoint and the credentials that its task gets."""

import asyncio
import os
import urllib.error
import urllib.request

import boto3
import httpx
import sqs_extended_client  # noqa: F401 - the import extends boto3's clients
from aiodynamo.client import Client
from aiodynamo.credentials import Credentials
from aiodynamo.expressions import F
from aiodynamo.http.httpx import HTTPX
from aiodynamo.operations import Get
from aws_lambda_powertools import Metrics
from aws_lambda_powertools.metrics import MetricResolution, MetricUnit
from aws_lambda_powertools.utilities import parameters
from django.conf import settings
from django.core.files.base import ContentFile
from storages.backends.s3 import S3Storage
from yarl import URL

s3 = boto3.client("s3")


def status_as_image(url: str) -> int:
    """Asks as a browser does for a page of another site that sends no Referer, which is Django's default."""
    request = urllib.request.Request(url, headers={"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "image"})
    try:
        return int(urllib.request.urlopen(request).status)
    except urllib.error.HTTPError as error:
        return error.code


def django_stores_an_image_that_only_its_presigned_url_shows() -> None:
    settings.configure()
    storage = S3Storage(bucket_name="shop")
    name = storage.save("avatars/ann.png", ContentFile(b"image"))
    assert storage.open(name).read() == b"image"
    url = storage.url(name)
    assert (status_as_image(url), status_as_image(url.split("?")[0])) == (200, 403), url
    storage.delete(name)


def a_large_message_passes_through_s3_and_is_deleted() -> None:
    sqs = boto3.client("sqs")
    sqs.large_payload_support, sqs.use_legacy_attribute, sqs.delete_payload_from_s3 = "shop", False, True
    queue, body = {"QueueUrl": sqs.get_queue_url(QueueName="jobs")["QueueUrl"]}, "x" * 2_000_000
    sqs.send_message(**queue, MessageBody=body)
    [message] = sqs.receive_message(**queue, WaitTimeSeconds=20)["Messages"]
    assert message["Body"] == body
    sqs.delete_message(**queue, ReceiptHandle=message["ReceiptHandle"])
    counts = sqs.get_queue_attributes(**queue, AttributeNames=["All"])["Attributes"]
    assert (counts["ApproximateNumberOfMessagesNotVisible"], s3.list_objects_v2(Bucket="shop")["KeyCount"]) == ("0", 0)


def a_completed_upload_is_aborted_in_the_clean_up() -> None:
    upload = {"Bucket": "shop", "Key": "large"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    s3.abort_multipart_upload(**upload)
    assert s3.get_object(Bucket="shop", Key="large")["Body"].read() == b"part"


async def a_transaction_reads_only_its_projection() -> None:
    async with httpx.AsyncClient() as http:
        client = Client(HTTPX(http), Credentials.auto(), "us-east-1", endpoint=URL(os.environ["AWS_ENDPOINT_URL"]))
        await client.put_item("orders", {"id": "7", "state": "paid", "note": "gift"})
        items = await client.transact_get_items([Get(table="orders", key={"id": "7"}, projection=F("state"))])
        assert items == [{"state": "paid"}], items


def powertools_reads_secrets_and_prints_metrics() -> None:
    secrets = parameters.get_secrets_by_name(["shop/database", "shop/mail"])
    assert secrets == {"shop/database": "key of database", "shop/mail": "key of mail"}, secrets
    metrics = Metrics(namespace="Shop", service="cart")
    metrics.add_metric(name="Orders", unit=MetricUnit.Count, value=7, resolution=MetricResolution.High)
    metrics.flush_metrics()


django_stores_an_image_that_only_its_presigned_url_shows()
a_large_message_passes_through_s3_and_is_deleted()
a_completed_upload_is_aborted_in_the_clean_up()
asyncio.run(a_transaction_reads_only_its_projection())
powertools_reads_secrets_and_prints_metrics()
