"""The processor time of a proxied request in the edge that `drydock up` starts, beside one nginx process. Nothing is pinned.

Usage: .ci/with-engine python3 tests/benches/traffic.py PROGRAM
It needs nginx, wrk, boto3 and the default ports. Another nginx is the target of both proxies.
"""

import contextlib
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import boto3
from idle_dev import own_processes, processor_seconds
from saved_file import await_page

ROUNDS = 11
ROUND_SECONDS = 2
CONNECTIONS = 64
PAGE = "x" * 1024
TARGET_PORT = 18080
NGINX_PORT = 18081
LISTENER_PORT = 18082
TARGET = f'server {{ listen 127.0.0.1:{TARGET_PORT}; location / {{ return 200 "{PAGE}"; }} }}'
PROXY = f"""upstream target {{ server 127.0.0.1:{TARGET_PORT}; keepalive {CONNECTIONS}; keepalive_requests 1000000000; }}
server {{ listen 127.0.0.1:{NGINX_PORT}; location / {{
    proxy_pass http://target; proxy_http_version 1.1; proxy_set_header Connection "";
    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; proxy_set_header X-Forwarded-Proto $scheme;
    proxy_set_header X-Forwarded-Port $server_port;
}} }}"""


@dataclass
class Proxy:
    """One side of the comparison, with the results of its rounds."""

    address: str
    process: Path
    microseconds: list[float] = field(default_factory=list)
    rates: list[float] = field(default_factory=list)


@contextlib.contextmanager
def started(command: list[str]) -> Iterator[Path]:
    """Run a server, and yield its folder in /proc."""
    with subprocess.Popen(command, stdout=sys.stderr) as process:
        try:
            yield Path(f"/proc/{process.pid}")
        finally:
            process.terminate()


def nginx(folder: Path, servers: str) -> list[str]:
    """Write the configuration of one process without an access log, and return its command."""
    folder.mkdir()
    paths = "".join(f"{kind}_temp_path {folder}/{kind};" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
    (folder / "nginx.conf").write_text(
        f"daemon off; master_process off; pid {folder}/pid; error_log stderr; events {{ worker_connections 1024; }}"
        f"http {{ access_log off; keepalive_requests 1000000000; {paths} {servers} }}"
    )
    return ["nginx", "-e", "stderr", "-c", str(folder / "nginx.conf"), "-p", str(folder)]


def create_load_balancer() -> str:
    """Return the address of a load balancer that forwards to the target. The SDK's retries wait for the cluster."""
    os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_RETRY_MODE="standard", AWS_MAX_ATTEMPTS="10")
    session = boto3.Session("any", "any", region_name="us-east-1")
    elb = session.client("elbv2", endpoint_url="http://127.0.0.1:4566")
    balancer = elb.create_load_balancer(Name="web", Subnets=["subnet-1", "subnet-2"])["LoadBalancers"][0]
    groups = elb.create_target_group(Name="web", Protocol="HTTP", Port=TARGET_PORT, VpcId="vpc-1", TargetType="ip")
    group = groups["TargetGroups"][0]["TargetGroupArn"]
    elb.register_targets(TargetGroupArn=group, Targets=[{"Id": "127.0.0.1", "AvailabilityZone": "all"}])
    forward = [{"Type": "forward", "TargetGroupArn": group}]
    elb.create_listener(LoadBalancerArn=balancer["LoadBalancerArn"], Protocol="HTTP", Port=LISTENER_PORT, DefaultActions=forward)
    return f"{balancer['DNSName']}:{LISTENER_PORT}"


def load(proxy: Proxy) -> None:
    """Run one round, and note its results."""
    before = processor_seconds([proxy.process])
    begun = time.monotonic()
    output = subprocess.check_output(["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{ROUND_SECONDS}s", f"http://{proxy.address}/"], text=True)
    total = re.search(r"(\d+) requests in", output)
    if not total or "Non-2xx" in output or "Socket errors" in output:
        raise RuntimeError(output)
    proxy.rates.append(int(total[1]) / (time.monotonic() - begun))
    proxy.microseconds.append((processor_seconds([proxy.process]) - before) * 1e6 / int(total[1]))


def report(name: str, unit: str, own: list[float], peer: list[float]) -> None:
    """Print the medians."""
    edge, other = statistics.median(own), statistics.median(peer)
    sys.stdout.write(f"{name}: {edge:.1f} {unit} beside nginx's {other:.1f} {unit}, or {edge / other:.2f} times\n")


def main(program: str, scratch: Path) -> None:
    """Let the proxies take turns."""
    with (
        started(nginx(scratch / "target", TARGET)),
        started(nginx(scratch / "proxy", PROXY)) as nginx_process,
        started([program, "up", "--data-dir", str(scratch / "data")]),
    ):
        address = create_load_balancer()
        await_page(address, "", PAGE)
        (edge_process,) = (process for process in own_processes(program) if b"\0edge\0" in (process / "cmdline").read_bytes())
        edge, peer = Proxy(address, edge_process), Proxy(f"127.0.0.1:{NGINX_PORT}", nginx_process)
        for number in range(ROUNDS):
            for proxy in [edge, peer] if number % 2 else [peer, edge]:
                load(proxy)
    report("Processor time of a request", "µs", edge.microseconds, peer.microseconds)
    report("Rate", "a second", edge.rates, peer.rates)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(str(Path(sys.argv[1]).resolve()), Path(temporary))
