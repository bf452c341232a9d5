"""A naive explorer of docs/use/network.md, written from that page alone.

It is the oracle for concord's cluster model, so it must not follow that code. Nodes are live
objects, and each step runs on a deep copy. Every outcome of a step is one transition.
"""

import copy
import itertools
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

import register
from fairness import Graph, fair_states
from node import ChoiceNeeded, Node, Step, Value
from scenario import Case, Result, Verdict


class Weakening(Enum):
    """A gentler network than the manual's. Each value starts with the rule that it breaks."""

    MERGE_EQUAL = "1: equal messages merge"
    TIMERS_IN_ORDER = "2: the messages of timers never reorder"
    ATOMIC_SENDS = "3: a step sends all its messages or none"
    LOSSLESS_PARTITIONS = "4: a partition drops nothing"
    LOSSLESS_CRASHES = "4: a crash drops nothing"
    TIMER_WAITS_FOR_NODE = "5: a timer waits for all messages of its node's timers"
    ONE_TIMER_MESSAGE = "5: only K = 1 is searched"
    CALLS_IN_TURN = "6: calls are dealt out in turn"


class TooManyStates(Exception):
    pass


Timer = tuple[int, str]
Link = tuple[int, int]


class Message(NamedTuple):
    link: Link
    body: Value
    owner: Timer | None


@dataclass(eq=False)
class Process:
    """A node that is up or down. Processes are interned, so identity is equality."""

    node: Node
    up: bool
    erased: bool


class World(NamedTuple):
    processes: tuple[Process, ...]
    # Of the messages on one link, the older comes first wherever that matters.
    messages: tuple[Message, ...]
    cut: frozenset[Link]
    calls_made: tuple[int, ...]
    open_calls: tuple[int | None, ...]
    unknown_outcome: bool
    history: register.History
    # The remaining fault budgets.
    crashes: int
    data_losses: int
    duplicates: int
    losses: int
    partitions: int


class Event(NamedTuple):
    """A run of a handler: the name of a method of `Node`, and its arguments after the step."""

    me: int
    handler: str
    arguments: tuple[Value, ...] = ()


class Outcome(NamedTuple):
    choices: tuple[int, ...]
    process: Process
    step: Step


class Transition(NamedTuple):
    kind: str
    # The fairness constraints that the transition serves. A fault has none.
    fair: tuple[Hashable, ...]
    world: World


def replaced(values: tuple[Value, ...], index: int, value: Value) -> tuple[Value, ...]:
    return (*values[:index], value, *values[index + 1 :])


def subsets(count: int) -> Iterator[tuple[int, ...]]:
    for size in range(count + 1):
        yield from itertools.combinations(range(count), size)


class Explorer:
    def __init__(self, case: Case, weakening: Weakening | None = None) -> None:
        self.case = case
        self.scenario = case.scenario
        self.weakening = weakening
        self.nodes = range(case.scenario.nodes)
        self.fifo = case.scenario.order == "fifo"
        self.processes: dict[tuple[str, bool, bool], Process] = {}
        self.steps: dict[tuple[Process, str], list[Outcome]] = {}

    def process(self, node: Node, up: bool, erased: bool = False) -> Process:
        return self.processes.setdefault((repr(node), up, erased), Process(node, up, erased))

    def blank(self, me: int) -> Process:
        return self.process(self.case.new_node(me), up=False, erased=True)

    def outcomes(self, process: Process, event: Event) -> list[Outcome]:
        """Runs a handler once for each sequence of random choices."""
        key = (process, repr(event))
        if key not in self.steps:
            self.steps[key] = []
            pending: list[tuple[int, ...]] = [()]
            for choices in pending:
                node = copy.deepcopy(process.node)
                step = Step(choices)
                try:
                    getattr(node, event.handler)(step, *event.arguments)
                except ChoiceNeeded as needed:
                    pending.extend((*choices, choice) for choice in range(needed.options))
                    continue
                if event.handler == "call" and step.returns_at_once():
                    step.reply(event.arguments[0], None)
                self.steps[key].append(Outcome(choices, self.process(node, up=True), step))
        return self.steps[key]

    def initial(self) -> list[World]:
        scenario = self.scenario
        worlds = [
            World(
                processes=tuple(self.blank(me) for me in self.nodes),
                messages=(),
                cut=frozenset(),
                calls_made=(0,) * scenario.nodes,
                open_calls=(None,) * scenario.nodes,
                unknown_outcome=False,
                history=register.EMPTY,
                crashes=scenario.crashes,
                data_losses=scenario.data_losses,
                duplicates=scenario.duplicates,
                losses=scenario.losses,
                partitions=scenario.partitions,
            )
        ]
        for me in self.nodes:
            worlds = [
                self.apply(world, me, process, step.sends, step.replies, None)
                for world in worlds
                for _, process, step in self.outcomes(self.blank(me), Event(me, "start"))
            ]
        return worlds

    def transitions(self, world: World) -> Iterator[Transition]:
        yield from self.message_transitions(world)
        yield from self.partition_transitions(world)
        for me, process in enumerate(world.processes):
            yield from self.crash(world, me, "")
            if process.up:
                yield from self.call_transitions(world, me)
            else:
                event = Event(me, "start" if process.erased else "recover")
                yield from self.run(world, event, None, "restart", ("restart", me))
        for timer in self.set_timers(world):
            if not self.waits(world, timer):
                me, name = timer
                yield from self.run(world, Event(me, "timeout", (name,)), timer, "timer", timer)

    def run(
        self, world: World, event: Event, owner: Timer | None, kind: str, fair: Hashable | None
    ) -> Iterator[Transition]:
        """Yields each way in which a step completes, or is cut short by a crash."""
        me = event.me
        for choices, process, step in self.outcomes(world.processes[me], event):
            constraints = () if fair is None else (fair, (fair, choices))
            after = self.apply(world, me, process, step.sends, step.replies, owner)
            yield Transition(kind, constraints, after)
            if (world.crashes or world.data_losses) and self.weakening != Weakening.ATOMIC_SENDS:
                for sends in self.partial_sends(step.sends):
                    for indices in subsets(len(step.replies)):
                        replies = [step.replies[index] for index in indices]
                        after = self.apply(world, me, process, sends, replies, owner)
                        yield from self.crash(after, me, f" during {kind}")

    def apply(
        self,
        world: World,
        me: int,
        process: Process,
        sends: list[tuple[int, Value]],
        replies: list[tuple[int, Value]],
        owner: Timer | None,
    ) -> World:
        messages = list(world.messages)
        for recipient, body in sends:
            message = Message((me, recipient), body, owner)
            merges = self.weakening == Weakening.MERGE_EQUAL
            if not (merges and any(message[:2] == other[:2] for other in messages)):
                messages.append(message)
        # The sort is stable. It forgets only the order that no rule refers to.
        if self.fifo or self.weakening == Weakening.TIMERS_IN_ORDER:
            messages.sort(key=lambda message: message.link)
        elif sends:
            messages.sort(key=lambda message: (message.link, repr(message.body)))
        processes = replaced(world.processes, me, process)
        world = world._replace(processes=processes, messages=tuple(messages))
        for call, body in replies:
            if world.open_calls[me] == call:
                world = world._replace(open_calls=replaced(world.open_calls, me, None))
                if self.scenario.linearizable:
                    world = world._replace(history=register.complete(world.history, call, body))
        return world

    # Rules 1 and 2, and the dropped messages of rule 4.

    def message_transitions(self, world: World) -> Iterator[Transition]:
        for index, message in enumerate(world.messages):
            sender, recipient = message.link
            older = world.messages[:index]
            removed = world._replace(messages=older + world.messages[index + 1 :])
            if world.losses:
                yield Transition("loss", (), removed._replace(losses=world.losses - 1))
            cut = message.link in world.cut
            down = not world.processes[recipient].up
            if cut and self.weakening != Weakening.LOSSLESS_PARTITIONS:
                yield Transition("drop on a cut link", (), removed)
            if down and self.weakening != Weakening.LOSSLESS_CRASHES:
                yield Transition("drop at a down node", (), removed)
            if cut or down or any(self.precedes(other, message) for other in older):
                continue
            event = Event(recipient, "receive", (sender, message.body))
            yield from self.run(removed, event, message.owner, "delivery", event)
            if world.duplicates:
                kept = world._replace(duplicates=world.duplicates - 1)
                yield from self.run(kept, event, message.owner, "duplicate", None)

    def precedes(self, older: Message, message: Message) -> bool:
        """Whether `older` must be taken before `message`."""
        if older.link != message.link:
            return False
        if self.weakening == Weakening.TIMERS_IN_ORDER and older.owner and message.owner:
            return True
        return self.fifo or older.body == message.body

    # Rule 3.

    def crash(self, world: World, me: int, when: str) -> Iterator[Transition]:
        if not (world.crashes or world.data_losses):
            return
        process = world.processes[me]
        world = world._replace(
            open_calls=replaced(world.open_calls, me, None),
            unknown_outcome=world.unknown_outcome or world.open_calls[me] is not None,
        )
        if world.crashes and process.up:
            down = replaced(world.processes, me, self.process(process.node.crashed(), up=False))
            after = world._replace(processes=down, crashes=world.crashes - 1)
            yield Transition(f"crash{when}", (), after)
        if world.data_losses:
            down = replaced(world.processes, me, self.blank(me))
            after = world._replace(processes=down, data_losses=world.data_losses - 1)
            yield Transition(f"data loss{when}", (), after)

    def partial_sends(self, sends: list[tuple[int, Value]]) -> Iterator[list[tuple[int, Value]]]:
        for left in subsets(len(sends)):
            has_gap = any(
                earlier not in left and sends[earlier][0] == sends[index][0]
                for index in left
                for earlier in range(index)
            )
            if not (self.fifo and has_gap):
                yield [sends[index] for index in left]

    # Rule 4.

    def partition_transitions(self, world: World) -> Iterator[Transition]:
        if world.cut:
            yield Transition("heal", ("heal",), world._replace(cut=frozenset()))
        if not world.partitions:
            return
        for group in subsets(len(self.nodes)):
            one_way = {(a, b) for a in group for b in self.nodes if b not in group}
            for links in (one_way, one_way | {(b, a) for a, b in one_way}):
                if not links <= world.cut:
                    after = world._replace(cut=world.cut | links, partitions=world.partitions - 1)
                    yield Transition("partition", (), after)

    # Rule 5.

    def set_timers(self, world: World) -> list[Timer]:
        running = (process.node for process in world.processes if process.up)
        return [(node.me, name) for node in running for name in node.timers()]

    def waits(self, world: World, timer: Timer) -> bool:
        if self.scenario.slow_timers:
            return bool(world.messages)
        if self.weakening == Weakening.TIMER_WAITS_FOR_NODE:
            return any(owner and owner[0] == timer[0] for _, _, owner in world.messages)
        # The default search ends with K = 2.
        maximum = self.scenario.timer_messages or 2
        if self.weakening == Weakening.ONE_TIMER_MESSAGE:
            maximum = 1
        links = [link for link, _, owner in world.messages if owner == timer]
        return any(links.count(link) >= maximum for link in links)

    # Rule 6.

    def call_transitions(self, world: World, me: int) -> Iterator[Transition]:
        if world.open_calls[me] is not None:
            return
        made = world.calls_made[me]
        call = made * len(self.nodes) + me
        for body in self.next_calls(world, me):
            called = world._replace(
                calls_made=replaced(world.calls_made, me, made + 1),
                open_calls=replaced(world.open_calls, me, call),
            )
            if self.scenario.linearizable:
                called = called._replace(history=register.invoke(world.history, call, body))
            event = Event(me, "call", (call, body))
            yield from self.run(called, event, None, "call", ("call", me, repr(body)))

    def next_calls(self, world: World, me: int) -> list[Value]:
        calls = self.scenario.calls
        if isinstance(calls, list):
            return calls[me][world.calls_made[me] :][:1]
        total = sum(world.calls_made)
        in_turn = self.weakening == Weakening.CALLS_IN_TURN
        if total == calls or (in_turn and total % len(self.nodes) != me):
            return []
        return list(world.processes[me].node.ops())


def views_of(world: World) -> tuple[Value, ...]:
    return tuple(process.node.view() if process.up else None for process in world.processes)


def explore(case: Case, weakening: Weakening | None = None, max_states: int = 200_000) -> Result:
    explorer = Explorer(case, weakening)
    worlds = list(dict.fromkeys(explorer.initial()))
    numbers = {world: number for number, world in enumerate(worlds)}
    graph: Graph = []
    actions = set()
    for world in worlds:
        graph.append([])
        for kind, constraints, after in explorer.transitions(world):
            actions.add(kind)
            number = numbers.setdefault(after, len(worlds))
            if number == len(worlds):
                worlds.append(after)
            # Faults are finite, so no cycle has one.
            graph[-1].extend((constraint, number) for constraint in constraints)
        if len(worlds) > max_states:
            raise TooManyStates

    views = {views_of(world) for world in worlds}
    safety = {name: all(map(holds, views)) for name, holds in case.new_node(0).invariants().items()}
    # An exception of a handler would have ended the search.
    safety |= {"no_exception": True, "assertions": True}
    if case.scenario.linearizable:
        safety["linearizable"] = all(world.history for world in worlds)
    verdicts = liveness_verdicts(explorer, worlds, graph)
    for name, held in safety.items():
        verdicts[name] = "holds" if held else "violated"
    return Result(verdicts, views, actions, len(worlds))


def liveness_verdicts(explorer: Explorer, worlds: list[World], graph: Graph) -> dict[str, Verdict]:
    """Checks rule 7. Each goal must hold in every state that a fair execution visits forever."""
    scenario = explorer.scenario
    goals: dict[str, Callable[[World], bool]] = {
        "calls_return": lambda world: set(world.open_calls) == {None}
    }
    if scenario.converges:
        goals["converges"] = lambda world: len(set(views_of(world))) == 1
    if scenario.expect is not None:
        goals["expected_value"] = lambda world: (
            world.unknown_outcome or set(views_of(world)) == {scenario.expect}
        )

    enabled = [{constraint for constraint, _ in edges} for edges in graph]
    fair_within_bound = fair_states(graph, enabled)
    # Without the bound, a timer that waits would be possible too.
    if not scenario.slow_timers:
        for constraints, world in zip(enabled, worlds, strict=True):
            constraints.update(explorer.set_timers(world))
    fair = fair_states(graph, enabled)

    verdicts: dict[str, Verdict] = {}
    for name, goal in goals.items():
        if not all(goal(worlds[number]) for number in fair):
            verdicts[name] = "violated"
        elif not all(goal(worlds[number]) for number in fair_within_bound):
            verdicts[name] = "inconclusive"
        else:
            verdicts[name] = "holds"
    return verdicts
