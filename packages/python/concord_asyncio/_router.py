"""Starts and ends the processes of the nodes, and answers the requests that they cannot.

This process runs no code of the program after its imports, so every start forks the same state.
"""

from __future__ import annotations

import codecs
import contextlib
import importlib
import os
import sys
from dataclasses import dataclass

import concord_node
from concord_node import Body, _reserve_stdout

from . import _entropy, _guard, _storage, _untimed, _wire
from ._lines import decode_line, encode_line
from ._node import Machine, Node
from ._polling import _real_select
from ._process import FAILURES, Handler, Process, Role, write
from ._program import Program
from ._relay import CHUNK_BYTES, Relay, is_ordinary

# These packages import a large module at their first use, which would take most of each start.
_LAZY_MODULES = {"anyio": "anyio._backends._asyncio"}


def serve(program: Program) -> None:
    """Answers requests until standard input ends."""
    _guard.enter_router()
    try:
        _serve(program)
    finally:
        _guard.enter_exit()


def _serve(program: Program) -> None:
    _entropy.end_import()
    # Nodes have other working directories, and may still import modules.
    sys.path[:] = map(os.path.abspath, sys.path)
    # Each start would otherwise import these again.
    for encoding in "ascii", "idna", "latin-1":
        codecs.lookup(encoding)
    relay = Relay(os.dup(0), _reserve_stdout().fileno())
    with open(os.devnull) as null:
        os.dup2(null.fileno(), 0)
    with (
        _storage.temporary_root() as root,
        contextlib.closing(_Router(program, root, relay)) as router,
    ):
        router.serve()


@dataclass
class _Instance:
    directory: str
    machine: Machine
    process: Process | None = None
    # After a failure, this answers every request that resumes the instance.
    failure: Body | None = None

    def crash(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process = None

    def record(self, answer: Body) -> None:
        """Ends the process if this answer is its last."""
        if not FAILURES.isdisjoint(answer):
            self.failure = answer
        if self.failure or "crashed" in answer:
            self.crash()


class _Router:
    def __init__(self, program: Program, root: str, relay: Relay) -> None:
        self._relay = relay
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

    def serve(self) -> None:
        unread = bytearray()
        while chunk := os.read(self._relay.requests, CHUNK_BYTES):
            unread += chunk
            if b"\n" not in chunk:
                continue
            while length := unread.find(b"\n") + 1:
                line = bytes(unread[:length])
                del unread[:length]
                if not line.isspace():
                    unread += self._serve_line(line, is_last=not unread)

    def _serve_line(self, line: bytes, is_last: bool) -> bytes:
        """Has a request answered. Returns the input that nodes have read, but not answered."""
        request = decode_line(line)
        if request["protocol"] != 1:
            sys.exit(f"unsupported protocol version {request['protocol']}")
        number = request.get("instance")
        inbox = self._relay.inboxes.get(number)
        fits = is_last and len(line) <= CHUNK_BYTES
        if inbox and fits and is_ordinary(request) and self._instances[number].process:
            write(inbox.writer, line)
            return self._await_turn()
        if "inputs" in request:
            answer = _untimed.with_times(request, self._step)
        else:
            answer = self._observe(request)
        write(self._relay.answers, encode_line(answer))
        return b""

    def _await_turn(self) -> bytes:
        """Waits until a node passes on some input, which this returns, or until one ends."""
        running = {}
        # The router stands in for the instances that have no process.
        readers = [self._relay.router.reader]
        for number, inbox in self._relay.inboxes.items():
            instance = self._instances.get(number)
            if instance and instance.process:
                running[instance.process.answers] = instance
            else:
                readers.append(inbox.reader)
        ready = _real_select([*readers, *running], (), ())[0][0]
        instance = running.get(ready)
        if instance is None or instance.process is None:
            return os.read(ready, CHUNK_BYTES)
        answer = instance.process.receive()
        instance.record(answer)
        write(self._relay.answers, encode_line(answer))
        return b""

    def _step(self, request: Body) -> Body:
        inputs = request["inputs"]
        number = request.get("instance")
        if not request.get("resume"):
            seed = request.get("seed") or 0
            settings = request.get("machine") or {}
            # An import shifts the hashes of its step, so earlier counterexamples need it in place.
            if settings:
                _import_lazy_modules()
            if "seed" not in request:
                # A probing start or the CRDT check must not fail where a walk would not.
                settings = {"max_lateness": 0, "power_loss": False}
            self._erase(number, Machine(request["node"], request["nodes"], settings, seed))
            start = {"type": "restart", "time": 0, "date": request.get("date", 0), "seed": seed}
            inputs = [{**start, "crash": request.get("crash")}, *inputs]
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

    def _run(self, request: Body) -> Body:
        """Answers a request that has at most one input."""
        instance = self._instances[request.get("instance")]
        if instance.failure:
            return instance.failure
        if request["inputs"] and request["inputs"][0]["type"] == "restart":
            self._restart(request.get("instance"), request["inputs"][0])
        if instance.process is None:
            # The node has crashed inside a step, and concord reads it once more before its restart.
            return {"instance": request.get("instance")}
        answer = instance.process.ask(request)
        instance.record(answer)
        return answer

    def _restart(self, number: int | None, event: Body) -> None:
        instance = self._instances[number]
        instance.crash()
        machine = instance.machine
        machine.incarnation += 1
        if event.get("power_loss"):
            machine.boot_seed = event.get("seed", 0)
        role = Role(instance.directory, lambda: Node(self._program, machine).answer, number)
        instance.process = Process(role, self._relay)

    def _observe(self, request: Body) -> Body:
        if self._observer is None:
            directory = os.path.join(self._root, "observer")
            _storage.make_empty(directory)
            self._observer = Process(Role(directory, lambda: _observer(self._program)), self._relay)
        return self._observer.ask(request)


def _import_lazy_modules() -> None:
    for package, module in _LAZY_MODULES.items():
        if package in sys.modules:
            # Another release may lack the module.
            with contextlib.suppress(ImportError):
                importlib.import_module(module)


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
