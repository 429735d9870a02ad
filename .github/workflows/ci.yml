name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: Node.js ${{ matrix.node }}
    runs-on: ubuntu-latest
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        node: ["20.19", "22", "24"]
    # .ci/run installs its tools as root on Debian, and Debian 13 has the Java 21 that it needs.
    container:
      image: node:${{ matrix.node }}-trixie
      # Tests kill processes and wait until they are gone, so process 1 must reap orphans.
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
      # .ci/run has these suites only at some commits, and never the git URL.
      - run: npm run test:package
        env:
          MANDATE_TEST_FORM: long
