"""One incarnation of a node, inside its own process."""

from __future__ import annotations

import asyncio
import gc
import inspect
import json
import os
from collections.abc import Callable, Coroutine, Iterator
from typing import Any

from concord_node import Body, _copy, _show

from . import _addresses, _clock, _connections, _entropy, _hashing, _sockets
from ._failures import failure
from ._loop import loop
from ._program import Host, Program

# The collector runs after this many inputs, which is the same point in every replay.
_COLLECTION_PERIOD = 500


class Node:
    """Applies inputs to the program's object."""

    def __init__(self, program: Program, node: int, nodes: int, incarnation: int) -> None:
        _addresses.assign(node, nodes)
        _entropy.identify(node, incarnation)
        _sockets.skip_ports(incarnation)
        loop.enter()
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
        self._directory = json.dumps(os.getcwd())[1:-1]
        self._app: Any = None
        self._inputs = 0
        self._replies: list[tuple[int, Any]] = []
        # The loop holds its tasks only weakly.
        self._tasks: set[asyncio.Task[None]] = set()

    def answer(self, command: Body) -> Body:
        """Applies the command's `input`, if any, and reads the fields in its `observe`."""
        try:
            if "input" in command:
                self._step(command["input"])
            observed = {
                name: _copy(getattr(self._app, name)(), name)
                for name in command["observe"]
                if hasattr(self._app, name)
            }
        except BaseException as error:
            return self._without_directory(failure(error))
        replies, self._replies = self._replies, []
        sends, _sockets.messages = _sockets.messages, []
        return {
            **command["echo"],
            **self._without_directory({**observed, "replies": replies}),
            "ordered": True,
            "timers": loop.timers(),
            "sends": sends,
            "connections": _connections.take_commands(),
        }

    def _step(self, event: Body) -> None:
        _clock.advance(_clock.from_protocol(event["time"]))
        _entropy.reseed(event.get("seed", 0), self._host.node)
        _hashing.reseed(event.get("seed", 0))
        self._inputs += 1
        if self._inputs % _COLLECTION_PERIOD == 0:
            gc.collect()
        self._dispatch(event)
        loop.run_until_idle()
        for unhandled in loop.take_unhandled():
            for error in _leaves(unhandled):
                if not isinstance(error, self._program.tolerate):
                    raise error

    def _dispatch(self, event: Body) -> None:
        match event["type"]:
            case "restart":
                self._app = self._program.app()
                self._spawn(self._invoke("start", self._host))
            case "call":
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
        method: Callable[..., Any] = getattr(self._app, name)
        result = method(*arguments)
        return await result if inspect.isawaitable(result) else result

    async def _call(self, call: int, body: Any) -> None:
        reply = _copy(await self._invoke("call", body), "the reply")
        self._replies.append((call, reply))

    def _send(self, to: int, body: Any) -> None:
        if not isinstance(to, int) or to not in range(self._host.nodes):
            raise ValueError(f"unknown recipient {_show(to)}; use the index of a node")
        _sockets.messages.append((to, {"json": _copy(body, "body")}))

    def _without_directory(self, fields: Body) -> Body:
        """Hides the absolute path of the node's directory, which differs between processes."""
        text = json.dumps(fields)
        if self._directory in text:
            return dict(json.loads(text.replace(self._directory, os.curdir)))
        return fields


def _leaves(error: BaseException) -> Iterator[BaseException]:
    """Yields the members of an exception group, or else the exception itself."""
    # Python 3.10 has no such class, but libraries bring their own.
    if type(error).__name__.endswith("ExceptionGroup"):
        for member in getattr(error, "exceptions", ()):
            yield from _leaves(member)
    else:
        yield error
