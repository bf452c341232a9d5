"""Reads concord's requests, and passes each to the process of its node.

This process runs no code of the program after its import, so every start forks the same state.
"""

from __future__ import annotations

import codecs
import contextlib
import os
import sys
from dataclasses import dataclass

import concord_node
from concord_node import Body, _reserve_stdout

from . import _entropy, _guard, _storage, _wire
from ._node import Machine, Node
from ._process import Handler, Process, decode_line, encode_line, private_descriptors, write
from ._program import Program

_FAILURES = (b'{"error"', b'{"assertion"', b'{"unsupported"')
_CRASH = b'{"crashed"'
_NEEDS_SIMULATION = "an asyncio program needs a clock, which a search lacks; use `concord simulate`"


def serve(program: Program) -> None:
    """Answers requests until standard input ends."""
    _guard.enter_router()
    _entropy.end_import()
    # Nodes have other working directories, and may still import modules.
    sys.path[:] = map(os.path.abspath, sys.path)
    # Each start would otherwise import these again.
    for encoding in "ascii", "idna", "latin-1":
        codecs.lookup(encoding)
    output = _reserve_stdout().fileno()
    with open(os.dup(0), "rb") as requests, _storage.temporary_root() as root:
        with open(os.devnull) as null:
            os.dup2(null.fileno(), 0)
        private_descriptors.update((requests.fileno(), output))
        with contextlib.closing(_Router(program, root)) as router:
            for line in requests:
                write(output, router.answer(line))


@dataclass
class _Instance:
    directory: str
    machine: Machine
    process: Process | None = None
    # After a failure, this answers every request that resumes the instance.
    failure: bytes | None = None

    def crash(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process = None


class _Router:
    def __init__(self, program: Program, root: str) -> None:
        self._program = program
        self._root = root
        self._instances: dict[int | None, _Instance] = {}
        # Invariants and descriptions get a process too, because they may change globals.
        self._observer: Process | None = None

    def close(self) -> None:
        for instance in self._instances.values():
            instance.crash()
        if self._observer is not None:
            self._observer.kill()

    def answer(self, line: bytes) -> bytes:
        request = decode_line(line)
        if request["protocol"] != 1:
            sys.exit(f"unsupported protocol version {request['protocol']}")
        if "inputs" not in request:
            return self._observe(line)
        inputs, number = request["inputs"], request.get("instance")
        for event in inputs:
            if event.get("time") is None:
                return encode_line({"unsupported": _NEEDS_SIMULATION})
        if not request.get("resume"):
            seed = request.get("seed") or 0
            settings = request.get("machine") or {}
            if number is None and not inputs:
                # This start only probes the program, and must not fail where a walk would not.
                settings = {"max_lateness": 0, "power_loss": False}
            self._erase(number, Machine(request["node"], request["nodes"], settings, seed))
            start = {"type": "restart", "time": 0, "date": request.get("date", 0), "seed": seed}
            inputs = [start, *inputs]
        elif len(inputs) <= 1:
            # Nearly all requests take this path, which saves their encoding.
            return self._run(request, line)
        # Any input may be a restart, so they go one by one. Only the last one's answer counts.
        for event in inputs[:-1]:
            self._run({**request, "inputs": [event], "skip": ["view", "ops"]})
        return self._run({**request, "inputs": inputs[-1:]})

    def _erase(self, number: int | None, machine: Machine) -> None:
        if number in self._instances:
            self._instances[number].crash()
        # All paths have one length, which a program could observe.
        directory = os.path.join(self._root, f"{number!s:_>8}")
        _storage.make_empty(directory)
        self._instances[number] = _Instance(directory, machine)

    def _run(self, request: Body, line: bytes | None = None) -> bytes:
        """Answers a request that has at most one input. `line` is its encoding, if known."""
        instance = self._instances[request.get("instance")]
        if instance.failure:
            return instance.failure
        if request["inputs"] and request["inputs"][0]["type"] == "restart":
            self._restart(instance, request["inputs"][0])
        if instance.process is None:
            # The node has crashed inside a step, and concord reads it once more before its restart.
            return encode_line({"instance": request.get("instance")})
        answer = instance.process.ask(line or encode_line(request))
        if answer.startswith(_FAILURES):
            instance.failure = answer
            instance.crash()
        elif answer.startswith(_CRASH):
            instance.crash()
        return answer

    def _restart(self, instance: _Instance, event: Body) -> None:
        instance.crash()
        machine = instance.machine
        machine.incarnation += 1
        if event.get("power_loss"):
            machine.boot_seed = event.get("seed", 0)
        instance.process = Process(instance.directory, lambda: Node(self._program, machine).answer)

    def _observe(self, line: bytes) -> bytes:
        if self._observer is None:
            directory = os.path.join(self._root, "observer")
            _storage.make_empty(directory)
            self._observer = Process(directory, lambda: _observer(self._program))
        return self._observer.ask(line)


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
