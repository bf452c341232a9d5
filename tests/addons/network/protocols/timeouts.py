"""Nodes whose verdicts depend on the durations of their timers."""

from collections.abc import Sequence
from dataclasses import dataclass

from node import Invariant, Node, Step, Value


@dataclass
class LongPoll(Node):
    """The first node shares its value once it is idle. The polls of the second keep it busy."""

    POLL, EMPTY, UPDATE = range(3)

    value: int = 0
    has_flushed: bool = False

    def start(self, step: Step) -> None:
        if self.me == 0:
            self.value = 1
        else:
            step.send(0, self.POLL)

    def receive(self, step: Step, sender: int, body: Value) -> None:
        if body == self.POLL:
            step.resets.add("idle")
            step.send(sender, self.EMPTY)
        elif body == self.EMPTY:
            step.send(sender, self.POLL)
        else:
            self.value = 1

    def timeout(self, step: Step, name: str) -> None:
        self.has_flushed = True
        step.send(1, self.UPDATE)

    def timers(self) -> Sequence[str]:
        return ["idle"] if self.me == 0 and not self.has_flushed else []

    def duration(self, timer: str) -> int | None:
        return 4

    def view(self) -> Value:
        return self.value


@dataclass
class CountedTicks(Node):
    """The first node sends two equal ticks and then an end. The second counts the ticks."""

    TICK, END = range(2)

    ticks: int = 0
    has_ended: bool = False

    def receive(self, step: Step, sender: int, body: Value) -> None:
        if body == self.TICK:
            self.ticks += 1
        else:
            self.has_ended = True

    def timeout(self, step: Step, name: str) -> None:
        self.has_ended = name == "end"
        step.send(1, self.END if self.has_ended else self.TICK)

    def timers(self) -> Sequence[str]:
        return ["end", "tick"] if self.me == 0 and not self.has_ended else []

    def duration(self, timer: str) -> int | None:
        return 4 if timer == "tick" else 10

    def view(self) -> Value:
        return (self.has_ended, self.ticks)

    def invariants(self) -> dict[str, Invariant]:
        return {"no_tick_is_lost": lambda views: views[1] not in [(True, 0), (True, 1)]}


class IdempotentTicks(CountedTicks):
    """Ignores the second tick, so the violation is real although a search merges that tick."""

    def receive(self, step: Step, sender: int, body: Value) -> None:
        super().receive(step, sender, body)
        self.ticks = min(self.ticks, 1)
