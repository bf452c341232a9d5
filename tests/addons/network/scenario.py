"""The input and the result of a check, by concord or by the explorer."""

from dataclasses import dataclass
from typing import Literal

from node import Node, Value, Views

Verdict = Literal["holds", "violated", "inconclusive"]
# A node and its view.
NodeView = tuple[int, Value]


@dataclass(frozen=True)
class Scenario:
    """The keys of a scenario file. A key that is None is left out."""

    nodes: int
    calls: int | list[list[Value]]
    order: Literal["any", "fifo"] = "any"
    crashes: int = 0
    data_losses: int = 0
    duplicates: int = 0
    losses: int = 0
    partitions: int = 0
    timer_messages: int | None = 1
    slow_timers: bool | None = None
    fast_timers: bool | None = None
    timer_firings: int | None = None
    clock_drift: float | None = None
    max_delay: int | None = None
    converges: bool = True
    quiesces: bool | None = None
    expect: Value = None
    linearizable: Literal["register"] | None = None
    settle_steps: int | None = None


@dataclass(frozen=True)
class Case:
    program: type[Node]
    scenario: Scenario
    seed: str = ""
    # If set, the server replaces each view by whether it is among these.
    allowed_views: frozenset[NodeView] | None = None

    def new_node(self, me: int) -> Node:
        return self.program(me, self.scenario.nodes, self.seed)


@dataclass(frozen=True)
class Result:
    verdicts: dict[str, Verdict]
    # The views of all nodes, in every reachable state.
    views: set[Views]
    # The kinds of the actions taken, and the number of states. These depend on the checker.
    actions: set[str]
    states: int
    # The views that a fair execution has infinitely often while the outcomes of all calls are
    # known, and those for which a bound may also hold a timer back. Only the explorer has them.
    final_views: frozenset[NodeView] = frozenset()
    final_views_within_bound: frozenset[NodeView] = frozenset()

    def failures(self) -> set[str]:
        return {name for name, verdict in self.verdicts.items() if verdict != "holds"}
