#!/usr/bin/env python3
"""Records the raft log that a released program writes for a file of calls. The head of calls.txt explains its lines.

    python3 record.py PROGRAM stacks.txt dccfcb3-stacks.log.gz

It needs boto3, openssl and faketime, and runs `PROGRAM up` with simulated containers in a temporary folder for a few minutes.
Ids and times differ from run to run. If a call goes wrong, it writes nothing.

The output is gzip of, for each entry from index 1 on: index (u64), term (u64) and length (u32), all little-endian, then
the bytes that `State::apply_bytes` gets. Length 0 is an entry of raft's own, for `State::skip`.
"""
import functools, gzip, hashlib, http.client, http.server, io, json, os, re, signal, socket, string, struct
import subprocess, sys, tempfile, threading, time, zipfile, zlib
from pathlib import Path
from typing import Any, Callable, Iterator

import boto3, botocore, botocore.config, botocore.exceptions, jmespath

import transcripts

REPOSITORY = Path(__file__).resolve().parents[5]
REGION = "us-east-1"
DIGEST_EVERY = 256  # CHECKPOINT_EVERY of the state
CHECKPOINT_FIELD = 96  # of Envelope, in command.proto
LINE = re.compile(r"(until |refused )?(\S+) (\S+) (\{.*?\})(?: -> (.*))?")
Entry = tuple[int, int, bytes]


def fields(message: bytes) -> Iterator[tuple[int, Any]]:
    """The numbers and values of a protobuf message's fields, in order."""
    at = 0

    def varint() -> int:
        nonlocal at
        at += 1
        byte = message[at - 1]
        return byte if byte < 128 else byte - 128 + (varint() << 7)

    while at < len(message):
        number, kind = divmod(varint(), 8)
        if kind == 0:
            yield number, varint()
        else:
            size = varint() if kind == 2 else {1: 8, 5: 4}[kind]
            at += size
            yield number, message[at - size:at]


def entries(folder: Path) -> list[Entry]:
    """The log in raft-engine's files: uncompressed batches, each a head, raft's Entry messages, a CRC and a footer."""
    found: list[dict[int, Any]] = [{2: 1, 3: 1}]  # Index 1 stands for the first membership, and is no stored entry.
    for file in sorted(folder.rglob("*.raftlog")):
        data, at = file.read_bytes(), len(b"RAFT-LOG-FILE-HEADER-9986AB3E47F320B394C8E84916EB0ED5") + 16
        while size := int.from_bytes(data[at:at + 7], "big"):
            block = data[at + 16:at + int.from_bytes(data[at + 8:at + 16], "big")]
            if block and zlib.crc32(block[:-4]) != int.from_bytes(block[-4:], "little"):
                break  # It is being written.
            previous = sys.maxsize
            for number, value in fields(block[:-4]):
                if number <= previous:  # Fields ascend within an entry.
                    found.append({})
                found[-1][number], previous = value, number
            at += size
    log = [(entry[3], entry[2], b"" if entry.get(1) else entry.get(4, b"")) for entry in found]
    assert [index for index, _, _ in log] == list(range(1, len(log) + 1)), "the log has a gap"
    return log


def checkpoints(log: list[Entry]) -> list[int]:
    """The indices whose digests the log carries."""
    commands = (dict(fields(payload)) for _, _, payload in log)
    return [dict(fields(command[CHECKPOINT_FIELD]))[1] for command in commands if CHECKPOINT_FIELD in command]


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return int(free.getsockname()[1])


def remove_account_from_host(request: Any, **_: object) -> None:
    """S3 Control's client puts the account before the endpoint's address, whatever its configuration says."""
    request.url = re.sub(r"//\d{12}\.", "//", request.url)


def expand(value: dict[str, Any]) -> object:
    """Replaces the objects that stand for JSON text or for a function's code."""
    if "zip" in value:
        code = io.BytesIO()
        with zipfile.ZipFile(code, "w") as archive:
            archive.writestr(zipfile.ZipInfo("app.py"), value["zip"])
        return code.getvalue()
    return json.dumps(value["json"]) if "json" in value else value


def wait(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + 180
    while not holds():
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.5)


class Stub(http.server.BaseHTTPRequestHandler):
    """A healthy target, and a deployment's hook that leaves its answer to a later call."""

    asked: dict[str, str] = {}

    def do_GET(self) -> None:
        self.wfile.write(b"HTTP/1.0 200 OK\r\ncontent-length: 2\r\n\r\n{}")

    def do_POST(self) -> None:
        Stub.asked = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.do_GET()


class Recorder:
    """Makes the calls."""

    def __init__(self, program: str, folder: Path, names: dict[str, str]) -> None:
        self.program = program
        self.folder = folder
        self.names = names
        self.port = free_port()
        self.api_port = free_port()
        self.up: subprocess.Popen[bytes] | None = None

    def start(self, days_ahead: int, more_options: list[str]) -> None:
        environment = dict(os.environ)
        if days_ahead:
            # The faketime program itself wouldn't pass signals on.
            library = subprocess.check_output(["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"], text=True)
            environment |= {"LD_PRELOAD": library.strip(), "FAKETIME": f"+{days_ahead}d", "DONT_FAKE_MONOTONIC": "1"}
        options = ("--runtime simulated --controllers 1 --instance-cpu 4096 --instance-memory 8192 --fast "
                   f"--end-drains-early --region {REGION} --api-port={self.api_port} --aws-port={self.port}").split()
        options += more_options
        self.up = subprocess.Popen([self.program, "up", *options, f"--data-dir={self.folder}/data"], env=environment)
        wait("the program", self.is_up)

    def stop(self) -> None:
        if self.up:
            self.up.send_signal(signal.SIGINT)
            self.up.wait()

    def command(self, arguments: list[str]) -> None:
        line = [self.program, f"--endpoint=127.0.0.1:{self.api_port}", *arguments]
        folder = REPOSITORY / self.names.get("folder", "")
        result = subprocess.run(line, cwd=folder, input="not a secret", capture_output=True, text=True)
        assert result.returncode == 0, result.stderr
        self.names["output"] = result.stdout

    @functools.cache
    def client(self, service: str, region: str) -> Any:
        config = botocore.config.Config(inject_host_prefix=False, parameter_validation=False, proxies={},
                                        s3={"addressing_style": "path"})
        client = boto3.client(service, region, endpoint_url=f"http://127.0.0.1:{self.port}", config=config,
                              aws_access_key_id="any", aws_secret_access_key="any")
        client.meta.events.register("before-sign.s3-control", remove_account_from_host)
        return client

    def call(self, service: str, operation: str, parameters: dict[str, Any], region: str = REGION) -> Any:
        if service == "stub":
            return Stub.asked
        if service == "http":
            body = parameters.get("body", "").encode()
            digest = "sha256:" + hashlib.sha256(body).hexdigest()
            address = parameters.get("address", f"127.0.0.1:{self.port}")
            connection = http.client.HTTPConnection(address, timeout=30)
            headers = {"content-type": parameters.get("type", "application/octet-stream")}
            connection.request(operation, parameters["path"].replace("DIGEST", digest), body, headers)
            answer = connection.getresponse()
            assert answer.status < 300, answer.read()
            return {"digest": digest, "size": len(body)}
        return getattr(self.client(service, region), botocore.xform_name(operation))(**parameters)

    def is_up(self) -> bool:
        try:
            return bool(self.call("http", "GET", {"path": "/_drydock/health"}))
        except (OSError, AssertionError):
            return False

    def checkpoint(self) -> None:
        """Pads the log until the state takes a digest, and waits for the entry that carries it."""
        last = len(entries(self.folder))
        for _ in range(DIGEST_EVERY - last % DIGEST_EVERY):
            self.call("ssm", "DeleteParameters", {"Names": ["padding"]})
        wait("a checkpoint", lambda: any(index >= last for index in checkpoints(entries(self.folder))))

    def set_clock(self, days_ahead: int) -> None:
        self.checkpoint()
        self.stop()
        self.start(days_ahead, [])
        self.checkpoint()

    def run(self, line: str) -> None:
        if line == "checkpoint":
            return self.checkpoint()
        line = string.Template(line).substitute(self.names)
        if line.startswith("let "):
            _, name, self.names[name] = line.split(" ", 2)
            return None
        if line.startswith("cut "):
            _, name, pattern = line.split(" ", 2)
            found = re.search(pattern, self.names[name])
            assert found, self.names[name]
            self.names[name] = found[1]
            return None
        if line.startswith("drydock "):
            return self.command(line.split()[1:])
        if line.startswith("transcripts "):
            _, days_ahead, *names = line.split()
            transcripts.play(names, self.call, expand, lambda: self.set_clock(int(days_ahead)))
            return self.checkpoint()
        if line.startswith("restart "):
            self.stop()
            _, days_ahead, *options = line.split()
            return self.start(int(days_ahead), options)
        parts = LINE.fullmatch(line)
        assert parts, line
        mode, service, operation, text, after = parts.groups()
        parameters = json.loads(text, object_hook=expand)
        if mode == "until ":
            return wait(line, lambda: jmespath.search(after, self.call(service, operation, parameters)))
        try:
            answer = self.call(service, operation, parameters)
        except botocore.exceptions.ClientError as error:
            assert mode == "refused ", error
            return None
        assert not mode, "it wasn't refused"
        assert not any(answer.get(name) for name in ("failures", "Unsuccessful", "Errors", "FailedEntries")), answer
        for name, path in (pair.split("=", 1) for pair in (after or "").split()):
            value = jmespath.search(path, answer)
            assert value is not None, f"no {path} in {answer}"
            self.names[name] = json.dumps(str(value))[1:-1]
        return None


def main(program: str, calls: str, output: str, folder: Path) -> None:
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    subprocess.run("openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=imported.example.com -keyout key "
                   "-out certificate".split(), cwd=folder, check=True, capture_output=True)
    names = {name: json.dumps((folder / name).read_text())[1:-1] for name in ("key", "certificate")}
    stub = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Stub)
    threading.Thread(target=stub.serve_forever, daemon=True).start()
    names |= {"stub": str(stub.server_port), "now": str(time.time_ns() // 10**6), "large": "x" * 600_000}
    names["listener_port"] = str(free_port())
    recorder = Recorder(os.path.abspath(program), folder, names)
    try:
        recorder.start(0, ["--instances=1"])
        for number, line in enumerate(Path(calls).read_text().splitlines(), 1):
            try:
                if line and not line.startswith("#"):
                    recorder.run(line)
            except (AssertionError, botocore.exceptions.ClientError) as error:
                sys.exit(f"{calls}:{number}: {error}")
    finally:
        recorder.stop()
    log = entries(folder)
    # What the agents say as they stop follows the last checkpoint, so nothing would check it.
    while CHECKPOINT_FIELD not in dict(fields(log[-1][2])):
        log.pop()
    data = b"".join(struct.pack("<QQI", index, term, len(payload)) + payload for index, term, payload in log)
    Path(output).write_bytes(gzip.compress(data, mtime=0))
    print(f"{len(log)} entries, with the digests at {checkpoints(log)}")


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as temporary:
        main(sys.argv[1], sys.argv[2], sys.argv[3], Path(temporary))
