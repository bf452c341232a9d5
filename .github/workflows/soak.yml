name: Soak

# The steps of `.ci/run release`. Start them before a release.
on:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    name: ${{ matrix.job }}
    runs-on: ubuntu-latest
    # .ci/run installs Debian packages as root.
    container: rust:1.100-bookworm
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        job: [survey, walks, budget, soak, costs]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup component add clippy
      - uses: mamba-org/setup-micromamba@v3
        if: matrix.job == 'soak'
      - run: .ci/run ${{ matrix.job }}
