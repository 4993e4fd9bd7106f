# Sourced by .ci/run: the checks that aren't Rust's tests.
# shellcheck shell=bash disable=SC2154

first_command() {
    local words
    read -ra words < <(sed -n 's/^\$ cargo run -- \(up .*\)$/\1/p' README.md) ||
        { echo "README.md shows no 'cargo run -- up …'" && return 1; }
    echo "drydock ${words[*]} --once"
    mkdir "$scratch/home"
    HOME=$scratch/home timeout 600 "$program" "${words[@]}" --once --data-dir "$scratch/data"
}

# The optimized packages. Cargo builds the program only for the first part that needs it.
make_packages() {
    [ ! -e "$scratch/packages" ] || return 0
    .ci/with-engine true || { echo "The packages need root and Docker." && return 1; }
    # The build downloads crates and tools, so only the image is made on a private engine.
    cli/package/make --out "$scratch/packages" archive debian wheels
    .ci/with-engine cli/package/make --out "$scratch/packages" image
}

packages() {
    install_debian_root
    install_hook_tools
    cli/package/glibc-source "$scratch/glibc"
    make_packages
    .ci/with-engine cli/package/check "$scratch/packages" "$PWD/$debian_root"
    DRYDOCK_TEST_PACKAGES=$scratch/packages DRYDOCK_TEST_WHEELS=$PWD/$hook_tools/wheels \
        .ci/with-engine "$hook_tools/bin/pytest" --quiet -p no:cacheprovider tests/packages
}

# The only test of the packages that depends on the texts of the pages. It doesn't need the optimized program.
packaged_manual() {
    build_tests
    install_hook_tools
    cli/package/make --quick --program "$program" --out "$scratch/manual" archive
    DRYDOCK_TEST_PACKAGES=$scratch/manual "$hook_tools/bin/pytest" --quiet -p no:cacheprovider \
        tests/packages/test_integrations.py::test_no_link_of_the_packaged_manual_is_dead
}

guest() {
    install_guest
    make_packages
    tests/guest/run "$guest_disk" "$scratch/packages"
}

from_source() {
    install_builder_root
    tests/packages/from-source cargo "$checkout"
    PATH=$PATH:$PWD/target/cargo-about/bin .ci/with-engine tests/packages/from-source image "$builder_root"
}

plugin() {
    install_pytest
    export PATH=$PWD/$plugin_tools/bin:$PATH DRYDOCK_BIN=$program
    cd clients/python || return
    pytest --quiet --durations=3
}

clippy() {
    # drydock-features has no code, and checking it as a test would check all of AWS's SDK.
    cargo clippy --quiet --workspace --exclude drydock-features --all-targets --locked "$@" -- -D warnings
}

# Lists the project's files, without those that git ignores. An unpacked archive has no repository that git could ask.
list_files() {
    if [ -e "$checkout/.git" ]; then
        git -C "$checkout" -c core.quotePath=false ls-files --cached --others --exclude-standard
    else
        find . \( -path ./target -o -path ./drydock-data -o -name __pycache__ \) -prune -o -xtype f -printf '%P\n'
    fi | while IFS= read -r file; do
        # Git also lists deleted files.
        [ ! -f "$file" ] || printf '%s\n' "$file"
    done | LC_ALL=C sort --unique
}

# The list is made once, because the checkout may change during a run.
list_files >"$scratch/files"
tree_files() { cat "$scratch/files"; }

# The digest of the names and contents of the files that are listed on standard input.
digest() { xargs -d '\n' sha256sum | sha256sum | cut -c 1-16; }

lint_scripts() {
    local files python sources shell
    install_plugin_tools
    command -v shellcheck >/dev/null || install_linters || need_package shellcheck shellcheck
    PATH=$PWD/$plugin_tools/bin:$PATH
    files=$(tree_files | grep -vxFf .ci/unlinted)
    mapfile -t python < <(grep '\.py$' <<<"$files")
    # sqs_query.py passes the lints, but is older than the rule that source code is typed.
    mapfile -t sources < <(grep '\.py$' <<<"$files" | grep -vE '(^|/)tests/|^proto/sqs_query')
    # shellcheck disable=SC2016
    mapfile -t shell < <(xargs -d '\n' awk 'FILENAME ~ /\.sh$/ || /^#!.*[\/ ](ba)?sh( |$)/ { print FILENAME } { nextfile }' <<<"$files")
    ruff format --config .ci/ruff.toml --check clients/python .ci
    ruff check --config .ci/ruff.toml "${python[@]}"
    # Otherwise the folder proto/yaml would be taken for the package yaml.
    mypy --strict --no-namespace-packages --ignore-missing-imports --follow-imports=silent --cache-dir target/clients-cache/mypy "${sources[@]}"
    if [ "$mode" = gate ] && ! command -v shellcheck >/dev/null; then
        echo "The lint of shell scripts needs shellcheck" >>"$scratch/unmet"
    else
        shellcheck --external-sources "${shell[@]}"
    fi
    python3 .ci/pages.py "$scratch" check
    diff <(printf '%s\n' "${all_parts[@]}" | grep -vx samples) <(sed -n 's/^ \{10\}- //p' .github/workflows/full.yml) ||
        { echo "The workflow needs a job for each part, except for the samples from outside the repository." && return 1; }
    # shellcheck disable=SC2016
    diff <(printf '%s\n' "${all_parts[@]}" | sort) <(sed -n '/^| part |/,/^$/s/^| \(`[^|]*\)|.*/\1/p' CONTRIBUTING.md | grep -o '[a-z-]\+' | sort) ||
        { echo "CONTRIBUTING.md must describe each part." && return 1; }
}

test_scripts() {
    install_plugin_tools
    "$plugin_tools/bin/pytest" --quiet -p no:cacheprovider .ci/tests
}

dependencies() {
    local inputs
    inputs=$(tree_files | grep -E '(deny\.toml|Cargo\.lock|Cargo\.toml)$' | digest)
    # The result depends on these files alone, and cargo-deny may take minutes to build.
    if [ -e "target/dependencies-$inputs" ]; then
        echo "unchanged since they passed"
        return
    fi
    need_cargo_tool cargo-deny 0.19.0
    cargo deny --log-level error --locked check bans licenses sources
    touch "target/dependencies-$inputs"
}

all_lints() {
    cargo fmt --all --check
    install_linters
    actionlint .github/workflows/*.yml
    lint_scripts
    test_scripts
    dependencies
    clippy --all-features
    # With the examples, dependencies have the features that they had for clippy, and aren't checked again.
    RUSTDOCFLAGS="-D warnings" cargo doc --quiet --workspace --no-deps --lib --bins --examples --locked
    # The packaged program must compile without the tests' features.
    cargo check --quiet --locked --no-default-features
}
