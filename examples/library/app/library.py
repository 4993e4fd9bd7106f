"""The library's API. It finds books in OpenSearch, and mails a reservation to the user who has signed in."""

import base64
import html
import json
import os
import urllib.parse
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import boto3

BOOKS = ["The Riddle of the Sands", "Sailing Alone Around the World", "Two Years Before the Mast"]


def call_index(path: str, method: str = "GET", document: object = None) -> Any:  # noqa: ANN401
    """Send one request to the index of books."""
    body = None if document is None else json.dumps(document).encode()
    url = f"https://{os.environ['SEARCH_HOST']}/books/{path}"
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"}, method=method)
    with urllib.request.urlopen(request, timeout=300) as response:  # noqa: S310
        return json.load(response)


def find(text: str) -> list[str]:
    """Return the titles that match a text."""
    hits = call_index("_search", "POST", {"query": {"match": {"title": text}}})["hits"]["hits"]
    return [hit["_source"]["title"] for hit in hits]


def reserve(title: str, address: str) -> None:
    """Confirm a reservation by mail."""
    body = {
        "Text": {"Data": f"{title} is waiting for you."},
        "Html": {"Data": f"<b>{html.escape(title)}</b> is waiting for you."},
    }
    boto3.client("sesv2").send_email(
        FromEmailAddress=os.environ["SENDER"],
        Destination={"ToAddresses": [address]},
        Content={"Simple": {"Subject": {"Data": "Your reservation"}, "Body": body}},
    )


class Handler(BaseHTTPRequestHandler):
    """Serves the paths under /api."""

    def user(self) -> dict[str, str]:
        """Return the user's claims. Only the load balancer reaches this task, so their signature isn't verified."""
        claims: dict[str, str] = json.loads(base64.urlsafe_b64decode(self.headers["x-amzn-oidc-data"].split(".")[1]))
        return claims

    def reply(self, status: int, document: object = None, location: str = "") -> None:
        """Send a response in JSON."""
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())

    def do_GET(self) -> None:
        """Respond to the health check and to the page's reads."""
        url = urllib.parse.urlsplit(self.path)
        match url.path:
            case "/health":
                self.reply(200)
            case "/api/sign-in":
                self.reply(302, location="/")
            case "/api/user":
                self.reply(200, self.user()["name"])
            case "/api/books":
                self.reply(200, find(urllib.parse.parse_qs(url.query).get("text", [""])[0]))
            case _:
                self.reply(404)

    def do_POST(self) -> None:
        """Take a reservation. Another site's form can't send JSON."""
        if self.path != "/api/reservations" or self.headers["Content-Type"] != "application/json":
            self.reply(404)
            return
        reserve(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["title"], self.user()["email"])
        self.reply(201)


for number, book in enumerate(BOOKS):
    call_index(f"_doc/{number}?refresh=true", "PUT", {"title": book})
ThreadingHTTPServer(("", 8080), Handler).serve_forever()
