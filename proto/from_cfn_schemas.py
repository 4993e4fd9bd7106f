#!/usr/bin/env python3
"""Writes schemas.txt of the CloudFormation crate from AWS's resource provider schemas, as the package cfn-lint carries them (MIT-0).

Run it by hand after adding a resource type: `pip install cfn-lint && python3 proto/from_cfn_schemas.py`. The types are read from the
services' sources. controller/services/cloudformation/src/schema.rs describes the format.
"""

import json
import re
from pathlib import Path
from typing import Any

import cfnlint
from cfnlint.data.schemas.providers import us_east_1

SERVICES = Path(__file__).resolve().parent.parent / "controller" / "services"
SCHEMAS = Path(cfnlint.__file__).parent / "data" / "schemas" / "resources"
SCALARS = {"string": "s", "integer": "i", "number": "n", "boolean": "b"}
# AWS deletes these resources before it replaces them, which has the effect of an update in place.
IN_PLACE = {"AWS::EC2::SubnetRouteTableAssociation": "RouteTableId", "AWS::EC2::SubnetNetworkAclAssociation": "NetworkAclId"}
TAG_PROPERTIES = ("Tags", "FileSystemTags", "AccessPointTags", "HostedZoneTags")


def shape(schema: dict[str, Any], root: dict[str, Any], definitions: dict[str, Any]) -> Any:  # noqa: ANN401
    """Returns the short form of a schema, and adds the structures that it refers to."""
    if "$ref" in schema:
        _, section, name = schema["$ref"].split("/")
        target = root[section][name]
        if "properties" not in target:
            return shape(target, root, definitions)
        if name not in definitions:
            definitions[name] = None
            definitions[name] = shape(target, root, definitions)
        return "#" + name
    kind = schema.get("type", "object" if "properties" in schema else None)
    if kind == "array":
        return [shape(schema.get("items", {}), root, definitions)]
    if kind == "object" and schema.get("properties"):
        fields = {name: shape(field, root, definitions) for name, field in schema["properties"].items()}
        return fields | ({"!": schema["required"]} if schema.get("required") else {})
    if kind == "object" and len(schema.get("patternProperties", {})) == 1:
        return {"*": shape(next(iter(schema["patternProperties"].values())), root, definitions)}
    return SCALARS.get(kind, "*") if isinstance(kind, str) else "*"


def line(name: str) -> str:
    """Returns one type's line."""
    root = json.loads((SCHEMAS / f"{us_east_1.types[name]}.json").read_text())
    definitions: dict[str, Any] = {}

    def paths(key: str) -> list[str]:
        return sorted(path.removeprefix("/properties/") for path in root.get(key, []))

    attributes = paths("readOnlyProperties")
    writable = {key: value for key, value in root.get("properties", {}).items() if key not in attributes}
    properties = shape({"properties": writable, "required": root.get("required")}, root, definitions)
    summary = {
        "properties": properties if writable else "*",
        "definitions": definitions,
        "create_only": [path for path in paths("createOnlyProperties") if path != IN_PLACE.get(name)],
        "attributes": [path.replace("/", ".") for path in attributes],
        "tags": next((key for key in TAG_PROPERTIES if key in writable), ""),
    }
    return f"{name} {json.dumps(summary, separators=(',', ':'), sort_keys=True)}\n"


def main() -> None:
    """Writes the file."""
    sources = "".join(path.read_text() for path in SERVICES.glob("*/src/**/*.rs"))
    names = set(re.findall(r'ResourceType::new\(\s*"(AWS::[\w:]+)"', sources)) & us_east_1.types.keys()
    head = "# Written by proto/from_cfn_schemas.py from AWS's resource provider schemas.\n"
    (SERVICES / "cloudformation" / "src" / "schemas.txt").write_text(head + "".join(map(line, sorted(names))))


if __name__ == "__main__":
    main()
