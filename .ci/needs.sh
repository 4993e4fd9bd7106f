# Sourced by .ci/run: what a test may declare as `#[ignore = "needs NAME"]`, and the variables by which it finds those things.
# has_NAME says whether a need is met. If it isn't, install_NAME of tools.sh is tried.
# shellcheck shell=bash disable=SC2034,SC2154

shared=$(dirname "$checkout")/shared
export DRYDOCK_TEST_SAMPLES=${DRYDOCK_TEST_SAMPLES:-$shared}
export DRYDOCK_TEST_DEFINITIONS=${DRYDOCK_TEST_DEFINITIONS:-$shared/task-definitions}
export DRYDOCK_TEST_OUTCOMES=${DRYDOCK_TEST_OUTCOMES:-$PWD/tests/definitions.txt}
export DRYDOCK_TEST_STACKS=${DRYDOCK_TEST_STACKS:-$PWD/tests/stacks}
export DRYDOCK_TEST_RELEASED=${DRYDOCK_TEST_RELEASED:-$PWD/$released}
# A release that is here needn't be built.
built_releases=$shared/released
export DRYDOCK_TEST_STACK=${DRYDOCK_TEST_STACK:-$(git -C "$checkout" rev-parse HEAD 2>/dev/null || echo tf-web-public)}
export DRYDOCK_TEST_PYTHON=$PWD/$plugin_tools/bin/python DRYDOCK_TEST_CDK=$PWD/$cdk/bin/python DRYDOCK_TEST_SAM=$PWD/$sam
export DRYDOCK_TEST_PROVIDERS=$PWD/$terraform/plugins DRYDOCK_TEST_OPENTOFU=$PWD/$opentofu DRYDOCK_TEST_ENGINES=$engines_image
export DRYDOCK_TEST_GO_CLIENT=$PWD/$go_client/client DRYDOCK_TEST_AWS2=$PWD/$aws2/bin/aws TEST_IMAGES=$PWD/$engines/images.tar
export DRYDOCK_TEST_LIBRARIES=$PWD/$libraries DRYDOCK_TEST_OPENSEARCH=$PWD/$opensearch
export PATH=$PWD/$compose/bin:$PWD/$terraform/bin:$PWD/$aws_clients/bin:$PATH
PATH+=:$PWD/$deploy_tools/bin:$PWD/$prometheus/bin:$PWD/$session_plugin/bin:$PWD/$linters/bin:$PWD/target/cargo-deny/bin
PATH+=:$PWD/target/cargo-nextest/bin:$PWD/$terragrunt/bin

# The gate uses these if they are there, but they are too large to install for one test.
left_to_full_run=(chromium)

# Other people's files, which lie beside the checkout. Only the part `samples` has tests that need them.
has_definitions() { [ -d "$DRYDOCK_TEST_DEFINITIONS" ]; }
has_samples() { [ -d "$DRYDOCK_TEST_SAMPLES" ]; }

# The project's own stacks and releases. The releases' scripts come from this tree, so each run copies them again.
has_stacks() { [ -d "$DRYDOCK_TEST_STACKS" ]; }
has_releases() {
    [ -e "$scratch/releases-installed" ] && [ -d "$DRYDOCK_TEST_RELEASED" ] && type xz curl && has_boto3 && has_faketime &&
        is_installed "$plugin_tools" "${plugin_packages[@]}"
}

# Rights.
has_root() { unshare --mount --net --pid --fork ip link set lo up; }
has_namespaces() { has_root || unshare --map-root-user --net true; }
has_open_files() { [ "$(ulimit -Hn)" = unlimited ] || [ "$(ulimit -Hn)" -ge 12000 ]; }

# Any engine, the means to start private ones, the newest engine, and the images of databases and functions.
has_docker() { { has_dockerd || docker info; } && type busybox setpriv; }
has_dockerd() { has_root && type dockerd docker busybox curl; }
has_current_docker() { has_dockerd && [ -e "$scratch/current-docker-installed" ]; }
has_engines() { is_installed "$engines" "$(engines_digest)"; }

# Programs in any version.
has_aws() { aws --version; }
has_boto3() { python3 -c 'import boto3; from botocore.parsers import RpcV2CBORParser'; }
has_chromium() { chromium --version; }
has_curl() { type curl; }
has_faketime() { [ -e "/usr/lib/$(uname -m)-linux-gnu/faketime/libfaketimeMT.so.1" ]; }
has_git() { type git; }
has_moto() { python3 -c 'import moto.server'; }
has_prometheus() { type prometheus; }
has_python() { type python3; }
has_session_plugin() { type session-manager-plugin; }
has_taskset() { type taskset; }
has_tcpdump() { type tcpdump; }
has_terragrunt() { type terragrunt; }
has_wireguard() { type wg wireguard-go && [ -e /dev/net/tun ]; }

# Programs in the versions that tools.sh names.
has_aws2() { [ -x "$DRYDOCK_TEST_AWS2" ]; }
has_cdk() { type node && is_installed "$cdk" "${cdk_packages[@]}" && is_installed "$cdk/aws-cdk" "$cdk_command"; }
has_compose() { [ -x "$compose/bin/docker-compose" ]; }
has_deployers() { is_installed "$deploy_tools" "${deploy_packages[@]}"; }
has_go() { is_installed "$go_client" "$(sha256sum tests/clients/laptop/go/main.go)"; }
has_libraries() { is_installed "$libraries" "${library_packages[@]}"; }
has_opensearch() { is_installed "$opensearch" "${opensearch_packages[@]}"; }
has_opentofu() { is_installed "$opentofu" "${opentofu_packages[@]}"; }
# The plugin comes from this tree, so each run installs it again.
has_pytest() { [ -e "$scratch/plugin-installed" ]; }
has_sam() { is_installed "$sam" "${sam_packages[@]}"; }
has_terraform() { is_installed "$terraform" "${terraform_packages[@]}"; }

is_met() { "has_${1//-/_}" &>/dev/null; }

# Tries to meet a need. A failed installation leaves it unmet.
provide() {
    local install=install_${1//-/_}
    [[ $mode != gate || " ${left_to_full_run[*]} " != *" $1 "* ]] || return 0
    if declare -F "$install" >/dev/null && ! is_met "$1"; then
        echo "Installing $1"
        # On the left of `||`, the function itself would go on after an error.
        "$install" &
        wait $! || echo "The installation of $1 has failed."
        hash -r
    fi
}
