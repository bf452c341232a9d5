# Checks your own models on every commit. Copy this file to .github/workflows/, and set PROGRAM to the binary whose `main`
# calls `concord::command`. Depend on concord by its git URL, and commit Cargo.lock.
name: Models

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

env:
  PROGRAM: models

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v4
      - id: rust
        run: |
          rustup toolchain install stable --profile minimal
          echo "version=$(rustc --version | tr -cd '[:alnum:].')" >> "$GITHUB_OUTPUT"
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cargo/registry
            ~/.cargo/git
            target
          key: models-${{ steps.rust.outputs.version }}-${{ hashFiles('**/Cargo.lock') }}
          restore-keys: models-${{ steps.rust.outputs.version }}-
      # Fails on a violation (exit code 1), and on a search that the timeout cut short (3).
      - run: >-
          cargo run --locked --release --bin "$PROGRAM" -- check
          --partition ${{ matrix.shard }}/${{ strategy.job-total }} --timeout 1500
          --junit junit.xml --out counterexamples
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: models-${{ matrix.shard }}
          path: |
            junit.xml
            counterexamples
