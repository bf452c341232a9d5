"""The interface between a program and the runtime."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol

from concord_node import HistoryInvariant, Invariant

Files = str | os.PathLike[str] | Mapping[str, str | bytes]


@dataclass(frozen=True)
class Host:
    """The machine on which a node runs."""

    node: int
    """The index of this node."""
    nodes: int
    """The number of nodes."""
    peers: list[int]
    """The indices of the other nodes."""
    address: str
    """The IP address of this node."""
    addresses: list[str]
    """The IP addresses of all nodes, by index. Their host names are "a", "b" and so on."""
    directory: str
    """The working directory. It survives a crash, and has only `files` after a data loss."""
    incarnation: int
    """The number of crashes since the first start or the last data loss."""
    send: Callable[[int, Any], None] = field(repr=False)
    """`send(to, body)` sends JSON data to the method `receive` of a node, as a datagram."""


class App(Protocol):
    """A node. It may also have these methods, of which the first two may be `async`:

    - `call(body)` handles a client's call, and returns the reply.
    - `receive(sender, body)` handles a message of `Host.send`.
    - `view()` returns the JSON data on which nodes must agree, even while `start` still waits.
    - `ops()` returns the calls that a client could make now.
    """

    def start(self, host: Host, /) -> Awaitable[object]:
        """Starts the node, also after a crash. It may run forever."""


@dataclass(frozen=True)
class Program:
    """The arguments of `run`."""

    app: Callable[[], App]
    invariants: Mapping[str, Invariant]
    history_invariants: Mapping[str, HistoryInvariant]
    describe: Callable[[bytes], str] | None
    tolerate: tuple[type[BaseException], ...]
