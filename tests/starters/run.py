#!/usr/bin/env python3
"""Checks the starters that `concord init` writes, their seeded bugs, and their node libraries."""

import argparse
import json
import os
import pty
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

FIXTURES = Path(__file__).parent / "fixture"
LIVE_FIXTURES = Path(__file__).parent / "live"
TIMED_FIXTURES = Path(__file__).parent / "timed"
TWIN = Path(__file__).parent / "twin"
# The results of the twin in Rust, which its own test keeps up to date.
TWIN_RESULTS = Path(__file__).parents[1] / "checker/node/snapshots/node__twin__results.snap"

# A text that occurs on one line of a counter, and its replacement.
Edit = tuple[str, str]
# The number of states and transitions of each check that holds.
Counts = dict[str, tuple[int, int]]


@dataclass(frozen=True)
class Language:
    name: str
    source: str
    command: str
    # The marked line: a merge keeps the smaller count.
    keeps_smaller: Edit
    # A restart resets the counts.
    forgets: Edit
    # A merge takes only the sender's own counts, and drops those that it relays.
    drops_relayed: Edit
    # Whether snapshots keep order and aliasing. Otherwise the audit must refuse such a node.
    restores_exactly: bool = True


LANGUAGES = [
    Language(
        "python",
        "node.py",
        "python3 node.py",
        keeps_smaller=('max(ours["removed"]', 'min(ours["removed"]'),
        forgets=("if not node.durable:", "if True:"),
        drops_relayed=("for name in node.node_ids:", "for name in [msg.src]:"),
    ),
    Language(
        "javascript",
        "node.js",
        "node node.js",
        keeps_smaller=("max(ours.removed", "min(ours.removed"),
        forgets=("??=", "="),
        drops_relayed=("name of node.nodeIds) {", "name of [msg.src]) {"),
    ),
    Language(
        "go",
        "node.go",
        "go run .",
        keeps_smaller=('theirs["removed"] >', 'theirs["removed"] <'),
        forgets=("if n.Durable == nil {", "if true {"),
        drops_relayed=("name := range body.Counts {", "_, name := range []string{msg.Src} {"),
        restores_exactly=False,
    ),
]


@dataclass(frozen=True)
class Case:
    """A scenario for the fixture, with the property that it violates and parts of the report."""

    name: str
    scenario: dict[str, Any]
    violates: str | None = None
    shows: tuple[str, ...] = ()


WRITE, READ, ARM = {"type": "write", "value": 1}, {"type": "read"}, {"type": "arm"}
CASES = [
    Case("deferred replies", {"calls": [[READ], [WRITE, READ]], "linearizable": "register"}),
    Case(
        "stale read",
        {"calls": [[], [WRITE, READ | {"stale": True}]], "linearizable": "register"},
        "linearizable",
    ),
    Case("timers", {"calls": [[ARM], [ARM | {"cancel": True}]], "crashes": 1}),
    Case("invariant", {"calls": [[ARM], [ARM]]}, "one_alarm", ("two alarms rang",)),
    Case("choices", {"calls": [[{"type": "roll"}], []]}, "assertions", ("rolled 1122",)),
    Case(
        "exception",
        {"calls": [[{"type": "throw"}], []]},
        "no_exception",
        ("unknown recipient", "nobody", "{source}:"),
    ),
    Case("unknown call", {"calls": [[1], []]}, "no_exception", ("no handler for 1",)),
]

GENERATE = {"type": "generate"}
TIMED_CASES = [
    Case("durations", {"calls": [[{"type": "disarm"}], []], "crashes": 1}),
    # A beat takes at most 100 (1 + d) ms, and the watchdog at least 150.5 (1 - d): d = 0.2016.
    Case("small drift", {"calls": [[]], "clock_drift": 0.201}),
    Case("large drift", {"calls": [[]], "clock_drift": 0.202}, "quiet", ("timer watchdog",)),
    Case("restarted period", {"calls": [[{"type": "postpone"}]]}, "quiet"),
    Case("history", {"calls": [[GENERATE, GENERATE]]}),
    Case(
        "history with a crash",
        {"calls": [[GENERATE, GENERATE]], "crashes": 1},
        "unique_ids",
        ("an id is returned twice",),
    ),
]


@dataclass(frozen=True)
class Project:
    concord: Path
    language: Language
    folder: Path

    def check(self, title: str, exit_code: int, *arguments: str) -> str:
        command = [str(self.concord), "check", "--node", self.language.command, *arguments]
        result = subprocess.run(command, cwd=self.folder, capture_output=True, text=True)
        self.require(
            result.returncode == exit_code,
            f"{title}: exit code {result.returncode}, not {exit_code}",
            result.stdout + result.stderr,
        )
        return result.stderr if exit_code == 2 else result.stdout

    def holds(self, title: str, *arguments: str) -> Counts:
        runs = json.loads(self.check(title, 0, "--format=json", *arguments))["runs"]
        return {f"{title}, {run['model']}": (run["states"], run["transitions"]) for run in runs}

    def require(self, condition: bool, problem: str, output: str = "") -> None:
        if not condition:
            sys.exit(f"error: {self.language.name}: {problem}\n{output}")

    @contextmanager
    def edited(self, edit: Edit) -> Iterator[None]:
        path = self.folder / self.language.source
        original = path.read_text()
        self.require(original.count(edit[0]) == 1, f"{edit[0]!r} must occur once")
        path.write_text(original.replace(*edit))
        yield
        path.write_text(original)


def check_counter(project: Project) -> Counts:
    language, scenario = project.language, "--scenario=scenario.toml"
    counts = project.holds("counter", scenario)
    project.require(len(counts) == 2, f"expected two models, got {list(counts)}")

    source = (project.folder / language.source).read_text()
    marked = source.partition("For a first counterexample")[2].splitlines()[1]
    project.require(language.keeps_smaller[0] in marked, "the comment marks another line")
    with project.edited(language.keeps_smaller):
        project.check("keeps_smaller", 1, scenario)
    with project.edited(language.forgets):
        reliable = [scenario, "node/cluster", "--bound=losses=0", "--bound=duplicates=0"]
        project.check("forgets", 1, *reliable)
        project.holds("forgets, no crash", *reliable, "--bound=crashes=0")
    with project.edited(language.drops_relayed):
        project.check("drops_relayed", 1, scenario, "node/crdt")
        project.holds("drops_relayed, two nodes", scenario, "--bound=replicas=2")
    return counts


def check_fixture(project: Project, folder: Path, cases: list[Case]) -> Counts:
    source, counts = project.language.source, Counts()
    shutil.copy(folder / source, project.folder)
    for case in cases:
        scenario = {"converges": False, "timeout": 60, **case.scenario}
        (project.folder / "case.json").write_text(json.dumps(scenario))
        if case.violates is None:
            counts |= project.holds(case.name, "--scenario=case.json")
            continue
        report = project.check(case.name, 1, "--scenario=case.json")
        for part in [f"violates {case.violates}", *case.shows]:
            text = part.format(source=source)
            project.require(text in report, f"{case.name}: the report lacks {text!r}", report)
    return counts


def check_live_objects(project: Project) -> None:
    shutil.copy(LIVE_FIXTURES / project.language.source, project.folder)

    def expect(exit_code: int, text: str, calls: list[dict[str, str]], crashes: int = 0) -> None:
        scenario = {"calls": [calls, []], "crashes": crashes, "converges": False, "timeout": 60}
        (project.folder / "case.json").write_text(json.dumps(scenario))
        report = project.check(text, exit_code, "--scenario=case.json", "--out=found")
        project.require(text in report, f"the report lacks {text!r}", report)
        if exit_code == 1:
            rerun = [str(project.concord), "rerun", "found", "--scenario=case.json"]
            rerun += ["--node", project.language.command]
            printed = subprocess.check_output(rerun, cwd=project.folder, text=True)
            project.require("confirmed" in printed, f"{text}: rerun does not confirm it", printed)
        shutil.rmtree(project.folder / "found", ignore_errors=True)

    notes = [{"type": "note", "key": key} for key in "zyxw"]
    store_constant, change = {"type": "store_constant"}, {"type": "change"}
    aliasing = [{"type": "share"}, store_constant, change]
    expect(0, "1 holds", [store_constant, change])
    if project.language.restores_exactly:
        expect(0, "1 holds", [*notes, {"type": "publish", "first": "z"}], crashes=1)
        expect(1, "the first key is z", [*notes, {"type": "publish", "first": "w"}])
        expect(1, "both changed", aliasing)
    else:
        expect(2, "hash tables", notes)
        expect(2, "aliasing", aliasing)


def check_twin(project: Project) -> None:
    """Checks that a protocol in Python has the counts and verdicts of its twin in Rust."""
    shutil.copy(TWIN / "node.py", project.folder)
    lines = []
    for case in json.loads((TWIN / "cases.json").read_text()):
        scenario = {"converges": False, "timeout": 60, **case["scenario"]}
        (project.folder / "case.json").write_text(json.dumps(scenario))
        node = " ".join([project.language.command, *case["options"]])
        command = [str(project.concord), "check", "--node", node, "--scenario=case.json"]
        command += ["--format=json"]
        result = subprocess.run(command, cwd=project.folder, capture_output=True, text=True)
        project.require(result.returncode != 2, f"{case['name']}: no verdict", result.stderr)
        [run] = json.loads(result.stdout)["runs"]
        verdicts = sorted((entry["name"], entry["verdict"]) for entry in run["properties"])
        parts = [f"{case['name']}: {run['states']} states", f"{run['transitions']} transitions"]
        parts += [f"{name} {verdict}" for name, verdict in verdicts if verdict != "holds"]
        lines.append(", ".join(parts))
    actual = "\n".join(lines)
    expected = TWIN_RESULTS.read_text().rpartition("---\n")[2].strip()
    project.require(actual == expected, f"the twin differs from {TWIN_RESULTS}", actual)
    print(f"In Rust and in Python:\n{actual}")


def check_prompt(concord: Path) -> None:
    """Checks that a launcher that reads from a real terminal gets an error, not a timeout."""
    pid, terminal = pty.fork()
    if pid == 0:
        signal.signal(signal.SIGTTIN, signal.SIG_DFL)
        signal.alarm(60)
        os.execv(concord, ["concord", "check", "--node=sh -c 'head -n 1 /dev/tty; exit'"])
    output = b""
    # Linux reports the end of a terminal's output as an error.
    with suppress(OSError):
        while chunk := os.read(terminal, 4096):
            output += chunk
    exit_code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    if exit_code != 2 or b"tried to use the terminal" not in output:
        sys.exit(f"error: a prompt ends with exit code {exit_code}\n{output.decode()}")


def check_language(concord: Path, language: Language) -> Counts:
    with tempfile.TemporaryDirectory() as parent:
        project = Project(concord, language, Path(parent) / "counter")
        init = [str(concord), "init", "--language", language.name, str(project.folder)]
        printed = subprocess.check_output(init, text=True)
        project.require(language.command in printed, "init prints another command", printed)
        counts = check_counter(project) | check_fixture(project, FIXTURES, CASES)
        counts |= check_fixture(project, TIMED_FIXTURES, TIMED_CASES)
        check_live_objects(project)
        if language.name == "python":
            check_twin(project)
        return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("concord", type=Path, help="the path of the command")
    concord: Path = parser.parse_args().concord.resolve()
    check_prompt(concord)
    with ThreadPoolExecutor() as pool:
        expected, *others = pool.map(lambda language: check_language(concord, language), LANGUAGES)
    for language, counts in zip(LANGUAGES[1:], others, strict=True):
        if counts != expected:
            sys.exit(f"error: {language.name}: the counts are {counts}, not {expected}")
    for title, (states, transitions) in expected.items():
        print(f"{title}: {states:,} states and {transitions:,} transitions in each language")
    print("Each counter holds, and each seeded bug is caught.")


if __name__ == "__main__":
    main()
