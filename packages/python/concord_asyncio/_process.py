"""A forked copy of the imported program, which answers one line of JSON with another."""

from __future__ import annotations

import gc
import os
import signal
import tempfile
import traceback
from collections.abc import Callable
from dataclasses import dataclass

# Unlike that of `os`, this `write` is the real one.
from posix import read
from posix import write as _write
from typing import NoReturn

from concord_node import Body, _encode

from . import _entropy, _failures, _guard, _watchdog
from ._lines import decode_line, encode_line
from ._polling import _real_select
from ._relay import CHUNK_BYTES, Inbox, Relay, is_ordinary

Handler = Callable[[Body], Body]

FAILURES = frozenset(("error", "assertion", "unsupported"))
_ENDINGS = FAILURES | {"crashed"}

private_descriptors: set[int] = set()
"""The descriptors that a child closes. It could otherwise keep a sibling from seeing its end."""


@dataclass(frozen=True)
class Role:
    """The work of a child process."""

    directory: str
    create_handler: Callable[[], Handler]
    instance: int | None = None


class Process:
    """A child process. It exits when its parent does, because its requests then end."""

    def __init__(self, role: Role, relay: Relay) -> None:
        child_input, requests = os.pipe()
        answers, child_output = os.pipe()
        private_descriptors.update((requests, answers))
        # A child's collections then skip the inherited objects, and do not copy their pages.
        gc.freeze()
        self._pid = _entropy.fork()
        if self._pid == 0:
            try:
                _Child(role, relay, child_output).serve(child_input)
            except BrokenPipeError:
                pass
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(1)
        os.close(child_input)
        os.close(child_output)
        self._requests = requests
        self.answers = answers

    def ask(self, request: Body) -> Body:
        try:  # noqa: SIM105 (`suppress` is slow.)
            write(self._requests, encode_line(request))
        except BrokenPipeError:
            pass
        return self.receive()

    def receive(self) -> Body:
        """Returns the next answer that the process gives to the router."""
        line = _read_line(self.answers)
        return decode_line(line) if line else {"error": "the node's process exited"}

    def kill(self) -> None:
        """Ends the process without running any of its code."""
        os.kill(self._pid, signal.SIGKILL)
        # Its locks on files must be gone before the node restarts.
        os.waitpid(self._pid, 0)
        for descriptor in self._requests, self.answers:
            private_descriptors.remove(descriptor)
            os.close(descriptor)


def write(descriptor: int, data: bytes) -> None:
    """Writes all of `data`, without a buffer."""
    while data:
        data = data[_write(descriptor, data) :]


def _read_line(descriptor: int) -> bytes:
    """Returns the only line in a pipe, or nothing if the pipe ends first."""
    chunks = []
    while chunk := read(descriptor, CHUNK_BYTES):
        chunks.append(chunk)
        if chunk.endswith(b"\n"):
            return b"".join(chunks)
    return b""


class _Child:
    def __init__(self, role: Role, relay: Relay, to_router: int) -> None:
        for descriptor in private_descriptors:
            os.close(descriptor)
        self._instance = role.instance
        self._relay = relay
        self._to_router = to_router
        self._path = _encode(role.directory)[1:-1].encode()
        _failures.exit_with = self._exit_with
        _guard.enter_node(role.directory)
        tempfile.tempdir = role.directory
        self._handle = role.create_handler()
        _watchdog.enable()

    def serve(self, from_router: int) -> None:
        inbox = self._relay.inboxes.get(self._instance)
        sources = [from_router, inbox.reader] if inbox else [from_router]
        while True:
            if inbox and from_router not in _real_select(sources, (), ())[0]:
                self._take_turn(inbox)
            elif line := _read_line(from_router):
                answer = _watchdog.run_step(self._handle, decode_line(line))
                write(self._to_router, self._encode(answer))
            else:
                return

    def _take_turn(self, inbox: Inbox) -> None:
        """Answers concord directly, until a request needs another process."""
        relay = self._relay
        chunk = read(inbox.reader, CHUNK_BYTES)
        recipient = inbox
        while recipient is inbox:
            request = decode_line(chunk)
            if request.get("instance") != self._instance or not is_ordinary(request):
                recipient = relay.router
                break
            answer = _watchdog.run_step(self._handle, request)
            if not _ENDINGS.isdisjoint(answer):
                self._exit_with(answer)
            write(relay.answers, self._encode(answer))
            # After a blank line, the router finds the end of the input itself.
            chunk = read(relay.requests, CHUNK_BYTES) or b"\n"
            recipient = relay.guess_inbox(chunk)
        _write(recipient.writer, chunk)

    def _exit_with(self, answer: Body) -> NoReturn:
        """Gives the last answer to the router, and with it the turn."""
        try:
            write(self._to_router, self._encode(answer))
        finally:
            os._exit(0)

    def _encode(self, answer: Body) -> bytes:
        """Encodes an answer without the path of the directory, which differs between processes."""
        line = encode_line(answer)
        if line.find(self._path) < 0:
            return line
        hidden = decode_line(line.replace(self._path, os.curdir.encode()))
        # Network traffic keeps the path, because its framing may count bytes.
        traffic = {name: answer[name] for name in ("sends", "connections") if name in answer}
        return encode_line(hidden | traffic)
