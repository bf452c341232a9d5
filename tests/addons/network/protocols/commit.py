"""Atomic commitment. Node 0 coordinates, and the others vote."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from node import Invariant, Node, Step, Value


@dataclass
class TwoPhaseCommit(Node):
    """Two-phase commit with presumed abort. A participant that recovers asks for the decision."""

    DURABLE: ClassVar[tuple[str, ...]] = ("status",)

    status: str = "working"
    votes: int = 0

    def start(self, step: Step) -> None:
        if self.me == 0:
            step.broadcast(self.peers(), "prepare")

    def is_decided(self) -> bool:
        return self.status in ("commit", "abort")

    def decide(self, step: Step, decision: str) -> None:
        self.status = decision
        step.broadcast(self.peers(), decision)

    def receive(self, step: Step, sender: int, body: Value) -> None:
        if body == "query":
            if self.is_decided():
                step.send(sender, self.status)
        elif self.is_decided():
            return
        elif body == "prepare":
            self.status = ("prepared", "abort")[step.choose(2)]
            step.send(0, "yes" if self.status == "prepared" else "no")
        elif body == "yes":
            self.votes += 1
            if self.votes == self.size - 1:
                self.decide(step, "commit")
        elif body == "no":
            self.decide(step, "abort")
        else:
            self.status = body

    def recover(self, step: Step) -> None:
        if self.me == 0:
            self.decide(step, self.status if self.is_decided() else "abort")
        elif self.status == "prepared":
            self.resolve(step)
        elif self.status == "working":
            self.status = "abort"

    def resolve(self, step: Step) -> None:
        step.send(0, "query")

    def timers(self) -> Sequence[str]:
        return [""] if self.me == 0 and not self.is_decided() else []

    def timeout(self, step: Step, name: str) -> None:
        self.decide(step, "abort")

    def view(self) -> Value:
        return self.status

    def invariants(self) -> dict[str, Invariant]:
        return {"agreement": lambda views: not {"commit", "abort"} <= set(views)}


class CommitWithUnilateralAbort(TwoPhaseCommit):
    """A participant that has voted yes aborts after a timeout."""

    def timers(self) -> Sequence[str]:
        return [""] if self.status == "prepared" else super().timers()

    def timeout(self, step: Step, name: str) -> None:
        if self.me == 0:
            super().timeout(step, name)
        else:
            self.status = "abort"


class CommitWithoutDecisionLog(TwoPhaseCommit):
    """The coordinator keeps its decision in memory."""

    def durable(self) -> dict[str, Value]:
        return {} if self.me == 0 else super().durable()


class CommitWithoutTermination(TwoPhaseCommit):
    """A participant that recovers waits for a decision that it may have missed."""

    def resolve(self, step: Step) -> None:
        pass
