#!/usr/bin/env python3
"""Fails if a Cargo command of the README builds other packages than builds.txt lists."""

import argparse
import json
import os
import re
import resource
import shlex
import subprocess
import sys
import tempfile
import textwrap
import tomllib
from collections import defaultdict
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
TABLE = ROOT / ".ci/builds.txt"
HEADER = "# The packages that the README's commands build. `.ci/builds.py --accept` writes this.\n"
# The README shows the commands of one subject, and says that they take the others too.
SHOWN = "causal"
SUBJECTS = ["broadcast", "catalog", "causal", "counter", "pullsync"]
MEASURED = [
    "cargo plain",
    "cargo test -p concord-broadcast-loom plain",
    "cargo bench -p concord-counter-benches --bench counter --no-run",
    "cargo test --locked",
    "cargo concord check counter",
    "cargo concord check",
]

# The names of the packages that each command builds.
Builds = dict[str, frozenset[str]]


def commands(readme: str) -> Iterator[str]:
    """Yields the Cargo commands in the code blocks of a page, for each subject."""
    for command in re.findall(r"^(?:\$ )?(cargo [^#\n]*)", readme, re.MULTILINE):
        for subject in SUBJECTS if SHOWN in command else [SHOWN]:
            yield command.replace(SHOWN, subject).strip()


def build_arguments(command: str, aliases: dict[str, str]) -> list[str]:
    """Returns the arguments of a Cargo command that builds the same, and runs no program."""
    _, first, *rest = shlex.split(command)
    if first == "concord":
        # This is the build that the alias's launcher starts.
        named = [f"--features={word}" for word in rest if word in SUBJECTS]
        only = ["--no-default-features", *named] if named else []
        return ["build", "--package=concord-models-command", *only]
    words = shlex.split(aliases.get(first, first)) + rest
    subcommand, *options = takewhile(lambda word: word != "--", words)
    if subcommand == "run":
        return ["build", *options, *([] if "--package" in options else ["--bin=concord"])]
    return [subcommand, *options]


def units(command: str) -> Any:
    """Returns Cargo's plan for a command. `cargo tree` would ignore the selected targets."""
    aliases = tomllib.loads((ROOT / ".cargo/config.toml").read_text())["alias"]
    output = subprocess.check_output(
        ["cargo", *build_arguments(command, aliases), "-Zunstable-options", "--unit-graph"],
        cwd=ROOT,
        env=os.environ | {"RUSTC_BOOTSTRAP": "1"},
    )
    return json.loads(output)["units"]


def package(unit: Any) -> str:
    """Returns the name in a package id. The id omits a name that equals that of its folder."""
    source, _, fragment = str(unit["pkg_id"]).partition("#")
    name, has_name, _ = fragment.partition("@")
    return name if has_name else source.rpartition("/")[2]


def parse(table: str) -> Builds:
    """Reads paragraphs that list commands, and then their packages on indented lines."""
    builds: Builds = {}
    for paragraph in table.split("\n\n"):
        lines = paragraph.splitlines()
        names = " ".join(line for line in lines if line.startswith(" ")).split()
        builds |= {line: frozenset(names) for line in lines if line.startswith("cargo ")}
    return builds


def render(builds: Builds) -> str:
    sharing = defaultdict(list)
    for command, names in builds.items():
        sharing[names].append(command)
    paragraphs = [HEADER]
    for names, group in sharing.items():
        lines = textwrap.wrap(" ".join(sorted(names)), 116, break_on_hyphens=False)
        paragraphs.append("\n".join([*group, *(f"    {line}" for line in lines)]) + "\n")
    return "\n".join(paragraphs)


def differences(listed: Builds, built: Builds) -> Iterator[str]:
    for command in sorted(listed.keys() ^ built.keys()):
        yield f"`{command}` is {'not listed' if command in built else 'not in the README'}"
    for command in sorted(listed.keys() & built.keys()):
        if added := built[command] - listed[command]:
            yield f"`{command}` also builds {', '.join(sorted(added))}"
        if removed := listed[command] - built[command]:
            yield f"`{command}` no longer builds {', '.join(sorted(removed))}"


def cpu_seconds(command: str, folder: Path) -> float:
    """Runs a command with an empty target directory, and returns its CPU time."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    with tempfile.TemporaryDirectory() as target:
        environment = os.environ | {"CARGO_TARGET_DIR": target}
        environment.pop("CARGO_PROFILE_BENCH_DEBUG", None)
        subprocess.run(shlex.split(command), cwd=folder, env=environment, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def measure() -> None:
    """Prints the CPU time of the main commands, also in clean release builds of stateright."""
    with tempfile.TemporaryDirectory() as folder:
        for setup in ("cargo init --vcs=none --name=unit", "cargo add stateright@0.31"):
            subprocess.run(setup.split(), cwd=folder, check=True)
        unit = cpu_seconds("cargo build --release", Path(folder))
    times = {"a release build of stateright": unit}
    times |= {command: cpu_seconds(command, ROOT) for command in MEASURED}
    for command, seconds in times.items():
        print(f"{seconds:6.0f} s {seconds / unit:5.1f}  {command}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--accept", action="store_true", help="write the list again")
    action.add_argument("--measure", action="store_true", help="time cold runs of the commands")
    arguments = parser.parse_args()
    if arguments.measure:
        return measure()
    built = {
        command: frozenset(map(package, units(command)))
        for command in commands((ROOT / "README.md").read_text())
    }
    if arguments.accept:
        TABLE.write_text(render(built))
    elif problems := list(differences(parse(TABLE.read_text()), built)):
        remedy = "If the commands use these packages, run `.ci/builds.py --accept`."
        sys.exit("\n".join([*(f"error: {problem}" for problem in problems), remedy]))
    print(f"The README's {len(built)} commands build the listed packages.")


if __name__ == "__main__":
    main()
