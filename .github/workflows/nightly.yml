name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    name: All tests
    runs-on: ubuntu-latest
    timeout-minutes: 190
    # Debian 13 has the Java 21 that the tests need.
    container:
      image: node:24-trixie
      # Tests kill processes and wait until they are gone, so process 1 must reap orphans.
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          # Some tests run earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run --all
      # Only the long form installs the package from a git URL.
      - run: npm run test:package
        env:
          MANDATE_TEST_FORM: long

  faults:
    name: Known faults and long suites
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: node:24-trixie
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # The other long suites only measure, which takes a quiet machine.
      - shell: bash
        run: |
          source .ci/install
          npm run test:mutants
          npx vitest run --config test/config/vitest.config.ts --project measures test/fleet test/system/chaos

  chaos:
    name: Chaos by partition, ${{ matrix.flags }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        flags: [--wallets-only, --eager-cleaner, --transfers, --calls]
    container:
      image: node:24-trixie
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - shell: bash
        run: |
          source .ci/install
          npm run chaos -- --minutes 15 --placement partition "$FLAGS"
        env:
          FLAGS: ${{ matrix.flags }}
      - if: ${{ failure() }}
        uses: actions/upload-artifact@v6
        with:
          name: chaos${{ matrix.flags }}
          path: build/chaos/

  soak:
    name: Soak
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: node:24-trixie
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - shell: bash
        run: |
          source .ci/install
          npm run soak -- --minutes 45
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v6
        with:
          name: soak
          path: build/soak/

  worlds:
    name: List the worlds of the simulation
    runs-on: ubuntu-latest
    timeout-minutes: 5
    container: node:24-trixie
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: node -p "'names=' + JSON.stringify(require('./test/system/sim/worlds.ts').worlds)" >> "$GITHUB_OUTPUT"

  # CI always runs the same seeds.
  seeds:
    name: New seeds of ${{ matrix.world }}
    needs: worlds
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        world: ${{ fromJSON(needs.worlds.outputs.names) }}
    container:
      image: node:24-trixie
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm ci
      # The output begins with the command for all these seeds, and has one for each seed that fails.
      - run: SEED=$(shuf -i 1000000-2000000000 -n 1) npm run test:sim
        env:
          WORLD: ${{ matrix.world }}
          RUNS: ${{ matrix.world == 'roles' && 5000 || 1000 }}
          KEEP_GOING: 1

  coverage:
    name: Coverage by folder
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: node:24-trixie
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - shell: bash
        run: |
          source .ci/install
          source .ci/install-more
          npm run test:coverage
      - if: ${{ !cancelled() }}
        run: cat coverage/folders.md >> "$GITHUB_STEP_SUMMARY"
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v6
        with:
          name: coverage
          path: coverage/
