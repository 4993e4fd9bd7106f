"""Serves the page, signs its upload forms, and lists the newest files."""

import json
import os
import time
import uuid
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import boto3
from botocore.config import Config

FILE_BYTES_MAX = 10_000_000
PAGE = Path(__file__).with_name("index.html").read_text(encoding="utf-8")

# Without the addressing style, boto3 signs for S3's global endpoint, whose redirects fail a browser's CORS check.
s3 = boto3.client("s3", config=Config(signature_version="s3v4", s3={"addressing_style": "virtual"}))
dynamodb = boto3.client("dynamodb")


def upload_form() -> object:
    """A presigned POST for one file. Keys sort by time."""
    return s3.generate_presigned_post(
        Bucket=os.environ["BUCKET"],
        Key=f"inbox/{int(time.time())}-{uuid.uuid4()}/${{filename}}",
        Conditions=[["content-length-range", 0, FILE_BYTES_MAX]],
        ExpiresIn=300,
    )


def newest_files() -> list[dict[str, str]]:
    """The items that the worker has written."""
    page = dynamodb.query(
        TableName=os.environ["TABLE"],
        KeyConditionExpression="folder = :folder",
        ExpressionAttributeValues={":folder": {"S": "inbox"}},
        ScanIndexForward=False,
        Limit=50,
    )
    return [{field: value.get("S", value.get("N")) for field, value in item.items()} for item in page["Items"]]


class Handler(BaseHTTPRequestHandler):
    """The page and its two requests."""

    def do_GET(self) -> None:
        """Routes a request."""
        if self.path == "/":
            self.respond("text/html", PAGE)
        elif self.path == "/form":
            self.respond("application/json", json.dumps(upload_form()))
        elif self.path == "/files":
            self.respond("application/json", json.dumps(newest_files()))
        else:
            self.send_error(HTTPStatus.NOT_FOUND)

    def respond(self, media_type: str, text: str) -> None:
        """Sends a successful response."""
        body = text.encode()
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Type", media_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", 8080), Handler).serve_forever()
