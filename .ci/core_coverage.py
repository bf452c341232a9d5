#!/usr/bin/env python3
"""Lists the functions and regions of the current cores that `check --no-faults` never runs.

It needs `llvm-cov` and `llvm-profdata` of the compiler's LLVM version, either from
`rustup component add llvm-tools` or in PATH. Arguments name the systems; the default is all five.
The exit code is 1 if the models and walks reach less than 90 % of the regions.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
SYSTEMS = ["broadcast", "catalog", "causal", "counter", "pullsync"]
# The files and folders of a system that are not part of its current core.
EXCLUDED = {
    *("reference", "replay", "migration", "trace", "tests"),
    # Loom checks the shells and their helpers.
    *("shell", "index"),
}
MIN_PERCENT = 90
CRATES = " | ".join(f"concord_{system}" for system in SYSTEMS)
# Counters in the search would only slow it down. The models compile the cores' generic functions.
WRAPPER = f"""#!/bin/sh
case $CARGO_CRATE_NAME in
    {CRATES} | concord_model* | concord_*_models) exec "$@" -C instrument-coverage ;;
esac
exec "$@"
"""

# The line and column of a region's start, and those of its end.
Span = tuple[int, ...]


@dataclass
class File:
    """The coverage of one source file, over all instances of its functions."""

    # The regions of each function, by the first of them.
    functions: dict[Span, set[Span]] = field(default_factory=dict)
    reached: set[Span] = field(default_factory=set)

    def regions(self) -> set[Span]:
        return set().union(*self.functions.values())

    def gaps(self, source: list[str]) -> Iterator[str]:
        """Describes each function that has unreached regions."""
        for (line, *_), regions in sorted(self.functions.items()):
            missed = regions - self.reached
            signature = re.search(r"\bfn \w+", source[line - 1])
            name = f"{line}: {signature[0] if signature else 'closure'}"
            if missed == regions:
                yield f"{name} never runs"
            elif missed:
                lines = sorted({span[0] for span in missed})
                yield f"{name} misses regions in the lines {', '.join(map(str, lines))}"


def core_path(name: str) -> Path | None:
    """Returns a path relative to src/systems, if it belongs to a current core."""
    path = Path(name.rpartition("src/systems/")[2])
    parts = path.with_suffix("").parts
    return path if parts[0] in SYSTEMS and EXCLUDED.isdisjoint(parts) else None


def merge(functions: Iterable[dict[str, Any]]) -> dict[Path, File]:
    """Merges the function records of `llvm-cov export`."""
    files: dict[Path, File] = {}
    for function in functions:
        if path := core_path(function["filenames"][0]):
            file = files.setdefault(path, File())
            counts = {tuple(region[:4]): region[4] for region in function["regions"]}
            file.functions.setdefault(min(counts), set()).update(counts)
            file.reached.update(span for span, count in counts.items() if count > 0)
    return files


def measure(systems: list[str], scratch: Path) -> dict[Path, File]:
    """Builds the models with counters, and checks the correct ones."""
    target = ROOT / "target/coverage"
    wrapper = scratch / "wrapper"
    wrapper.write_text(WRAPPER)
    wrapper.chmod(0o755)
    libraries = subprocess.check_output(["rustc", "--print=target-libdir"], text=True).strip()
    environment = os.environ | {
        "CARGO_TARGET_DIR": str(target),
        "LLVM_PROFILE_FILE": str(scratch / "raw"),
        "PATH": f"{Path(libraries).parent / 'bin'}{os.pathsep}{os.environ['PATH']}",
        "RUSTC_WRAPPER": str(wrapper),
    }

    def run(*command: str | Path) -> str:
        return subprocess.check_output(command, cwd=ROOT, env=environment, text=True)

    # A missing tool should fail before the build.
    run("llvm-cov", "--version")
    # Threads would race for the counters.
    print(run("cargo", "concord", "check", "--no-faults", "--threads=1", *systems))
    run("llvm-profdata", "merge", "--sparse", scratch / "raw", "-o", scratch / "merged")
    program = target / "fast-build/concord-models-command"
    export = run("llvm-cov", "export", program, "--instr-profile", scratch / "merged")
    return merge(json.loads(export)["data"][0]["functions"])


def print_share(name: str, files: list[File]) -> float:
    reached = sum(len(file.reached) for file in files)
    total = sum(len(file.regions()) for file in files)
    percent = 100 * reached / total
    print(f"{name}: {reached} of {total} regions, {percent:.1f} %")
    return percent


def main() -> int:
    systems = sys.argv[1:] or SYSTEMS
    if not set(systems) <= set(SYSTEMS):
        print(__doc__, file=sys.stderr)
        return 2
    with tempfile.TemporaryDirectory() as scratch:
        measured = measure(systems, Path(scratch))
    files = {path: measured[path] for path in sorted(measured) if path.parts[0] in systems}
    for path, file in files.items():
        print_share(f"src/systems/{path}", [file])
        for gap in file.gaps((ROOT / "src/systems" / path).read_text().splitlines()):
            print(f"    {gap}")
    print()
    for system in systems:
        print_share(system, [file for path, file in files.items() if path.parts[0] == system])
    return int(print_share("total", list(files.values())) < MIN_PERCENT)


if __name__ == "__main__":
    sys.exit(main())
