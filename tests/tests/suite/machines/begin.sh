#!/bin/sh
# The machines of docs/operations/clusters.md, on a bridge of their own. Runs in new mount, network and process namespaces, and ends with its
# input; the machines and all that runs on them end with it. MACHINES is an empty folder for what they change.
set -eu
mount --make-rprivate /
mount -t proc proc /proc
ip link add bridge type bridge
ip link set bridge up
for number in 1 2 3 4 9; do
    mkdir -p "$MACHINES/$number"
    unshare --mount --net --uts sh "$MACHINES/machine.sh" "$number" &
    # Until it has namespaces of its own, its place in the network is this one's.
    until [ -e "$MACHINES/$number/id" ]; do
        kill -0 "$!"
        sleep 0.02
    done
    ip link add "port$number" type veth peer name eth0 netns "$!"
    ip link set "port$number" master bridge up
    nsenter --target "$!" --net ip address add "10.0.0.$number/24" dev eth0
    nsenter --target "$!" --net ip link set eth0 up
done
touch "$MACHINES/ready"
cat >/dev/null
