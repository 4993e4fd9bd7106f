"""The processor time of a response from a distribution's cache, beside one nginx process with its cache. Nothing is pinned.

Usage: .ci/with-engine python3 tests/benches/cache.py PROGRAM
It needs what traffic.py needs. Both caches have the same page of the same origin.
"""

import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import boto3
from idle_dev import own_processes
from saved_file import POLL_SECONDS, WAIT_SECONDS_MAX, await_page
from traffic import (
    LISTENER_PORT,
    NGINX_PORT,
    PAGE,
    ROUNDS,
    TARGET,
    TARGET_PORT,
    Proxy,
    create_load_balancer,
    load,
    nginx,
    report,
    started,
)

CACHING_OPTIMIZED = "658327ea-f89d-4fab-a63d-7e88639e58f6"
CACHE = f"""proxy_cache_path cache keys_zone=pages:1m;
server {{ listen 127.0.0.1:{NGINX_PORT}; location / {{
    proxy_pass http://127.0.0.1:{TARGET_PORT}; proxy_cache pages; proxy_cache_valid 1d; add_header X-Cache $upstream_cache_status;
}} }}"""


def create_distribution(program: str, origin: str) -> str:
    """Return the address of the distribution's port for HTTP."""
    connection = {"HTTPPort": LISTENER_PORT, "HTTPSPort": 443, "OriginProtocolPolicy": "http-only"}
    config = {
        "CallerReference": "web",
        "Comment": "",
        "Enabled": True,
        "Origins": {"Quantity": 1, "Items": [{"Id": "web", "DomainName": origin, "CustomOriginConfig": connection}]},
        "DefaultCacheBehavior": {"TargetOriginId": "web", "ViewerProtocolPolicy": "allow-all", "CachePolicyId": CACHING_OPTIMIZED},
    }
    cloudfront = boto3.Session("any", "any", region_name="us-east-1").client("cloudfront", endpoint_url="http://127.0.0.1:4566")
    listener = cloudfront.create_distribution(DistributionConfig=config)["Distribution"]["ARN"] + "/listener/80"
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while time.monotonic() < deadline:
        edges = json.loads(subprocess.check_output([program, "edge", "list", "--output", "json"]))["edges"]
        for place in (place for edge in edges for place in edge["listeners"]):
            if place["listenerArn"] == listener and place.get("address"):
                return str(place["address"])
        time.sleep(POLL_SECONDS)
    raise TimeoutError(listener)


def main(program: str, scratch: Path) -> None:
    """Let the caches take turns. The origin has stopped by then, so only a cached response can succeed."""
    with started(nginx(scratch / "cache", CACHE)) as nginx_process, started([program, "up", "--data-dir", str(scratch / "data")]):
        with started(nginx(scratch / "target", TARGET)):
            balancer = create_load_balancer()
            await_page(balancer, "", PAGE)
            address = create_distribution(program, balancer.split(":")[0])
            for cache in [address, f"127.0.0.1:{NGINX_PORT}"]:
                await_page(cache, "", PAGE)
        (edge_process,) = (process for process in own_processes(program) if b"\0edge\0" in (process / "cmdline").read_bytes())
        edge, peer = Proxy(address, edge_process), Proxy(f"127.0.0.1:{NGINX_PORT}", nginx_process)
        for number in range(ROUNDS):
            for proxy in [edge, peer] if number % 2 else [peer, edge]:
                load(proxy)
    report("Processor time of a cached response", "µs", edge.microseconds, peer.microseconds)
    report("Rate", "a second", edge.rates, peer.rates)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(str(Path(sys.argv[1]).resolve()), Path(temporary))
