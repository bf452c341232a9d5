"""Consensus and leader election on three nodes.

Each majority is this node and one peer, which keeps the search small.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from node import Invariant, Node, Step, Value, Views


@dataclass
class Paxos(Node):
    """Single-decree Paxos. A call proposes its body, in a ballot that only this node uses."""

    DURABLE: ClassVar[tuple[str, ...]] = ("promised", "accepted", "decided")

    promised: int = 0
    # The ballot and value of the last accepted proposal.
    accepted: tuple[int, str] = (0, "")
    decided: str = ""
    proposal: str = ""

    def call(self, step: Step, call: int, body: Value) -> None:
        ballot = self.me + 1
        if ballot > self.promised:
            self.promised = ballot
            self.proposal = body
            step.send(self.peers()[step.choose(2)], ("prepare", ballot))

    def select(self, reported: tuple[int, str]) -> str:
        return max(self.accepted, reported)[1] or self.proposal

    def may_accept(self, ballot: int) -> bool:
        return ballot >= self.promised

    def receive(self, step: Step, sender: int, body: Value) -> None:
        match body:
            case ("prepare", ballot) if ballot > self.promised:
                self.promised = ballot
                step.send(sender, ("promise", ballot, self.accepted))
            case ("promise", ballot, reported) if self.proposal and self.may_accept(ballot):
                self.accepted = (ballot, self.select(reported))
                self.proposal = ""
                step.send(self.peers()[step.choose(2)], ("accept", *self.accepted))
            case ("accept", ballot, value) if self.may_accept(ballot):
                self.promised = max(self.promised, ballot)
                self.accepted = (ballot, value)
                step.send(sender, ("accepted", value))
            case ("accepted", value):
                self.decided = value

    def view(self) -> Value:
        return self.decided

    def invariants(self) -> dict[str, Invariant]:
        return {"agreement": lambda views: len({view for view in views if view}) <= 1}


class PaxosIgnoringAcceptedValues(Paxos):
    def select(self, reported: tuple[int, str]) -> str:
        return self.proposal


class PaxosWithVolatilePromises(Paxos):
    DURABLE = ("accepted", "decided")


@dataclass
class RaftElection(Node):
    """Raft's leader election. Nodes 0 and 1 stand for up to two terms, and ask node 2."""

    DURABLE: ClassVar[tuple[str, ...]] = ("term", "voted_for")

    term: int = 0
    voted_for: int | None = None
    role: str = "follower"

    def timers(self) -> Sequence[str]:
        return ["election"] if self.me < 2 and self.term < 2 and self.role != "leader" else []

    def timeout(self, step: Step, name: str) -> None:
        self.term += 1
        self.voted_for = self.me
        self.role = "candidate"
        step.send(2, ("request", self.term))

    def counts_vote(self, term: int) -> bool:
        return term == self.term

    def receive(self, step: Step, sender: int, body: Value) -> None:
        kind, term = body
        if term > self.term:
            self.term = term
            self.voted_for = None
            self.role = "follower"
        if kind == "request" and term == self.term and self.voted_for in (None, sender):
            self.voted_for = sender
            step.send(sender, ("vote", term))
        elif kind == "vote" and self.role == "candidate" and self.counts_vote(term):
            self.role = "leader"

    def view(self) -> Value:
        return (self.role, self.term)

    def invariants(self) -> dict[str, Invariant]:
        return {"election_safety": has_one_leader_per_term}


def has_one_leader_per_term(views: Views) -> bool:
    leaders = [view for view in views if view and view[0] == "leader"]
    return len(leaders) == len(set(leaders))


class RaftWithVolatileVote(RaftElection):
    DURABLE = ("term",)


class RaftCountingStaleVotes(RaftElection):
    def counts_vote(self, term: int) -> bool:
        return True
