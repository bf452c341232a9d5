"""Checks a case with `concord check --node`, and with the other subcommands."""

import json
import os
import shlex
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

import server
from node import Views
from scenario import Case, Result, Verdict
from server import Json

VERDICTS: dict[str, Verdict] = {"holds": "holds", "violated": "violated", "unknown": "inconclusive"}


def scenario_file(case: Case) -> str:
    keys = {key: value for key, value in vars(case.scenario).items() if value is not None}
    # The comparison with live nodes covers more than the audit does.
    return json.dumps(keys | {"audit": False, "timeout": 60})


def node_command(case: Case, log: Path, observer: str = "invariants") -> str:
    program = [case.program.__module__, case.program.__name__, case.seed]
    words = [sys.executable, "-S", server.__file__, *program, str(log), observer]
    if case.allowed_views is not None:
        words.append(json.dumps(sorted(case.allowed_views, key=repr)))
    return shlex.join(words)


def is_proved(concord: Path, case: Case) -> bool:
    """Returns whether the pair invariant proves the case. Only a proof leads to a violation."""
    with tempfile.TemporaryDirectory() as folder:
        scenario = Path(folder, "scenario.json")
        scenario.write_text(scenario_file(case))
        command = [str(concord), "check", "--node", node_command(case, Path(os.devnull))]
        command += ["--scenario", str(scenario), "--format", "json", "--method", "pairs"]
        process = subprocess.run([*command, "--timeout", "5"], capture_output=True, text=True)
    if process.returncode not in (0, 1, 3):
        raise RuntimeError(f"{case}: exit code {process.returncode}\n{process.stderr}")
    return process.returncode == 1 or "proof" in json.loads(process.stdout)["runs"][0]


@dataclass(frozen=True)
class Report:
    """The result of `check` or `simulate`."""

    case: Case
    # The subcommand and its options.
    arguments: tuple[str, ...]
    observer: str
    result: Result
    # The saved counterexample of each violated property.
    counterexamples: dict[str, Json]
    restrictions: list[str]
    # The K of rule 5 for which the verdicts hold.
    timer_messages: int
    # Whether `result.views` are those of exactly one complete search. A search without merges
    # follows one with them.
    is_complete: bool

    def command(self) -> str:
        node = node_command(self.case, Path(os.devnull), self.observer)
        words = shlex.join(["concord", *self.arguments, "--node", node])
        return f"{words} --scenario FILE, where FILE has {scenario_file(self.case)}"


def execute(concord: Path, case: Case, folder: Path, observer: str, *arguments: str) -> str:
    """Runs a subcommand on a case, and returns its JSON output."""
    scenario = folder / "scenario.json"
    scenario.write_text(scenario_file(case))
    node = node_command(case, folder / "views.jsonl", observer)
    command = [str(concord), *arguments, "--node", node, "--scenario", str(scenario)]
    process = subprocess.run([*command, "--format", "json"], capture_output=True, text=True)
    if process.returncode not in (0, 1, 3):
        raise RuntimeError(f"{case}: {arguments}: exit code {process.returncode}\n{process.stderr}")
    return process.stdout


def report(concord: Path, case: Case, *arguments: str, observer: str = "invariants") -> Report:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        out = folder / "found"
        output = json.loads(execute(concord, case, folder, observer, *arguments, "--out", str(out)))
        lines = (folder / "views.jsonl").read_text().splitlines()
        saved = [json.loads(file.read_text()) for file in sorted(out.glob("*.json"))]
    views: set[Views] = {server.with_tuples(json.loads(line)) for line in lines}
    [run] = output["runs"]
    verdicts = {entry["name"]: VERDICTS[entry["verdict"]] for entry in run["properties"]}
    verdicts.pop(server.OBSERVER, None)
    return Report(
        case,
        arguments,
        observer,
        Result(verdicts, views, set(run["actions"]), run["states"]),
        {file["property"]: file for file in saved if verdicts[file["property"]] == "violated"},
        run.get("restrictions", []),
        run["bounds"].get("timer_messages", 1),
        run["complete"] and not run.get("partial_states") and not run["bounds"].get("unmerged"),
    )


def check(concord: Path, case: Case, *options: str) -> Result:
    # Far more states than the explorer accepts, so only a wrong model reaches this limit.
    limits = ("--threads", "1", "--max-states", "2000000")
    return report(concord, case, "check", *limits, *options).result


def rerun(concord: Path, case: Case, counterexamples: dict[str, Json]) -> dict[str, str]:
    """Returns the verdict of `rerun` for the counterexample of each property."""
    with tempfile.TemporaryDirectory() as name:
        files = [Path(name, f"{property_name}.json") for property_name in counterexamples]
        for file in files:
            file.write_text(json.dumps(counterexamples[file.stem]))
        output = execute(concord, case, Path(name), "invariants", "rerun", *map(str, files))
    results = map(json.loads, output.splitlines())
    return {Path(result["file"]).stem: result["verdict"] for result in results}
