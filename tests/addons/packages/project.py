"""A user's project, and the steps that the tests of all languages share."""

import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


@dataclass
class Project:
    folder: Path
    environment: dict[str, str]

    def run(self, program: str | Path, *arguments: str | Path, code: int = 0) -> str:
        """Runs a command that must end with this exit code, and returns all that it printed."""
        found = shutil.which(program, path=self.environment["PATH"])
        assert found, f"{program} is not installed"
        result = subprocess.run(
            [found, *arguments],
            cwd=self.folder,
            env=self.environment,
            input="not a request\n",
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            timeout=600,
        )
        assert result.returncode == code, result.stdout
        return result.stdout

    def write(self, name: str, text: str) -> None:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")

    def read(self, name: str) -> str:
        return (self.folder / name).read_text(encoding="utf-8")

    def edit(self, name: str, old: str, new: str) -> None:
        text = self.read(name)
        assert text.count(old) == 1, f"{name} must contain {old!r} once"
        self.write(name, text.replace(old, new))


def assert_test_lifecycle(
    project: Project, run_test: Callable[[int], str], node: str, fix: tuple[str, str]
) -> None:
    """Follows the seeded bug of a starter in the folder `check`, from its discovery to its fix.

    `run_test` takes the expected exit code of the test runner.
    """
    # The bug needs only two nodes and no duplicate, which an unoptimized build checks quickly.
    project.edit("check/scenario.toml", "nodes = 3", "nodes = 2")
    project.edit("check/scenario.toml", ", [], []]", ", []]")
    project.edit("check/scenario.toml", "duplicates = 1", "duplicates = 0")
    found = run_test(1)
    assert "the check failed" in found and "violates converges" in found

    replayed = run_test(1)
    assert "the replay of saved counterexamples failed" in replayed
    assert "violates converges" in replayed

    # `--out` moves a counterexample to this folder when a later one takes its name.
    saved = project.folder / "check/counterexamples"
    (saved / ".replaced").mkdir()
    for file in list(saved.glob("*.json")):
        file.rename(saved / ".replaced" / file.name)
    assert "the replay of saved counterexamples failed" in run_test(1)

    project.edit(f"check/{node}", *fix)
    # The saved counterexamples remain usable under a larger budget of faults.
    project.edit("check/scenario.toml", "crashes = 1", "crashes = 2")
    passed = run_test(0)
    assert "no longer" in passed and "PASS" in passed
