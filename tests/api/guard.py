#!/usr/bin/env python3
"""Checks the command and the serde forms against the last release, or records a new release."""

import argparse
import json
import os
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

import command
import forms
import library
from command import ROOT, Programs
from rustdoc import Api, ItemPath, Json
from source import Workspace

BASELINE = ROOT / "tests/api/baseline"


def cargo(*arguments: str, **environment: str) -> str:
    return subprocess.check_output(
        ["cargo", *arguments], cwd=ROOT, env=os.environ | environment, text=True
    )


def build_programs(profile: str, built: list[Path]) -> Programs:
    """Builds the command, and an example that stands for any user of `concord::command`."""
    if built:
        return {"concord": built[0].resolve(), "observed": built[1].resolve()}
    output = cargo(
        "build",
        "--locked",
        f"--profile={profile}",
        "--workspace",
        "--bin=concord",
        "--example=observed",
        "--message-format=json-render-diagnostics",
    )
    messages = map(json.loads, output.splitlines())
    return {m["target"]["name"]: Path(m["executable"]) for m in messages if m.get("executable")}


def read_metadata() -> Json:
    return json.loads(cargo("metadata", "--no-deps", "--format-version=1"))


def read_sources() -> Workspace:
    packages = (p for p in read_metadata()["packages"] if p["publish"] != [])
    targets = (target for package in packages for target in package["targets"])
    return Workspace({t["name"]: Path(t["src_path"]) for t in targets if "lib" in t["kind"]})


def missing_facts(baseline: set[str], facts: set[str]) -> list[str]:
    return sorted(fact for fact in baseline - facts if not command.is_relaxed(facts, fact))


def fail_on(broken: list[str]) -> None:
    if broken:
        sys.exit("\n  ".join(["error: true of the last release, but not of this build:", *broken]))


def check_forms() -> None:
    baseline = set((BASELINE / "forms.txt").read_text().splitlines())
    paths = {tuple(fact.split()[0].split("::")) for fact in baseline}
    fail_on(missing_facts(baseline, forms.facts(read_sources(), paths)))
    print(f"The serde forms are compatible with the last release ({len(baseline)} checks).")


def record_forms(api: Api) -> None:
    expected = forms.serializable(api)
    facts = forms.facts(read_sources(), {path for path, _ in expected})
    # The compiler knows which types have a form, so none can escape the reading of the sources.
    described = {tuple(fact.split()[:2]) for fact in facts}
    if unread := {("::".join(path), direction) for path, direction in expected} - described:
        sys.exit(f"error: found no serde form in the sources for {sorted(unread)}")
    (BASELINE / "forms.txt").write_text("".join(f"{fact}\n" for fact in sorted(facts)))


def check_command(programs: Programs) -> None:
    baseline = set((BASELINE / "command.txt").read_text().splitlines())
    missing = missing_facts(baseline, command.facts(programs))
    fail_on([fact for fact in missing if not command.is_hidden_argument(programs, fact)])
    print(f"The command is compatible with the last release ({len(baseline)} checks).")


def record_command(programs: Programs) -> None:
    file, facts = BASELINE / "command.txt", command.facts(programs)
    # Arguments that have become hidden aliases stay guarded.
    missing = set(file.read_text().splitlines()) - facts
    facts.update(fact for fact in missing if command.is_hidden_argument(programs, fact))
    file.write_text("".join(f"{fact}\n" for fact in sorted(facts)))


def read_paths() -> set[ItemPath]:
    """Reads the recorded paths. Each line has a path, and the names directly below it."""
    lines = map(str.split, (BASELINE / "paths.txt").read_text().splitlines())
    return {(*parent.split("::"), name) for parent, *names in lines for name in names}


def write_paths(paths: set[ItemPath]) -> None:
    children = defaultdict(list)
    for *parent, name in sorted(paths):
        children["::".join(parent)].append(name)
    lines = (f"{parent} {' '.join(names)}\n" for parent, names in children.items())
    (BASELINE / "paths.txt").write_text("".join(lines))


def record_library(profile: str) -> None:
    metadata = read_metadata()
    packages = sorted(p["name"] for p in metadata["packages"] if p["publish"] != [])
    crates = [package.replace("-", "_") for package in packages]
    cargo(
        "doc",
        "--lib",
        "--no-deps",
        f"--profile={profile}",
        *(f"--package={package}" for package in packages),
        RUSTC_BOOTSTRAP=",".join(crates),
        # An exhaustive pattern has to name hidden variants and fields.
        RUSTDOCFLAGS="-Zunstable-options --output-format json --document-hidden-items",
    )
    docs = Path(metadata["target_directory"], "doc")
    documents = {crate: json.loads((docs / f"{crate}.json").read_text()) for crate in crates}
    # The other packages are internal: their items count only where one of these re-exports them.
    [guard] = (p for p in metadata["packages"] if p["name"] == "concord-api")
    guarded = {dependency["name"].replace("-", "_") for dependency in guard["dependencies"]}
    api = Api(documents, [crate for crate in crates if crate in guarded], read_paths())
    (BASELINE / "library.rs").write_text(library.generate(api))
    write_paths(api.guarded_paths())
    record_forms(api)
    cargo("check", "--package=concord-api", f"--profile={profile}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=["check", "check-forms", "record"])
    parser.add_argument("--profile", default="dev", help="the Cargo profile to build with")
    parser.add_argument(
        "--programs",
        nargs=2,
        type=Path,
        default=[],
        metavar=("CONCORD", "OBSERVED"),
        help="use these builds of the command and of examples/observed",
    )
    arguments = parser.parse_args()
    if arguments.action == "record":
        record_command(build_programs(arguments.profile, arguments.programs))
        record_library(arguments.profile)
        return
    check_forms()
    if arguments.action == "check":
        check_command(build_programs(arguments.profile, arguments.programs))


if __name__ == "__main__":
    main()
