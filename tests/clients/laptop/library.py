"""A user without root runs the library example. The arguments are OpenSearch's folder, the engines' image and Terraform's mirror."""

import json
import pathlib
import re
import shutil
import sys

import boto3
from browser import chromium
from harness import await_empty_engine, curl, docker, until
from shop_user import HOME, drydock, make_base_images, make_home

LIBRARY = HOME / "library"
DASHBOARD = "http://127.0.0.1:4566"
# The engine's home lacks the folder of plugins, and its Java lies beside it.
SEARCH_IMAGE = """FROM {image}
COPY . /opt/opensearch
RUN mkdir -p /opt/opensearch/libexec/opensearch/plugins
ENV OPENSEARCH_HOME=/opt/opensearch/libexec/opensearch OPENSEARCH_JAVA_HOME=/opt/opensearch/lib/jvm
"""


def command(*arguments):
    return drydock(*arguments, folder=LIBRARY)


def start():
    output = command("dev", "--once")
    url = re.search(r"http://library\.example\.com\.cloudfront\.localhost:\d+", output)
    assert url, output
    return url[0]


def click(page, selector):
    until(lambda: page.value(f"document.querySelector({json.dumps(selector)})?.checkVisibility()"))
    page.value(f"document.querySelector({json.dumps(selector)}).click()")


def reserve_a_book(page, url):
    page.open(url)
    until(lambda: "aren't signed in" in page.text("[role=status]"))
    click(page, "a")
    click(page, "a[href$='code=ann']")
    until(lambda: page.text("[role=status]") == "Hello, Ann.")
    page.value("document.querySelector('input').value = 'sailing'")
    click(page, "form button")
    until(lambda: page.text("ul") == "Sailing Alone Around the World Reserve")
    click(page, "li button")
    until(lambda: "sent you a mail" in page.text("[role=status]"))
    shown = command("mail", "show")
    assert "to: ann@example.com" in shown and "Sailing Alone Around the World is waiting" in shown, shown
    page.open(f"{DASHBOARD}/_drydock/mail")
    until(lambda: "Your reservation" in page.text("main"))


def deliver_by_firehose():
    """Returns the URL that counts the delivered documents."""
    session = boto3.Session(region_name="eu-west-1")
    domain = session.client("opensearch", endpoint_url=DASHBOARD).describe_domain(DomainName="books")["DomainStatus"]["ARN"]
    role = {"RoleARN": "arn:aws:iam::000000000000:role/firehose"}
    backup = role | {"BucketARN": "arn:aws:s3:::failures"}
    destination = {"DomainARN": domain, "IndexName": "loans", "IndexRotationPeriod": "NoRotation", "S3Configuration": backup}
    destination |= role | {"BufferingHints": {"IntervalInSeconds": 0, "SizeInMBs": 1}}
    session.client("s3", endpoint_url=DASHBOARD).create_bucket(Bucket="failures", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"})
    firehose = session.client("firehose", endpoint_url=DASHBOARD)
    firehose.create_delivery_stream(DeliveryStreamName="loans", AmazonopensearchserviceDestinationConfiguration=destination)
    firehose.put_record(DeliveryStreamName="loans", Record={"Data": b'{"book": 1}'})
    (row,) = (row for row in json.loads(command("ps", "-o", "json")) if row["kind"] == "search")
    return f"{row['urls'][0]}/loans/_count"


engine, image, mirror = sys.argv[1:]
make_base_images(image)
docker("build", "--network=none", "--tag=opensearchproject/opensearch:2", "--file=-", engine, input=SEARCH_IMAGE.format(image=image))
shutil.copytree(pathlib.Path(__file__).parents[3] / "examples/library", LIBRARY)
make_home(mirror)
url = start()
assert "No changes." in command("dev", "--plan")
with chromium() as page:
    reserve_a_book(page, url)
    count = deliver_by_firehose()
    until(lambda: json.loads(curl("--insecure", count))["count"] == 1)
    # The index, the mail and the session all outlast the cluster's processes.
    command("down")
    assert start() == url
    until(lambda: json.loads(curl("--insecure", count))["count"] == 1)
    page.open(url)
    until(lambda: page.text("[role=status]") == "Hello, Ann.")
assert "Your reservation" in command("mail", "list")
command("dev", "--destroy")
command("down", "--volumes")
await_empty_engine()
