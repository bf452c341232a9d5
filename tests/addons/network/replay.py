"""Decides whether a counterexample is an execution of the documented network.

The steps do not say when time passes, or what becomes of the copies that a search has merged. So
the replay explores the product of the steps and the explorer, in which these moves are free.
"""

import itertools
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

from counterexample import NANOS_PER_TICK, Counterexample
from explorer import (
    TICK,
    Explorer,
    Move,
    TooManyStates,
    Transition,
    World,
    has_equal_retransmissions,
    liveness_goals,
    views_of,
)
from fairness import Constraint, StateGraph
from node import Link, Value
from scenario import Case

MAX_STATES = 3000
# Merged copies can pile up without end, so the replay tries these maximums of messages in flight.
MAX_MESSAGES = (2, 4, 6, 9, 16, 32)

# The action that returns from the last step to the start of the cycle.
LAP = "lap"
UNFAIR = "the cycle cannot repeat, is unfair, or lets no time pass"

Packet = tuple[Link, Value]


class Position(NamedTuple):
    # The number of steps that have been taken.
    steps: int
    world: World
    # The milliseconds since the first node's start, which are counted only to check the times.
    now: int = 0
    # The messages in flight that the search may lack, because it has merged them.
    spare: tuple[Packet, ...] = ()


def unrestricted(case: Case) -> Case:
    """Returns the case without bounds on timers. The explorer never merges messages."""
    scenario = replace(
        case.scenario, timer_messages=None, slow_timers=None, timer_firings=None, fast_timers=True
    )
    return replace(case, scenario=scenario)


@dataclass
class Replay:
    explorer: Explorer
    counterexample: Counterexample
    # Whether the search has merged messages, so that the steps may leave copies over.
    has_merged_copies: bool
    # Whether to accept only executions that a search which merges messages covers.
    forbids_equal_retransmissions: bool = False

    def rejection(self) -> str | None:
        """Returns why the steps are no counterexample, or None. May raise `TooManyStates`."""
        reason = self.search(checks_times=False)
        if reason is None and any(step.time is not None for step in self.counterexample.steps):
            # The earliest times that whole deadlines allow are whole too.
            if any((step.time or 0) % NANOS_PER_TICK for step in self.counterexample.steps):
                return "a saved time is no whole millisecond"
            reason = self.search(checks_times=True)
            return reason and f"at the saved times, {reason}"
        return reason

    def search(self, checks_times: bool) -> str | None:
        for max_messages in MAX_MESSAGES if self.has_merged_copies else (None,):
            graph, is_whole = self.product(checks_times, max_messages)
            reason = self.evaluate(graph, checks_times)
            if reason is None or is_whole:
                return reason
        # A cycle can be fair although its copies pile up, and then no finite graph has it.
        if reason == UNFAIR:
            raise TooManyStates
        return reason

    def initial(self, checks_times: bool) -> Iterator[Position]:
        explorer = self.explorer
        worlds = [explorer.before_starts()]
        for me in explorer.nodes:
            listed = self.counterexample.first_start(me)
            starts = (start for world in worlds for start in explorer.first_starts(world, me))
            worlds = [start.world for start in starts if listed.matches(start.move)]
        for world in worlds:
            if checks_times:
                yield from self.at_first_step(world)
                continue
            aged = [world]
            for me in explorer.nodes:
                aged = [older for each in aged for older in explorer.start_ages(each, me)]
            yield from (Position(0, each) for each in aged)

    def at_first_step(self, started: World) -> Iterator[Position]:
        """Yields the positions at the time of the first step. Some node has started at time 0."""
        now = (self.counterexample.steps[0].time or 0) // NANOS_PER_TICK
        for ages in itertools.product(range(now + 1), repeat=len(self.explorer.nodes)):
            world: World | None = started
            for tick in range(now):
                running = [me for me, age in enumerate(ages) if age > tick]
                world = world and self.explorer.aged(world, running)
            if world and max(ages) == now:
                yield Position(0, world, now)

    def product(
        self, checks_times: bool, max_messages: int | None
    ) -> tuple[StateGraph[Position], bool]:
        """Returns the reachable positions, and whether `max_messages` has excluded none."""
        graph: StateGraph[Position] = StateGraph()
        for position in self.initial(checks_times):
            graph.add_state(position)
        is_whole = True
        cycle_start = self.counterexample.cycle_start
        for position in graph.states:
            source = graph.numbers[position]
            if position.steps == len(self.counterexample.steps):
                if cycle_start is None or checks_times:
                    continue
                graph.add_transition(source, Constraint(LAP), position._replace(steps=cycle_start))
            graph.require(position, LAP)
            self.explorer.require_progress(graph, position, position.world)
            for transition in self.explorer.transitions(position.world):
                world = transition.world
                # A transition that is not taken still counts as possible.
                graph.add_transition(source, transition.fair, None)
                if self.forbids_equal_retransmissions and has_equal_retransmissions(world):
                    continue
                for after in self.successors(position, transition, checks_times):
                    if max_messages is not None and len(world.messages) > max_messages:
                        is_whole = False
                    else:
                        graph.add_transition(source, transition.fair, after)
            if len(graph.states) > MAX_STATES:
                raise TooManyStates
        return graph, is_whole

    def successors(
        self, position: Position, transition: Transition, checks_times: bool
    ) -> Iterator[Position]:
        taken, before, now, spare = position
        move, _, world = transition
        steps = self.counterexample.steps
        is_early = checks_times and now * NANOS_PER_TICK < (steps[taken].time or 0)
        is_late = checks_times and now * NANOS_PER_TICK > (steps[taken].time or 0)
        if move.verb == TICK:
            if is_early or not checks_times:
                yield Position(taken, world, now + checks_times, spare)
            return
        if taken < len(steps) and not (is_early or is_late) and steps[taken].matches(move):
            left = spare_copies(position, transition, True) if self.has_merged_copies else ()
            yield Position(taken + 1, world, now, left)
        is_harmless = world.processes == before.processes and world.open_calls == before.open_calls
        if is_harmless and move.verb != "loss" and removed_packet(move) in spare:
            yield Position(taken, world, now, spare_copies(position, transition, False))

    def evaluate(self, graph: StateGraph[Position], checks_times: bool) -> str | None:
        counterexample = self.counterexample
        name = counterexample.property
        taken = max((position.steps for position in graph.states), default=None)
        if taken is None:
            return "the first starts are impossible"
        if taken < len(counterexample.steps):
            return f"`{counterexample.steps[taken].text}` is impossible after {taken} steps"
        if counterexample.cycle_start is None:
            holds = self.explorer.case.new_node(0).invariants()[name]
            ends = (position.world for position in graph.states if position.steps == taken)
            return f"{name} holds at the end" if all(holds(views_of(end)) for end in ends) else None
        # The times cover only the first lap.
        if checks_times:
            return None
        recurring = graph.recurring_states()
        if not recurring:
            return UNFAIR
        goal = liveness_goals(self.explorer.scenario)[name]
        return f"{name} holds in the cycle" if all(goal(it.world) for it in recurring) else None


def removed_packet(move: Move) -> Packet | None:
    if move.verb == "delivery":
        sender, body = move.subject.arguments
        return (sender, move.subject.me), body
    if move.verb == "loss" or move.verb.startswith("drop"):
        link, body = move.subject
        return link, body
    return None


def spare_copies(position: Position, transition: Transition, is_listed: bool) -> tuple[Packet, ...]:
    """Returns the spare copies after a transition, which may be listed in the counterexample."""
    removed = Counter(filter(None, [removed_packet(transition.move)]))
    before = Counter((it.link, it.body) for it in position.world.messages if it.owner)
    after = Counter((it.link, it.body) for it in transition.world.messages if it.owner)
    sent = after - (before - removed)
    spare = Counter(position.spare)
    if is_listed:
        # A message that has no equal in flight is never merged.
        spare += sent & (after - Counter(after.keys()))
    else:
        spare = spare - removed + sent
    return tuple(sorted((spare & after).elements(), key=repr))
