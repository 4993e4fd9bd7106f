# Sourced by .ci/run: builds the tests, and runs those whose needs are met.
# shellcheck shell=bash disable=SC2154

build_tests() {
    [ ! -e "$scratch/catalog.json" ] || return 0
    cargo test --quiet --workspace --locked --no-run --timings
    # With these two files nextest doesn't call Cargo, which would wait for clippy.
    cargo metadata --quiet --locked --format-version 1 >"$scratch/metadata.json"
    cargo nextest list --workspace --locked --list-type binaries-only --message-format json >"$scratch/binaries.json"
    # shellcheck disable=SC2046
    python3 .ci/selection.py "$scratch" read $(compgen -A function has_ | sed 's/^has_//; s/_/-/g') --parts "${all_parts[@]}"
}

readme_tests() { cargo test --workspace --locked --no-fail-fast 2>&1 | record_tests; }

# choose_engines NEEDS: tells run-test which engines to start. Without the means for that, tests take turns on the machine's engine.
choose_engines() {
    is_met dockerd || return 0
    export TEST_ENGINES=$scratch/engines-installed
    if [[ " $1 " == *" current-docker "* ]]; then
        export TEST_ENGINES=$scratch/engines-current ENGINE_PACKAGES=$PWD/$current_docker
        # Some tests start the dockerd that they find first.
        PATH=$ENGINE_PACKAGES/usr/sbin:$ENGINE_PACKAGES/usr/bin:$PATH
    fi
    mkdir -p "$TEST_ENGINES"
}

# run_selection OPTION…: the options are selection.py's. Only the gate may pass with unmet needs.
run_selection() {
    local needs need unmet=() count runner status=0
    needs=$(python3 .ci/selection.py "$scratch" needs "$@")
    for need in $needs; do
        provide "$need"
        is_met "$need" || unmet+=("$need")
    done
    choose_engines "$needs"
    count=$(python3 .ci/selection.py "$scratch" plan "${unmet[@]}" "$@" ${TEST_ENGINES:+--private-engines})
    [ "$mode" = gate ] || [ ${#unmet[@]} = 0 ] || status=1
    [ "$count" != 0 ] || return $status

    runner=CARGO_TARGET_$(rustc --print host-tuple | tr 'a-z-' 'A-Z_')_RUNNER
    export TEST_RESULTS=$scratch/results TESTS_WITH_IMAGES=$scratch/with-images
    : >"$TEST_RESULTS"
    watching_pages env "$runner=.ci/run-test" cargo nextest run --run-ignored all --config-file "$scratch/nextest.toml" \
        --cargo-metadata "$scratch/metadata.json" --binaries-metadata "$scratch/binaries.json" || status=$?
    # A test that was killed has left no result, and counts as failed.
    awk -v count="$count" '$1 == 0 { passed++ } END { print passed + 0, count - passed; exit passed != count }' \
        "$TEST_RESULTS" >>"$scratch/counts" || status=1
    awk '{ printf "%7.1f %7.1f  %s %s\n", $3 + $4, $2, $5, $6 }' "$TEST_RESULTS" >>"$scratch/costs"
    # Each test keeps its latest cost.
    touch target/test-costs.txt
    awk '!seen[$3, $4]++' "$scratch/costs" target/test-costs.txt | sort -rn -o target/test-costs.txt
    return $status
}
