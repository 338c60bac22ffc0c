# Runs .ci/run on a fresh Debian 12, with the linters as a job of their own.
name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: linters
            command: tests/run --ci -R '^lint$'
          - name: tests
            command: .ci/run -E '^lint$'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests make mount and network namespaces, and need a first process that reaps orphans.
      options: --privileged --init
    steps:
      - name: Install git, without which the checkout has no history
        run: |
          apt-get -qq update
          apt-get -qq -y --no-install-recommends install bzip2 ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          # The linters compare their exemptions with an earlier release, and upgrade tests build it.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: packaging/install-toolchain --node
      - run: ${{ matrix.command }}
