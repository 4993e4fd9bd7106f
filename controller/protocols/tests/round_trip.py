"""Requests and answers as botocore writes and reads them, with values made from a seed: `make CASES` writes a case a line, `check
CASES ANSWERS` holds what the protocols made of them against what botocore takes them for. For round_trip.rs."""
import base64
import datetime
import json
import os
import random
import sys
import urllib.parse

import botocore.awsrequest
import botocore.loaders
import botocore.model
import botocore.parsers
import botocore.serialize
import botocore.utils

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..", "proto"))
import wire

# Services that speak something else than JSON, with their protocols; all of their operations are tried.
SERVICES = {
    "sts": ["query"], "iam": ["query"], "elbv2": ["query"], "autoscaling": ["query"], "cloudformation": ["query"],
    "cloudwatch": ["query", "smithy-rpc-v2-cbor"], "ec2": ["ec2"],
    "efs": ["rest-json"], "scheduler": ["rest-json"], "lambda": ["rest-json"], "apigateway": ["rest-json"],
    "route53": ["rest-xml"], "cloudfront": ["rest-xml"],
    "opensearch": ["rest-json"], "ses": ["query"], "sesv2": ["rest-json"],
}
# Structures inside each other: some shapes have themselves as members.
DEPTH_MAX = 6
TEXTS = ["a", "ä €𝄞", "a&b=c+d%20e", "<a href=\"x\">'&amp;'</a>", " blanks ", "line\nline\ttab\rend", "0", "true", "."]


class Seconds(int):
    """A time: documents have it as a number, and from forms as they came, in ISO 8601."""

    def text(self):
        return datetime.datetime.fromtimestamp(self, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


class Values:
    """Two forms of each value: botocore's, and that of documents."""

    def __init__(self, seed):
        self.random = random.Random(seed)

    def of(self, shape, depth=0):
        kind = shape.type_name
        if kind == "structure":
            pairs = {}
            for name, member in shape.members.items():
                place = member.serialization.get("location")
                # Path and status are always there, and texts in headers are plain.
                if self.random.random() < 0.8 or place in ("uri", "statusCode"):
                    if place == "statusCode":
                        pair = 202, 202
                    elif place == "headers":
                        pair = split({"one": ("a b", "a b"), "other": ("1", "1")})
                    elif place == "header" and member.type_name == "string" and not getattr(member, "enum", None):
                        pair = "a b; c=\"d\"", "a b; c=\"d\""
                    else:
                        pair = self.of(member, depth + 1)
                    if pair is not None:
                        pairs[name] = pair
            if shape.is_tagged_union:
                pairs = dict(list(pairs.items())[:1])
            # Forms can't tell an empty one from none.
            return split(pairs) if pairs or depth == 0 else None
        if kind in ("list", "map") and depth >= DEPTH_MAX:
            return None
        if kind == "list":
            items = [self.of(shape.member, depth + 1) for _ in range(self.random.randint(1, 12 if depth < 2 else 2))]
            items = [item for item in items if item is not None]
            return tuple(map(list, zip(*items))) if items else None
        if kind == "map":
            values = {"k%d." % at + self.random.choice(TEXTS): self.of(shape.value, depth + 1) for at in range(2)}
            values = {key: value for key, value in values.items() if value is not None}
            return split(values) if values else None
        return self.scalar(shape)

    def scalar(self, shape):
        kind = shape.type_name
        if kind == "timestamp":
            seconds = self.random.randrange(0, 4_000_000_000)
            return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc), Seconds(seconds)
        if kind == "blob":
            value = self.random.randbytes(self.random.randint(1, 40))
            return value, base64.b64encode(value).decode()
        if kind == "boolean":
            value = self.random.random() < 0.5
        elif kind in ("integer", "long"):
            value = self.random.randint(-(2**31), 2**31 - 1)
        elif kind in ("float", "double"):
            # Exact in 32 bits, too.
            value = self.random.randint(-4096, 4096) / 8 + 0.125
        else:
            value = self.random.choice(getattr(shape, "enum", None) or TEXTS)
        return value, value


def split(pairs):
    return {key: pair[0] for key, pair in pairs.items()}, {key: pair[1] for key, pair in pairs.items()}


def cases(seed):
    """Protocol, service's model, operation's model, request and answer: each in both forms."""
    loader, values = botocore.loaders.Loader(), Values(seed)
    for name, protocols in SERVICES.items():
        service = botocore.model.ServiceModel(loader.load_service_model(name, "service-2"), name)
        for protocol in protocols:
            for operation in service.operation_names:
                operation = service.operation_model(operation)
                if operation.has_event_stream_output:
                    continue
                ends = [end and values.of(end) for end in (operation.input_shape, operation.output_shape)]
                yield protocol, name, operation, *[end or ({}, {}) for end in ends]


def from_form(document):
    """The document of a request as a form has it."""
    if isinstance(document, dict):
        return {key: from_form(one) for key, one in document.items()}
    if isinstance(document, list):
        return [from_form(one) for one in document]
    return document.text() if isinstance(document, Seconds) else document


def from_rest(document, shape, protocol):
    """The same of REST: in JSON bodies a time is a number, and in XML, where botocore writes it as it is, a return ends a line."""
    def in_body(value):
        if protocol == "rest-json":
            return value
        if isinstance(value, dict):
            return {in_body(key): in_body(one) for key, one in value.items()}
        if isinstance(value, list):
            return [in_body(one) for one in value]
        return value.replace("\r", "\n") if isinstance(value, str) else from_form(value)

    is_elsewhere = {name: "location" in member.serialization for name, member in shape.members.items()}
    return {key: from_form(one) if is_elsewhere[key] else in_body(one) for key, one in document.items()}


def target(sent):
    """Path and query, as botocore joins them."""
    query = botocore.utils.percent_encode_sequence(sent["query_string"])
    return sent["url_path"] + ("&" if "?" in sent["url_path"] else "?") * bool(query) + query


def plain(value):
    """botocore's values as documents have them."""
    if isinstance(value, dict):
        return {key: plain(one) for key, one in value.items()}
    if isinstance(value, list):
        return [plain(one) for one in value]
    if isinstance(value, datetime.datetime):
        return int(value.timestamp())
    return base64.b64encode(value).decode() if isinstance(value, (bytes, bytearray)) else value


def make(path, seed):
    """The tables of all services, then a line for each operation: its request's body and document, its answer's document."""
    loader = botocore.loaders.Loader()
    with open(path, "w") as out:
        for name in SERVICES:
            model = loader.load_service_model(name, "service-2")
            table = wire.table(model, list(model["operations"]))
            out.write(json.dumps({"service": name, "table": table}) + "\n")
        for protocol, name, operation, (request, document), (_, answer) in cases(seed):
            serializer = botocore.serialize.create_serializer(protocol, include_validation=False)
            sent = serializer.serialize_to_request(request, operation)
            body = sent["body"]
            if isinstance(body, dict):
                body, document = urllib.parse.urlencode(body).encode(), from_form(document)
            elif protocol.startswith("rest-"):
                document = from_rest(document, operation.input_shape, protocol)
            body = body.encode() if isinstance(body, str) else body
            line = {"protocol": protocol, "service": name, "operation": operation.name, "document": document,
                    "method": sent["method"], "target": target(sent), "headers": list(sent["headers"].items()),
                    "body": base64.b64encode(body).decode(), "answer": answer}
            out.write(json.dumps(line) + "\n")


def check(path, seed):
    """Each line of the file is an answer as it was written, in the order of the cases."""
    wrong = []
    with open(path) as answers:
        for protocol, name, operation, _, (_, expected) in cases(seed):
            answer = json.loads(answers.readline())
            headers = botocore.awsrequest.HeadersDict([("x-amzn-requestid", "some-id"), *answer["headers"]])
            body = base64.b64decode(answer["body"])
            # One that is streamed isn't taken for a text.
            body = bytearray(body) if operation.has_streaming_output else body
            response = {"status_code": answer["status"], "headers": headers, "body": body}
            found = botocore.parsers.create_parser(protocol).parse(response, operation.output_shape)
            # An answer without a body is taken for an empty structure or text.
            found = {key: one for key, one in found.items() if one or one == 0}
            # botocore looks for none where CBOR has no answer.
            id = found.pop("ResponseMetadata").get("RequestId", "some-id" if protocol not in ("query", "ec2") else None)
            if plain(found) != expected or id != "some-id":
                wrong.append("%s %s.%s:\n  %s\n  %s" % (protocol, name, operation.name, plain(found), expected))
    if wrong:
        sys.exit("%d answers are taken for something else, such as\n%s" % (len(wrong), "\n".join(wrong[:3])))


if __name__ == "__main__":
    {"make": make, "check": check}[sys.argv[1]](sys.argv[2], int(sys.argv[3]))
