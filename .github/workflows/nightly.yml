name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # A flaky file passes CI, and fails here.
  test:
    name: All tests and variants
    runs-on: ubuntu-latest
    timeout-minutes: 180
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
      - run: .ci/run --all --no-repeat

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
        flags: [--wallets-only, --eager-cleaner, --transfers]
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

  # CI always runs the same seeds.
  seeds:
    name: New seeds of ${{ matrix.world }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - { world: roles, runs: 5000 }
          - { world: fleet, runs: 1000 }
          - { world: durable, runs: 1000 }
          - { world: partition, runs: 1000 }
          - { world: messages, runs: 1000 }
          - { world: lifecycle, runs: 1000 }
          - { world: calls, runs: 1000 }
          - { world: outage, runs: 1000 }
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
          RUNS: ${{ matrix.runs }}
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
          npm run test:coverage
      - if: ${{ !cancelled() }}
        run: cat coverage/folders.md >> "$GITHUB_STEP_SUMMARY"
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v6
        with:
          name: coverage
          path: coverage/
