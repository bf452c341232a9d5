"""Lets the processes of the nodes talk to concord directly, which saves switches to the router.

Invariant: exactly one process has the *turn*, and only it uses concord's pipes. After its answer,
it reads on. If those bytes are for another process, it puts them into that one's inbox, which
passes the turn. Anything other than one ordinary step goes to the router.
"""

from __future__ import annotations

import os
import select
from typing import NamedTuple

from concord_node import Body

# Instances with higher numbers, which concord's nodes never have, go through the router.
_INSTANCES = range(8)
_FIELD = b'"instance":'

CHUNK_BYTES = select.PIPE_BUF
"""The size of one read. A pipe never splits so few bytes, so one read empties an inbox."""


class Inbox(NamedTuple):
    reader: int
    writer: int


class Relay:
    """The pipes that all processes share."""

    def __init__(self, requests: int, answers: int) -> None:
        self.requests = requests
        self.answers = answers
        self.router = Inbox(*os.pipe())
        self.inboxes: dict[int | None, Inbox] = {number: Inbox(*os.pipe()) for number in _INSTANCES}
        self._by_text = {b"%d," % number: self.inboxes[number] for number in _INSTANCES}

    def guess_inbox(self, chunk: bytes) -> Inbox:
        """Returns the likely recipient of a chunk, without the cost of parsing it."""
        if chunk.find(b"\n") != len(chunk) - 1:
            return self.router
        return self._by_text.get(chunk.rpartition(_FIELD)[2][:2], self.router)


def is_ordinary(request: Body) -> bool:
    """Returns whether the running process of a node can answer a request by itself."""
    if not request.get("resume"):
        return False
    inputs = request["inputs"]
    if len(inputs) != 1:
        return not inputs
    return inputs[0]["type"] != "restart" and inputs[0].get("time") is not None
