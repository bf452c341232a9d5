"""A node that depends on what plain JSON loses: the order of keys, and objects stored twice."""

from concord_node import Message, Node

node = Node()
CONSTANT = [0]


@node.on_start
def start() -> None:
    assert list(node.durable)[:1] in ([], ["z"]), "a restart changed the order"
    node.volatile = {"left": {}, "right": [{}], "constant": CONSTANT}


@node.on("note")
def note(msg: Message) -> None:
    node.durable[msg.body["key"]] = True
    node.reply(msg, {"type": "ok"})


@node.on("publish")
def publish(msg: Message) -> None:
    node.send("n1", {"type": "notes", "notes": node.durable, "first": msg.body["first"]})
    node.reply(msg, {"type": "ok"})


@node.on("notes")
def notes(msg: Message) -> None:
    first = next(iter(msg.body["notes"]))
    assert first == msg.body["first"], f"the first key is {first}"


@node.on("share")
def share(msg: Message) -> None:
    if node.choose(2):
        node.volatile["right"][0] = node.volatile["left"]
    node.reply(msg, {"type": "ok"})


@node.on("store_constant")
def store_constant(msg: Message) -> None:
    node.volatile["again"] = CONSTANT
    node.reply(msg, {"type": "ok"})


@node.on("change")
def change(msg: Message) -> None:
    node.volatile["left"]["changed"] = True
    assert not node.volatile["right"][0], "both changed"
    node.reply(msg, {"type": "ok"})


node.run()
