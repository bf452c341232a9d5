"""A counter whose ids overflow in a cluster that is larger than a search's, and a stopwatch."""

import math

from concord_node import Body, Message, Node

node = Node()


@node.on_start
def start() -> None:
    assert not node.volatile, "volatile state survived"
    if not node.durable:
        assert node.now() == 0, "the clock starts late"
        node.durable = {"count": 0}


@node.view
def view() -> int:
    is_measuring = node.volatile.get("since", 0) > 0
    return int(node.now() if is_measuring else node.durable["count"])


@node.ops
def ops() -> list[Body]:
    return [{"type": "add"}] if node.durable["count"] < 2 else []


@node.on("add")
def add(msg: Message) -> None:
    node.durable["count"] += 1
    assert node.durable["count"] * len(node.node_ids) < 8, "an id overflows"
    node.reply(msg, {"type": "add_ok"})


@node.on("measure")
def measure(msg: Message) -> None:
    node.volatile["since"] = node.now()
    node.set_timer("lap", 250)
    node.reply(msg, {"type": "measure_ok"})


@node.on_timer("lap")
def lap() -> None:
    raise AssertionError(f"waited {round(node.now() - node.volatile['since'])} ms")


@node.on("roll")
def roll(msg: Message) -> None:
    node.reply(msg, {"type": "roll_ok", "dice": [node.choose(100) for _ in range(3)]})


@node.on("corrupt")
def corrupt(msg: Message) -> None:
    node.volatile["since"] = math.nan


node.run()
