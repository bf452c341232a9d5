#!/usr/bin/env python3
"""Checks the starters that `concord init` writes, their seeded bugs, and their node libraries."""

import argparse
import json
import os
import pty
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import value_cases

DEEP_FIXTURES = Path(__file__).parent / "deep"
FIXTURES = Path(__file__).parent / "fixture"
LIVE_FIXTURES = Path(__file__).parent / "live"
TIMED_FIXTURES = Path(__file__).parent / "timed"
VALUE_FIXTURES = Path(__file__).parent / "values"
STRIP_INSTANCE = Path(__file__).parent / "strip_instance.py"
TWIN = Path(__file__).parent / "twin"
# The results of the twin in Rust, which its own test keeps up to date.
TWIN_RESULTS = Path(__file__).parents[2] / "checker/node/snapshots/node__twin__results.snap"

# A text that occurs on one line of a counter, and its replacement.
Edit = tuple[str, str]
# The number of states and transitions of each check that holds.
Counts = dict[str, tuple[int, int]]
Json = dict[str, Any]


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
    # A local invariant forbids a negative value.
    never_negative: Edit
    # Whether snapshots keep order and aliasing. Otherwise the audit must refuse such a node.
    restores_exactly: bool = True
    # The command that compiles the node to `./node`, which starts faster than `command`.
    build: str | None = None


LANGUAGES = [
    Language(
        "python",
        "node.py",
        "python3 node.py",
        keeps_smaller=('max(ours["removed"]', 'min(ours["removed"]'),
        forgets=("if not node.durable:", "if True:"),
        drops_relayed=("for name in node.node_ids:", "for name in [msg.src]:"),
        never_negative=(
            "node.run()",
            'node.local_invariant("never_negative")(lambda view: view >= 0 or "short")\nnode.run()',
        ),
    ),
    Language(
        "javascript",
        "node.js",
        "node node.js",
        keeps_smaller=("max(ours.removed", "min(ours.removed"),
        forgets=("??=", "="),
        drops_relayed=("name of node.nodeIds) {", "name of [msg.src]) {"),
        never_negative=(
            "node.run();",
            'node.localInvariant("never_negative", (view) => view >= 0 || "short");\nnode.run();',
        ),
    ),
    Language(
        "go",
        "node.go",
        "go run .",
        keeps_smaller=('theirs["removed"] >', 'theirs["removed"] <'),
        forgets=("if n.Durable == nil {", "if true {"),
        drops_relayed=("name := range body.Counts {", "_, name := range []string{msg.Src} {"),
        never_negative=(
            "if err := n.Run()",
            'n.LocalInvariant("never_negative", func(view json.RawMessage) error {\n'
            'if view[0] == "-"[0] { return &json.UnsupportedValueError{Str: "short"} }\n'
            "return nil })\n"
            "if err := n.Run()",
        ),
        restores_exactly=False,
        build="go build -o node .",
    ),
]


NO_RUN = "call the node's `run` last"
# The edits of each counter that end a check with exit code 2, and a part of the error.
MISTAKES: dict[str, list[tuple[Edit, str]]] = {
    "python": [
        (("node.run()", "pass"), NO_RUN),
        (('@node.on("add")', "@node.on"), "this decorator needs a name"),
        (
            (
                '@node.on("read")',
                "from collections import OrderedDict\n"
                "node.on_start(lambda: (start(), node.volatile.update(a=OrderedDict(b=1)))[0])\n"
                'node.on("add")(lambda msg: node.volatile["a"].move_to_end("b"))\n'
                '@node.on("read")',
            ),
            "the state's OrderedDict is restored as a plain dict",
        ),
        (
            (
                "def gossip() -> None:",
                'def gossip() -> None:\n    node.volatile["at"] = __import__("time").time()',
            ),
            "timers in place of a clock",
        ),
        (('"add_ok"}', '"add_ok", "tag": __import__("uuid").uuid4().hex}'), "`fresh_id`"),
    ],
    "javascript": [
        (("node.run();", ""), NO_RUN),
        (("node.view(value)", "node.view(value())"), "expected a function, not 0"),
        (('"gossip", ', '"gossip", 100, '), "expected a function, not 100"),
        (('"add_ok"', '"add_ok", tag: require("node:crypto").randomUUID()'), "`freshId`"),
    ],
    "go": [(("n.Run()", "error(nil)"), NO_RUN)],
}

# Expressions in Python whose value differs between runs, with the source that a simulation names.
NONDETERMINISM = {
    "list(set('abcdefghijkl'))": "the order of a hash table",
    "repr(node)": "a memory address",
    "__import__('time').time()": "the real clock",
    "__import__('tempfile').mktemp()": "a temporary path",
    "str(__import__('uuid').uuid4())": "a random generator",
}
if sys.platform == "linux":
    NONDETERMINISM["__import__('os').getpid()"] = "a process id"


@dataclass(frozen=True)
class Case:
    """A scenario for the fixture, with the property that it violates and parts of the report."""

    name: str
    scenario: dict[str, Any]
    violates: str | None = None
    shows: tuple[str, ...] = ()
    # The intended omissions of a case that holds.
    allows: tuple[str, ...] = ()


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
        ("unknown recipient", "nobody", "the nodes are", "n1", "{source}:"),
    ),
    Case("unknown call", {"calls": [[1], []]}, "no_exception", ("no handler for 1", "is one of")),
]

GENERATE, DRAW = {"type": "generate"}, {"type": "draw"}
DISK_FAULTS = {"crashes": 1, "data_losses": 1, "backups": 1}
TIMED_CASES = [
    Case("durations", {"calls": [[{"type": "disarm"}], []], "crashes": 1}),
    # A beat takes at most 100 (1 + d) ms, and the watchdog at least 150.5 (1 - d): d = 0.2016.
    Case("small drift", {"calls": [[]], "clock_drift": 0.201}, allows=("vacuous:unique_ids",)),
    Case("large drift", {"calls": [[]], "clock_drift": 0.202}, "quiet", ("timer watchdog",)),
    Case("restarted period", {"calls": [[{"type": "postpone"}]]}, "quiet"),
    Case("history", {"calls": [[GENERATE, GENERATE]]}),
    Case(
        "history with a crash",
        {"calls": [[GENERATE, GENERATE]], "crashes": 1},
        "unique_ids",
        ("an id is returned twice",),
    ),
    Case("fresh ids", {"calls": [[DRAW] * 3], "clock_drift": 0, **DISK_FAULTS}),
]


@dataclass(frozen=True)
class Project:
    concord: Path
    language: Language
    folder: Path

    def check(self, title: str, exit_code: int, *arguments: str) -> str:
        return self.run("check", title, exit_code, *arguments)

    def run(self, subcommand: str, title: str, exit_code: int, *arguments: str) -> str:
        command = [str(self.concord), subcommand, "--node", self.language.command, *arguments]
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

    def simulate(self, title: str, *arguments: str) -> Json:
        """Returns the extent and the findings of a simulation that violates a property."""
        printed = self.run("simulate", title, 1, "--format=json", "--seed=1", *arguments)
        return dict(json.loads(printed)["simulation"])

    def scenario(self, **keys: object) -> str:
        """Writes a scenario, and returns the argument that selects it."""
        scenario = {"converges": False, "timeout": 60, **keys}
        (self.folder / "case.json").write_text(json.dumps(scenario))
        return "--scenario=case.json"

    def with_command(self, command: str) -> "Project":
        return replace(self, language=replace(self.language, command=command))

    def built(self) -> "Project":
        """Returns the project with a node that starts fast, since concord starts it often."""
        if self.language.build is None:
            return self
        subprocess.run(shlex.split(self.language.build), cwd=self.folder, check=True)
        return self.with_command("./node")

    def with_fixture(self, folder: Path) -> "Project":
        """Replaces the node with the one in the folder, and builds it."""
        shutil.copy(folder / self.language.source, self.folder)
        return self.built()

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
    counts = project.holds("counter", scenario, "--method=search", "--bound=replicas=2")
    project.require(len(counts) == 2, f"expected two models, got {list(counts)}")
    project.check("proof", 0, scenario, "node/cluster", "--bound=replicas=5", "--method=pairs")

    source = (project.folder / language.source).read_text()
    marked = source.partition("For a first counterexample")[2].splitlines()[1]
    project.require(language.keeps_smaller[0] in marked, "the comment marks another line")
    with project.edited(language.keeps_smaller):
        report = project.check("keeps_smaller", 1, scenario, "-v")
        has_one_name = "a.disk" in report and "n0" not in report
        project.require(has_one_name, "the report has two names for a node", report)
    with project.edited(language.forgets):
        reliable = [scenario, "node/cluster", "--bound=losses=0", "--bound=duplicates=0"]
        project.check("forgets", 1, *reliable)
        project.holds("forgets, no crash", *reliable, "--bound=crashes=0")
    with project.edited(language.drops_relayed):
        project.check("drops_relayed", 1, scenario, "node/crdt")
        project.holds("drops_relayed, two nodes", scenario, "--bound=replicas=2")
    return counts


def check_local_invariant(project: Project) -> None:
    """Checks that the searches and the walks of both models evaluate a local invariant."""
    with project.edited(project.language.never_negative):
        built = project.built()
        scenario = built.scenario(
            calls=[[{"type": "add", "delta": -1}], []], crashes=1, crdt={"merges": 1}
        )
        for model in ["node/cluster", "node/crdt"]:
            for subcommand in ["check", "simulate"]:
                title = f"local invariant, {subcommand} {model}"
                report = built.run(subcommand, title, 1, scenario, model, "--out=found")
                project.require("short (" in report, f"{title}: the reason is missing", report)
                check_rerun(built, title, scenario)


def check_mistakes(project: Project) -> None:
    """Checks that the error for each mistake in the counter names its cause."""
    scenario = "--scenario=scenario.toml"
    interpreter = project.with_command(project.language.command.split()[0])
    error = interpreter.check("bare interpreter", 2, scenario)
    project.require("the whole command in quotes" in error, "the quotes are not named", error)
    for edit, text in MISTAKES[project.language.name]:
        with project.edited(edit):
            error = project.check(text, 2, scenario, "node/cluster", "--bound=replicas=2")
        project.require(text in error, f"the error lacks {text!r}", error)


def check_fixture(project: Project, cases: list[Case]) -> Counts:
    source, counts = project.language.source, Counts()
    for case in cases:
        scenario = project.scenario(**case.scenario)
        if case.violates is None:
            allows = [f"--allow={name}" for name in case.allows]
            counts |= project.holds(case.name, scenario, "--method=search", *allows)
            continue
        report = project.check(case.name, 1, scenario)
        for part in [f"violates {case.violates}", *case.shows]:
            text = part.format(source=source)
            project.require(text in report, f"{case.name}: the report lacks {text!r}", report)
    return counts


def check_rerun(project: Project, title: str, scenario: str) -> None:
    """Checks that the counterexamples in the folder `found` recur, and removes them."""
    printed = project.run("rerun", title, 0, "found", scenario)
    project.require("confirmed" in printed, f"{title}: rerun does not confirm it", printed)
    shutil.rmtree(project.folder / "found")


def check_live_objects(project: Project) -> None:
    def expect(exit_code: int, text: str, calls: list[dict[str, str]], crashes: int = 0) -> None:
        scenario = project.scenario(calls=[calls, []], crashes=crashes)
        report = project.check(text, exit_code, scenario, "--out=found")
        project.require(text in report, f"the report lacks {text!r}", report)
        if exit_code == 1:
            check_rerun(project, text, scenario)

    notes = [{"type": "note", "key": key} for key in "zyxw"]
    store_constant, change = {"type": "store_constant"}, {"type": "change"}
    aliasing = [{"type": "share"}, store_constant, change]
    expect(0, "PASS  1 run, 1 ", [store_constant, change])
    if project.language.restores_exactly:
        expect(0, "PASS  1 run, 1 ", [*notes, {"type": "publish", "first": "z"}], crashes=1)
        expect(1, "the first key is z", [*notes, {"type": "publish", "first": "w"}])
        expect(1, "both changed", aliasing)
    else:
        expect(2, "hash tables", notes)
        expect(2, "aliasing", aliasing)


def check_live_matches_restored(project: Project, title: str, *arguments: str) -> None:
    """Checks that a node without random choices has the same walks with and without instances."""
    pipeline = f"{shlex.join([sys.executable, str(STRIP_INSTANCE)])} | {project.language.command}"
    filtered = project.with_command(shlex.join(["sh", "-c", pipeline]))
    live = project.simulate(title, "--threads=1", *arguments)
    restored = filtered.simulate(title, "--threads=1", *arguments)
    project.require(live == restored, f"{title}: a live node differs", f"{live}\n{restored}")


def check_simulated_counter(project: Project) -> None:
    with project.edited(project.language.keeps_smaller):
        built = project.built()
        crdt = {"operations": 5, "merges": 4, "reloads": 1, "specification": "counter"}
        scenario = project.scenario(nodes=2, crdt=crdt, converges=True)
        check_live_matches_restored(built, "CRDT", scenario)


def check_nondeterministic_walks(project: Project) -> None:
    for expression, source in NONDETERMINISM.items():
        with project.edited(('"add_ok"}', f'"add_ok", "tag": {expression}}}')):
            arguments = [project.scenario(nodes=2), "--seed=1", "--walks=4", "--depth=20"]
            error = project.run("simulate", source, 2, *arguments)
        is_explained = "the reply to" in error and f"likely source: {source}" in error
        project.require(is_explained, f"the error does not name {source}", error)


def check_order_of_ids_is_stated(project: Project) -> None:
    scenario = project.scenario(nodes=2, calls=1, crdt={"operations": 2, "merges": 2})
    with project.edited(('"add_ok"}', '"add_ok", "tag": node.fresh_id()}')):
        for model in ["node/cluster", "node/crdt"]:
            report = " ".join(project.check(model, 0, scenario, model).split())
            is_stated = report.count("two orders of fresh ids") == 1
            project.require(is_stated, f"{model} does not state its order of ids once", report)


def check_second_order_reverses_ids(project: Project) -> None:
    scenario = project.scenario(nodes=2, calls=1, crdt={"operations": 1, "merges": 1})
    start = "def start() -> None:\n"
    for comparison in ["<", ">"]:
        ids = "    ids = [node.fresh_id() for _ in range(4)]\n"
        ordered = f"{start}{ids}    assert ids[0] {comparison} ids[3]\n"
        with project.edited((start, ordered)):
            for model in ["node/cluster", "node/crdt"]:
                project.check(f"{model} with {comparison}", 1, scenario, model)


def check_walks_order_ids_at_random(project: Project) -> None:
    scenario = project.scenario(nodes=2, calls=1, crdt={"operations": 1, "merges": 1})
    start = "def start() -> None:\n"
    # No id of a search is that large.
    larger = f'{start}    assert node.fresh_id() < "id500"\n'
    for model in ["node/cluster", "node/crdt"]:
        arguments = [scenario, model, "--seed=1", "--walks=20", "--depth=5"]
        with project.edited((start, larger)):
            project.run("simulate", f"{model} with large ids", 1, *arguments)
        with project.edited((start, f"{start}    node.fresh_id()\n")):
            report = " ".join(project.run("simulate", model, 3, *arguments).split())
        is_stated = "each walk orders fresh ids at random" in report
        project.require(is_stated, f"the walks of {model} do not state their order", report)


def check_simulated_timers(project: Project) -> None:
    calls = [[GENERATE, {"type": "disarm"}, GENERATE]]
    scenario = project.scenario(calls=calls, crashes=1, settle_steps=20)
    check_live_matches_restored(project, "timers", scenario, "--depth=20")


def check_fresh_ids(project: Project) -> None:
    scenario = project.scenario(calls=[[DRAW] * 4] * 2, settle_steps=20, **DISK_FAULTS)
    report = project.run(
        "simulate", "fresh ids", 3, scenario, "--seed=1", "--walks=40", "--depth=40"
    )
    project.require("data losses, backups" in report, "no walk takes a backup", report)

    draw = {"type": "call", "id": 0, "body": DRAW}
    restart = {"type": "restart", "durable": {}, "fresh_ids": 6}
    check_exchanges(
        project,
        [
            ({"inputs": [draw], "fresh_ids": 0}, '"id002-0"'),
            ({"inputs": [draw], "fresh_ids": 0}, '"id001-0"'),
            ({"inputs": [draw], "fresh_ids": 2, "node": 1, "nodes": 2}, '"id004-1"'),
            ({"inputs": [restart, draw], "fresh_ids": 0, "instance": 0}, {"fresh_ids": 8}),
            ({"inputs": [draw], "instance": 0, "resume": True}, {"fresh_ids": 10}),
            ({"inputs": [draw], "fresh_ids": 2, "id_seed": 7, "reversed_ids": True}, '"id507-7"'),
            # A walk's seed orders the ids, and an instance keeps it.
            ({"inputs": [draw], "fresh_ids": 0, "id_seed": 7}, '"id180-0-0"'),
            (
                {"inputs": [draw], "fresh_ids": 0, "id_seed": 0, "node": 1, "nodes": 2},
                '"id963-0-1"',
            ),
            ({"fresh_ids": 0, "id_seed": 7, "instance": 1}, {"id_seed": 7}),
            ({"inputs": [draw], "instance": 1, "resume": True}, '"id180-0-0"'),
            ({"inputs": [draw], "fresh_ids": 0}, {"id_seed": None}),
            # An older command neither sends nor accepts the field.
            ({}, {"fresh_ids": None, "view": False}),
            ({"inputs": [draw]}, "needs a newer release"),
        ],
    )


def check_simulated_choices(project: Project) -> None:
    scenario = project.scenario(calls=[[{"type": "roll"}] * 3, [WRITE]], settle_steps=50)
    walks = [scenario, "--depth=20"]
    one = project.simulate("choices", "--threads=1", *walks)
    two = project.simulate("choices", "--threads=2", *walks)
    project.require(one == two, "the number of threads changes a simulation", f"{one}\n{two}")
    project.require("rolled" in str(one["sampled"]["findings"]), "no walk rolls 1122", str(one))


def check_deep_bug(project: Project) -> None:
    """The node offers few calls, so the searches end long before their time is up."""
    scenario = project.scenario(crashes=1)
    report = project.check("overflow", 1, scenario, "--out=found", "--threads=1")
    for text in ["sampled: ", "an id overflows"]:
        project.require(text in report, f"overflow: the report lacks {text!r}", report)
    check_rerun(project, "overflow", scenario)


def check_time(project: Project) -> None:
    scenario = project.scenario(calls=[[{"type": "measure"}]], clock_drift=0.2)
    report = project.run("simulate", "time", 1, scenario, "--threads=1")
    project.require("waited 250 ms" in report, "the clock differs from the timer", report)
    error = project.check("time in a search", 2, scenario)
    project.require("the node reads the time" in error, "a search hides its lack of time", error)


def check_pipelined_requests(project: Project) -> None:
    def resume(instance: int, call: str | None, *skip: str) -> Json:
        inputs = [{"type": "call", "id": 0, "body": {"type": call}, "seed": 7}] if call else []
        return {"instance": instance, "resume": True, "inputs": inputs, "skip": skip}

    # Each library derives these choices from the seed 7.
    dice = [80, 42, 93]
    failed = "an earlier step of this instance has failed"
    measure = {"type": "call", "id": 0, "body": {"type": "measure"}, "time": 5}
    unread = {"state": None, "durable": None, "view": None, "ops": None}
    exchanges: list[tuple[Json, Json | str]] = [
        ({"instance": 0}, {"instance": 0, "view": 0}),
        ({"instance": 1}, {"instance": 1, "view": 0}),
        (resume(0, "add", "ops", "state", "view"), {"instance": 0, **unread}),
        (resume(0, None), {"view": 1, "replies": []}),
        (resume(0, "roll"), {"choices": dice, "replies": [[0, {"type": "roll_ok", "dice": dice}]]}),
        (resume(0, "corrupt", "state"), {"view": 1, "choices": None}),
        (resume(0, None), "error"),
        (resume(0, "add", "state"), failed),
        (resume(1, "corrupt", "state"), {"view": 0}),
        (resume(1, "add", "state"), {"view": 1}),
        (resume(1, None) | {"inputs": [{"type": "restart"}]}, {"view": 1}),
        (resume(1, "measure"), {"needs_time": True}),
        (resume(1, None), failed),
        ({"instance": 1}, {"instance": 1, "view": 0, "view_reads_clock": None}),
        (resume(1, None) | {"inputs": [measure]}, {"view": 5, "view_reads_clock": True}),
        (resume(1, None) | {"time": 9}, {"view": 9, "view_reads_clock": True}),
    ]
    check_exchanges(project, exchanges)


def check_exchanges(project: Project, exchanges: list[tuple[Json, Json | str]]) -> None:
    """Writes all requests at once, and compares the fields of each answer. None means absent."""
    common: Json = {"protocol": 1, "node": 0, "nodes": 1, "state": None, "inputs": []}
    lines = "".join(f"{json.dumps(common | request)}\n" for request, _ in exchanges)
    command = shlex.split(project.language.command)
    output = subprocess.check_output(command, cwd=project.folder, input=lines, text=True)
    for (request, expected), line in zip(exchanges, output.splitlines(), strict=True):
        if isinstance(expected, str):
            matches = expected in line
        else:
            matches = {field: json.loads(line).get(field) for field in expected} == expected
        project.require(matches, f"{request}: expected {expected}", line)


def check_values(project: Project) -> None:
    language = project.language
    failures = value_cases.failures(language.name, language.command, project.folder)
    project.require(not failures, "the library mishandles values or verdicts", "\n".join(failures))


def check_twin(project: Project) -> None:
    """Checks that a protocol in Python has the counts and verdicts of its twin in Rust."""
    shutil.copy(TWIN / "node.py", project.folder)
    lines = []
    for case in json.loads((TWIN / "cases.json").read_text()):
        scenario = {"converges": False, "timeout": 60, **case["scenario"]}
        (project.folder / "case.json").write_text(json.dumps(scenario))
        node = " ".join([project.language.command, *case["options"]])
        command = [str(project.concord), "check", "--node", node, "--scenario=case.json"]
        command += ["--format=json", "--method=search"]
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
        counts = check_counter(project)
        check_local_invariant(project)
        check_mistakes(project)
        check_simulated_counter(project)
        if language.name == "python":
            check_nondeterministic_walks(project)
            check_order_of_ids_is_stated(project)
            check_second_order_reverses_ids(project)
            check_walks_order_ids_at_random(project)
        untimed = project.with_fixture(FIXTURES)
        counts |= check_fixture(untimed, CASES)
        check_simulated_choices(untimed)
        timed = project.with_fixture(TIMED_FIXTURES)
        counts |= check_fixture(timed, TIMED_CASES)
        check_simulated_timers(timed)
        check_fresh_ids(timed)
        check_live_objects(project.with_fixture(LIVE_FIXTURES))
        deep = project.with_fixture(DEEP_FIXTURES)
        check_pipelined_requests(deep)
        check_time(deep)
        check_deep_bug(deep)
        check_values(project.with_fixture(VALUE_FIXTURES))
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
