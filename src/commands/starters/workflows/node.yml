# Checks the node on every commit. A violation fails the job, and so does an inconclusive check.
name: concord

on: [push, pull_request]

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: @SETUP@
      # If the node has dependencies, install them here too.
      - run: @INSTALL@
      - working-directory: @FOLDER@
        # A check does the same work on every runner. With --timeout, it could go on until that has passed.
        timeout-minutes: 25
        run: >-
          concord check --node "@NODE@" --scenario scenario.toml
          --junit "$RUNNER_TEMP/junit.xml" --out "$RUNNER_TEMP/counterexamples"
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: concord
          path: |
            ${{ runner.temp }}/junit.xml
            ${{ runner.temp }}/counterexamples
