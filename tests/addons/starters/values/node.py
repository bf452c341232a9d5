"""A node that puts a named value in a named place. `value_cases.py` has the expected answers."""

import asyncio
import logging.handlers
import math
import os
import queue
import signal
import sys
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from enum import IntEnum
from threading import Thread, Timer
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

HOUR = 3600
pool = ThreadPoolExecutor()
loop = asyncio.new_event_loop()


def expire(delay: float = 0) -> None:
    time.sleep(delay)
    node.durable["expired"] = True


async def expire_soon() -> None:
    expire()


def later(delay: float, function: Callable[..., object], *args: object) -> Timer:
    timer = Timer(delay, function, args)
    timer.start()
    return timer


def choose_under_timer() -> None:
    timer = later(HOUR, expire)
    node.choose(2)
    timer.cancel()


records: queue.Queue[logging.LogRecord] = queue.Queue()
logging.root.addHandler(logging.handlers.QueueHandler(records))
logging.handlers.QueueListener(records, logging.StreamHandler()).start()

BACKGROUND: dict[str, Callable[[], object]] = {
    "cancelled": lambda: later(HOUR, expire).cancel(),
    "joined": lambda: later(0, expire).join(),
    "log": lambda: logging.error("a record"),
    "interrupted": choose_under_timer,
    "pool": lambda: pool.submit(expire).result(),
    "awaited": lambda: asyncio.run(expire_soon()),
    "timer": lambda: later(HOUR, lambda state: state.clear(), node.durable),
    "short_timer": lambda: later(0, print),
    "thread": lambda: Thread(target=expire, args=[HOUR]).start(),
    "short_thread": lambda: Thread().start(),
    "future": lambda: pool.submit(expire, HOUR),
    "task": lambda: loop.create_task(expire_soon()),
    "call_later": lambda: loop.call_later(HOUR, expire),
    "alarm": lambda: signal.alarm(HOUR),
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
    if place == "background":
        BACKGROUND[name]()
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


for early in sys.argv[1:]:
    BACKGROUND[early]()
node.run()
# The threads would keep the process alive.
os._exit(0)
