"""Searches for the listed bugs, and explains the findings on other releases."""

import subprocess
import tomllib
from dataclasses import dataclass, field

from releases import HERE, Library, Release
from simulation import Concord, Finding, Simulation

BUG_SECONDS = 60


@dataclass(frozen=True)
class Bug:
    """An entry of bugs.toml."""

    group: str
    library: str
    report: str
    summary: str
    buggy: str
    symptom: str
    signature: str
    fixed: str | None = None
    flags: list[str] = field(default_factory=list)
    note: str = ""

    @property
    def name(self) -> str:
        return f"{self.library}#{self.report.rpartition('/')[2]}"


@dataclass(frozen=True)
class OtherBug:
    """An entry of findings.toml."""

    library: str
    program: str
    summary: str
    signature: str


@dataclass(frozen=True)
class Search:
    """The search for one listed bug."""

    bug: Bug
    finding: Finding | None
    simulation: Simulation
    """The last simulation."""
    cpu_seconds: float
    seeds: int

    @property
    def is_shrunk(self) -> bool:
        return self.finding is not None and self.finding.is_shrunk


@dataclass(frozen=True)
class Survey:
    """The simulation of a fixed or current release."""

    release: Release
    walks: int
    cpu_seconds: float
    explained: list[Bug | OtherBug]
    unexplained: list[str]


@dataclass(frozen=True)
class Benchmark:
    concord: Concord
    libraries: dict[str, Library]
    bugs: list[Bug]
    other_bugs: list[OtherBug]

    def release(self, bug: Bug, version: str) -> Release:
        return Release(self.libraries[bug.library], version)

    def search(self, bug: Bug) -> Search:
        """Tries one seed after another, while they end with other findings."""
        spent, seed = 0.0, 0
        while True:
            seed += 1
            flags = [*bug.flags, f"--seed={seed}"]
            run = self.concord.simulate(self.release(bug, bug.buggy), flags, BUG_SECONDS - spent)
            spent += run.cpu_seconds
            finding = next((it for it in run.findings if self.shows(it, bug)), None)
            if finding or run.error or spent >= BUG_SECONDS:
                return Search(bug, finding, run, spent, seed)

    def survey(self, release: Release, seconds: float) -> Survey:
        """Shrinks the first finding, and spends the remaining time on findings of other causes."""
        runs = [self.concord.simulate(release, [], seconds)]
        remaining = seconds - runs[0].cpu_seconds
        if runs[0].findings and remaining > 0:
            runs.append(self.concord.simulate(release, ["--keep-going"], remaining))
        causes = {(it.property, it.cause): it for run in reversed(runs) for it in run.findings}
        explained, unexplained = [], [run.error for run in runs if run.error]
        for finding in causes.values():
            if bug := self._explain(finding, release):
                explained.append(bug)
            else:
                unexplained.append(f"`{finding.property}` {finding.cause}".strip())
        cpu_seconds = sum(run.cpu_seconds for run in runs)
        return Survey(release, max(run.walks for run in runs), cpu_seconds, explained, unexplained)

    def shows(self, finding: Finding, bug: Bug) -> bool:
        if not finding.matches(bug.signature):
            return False
        return bug.fixed is None or self.concord.is_gone(finding, self.release(bug, bug.fixed))

    def _explain(self, finding: Finding, release: Release) -> Bug | OtherBug | None:
        for bug in self.bugs:
            is_present = bug.fixed is None or _order(release.version) < _order(bug.fixed)
            if bug.library == release.library.name and is_present and self.shows(finding, bug):
                return bug
        for other in self.other_bugs:
            is_similar = other.library == release.library.name and finding.matches(other.signature)
            if is_similar and _confirms(other, release):
                return other
        return None


def _order(version: str) -> list[int]:
    return [int(part) for part in version.replace("-beta", "").split(".")]


def _confirms(bug: OtherBug, release: Release) -> bool:
    """Runs a plain program, which prints "confirmed" if the release has the bug."""
    command = release.command(HERE / "plain" / bug.program)
    return subprocess.run(command, capture_output=True, text=True).stdout.startswith("confirmed")


def read_bugs() -> list[Bug]:
    return [Bug(**it) for it in tomllib.loads((HERE / "bugs.toml").read_text())["bug"]]


def read_other_bugs() -> list[OtherBug]:
    return [OtherBug(**it) for it in tomllib.loads((HERE / "findings.toml").read_text())["bug"]]
