name: Soak

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    name: ${{ matrix.job }}
    runs-on: ubuntu-latest
    # .ci/run installs Debian packages as root.
    container: rust:1.95-bookworm
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        job:
          - soak:command
          - soak:checker
          - soak:systems
          - soak:others
          - soak:starters
          - survey
          - bugs
          - walks
          - budget:broadcast
          - budget:catalog
          - budget:causal
          - budget:counter
          - budget:pullsync
          - budget:stats
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        if: matrix.job == 'soak:starters'
      - run: .ci/run ${{ matrix.job }}
