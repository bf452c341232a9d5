"""Small random nodes that use connections besides messages and timers, and their scenarios."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cache
from random import Random

from generated import TOKEN
from node import ConnectionNode, Step, Value
from scenario import Case
from timed import FAULTS, TimedNode, TimedTraits, timed_case

# A node opens and accepts at most this many connections at a time, which keeps the search finite.
MAX_ENDS = 2


class ConnectedTraits(TimedTraits):
    def __init__(self, seed: str) -> None:
        super().__init__(seed)
        pick = Random(f"{seed} connected traits").choice
        self.timers = pick([[], [], [], self.timers])
        if pick([False, True]):
            self.durations = dict.fromkeys(self.durations, (None, None))
        self.log = pick([0, 0, 0, 2, 3])
        # Whether the view has the node's ends, which shows who has learned of a break.
        self.shows_ends: bool = pick([False, True, True])
        self.start_hops = pick([0, 0, 1])
        self.recovery_hops = self.call_hops = self.timer_hops = 1
        self.overwrite_rate = pick([0, 0, 0.3])
        self.mode_rate = pick([0, 0, 0.3])
        self.message_rate: float = pick([0, 0, 0.4])
        # The kinds of steps in which a node may connect. The first node also does so as it starts.
        self.connects_in: Sequence[str] = pick(
            [(), ("reset",), ("recover", "reset"), ("call", "recover"), ("timer", "end"), ("data",)]
        )
        self.max_opened: int = pick([1, 1, MAX_ENDS])
        self.data_hops: int = pick([1, 1, 2, 2, TOKEN])
        self.write_rate: float = pick([0.4, 0.9])
        # The writes of a node after each of its starts. Passing a token on does not count.
        self.max_writes: int = pick([1, 1, 2, 2, 3])
        self.keepalive_rate: float = pick([0, 0, 0.3, 1])
        self.finish_rate: float = pick([0.1, 0.25, 0.4])
        self.finishes: Sequence[str] = pick(
            [["close"], ["shutdown"], ["reset"], ["close", "shutdown", "reset"]]
        )
        self.close_at_end_rate: float = pick([0, 0.5, 1])


traits_of = cache(ConnectedTraits)


@dataclass
class ConnectedNode(TimedNode, ConnectionNode):
    """Reacts to each input as its base class does, and then gives random commands."""

    MAY_USE_KEY = True

    # The numbers of the ends that are not released, and of those among them that are shut down.
    ends: tuple[int, ...] = ()
    shut_down: tuple[int, ...] = ()
    writes: int = 0

    @property
    def traits(self) -> ConnectedTraits:
        return traits_of(self.seed)

    def accept(self, step: Step, connection: int, sender: int, port: int) -> None:
        assert connection not in self.ends, "an accepted end has a free number"
        if connection > 2 * MAX_ENDS:
            step.reset(connection)
            return
        self.ends = tuple(sorted((*self.ends, connection)))
        self.handle(step, "accept", connection, (sender + port) % 3, 1)

    def connected(self, step: Step, connection: int) -> None:
        self.handle(step, "connected", connection, self.saved, 1)

    def data(self, step: Step, connection: int, body: Value) -> None:
        self.handle(step, "data", connection, *body)

    def end(self, step: Step, connection: int) -> None:
        self.handle(step, "end", connection, self.saved, 1)

    def reset(self, step: Step, connection: int) -> None:
        self.handle(step, "reset", connection, self.saved, 1)

    def handle(self, step: Step, kind: str, connection: int, value: int, hops: int) -> None:
        assert connection in self.ends, "a released end gets no input"
        self.log = (*self.log, (kind, connection, value))[: self.traits.log]
        if kind == "reset":
            self.release(connection)
        self.react(step, f"{kind} {connection}", value, hops)

    def react(self, step: Step, event: str, value: int, hops: int) -> None:
        traits = self.traits
        random = Random(f"{self.seed} {self.me} {self.mode} {event} {value} {hops} commands")
        # A token that caused messages too would multiply.
        sends = hops != TOKEN and random.random() < traits.message_rate
        super().react(step, event, value, hops if sends else 0)

        kind, *words = event.split()
        # A step mostly uses the end of its input.
        if kind in ("accept", "connected", "data", "end") and random.random() < 0.8:
            used = [int(words[0])]
        else:
            used = random.sample(self.ends, min(1, len(self.ends)))
        for connection in used:
            self.use(step, random, connection, hops)
            closes = kind == "end" and random.random() < traits.close_at_end_rate
            if closes and connection in self.ends:
                self.finish(step, connection, "close")
        is_first = kind == "start" and (self.me == 0 or random.random() < 0.15)
        if is_first or (kind in traits.connects_in and random.random() < 0.8):
            self.connect(step, random)

    def connect(self, step: Step, random: Random) -> None:
        free = sorted(set(range(0, 2 * self.traits.max_opened, 2)) - set(self.ends))
        if free:
            to = self.me if random.random() < 0.1 else random.choice(self.peers())
            step.connect(free[0], to, random.randrange(2))
            self.ends = tuple(sorted((*self.ends, free[0])))
            self.use(step, random, free[0], self.traits.data_hops)

    def use(self, step: Step, random: Random, connection: int, hops: int) -> None:
        traits = self.traits
        if random.random() < traits.keepalive_rate:
            step.keepalive(connection)
        if hops and connection not in self.shut_down and random.random() < traits.write_rate:
            self.write(step, random, connection, hops)
        if random.random() < traits.finish_rate:
            self.finish(step, connection, random.choice(traits.finishes))

    def write(self, step: Step, random: Random, connection: int, hops: int) -> None:
        if hops == TOKEN:
            step.write(connection, (self.saved, TOKEN))
            return
        values = random.choice([[self.saved], [1], [2], [1, 2]])
        for value in values[: self.traits.max_writes - self.writes]:
            step.write(connection, (value, hops - 1))
            self.writes += 1

    def finish(self, step: Step, connection: int, command: str) -> None:
        getattr(step, command)(connection)
        if command == "shutdown":
            self.shut_down = tuple(sorted({*self.shut_down, connection}))
        else:
            self.release(connection)

    def release(self, connection: int) -> None:
        self.ends = tuple(end for end in self.ends if end != connection)
        self.shut_down = tuple(end for end in self.shut_down if end != connection)

    def view(self) -> Value:
        if self.traits.shows_ends:
            return (self.saved, self.mode, self.ends, self.log)
        return super().view()


def connected_case(seed: str) -> Case:
    """Returns a case whose timers are bounded, because segments are never merged."""
    random = Random(f"{seed} connected")
    traits = traits_of(seed)
    kinds = ["crashes", "crashes", "data_losses", "losses", "losses", "partitions", "partitions"]
    faults = random.choices([*kinds, "duplicates"], k=random.choice([0, 1, 1, 1, 1, 1, 2]))
    bounds: list[dict[str, Value]] = [
        {"timer_messages": 1},
        {"timer_messages": 2},
        {"slow_timers": True},
        {"timer_firings": 1},
        {"timer_firings": 2},
    ]
    keys: dict[str, Value] = (
        dict.fromkeys(["timer_messages", "slow_timers", "fast_timers", "timer_firings"])
        | random.choice(bounds)
        | {fault: faults.count(fault) for fault in FAULTS}
    )
    keys["quiesces"] = keys["timer_firings"] is None or None
    keys["expect"] = None if traits.log or traits.shows_ends else random.choice([0, 1, 2])
    scenario = replace(timed_case(seed).scenario, **keys)
    if not traits.timers and random.random() < 0.8:
        scenario = replace(scenario, max_delay=None)
    return Case(ConnectedNode, scenario, seed)
