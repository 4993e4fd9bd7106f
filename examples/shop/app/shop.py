"""A shop's orders: `web` puts them in a queue, `worker` stores them, and `migrate` creates their table."""

import os
import sys
from collections.abc import Sequence
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import boto3
import psycopg2
import psycopg2.errors
import redis

ORDER_BYTES_MAX = 1000
QUEUE = os.environ["QUEUE_URL"]
cache = redis.Redis(os.environ["CACHE_HOST"])
sqs = boto3.client("sqs")


def execute(statement: str, values: Sequence[str] = ()) -> list[tuple[Any, ...]]:
    """Runs a statement in the database that the PG variables name."""
    with closing(psycopg2.connect("", connect_timeout=5)) as connection, connection, connection.cursor() as cursor:
        cursor.execute(statement, values)
        return list(cursor) if cursor.description else []


def query(statement: str, values: Sequence[str] = ()) -> list[tuple[Any, ...]]:
    """Runs a statement about orders. A new database gets its table first."""
    try:
        return execute(statement, values)
    except psycopg2.errors.UndefinedTable:
        migrate()
        return execute(statement, values)


class Orders(BaseHTTPRequestHandler):
    """The shop's HTTP interface."""

    def do_GET(self) -> None:
        """Lists the orders at /orders. Other paths serve as the health check."""
        if self.path != "/orders":
            self.respond(200, b"The shop is open. GET or POST /orders.\n")
            return
        page = cache.get("orders")
        if page is None:
            page = "".join(f"{item}\n" for (item,) in query("SELECT item FROM orders ORDER BY placed")).encode()
            cache.set("orders", page, ex=5)
        self.respond(200, page)

    def do_POST(self) -> None:
        """Takes the request's body as an order."""
        length = self.headers.get("Content-Length", "")
        if not length.isdecimal() or not 0 < int(length) <= ORDER_BYTES_MAX:
            self.respond(400, f"An order has 1 to {ORDER_BYTES_MAX} bytes.\n".encode())
            return
        sqs.send_message(QueueUrl=QUEUE, MessageBody=self.rfile.read(int(length)).decode(errors="replace"))
        self.respond(202, b"Thank you.\n")

    def respond(self, status: int, body: bytes) -> None:
        """Sends plain text."""
        self.send_response(status)
        self.send_header("Content-Type", "text/plain; charset=utf-8")
        self.end_headers()
        self.wfile.write(body)


def web() -> None:
    """Serves HTTP."""
    ThreadingHTTPServer(("", 8080), Orders).serve_forever()


def worker() -> None:
    """Stores orders. A message can arrive twice, so its id is the order's key."""
    while True:
        for message in sqs.receive_message(QueueUrl=QUEUE, WaitTimeSeconds=20).get("Messages", []):
            query("INSERT INTO orders VALUES (%s, %s) ON CONFLICT DO NOTHING", (message["MessageId"], message["Body"]))
            cache.delete("orders")
            sqs.delete_message(QueueUrl=QUEUE, ReceiptHandle=message["ReceiptHandle"])


def migrate() -> None:
    """Creates the table. The lock lets several tasks try at once."""
    execute(
        "SELECT pg_advisory_xact_lock(1);"
        "CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, item text, placed timestamptz DEFAULT now())"
    )


if __name__ == "__main__":
    {"web": web, "worker": worker, "migrate": migrate}[sys.argv[1]]()
