"""A watchdog that two heartbeats keep quiet, a counter that a crash resets, and fresh ids."""

from typing import Any

from concord_node import Body, Message, Node

node = Node()


@node.on_start
def start() -> None:
    node.volatile = {"beats": 0, "barks": 0, "ids": 0}
    node.set_timer("watchdog", 150.5)
    node.set_timer("idle")


@node.every("beat", 100)
def beat() -> None:
    node.volatile["beats"] += 1
    node.set_timer("watchdog", 150.5)
    if node.volatile["beats"] == 2:
        node.cancel_timer("beat")


@node.on_timer("watchdog")
def watchdog() -> None:
    node.volatile["barks"] += 1


@node.on_timer("idle")
def idle() -> None:
    pass


@node.on("postpone")
def postpone(msg: Message) -> None:
    if node.volatile["beats"] < 2:
        node.set_timer("beat")
    node.reply(msg, {"type": "postpone_ok"})


@node.on("disarm")
def disarm(msg: Message) -> None:
    node.set_timer("watchdog", 0)
    node.cancel_timer("watchdog")
    node.reply(msg, {"type": "disarm_ok"})


@node.on("generate")
def generate(msg: Message) -> None:
    node.volatile["ids"] += 1
    node.reply(msg, {"type": "generate_ok", "id": node.volatile["ids"]})


@node.on("draw")
def draw(msg: Message) -> None:
    node.durable["id"] = node.fresh_id()
    node.reply(msg, {"type": "draw_ok", "id": node.durable["id"], "next": node.fresh_id()})


@node.view
def barks_early() -> bool:
    return bool(node.volatile["barks"] > 0 and node.volatile["beats"] < 2)


@node.invariant("quiet")
def quiet(views: list[Any]) -> bool:
    return not any(views)


@node.history_invariant("unique_ids")
def unique_ids(calls: list[Body], views: list[Any]) -> bool | str:
    ids = [call["reply"]["id"] for call in calls if "id" in call.get("reply", {})]
    return len(ids) == len(set(ids)) or "an id is returned twice"


node.run()
