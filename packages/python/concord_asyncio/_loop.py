"""asyncio's own selector loop, which runs in steps and leaves its timers to concord."""

from __future__ import annotations

import asyncio
import functools
import heapq
import itertools
import re
import select
import selectors
import socket
import sys
import threading
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any

from concord_node import _random

from . import _clock, _polling
from ._failures import is_user_code, refusal, refuse, stack
from ._patch import replace

# A step may run this many rounds of ready callbacks.
_MAX_ROUNDS = 20_000
# concord's longest duration is ten years. A timer beyond it never fires.
_MAX_MILLISECONDS = 10 * 365 * 24 * 3600 * 1000
# One in this many timers is late.
_LATE_ODDS = 4
_NOT_IN_WORD = re.compile(r"\W", re.ASCII)
# Names such as `<lambda>`, `__aenter__` or a library's `sleep` say less than that of the caller.
_VAGUE_NAME = re.compile(r"<.*>|__.*__|sleep")
_SECOND_RUN = "running an event loop", "await the coroutine in `start`"


class _Timer(asyncio.TimerHandle):
    __slots__ = ("serial", "name", "wake_time", "milliseconds")
    _when: float
    serial: int
    name: str
    # The loop wakes at this time, and then runs all timers that are due.
    wake_time: float
    milliseconds: float

    def __lt__(self, other: Any) -> bool:
        # A real clock advances between two calls, so equal delays end in the order of the calls.
        return (self._when, self.serial) < (other._when, other.serial)


class _Selector(selectors.PollSelector):
    _fd_to_key: dict[int, selectors.SelectorKey]

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        ready = []
        for descriptor, key in self._fd_to_key.items():
            events = _polling.events_of(descriptor)
            # An error wakes both the reader and the writer.
            readable = selectors.EVENT_READ if events & ~select.POLLOUT else 0
            writable = selectors.EVENT_WRITE if events & ~select.POLLIN else 0
            if mask := (readable | writable) & key.events:
                ready.append((key, mask))
        return ready


class Loop(asyncio.selector_events.BaseSelectorEventLoop):
    """The event loop of a node."""

    _ready: deque[asyncio.Handle]
    _scheduled: list[_Timer]
    _selector: _Selector
    _process_events: Callable[[object], None]
    _asyncgens: Iterable[object]
    _asyncgen_firstiter_hook: Callable[[object], None]
    _asyncgen_finalizer_hook: Callable[[object], None]

    time = staticmethod(_clock.monotonic)

    def __init__(self) -> None:
        super().__init__(_Selector())
        self._serial = 0
        self._max_lateness = 0.0
        # The seed of the runtime's own random decisions in this incarnation.
        self.seed = 0
        # This is false for a counterexample of an earlier release, which needs the earlier rules.
        self.has_machine = False
        # The exceptions to report after this step, and the failed tasks that may be unhandled.
        self.failures: list[BaseException | asyncio.Future[Any]] = []
        # The assertions, or groups with one, that no task has caught in this step, with tracebacks.
        self.assertions: list[tuple[BaseException, object]] = []

    def enter(self) -> None:
        """Makes this the running loop for the rest of the process."""
        self._thread_id = threading.get_ident()
        asyncio.set_event_loop(self)
        asyncio._set_running_loop(self)
        sys.set_asyncgen_hooks(self._asyncgen_firstiter_hook, self._asyncgen_finalizer_hook)

    def configure(self, settings: dict[str, Any], seed: int) -> None:
        """Applies the field `machine` of the protocol, and the seed of this start."""
        self.has_machine = bool(settings)
        self._max_lateness = settings.get("max_lateness", 0) / 1000
        self.seed = seed

    def run_until_idle(self) -> None:
        """Runs until every task waits. A round has the order of asyncio's `_run_once`."""
        ready = self._ready
        scheduled = self._scheduled
        for _ in range(_MAX_ROUNDS):
            if events := self._selector.select():
                self._process_events(events)
            while scheduled and scheduled[0]._when <= _clock.now:
                ready.append(heapq.heappop(scheduled))
            if not ready:
                self.drop_cancelled_timers()
                return
            for _ in range(len(ready)):
                handle = ready.popleft()
                if not handle._cancelled:
                    handle._run()
                    if self.assertions:
                        self._forget_caught_assertions(handle)
            # The handle may hold the last reference to a socket, which must close in this step.
            del handle
        # A real loop would go on, and its timers would fire, so this is no fault of the program.
        refuse(f"busy waiting in {self._busy_task()}", "wait for an event, or sleep longer than 0")

    def _forget_caught_assertions(self, handle: Any) -> None:
        """Forgets the assertions that a task has raised again. If it fails, they are added anew."""
        # A callback raises one only to log it, as with `task.result()`.
        is_task = isinstance(getattr(handle._callback, "__self__", None), asyncio.Task)
        may_catch = is_task or not self.has_machine
        self.assertions = [
            (error, error.__traceback__)
            for error, traceback in self.assertions
            if error.__traceback__ is traceback or not may_catch
        ]

    def create_task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        task = super().create_task(coro, **options)
        # Tasks with different roles can fail on one line, and be created by one helper.
        frames = stack(skipped_packages=(__package__, "asyncio"))
        lines = ((code.co_filename, frame.f_lineno) for frame, code in frames)
        own = (line for line in lines if is_user_code(line[0]))
        vars(task)["_creators"] = list(itertools.islice(own, 2))
        return task

    def watch(self, future: asyncio.Future[Any]) -> None:
        """Makes it a failure if nothing retrieves the exception of this future."""
        # A weak set would lose the future before its destructor runs.
        vars(future)["_is_watched"] = True

    def is_watched(self, future: object) -> bool:
        return hasattr(future, "_is_watched")

    def timers(self) -> dict[str, float]:
        """Returns the whole duration of each pending timer, by name."""
        return {
            timer.name: timer.milliseconds
            for timer in self._scheduled
            if timer.milliseconds <= _MAX_MILLISECONDS
        }

    def expire(self, name: str) -> None:
        """Advances the clock to a timer's deadline, which concord may not have reached."""
        for timer in self._scheduled:
            if timer.name == name:
                _clock.advance(timer.wake_time)

    def hold_segment(self, deliver: Callable[[], None]) -> Callable[[], None]:
        """Delays the second part of a segment. Returns the function that cancels the timer."""
        return self.call_after(0.001, deliver, "segment").cancel

    def call_after(self, delay: float, callback: Callable[[], None], word: str) -> _Timer:
        """Sets a timer of the runtime, which is never late. `word` begins its name."""
        return self._schedule(_Timer(_clock.now + delay, callback, (), self), word, 0.0)

    def call_at(  # type: ignore[override]
        self, when: float, callback: Callable[..., object], *args: Any, context: Any = None
    ) -> asyncio.TimerHandle:
        timer = _Timer(when, callback, args, self, context)
        return self._schedule(timer, _owner(callback), self._lateness())

    def call_later(  # type: ignore[override]
        self, delay: float, callback: Callable[..., object], *args: Any, context: Any = None
    ) -> asyncio.TimerHandle:
        # Only an import has to read the clock, so that the nodes keep its origin.
        now = _clock.now if self.has_machine else self.time()
        return self.call_at(now + delay, callback, *args, context=context)

    def _lateness(self) -> float:
        # It depends on the timer's name and not on its step, which shrinking may replace.
        bits = _random(self.seed, self._serial)
        return self._max_lateness * bits / 2**32 if bits % _LATE_ODDS == 0 else 0.0

    def _schedule(self, timer: _Timer, word: str, lateness: float) -> _Timer:
        self._serial += 1
        timer.serial, timer.name = self._serial, f"{word}:{self._serial}"
        timer.wake_time = timer._when + lateness
        # The duration includes the time that this step has taken, so concord's clock catches up.
        timer.milliseconds = round((timer.wake_time - _clock.step_time) * 1000, 3)
        heapq.heappush(self._scheduled, timer)
        return timer

    def drop_cancelled_timers(self) -> None:
        pending = [timer for timer in self._scheduled if not timer._cancelled]
        if len(pending) < len(self._scheduled):
            heapq.heapify(pending)
            self._scheduled = pending

    def _busy_task(self) -> str:
        for handle in [*self._ready, *self._scheduled]:
            callback = handle._callback  # type: ignore[attr-defined]
            task = getattr(callback, "__self__", None)
            coroutine = task.get_coro() if isinstance(task, asyncio.Task) else None
            names = [_user_name(callback)]
            while hasattr(coroutine, "cr_code"):
                names.append(_user_name(coroutine))
                coroutine = coroutine.cr_await  # type: ignore[union-attr]
            if name := next(filter(None, reversed(names)), None):
                return f"`{name}`"
        return "a task"

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        # The program's own handler is never called, since it could only hide a failure.
        future = context.get("future")
        if "exception" in context and (future is None or self.is_watched(future)):
            self.failures.append(context["exception"])

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:
        await asyncio.sleep(0)
        return socket.getaddrinfo(host, port, **options)

    async def getnameinfo(self, sockaddr: Any, flags: int = 0) -> Any:
        await asyncio.sleep(0)
        return socket.getnameinfo(sockaddr, flags)

    def add_signal_handler(self, sig: int, callback: object, *args: object) -> None:
        pass

    def remove_signal_handler(self, sig: int) -> bool:
        return True

    def _make_self_pipe(self) -> None:
        """This loop never sleeps, so nothing has to wake it."""

    def _write_to_self(self) -> None:
        pass

    def __del__(self) -> None:
        """This loop ends with its process."""

    def run_in_executor(self, executor: Any, func: Callable[..., Any], *args: Any) -> Any:  # type: ignore[override]
        future = super().run_in_executor(executor, func, *args)
        self.watch(future)
        return future

    subprocess_exec = subprocess_shell = refusal("a subprocess")
    create_unix_connection = create_unix_server = refusal("a Unix socket", "use TCP")
    connect_read_pipe = connect_write_pipe = refusal("a pipe transport")
    stop = close = refusal("stopping the event loop")


def _user_name(function: Any) -> str | None:
    """Returns the name of a function or a coroutine, unless it is part of Python or the runtime."""
    while isinstance(function, functools.partial):
        function = function.func
    code = getattr(function, "__code__", None) or getattr(function, "cr_code", None)
    return _timer_word(code.co_name, code.co_filename) if code else None


@functools.cache
def _timer_word(name: str, file: str) -> str | None:
    if _VAGUE_NAME.fullmatch(name) or not is_user_code(file):
        return None
    return _NOT_IN_WORD.sub("_", name.lstrip("_"))


def _owner(callback: object) -> str:
    """Names a timer after its callback, or else after the function that sets it."""
    if word := _user_name(callback):
        return word
    for _, code in stack(skipped_packages=(__package__, "asyncio")):
        if word := _timer_word(code.co_name, code.co_filename):
            return word
    return "timeout"


loop = Loop()


def install() -> None:
    for name in "run_forever", "run_until_complete":
        setattr(asyncio.BaseEventLoop, name, refusal(*_SECOND_RUN))
    replace(asyncio, run=refusal("asyncio.run", _SECOND_RUN[1]), new_event_loop=lambda: loop)
    if sys.version_info >= (3, 11):  # noqa: UP036 (The package supports 3.10.)
        asyncio.Runner.run = refusal(*_SECOND_RUN)  # type: ignore[method-assign]
    # A module may get the loop while it is imported. Each node then inherits a copy.
    asyncio.set_event_loop(loop)
