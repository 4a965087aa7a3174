# SPDX-License-Identifier: Apache-2.0
# Runs .ci/run, which installs its own packages, on Debian.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: debian:12
      # The tests make namespaces, use io_uring and lock memory. An init reaps the killed daemons.
      options: --init --privileged --ulimit memlock=-1 --shm-size 2g
    steps:
      - name: Install git, without which the checkout has no history
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # the linters compare the tree with an early commit
          persist-credentials: false
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ci-logs
          path: build/ci-logs/
