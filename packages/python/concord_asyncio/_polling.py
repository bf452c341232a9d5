"""`select`, `poll` and `epoll` for virtual sockets. They cannot wait."""

from __future__ import annotations

import errno
import importlib
import select
import selectors
from collections.abc import Iterable
from typing import Any

from ._connections import os_error
from ._failures import refuse
from ._patch import replace
from ._sockets import FIRST_DESCRIPTOR, by_descriptor

_ALWAYS_REPORTED = select.POLLERR | select.POLLHUP | select.POLLNVAL
_EDGE_OR_ONESHOT = 0b11 << 30

_real_select = select.select


def _descriptor(file: Any) -> int:
    return file if isinstance(file, int) else int(file.fileno())


def events_of(descriptor: int) -> int:
    """Returns the events that `poll` reports for a descriptor."""
    if descriptor >= FIRST_DESCRIPTOR:
        socket = by_descriptor.get(descriptor)
        return select.POLLNVAL if socket is None else socket.poll_events()
    # This is a file or a pipe, to which only this node writes.
    readable, writable, _ = _real_select([descriptor], [descriptor], [], 0)
    return (select.POLLIN if readable else 0) | (select.POLLOUT if writable else 0)


def _require_no_wait(name: str, timeout: float | None) -> None:
    # The timeout decides, and not the events, so that the first call is already refused.
    if timeout != 0:
        refuse(f"a blocking {name}", "poll with the timeout 0, and `await asyncio.sleep`")


def _select(
    readers: Iterable[Any], writers: Iterable[Any], _: object, timeout: float | None = None
) -> tuple[list[Any], list[Any], list[Any]]:
    _require_no_wait("select", timeout)
    return _having(select.POLLIN, readers), _having(select.POLLOUT, writers), []


def _having(event: int, files: Iterable[Any]) -> list[Any]:
    ready = []
    for file in files:
        events = events_of(_descriptor(file))
        if events & select.POLLNVAL:
            raise os_error(errno.EBADF)
        if events & (event | select.POLLERR):
            ready.append(file)
    return ready


class Poll:
    """Has the methods of the result of `select.poll`."""

    def __init__(self) -> None:
        self._masks: dict[int, int] = {}

    def register(self, fd: Any, eventmask: int = select.POLLIN | select.POLLOUT) -> None:
        if eventmask & _EDGE_OR_ONESHOT:
            refuse("an edge-triggered or one-shot epoll")
        self._masks[_descriptor(fd)] = eventmask | _ALWAYS_REPORTED

    modify = register

    def unregister(self, fd: Any) -> None:
        del self._masks[_descriptor(fd)]

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        _require_no_wait("poll", timeout)
        return [(fd, it) for fd, mask in self._masks.items() if (it := events_of(fd) & mask)]


class Epoll(Poll):
    """Has the methods of `select.epoll`, which forgets a socket that closes."""

    def __init__(self, sizehint: int = -1, flags: int = 0) -> None:
        super().__init__()

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        return [(fd, events) for fd, events in super().poll(timeout) if events != select.POLLNVAL]

    def close(self) -> None:
        self._masks.clear()


def install() -> None:
    replace(select, select=_select, poll=Poll, epoll=Epoll)
    # Portable code then falls back to `poll`.
    for name in "kqueue", "devpoll":
        vars(select).pop(name, None)
    # It has copied the real functions.
    importlib.reload(selectors)
