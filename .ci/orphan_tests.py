#!/usr/bin/env python3
"""Fails if a `#[test]` is in a file that no test target compiles.

Reads the JSON messages of `cargo clippy --workspace --all-targets` from standard input.
"""

import json
import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TEST = re.compile(r"^\s*#\[(\w+::)?test\b", re.MULTILINE)
# The tests of an exported macro belong to its callers.
EXPORTED_MACRO = re.compile(r"^#\[macro_export\]$.*?^}", re.MULTILINE | re.DOTALL)


def tested_files(messages: Iterable[str]) -> Iterator[Path]:
    """Lists the sources of the targets that `cargo test` runs, from rustc's dependency files."""
    for message in map(json.loads, messages):
        if message["reason"] != "compiler-artifact":
            continue
        if message["profile"]["test"] and message["target"]["test"]:
            metadata = Path(message["filenames"][0])
            rules = metadata.with_name(metadata.stem.removeprefix("lib") + ".d").read_text()
            for source in re.findall(r"^(\S+\.rs):$", rules, re.MULTILINE):
                yield (ROOT / source).resolve()


def sources() -> Iterator[Path]:
    for folder in ("benches", "examples", "models", "src", "tests", "tools"):
        for file in (ROOT / folder).rglob("*.rs"):
            if {"node_modules", "target"}.isdisjoint(file.relative_to(ROOT).parts):
                yield file


def has_test(file: Path) -> bool:
    return TEST.search(EXPORTED_MACRO.sub("", file.read_text())) is not None


def main() -> None:
    tested = set(tested_files(sys.stdin))
    with_tests = sorted(filter(has_test, sources()))
    if orphans := [str(file.relative_to(ROOT)) for file in with_tests if file not in tested]:
        sys.exit("\n  ".join(["error: no test target runs the tests in:", *orphans]))
    print(f"All {len(with_tests)} files with tests belong to a test target.")


if __name__ == "__main__":
    main()
