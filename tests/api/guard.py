#!/usr/bin/env python3
"""Checks the command against the last release, or records the baselines of a new release."""

import argparse
import json
import os
import subprocess
import sys
from pathlib import Path

import command
import library
from command import ROOT, Programs
from rustdoc import Api

BASELINE = ROOT / "tests/api/baseline"


def cargo(*arguments: str, **environment: str) -> str:
    return subprocess.check_output(
        ["cargo", *arguments], cwd=ROOT, env=os.environ | environment, text=True
    )


def build_programs() -> Programs:
    """Builds the command, and an example that stands for any user of `concord::command`."""
    output = cargo(
        "build",
        "--locked",
        "--bin=concord",
        "--example=observed",
        "--message-format=json-render-diagnostics",
    )
    messages = map(json.loads, output.splitlines())
    return {m["target"]["name"]: Path(m["executable"]) for m in messages if m.get("executable")}


def check_command(programs: Programs) -> None:
    baseline = set((BASELINE / "command.txt").read_text().splitlines())
    facts = command.facts(programs)
    missing = sorted(fact for fact in baseline - facts if not command.is_relaxed(facts, fact))
    if broken := [fact for fact in missing if not command.is_hidden_argument(programs, fact)]:
        sys.exit("\n  ".join(["error: true of the last release, but not of this build:", *broken]))
    print(f"The command is compatible with the last release ({len(baseline)} checks).")


def record_command(programs: Programs) -> None:
    file, facts = BASELINE / "command.txt", command.facts(programs)
    # Arguments that have become hidden aliases stay guarded.
    missing = set(file.read_text().splitlines()) - facts
    facts.update(fact for fact in missing if command.is_hidden_argument(programs, fact))
    file.write_text("".join(f"{fact}\n" for fact in sorted(facts)))


def record_library() -> None:
    metadata = json.loads(cargo("metadata", "--no-deps", "--format-version=1"))
    packages = sorted(p["name"] for p in metadata["packages"] if p["publish"] != [])
    crates = [package.replace("-", "_") for package in packages]
    cargo(
        "doc",
        "--lib",
        "--no-deps",
        *(f"--package={package}" for package in packages),
        RUSTC_BOOTSTRAP=",".join(crates),
        # An exhaustive pattern has to name hidden variants and fields.
        RUSTDOCFLAGS="-Zunstable-options --output-format json --document-hidden-items",
    )
    docs = Path(metadata["target_directory"], "doc")
    api = Api({crate: json.loads((docs / f"{crate}.json").read_text()) for crate in crates})
    (BASELINE / "library.rs").write_text(library.generate(api))
    cargo("check", "--package=concord-api")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=["check", "record"])
    if parser.parse_args().action == "check":
        check_command(build_programs())
    else:
        record_command(build_programs())
        record_library()


if __name__ == "__main__":
    main()
