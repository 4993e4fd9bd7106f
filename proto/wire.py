"""What protocols other than JSON need to know of a service, beyond its shapes, from botocore's model of it: for from_botocore.py, and for the
tests of the protocols."""

# How wire.txt writes the types that aren't structures, lists or maps.
SCALARS = {
    "string": "s", "character": "s", "integer": "i", "long": "i", "double": "f", "float": "f", "boolean": "b",
    "timestamp": "t", "blob": "x",
}

# The enumerations of which AWS accepts more values than its model lists, or that a service refuses in its own words.
OPEN_ENUMS = {("CreateBucketConfiguration", "LocationConstraint"), ("FilterRule", "Name"), ("TargetGrant", "Permission")}


def table(model, operations, untyped=()):
    """What protocols other than JSON need to know of a service beyond its shapes: names on the wire, what is flattened, codes
    and HTTP statuses of exceptions. `untyped`: more operations, without generated types, of which it also says which members a
    structure must have and the words that are allowed in one. controller/protocols/src/model.rs says what the lines mean, and reads them."""
    shapes, protocol = model["shapes"], model["metadata"]["protocol"]
    is_ec2, is_rest = protocol == "ec2", protocol.startswith("rest-")
    structures, exceptions, open_ends = {}, {}, []

    def resolved(spec):
        """A shape with what is said where it is used, which wins."""
        return {**shapes[spec["shape"]], **{key: value for key, value in spec.items() if key != "shape"}}

    def kind(spec):
        shape = resolved(spec)
        # Only headers are read in HTTP's own format; elsewhere such a time stays text.
        if shape.get("timestampFormat") == "rfc822":
            return SCALARS["timestamp" if shape.get("location") == "header" else "string"]
        assert "timestampFormat" not in shape or shape["timestampFormat"] == "iso8601", spec
        if shape["type"] == "structure":
            open_ends.append(spec["shape"])
            return spec["shape"]
        if shape["type"] == "list":
            item = "" if shape.get("flattened") else resolved(shape["member"]).get("locationName", "member")
            return "[%s]%s" % (item, kind(shape["member"]))
        if shape["type"] == "map":
            names = [resolved(shape[part]).get("locationName", part) for part in ("key", "value")]
            return "{%s%s,%s}%s" % ("*" if shape.get("flattened") else "", *names, kind(shape["value"]))
        return SCALARS[shape["type"]]

    def member(name, spec, payload):
        shape = resolved(spec)
        answer = shape.get("locationName", name)
        if shape["type"] == "list" and shape.get("flattened"):
            answer = resolved(shape["member"]).get("locationName", answer)
        form = shape.get("queryName", answer[:1].upper() + answer[1:] if "locationName" in shape else name) if is_ec2 else answer
        if protocol == "rest-xml":
            form = shape.get("locationName", name)
        names = [name, "" if form == name else form, "" if answer == name else answer]
        return ":".join(names).rstrip(":") + "=" + kind(spec) + place(name, shape, payload)

    def place(name, shape, payload):
        """Where a member of REST protocols is, unless it is in the body."""
        assert not shape.get("jsonvalue"), name
        if name == payload:
            return "@payload:" + shape.get("locationName", name)
        if shape.get("xmlAttribute"):
            return "@attribute:" + shape["locationName"]
        if "location" not in shape:
            return ""
        found = {"uri": "path", "querystring": "query", "statusCode": "status"}.get(shape["location"], shape["location"])
        return "@%s:%s" % (found, "" if found == "status" else shape.get("locationName", name))

    def http(operation):
        """Method, path and status of an operation of REST protocols."""
        found = operation["http"]
        return " %s %s %s" % (found["method"], found["requestUri"], found.get("responseCode", 200)) if is_rest else ""

    def namespace():
        """REST XML has it with each request."""
        found = [operation.get("input", {}).get("xmlNamespace", {}).get("uri") for operation in model["operations"].values()]
        return model["metadata"].get("xmlNamespace") or next((uri for uri in found if uri), "-")

    lines = ["service " + namespace()]
    for name in sorted({*operations, *untyped}):
        ends = [model["operations"][name].get(end, {}).get("shape") for end in ("input", "output")]
        lines.append("operation %s %s %s" % (name, *[end or "-" for end in ends]) + http(model["operations"][name]))
        open_ends += [end for end in ends if end]
        for exception in model["operations"][name].get("errors", []):
            error = shapes[exception["shape"]].get("error", {})
            code, status = error.get("code", exception["shape"]), error.get("httpStatusCode", 400)
            exceptions[exception["shape"]] = "exception %s %s %s" % (exception["shape"], code, status)
            if protocol == "rest-json":
                open_ends.append(exception["shape"])
    while open_ends:
        name = open_ends.pop()
        if name not in structures:
            structures[name] = None
            payload = shapes[name].get("payload")
            structures[name] = " ".join([name] + [member(*one, payload) for one in shapes[name]["members"].items()])
    if untyped:
        asked, ends = set(), [model["operations"][name].get("input", {}).get("shape") for name in untyped]
        while ends:
            name = ends.pop()
            if name and name not in asked:
                asked.add(name)
                inner = list(shapes[name].get("members", {}).values())
                ends += [spec["shape"] for spec in inner + [shapes[name][part] for part in ("member", "value") if part in shapes[name]]]
        asked = sorted(asked & set(structures))
        lines += ["needs %s %s" % (name, " ".join(shapes[name]["required"])) for name in asked if shapes[name].get("required")]
        words = [(name, member, resolved(spec).get("enum")) for name in asked for member, spec in shapes[name]["members"].items()]
        lines += ["words %s %s %s" % (name, member, " ".join(all)) for name, member, all in words if all and (name, member) not in OPEN_ENUMS]
    return "\n".join(lines + [exceptions[name] for name in sorted(exceptions)] + [structures[name] for name in sorted(structures)])
