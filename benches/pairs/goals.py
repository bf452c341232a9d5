#!/usr/bin/env python3
"""Measures the pair invariant on nodes in Python: `goals.py CONCORD [RUNS]`.

Prints the median CPU time of `concord check --threads 1` with its node processes, beside each goal.
Exits with 1 if a check has an unexpected result. A missed goal is only printed.
"""

import json
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

FAULTS = {"crashes": 1, "losses": 1, "duplicates": 1}
MAX_LOST_SHARE = 0.2
MAX_LOST_SECONDS = 0.5


@dataclass
class Case:
    """A protocol of `node.py`, or the starter's counter, with one call at each writer."""

    protocol: str
    nodes: int
    writers: int
    keys: dict[str, int] = field(default_factory=FAULTS.copy)

    def __str__(self) -> str:
        return f"{self.protocol}, {self.writers} of {self.nodes} nodes write"

    def command(self) -> str:
        script = "node.py" if self.protocol == "counter" else f"protocols.py {self.protocol}"
        return f"'{sys.executable}' {script}"

    def scenario(self) -> dict[str, Any]:
        calls: list[list[dict[str, Any]]] = [
            [{"type": "add", "element": writer + 1}] for writer in range(self.writers)
        ]
        if self.protocol == "counter":
            # The first node has the two calls of the starter's scenario.
            deltas = [[2, -1]] + [[1]] * (self.writers - 1)
            calls = [[{"type": "add", "delta": delta} for delta in own] for own in deltas]
        return {"nodes": self.nodes, "calls": calls, **self.keys}


PROVED = [
    (Case("counter", 8, 1), 2),
    (Case("counter", 5, 5), 10),
    (Case("gossiped_set", 5, 5), 10),
    (Case("acknowledged_set", 5, 5), 10),
    (Case("register", 5, 5), 10),
    (Case("log", 5, 5), 10),
    (Case("counter", 6, 6), 60),
    (Case("gossiped_set", 6, 6), 60),
]
# Each case with its exit code.
UNPROVED = [
    (Case("gossiped_set lossy", 2, 2), 1),
    (Case("gossiped_set lossy", 3, 3), 1),
    (Case("log lossy", 3, 2), 1),
    (Case("delta_counter", 3, 3, keys={}), 0),
    (Case("delta_counter", 4, 4, keys={}), 0),
    (Case("acknowledged_set lossy", 4, 3), 1),
    # Under `slow_timers`, the attempt fails only at its end.
    (Case("register", 5, 4, keys={"slow_timers": True}), 0),
    (Case("acknowledged_set", 5, 5, keys={"slow_timers": True}), 0),
]


def cpu_time() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def check(concord: Path, project: Path, case: Case, method: str, code: int) -> tuple[float, Any]:
    """Returns the CPU time of one check, and the report of its run."""
    (project / "bench.json").write_text(json.dumps(case.scenario()))
    command = [str(concord), "check", "--node", case.command(), "--scenario", "bench.json"]
    command += ["--threads", "1", "--format", "json", "--method", method]
    before = cpu_time()
    result = subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
    if result.returncode != code:
        sys.exit(f"{case}: exit code {result.returncode}\n{result.stderr}")
    return cpu_time() - before, json.loads(result.stdout)["runs"][0]


def measure(concord: Path, project: Path, runs: int) -> None:
    print("| proved | local states | steps | seconds | goal | |\n|---|---:|---:|---:|---:|---|")
    for case, goal in PROVED:
        results = [check(concord, project, case, "auto", 0) for _ in range(runs)]
        seconds = statistics.median(time for time, _ in results)
        proof = results[0][1]["proof"]
        size = f"{proof['local_states']:,} | {proof['steps']:,}"
        verdict = "met" if seconds <= goal else "missed"
        print(f"| {case} | {size} | {seconds:.1f} | {goal} | {verdict} |", flush=True)

    print("\n| not proved | search alone | with the attempt | |\n|---|---:|---:|---|")
    for case, code in UNPROVED:
        times = [
            [check(concord, project, case, method, code)[0] for method in ("search", "auto")]
            for _ in range(runs)
        ]
        search, both = map(statistics.median, zip(*times, strict=True))
        is_met = both - search <= max(MAX_LOST_SECONDS, MAX_LOST_SHARE * search)
        verdict = "met" if is_met else "missed"
        print(f"| {case} | {search:.2f} | {both:.2f} | {verdict} |", flush=True)


def main() -> None:
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    concord = Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory() as directory:
        project = Path(directory, "starter")
        init = [str(concord), "init", "--language", "python", str(project)]
        subprocess.run(init, stdout=subprocess.DEVNULL, check=True)
        shutil.copy(Path(__file__).with_name("node.py"), project / "protocols.py")
        measure(concord, project, int(sys.argv[2]) if sys.argv[2:] else 3)


if __name__ == "__main__":
    main()
