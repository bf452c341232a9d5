"""Searches for the listed bugs, and explains the findings on other releases."""

import subprocess
import tomllib
from dataclasses import dataclass, field

from releases import HERE, Library, Release
from results import Outcome, Search, Survey
from simulation import Concord, Finding

BUG_SECONDS = 60
SEEDS = (1, 2, 3)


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

    def search_name(self, seed: int) -> str:
        return f"{self.name} seed {seed}"


@dataclass(frozen=True)
class OtherBug:
    """An entry of findings.toml."""

    library: str
    program: str
    summary: str
    signature: str

    @property
    def name(self) -> str:
        return self.program


@dataclass(frozen=True)
class Benchmark:
    concord: Concord
    libraries: dict[str, Library]
    bugs: list[Bug]
    other_bugs: list[OtherBug]

    def release(self, bug: Bug, version: str) -> Release:
        return Release(self.libraries[bug.library], version)

    @property
    def fixed_releases(self) -> list[Release]:
        return [self.release(bug, bug.fixed) for bug in self.bugs if bug.fixed]

    @property
    def current_releases(self) -> list[Release]:
        return [Release(library, library.current) for library in self.libraries.values()]

    def search(self, bug: Bug, seed: int) -> Search:
        """Starts with this seed, and tries further ones while they end with other findings."""
        spent = 0.0
        while True:
            flags = [*bug.flags, f"--seed={seed}"]
            run = self.concord.simulate(self.release(bug, bug.buggy), flags, BUG_SECONDS - spent)
            spent += run.cpu_seconds
            for finding in run.findings:
                if self.shows(finding, bug):
                    outcome: Outcome = "shrunk" if finding.is_shrunk else "found"
                    return Search(outcome, spent, finding.steps_to_find, len(finding.steps))
            if (run.error and not run.findings) or spent >= BUG_SECONDS:
                return Search("missed", spent, error=run.error)
            # The searches for one bug must share no seed.
            seed += len(SEEDS)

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
                explained.append(bug.name)
            else:
                unexplained.append(f"`{finding.property}` {finding.cause}".strip())
        cpu_seconds = sum(run.cpu_seconds for run in runs)
        # Both runs begin with the same walks.
        walks, undecided = max((run.walks, run.undecided) for run in runs)
        return Survey(seconds, cpu_seconds, walks, undecided, explained, unexplained)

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
