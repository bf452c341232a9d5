"""Replicated registers on three nodes."""

from dataclasses import dataclass

from node import Node, Step, Value


def reply_to(kind: str, value: Value) -> Value:
    return {"type": "read_ok", "value": value} if kind == "read" else {"type": "write_ok"}


@dataclass
class Abd(Node):
    """The multi-writer ABD register: query a majority, then store at a majority.

    Each majority is this node and a random peer, which keeps the search small.
    """

    DURABLE = ("stamp", "value")

    stamp: tuple[int, int] = (0, 0)
    value: Value = None
    # The id, type and value of the open call.
    operation: Value = None

    def ask(self, step: Step, body: Value) -> None:
        step.send(self.peers()[step.choose(2)], body)

    def store(self, stamp: tuple[int, int], value: Value) -> None:
        if stamp > self.stamp:
            self.stamp = stamp
            self.value = value

    def call(self, step: Step, call: int, body: Value) -> None:
        step.deferred = True
        self.operation = (call, body["type"], body.get("value"))
        self.ask(step, ("query", call))

    def receive(self, step: Step, sender: int, body: Value) -> None:
        call, kind, value = self.operation or (None, None, None)
        match body:
            case ("query", tag):
                step.send(sender, ("state", tag, self.stamp, self.value))
            case ("store", tag, stamp, stored):
                self.store(stamp, stored)
                step.send(sender, ("stored", tag))
            case ("state", tag, stamp, stored) if tag == call and kind == "read":
                self.read(step, stamp, stored)
            case ("state", tag, stamp, _) if tag == call:
                self.propagate(step, self.next_stamp(stamp), value)
            case ("stored", tag) if tag == call:
                self.finish(step, value)

    def next_stamp(self, queried: tuple[int, int]) -> tuple[int, int]:
        return (max(self.stamp, queried)[0] + 1, self.me)

    def read(self, step: Step, stamp: tuple[int, int], value: Value) -> None:
        self.store(stamp, value)
        self.propagate(step, self.stamp, self.value)

    def propagate(self, step: Step, stamp: tuple[int, int], value: Value) -> None:
        call, kind, _ = self.operation
        self.operation = (call, kind, value)
        self.store(stamp, value)
        self.ask(step, ("store", call, stamp, value))

    def finish(self, step: Step, value: Value) -> None:
        call, kind, _ = self.operation
        self.operation = None
        step.reply(call, reply_to(kind, value))

    def view(self) -> Value:
        return (self.stamp, self.value)


class AbdWithoutWriteBack(Abd):
    """A regular register: a read can return an older value than an earlier read did."""

    def read(self, step: Step, stamp: tuple[int, int], value: Value) -> None:
        self.finish(step, value if stamp > self.stamp else self.value)


class AbdWithLocalStamps(Abd):
    """Numbers writes as the single-writer register does, without regard to the majority."""

    def next_stamp(self, queried: tuple[int, int]) -> tuple[int, int]:
        return (self.stamp[0] + 1, self.me)


@dataclass
class ChainReplication(Node):
    """Writes enter at the head, node 0. The tail answers all calls."""

    value: Value = None

    def reader(self) -> int:
        return self.size - 1

    def call(self, step: Step, call: int, body: Value) -> None:
        step.deferred = True
        entry = self.reader() if body["type"] == "read" else 0
        step.send(entry, (body["type"], self.me, call, body.get("value")))

    def receive(self, step: Step, sender: int, body: Value) -> None:
        match body:
            case ("done", kind, call, value):
                step.reply(call, reply_to(kind, value))
            case ("read", origin, call, _):
                step.send(origin, ("done", "read", call, self.value))
            case ("write", origin, call, value):
                self.value = value
                if self.me == self.size - 1:
                    step.send(origin, ("done", "write", call, value))
                else:
                    step.send(self.me + 1, body)

    def view(self) -> Value:
        return (self.value,)


class ChainWithLocalReads(ChainReplication):
    def reader(self) -> int:
        return self.me
