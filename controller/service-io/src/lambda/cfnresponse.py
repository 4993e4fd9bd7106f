"""Sends a custom resource's response. The names are those of the module that CloudFormation adds to inline code."""

from __future__ import annotations

import json
import urllib.request
from typing import Any

SUCCESS = "SUCCESS"
FAILED = "FAILED"


def send(
    event: dict[str, Any],
    context: Any,
    responseStatus: str,
    responseData: dict[str, Any] | None,
    physicalResourceId: str | None = None,
    noEcho: bool = False,
    reason: str | None = None,
) -> None:
    """Puts the response to the event's ResponseURL."""
    response = {name: event[name] for name in ("StackId", "RequestId", "LogicalResourceId")}
    response.update(
        Status=responseStatus,
        Reason=reason or f"The details are in the log stream {context.log_stream_name}.",
        PhysicalResourceId=physicalResourceId or context.log_stream_name,
        NoEcho=noEcho,
        Data=responseData,
    )
    request = urllib.request.Request(event["ResponseURL"], json.dumps(response).encode(), method="PUT")
    urllib.request.urlopen(request).close()
