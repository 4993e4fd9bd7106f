"""SQS's Query protocol, which older SDKs speak. botocore's model of SQS no longer has its names."""

from typing import Any

# The name of an item of each list, unless it is the list's name without "List".
ITEMS = {"MessageSystemAttributeList": "MessageSystemAttributeName", "StringList": "StringListValue", "BinaryList": "BinaryListValue"}
# The names of each map's entries and keys.
MAPS = {
    "MessageBodyAttributeMap": ("MessageAttribute", "Name"),
    "MessageBodySystemAttributeMap": ("MessageSystemAttribute", "Name"),
    "MessageSystemAttributeMap": ("Attribute", "Name"),
    "QueueAttributeMap": ("Attribute", "Name"),
    "TagMap": ("Tag", "Key"),
}
PREFIXED = """BatchEntryIdsNotDistinct BatchRequestTooLong EmptyBatchRequest InvalidBatchEntryId MessageNotInflight PurgeQueueInProgress
QueueDeletedRecently TooManyEntriesInBatchRequest UnsupportedOperation"""
# The exceptions' codes, which JSON responses also carry in a header.
CODES = {name: "AWS.SimpleQueueService." + name for name in PREFIXED.split()} | {
    "InvalidParameterValueException": "InvalidParameterValue",
    "MissingRequiredParameterException": "MissingParameter",
    "QueueDoesNotExist": "AWS.SimpleQueueService.NonExistentQueue",
    "QueueNameExists": "QueueAlreadyExists",
}


def restore(model: dict[str, Any]) -> None:
    """Adds the names of the Query protocol to the model."""
    model["metadata"]["xmlNamespace"] = "http://queue.amazonaws.com/doc/2012-11-05/"
    shapes = model["shapes"]
    for name, shape in shapes.items():
        if shape["type"] == "list":
            shape["flattened"] = True
            shape["member"]["locationName"] = ITEMS.get(name, name.removesuffix("List"))
        elif shape["type"] == "map":
            shape["locationName"], shape["key"]["locationName"] = MAPS[name]
            shape["value"]["locationName"] = "Value"
    for name, code in CODES.items():
        shapes.setdefault(name, {})["error"] = {"code": code}
        model["operations"]["SendMessage"]["errors"].append({"shape": name})
