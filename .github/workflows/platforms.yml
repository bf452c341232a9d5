# Runs the README's three commands on the platforms that `ci.yml` leaves out.
name: Platforms

on: push

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  readme:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm, windows-2025]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - run: cargo plain
      # Each command runs even if an earlier one has failed, so that one push shows every failure.
      - run: cargo test --locked
        if: ${{ !cancelled() }}
      - run: cargo concord check
        if: ${{ !cancelled() }}
