"""Runs concord on a release, and reads its findings."""

import json
import re
import shutil
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path

from cpu import Measurement, measure
from releases import Release

# Once concord has a finding, it reports errors and lost findings only in these hints.
_ERROR_HINT = re.compile(r"hint: (.*(?:ended early|could not be recorded).*)")


@dataclass(frozen=True)
class Finding:
    property: str
    cause: str
    steps: list[str]
    steps_to_find: int
    file: Path
    is_shrunk: bool

    def matches(self, signature: str) -> bool:
        text = "\n".join([self.property, self.cause, *self.steps])
        return re.search(signature, text, re.DOTALL) is not None


@dataclass(frozen=True)
class Simulation:
    findings: list[Finding]
    walks: int
    undecided: int
    cpu_seconds: float
    error: str | None = None


@dataclass(frozen=True)
class Concord:
    """Runs simulations, and keeps their files in the folder `runs`."""

    path: Path
    runs: Path

    def simulate(self, release: Release, flags: list[str], max_cpu_seconds: float) -> Simulation:
        release.install()
        out = self.runs / "_".join([release.directory.name, *flags, f"{max_cpu_seconds:.0f}"])
        shutil.rmtree(out, ignore_errors=True)
        out.mkdir(parents=True)
        command = [str(self.path), "simulate", "--threads=1", "--format=json", f"--out={out}"]
        # Without a timeout, the shrinking would end after 30 seconds of wall time.
        command += ["--timeout=86400", *flags, *release.node_flags]
        measurement = measure(command, max_cpu_seconds)
        (out / "stdout").write_text(measurement.stdout)
        (out / "stderr").write_text(measurement.stderr)
        return _read(measurement, out)

    def is_gone(self, finding: Finding, release: Release) -> bool:
        """Returns whether the counterexample no longer occurs on another release."""
        release.install()
        command = [str(self.path), "rerun", "--format=json", str(finding.file), *release.node_flags]
        output = subprocess.run(command, capture_output=True, text=True).stdout
        return bool(output) and json.loads(output).get("verdict") == "not_reproduced"


def _read(run: Measurement, out: Path) -> Simulation:
    # The time can end before concord handles signals.
    if run.interrupted and run.code == -signal.SIGTERM:
        return Simulation([], 0, 0, run.cpu_seconds)
    if run.code == 2 or not run.stdout:
        error = f"exit code {run.code}: {run.stderr.strip()}"
        return Simulation([], 0, 0, run.cpu_seconds, error)
    sampled = json.loads(run.stdout)["simulation"]["sampled"]
    findings = []
    for index, it in enumerate(sampled["findings"]):
        # Findings are shrunk in order, and only an uninterrupted run announces the next one.
        later = sampled["findings"][index + 1 :]
        is_shrunk = not run.interrupted or any(other["file"] in run.stderr for other in later)
        is_shrunk &= "the shrinking has ended early" not in run.stderr
        fields = {name: it[name] for name in ("property", "cause", "steps", "steps_to_find")}
        findings.append(Finding(**fields, file=out / it["file"], is_shrunk=is_shrunk))
    hints = "; ".join(_ERROR_HINT.findall(run.stderr)) or None
    return Simulation(findings, sampled["walks"], sampled["undecided"], run.cpu_seconds, hints)
