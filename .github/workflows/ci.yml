name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    name: ${{ matrix.job }}
    runs-on: ubuntu-latest
    # .ci/run installs Debian packages as root.
    container: rust:1.95-bookworm
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        job: [lints, features, tests, starters, tools]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup component add clippy rustfmt
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.job }}
          cache-on-failure: true
      # Valkey, actionlint and recent releases of Node.js come from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        if: matrix.job == 'tests' || matrix.job == 'starters'
      - run: .ci/run ${{ matrix.job }}
