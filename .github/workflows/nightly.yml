# SPDX-License-Identifier: Apache-2.0
# The runs that are too long for each change: the comparison with RabbitMQ, and crashes with disk faults.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: make ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target: [differ, torture]
    runs-on: ubuntu-latest
    timeout-minutes: 350
    container:
      image: debian:12
      # The tests create namespaces and mount file systems, and somebody must reap detached brokers.
      options: --privileged --init
    steps:
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates git make
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The tests of upgrades build earlier releases.
          persist-credentials: false
      - name: Install micromamba, which installs GCC 16 and the tests' other programs from conda-forge
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/install-gcc
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: tools/install-deps build test
      - run: make ${{ matrix.target }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.target }}
          path: build/*-logs/
          if-no-files-found: ignore
