"""Reads concord's requests, and passes each to the process of its node.

This process runs no code of the program after its import, so every start forks the same state.
"""

from __future__ import annotations

import contextlib
import encodings.idna  # noqa: F401 (Each node would otherwise import it again.)
import json
import os
import sys
from dataclasses import dataclass

import concord_node
from concord_node import Body, _encode, _reserve_stdout

from . import _entropy, _guard, _storage, _wire
from ._node import Node
from ._process import Handler, Process, private_descriptors
from ._program import Program

_FAILURES = ('{"error"', '{"assertion"', '{"unsupported"')
_NEEDS_SIMULATION = "an asyncio program needs a clock, which a search lacks; use `concord simulate`"
_RESTRICTIONS = [
    "ready tasks run in asyncio's order",
    "files keep unsynced writes",
    "sockets have unlimited buffers",
]


def serve(program: Program) -> None:
    """Answers requests until standard input ends."""
    _guard.enter_router()
    # Nodes have other working directories, and may still import modules.
    sys.path[:] = map(os.path.abspath, sys.path)
    output = _reserve_stdout()
    with open(os.dup(0), "rb") as requests, _storage.temporary_root() as root:
        with open(os.devnull) as null:
            os.dup2(null.fileno(), 0)
        private_descriptors.update((requests.fileno(), output.fileno()))
        with contextlib.closing(_Router(program, root)) as router:
            for line in requests:
                request = json.loads(line)
                if request["protocol"] != 1:
                    sys.exit(f"unsupported protocol version {request['protocol']}")
                output.write(router.answer(request))
                output.flush()


@dataclass
class _Instance:
    directory: str
    incarnation: int = -1
    process: Process | None = None
    # After a failure, this answers every request that resumes the instance.
    failure: str | None = None

    def crash(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process = None


class _Router:
    def __init__(self, program: Program, root: str) -> None:
        self._program = program
        self._root = root
        self._features = _features(program)
        self._instances: dict[int | None, _Instance] = {}
        # Invariants and descriptions get a process too, because they may change globals.
        self._observer: Process | None = None

    def close(self) -> None:
        for instance in self._instances.values():
            instance.crash()
        if self._observer is not None:
            self._observer.kill()

    def answer(self, request: Body) -> str:
        if "inputs" not in request:
            return self._observe(request)
        inputs, number = request["inputs"], request.get("instance")
        if any(event.get("time") is None for event in inputs):
            return _encode({"unsupported": _NEEDS_SIMULATION}) + "\n"
        echo: Body = {} if number is None else {"instance": number}
        if not request.get("resume"):
            self._erase(number)
            echo.update(self._features)
            inputs = [{"type": "restart", "time": 0, "seed": request.get("seed") or 0}, *inputs]
        observe = [name for name in ("view", "ops") if name not in (request.get("skip") or ())]
        commands = [{"input": event, "observe": [], "echo": {}} for event in inputs] or [{}]
        commands[-1].update(observe=observe, echo=echo)
        instance = self._instances[number]
        for command in commands:
            answer = instance.failure or self._run(instance, request, command)
        return answer

    def _erase(self, number: int | None) -> None:
        if number in self._instances:
            self._instances[number].crash()
        # All paths have one length, which a program could observe.
        directory = os.path.join(self._root, f"{number!s:_>8}")
        _storage.make_empty(directory)
        self._instances[number] = _Instance(directory)

    def _run(self, instance: _Instance, request: Body, command: Body) -> str:
        if "input" in command and command["input"]["type"] == "restart":
            instance.crash()
            instance.incarnation += 1
            identity = request["node"], request["nodes"], instance.incarnation
            instance.process = Process(
                instance.directory, lambda: Node(self._program, *identity).answer
            )
        assert instance.process is not None
        answer = instance.process.ask(command)
        if answer.startswith(_FAILURES):
            instance.failure = answer
            instance.crash()
        return answer

    def _observe(self, request: Body) -> str:
        if self._observer is None:
            directory = os.path.join(self._root, "observer")
            _storage.make_empty(directory)
            self._observer = Process(directory, lambda: _observer(self._program))
        return self._observer.ask(request)


def _features(program: Program) -> Body:
    """Returns the fields that only the answer to a start has."""
    restrictions = _RESTRICTIONS.copy()
    if program.tolerate:
        names = ", ".join(error.__name__ for error in program.tolerate)
        restrictions.append(f"tasks may fail with {names}")
    if _entropy.is_used_by_import:
        restrictions.append("random values from the time of import are equal on all nodes")
    return {
        "describes": True,
        "restrictions": restrictions,
        "invariants": sorted(program.invariants),
        "history_invariants": sorted(program.history_invariants),
    }


def _observer(program: Program) -> Handler:
    """Returns the handler of requests for invariants and descriptions."""
    checker = concord_node.Node()
    checker._invariants.update(program.invariants)
    checker._history_invariants.update(program.history_invariants)

    def answer(request: Body) -> Body:
        if "describe" in request:
            return {"text": _wire.describe(request["describe"], program.describe)}
        return checker._check(request)

    return answer
