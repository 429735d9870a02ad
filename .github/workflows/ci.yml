name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: Node.js ${{ matrix.node }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        node: ["20.19", "22", "24", "26"]
    # .ci/run installs its tools as root on Debian.
    container:
      image: node:${{ matrix.node }}-trixie
      # Tests kill processes and wait until they are gone, so process 1 must reap orphans.
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          # Some tests run earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
