"""One incarnation of a node, inside its own process."""

from __future__ import annotations

import asyncio
import gc
import inspect
import os
import traceback
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from typing import Any

from concord_node import Body, _show

from . import (
    _addresses,
    _clock,
    _connections,
    _crashes,
    _disk,
    _entropy,
    _guard,
    _hashing,
    _loading,
    _metadata,
    _setup,
    _sockets,
    _unhandled,
)
from ._failures import failure, leaves, summary, unsupported
from ._lines import copy
from ._loop import loop
from ._program import Host, Program

# The collector runs after this many inputs, which is the same point in every replay.
_COLLECTION_PERIOD = 500
# Maelstrom's code for a call that may or may not have taken effect.
_UNKNOWN_OUTCOME = 13

_RESTRICTIONS = [
    "ready tasks run in asyncio's order",
    "a job of an executor runs without interruption until it waits",
    _unhandled.RESTRICTION,
    "a task group hides its tasks' exceptions until it ends",
    "a power loss keeps the order of directory changes, and a sync covers its whole file",
    "SQLite and other C libraries write atomically, and always sync",
    "writes advance atime but reads do not, and inode numbers are real",
    "accepted sockets see an invented remote port",
]
_PURPOSES = {
    "start": "to start a node",
    "call": "for the calls that the scenario or `ops` lists",
    "receive": "for the messages of `host.send`",
}


@dataclass
class Machine:
    """The facts about a node that outlast its processes."""

    node: int
    nodes: int
    settings: Body
    """The field `machine` of the start. It is empty for a counterexample of an earlier release."""
    boot_seed: int
    """The seed of the first start, or of the restart after the last power loss."""
    incarnation: int = -1


class Node:
    """Applies inputs to the program's object."""

    def __init__(self, program: Program, machine: Machine) -> None:
        node, nodes, incarnation = machine.node, machine.nodes, machine.incarnation
        _addresses.assign(node, nodes)
        _entropy.identify(node, incarnation)
        _sockets.skip_ports(incarnation)
        _clock.start(machine.boot_seed if machine.settings else None, node)
        loop.enter()
        self._settings = machine.settings
        self._program = program
        self._host = Host(
            node=node,
            nodes=nodes,
            peers=[index for index in range(nodes) if index != node],
            address=_addresses.address(node),
            addresses=[_addresses.address(index) for index in range(nodes)],
            # The absolute path differs between processes.
            directory=os.curdir,
            incarnation=incarnation,
            send=self._send,
        )
        self._app: Any = None
        self._inputs = 0
        # Only the answers to a call and to a crash need the field `replies` if it is empty.
        self._replies: list[tuple[int, Any]] | None = None
        # The loop holds its tasks only weakly.
        self._tasks: set[asyncio.Task[None]] = set()

    def answer(self, request: Body) -> Body:
        """Answers a request that has at most one input. The input `restart` starts the node."""
        skip = request.get("skip") or ()
        answer: Body = {}
        try:
            for event in request["inputs"]:
                if points := event.get("crash"):
                    self._replies = []
                    _crashes.arm(points, event.get("seed", 0), lambda: self._outputs(request))
                self._step(event)
                _disk.settle()
                _crashes.disarm()
                if (unhandled := _unhandled.take(self._program.tolerate, self._app)) is not None:
                    return self._task_failure(unhandled)
            if "time" in request:
                _metadata.stamp_touched()
                _clock.synchronize(request)
            _clock.is_read = False
            for name in "view", "ops":
                if name not in skip and hasattr(self._app, name):
                    answer[name] = copy(getattr(self._app, name)(), name)
        except BaseException as error:
            return self._failure(error)
        if _clock.is_read:
            answer["view_reads_clock"] = True
        if not hasattr(self._app, "call"):
            # Without this field, concord would make its default calls.
            answer.setdefault("ops", [])
        if not request.get("resume"):
            answer.update(_features(self._program))
        if _unhandled.notes:
            answer.update(_unhandled.notes)
            _unhandled.notes.clear()
        answer["timers"] = loop.timers()
        answer.update(self._outputs(request))
        return answer

    def _outputs(self, request: Body) -> Body:
        """Takes the outputs of this step, which a crash inside it reports too."""
        _metadata.stamp_touched()
        # Most steps have no output, and concord would spend time on each empty field.
        outputs: Body = {}
        if _sockets.messages:
            outputs.update(ordered=True, sends=_sockets.messages)
            _sockets.messages = []
        if commands := _connections.take_commands():
            outputs["connections"] = commands
        if self._replies is not None:
            outputs["replies"] = self._replies
            self._replies = None
        if request.get("instance") is not None:
            outputs["instance"] = request["instance"]
        return outputs

    def _step(self, event: Body) -> None:
        seed = event.get("seed", 0)
        _clock.synchronize(event)
        _clock.begin_step()
        _entropy.reseed(seed, self._host.node)
        _hashing.reseed(seed)
        self._inputs += 1
        if self._inputs % _COLLECTION_PERIOD == 0:
            gc.collect()
        self._dispatch(event)
        loop.run_until_idle()
        _clock.end_step()

    def _task_failure(self, error: BaseException) -> Body:
        """Returns the answer that reports a failed task or callback."""
        answer = self._failure(error)
        if "error" in answer:
            answer["error"] += _unhandled.explain(error)
        return answer

    def _failure(self, error: BaseException) -> Body:
        # A finalizer could still reach the crash point, and so hide the failure.
        _crashes.disarm()
        if self._is_of_first_start(error) and (
            answer := _loading.missing_file(error, is_in_node=True)
        ):
            return answer
        if loop.has_machine and _loading.is_load_error(error, self._host.incarnation > 0):
            return _loading.load_failure(error)
        if loop.has_machine and (answer := _loading.wrong_signature(error)):
            return answer
        return failure(error)

    def _is_of_first_start(self, error: BaseException) -> bool:
        if self._host.incarnation > 0:
            return False
        start = getattr(getattr(self._app, "start", None), "__code__", None)
        codes = [frame.f_code for frame, _ in traceback.walk_tb(error.__traceback__)]
        # `start` takes several steps if it reads its files through an executor.
        return self._inputs == 1 or loop.has_machine and start in codes

    def _dispatch(self, event: Body) -> None:
        match event["type"]:
            case "restart":
                _clock.start_process()
                loop.configure(self._settings, event.get("seed", 0))
                _setup.prepare_directory(event, self._host.incarnation == 0, self._settings)
                self._app = self._program.app()
                self._spawn(self._invoke("start", self._host))
            case "call":
                self._replies = []
                self._spawn(self._call(event["id"], event["body"]))
            case "timer":
                loop.expire(event["name"])
            case "receive" if "json" in event["body"]:
                self._spawn(self._invoke("receive", event["from"], event["body"]["json"]))
            case "receive":
                _sockets.deliver(event["from"], event["body"])
            case "accept":
                _sockets.accept(event["connection"], event["from"], event.get("port", 0))
            case _:
                if connection := _connections.find(event["connection"]):
                    connection.apply(event, loop.hold_segment)

    def _spawn(self, coroutine: Coroutine[Any, Any, Any]) -> None:
        task = loop.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _invoke(self, name: str, *arguments: object) -> Any:
        method: Callable[..., Any] | None = getattr(self._app, name, None)
        if method is None:
            unsupported(f"the class needs the method `{name}` {_PURPOSES[name]}")
        result = method(*arguments)
        # `_waiters` takes a bound method that is still held for a registered handler.
        del method
        return await result if inspect.isawaitable(result) else result

    async def _call(self, call: int, body: Any) -> None:
        try:
            result = await self._invoke("call", body)
        except BaseException as error:
            is_tolerated = all(isinstance(leaf, self._program.tolerate) for leaf in leaves(error))
            if not (is_tolerated and loop.has_machine):
                raise
            result = {"type": "error", "code": _UNKNOWN_OUTCOME, "text": summary(error)}
        reply = copy(result, "the reply")
        _crashes.point()
        self._replies = [*(self._replies or ()), (call, reply)]
        _crashes.done("after replying")

    def _send(self, to: int, body: Any) -> None:
        if not isinstance(to, int) or to not in range(self._host.nodes):
            raise ValueError(f"unknown recipient {_show(to)}; use the index of a node")
        _sockets.send_message(to, {"json": copy(body, "body")})


def _features(program: Program) -> Body:
    """Returns the fields that only the answer to a start has."""
    restrictions = _RESTRICTIONS.copy()
    if program.tolerate:
        names = ", ".join(error.__name__ for error in program.tolerate)
        restrictions.append(f"tasks may fail with {names}")
    if _guard.native_packages:
        names = ", ".join(sorted(_guard.native_packages))
        restrictions.append(f"native code may use real clocks, randomness and files ({names})")
    if _clock.is_used_by_import:
        restrictions.append("monotonic clocks have one origin, because an import reads them")
    if _entropy.is_used_by_import:
        restrictions.append("random values from the time of import are equal on all nodes")
    return {
        "connections": [],
        "describes": True,
        "machine": True,
        "restrictions": restrictions,
        "invariants": sorted(program.invariants),
        "history_invariants": sorted(program.history_invariants),
    }
