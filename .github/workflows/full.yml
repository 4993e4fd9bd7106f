name: Full run

on: workflow_dispatch

permissions:
  contents: read

jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        part:
          - lints
          - macos
          - packages
          - guest
          - source
          - quick
          - simulation
          - processes
          - clients
          - docker
          - machines
          - data
          - releases
          - terraform
          - stacks
          - opentofu
          - cdk
          - manual
          - sdk
          - current-engine
          - current-machines
          - current-data
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          # Earlier releases are built from the history.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - run: rustup toolchain install
      # Root installs Debian's packages, and makes the tests' namespaces.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run --full "$PART"
        env:
          PART: ${{ matrix.part }}
