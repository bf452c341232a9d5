"""Tracks the calls of `gather`, `wait` and `as_completed`, which retrieve exceptions late."""

from __future__ import annotations

import asyncio
import weakref
from collections.abc import Collection, Iterable
from typing import Any

_tasks: Any = asyncio.tasks
_wait, _as_completed = _tasks._wait, _tasks.as_completed
_init_gathering = _tasks._GatheringFuture.__init__

# A key is the future of `gather`, the coroutine of `wait` or the iterator of `as_completed`.
_futures = weakref.WeakKeyDictionary[object, Collection[asyncio.Future[Any]]]()


def is_awaited(future: asyncio.Future[Any]) -> bool:
    """Returns whether an unfinished call may still retrieve the exception of this future."""
    return any(
        future in futures and not (isinstance(waiter, asyncio.Future) and waiter.done())
        for waiter, futures in _futures.items()
    )


def _track_gathering(self: asyncio.Future[Any], children: Any, **options: object) -> None:
    _init_gathering(self, children, **options)
    _futures[self] = children


def _track_wait(futures: Any, *arguments: object) -> object:
    coroutine = _wait(futures, *arguments)
    _futures[coroutine] = futures
    return coroutine


def _track_as_completed(fs: Iterable[Any], **options: object) -> object:
    futures = [asyncio.ensure_future(it) for it in set(fs)]
    iterator = _as_completed(futures, **options)
    _futures[iterator] = futures
    return iterator


def install() -> None:
    _tasks._GatheringFuture.__init__ = _track_gathering
    _tasks._wait = _track_wait
    for module in asyncio, _tasks:
        vars(module).update(as_completed=_track_as_completed)
