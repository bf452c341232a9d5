name: Slow

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  slow:
    runs-on: ubuntu-latest
    # .ci/run installs Debian packages as root.
    container: rust:1.100-bookworm
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The checkout belongs to another user than the container's.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy
      # Valkey, actionlint and Node.js come from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/run slow
