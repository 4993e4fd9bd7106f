"""A user without root runs two worktrees of the shop with `init` and `dev`. The arguments are the engines' image and Terraform's mirror."""

import os
import pathlib
import re
import shutil
import sys

from harness import PROGRAM, await_empty_engine, curl, docker, run, until

HOME = pathlib.Path("/srv/home")
SHOP = HOME / "main/shop"
SECOND_SHOP = HOME / "feature/shop"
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
    # The user may not read the folder in which the tests' tools are installed.
    shutil.copy(shutil.which("terraform"), HOME / "terraform")
    mirror = shutil.copytree(mirror, HOME / "providers")
    (HOME / ".terraformrc").write_text(f'provider_installation {{\n  filesystem_mirror {{ path = "{mirror}" }}\n}}\n')
    run("chown", "-R", "1000:1000", HOME)
    os.chown("/run/docker.sock", 0, DOCKER_GROUP)


def as_user(*command, folder):
    variables = {"HOME": str(HOME), "PATH": f"{HOME}:/usr/local/bin:/usr/bin", "AWS_EC2_METADATA_DISABLED": "true"}
    user = {"user": 1000, "group": 1000, "extra_groups": [DOCKER_GROUP]}
    return run(*command, cwd=folder, env=variables, **user)


def drydock(*arguments, folder=SHOP):
    return as_user(HOME / "drydock", *arguments, folder=folder)


def add_worktree():
    for line in ("init", "add --force .", "-c user.name=user -c user.email=user@shop.test commit -m shop", "worktree add ../feature"):
        as_user("git", *line.split(), folder=SHOP.parent)


def project_files():
    return {path: path.is_file() and path.read_bytes() for path in SHOP.rglob("*")}


def start_shop(folder=SHOP):
    output = drydock("dev", "--once", folder=folder)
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

add_worktree()
second_orders = start_shop(SECOND_SHOP)
assert drydock("service", "open", "web", folder=SECOND_SHOP / "app") + "/orders" == second_orders != orders
curl("--data", "one lamp", second_orders)
until(lambda: curl(second_orders) == "one lamp")
drydock("dev", "--destroy", folder=SECOND_SHOP)
drydock("down", "--volumes", folder=SECOND_SHOP)
assert curl(orders) == "one book"
# The queue, the worker and the image are still there too.
curl("--data", "one pen", orders)
until(lambda: "one pen" in curl(orders))
assert "ran" in drydock("run", "web", "--", "echo", "ran")

drydock("down")
assert start_shop() == orders
until(lambda: sorted(curl(orders).splitlines()) == ["one book", "one pen"])
assert project_files() == files

drydock("down", "--volumes")
await_empty_engine()
