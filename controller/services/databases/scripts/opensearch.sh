# OpenSearch, as one node without its security plugin. Edges end TLS for it.
# shellcheck shell=sh
home=${OPENSEARCH_HOME:-/usr/share/opensearch}
run=/tmp/opensearch

serve() {
    if [ ! -d /volume/data ] && $DRYDOCK_INITIALIZED; then
        echo "The volume has lost its data. Drydock doesn't replace it with an empty domain." >&2
        exit 66
    fi
    mkdir -p /volume/data $run/logs $run/tmp
    cp -RL "$home/config" $run
    # These options name files in the engine's home, which its user may not be able to write.
    sed -i '/Xlog\|HeapDump\|ErrorFile\|^-Xm[sx]/d' $run/config/jvm.options
    configure >$run/config/opensearch.yml
    # The engine refuses to run as root. It gets the id of the agent's user, who can then copy and remove the files.
    user=$(stat -c %u /volume)
    [ "$user" != 0 ] || user=1000
    chown -R "$user" $run /volume/data
    chmod 755 /volume "$home"
    export OPENSEARCH_PATH_CONF=$run/config OPENSEARCH_TMPDIR=$run/tmp OPENSEARCH_JAVA_OPTS="-Xms256m -Xmx${HEAP_MIB}m"
    exec chroot --userspec="$user:$(stat -c %g "$home")" / "$home/bin/opensearch"
}

configure() {
    cat <<EOF
cluster.name: "$CLUSTER_NAME"
discovery.type: single-node
http.host: 0.0.0.0
http.port: $PORT
transport.host: 127.0.0.1
path.data: /volume/data
path.logs: $run/logs
# A laptop's disk is often so full that the engine would make all indices read-only.
cluster.routing.allocation.disk.threshold_enabled: false
EOF
    [ ! -d "$home/plugins/opensearch-security" ] || echo "plugins.security.disabled: true"
    # Elasticsearch's clients check the version.
    ! $POSES_AS_ELASTICSEARCH || echo "compatibility.override_main_response_version: true"
}

# The engine's own start script needs bash, whereas the image may lack curl.
answers() {
    # shellcheck disable=SC2016
    bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$PORT"
        printf "GET /_cluster/health?wait_for_status=yellow&timeout=5s HTTP/1.0\r\n\r\n" >&3
        head -n 1 <&3' | grep ' 200 '
}

"$@"
