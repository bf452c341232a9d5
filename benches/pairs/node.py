"""Textbook protocols for the benchmark of the pair invariant. `node.py NAME [lossy]` runs one.

With `lossy`, a node sends nothing to the first node, so the cluster does not converge.
"""

import sys
from typing import Any

from concord_node import Message, Node

node = Node()
name = sys.argv[1]
is_lossy = sys.argv[2:] == ["lossy"]


def peers() -> list[str]:
    return [peer for peer in node.node_ids[is_lossy:] if peer != node.node_id]


def insert(field: str, elements: list[int]) -> None:
    node.durable[field] = sorted(set(node.durable[field]).union(elements))


@node.on_start
def start() -> None:
    initial: dict[str, dict[str, Any]] = {
        "gossiped_set": {"elements": []},
        "acknowledged_set": {"elements": [], "unacknowledged": []},
        "register": {"stamp": [0, ""], "value": 0},
        "log": {"logs": {writer: [] for writer in node.node_ids}},
        "delta_counter": {"sum": 0},
    }
    node.durable = node.durable or initial[name]


@node.view
def view() -> Any:
    fields = ("elements", "value", "logs", "sum")
    return next(node.durable[field] for field in fields if field in node.durable)


@node.on("add")
def add(msg: Message) -> None:
    element = msg.body["element"]
    if name == "register":
        node.durable.update(stamp=[node.durable["stamp"][0] + 1, node.node_id], value=element)
    elif name == "log":
        node.durable["logs"][node.node_id].append(element)
    elif name == "delta_counter":
        node.durable["sum"] += element
        for peer in peers():
            node.send(peer, {"type": "delta", "delta": element})
    else:
        insert("elements", [element])
    if name == "acknowledged_set":
        node.durable["unacknowledged"] += [[peer, element] for peer in peers()]
    node.reply(msg, {"type": "add_ok"})


@node.every("sync")
def sync() -> None:
    for peer, element in node.durable.get("unacknowledged", []):
        node.send(peer, {"type": "insert", "element": element})
    for peer in peers():
        if name in ("gossiped_set", "register"):
            node.send(peer, {"type": "state", **node.durable})
        elif name == "log":
            first = node.volatile.get(peer, 0)
            if entries := node.durable["logs"][node.node_id][first:]:
                node.send(peer, {"type": "entries", "first": first, "entries": entries})


@node.on("state")
def merge(msg: Message) -> None:
    if name == "gossiped_set":
        insert("elements", msg.body["elements"])
    elif msg.body["stamp"] > node.durable["stamp"]:
        node.durable.update(stamp=msg.body["stamp"], value=msg.body["value"])


@node.on("insert")
def on_insert(msg: Message) -> None:
    insert("elements", [msg.body["element"]])
    node.send(msg.src, {"type": "inserted", "element": msg.body["element"]})


@node.on("inserted")
def on_inserted(msg: Message) -> None:
    entry = [msg.src, msg.body["element"]]
    if entry in node.durable["unacknowledged"]:
        node.durable["unacknowledged"].remove(entry)


@node.on("entries")
def on_entries(msg: Message) -> None:
    log = node.durable["logs"][msg.src]
    overlap = len(log) - msg.body["first"]
    assert overlap >= 0, "the log has a gap"
    log.extend(msg.body["entries"][overlap:])
    node.send(msg.src, {"type": "stored", "count": len(log)})


@node.on("stored")
def on_stored(msg: Message) -> None:
    node.volatile[msg.src] = max(msg.body["count"], node.volatile.get(msg.src, 0))


@node.on("delta")
def on_delta(msg: Message) -> None:
    node.durable["sum"] += msg.body["delta"]


node.run()
