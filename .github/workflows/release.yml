# Builds the release on each platform, and runs the starters from the built files. The result is a draft on GitHub.
# Nothing is sent to a package registry.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, windows-2025]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The files name this tag in the projects and workflows that they write.
      - name: Compare the tag with the version
        run: grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - uses: actions/setup-python@v7
        with:
          python-version: "3.13"
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          cache: false
      - run: python packages/release.py --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - run: python -m pip install mypy==2.5.0 pytest==9.2.0
      - run: python -m pytest tests/addons/packages --release target/dist
      - name: Run the archive's command
        run: |
          python -c 'import glob, shutil; shutil.unpack_archive(*glob.glob("target/dist/*.zip"), *glob.glob("target/dist/*.tar.gz"), "unpacked")'
          cd unpacked/*/
          ./concord check counter
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: target/dist
          if-no-files-found: error

  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          path: built
      # Each platform has also packed the crates and the JavaScript library. The last copy replaces the others.
      - run: |
          mkdir dist
          for folder in built/* built/ubuntu-24.04; do cp "$folder"/* dist; done
          cd dist
          sha256sum -- * > ../SHA256SUMS
      - name: Find the files that the workflows of `init` download
        run: |
          tar xf dist/*-x86_64-unknown-linux-gnu.tar.gz --strip-components 1 --one-top-level=unpacked
          for language in python javascript go; do unpacked/concord init --language "$language" --ci "$language"; done
          grep -ohP 'releases/download/[^/]+/\K[^" ]+' ./*/.github/workflows/* | (cd dist && xargs stat --format %n)
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --repo "$GITHUB_REPOSITORY" dist/* SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
