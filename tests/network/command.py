"""Checks a case with `concord check --node`."""

import json
import os
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

import server
from scenario import Case, Result, Verdict

VERDICTS: dict[str, Verdict] = {"holds": "holds", "violated": "violated", "unknown": "inconclusive"}


def scenario_file(case: Case) -> str:
    keys = {key: value for key, value in vars(case.scenario).items() if value is not None}
    # The comparison with live nodes covers more than the audit does.
    return json.dumps(keys | {"audit": False, "timeout": 60})


def node_command(case: Case, log: Path) -> str:
    program = [case.program.__module__, case.program.__name__, case.seed]
    return shlex.join([sys.executable, "-S", server.__file__, *program, str(log)])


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


def check(concord: Path, case: Case) -> Result:
    with tempfile.TemporaryDirectory() as folder:
        scenario = Path(folder, "scenario.json")
        scenario.write_text(scenario_file(case))
        log = Path(folder, "views.jsonl")
        command = [str(concord), "check", "--node", node_command(case, log)]
        command += ["--scenario", str(scenario), "--format", "json", "--threads", "1"]
        # Far more than the explorer accepts, so only a wrong model reaches this limit.
        command += ["--max-states", "2000000"]
        process = subprocess.run(command, capture_output=True, text=True)
        if process.returncode not in (0, 1, 3):
            raise RuntimeError(f"{case}: exit code {process.returncode}\n{process.stderr}")
        views = {server.with_tuples(json.loads(line)) for line in log.read_text().splitlines()}
    [run] = json.loads(process.stdout)["runs"]
    verdicts = {entry["name"]: VERDICTS[entry["verdict"]] for entry in run["properties"]}
    del verdicts[server.OBSERVER]
    return Result(verdicts, views, set(run["actions"]), run["states"])
