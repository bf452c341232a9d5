"""Runs the worker threads of executors, one at a time.

They are real threads, so that a job can sleep or wait in the middle. A callback of the loop hands
control to a worker, which hands it back when it waits. Each job first waits for a timer, and so
runs as a step of its own.
"""

from __future__ import annotations

import _thread
import asyncio
import concurrent.futures
import os
import queue
import signal
import sys
import threading
import time

# These are the real functions, because this module is imported before they are replaced.
from _thread import allocate_lock, get_ident, get_native_id, start_new_thread
from collections.abc import Callable
from os import access
from typing import Any

from concord_node import _random

from . import _addresses, _clock
from ._failures import refusal, refuse
from ._loop import Loop, loop
from ._patch import replace

_EXECUTOR = "concurrent.futures.thread"
# The threads of these modules only run jobs. Others would need preemption to show their bugs.
_POOLS = (_EXECUTOR, "asyncio.base_events", "anyio._backends._asyncio", "aiosqlite.core")
_MAX_USUAL_MICROSECONDS = 2000
_MAX_SLOW_MICROSECONDS = 100_000
_SLOW_ODDS = 8
# A worker is delayed at one in this many wake-ups and reports. More would only lengthen the walks.
_DELAY_ODDS = 4
# The default size of an executor depends on this number.
_PROCESSORS = 4
_MAIN_IDENT = get_ident()

_refuse_thread = refusal("a thread", "use `asyncio.to_thread` or a `ThreadPoolExecutor`")
_threading: Any = threading
_claim = concurrent.futures.Future.set_running_or_notify_cancel
_call_soon_threadsafe: Any = Loop.call_soon_threadsafe

# The worker that has control, or None if the loop's thread has it.
_current: _Worker | None = None
# The workers that wait only for a processor.
_runnable: list[_Worker] = []
_started = 0
_draws = 0


class Lock:
    """Has the methods of `threading.Lock`, on which conditions, events and queues are built."""

    __slots__ = ("_is_locked", "_waiters", "__weakref__")

    def __init__(self) -> None:
        self._is_locked = False
        self._waiters: list[_Worker] = []

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._is_locked:
            if not blocking or timeout == 0:
                return False
            if _current is not None:
                return self._wait(_current, timeout)
            self._block_loop()
        self._is_locked = True
        return True

    def release(self, *_: object) -> None:
        if not self._is_locked:
            raise RuntimeError("release unlocked lock")
        if self._waiters:
            self._waiters.pop(0).wake()
        else:
            self._is_locked = False

    def locked(self) -> bool:
        return self._is_locked

    __enter__ = acquire
    __exit__ = release
    _at_fork_reinit = __init__

    def _wait(self, worker: _Worker, timeout: float) -> bool:
        self._waiters.append(worker)
        worker.wait(timeout)
        if worker in self._waiters:
            self._waiters.remove(worker)
            return False
        return True

    def _block_loop(self) -> None:
        # No time can pass inside a step, so only the workers that do not sleep can end this wait.
        while self._is_locked:
            if not _runnable:
                refuse("waiting for a thread", "it blocks the event loop, so await the job instead")
            _runnable[_draw(len(_runnable))].resume()


class _Worker:
    def __init__(self, thread: Any, pool: str) -> None:
        self.thread = thread
        self.pool = pool
        # This lock is held until the thread ends.
        self.alive = Lock()
        self.alive.acquire()
        self._has_ended = False
        self._native_id = 0
        self._resumption: asyncio.Handle | None = None
        self._resumed = allocate_lock()
        self._resumed.acquire()
        self._suspended = allocate_lock()
        self._suspended.acquire()

    def wake(self) -> None:
        """Makes this worker runnable."""
        self._unschedule()
        _runnable.append(self)
        if _draw(_DELAY_ODDS) == 0:
            self._resumption = loop.call_after(_latency(), self.resume, "job")
        else:
            self._resumption = loop.call_soon(self.resume)

    def resume(self) -> None:
        """Runs this worker until it waits or ends. Only the loop's thread calls this."""
        global _current
        self._unschedule()
        _current = self
        if self._native_id:
            self._resumed.release()
        else:
            start_new_thread(self._run, ())
        self._suspended.acquire()
        if self._has_ended:
            # The destructors of thread-local data still run, and must not overlap with the loop.
            while access(f"/proc/self/task/{self._native_id}", os.F_OK):
                os.sched_yield()
            del _threading._active[self.thread.ident]
            self.alive.release()
        _current = None

    def pause(self) -> None:
        """Continues in a later step."""
        _runnable.append(self)
        self._resumption = loop.call_after(_latency(), self.resume, "job")
        self.wait(-1)

    def wait(self, timeout: float) -> None:
        """Hands control back until `wake`, or until the timeout unless that is negative."""
        if timeout >= 0:
            self._resumption = loop.call_later(timeout, self.resume)
        self._suspended.release()
        self._resumed.acquire()

    def _unschedule(self) -> None:
        if self._resumption is not None:
            self._resumption.cancel()
        if self in _runnable:
            _runnable.remove(self)

    def _run(self) -> None:
        # The watchdog's signals must interrupt the main thread, which alone runs their handlers.
        signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGALRM, signal.SIGVTALRM))
        self._native_id = get_native_id()
        try:
            self.thread.run()
        except BaseException as error:
            loop.call_exception_handler({"exception": error})
        self._has_ended = True
        self._suspended.release()


def _draw(count: int) -> int:
    """Returns a number below `count`. The loop's timers use the positive indices."""
    global _draws
    _draws += 1
    return _random(loop.seed, -_draws) % count


def _latency() -> float:
    maximum = _MAX_SLOW_MICROSECONDS if _draw(_SLOW_ODDS) == 0 else _MAX_USUAL_MICROSECONDS
    return (maximum - _draw(maximum * 9 // 10)) / 1e6


def _start(thread: Any) -> None:
    global _started
    pool = sys._getframe(1).f_globals.get("__name__")
    if pool not in _POOLS:
        _refuse_thread()
    _addresses.require_node("a job of an executor")
    if thread._started.is_set():
        raise RuntimeError("threads can only be started once")
    _started += 1
    # A real identifier is an address, which differs between processes.
    thread._ident = _started
    _threading._active[_started] = thread
    thread._started.set()
    worker = _Worker(thread, pool)
    alive = worker.alive

    def join(timeout: float | None = None) -> None:
        if _current is worker:
            raise RuntimeError("cannot join current thread")
        if alive.acquire(timeout=-1 if timeout is None else max(timeout, 0)):
            alive.release()

    vars(thread).update(join=join, is_alive=alive.locked)
    worker.wake()


def _sleep(seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    if _current is None:
        if seconds > 0:
            refuse("time.sleep", "use `await asyncio.sleep`")
    elif seconds > 0:
        _current.wait(seconds)
    else:
        _current.pause()


def _claim_job(self: concurrent.futures.Future[Any]) -> bool:
    # The pause follows the claim, so that a cancellation can come too late to stop the job.
    is_claimed = _claim(self)
    if is_claimed and _current is not None:
        _current.pause()
    return is_claimed


def _pausing(get: Callable[..., object]) -> Callable[..., object]:
    """Wraps the method by which the workers of libraries take their next job from a queue."""

    def get_and_pause(self: object, block: bool = True, timeout: float | None = None) -> object:
        item = get(self, block, timeout)
        if _current is not None and _current.pool != _EXECUTOR:
            _current.pause()
        return item

    return get_and_pause


def _report(*arguments: object, **options: object) -> Any:
    # Other jobs and inputs can come between the effect of a job and the news of it.
    if _current is not None and _draw(_DELAY_ODDS) == 0:
        _current.pause()
    return _call_soon_threadsafe(*arguments, **options)


def install() -> None:
    for name in "start_new", "start_new_thread", "start_joinable_thread":
        replace(_thread, **{name: _refuse_thread})
    replace(time, sleep=_sleep)
    replace(os, cpu_count=lambda: _PROCESSORS, process_cpu_count=lambda: _PROCESSORS)
    replace(threading, get_ident=lambda: _current.thread._ident if _current else _MAIN_IDENT)
    # Without their accelerators, reentrant locks and simple queues are built on `Lock` too.
    vars(threading).update(Lock=Lock, _allocate_lock=Lock, _CRLock=None, _time=_clock.monotonic)
    vars(queue).update(SimpleQueue=vars(queue)["_PySimpleQueue"], time=_clock.monotonic)
    for owner, name, method in (
        (threading.Thread, "start", _start),
        (concurrent.futures.Future, "set_running_or_notify_cancel", _claim_job),
        (queue.Queue, "get", _pausing(queue.Queue.get)),
        (queue.SimpleQueue, "get", _pausing(queue.SimpleQueue.get)),
        (Loop, "call_soon_threadsafe", _report),
    ):
        setattr(owner, name, method)
