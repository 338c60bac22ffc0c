# Runs all tests, the fuzzers and new random histories each night, on a fresh Debian 12.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  run:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: features
            command: tests/run --ci --features
          - name: builds
            command: tests/run --builds
          - name: soak
            command: tests/run --soak
          - name: fuzzers
            command: tests/fuzz/run --seconds 120 -j "$(nproc)"
          # Each night has other seeds.
          - name: histories
            command: |
              packaging/install-dependencies build test
              packaging/compile build/test -DCMAKE_BUILD_TYPE=Test decreed decreed-agent decree
              first=$((GITHUB_RUN_NUMBER * 300))
              DECREE_BIN=$PWD/build/test/bin tests/integration/histories/random_histories.py "$first-$((first + 299))" -j "$(nproc)"
          - name: signed histories
            command: |
              packaging/install-dependencies build test
              packaging/compile build/test -DCMAKE_BUILD_TYPE=Test decreed decreed-agent decree
              first=$((GITHUB_RUN_NUMBER * 200))
              DECREE_BIN=$PWD/build/test/bin tests/integration/histories/random_histories.py --signed "$first-$((first + 199))" -j "$(nproc)"
          - name: team histories
            command: |
              packaging/install-dependencies build test
              packaging/compile build/test -DCMAKE_BUILD_TYPE=Test decreed decreed-agent decree
              first=$((GITHUB_RUN_NUMBER * 200))
              DECREE_BIN=$PWD/build/test/bin tests/integration/histories/random_histories.py --team "$first-$((first + 199))" -j "$(nproc)"
    runs-on: ubuntu-24.04
    timeout-minutes: 360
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
      - name: Keep the inputs that have crashed
        if: failure() && matrix.name == 'fuzzers'
        uses: actions/upload-artifact@v7
        with:
          name: crashes
          path: |
            build/fuzz/crashes
            build/fuzz/*.log
