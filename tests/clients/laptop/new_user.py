"""A user without root runs the shop with `init` and `dev`. The arguments are the engines' image and Terraform's mirror."""

import os
import pathlib
import re
import shutil
import sys

from harness import PROGRAM, await_empty_engine, curl, docker, run, until

HOME = pathlib.Path("/srv/home")
SHOP = HOME / "shop"
DOCKER_GROUP = 2000


def make_base_images(image):
    """There is no registry. The engines' image has the shop's libraries, so its pip has nothing to do."""
    docker("run", "--name=base", "--network=none", image, "sh", "-ec", "rm /shop.py; ln -s /bin/true /usr/local/bin/pip")
    docker("commit", "base", "python:3.13-slim")
    docker("rm", "base")
    docker("tag", image, "postgres:17")
    docker("tag", image, "redis:7.2")


def make_home(mirror):
    untracked = shutil.ignore_patterns("drydock.yaml", ".terraform*", "terraform.tfstate*")
    shutil.copytree(pathlib.Path(__file__).parents[3] / "examples/shop", SHOP, ignore=untracked)
    shutil.copy(PROGRAM, HOME / "drydock")
    (HOME / ".terraformrc").write_text(f'provider_installation {{\n  filesystem_mirror {{ path = "{mirror}" }}\n}}\n')
    run("chown", "-R", "1000:1000", HOME)
    os.chown("/run/docker.sock", 0, DOCKER_GROUP)


def drydock(*arguments):
    variables = {"HOME": str(HOME), "PATH": "/usr/local/bin:/usr/bin", "AWS_EC2_METADATA_DISABLED": "true"}
    user = {"user": 1000, "group": 1000, "extra_groups": [DOCKER_GROUP]}
    return run(HOME / "drydock", *arguments, cwd=SHOP, env=variables, **user)


def project_files():
    return {path: path.is_file() and path.read_bytes() for path in SHOP.rglob("*")}


def start_shop():
    output = drydock("dev", "--once")
    url = re.search(r"http://\S+/orders", output)
    assert url, output
    return url[0]


make_base_images(sys.argv[1])
make_home(sys.argv[2])
drydock("init")
files = project_files()

orders = start_shop()
assert curl(orders) == ""
curl("--data", "one book", orders)
until(lambda: curl(orders) == "one book")
assert drydock("service", "open", "web") + "/orders" == orders

drydock("down")
assert start_shop() == orders
until(lambda: curl(orders) == "one book")
assert project_files() == files

drydock("down", "--volumes")
await_empty_engine()
