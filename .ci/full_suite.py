#!/usr/bin/env python3
"""Runs every test that `cargo test` leaves out or makes smaller, and repeats few others.

The argument is a Cargo configuration file that optimizes the libraries. This script starts the
executables itself, because Cargo cannot select the unit tests of one library without changing the
features of its dependencies, and thus building them again.
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache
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
    executable: Path
    package: Path
    # Whether `cargo test` runs it.
    is_default: bool

    def needs_optimization(self) -> bool:
        return self.kind == "test" and self.name in OPTIMIZED

    def command(self) -> list[str]:
        # The linker keeps the variable's name only if some test can read it.
        has_sizes = VARIABLE.encode() in self.executable.read_bytes()
        tests = "--ignored" if self.is_default and not has_sizes else "--include-ignored"
        return [str(self.executable), tests, f"--skip={SOAK_ONLY}"]


@cache
def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def build(*flags: str) -> Iterator[Target]:
    metadata = json.loads(output_of("cargo", "metadata", "--no-deps", "--format-version=1"))
    output = output_of(*CARGO_TEST, *flags, "--no-run", "--message-format=json-render-diagnostics")
    for message in map(json.loads, output.splitlines()):
        if message.get("executable") and message["profile"]["test"]:
            yield Target(
                kind=message["target"]["kind"][0],
                name=message["target"]["name"],
                executable=Path(message["executable"]),
                package=Path(message["manifest_path"]).parent,
                is_default=message["package_id"] in metadata["workspace_default_members"],
            )


def commands(config: str) -> Iterator[tuple[list[str], Path | None]]:
    """Yields each command with its package. Each must run before the next one is requested."""
    for target in build():
        if not target.needs_optimization():
            yield target.command(), target.package
    # `--doc` overrides `doctest = false`. The root package runs the examples of the prover.
    yield [*CARGO_TEST, "--doc", "--exclude=concord-prove", "--", "--include-ignored"], None
    # This build replaces the programs that the tests above start.
    for target in build("--config", config, *(f"--test={name}" for name in sorted(OPTIMIZED))):
        yield target.command(), target.package


def passes(command: Sequence[str], package: Path | None) -> bool:
    """Runs Cargo or a test executable of a package, and prints its CPU time."""
    environment = os.environ | {VARIABLE: "1"}
    # Cargo sets these for tests. Passed to Cargo itself, they would make it build crates again.
    if package is not None:
        environment["CARGO_MANIFEST_DIR"] = str(package)
        # The tests of procedural macros link the standard library dynamically.
        environment["LD_LIBRARY_PATH"] = output_of("rustc", "--print=target-libdir").strip()
    print(f"\n== {VARIABLE}=1", *command, flush=True)
    before = cpu_seconds()
    status = subprocess.call(command, cwd=package, env=environment)
    print(f"== took {cpu_seconds() - before:.0f} s of CPU time", flush=True)
    return status == 0


def cpu_seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


def main() -> int:
    failed = []
    for command, package in commands(sys.argv[1]):
        if not passes(command, package):
            failed.append(command)
    for command in failed:
        print("error: this command failed:", *command, file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
