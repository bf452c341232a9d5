# Checks your own models on every commit. Copy this file to .github/workflows/, and source-times.sh to .github/. Set PROGRAM to
# the binary whose `main` calls `concord::command`. Depend on concord by its git URL, and commit Cargo.lock.
name: Models

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

env:
  PROGRAM: models
  CACHED: |
    ~/.cargo/registry
    ~/.cargo/git
    target

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        # Add shards, as in [1, 2, 3, 4], once the check is slow. Each needs at least one model or variant.
        shard: [1]
    steps:
      - uses: actions/checkout@v7
      - id: rust
        run: |
          rustup toolchain install stable --profile minimal
          echo "version=$(rustc --version | tr -cd '[:alnum:].')" >> "$GITHUB_OUTPUT"
      - id: cache
        uses: actions/cache/restore@v6
        with:
          path: ${{ env.CACHED }}
          key: models-${{ steps.rust.outputs.version }}-${{ github.sha }}
          restore-keys: models-${{ steps.rust.outputs.version }}-
      - run: |
          bash .github/source-times.sh restore
          cargo build --locked --release --bin "$PROGRAM"
          bash .github/source-times.sh save
      # Saved before the check, so that a violation or a timeout does not discard the build. All shards build the same files.
      - if: ${{ steps.cache.outputs.cache-hit != 'true' && strategy.job-index == 0 }}
        uses: actions/cache/save@v6
        with:
          path: ${{ env.CACHED }}
          key: ${{ steps.cache.outputs.cache-primary-key }}
      # Fails on a violation (exit code 1), and if a check is cut short or exercises too little (3). A check does the
      # same work on every runner. With --timeout, it could go on until that has passed.
      - timeout-minutes: 25
        run: >-
          cargo run --locked --release --bin "$PROGRAM" -- check
          --partition ${{ matrix.shard }}/${{ strategy.job-total }}
          --junit junit.xml --out counterexamples
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: models-${{ matrix.shard }}
          path: |
            junit.xml
            counterexamples
