"""Small random nodes whose timers have durations, their scenarios, and variations of those."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cache
from random import Random

from generated import TOKEN, RandomNode, Traits
from node import Step, Value
from scenario import Case, Scenario

# Durations are even, so that this drift keeps every deadline a whole millisecond.
DRIFT = 0.5
FAULTS = ("crashes", "data_losses", "duplicates", "losses", "partitions")


class TimedTraits(Traits):
    def __init__(self, seed: str) -> None:
        super().__init__(seed)
        pick = Random(f"{seed} timed traits").choice
        self.timers = pick(
            [[(0, "a")], [(0, "a")], [(0, "a"), (0, "b")], [(0, "a"), (1, "a")], [(1, "b")]]
        )
        # The duration of each timer in the two modes of its node.
        self.durations: dict[str, tuple[int | None, int | None]] = {
            "a": pick([(2, 2), (4, 4), (4, 4), (2, 4)]),
            "b": pick([(2, 2), (6, 6), (None, None)]),
        }
        self.reset_rate: float = pick([0, 0.5, 1])
        # A retransmission leaves its node unchanged, so a search may merge its messages.
        self.retransmits: bool = pick([False, False, True])
        self.log = pick([0, 0, 0, 2])
        # Only a start sends a token. Those of a periodic timer would pile up without end.
        self.start_hops = pick([0, 1, 1, TOKEN, TOKEN])
        self.token_rate = 0
        self.timer_rate = pick([0, 0.3, 0.6, 1])
        self.overwrite_rate = pick([0, 0.3, 0.5])
        # A counterexample numbers the unsent outputs of a step, but not its stale replies.
        self.replies_to_ended_calls = False


traits_of = cache(TimedTraits)


@dataclass
class TimedNode(RandomNode):
    # With a key, each step of a walk would repeat all inputs.
    MAY_USE_KEY = False

    @property
    def traits(self) -> TimedTraits:
        return traits_of(self.seed)

    def timeout(self, step: Step, name: str) -> None:
        if self.traits.retransmits and name == "a":
            step.broadcast(self.peers(), (self.saved, self.traits.timer_hops - 1))
        else:
            super().timeout(step, name)

    def react(self, step: Step, event: str, value: int, hops: int) -> None:
        super().react(step, event, value, hops)
        random = Random(f"{self.seed} {self.me} {self.mode} {event} resets")
        step.resets = {name for name in self.timers() if random.random() < self.traits.reset_rate}

    def duration(self, timer: str) -> int | None:
        return self.traits.durations[timer][self.mode]


def timed_case(seed: str) -> Case:
    random = Random(seed)
    nodes = random.choice([2, 2, 2, 2, 3])
    calls: list[list[Value]] = [[] for _ in range(nodes)]
    for _ in range(random.choice([0, 1, 1])):
        random.choice(calls).append(random.choice([1, 2]))
    faults = random.choices(["crashes", *FAULTS], k=random.choice([0, 0, 1, 1, 1]))
    bound = random.choice(["timer_messages", "slow_timers", "fast_timers", *["default"] * 9])
    firings = random.choice([None, None, None, 1, 2])
    scenario = Scenario(
        nodes,
        calls,
        order="fifo" if random.random() < 0.5 else "any",
        crashes=faults.count("crashes"),
        data_losses=faults.count("data_losses"),
        duplicates=faults.count("duplicates"),
        losses=faults.count("losses"),
        partitions=faults.count("partitions"),
        timer_messages=1 if bound == "timer_messages" else None,
        slow_timers=bound == "slow_timers" or None,
        fast_timers=bound == "fast_timers" or None,
        timer_firings=firings,
        clock_drift=random.choice([0, 0, DRIFT]),
        max_delay=None if bound == "fast_timers" else random.choice([None, None, 1, 3]),
        # Under `timer_firings`, it is about the time after the last firing, so it is not monotone.
        quiesces=(firings is None and random.random() < 0.2) or None,
        expect=None if traits_of(seed).log else random.choice([None, 0, 1, 2]),
        settle_steps=40,
    )
    return Case(TimedNode, scenario, seed)


def gentler(scenario: Scenario) -> Iterator[Scenario]:
    """Yields scenarios that each allow only some of the executions of `scenario`."""
    for fault in FAULTS:
        if getattr(scenario, fault):
            yield with_more_faults(scenario, fault, -1)
    # concord rejects `max_delay` with `fast_timers`.
    if scenario.max_delay != 1 and not scenario.fast_timers:
        yield replace(scenario, max_delay=1)
    if scenario.clock_drift:
        yield replace(scenario, clock_drift=0)
    if scenario.order == "any":
        yield replace(scenario, order="fifo")
    if scenario.timer_firings != 1 and not scenario.quiesces:
        yield replace(scenario, timer_firings=(scenario.timer_firings or 3) - 1)


def harsher(scenario: Scenario, random: Random) -> Iterator[Scenario]:
    """Yields scenarios that each allow all executions of `scenario`."""
    yield with_more_faults(scenario, random.choice(FAULTS), 1)
    if scenario.max_delay is not None:
        yield replace(scenario, max_delay=None)
        yield replace(scenario, max_delay=scenario.max_delay + 2)
    if not scenario.clock_drift:
        yield replace(scenario, clock_drift=DRIFT)
    if scenario.order == "fifo":
        yield replace(scenario, order="any")
    if scenario.timer_firings is not None:
        yield replace(scenario, timer_firings=random.choice([None, scenario.timer_firings + 1]))


def with_more_faults(scenario: Scenario, fault: str, count: int) -> Scenario:
    return replace(scenario, **{fault: getattr(scenario, fault) + count})
