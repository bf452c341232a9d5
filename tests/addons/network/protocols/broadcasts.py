"""Broadcasts, and replicated values that are built on them."""

from collections.abc import Sequence
from dataclasses import dataclass

from node import Invariant, Node, Step, Value, Views


@dataclass
class BestEffortBroadcast(Node):
    """The origin sends one message to all. A node that has crashed polls the others for it."""

    delivered: int = 0
    recovering: bool = False

    def call(self, step: Step, call: int, body: Value) -> None:
        self.delivered = 1
        step.broadcast(self.peers(), "data")

    def receive(self, step: Step, sender: int, body: Value) -> None:
        if body == "poll" and self.delivered:
            step.send(sender, "data")
        elif body == "data" and not self.delivered:
            self.delivered = 1
            self.relay(step, sender)

    def relay(self, step: Step, sender: int) -> None:
        pass

    def recover(self, step: Step) -> None:
        self.recovering = True

    def timers(self) -> Sequence[str]:
        return [""] if self.recovering and not self.delivered else []

    def timeout(self, step: Step, name: str) -> None:
        step.broadcast(self.peers(), "poll")

    def view(self) -> Value:
        return self.delivered


class EagerReliableBroadcast(BestEffortBroadcast):
    def relay(self, step: Step, sender: int) -> None:
        step.broadcast([peer for peer in self.peers() if peer != sender], "data")


@dataclass
class UnorderedBroadcast(Node):
    """Delivers on receipt. A message is its origin and the origin's vector clock before it."""

    log: tuple[Value, ...] = ()
    held: tuple[Value, ...] = ()

    def clock(self) -> tuple[int, ...]:
        origins = [origin for origin, _ in self.log]
        return tuple(origins.count(node) for node in range(self.size))

    def is_ready(self, origin: int, clock: tuple[int, ...]) -> bool:
        return True

    def ops(self) -> Sequence[Value]:
        return ["broadcast"]

    def call(self, step: Step, call: int, body: Value) -> None:
        message = (self.me, self.clock())
        self.log += (message,)
        step.broadcast(self.peers(), message)

    def receive(self, step: Step, sender: int, body: Value) -> None:
        held = sorted([*self.held, body])
        while ready := [message for message in held if self.is_ready(*message)]:
            held.remove(ready[0])
            self.log += (ready[0],)
        self.held = tuple(held)

    def view(self) -> Value:
        return self.log

    def invariants(self) -> dict[str, Invariant]:
        return {"fifo_order": in_fifo_order}


class FifoBroadcast(UnorderedBroadcast):
    def is_ready(self, origin: int, clock: tuple[int, ...]) -> bool:
        return clock[origin] == self.clock()[origin]


class FifoAsCausalBroadcast(FifoBroadcast):
    def invariants(self) -> dict[str, Invariant]:
        return {"causal_order": in_causal_order}


class CausalBroadcast(FifoAsCausalBroadcast):
    def is_ready(self, origin: int, clock: tuple[int, ...]) -> bool:
        return all(needed <= seen for needed, seen in zip(clock, self.clock(), strict=True))


class CausalAsTotalOrderBroadcast(CausalBroadcast):
    def invariants(self) -> dict[str, Invariant]:
        return {"total_order": in_total_order}


@dataclass
class SequencerBroadcast(Node):
    """Node 0 numbers all messages, and every node delivers them in that order."""

    numbered: tuple[Value, ...] = ()

    def ops(self) -> Sequence[Value]:
        return ["broadcast"]

    def call(self, step: Step, call: int, body: Value) -> None:
        step.send(0, "submit")

    def receive(self, step: Step, sender: int, body: Value) -> None:
        if body == "submit":
            body = (len(self.numbered), sender)
            step.broadcast(self.peers(), body)
        self.numbered = tuple(sorted([*self.numbered, body]))

    def view(self) -> Value:
        return tuple(entry for index, entry in enumerate(self.numbered) if entry[0] == index)

    def invariants(self) -> dict[str, Invariant]:
        return {"total_order": in_total_order}


def predecessors(log: Value, position: int, origin: int) -> int:
    return sum(earlier == origin for earlier, _ in log[:position])


def in_fifo_order(logs: Views) -> bool:
    return all(
        predecessors(log, position, origin) == clock[origin]
        for log in logs
        for position, (origin, clock) in enumerate(log)
    )


def in_causal_order(logs: Views) -> bool:
    return all(
        predecessors(log, position, origin) >= needed
        for log in logs
        for position, (_, clock) in enumerate(log)
        for origin, needed in enumerate(clock)
    )


def in_total_order(logs: Views) -> bool:
    longest = max(logs, key=len)
    return all(log == longest[: len(log)] for log in logs)


@dataclass
class OperationCounter(Node):
    """An operation-based counter, which broadcasts each increment."""

    total: int = 0

    def call(self, step: Step, call: int, body: Value) -> None:
        self.total += body
        step.broadcast(self.peers(), body)

    def receive(self, step: Step, sender: int, body: Value) -> None:
        self.total += body

    def view(self) -> Value:
        return self.total


class MaximumCounter(OperationCounter):
    """Broadcasts its total and merges by maximum, which loses concurrent increments."""

    def call(self, step: Step, call: int, body: Value) -> None:
        self.total += body
        step.broadcast(self.peers(), self.total)

    def receive(self, step: Step, sender: int, body: Value) -> None:
        self.total = max(self.total, body)


@dataclass
class DirectMail(Node):
    """Sends each update once to every node."""

    value: int = 0

    def call(self, step: Step, call: int, body: Value) -> None:
        self.value = max(self.value, body)
        step.broadcast(self.peers(), self.value)

    def receive(self, step: Step, sender: int, body: Value) -> None:
        self.value = max(self.value, body)

    def view(self) -> Value:
        return self.value


class AntiEntropy(DirectMail):
    """Also pushes its value periodically to a random peer."""

    def timers(self) -> Sequence[str]:
        return [""] if self.value else []

    def timeout(self, step: Step, name: str) -> None:
        step.send(self.peers()[step.choose(self.size - 1)], self.value)


@dataclass
class SingleAnnouncement(Node):
    """The first node announces a value at its first start. A node that recovers asks for it."""

    QUESTION = 0

    value: int = 0

    def start(self, step: Step) -> None:
        if self.me == 0:
            self.value = 1
            step.broadcast(self.peers(), self.value)

    def recover(self, step: Step) -> None:
        if self.me == 0:
            self.value = 1
        else:
            step.send(0, self.QUESTION)

    def receive(self, step: Step, sender: int, body: Value) -> None:
        if body == self.QUESTION:
            step.send(sender, self.value)
        else:
            self.value = body

    def view(self) -> Value:
        return self.value


class RepeatedAnnouncement(SingleAnnouncement):
    """Announces the value again after a crash, which may have cut the first start short."""

    def recover(self, step: Step) -> None:
        super().recover(step)
        self.start(step)
