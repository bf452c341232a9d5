"""Small random nodes and scenarios."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from random import Random

from node import Invariant, Node, Step, Value
from scenario import Case, Scenario

# A message has a value and the number of hops that may follow it, which keeps the search finite.
# A token has no such limit, but its handler sends at most one message.
TOKEN = -1


class Traits:
    """The behavior that all nodes of one seed share. Most features are off, to save states."""

    def __init__(self, seed: str) -> None:
        pick = Random(f"{seed} traits").choice
        # Each timer with its node.
        self.timers: Sequence[tuple[int, str]] = pick(
            [(), (), (), [(0, "")], [(0, "a")], [(0, ""), (0, "a")], [(0, "a"), (1, "a")]]
        )
        # The length of the view's log of messages and timers. Without a log, views can converge.
        self.log: int = pick([0, 0, 2, 3])
        self.replies_late: bool = pick([False, True])
        self.replies_to_ended_calls: bool = pick([False, True])
        self.start_hops: int = pick([0, 0, 0, 1])
        self.recovery_hops: int = pick([0, 1, 1, 2])
        self.call_hops: int = pick([1, 1, 2])
        self.timer_hops: int = pick([1, 1, 2])
        self.broadcast_rate: float = pick([0, 0.5, 1])
        self.choice_rate: float = pick([0, 0, 0.3])
        self.mode_rate: float = pick([0, 0.4])
        self.overwrite_rate: float = pick([0, 0.5 if self.log else 0, 0.5])
        self.timer_rate: float = pick([0, 0.3, 0.6])
        self.token_rate: float = pick([0, 0, 0, 0, 0.6])
        self.forbidden: Value = pick([(0, 2), (2, 1), (1, 0), (1, None), (None, 2)])


traits_of = cache(Traits)


@dataclass
class RandomNode(Node):
    """A node whose handlers are pseudorandom functions of its seed, its state and the input."""

    DURABLE = ("saved", "last_call")

    saved: int = 0
    last_call: int | None = None
    mode: int = 0
    cancelled: tuple[str, ...] = ()
    open_call: int | None = None
    log: tuple[Value, ...] = ()

    @property
    def traits(self) -> Traits:
        return traits_of(self.seed)

    def start(self, step: Step) -> None:
        self.react(step, "start", 0, self.traits.start_hops)

    def recover(self, step: Step) -> None:
        self.react(step, "recover", self.saved, self.traits.recovery_hops)

    def call(self, step: Step, call: int, body: Value) -> None:
        assert call != self.last_call, "call ids are unique"
        if self.traits.replies_late:
            step.deferred = True
            self.open_call = call
            if self.traits.replies_to_ended_calls:
                if self.last_call is not None:
                    step.reply(self.last_call, "stale")
                self.last_call = call
        self.react(step, "call", body, self.traits.call_hops)

    def receive(self, step: Step, sender: int, body: Value) -> None:
        value, hops = body
        self.log = (*self.log, (sender, value))[: self.traits.log]
        self.react(step, f"message from {sender}", value, hops)

    def timeout(self, step: Step, name: str) -> None:
        assert name in self.timers(), "only a timer that is set fires"
        self.log = (*self.log, name)[: self.traits.log]
        self.react(step, f"timer {name}", self.saved, self.traits.timer_hops)

    def react(self, step: Step, event: str, value: int, hops: int) -> None:
        traits = self.traits
        random = Random(f"{self.seed} {self.me} {self.mode} {event} {value} {hops}")
        if random.random() < traits.choice_rate:
            random.seed(f"{random.random()} {step.choose(2)}")
        if random.random() < traits.overwrite_rate:
            self.saved = random.choice([value, (self.saved + 1) % 3])
        else:
            self.saved = max(self.saved, value)
        if random.random() < traits.mode_rate:
            self.mode = 1 - self.mode
        if event != "start" and random.random() < traits.timer_rate:
            self.cancelled = tuple(name for name in self.own_timers() if random.random() < 0.6)
        if self.open_call is not None and random.random() < 0.6:
            step.reply(self.open_call, "done")
            self.open_call = None

        if hops == TOKEN:
            if random.random() < 0.9:
                step.send(random.randrange(self.size), (self.saved, TOKEN))
        elif hops:
            self.send_some(step, random, hops - 1)

    def send_some(self, step: Step, random: Random, hops: int) -> None:
        if random.random() < self.traits.token_rate:
            hops = TOKEN
        if random.random() < self.traits.broadcast_rate:
            step.broadcast(self.peers(), (self.saved, hops))
        else:
            for _ in range(random.choice([0, 1, 1, 2, 2])):
                value = random.choice([self.saved, self.saved, 1])
                step.send(random.choice([self.me, *self.peers(), *self.peers()]), (value, hops))

    def own_timers(self) -> list[str]:
        return [name for node, name in self.traits.timers if node == self.me]

    def timers(self) -> Sequence[str]:
        return [name for name in self.own_timers() if name not in self.cancelled]

    def view(self) -> Value:
        if self.traits.log:
            return (self.saved, self.mode, self.cancelled, self.log)
        return self.saved

    def ops(self) -> Sequence[Value]:
        return Random(f"{self.seed} {self.me} {self.mode} ops").choice([(), (1,), (2,), (1, 2)])

    def invariants(self) -> dict[str, Invariant]:
        def avoids_views(views: tuple[Value, ...]) -> bool:
            saved = tuple(view[0] if isinstance(view, tuple) else view for view in views)
            return bool(saved[:2] != self.traits.forbidden)

        return {"avoids_views": avoids_views}


def random_case(seed: str) -> Case:
    random = Random(seed)
    traits = traits_of(seed)
    nodes = random.choice([2, 2, 2, 3] if traits.timers else [2, 3])
    count = random.choice([0, 1, 1] if traits.timers else [1, 1, 2, 2, 3])
    listed: list[list[Value]] = [[] for _ in range(nodes)]
    for _ in range(count):
        random.choice(listed).append(random.choice([1, 2]))
    kinds = ["crashes", "crashes", "data_losses", "duplicates", "losses", "partitions"]
    faults = random.choices(kinds, k=random.choice([0, 1, 1, 1, 2, 2]))
    slow_timers = bool(traits.timers) and random.random() < 0.15
    largest = max((call for calls in listed for call in calls), default=0)
    scenario = Scenario(
        nodes,
        calls=count if random.random() < 0.4 else listed,
        order="fifo" if random.random() < 0.5 else "any",
        crashes=faults.count("crashes"),
        data_losses=faults.count("data_losses"),
        duplicates=faults.count("duplicates"),
        losses=faults.count("losses"),
        partitions=faults.count("partitions"),
        timer_messages=None if slow_timers else random.choice([1, 2]),
        slow_timers=slow_timers or None,
        expect=None if traits.log else largest,
    )
    return Case(RandomNode, scenario, seed)
