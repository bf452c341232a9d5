"""A naive explorer of docs/spec/scenarios.md, written from that page alone.

It is the oracle for concord's cluster model, so it must not follow that code. Nodes are live
objects, and each step runs on a deep copy. Every outcome of a step is one transition.

Time passes in ticks of one millisecond. That is exact if all deadlines are whole milliseconds,
because they are closed bounds (Henzinger, Manna and Pnueli, "What good are digital clocks?"). The
explorer never merges messages.
"""

import copy
import itertools
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import connections
import register
from connections import Connections, Name
from fairness import Constraint, State, StateGraph
from node import ChoiceNeeded, Event, Link, Node, Step, Timer, Value
from scenario import Case, NodeView, Result, Scenario, Verdict
from weakening import Weakening


class TooManyStates(Exception):
    pass


# The action that lets a millisecond pass. Every fair execution takes it infinitely often.
TICK = "tick"


class Message(NamedTuple):
    link: Link
    body: Value
    owner: Timer | None
    # The milliseconds in flight, which are counted only under `max_delay`.
    age: int = 0


class Clock(NamedTuple):
    """A running timer that has a duration."""

    timer: Timer
    duration: int
    age: int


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
    connections: Connections
    clocks: tuple[Clock, ...]
    # Each firing since its node's start, which is recorded only under `timer_firings`.
    firings: tuple[Timer, ...]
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


class Outcome(NamedTuple):
    choices: tuple[int, ...]
    process: Process
    step: Step


class Move(NamedTuple):
    """Describes a transition as the step of a counterexample does."""

    verb: str
    # An `Event`, a node, the links of a partition, a message's link and body, or a queue's link.
    subject: Value = None
    connection: Name | None = None
    choices: tuple[int, ...] = ()
    # The fault that cuts the step short, and the outputs that have not left by then. These are
    # numbered from 0, with the messages before the replies.
    fault: str | None = None
    unsent: tuple[int, ...] = ()

    def kind(self) -> str:
        return f"{self.fault} during {self.verb}" if self.fault else self.verb


class Transition(NamedTuple):
    move: Move
    # None for a fault, which never has to occur.
    fair: Constraint | None
    world: World


def replaced(values: tuple[Value, ...], index: int, value: Value) -> tuple[Value, ...]:
    return (*values[:index], value, *values[index + 1 :])


def subsets(count: int) -> Iterator[tuple[int, ...]]:
    for size in range(count + 1):
        yield from itertools.combinations(range(count), size)


class Explorer:
    def __init__(self, case: Case, weakening: Weakening | None = None, default_k: int = 2) -> None:
        """`default_k` is the K with which the default search of rule 5 has ended."""
        self.default_k = default_k
        self.case = case
        self.scenario = case.scenario
        self.weakening = weakening
        self.rules = connections.Rules(weakening)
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

    def before_starts(self) -> World:
        scenario = self.scenario
        return World(
            processes=tuple(self.blank(me) for me in self.nodes),
            messages=(),
            connections=(),
            clocks=(),
            firings=(),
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

    def first_starts(self, world: World, me: int) -> Iterator[Transition]:
        for start in self.run(world, Event(me, "start"), None, "first start", None):
            if not (start.move.fault and self.weakening == Weakening.ATOMIC_FIRST_START):
                yield start

    def transitions(self, world: World) -> Iterator[Transition]:
        yield from self.message_transitions(world)
        yield from self.connection_transitions(world)
        yield from self.partition_transitions(world)
        for me, process in enumerate(world.processes):
            for fault, after in self.crashes(world, me):
                yield Transition(Move(fault, me), None, after)
            if process.up:
                yield from self.call_transitions(world, me)
            else:
                event = Event(me, "start" if process.erased else "recover")
                yield from self.run(world, event, None, "restart", Constraint(("restart", me)))
        yield from self.timer_transitions(world)
        later = self.aged(world, self.nodes)
        if later is not None:
            yield Transition(Move(TICK), Constraint(TICK), later)

    def run(
        self, world: World, event: Event, owner: Timer | None, verb: str, fair: Constraint | None
    ) -> Iterator[Transition]:
        """Yields each way in which a step completes, or is cut short by a crash."""
        me = event.me
        # Messages and segments do not pass their timer on to each other.
        message_owner = owner if event.handler in ("timeout", "receive") else None
        segment_owner = owner if event.handler != "receive" else None
        for choices, process, step in self.outcomes(world.processes[me], event):
            # Even a step that is cut short gives all its commands.
            changed = self.rules.after_commands(
                world.connections, event, step.commands, segment_owner
            )
            commanded = world._replace(connections=changed) if step.commands else world
            timed = self.with_clocks(commanded, process.node, step.resets)
            after = self.apply(timed, me, process, step.sends, step.replies, message_owner)
            constraint = fair._replace(choices=choices) if fair and choices else fair
            yield Transition(Move(verb, event, choices=choices), constraint, after)
            if not (world.crashes or world.data_losses) or self.weakening == Weakening.ATOMIC_SENDS:
                continue
            for unsent in self.unsent_outputs(step):
                sends = [send for index, send in enumerate(step.sends) if index not in unsent]
                numbered = enumerate(step.replies, len(step.sends))
                replies = [reply for index, reply in numbered if index not in unsent]
                after = self.apply(commanded, me, process, sends, replies, message_owner)
                for fault, crashed in self.crashes(after, me):
                    move = Move(verb, event, choices=choices, fault=fault, unsent=unsent)
                    yield Transition(move, None, crashed)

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
            subject = (message.link, message.body)
            if world.losses:
                after = removed._replace(losses=world.losses - 1)
                yield Transition(Move("loss", subject), None, after)
            cut = message.link in world.cut
            down = not world.processes[recipient].up
            if cut and self.weakening != Weakening.LOSSLESS_PARTITIONS:
                yield Transition(Move("drop on a cut link", subject), None, removed)
            if down and self.weakening != Weakening.LOSSLESS_CRASHES:
                yield Transition(Move("drop at a down node", subject), None, removed)
            if cut or down or any(self.precedes(other, message) for other in older):
                continue
            event = Event(recipient, "receive", (sender, message.body))
            yield from self.run(removed, event, message.owner, "delivery", Constraint(event))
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

    # Connections, whose rules have a module of their own.

    def connection_transitions(self, world: World) -> Iterator[Transition]:
        down = [me for me, process in enumerate(world.processes) if not process.up]
        for change, changed in self.rules.changes(world.connections, world.cut, down):
            if change.is_loss and not world.losses:
                continue
            losses = world.losses - change.is_loss
            after = world._replace(connections=changed, losses=losses)
            verb = f"{change.verb} as a loss" if change.is_loss else change.verb
            subject, name = change.subject, change.connection.name
            if not isinstance(subject, Event):
                yield Transition(Move(verb, subject, name), change.fair, after)
                continue
            for step in self.run(after, subject, change.owner, verb, change.fair):
                yield step._replace(move=step.move._replace(connection=name))

    # Rule 3.

    def crashes(self, world: World, me: int) -> Iterator[tuple[str, World]]:
        """Yields each fault that can stop a node, with the world after it."""
        if not (world.crashes or world.data_losses):
            return
        process = world.processes[me]
        world = world._replace(
            connections=self.rules.after_crash(world.connections, me),
            clocks=tuple(clock for clock in world.clocks if clock.timer[0] != me),
            firings=tuple(timer for timer in world.firings if timer[0] != me),
            open_calls=replaced(world.open_calls, me, None),
            unknown_outcome=world.unknown_outcome or world.open_calls[me] is not None,
        )
        if world.crashes and process.up:
            down = replaced(world.processes, me, self.process(process.node.crashed(), up=False))
            yield "crash", world._replace(processes=down, crashes=world.crashes - 1)
        if world.data_losses:
            down = replaced(world.processes, me, self.blank(me))
            yield "data loss", world._replace(processes=down, data_losses=world.data_losses - 1)

    def unsent_outputs(self, step: Step) -> Iterator[tuple[int, ...]]:
        sends = step.sends
        for unsent in subsets(len(sends) + len(step.replies)):
            has_gap = any(
                later not in unsent and sends[later][0] == sends[index][0]
                for index in unsent
                for later in range(index + 1, len(sends))
            )
            if not (self.fifo and has_gap):
                yield unsent

    # Rule 4.

    def partition_transitions(self, world: World) -> Iterator[Transition]:
        if world.cut:
            yield Transition(Move("heal"), Constraint("heal"), world._replace(cut=frozenset()))
        if not world.partitions:
            return
        for group in subsets(len(self.nodes)):
            one_way = {(a, b) for a in group for b in self.nodes if b not in group}
            for links in (one_way, one_way | {(b, a) for a, b in one_way}):
                if not links <= world.cut:
                    after = world._replace(cut=world.cut | links, partitions=world.partitions - 1)
                    yield Transition(Move("partition", frozenset(links)), None, after)

    # Rule 5.

    def set_timers(self, world: World) -> list[Timer]:
        running = (process.node for process in world.processes if process.up)
        return [(node.me, name) for node in running for name in node.timers()]

    def timer_transitions(self, world: World) -> Iterator[Transition]:
        max_firings = self.scenario.timer_firings
        for timer in self.set_timers(world):
            clock = next((clock for clock in world.clocks if clock.timer == timer), None)
            if clock and clock.age < clock.duration - self.drift(clock):
                continue
            if world.firings.count(timer) == max_firings or self.waits(world, timer, bool(clock)):
                continue
            fired = world._replace(clocks=tuple(it for it in world.clocks if it != clock))
            if max_firings is not None:
                fired = fired._replace(firings=tuple(sorted((*world.firings, timer))))
            # A timer with a duration needs no fairness: it fires because time passes.
            fair = Constraint(timer, is_required=clock is None)
            me, name = timer
            yield from self.run(fired, Event(me, "timeout", (name,)), timer, "timer", fair)

    def waits(self, world: World, timer: Timer, has_duration: bool) -> bool:
        scenario = self.scenario
        if scenario.slow_timers:
            return not is_quiet(world)
        is_exempt = has_duration or scenario.fast_timers or scenario.timer_firings is not None
        if is_exempt and scenario.timer_messages is None:
            return False
        if self.weakening == Weakening.TIMER_WAITS_FOR_NODE:
            return any(owner and owner[0] == timer[0] for _, _, owner, _ in world.messages)
        maximum = scenario.timer_messages or self.default_k
        if self.weakening == Weakening.ONE_TIMER_MESSAGE:
            maximum = 1
        links = [message.link for message in world.messages if message.owner == timer]
        segments = connections.in_flight(world.connections)
        segment_links = [link for link, segment in segments if segment.owner == timer]
        if self.weakening == Weakening.SEGMENTS_COUNT_AS_MESSAGES:
            links += segment_links
        return any(kind.count(link) >= maximum for kind in (links, segment_links) for link in kind)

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
            yield from self.run(called, event, None, "call", Constraint(("call", me, repr(body))))

    def next_calls(self, world: World, me: int) -> list[Value]:
        calls = self.scenario.calls
        if isinstance(calls, list):
            return calls[me][world.calls_made[me] :][:1]
        total = sum(world.calls_made)
        in_turn = self.weakening == Weakening.CALLS_IN_TURN
        if total == calls or (in_turn and total % len(self.nodes) != me):
            return []
        return list(world.processes[me].node.ops())

    # Rule 8.

    def drift(self, clock: Clock) -> int:
        """Returns the milliseconds by which a timer can fire early or late."""
        drift = clock.duration * (self.scenario.clock_drift or 0.0)
        assert drift.is_integer(), "integer time is exact only for whole deadlines"
        return int(drift)

    def with_clocks(self, world: World, node: Node, resets: set[str]) -> World:
        """Starts, restarts and cancels the clocks of a node that has taken a step."""
        ages = {(clock.timer, clock.duration): clock.age for clock in world.clocks}
        clocks = [clock for clock in world.clocks if clock.timer[0] != node.me]
        for name in node.timers():
            duration = node.duration(name)
            if duration is not None:
                timer = (node.me, name)
                age = 0 if name in resets else ages.get((timer, duration), 0)
                clocks.append(Clock(timer, duration, age))
        return world._replace(clocks=tuple(sorted(clocks))) if clocks or ages else world

    def aged(self, world: World, nodes: Sequence[int]) -> World | None:
        """Ages the timers and sent messages of `nodes` by a tick, unless that misses a deadline."""
        clocks = tuple(
            clock._replace(age=clock.age + (clock.timer[0] in nodes)) for clock in world.clocks
        )
        if any(clock.age > clock.duration + self.drift(clock) for clock in clocks):
            return None
        max_delay = self.scenario.max_delay
        if max_delay is None:
            return world._replace(clocks=clocks)
        messages = tuple(it._replace(age=it.age + (it.link[0] in nodes)) for it in world.messages)
        older = connections.aged(world.connections, nodes)
        ages = [it.age for it in messages] + [it.age for _, it in connections.in_flight(older)]
        if any(age > max_delay for age in ages):
            return None
        return world._replace(clocks=clocks, messages=messages, connections=older)

    def start_ages(self, world: World, me: int) -> list[World]:
        """Returns the worlds in which the first start of a node was 0, 1, 2 or more ticks ago."""
        worlds = [world]
        while True:
            older = self.aged(worlds[-1], [me])
            if older is None or older == worlds[-1]:
                return worlds
            worlds.append(older)

    def require_progress(self, graph: StateGraph[State], state: State, world: World) -> None:
        """Requires that time passes and that timers fire, even where a bound holds them back."""
        timed = {clock.timer for clock in world.clocks}
        graph.require(state, TICK, *(set(self.set_timers(world)) - timed))


def views_of(world: World) -> tuple[Value, ...]:
    return tuple(process.node.view() if process.up else None for process in world.processes)


def is_quiet(world: World) -> bool:
    return not (world.messages or any(connections.in_flight(world.connections)))


def has_equal_retransmissions(world: World) -> bool:
    """Returns whether a search that merges messages may lack this world."""
    owned = [message[:2] for message in world.messages if message.owner]
    return len(set(owned)) < len(owned)


def explore(
    case: Case,
    weakening: Weakening | None = None,
    max_states: int = 200_000,
    default_k: int = 2,
    forbids_equal_retransmissions: bool = False,
) -> Result:
    explorer = Explorer(case, weakening, default_k)
    actions = set()
    initial = [explorer.before_starts()]
    for me in explorer.nodes:
        starts = [start for world in initial for start in explorer.first_starts(world, me)]
        # A start that has sent everything has the outcomes of a crash right after it.
        actions |= {move.kind() for move, _, _ in starts if move.unsent}
        initial = [aged for start in starts for aged in explorer.start_ages(start.world, me)]

    graph: StateGraph[World] = StateGraph()
    for world in initial:
        graph.add_state(world)
    worlds = graph.states
    for world in worlds:
        source = graph.numbers[world]
        for move, fair, after in explorer.transitions(world):
            actions.add(move.kind())
            is_forbidden = forbids_equal_retransmissions and has_equal_retransmissions(after)
            graph.add_transition(source, fair, None if is_forbidden else after)
        if len(worlds) > max_states:
            raise TooManyStates

    views = {views_of(world) for world in worlds}
    safety = {name: all(map(holds, views)) for name, holds in case.new_node(0).invariants().items()}
    # An exception of a handler would have ended the search.
    safety |= {"no_exception": True, "assertions": True}
    if case.scenario.linearizable:
        safety["linearizable"] = all(world.history for world in worlds)
    within_bound = graph.recurring_states()
    for world in worlds:
        explorer.require_progress(graph, world, world)
    recurring = graph.recurring_states()
    verdicts = liveness_verdicts(case.scenario, recurring, within_bound)
    for name, held in safety.items():
        verdicts[name] = "holds" if held else "violated"
    return Result(
        verdicts, views, actions, len(worlds), node_views(recurring), node_views(within_bound)
    )


def first_case(generate: Callable[[str], Case], seed: str, sizes: range) -> tuple[Case, Result]:
    """Returns the first case of this seed whose number of states is in `sizes`."""
    attempts = (generate(f"{seed}.{attempt}") for attempt in itertools.count())
    while True:
        case = next(attempts)
        try:
            result = explore(case, max_states=sizes.stop)
        except TooManyStates:
            continue
        if result.states >= sizes.start:
            return case, result


def node_views(worlds: list[World]) -> frozenset[NodeView]:
    known = (world for world in worlds if not world.unknown_outcome)
    return frozenset(view for world in known for view in enumerate(views_of(world)))


def liveness_goals(scenario: Scenario) -> dict[str, Callable[[World], bool]]:
    """Returns the predicates that must hold in each state that a fair execution visits forever."""
    goals: dict[str, Callable[[World], bool]] = {
        "calls_return": lambda world: set(world.open_calls) == {None}
    }
    if scenario.converges:
        goals["converges"] = lambda world: len(set(views_of(world))) == 1
    if scenario.expect is not None:
        goals["expected_value"] = lambda world: (
            world.unknown_outcome or set(views_of(world)) == {scenario.expect}
        )
    if scenario.quiesces:
        goals["quiesces"] = is_quiet
    return goals


def liveness_verdicts(
    scenario: Scenario, fair: list[World], fair_within_bound: list[World]
) -> dict[str, Verdict]:
    """Checks rule 7 on the worlds that recur."""
    verdicts: dict[str, Verdict] = {}
    for name, goal in liveness_goals(scenario).items():
        if not all(map(goal, fair)):
            verdicts[name] = "violated"
        elif not all(map(goal, fair_within_bound)):
            verdicts[name] = "inconclusive"
        else:
            verdicts[name] = "holds"
    return verdicts
