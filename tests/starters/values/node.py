"""A node that puts a named value in a named place. `value_cases.py` has the expected answers."""

import math
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator
from enum import IntEnum
from typing import Any

from concord_node import Body, Message, Node

node = Node()


class Role(IntEnum):
    LEADER = 1


async def coroutine() -> None:
    pass


def generator() -> Iterator[None]:
    yield


async def async_generator() -> AsyncIterator[None]:
    yield


def cycle() -> list[Any]:
    items: list[Any] = []
    items.append(items)
    return items


def deep() -> list[Any]:
    items: list[Any] = []
    for _ in range(200_000):
        items = [items]
    return items


def fail(error: Exception) -> None:
    raise error


VALUES: dict[str, Callable[[], Any]] = {
    "plain": lambda: {"a": [1, 0.5, "é😀", None, True]},
    "true": lambda: True,
    "false": lambda: False,
    "reason": lambda: "a reason",
    "exception": lambda: fail(ValueError("it broke")),
    "assertion": lambda: fail(AssertionError("too large")),
    "choice": lambda: node.choose(2) == 0,
    "time": lambda: node.now() == 0,
    "no_count": lambda: node.choose(VALUES["none"]()),
    "none": lambda: None,
    "one": lambda: 1,
    "nan": lambda: [math.nan],
    "tuple": lambda: [(1, 2)],
    "subclasses": lambda: Counter(a=Role.LEADER),
    "set": lambda: {"a": {1}},
    "bytes": lambda: b"a",
    "integer_key": lambda: ({1: "a", "1": "b"},),
    "none_key": lambda: {None: 1},
    "surrogates": lambda: chr(0xD83D) + chr(0xDE00),
    "cycle": cycle,
    "deep": deep,
    "coroutine": coroutine,
    "generator": generator,
    "async_generator": async_generator,
}


def observe(place: str) -> Any:
    return VALUES[node.volatile[place]]() if place in node.volatile else []


node.view(lambda: observe("view"))
node.ops(lambda: observe("ops"))
node.on_timer("timer")(lambda: observe("timer"))
node.invariant("named")(lambda views: VALUES[views[0]]())
node.history_invariant("named_history")(lambda calls, views: VALUES[views[0]]())


@node.on("put")
def put(msg: Message) -> Any:
    place, name = msg.body["place"], msg.body["name"]
    if place in ("view", "ops", "timer"):
        node.volatile[place] = name
        return None
    value: Body = VALUES[name]()
    if place == "send":
        node.send("n0", value)
    elif place == "reply":
        node.reply(msg, value)
    elif place == "durable":
        node.durable = value
    elif place == "volatile":
        node.volatile["value"] = value
    elif place == "duration":
        node.set_timer("timer", VALUES[name]()[0])
    return value if place == "handler" else None


node.run()
