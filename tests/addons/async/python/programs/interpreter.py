"""A node whose calls are Python source. Its view is the list `log`."""

import ast
import datetime
import importlib
import inspect
import random
import sys
from time import monotonic
from typing import Any

# This comes last, so the imports above have first run without the runtime.
import concord_asyncio

MODULES = "asyncio errno os secrets select signal socket ssl struct subprocess threading time uuid"

scope: dict[str, Any] = {name: importlib.import_module(name) for name in MODULES.split()}
scope.update(
    log=[],
    sys=sys,
    random=random,
    monotonic=monotonic,
    datetime=datetime,
    seeded=random.Random(5),
    unseeded=random.Random(),
)


class Tolerated(Exception):
    pass


class Interpreter:
    async def start(self, host: concord_asyncio.Host) -> None:
        scope.update(host=host, Tolerated=Tolerated)

    async def call(self, source: str) -> object:
        flags = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
        try:
            code = compile(source, "/somewhere/call.py", "eval", flags)
        except SyntaxError:
            code = compile(source, "/somewhere/call.py", "exec", flags)
        result = eval(code, scope)
        return await result if code.co_flags & inspect.CO_COROUTINE else result

    def receive(self, sender: int, body: object) -> None:
        scope["log"].append([sender, body])

    def view(self) -> object:
        return scope["log"]


def describe(data: bytes) -> str:
    if data[:1] != b"#":
        raise ValueError("not a number")
    return f"number {data[1]}"


def is_short(views: list[Any]) -> bool | str:
    scope["log"].append("changed by an invariant")
    return len(views[0]) < 2 or "too long"


concord_asyncio.run(
    Interpreter,
    invariants={"short": is_short},
    history_invariants={"no_calls": lambda calls, views: not calls},
    describe=describe,
    tolerate=[Tolerated],
)
