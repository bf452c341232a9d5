"""The twin of tests/checker/node/twin.rs, which describes the protocol and its options."""

import sys
from typing import Any

from concord_node import Body, Message, Node

OPTIONS = sys.argv[1:]
RETRY, SESSION = (100, 250) if "timed" in OPTIONS else (None, None)

node = Node()


@node.on_start
def start() -> None:
    last = node.durable.setdefault("last", 0)
    node.volatile = {"last": last, "grants": [], "session": None, "expired": None, "waiting": None}


@node.ops
def ops() -> list[Body]:
    return [{"type": "generate"}]


@node.on("generate")
def generate(msg: Message) -> None:
    node.volatile["waiting"] = int(msg.src[1:])
    request()


@node.on_timer("retry")
def request() -> None:
    node.send("n0", {"call": node.volatile["waiting"], "type": "request"})
    node.set_timer("retry", RETRY)


@node.on("request")
def grant(msg: Message) -> None:
    state, call = node.volatile, msg.body["call"]
    if call not in dict(state["grants"]):
        state["last"] += 1 + node.choose(2)
        state["grants"].append([call, state["last"]])
        if "forgets" not in OPTIONS:
            node.durable["last"] = state["last"]
    if state["session"] != call or "never_extends" not in OPTIONS:
        node.set_timer("session", SESSION)
    state["session"] = call
    node.send(msg.src, {"call": call, "id": dict(state["grants"])[call], "type": "grant"})


@node.on("grant")
def reply(msg: Message) -> None:
    if node.volatile["waiting"] == msg.body["call"]:
        node.volatile["waiting"] = None
        node.cancel_timer("retry")
        node.send(f"c{msg.body['call']}", {"id": msg.body["id"]})


@node.on_timer("session")
def expire() -> None:
    node.volatile["expired"], node.volatile["session"] = node.volatile["session"], None


@node.view
def view() -> list[int | None]:
    return [node.volatile["expired"], node.volatile["waiting"]]


@node.invariant("no_early_expiry")
def no_early_expiry(views: list[Any]) -> bool:
    expired = views[0] and views[0][0]
    return expired is None or all(view[1] != expired for view in views if view)


@node.history_invariant("unique_ids")
def unique_ids(calls: list[Body], views: list[Any]) -> bool:
    ids = [call["reply"]["id"] for call in calls if "reply" in call]
    return len(ids) == len(set(ids))


node.run()
