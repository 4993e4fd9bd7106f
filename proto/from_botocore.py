#!/usr/bin/env python3
"""Adds AWS's shapes to the packages under proto/drydock, here and in the crates of services, from botocore's own models of the services' APIs.

Run it by hand after adding an operation to catalog.py, or to see what AWS added since: `python3 proto/from_botocore.py [PACKAGE…]`
(it needs `pip install botocore`, nothing else does). A field or enum value that is already in a .proto keeps its
number, new ones get the next free one, and nothing is ever removed, so the result is safe to diff and to commit.
It writes the .proto files of SERVICES and, for those that don't speak JSON alone, wire.txt beside them (wire.py), and touches
nothing else. Each operation is an rpc, which says whether it is a write: the build makes the lists of operations from them that
all other code uses.
"""
import glob
import gzip
import json
import os
import re
import sys

import sqs_query
import wire
from catalog import ECS_PARTS, RECORDED, SERVICES

HERE = os.path.dirname(os.path.abspath(__file__))
CRATES = os.path.join(HERE, "..", "controller", "services")
# What operations that change nothing begin with.
READS = ("BatchGet", "Describe", "Discover", "Filter", "Get", "List")
# These are carried out by the leader all the same, as writes are: what they read is with the agents, whose sessions it has.
LEADERS_READS = {"logs": "DescribeLogGroups DescribeLogStreams DescribeQueries FilterLogEvents GetLogEvents GetQueryResults"}
# These change nothing, whatever their names say.
OTHER_READS = {"ecs": "ExecuteCommand", "sts": "AssumeRole", "secretsmanager": "ValidateResourcePolicy",
               "logs": "StartLiveTail", "ssm": "StartSession TerminateSession"}
# Values that AWS documents but botocore's model lacks (for ECS: rule 2.1).
EXTRA_VALUES = {
    # Of internet gateways.
    "AttachmentStatus": ["available"],
    "BucketCannedACL": ["aws-exec-read", "bucket-owner-read", "bucket-owner-full-control", "log-delivery-write"],
    "LastUpdateStatusReasonCode": ["Creating"],
    "TaskStopCode": ["InfrastructureHealth"],
    "ContainerInstanceStatus": ["INACTIVE"],
    # A stage of the hooks' own enum and of the guide (rule 2.3), missing in that of the answers.
    "ServiceDeploymentLifecycleStage": ["PRE_PRODUCTION_TRAFFIC_SHIFT"],
}
# Enums whose values AWS writes with a small letter first, whatever its model says: EC2's, of VPC endpoints.
SMALL_VALUES = (("ec2", "State"),)
# The Tagging API passes on errors of other services. Only these are known from real accounts.
TAGGING_ERRORS = ["ClusterNotFoundException"]
# Shapes and members that AWS documents (rule 2.3) and that an older botocore lacks.
EXTRA_SHAPES = {
    "ThresholdType": {"type": "string", "enum": ["COUNT", "BOUNDED_PERCENT", "UNBOUNDED_PERCENT"]},
    "ThresholdConfiguration": {
        "type": "structure", "members": {"type": {"shape": "ThresholdType"}, "value": {"shape": "Integer"}}},
    "ServiceRevisionCleanup": {"type": "string", "enum": ["BLOCKING", "DEFERRED"]},
    "DeploymentEarlySuccessCriteria": {
        "type": "structure",
        "members": {
            "enable": {"shape": "Boolean"},
            "healthyPercent": {"shape": "BoxedInteger"},
            "sourceServiceRevisionCleanup": {"shape": "ServiceRevisionCleanup"}}},
}
EXTRA_MEMBERS = {
    "DeploymentCircuitBreaker": {
        "resetOnHealthyTask": {"shape": "BoxedBoolean"},
        "thresholdConfiguration": {"shape": "ThresholdConfiguration"}},
    "DeploymentConfiguration": {"earlySuccessCriteria": {"shape": "DeploymentEarlySuccessCriteria"}},
}
# Lists whose absence means "leave as it is" and whose emptiness means "remove all": proto3 can't tell them apart in a
# repeated field, so they are wrapped in a message that JSON doesn't show.
PRESENCE = {
    "UpdateServiceRequest": "capacityProviderStrategy placementConstraints placementStrategy loadBalancers "
    "serviceRegistries volumeConfigurations vpcLatticeConfigurations",
    "DeploymentConfiguration": "lifecycleHooks",
}
# Lists that AWS writes even when they are empty.
EMIT_EMPTY = {
    "Service": "loadBalancers serviceRegistries deployments events placementConstraints placementStrategy",
    "Task": "attachments attributes containers tags",
    "TaskOverride": "containerOverrides inferenceAcceleratorOverrides",
    "TaskDefinition": "containerDefinitions volumes placementConstraints",
    "ContainerDefinition": "portMappings environment mountPoints volumesFrom systemControls",
    "Cluster": "tags settings capacityProviders defaultCapacityProviderStrategy statistics",
    "CapacityProvider": "tags",
    "ContainerInstance": "registeredResources remainingResources attributes attachments tags",
    "Container": "networkInterfaces networkBindings",
    "Attachment": "details",
    "AwsVpcConfiguration": "subnets securityGroups",
    "TaskSet": "loadBalancers serviceRegistries tags",
    "DeploymentAlarms": "alarmNames",
    "ServiceDeployment": "sourceServiceRevisions",
    # EC2's.
    "AvailabilityZone": "Messages LoadBalancerAddresses",
    "IpPermission": "UserIdGroupPairs IpRanges Ipv6Ranges PrefixListIds",
    "SecurityGroup": "IpPermissions IpPermissionsEgress",
    "Subnet": "Ipv6CidrBlockAssociationSet",
    # Elastic Load Balancing's, which has an AvailabilityZone, too.
    "Rule": "Conditions",
    "TagDescription": "Tags",
    "TargetGroup": "LoadBalancerArns",
    # Lambda's.
    "EnvironmentResponse": "Variables",
    "EventSourceMappingConfiguration": "FunctionResponseTypes",
    "ListTagsResponse": "Tags",
    # Parameter Store's.
    "ParameterHistory": "Labels Policies",
    "ParameterMetadata": "Policies",
    # The Tagging API's.
    "TagResourcesOutput": "FailedResourcesMap",
    "UntagResourcesOutput": "FailedResourcesMap",
    # CodeDeploy's.
    "AlarmConfiguration": "alarms",
    "AutoRollbackConfiguration": "events",
    "DeploymentGroupInfo": "ec2TagFilters onPremisesInstanceTagFilters autoScalingGroups triggerConfigurations",
}
# Lists of answers that are left out where they are empty, unlike all others.
OMIT_EMPTY = {
    "GetLayerVersionResponse": "CompatibleArchitectures CompatibleRuntimes",
    "PublishLayerVersionResponse": "CompatibleArchitectures CompatibleRuntimes",
    "CreateSecretResponse": "ReplicationStatus",
    "DescribeSecretResponse": "CrossAccountReplicas ExternalSecretRotationMetadata ReplicationStatus Tags",
}
# Messages in which an empty list or map differs from an absent one. They note the empty ones in a member that AWS doesn't have.
KEEP_EMPTY = (
    "ContainerInstance",
    "PublishLayerVersionRequest",
    "PublishLayerVersionResponse",
    "RegisterTaskDefinitionRequest",
    "TaskDefinition",
    "UpdateDeploymentGroupInput",
    "UpdateEventSourceMappingRequest",
    "UpdateFunctionConfigurationRequest",
    "UpdateServiceRequest",
)
# Fields that AWS doesn't have: the declaration and the comment of each. A new field goes at the end of its list.
PROVISION = ("optional bytes provision", "a drydock.state.v1.FunctionProvision, which only controllers can set")
FROM_STACK = [
    PROVISION,
    ("optional string inline_code", "source code, which becomes a zip with this one file"),
    ("optional string inline_file", "the name of that file"),
    ("optional bool may_lack_code", "a missing S3 object fails the function instead of the request"),
]
OWN_FIELDS = {
    "CreateFunctionRequest": FROM_STACK,
    "UpdateFunctionCodeRequest": FROM_STACK,
    "UpdateFunctionConfigurationRequest": [PROVISION],
    "PublishLayerVersionRequest": [PROVISION, ("optional bool may_lack_code", "a missing S3 object gives a layer without files")],
    "InvocationRequest": [
        ("optional string request_id", "the id that the function sees, which controllers set"),
        ("optional string trace_header", "the caller's X-Amzn-Trace-Id"),
    ],
}
# How a file of rpcs begins.
API_HEAD = """\
// The API over gRPC: one rpc an operation, with AWS's own names and shapes. Written by proto/from_botocore.py.
//
// An error carries the name of AWS's exception in the metadata key `ecs-exception` and its text as its message.
// Any controller takes any request: a follower hands a write to the leader. A read is answered from the local replica
// and tells the log index it saw in the metadata key `drydock-applied-index`; `drydock-consistency: strong` asks for a
// linearizable read, `drydock-min-index: N` for one that has seen entry N (N comes from an earlier answer).
""".splitlines()
# Members that AWS doesn't have are numbered from here on.
OWN_NUMBERS = 1000
SCALARS = {
    "string": "string", "integer": "int32", "long": "int64", "boolean": "bool", "double": "double",
    "float": "float", "timestamp": "google.protobuf.Timestamp", "blob": "bytes",
}


def read_model(folder, version):
    """As AWS has it."""
    import botocore
    path = os.path.join(os.path.dirname(botocore.__file__), "data", folder, version, "service-2.json.gz")
    return json.load(gzip.open(path))


def load_model(folder, version):
    """The same with what the .protos need."""
    model = read_model(folder, version)
    for name, operation in model["operations"].items():
        # What has no answer has an empty one in gRPC.
        if "output" not in operation:
            operation["output"] = {"shape": name + "Response"}
            model["shapes"][name + "Response"] = {"type": "structure", "members": {}}
    if folder != "ecs":
        return model
    for name, shape in EXTRA_SHAPES.items():
        model["shapes"].setdefault(name, shape)
    for name, members in EXTRA_MEMBERS.items():
        for member, spec in members.items():
            model["shapes"][name]["members"].setdefault(member, spec)
    return model


def snake(name):
    name = re.sub(r"([A-Z]+)([A-Z][a-z])", r"\1_\2", name)
    return re.sub(r"([a-z0-9])([A-Z])", r"\1_\2", name).lower()


def default_json_name(field):
    head, *rest = field.split("_")
    return head + "".join(word[:1].upper() + word[1:] for word in rest)


def value_name(enum, value):
    stem = re.sub(r"[^A-Za-z0-9]+", "_", value)
    stem = snake(stem).upper() if not stem.isupper() and not re.fullmatch(r"[A-Z0-9_]+", stem) else stem
    # That alone is the name of "none" in protobuf.
    return snake(enum).upper() + "_" + ("AS_UNSPECIFIED" if stem == "UNSPECIFIED" else stem)


class Writer:
    def __init__(self, package, service):
        model = load_model(*service["model"])
        self.package = package
        self.service = service
        self.out = folder(package)
        self.shapes = model["shapes"]
        if package == "resourcegroupstaggingapi":
            self.shapes["ErrorCode"]["enum"].extend(TAGGING_ERRORS)
        self.operations = model["operations"]
        self.numbers = self.read_numbers()
        self.homes = self.find_homes()

    def read_numbers(self):
        """(message or enum, field or value) -> number, from the files as they stand."""
        numbers, current = {}, None
        for path in glob.glob(os.path.join(self.out, "*.proto")):
            for line in open(path):
                if found := re.match(r"(?:message|enum) (\w+) \{", line):
                    current = found.group(1)
                elif found := re.match(r"  .*?(\w+) = (\d+)[ ;]", line):
                    numbers[(current, found.group(1))] = int(found.group(2))
        return numbers

    def find_homes(self):
        """Shape -> file: the one noun that reaches it, or `shared`. A written shape stays, because users import it from its file."""
        reached = {}
        for noun, names in self.service["operations"].items():
            for name in names.split():
                for end in ("input", "output"):
                    self.reach(self.operations[name][end]["shape"], noun, reached)
        homes = {shape: nouns.pop() if len(nouns) == 1 else "shared" for shape, nouns in reached.items()}
        for path in glob.glob(os.path.join(self.out, "*.proto")):
            noun = os.path.basename(path).removesuffix(".proto")
            written = re.findall(r"^(?:message|enum) (\w+) \{", open(path).read(), re.MULTILINE)
            homes.update({shape: noun for shape in written if shape in homes})
        return homes

    def reach(self, name, noun, reached):
        nouns = reached.setdefault(name, set())
        if noun in nouns:
            return
        nouns.add(noun)
        shape = self.shapes[name]
        for inner in list(shape.get("members", {}).values()) + [shape[k] for k in ("member", "key", "value") if k in shape]:
            self.reach(inner["shape"], noun, reached)

    def inner_lists(self):
        """Lists that are a map's values or a list's items: messages, which JSON doesn't show."""
        holders = {"map": "value", "list": "member"}
        held = {shape[holders[shape["type"]]]["shape"] for shape in self.shapes.values() if shape["type"] in holders}
        return {name for name in held if self.shapes[name]["type"] == "list"}

    def number(self, owner, names):
        gone = [name for (of, name) in self.numbers if of == owner and name not in names]
        if gone and not gone[0].endswith("_UNSPECIFIED") and self.numbers[(owner, gone[0])] < OWN_NUMBERS:
            sys.exit("%s.%s is unknown to this botocore: install the newest one" % (owner, gone[0]))
        taken = {n: self.numbers[(owner, n)] for n in names if (owner, n) in self.numbers}
        following = max((n for n in taken.values() if n < OWN_NUMBERS), default=0) + 1
        for name in names:
            if name not in taken:
                taken[name] = following
                following += 1
        return taken

    def type_of(self, name):
        shape = self.shapes[name]
        if "enum" in shape or shape["type"] in ("structure", "list"):
            return name
        return SCALARS[shape["type"]]

    def field_type(self, owner, member, target):
        shape = self.shapes[target]
        if shape["type"] == "list":
            inner = self.type_of(shape["member"]["shape"])
            if member in PRESENCE.get(owner, "").split():
                return "optional", inner + "List"
            return "repeated", inner
        if shape["type"] == "map":
            return "", "map<string, %s>" % self.type_of(shape["value"]["shape"])
        kind = self.type_of(target)
        plain = shape["type"] == "structure" or shape["type"] == "timestamp"
        return ("" if plain else "optional"), kind

    def message(self, name):
        members = self.shapes[name].get("members", {})
        if self.shapes[name].get("document"):
            return "\n".join(["message %s {" % name, "  option (drydock.wire.document) = true;", "  string json = 1;", "}"])
        numbers = self.number(name, [snake(m) for m in members])
        lines = ["message %s {" % name]
        wrappers = []
        for member, spec in members.items():
            label, kind = self.field_type(name, member, spec["shape"])
            options = []
            if default_json_name(snake(member)) != member:
                options.append('json_name = "%s"' % member)
            answers = name.endswith(("Response", "Result", "Output")) and label == "repeated" and member != "failures" or member == "failures"
            answers = answers and member not in OMIT_EMPTY.get(name, "").split()
            if answers or member in EMIT_EMPTY.get(name, "").split():
                options.append("(drydock.wire.emit_empty) = true")
            if label == "optional" and kind.endswith("List") and member in PRESENCE.get(name, "").split():
                wrappers.append(kind)
            tail = " [%s]" % ", ".join(options) if options else ""
            lines.append("  %s%s %s = %d%s;" % (label + " " if label else "", kind, snake(member), numbers[snake(member)], tail))
        if name in KEEP_EMPTY:
            lines.append("  // Not AWS's: the lists and maps that were given and are empty, which protobuf can't tell from absent ones.")
            number = self.numbers.get((name, "given_empty"), OWN_NUMBERS + len(OWN_FIELDS.get(name, [])))
            lines.append("  repeated string given_empty = %d [(drydock.wire.given_empty) = true];" % number)
        for number, (declaration, comment) in enumerate(OWN_FIELDS.get(name, []), OWN_NUMBERS):
            lines += ["  // Not AWS's: %s." % comment, "  %s = %d;" % (declaration, number)]
        lines.append("}")
        for wrapper in wrappers:
            lines += ["", self.list(wrapper, wrapper[:-4])]
        return "\n".join(lines)

    @staticmethod
    def list(name, item):
        return "\n".join(
            ["message %s {" % name, "  option (drydock.wire.list) = true;", "  repeated %s items = 1;" % item, "}"])

    def enumeration(self, name):
        values = list(dict.fromkeys(self.shapes[name]["enum"] + EXTRA_VALUES.get(name, [])))
        names = [value_name(name, v) for v in values]
        numbers = self.number(name, names)
        lines = ["enum %s {" % name, "  %s_UNSPECIFIED = 0;" % snake(name).upper()]
        for value, label in zip(values, names):
            value = value[:1].lower() + value[1:] if (self.package, name) in SMALL_VALUES else value
            plain = label[len(snake(name)) + 1:] == value
            tail = "" if plain else ' [(drydock.wire.spelling) = "%s"]' % value
            lines.append("  %s = %d%s;" % (label, numbers[label], tail))
        return "\n".join(lines + ["}"])

    def is_write(self, operation):
        if operation in LEADERS_READS.get(self.package, "").split():
            return True
        return not operation.startswith(READS) and operation not in OTHER_READS.get(self.package, "").split()

    def rpcs(self):
        lines = ["service %s {" % self.service["rpcs"]]
        for noun, names in self.service["operations"].items():
            for name in names.split():
                ends = [self.operations[name][end]["shape"] for end in ("input", "output")]
                options = ["option (drydock.wire.write) = true;"] if self.is_write(name) else []
                if self.package == "ecs" and noun in ECS_PARTS:
                    options.append('option (drydock.wire.part) = "%s";' % ECS_PARTS[noun])
                end = " { %s }" % " ".join(options) if options else ";"
                lines.append("  rpc %s(%s) returns (%s)%s" % (name, *ends, end))
        return "\n".join(lines + ["}"])

    def api(self):
        """The rpcs of several nouns."""
        package = "drydock/%s/v1" % self.package
        imports = sorted({"%s/%s.proto" % (package, noun) for noun in self.service["operations"]})
        head = API_HEAD + ['syntax = "proto3";', "", "package drydock.%s.v1;" % self.package, ""]
        head += ['import "%s";' % found for found in imports + ["drydock/wire/options.proto"]]
        return "\n".join(head) + "\n\n" + self.rpcs() + "\n"

    def has_message(self, name):
        """Whether a shape is written as a message or an enum."""
        shape = self.shapes[name]
        return "enum" in shape or shape["type"] == "structure" or name in self.inner_lists()

    def file(self, noun):
        blocks = []
        for name in sorted(n for n, home in self.homes.items() if home == noun):
            if "enum" in self.shapes[name]:
                blocks.append(self.enumeration(name))
            elif self.shapes[name]["type"] == "structure":
                blocks.append(self.message(name))
            elif name in self.inner_lists():
                blocks.append(self.list(name, self.type_of(self.shapes[name]["member"]["shape"])))
        if list(self.service["operations"]) == [noun]:
            blocks.insert(0, self.rpcs())
        body = "\n\n".join(blocks)
        shares = noun != "shared" and "shared" in self.homes.values()
        used_shapes = re.findall(r"(\w+)>? \w+ = \d+", body)
        used_files = {self.homes[name] for name in used_shapes if name in self.homes and self.has_message(name)}
        used_files |= {"shared"} if shares else set()
        imports = ["drydock/%s/v1/%s.proto" % (self.package, name) for name in sorted(used_files - {noun})]
        if "drydock.wire" in body:
            imports.append("drydock/wire/options.proto")
        if "google.protobuf" in body:
            imports.append("google/protobuf/timestamp.proto")
        title, (_, version) = self.service["title"], self.service["model"]
        head = ["// %s shapes of the noun `%s` (API version %s): names, presence and enum spellings as in %s." % (
                    title, noun, version, title if title == "ECS" else "AWS"),
                "// Kept in step with AWS by proto/from_botocore.py; see there how numbers stay stable.",
                'syntax = "proto3";', "", "package drydock.%s.v1;" % self.package, ""]
        head += ['import "%s";' % i for i in imports] + [""] * bool(imports)
        return "\n".join(head) + "\n" + body + "\n"


def folder(package):
    """The folder of a package's files. A new package belongs to the crate of the same name."""
    own = os.path.join("drydock", package, "v1")
    found = glob.glob(os.path.join(HERE, own)) + glob.glob(os.path.join(CRATES, "*", "proto", own))
    return found[0] if found else os.path.join(CRATES, package, "proto", own)


def declared(package):
    """The operations in a service's table: a file, or a folder of them."""
    sources = glob.glob(os.path.join(CRATES, "*", "src", "**", "*.rs"), recursive=True)
    tables = [re.sub(r"(/mod)?\.rs$", "", path) for path in sources if 'Table {\n    name: "%s"' % package in open(path).read()]
    paths = [path for table in tables for path in glob.glob(table + ".rs") + glob.glob(os.path.join(table, "*.rs"))]
    pattern = r'(?:Operation::new|Operation::added|in_registry|after_upgrade|patched!)[(\s]+"(\w+)"'
    return [name for path in paths for name in re.findall(pattern, open(path).read())]


def files(packages):
    """The text of each file of these packages, by path."""
    for package, service in SERVICES.items():
        if package not in packages:
            continue
        writer = Writer(package, service)
        for noun in sorted(set(writer.homes.values())):
            yield os.path.join(writer.out, noun + ".proto"), writer.file(noun)
        if len(service["operations"]) > 1:
            yield os.path.join(writer.out, "api.proto"), writer.api()
        model = read_model(*service["model"])
        is_json = model["metadata"]["protocols"] == ["json"]
        if not is_json or declared(package):
            head = "# Written by proto/from_botocore.py from AWS's model of %s.\n" % service["title"]
            operations = [] if is_json else " ".join(service["operations"].values()).split()
            yield os.path.join(writer.out, "wire.txt"), head + wire.table(model, operations, declared(package)) + "\n"
    for package, service in RECORDED.items():
        if package not in packages:
            continue
        head = "# Written by proto/from_botocore.py from AWS's model of %s.\n" % service["title"]
        model = read_model(*service["model"])
        for name in EXTRA_VALUES.keys() & model["shapes"].keys():
            model["shapes"][name].get("enum", []).extend(EXTRA_VALUES[name])
        if package == "sqs":
            sqs_query.restore(model)
        table = wire.table(model, [], declared(package))
        yield os.path.join(folder(package), "wire.txt"), head + table + "\n"


def main():
    known = SERVICES.keys() | RECORDED.keys()
    packages = set(sys.argv[1:]) or known
    if packages - known:
        return "catalog.py doesn't list " + ", ".join(sorted(packages - known))
    # All or none: an older botocore ends this.
    for path, text in list(files(packages)):
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w") as out:
            out.write(text)
    return 0


if __name__ == "__main__":
    sys.exit(main())
