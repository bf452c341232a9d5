"""Point-to-point links from node 0 to node 1."""

from collections.abc import Sequence
from dataclasses import dataclass

from node import Invariant, Node, Step, Value

DATA = ("x", "y")


@dataclass
class SendOnce(Node):
    """Sends one message. The view counts its deliveries, up to two."""

    count: int = 0

    def call(self, step: Step, call: int, body: Value) -> None:
        self.count = 1
        step.send(1, "data")

    def receive(self, step: Step, sender: int, body: Value) -> None:
        self.count = min(self.count + 1, 2)

    def view(self) -> Value:
        return self.count


@dataclass
class StubbornLink(SendOnce):
    """Retransmits the message until it is acknowledged, and delivers every copy."""

    acknowledged: bool = False

    def receive(self, step: Step, sender: int, body: Value) -> None:
        if body == "ack":
            self.acknowledged = True
        else:
            self.deliver()
            step.send(sender, "ack")

    def deliver(self) -> None:
        self.count = min(self.count + 1, 2)

    def timers(self) -> Sequence[str]:
        return [""] if self.me == 0 and self.count and not self.acknowledged else []

    def timeout(self, step: Step, name: str) -> None:
        step.send(1, "data")

    def invariants(self) -> dict[str, Invariant]:
        return {"no_duplication": lambda views: 2 not in views}


class PerfectLink(StubbornLink):
    """A stubborn link that delivers only the first copy."""

    def deliver(self) -> None:
        self.count = 1


@dataclass
class Stenning(Node):
    """Stop-and-wait with unbounded sequence numbers. A timer sends every frame."""

    # The items that were acknowledged to the sender, or delivered by the receiver.
    items: tuple[str, ...] = ()

    def number(self, position: int) -> int:
        return position

    def acknowledges_frame(self, number: int) -> bool:
        return number == self.number(len(self.items))

    def timers(self) -> Sequence[str]:
        return [""] if self.me == 0 and self.items != DATA else []

    def timeout(self, step: Step, name: str) -> None:
        step.send(1, (self.number(len(self.items)), DATA[len(self.items)]))

    def receive(self, step: Step, sender: int, body: Value) -> None:
        if self.me == 0:
            if self.items != DATA and self.acknowledges_frame(body):
                self.items = DATA[: len(self.items) + 1]
        else:
            number, item = body
            if number == self.number(len(self.items)):
                self.items += (item,)
            step.send(0, number)

    def view(self) -> Value:
        return self.items

    def invariants(self) -> dict[str, Invariant]:
        return {"delivers_prefix": lambda views: views[1] == DATA[: len(views[1])]}


class AlternatingBit(Stenning):
    """Numbers frames modulo two, which suffices only on a FIFO link."""

    def number(self, position: int) -> int:
        return position % 2


class UnnumberedAcks(AlternatingBit):
    """Takes any acknowledgement for that of the current frame."""

    def acknowledges_frame(self, number: int) -> bool:
        return True
