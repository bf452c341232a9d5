"""The interface between the test nodes and their two drivers, the explorer and the server."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Literal, NamedTuple, Self

# A JSON value with tuples for lists. Only calls and replies are objects.
Value = Any
Views = tuple[Value, ...]
Invariant = Callable[[Views], bool]
Timer = tuple[int, str]
Link = tuple[int, int]


class Event(NamedTuple):
    """A run of a handler: the name of a method of `Node`, and its arguments after the step."""

    me: int
    handler: str
    arguments: tuple[Value, ...] = ()


class Command(NamedTuple):
    """A command for an end of a connection."""

    type: Literal["connect", "write", "shutdown", "close", "reset", "keepalive"]
    connection: int
    to: int = 0
    port: int = 0
    body: Value = None


class ChoiceNeeded(Exception):
    """A handler needs one more random choice than its step has."""

    def __init__(self, options: int) -> None:
        self.options = options


class Step:
    """The random choices and the output of one run of a handler."""

    def __init__(self, choices: Sequence[int]) -> None:
        self.choices = list(choices)
        self.sends: list[tuple[int, Value]] = []
        self.replies: list[tuple[int, Value]] = []
        self.commands: list[Command] = []
        # The timers whose durations start again.
        self.resets: set[str] = set()
        # A call whose handler neither replies nor defers returns at once.
        self.deferred = False

    def choose(self, options: int) -> int:
        if not self.choices:
            raise ChoiceNeeded(options)
        return self.choices.pop(0)

    def send(self, recipient: int, body: Value) -> None:
        self.sends.append((recipient, body))

    def broadcast(self, recipients: Iterable[int], body: Value) -> None:
        for recipient in recipients:
            self.send(recipient, body)

    def reply(self, call: int, body: Value) -> None:
        self.replies.append((call, body))

    def connect(self, connection: int, to: int, port: int = 0) -> None:
        self.commands.append(Command("connect", connection, to, port))

    def write(self, connection: int, body: Value) -> None:
        self.commands.append(Command("write", connection, body=body))

    def shutdown(self, connection: int) -> None:
        self.commands.append(Command("shutdown", connection))

    def close(self, connection: int) -> None:
        self.commands.append(Command("close", connection))

    def reset(self, connection: int) -> None:
        self.commands.append(Command("reset", connection))

    def keepalive(self, connection: int) -> None:
        self.commands.append(Command("keepalive", connection))

    def returns_at_once(self) -> bool:
        return not (self.deferred or self.replies)


@dataclass
class Node:
    """A node's state is its fields. The unnamed timer has the name ""."""

    # The fields that survive a crash.
    DURABLE: ClassVar[tuple[str, ...]] = ()
    # Whether the server may identify the node by `key` instead of `state`.
    MAY_USE_KEY: ClassVar[bool] = True

    me: int
    size: int
    # Selects the behavior of a generated node.
    seed: str = ""

    def start(self, step: Step) -> None:
        """Runs on an empty disk."""

    def recover(self, step: Step) -> None:
        """Runs after a crash that kept the disk."""

    def call(self, step: Step, call: int, body: Value) -> None:
        raise NotImplementedError

    def receive(self, step: Step, sender: int, body: Value) -> None:
        raise NotImplementedError

    def timeout(self, step: Step, name: str) -> None:
        raise NotImplementedError

    def view(self) -> Value:
        return 0

    def timers(self) -> Sequence[str]:
        return ()

    def duration(self, timer: str) -> int | None:
        """Returns the milliseconds of a named timer, or None if it can fire at any time."""
        return None

    def ops(self) -> Sequence[Value]:
        return ()

    def invariants(self) -> dict[str, Invariant]:
        return {}

    def peers(self) -> list[int]:
        return [node for node in range(self.size) if node != self.me]

    def durable(self) -> dict[str, Value]:
        return {field: getattr(self, field) for field in self.DURABLE}

    def crashed(self) -> Self:
        """Returns this node without its volatile state."""
        return type(self)(self.me, self.size, self.seed, **self.durable())


class ConnectionNode(Node):
    """A node that uses connections. Its handlers are named after their inputs."""

    def accept(self, step: Step, connection: int, sender: int, port: int) -> None:
        pass

    def connected(self, step: Step, connection: int) -> None:
        pass

    def data(self, step: Step, connection: int, body: Value) -> None:
        pass

    def end(self, step: Step, connection: int) -> None:
        pass

    def reset(self, step: Step, connection: int) -> None:
        pass
