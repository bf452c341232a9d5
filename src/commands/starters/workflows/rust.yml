# Runs the checks on every commit. The JUnit report of a failed test contains its counterexample.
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
      - uses: taiki-e/install-action@nextest
      - uses: Swatinem/rust-cache@v2
        with:
          workspaces: @FOLDER@
          cache-on-failure: true
      - working-directory: @FOLDER@
        run: |
          echo "profile.default.junit.path = '$RUNNER_TEMP/junit.xml'" > "$RUNNER_TEMP/nextest.toml"
          if ! cargo nextest run --no-fail-fast --config-file "$RUNNER_TEMP/nextest.toml"; then
            echo "::error title=concord::A check failed or did not build; see the log of this step"
            exit 1
          fi
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: concord
          path: ${{ runner.temp }}/junit.xml
