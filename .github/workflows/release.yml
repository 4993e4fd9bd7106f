name: Release

# A manual run builds and tries everything, and publishes nothing.
on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  prepare:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Compare Cargo.toml with the repository and the tag
        run: |
          source cli/package/settings.sh
          [ "$repository" = "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" ] || fail "set repository in Cargo.toml to this repository"
          [ "$GITHUB_REF_TYPE" != tag ] || [ "$GITHUB_REF_NAME" = "v$version" ] || fail "the tag must be v$version"
      - run: rustup toolchain install
      - run: cargo install --debug --locked cargo-deny@0.19.0 && cargo deny --locked check

  linux:
    needs: prepare
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: rustup toolchain install
      # The archive has the source of only the newest glibc.
      - run: sudo apt-get update && sudo apt-get install --yes debootstrap libc6-dev
      - run: cli/package/glibc-source target/packages
      - run: cli/package/make archive debian image wheels
      - name: Try the packages in a clean Debian
        run: |
          sudo cli/package/clean-root "$RUNNER_TEMP/debian"
          sudo cli/package/check target/packages "$RUNNER_TEMP/debian"
      - name: Try the action
        uses: ./
        with:
          download-url: file://${{ github.workspace }}/target/packages
          paths: docs/rules/stack.yaml
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.runner }}
          path: target/packages/*[-_]*
          if-no-files-found: error

  macos:
    needs: prepare
    runs-on: macos-15
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: rustup toolchain install
      # GNU's tools are on the path of this step alone, because the action's users don't have them.
      - name: Make the packages
        run: |
          brew install bash coreutils gnu-sed gnu-tar
          for formula in coreutils gnu-sed gnu-tar; do PATH=$(brew --prefix "$formula")/libexec/gnubin:$PATH; done
          # These runners lack the memory for the profile dist, and a Mac runs no servers that would profit from it.
          cli/package/make --profile release archive wheels
      # These runners have no container engine.
      - name: Try the wheel
        run: |
          python3 -m venv "$RUNNER_TEMP/venv"
          "$RUNNER_TEMP/venv/bin/pip" install --no-index target/packages/drydock_ecs-*.whl
          "$RUNNER_TEMP/venv/bin/drydock-ecs" check docs/rules/stack.yaml
      - name: Try the action
        uses: ./
        with:
          download-url: file://${{ github.workspace }}/target/packages
          paths: docs/rules/stack.yaml
      - uses: actions/upload-artifact@v4
        with:
          name: packages-macos
          path: target/packages/drydock[-_]*
          if-no-files-found: error

  # The image goes first, because the released program expects it.
  publish:
    if: github.event_name == 'push'
    needs: [linux, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      attestations: write
      contents: write
      id-token: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          path: packages
          pattern: packages-*
      - name: Write the formula and the checksums
        run: |
          mkdir release
          cp packages/*/* release --update=none
          cli/package/index release
      - uses: actions/attest-build-provenance@v2
        with:
          subject-checksums: release/SHA256SUMS
      - name: Push one image for both architectures
        run: |
          source cli/package/settings.sh
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$version
          docker login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
          for arch in amd64 arm64; do
            docker load --input "release/drydock-$version-image-$arch.tar.gz"
            docker tag "drydock:$version" "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
      - name: Create the release
        run: |
          source cli/package/settings.sh
          [[ $version == *-* ]] && is_prerelease=true || is_prerelease=false
          notes="See the [changelog]($repository/blob/v$version/CHANGELOG.md) and [how to install]($repository/blob/v$version/docs/guides/install.md)."
          gh release create "v$version" --verify-tag --prerelease="$is_prerelease" --title "Drydock $version" --notes "$notes" release/*

  pypi:
    needs: publish
    # PyPI lets an environment create only one project. The plugin goes second, because it depends on the program.
    strategy:
      max-parallel: 1
      matrix:
        project: [drydock_ecs, pytest_drydock]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: pypi-${{ matrix.project }}
    permissions:
      contents: read
      id-token: write
    steps:
      - run: gh release download "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --pattern "$PROJECT-*.whl" --dir dist
        env:
          GH_TOKEN: ${{ github.token }}
          PROJECT: ${{ matrix.project }}
      - uses: pypa/gh-action-pypi-publish@release/v1
