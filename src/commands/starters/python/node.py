"""A replicated counter. Each node counts its own updates, and gossips all counts that it knows."""

from concord_node import Body, Message, Node

node = Node(letter_ids=True)


@node.on_start
def start() -> None:
    if not node.durable:
        node.durable = {name: {"added": 0, "removed": 0} for name in node.node_ids}


@node.view
def value() -> int:
    return sum(counts["added"] - counts["removed"] for counts in node.durable.values())


@node.ops
def ops() -> list[Body]:
    return [{"type": "add", "delta": 1}, {"type": "add", "delta": -1}]


@node.on("add")
def add(msg: Message) -> None:
    delta = msg.body["delta"]
    node.durable[node.node_id]["added" if delta > 0 else "removed"] += abs(delta)
    node.reply(msg, {"type": "add_ok"})


@node.on("read")
def read(msg: Message) -> None:
    node.reply(msg, {"type": "read_ok", "value": value()})


@node.every("gossip")
def gossip() -> None:
    for peer in node.node_ids:
        if peer != node.node_id:
            node.send(peer, {"type": "merge", "counts": node.durable})


@node.on("merge")
def merge(msg: Message) -> None:
    for name in node.node_ids:
        ours, theirs = node.durable[name], msg.body["counts"][name]
        ours["added"] = max(ours["added"], theirs["added"])
        # For a first counterexample, change max to min in the next line.
        ours["removed"] = max(ours["removed"], theirs["removed"])


if __name__ == "__main__":
    node.run()
