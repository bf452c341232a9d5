#!/usr/bin/env python3
"""Fails if the machine code of an optimized crate exceeds its budget in code-size.txt.

Reads the JSON messages of a build with the profile `ci` from standard input. The time to compile
optimized code is roughly proportional to its size, and unlike the time, the size is reproducible.
"""

import argparse
import json
import math
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

TABLE = Path(__file__).with_name("code-size.txt")
# The room that `--accept` leaves in each budget, so that a small fix needs no new table.
HEADROOM = 1.01
ROUNDING_KB = 10

Sizes = dict[str, int]


@dataclass
class Table:
    """The budgets in kB, the maximum of their sum, and the compiler that they apply to."""

    compiler: str
    limit: int
    budgets: Sizes

    @classmethod
    def parse(cls, text: str) -> "Table":
        compiler, *rows = (line for line in text.splitlines() if not line.startswith("#"))
        budgets = {name: int(size) for name, size in map(str.split, rows)}
        return cls(compiler, budgets.pop("limit"), budgets)

    def __str__(self) -> str:
        rows = [*sorted(self.budgets.items()), ("limit", self.limit)]
        lines = [
            "# Machine code in kB of each crate that profile `ci` optimizes. See CONTRIBUTING.md.",
            self.compiler,
            *(f"{name:26}{size:7}" for name, size in rows),
        ]
        return "\n".join(lines) + "\n"


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def current_compiler() -> str:
    version, *details = output_of("rustc", "--version", "--verbose").splitlines()
    host = next(line.removeprefix("host: ") for line in details if line.startswith("host: "))
    return f"{version}, {host}"


def text_kb(library: str) -> int:
    """Returns the size of the executable sections in an rlib."""
    sections = map(str.split, output_of("size", "--format=sysv", library).splitlines())
    return sum(int(row[1]) for row in sections if row and row[0].startswith(".text")) // 1000


def optimized_libraries(messages: Iterable[str]) -> dict[str, str]:
    """Returns the rlib of each of concord's crates that was built with optimization."""
    libraries = {}
    for message in map(json.loads, messages):
        if message["reason"] != "compiler-artifact" or message["profile"]["opt_level"] == "0":
            continue
        name = message["target"]["name"].replace("_", "-")
        for file in message["filenames"]:
            if name.startswith("concord") and file.endswith(".rlib"):
                libraries[name] = file
    return libraries


def problems(table: Table, sizes: Sizes) -> list[str]:
    """Lists the ways in which the sizes break the table, with the largest growth first."""
    growth = {name: size - table.budgets.get(name, 0) for name, size in sizes.items()}
    found = [
        f"{name} exceeds its budget of {table.budgets.get(name, 0)} kB by {growth[name]} kB"
        for name in sorted(growth, key=lambda name: -growth[name])
        if growth[name] > 0
    ]
    unmeasured = sorted(table.budgets.keys() - sizes.keys())
    found += [f"{name} has a budget, but was not built with optimization" for name in unmeasured]
    if (total := sum(table.budgets.values())) > table.limit:
        found.append(f"the budgets add up to {total} kB, but their limit is {table.limit} kB")
    return found


def accepted(table: Table, sizes: Sizes, compiler: str) -> Table:
    """Returns a table with budgets that fit the sizes, and with the same limit."""
    budgets = {
        name: math.ceil(size * HEADROOM / ROUNDING_KB) * ROUNDING_KB for name, size in sizes.items()
    }
    return Table(compiler, table.limit, budgets)


def exit_code(table: Table, sizes: Sizes, compiler: str) -> int:
    """Prints the comparison. Sizes from another compiler than the table's never fail."""
    print(f"{'crate':26}{'kB':>7}{'budget':>8}")
    for name, size in sorted(sizes.items()):
        print(f"{name:26}{size:7}{table.budgets.get(name, 0):8}")
    found = problems(table, sizes)
    is_comparable = compiler == table.compiler
    for problem in found:
        print(f"{'error' if is_comparable else 'note'}: {problem}")
    if not is_comparable:
        print(f"note: the budgets are for {table.compiler}, so {compiler} is not held to them")
    elif found:
        print('See "Keep the build small" in CONTRIBUTING.md.')
    return int(is_comparable and bool(found))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--accept", action="store_true", help="fit the budgets to this build")
    is_accepting = parser.parse_args().accept
    sizes = {name: text_kb(file) for name, file in optimized_libraries(sys.stdin).items()}
    if not sizes:
        sys.exit("error: standard input names no optimized crate of concord")
    table = Table.parse(TABLE.read_text())
    compiler = current_compiler()
    if is_accepting:
        table = accepted(table, sizes, compiler)
        TABLE.write_text(str(table))
    return exit_code(table, sizes, compiler)


if __name__ == "__main__":
    sys.exit(main())
