name: Prerelease

# The steps of `.ci/run release`. Start them before a release.
on:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  prerelease:
    name: ${{ matrix.job }}
    runs-on: ubuntu-latest
    container: rust:1.100-bookworm
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        job: [survey, walks, budget, costs]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup component add clippy
      - run: .ci/run ${{ matrix.job }}
