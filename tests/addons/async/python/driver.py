"""Runs programs under concord, or speaks the node protocol to them in its place."""

import json
import os
import shlex
import subprocess
import textwrap
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]

PROGRAMS = Path(__file__).resolve().parent / "programs"
PACKAGES = Path(__file__).resolve().parents[4] / "packages/python"
# The seeded bugs must not annotate the run that tests them, and cached bytecode halves each launch.
HIDDEN = ("GITHUB_ACTIONS", "PYTHONDONTWRITEBYTECODE")
VIOLATED, UNUSABLE, NOTHING_FOUND = 1, 2, 3
# No verdict may depend on the machine's speed, so real time only ends a hang.
HANG_SECONDS = 900


@dataclass
class Tools:
    concord: Path
    python: str
    folder: Path
    """The working directory and the temporary folder of all commands."""

    def environment(self, **variables: str) -> dict[str, str]:
        inherited = {key: value for key, value in os.environ.items() if key not in HIDDEN}
        return {**inherited, "PYTHONPATH": str(PACKAGES), "TMPDIR": str(self.folder), **variables}

    def run(self, *command: str | Path, code: int = 0, **variables: str) -> str:
        """Runs a command that must end with this exit code, and returns all that it printed."""
        result = subprocess.run(
            command,
            cwd=self.folder,
            env=self.environment(**variables),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            timeout=HANG_SECONDS,
        )
        assert result.returncode == code, result.stdout
        return result.stdout

    def options(self, program: str, scenario: Json) -> list[str]:
        """Returns concord's options for a file in `programs`, which arguments may follow."""
        file, *arguments = program.split()
        path = self.folder / "scenario.json"
        path.write_text(json.dumps(scenario))
        command = shlex.join([self.python, str(PROGRAMS / file), *arguments])
        return [f"--node={command}", f"--node-timeout={HANG_SECONDS}", f"--scenario={path}"]

    def simulate(self, program: str, scenario: Json, *arguments: str, code: int) -> str:
        options = self.options(program, scenario)
        if code == VIOLATED:
            # By default, shrinking ends after 30 seconds.
            options.append(f"--timeout={HANG_SECONDS}")
        return self.run(self.concord, "simulate", "--threads=1", *options, *arguments, code=code)


class Program:
    """A process that speaks the node protocol."""

    def __init__(self, tools: Tools, *arguments: str | Path) -> None:
        self.process = subprocess.Popen(
            [tools.python, *arguments],
            cwd=tools.folder,
            env=tools.environment(CONCORD_NODE="1"),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            encoding="utf-8",
        )

    def ask(self, **request: object) -> Json:
        assert self.process.stdin and self.process.stdout
        print(json.dumps({"protocol": 1, **request}), file=self.process.stdin, flush=True)
        answer: Json = json.loads(self.process.stdout.readline())
        # The answer to a step omits its empty outputs.
        is_step = "timers" in answer or "crashed" in answer
        return {"sends": [], "connections": [], "replies": [], **answer} if is_step else answer

    def close(self) -> None:
        self.process.communicate()


class Node:
    """A live instance. Creating it starts it, as after a data loss."""

    def __init__(
        self, program: Program, index: int = 0, instance: int = 0, seed: int = 1, **fields: object
    ) -> None:
        self._program = program
        self._identity = {"node": index, "nodes": 2, "state": None, "instance": instance}
        self.time = 0.0
        self.started = program.ask(**self._identity, inputs=[], seed=seed, **fields)

    def step(self, kind: str, **fields: object) -> Json:
        # The default seed splits no segment.
        event = {"type": kind, "time": self.time, "seed": 1, **fields}
        return self._program.ask(**self._identity, resume=True, inputs=[event])

    def execute(self, source: str, **fields: object) -> Json:
        """Runs statements, which may await, in `interpreter.py`."""
        return self.step("call", id=0, body=textwrap.dedent(source).strip(), **fields)

    def evaluate(self, expression: str, **fields: object) -> Any:
        """Returns the value of an expression that does not wait."""
        answer = self.execute(expression, **fields)
        assert answer.get("replies"), answer
        return answer["replies"][0][1]
