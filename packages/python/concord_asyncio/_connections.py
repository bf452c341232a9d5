"""The ends of TCP connections, which translate between bytes and concord's segments."""

from __future__ import annotations

import errno
import functools
import itertools
import os
from collections.abc import Callable

from concord_node import Body, _random

from . import _addresses, _crashes, _wire

# One in this many segments arrives in two parts.
_SPLIT_ODDS = 8

# Every read that would block has an error, and the C library looks for a translation each time.
_describe_error = functools.cache(os.strerror)

_commands: list[Body] = []
_ends: dict[int, Connection] = {}
# The `write` command of this step, for each end that has written in it.
_writes: dict[int, Body] = {}


def os_error(code: int) -> OSError:
    return OSError(code, _describe_error(code))


def take_commands() -> list[Body]:
    """Returns the commands of this step, and starts the next step."""
    commands = _commands.copy()
    _commands.clear()
    _writes.clear()
    return commands


def find(number: int) -> Connection | None:
    """Returns the unreleased end with this number."""
    return _ends.get(number)


class Stream:
    """One end of a byte stream. The errors are those of Linux."""

    def __init__(self) -> None:
        self.unread = bytearray()
        self.is_connected = True
        self.has_ended = False
        self.is_shut_down = False
        self.is_broken = False
        # The next operation reports this error, and clears it.
        self.error = 0

    def take_error(self) -> int:
        error, self.error = self.error, 0
        return error

    def read(self, size: int, peek: bool) -> bytes | None:
        """Returns None if a read has to wait."""
        if self.unread or size == 0:
            data = bytes(self.unread[:size])
            if not peek:
                del self.unread[:size]
            return data
        if self.error and not self.has_ended:
            raise os_error(self.take_error())
        return b"" if self.has_ended or self.is_broken else None

    def write(self, data: bytes) -> None:
        if self.is_broken or self.is_shut_down:
            raise os_error(self.take_error() or errno.EPIPE)
        if not self.is_connected:
            raise os_error(errno.EAGAIN)
        if data:
            self._transmit(data)

    def shutdown(self) -> None:
        if self.is_broken:
            raise os_error(errno.ENOTCONN)
        if not self.is_shut_down:
            self.is_shut_down = True
            self._transmit_end()

    def keep_alive(self) -> None:
        """Asks to learn of a break, even without writing."""

    def close(self, abort: bool) -> None:
        raise NotImplementedError

    def _transmit(self, data: bytes) -> None:
        raise NotImplementedError

    def _transmit_end(self) -> None:
        raise NotImplementedError


class LocalStream(Stream):
    """One end of a socket pair, which never leaves its node."""

    def __init__(self, peer: LocalStream | None = None) -> None:
        super().__init__()
        self.peer: LocalStream = peer or LocalStream(self)

    def close(self, abort: bool) -> None:
        self.peer.has_ended = self.peer.is_shut_down = True

    def _transmit(self, data: bytes) -> None:
        self.peer.unread += data

    def _transmit_end(self) -> None:
        self.peer.has_ended = True


class Connection(Stream):
    """One end of a connection of concord."""

    def __init__(self, number: int, node: int) -> None:
        super().__init__()
        self._number = number
        self._is_remote = node != _addresses.own_node
        self._has_written = False
        self._keeps_alive = False
        self._peer = _addresses.name_of(node)
        # The second part of a split segment, and the function that cancels its timer.
        self._tail = b""
        self._cancel_timer: Callable[[], None] = lambda: None
        _ends[number] = self

    @classmethod
    def open(cls, node: int, port: int) -> Connection:
        end = cls(next(number for number in itertools.count(0, 2) if number not in _ends), node)
        end.is_connected = False
        end._signal("connecting", "connect", to=node, port=port)
        return end

    def apply(self, event: Body, delay: Callable[[Callable[[], None]], Callable[[], None]]) -> None:
        """Applies an input. `delay` schedules a function, and returns the one that cancels it."""
        self._cancel_timer()
        self._deliver_tail()
        if event["type"] == "connected":
            self.is_connected = True
        elif event["type"] == "end":
            self.has_ended = True
        elif event["type"] == "reset":
            self._release()
            self.error = self._error_of(event)
        else:
            data, seed = _wire.decode(event["body"]), event.get("seed", 0)
            if _random(seed, 0) % _SPLIT_ODDS == 0:
                cut = _random(seed, 1) % len(data)
                data, self._tail = data[:cut], data[cut:]
                self._cancel_timer = delay(self._deliver_tail)
            self.unread += data

    def keep_alive(self) -> None:
        if not self._keeps_alive and not self.is_broken:
            self._keeps_alive = True
            self._command("keepalive")

    def close(self, abort: bool) -> None:
        self._cancel_timer()
        if not self.is_broken:
            kind = "reset" if abort or self.unread or self._tail else "close"
            self._signal("closing a connection", kind)
            self._release()

    def _error_of(self, reset: Body) -> int:
        if not self.is_connected:
            return errno.ECONNREFUSED if reset.get("refused") else errno.ETIMEDOUT
        # Only retransmissions and keepalive probes time out, and the own machine always answers.
        if reset.get("timed_out") and self._is_remote and (self._has_written or self._keeps_alive):
            return errno.ETIMEDOUT
        return errno.EPIPE if self.has_ended else errno.ECONNRESET

    def _deliver_tail(self) -> None:
        self.unread += self._tail
        self._tail = b""

    def _transmit(self, data: bytes) -> None:
        self._has_written = True
        _crashes.point()
        _crashes.point_inside(data, range(1, len(data)), self._append, self._peer)
        self._append(data)
        _crashes.done(f"after writing to {self._peer}")

    def _append(self, data: bytes) -> None:
        if self._number not in _writes:
            _writes[self._number] = self._command("write", body="")
        _writes[self._number]["body"] += _wire.encode(data)

    def _transmit_end(self) -> None:
        self._signal("closing a connection", "shutdown")

    def _signal(self, action: str, kind: str, **fields: object) -> None:
        """Gives a command without data that the other end can notice."""
        _crashes.point()
        self._command(kind, **fields)
        _crashes.done(f"after {action} to {self._peer}")

    def _release(self) -> None:
        self.is_broken = True
        del _ends[self._number]
        # A new connection may take the number in this step.
        _writes.pop(self._number, None)

    def _command(self, kind: str, **fields: object) -> Body:
        command = {"type": kind, "connection": self._number, **fields}
        _commands.append(command)
        return command
