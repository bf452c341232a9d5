#!/usr/bin/env python3
"""Runs every test that `cargo test` leaves out or makes smaller, and repeats few others.

The argument is a Cargo configuration file that optimizes the libraries.
"""

import json
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

CARGO_TEST = ["cargo", "test", "--locked", "--workspace"]
VARIABLE = "CONCORD_FULL"
# Optimized libraries save these test targets more time than their second build takes.
OPTIMIZED = {
    *("catalog", "causal", "counter", "pullsync"),
    *("checker", "crdt", "node", "published", "simulation"),
    *("cli", "faults", "manual", "nodes", "registry"),
}
# This test writes a log of 256 MiB, which takes minutes.
SOAK_ONLY = "dropping_a_backlog_needs_no_receipts"


@dataclass(frozen=True)
class Target:
    """A test executable."""

    kind: str
    name: str
    # Whether `cargo test` runs it, and none of its tests is larger in the full suite.
    is_covered: bool


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def build_targets() -> Iterator[Target]:
    metadata = json.loads(output_of("cargo", "metadata", "--no-deps", "--format-version=1"))
    messages = output_of(*CARGO_TEST, "--no-run", "--message-format=json-render-diagnostics")
    for message in map(json.loads, messages.splitlines()):
        if message.get("executable") and message["profile"]["test"]:
            is_default = message["package_id"] in metadata["workspace_default_members"]
            # The linker keeps the variable's name only if some test can read it.
            has_sizes = VARIABLE.encode() in Path(message["executable"]).read_bytes()
            target = message["target"]
            yield Target(target["kind"][0], target["name"], is_default and not has_sizes)


def plan(targets: Iterable[Target], config: str) -> list[list[str]]:
    """Returns the arguments of each run of `cargo test`. No run leaves a test ignored."""
    groups: dict[tuple[bool, str], set[str]] = defaultdict(set)
    for target in targets:
        if target.kind in ("lib", "proc-macro"):
            # Only `--package` selects one library, and it would change the dependencies' features.
            groups[False, "--include-ignored"].add("--lib")
            continue
        is_optimized = target.kind == "test" and target.name in OPTIMIZED
        tests = "--ignored" if target.is_covered else "--include-ignored"
        groups[is_optimized, tests].add(f"--{target.kind}={target.name}")
    # The largest group comes first, so that its tests compile beside the models.
    runs = [
        [*(["--config", config] if is_optimized else []), *sorted(selectors), "--", tests]
        for (is_optimized, tests), selectors in sorted(groups.items(), reverse=True)
    ]
    # `--doc` overrides `doctest = false`. The root package runs the examples of the prover.
    return [*runs, ["--doc", "--exclude=concord-prove", "--", "--include-ignored"]]


def main() -> int:
    has_failed = False
    for arguments in plan(build_targets(), sys.argv[1]):
        command = [*CARGO_TEST, "--no-fail-fast", *arguments, f"--skip={SOAK_ONLY}"]
        print(f"\n== {VARIABLE}=1", *command, flush=True)
        has_failed |= subprocess.call(command, env=os.environ | {VARIABLE: "1"}) != 0
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
