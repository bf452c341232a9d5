"""Decides when the exception of a task or a job counts as unhandled.

asyncio reports it only when the task is destroyed, which never happens if the program keeps it.
Here it also counts after a grace period, unless a coroutine, a timer or the handler of a later
request can still retrieve it. That is only an estimate, so such an exception is *deferred*:
concord warns of it unless some walk handles it. The same applies where asyncio reports nothing: to
a failed task that is cancelled, and to the future of an executor's `submit`.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import functools
import gc
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from . import _waiters
from ._failures import leaves, origin
from ._loop import loop

# The period ends at the first of these limits. With a fast tick, a walk never reaches the time.
_GRACE_SECONDS = 60
_GRACE_STEPS = 200
_GRACE = f"{_GRACE_SECONDS} s or {_GRACE_STEPS} steps"

RESTRICTION = (
    f"a kept task's exception counts after {_GRACE}, unless a request, timer or coroutine may "
    "still retrieve it, which gives a warning if no walk does"
)

_set_exception = asyncio.Future.set_exception
_set_job_exception = concurrent.futures.Future.set_exception

notes: dict[str, list[str]] = {}
"""The fields `deferred` and `handled` of this step's answer."""


@dataclass
class _Failure:
    """An exception that nothing has retrieved. Its future has it in the attribute `_failure`."""

    reference: weakref.ref[Any]
    origin: str = ""
    """The text by which concord identifies the exception, once that has outlasted its step."""
    blocker: asyncio.Future[Any] | None = None
    """The future after which a coroutine may go on to await the failed one."""
    grace: asyncio.TimerHandle | None = None
    steps_left: int = _GRACE_STEPS
    is_retrieved: bool = False
    is_deferred: bool = False
    is_gathered: bool = False
    """Whether a pending `gather` or `wait` had the future at the end of the last step."""
    awaits_request: bool = False
    """Whether a later request may retrieve the exception, for which there is no time limit."""

    def is_excused(self, future: asyncio.Future[Any], app: object) -> bool:
        """Counts one step, and returns whether the program may still retrieve the exception."""
        if self.is_gathered != _waiters.is_awaited(future):
            self.is_gathered = not self.is_gathered
            self.cancel_grace()
        if not loop.has_machine:
            return self.is_gathered
        is_blocked = self.blocker is not None and not self.blocker.done()
        if is_blocked or self.awaits_request or self.is_gathered and self.is_deferred:
            return True
        if self.grace is None:
            self._start_grace()
            return True
        self.steps_left -= 1
        if self.steps_left > 0:
            return True
        self.cancel_grace()
        # The search is slow, and most exceptions are retrieved within the grace period.
        if not (self.is_gathered or self._find_excuse(future, app)):
            return False
        self.defer()
        return True

    def defer(self) -> None:
        if not (self.is_deferred or self.is_retrieved):
            self.is_deferred = True
            self._note("deferred")

    def retrieve(self) -> None:
        self.is_retrieved = True
        self._note("handled")

    def cancel_grace(self) -> None:
        if self.grace is not None:
            self.grace.cancel()
        self.grace = None

    def _note(self, field: str) -> None:
        if self.origin and loop.has_machine:
            notes.setdefault(field, []).append(self.origin)

    def _start_grace(self) -> None:
        self.steps_left = _GRACE_STEPS
        self.grace = loop.call_after(_GRACE_SECONDS, self._end_grace, "unawaited")

    def _end_grace(self) -> None:
        self.steps_left = 0

    def _find_excuse(self, future: asyncio.Future[Any], app: object) -> bool:
        self.blocker = _waiters.find_blocker(future, app)
        if self.blocker is not None:
            return True
        has_timer = _waiters.is_retrieved_by_timer(future, loop._scheduled)
        if has_timer or _waiters.is_awaited_by_generator(future, loop._asyncgens):
            self._start_grace()
            return True
        self.awaits_request = _waiters.is_awaited_by_handler(future, app)
        return self.awaits_request


# The failures of earlier steps that the program may still retrieve.
_pending: list[_Failure] = []
# The exceptions whose grace period has ended.
_overdue: list[BaseException] = []


def take(tolerated: tuple[type[BaseException], ...], app: object) -> BaseException | None:
    """Ends a step, and returns an exception that the program has not handled."""
    if not (loop.assertions or loop.failures or _pending):
        return None
    errors = [leaf for error, _ in loop.assertions for leaf in _assertions(error)]
    loop.assertions.clear()
    known = len(_pending)
    errors += _take_failures(tolerated)
    if loop.has_machine and len(_pending) > known:
        # A traceback often leads back to its task, which the program has dropped all the same.
        gc.collect()
        errors += _take_failures(tolerated)
    errors += _take_overdue(app)
    loop.drop_cancelled_timers()
    members = (leaf for error in errors for leaf in leaves(error))
    return next((leaf for leaf in members if not isinstance(leaf, tolerated)), None)


def explain(error: BaseException) -> str:
    """Returns the lines that follow the report of an unhandled exception."""
    advice = "\nif a task may fail like this, see `tolerate` of `run`"
    if loop.has_machine and any(error is overdue for overdue in _overdue):
        return (
            f"\nthe program keeps the failed task, but has not retrieved its exception for {_GRACE}"
            f"\nconcord found no later `await` of the task before a shutdown, "
            f"but can miss an indirect one{advice}"
        )
    return advice


def _take_failures(tolerated: tuple[type[BaseException], ...]) -> list[BaseException]:
    """Returns the loop's exceptions, and starts to watch its failed futures."""
    failures: list[Any] = loop.failures
    loop.failures = []
    errors = []
    for future in failures:
        if isinstance(future, BaseException):
            errors.append(future)
            continue
        failure = vars(future).get("_failure")
        if failure is None:
            continue
        error = future._exception
        if all(isinstance(leaf, tolerated) for leaf in leaves(error)):
            future.exception()
            continue
        failure.origin = origin(error, getattr(future, "_creators", ()))
        if not getattr(future, "_log_traceback", False):
            failure.defer()
        elif loop.has_machine or _waiters.is_awaited(future):
            loop.watch(future)
            _pending.append(failure)
        else:
            errors.append(error)
    return errors


def _take_overdue(app: object) -> list[BaseException]:
    errors = []
    pending = []
    for failure in _pending:
        future = failure.reference()
        if future is None or not future._log_traceback:
            failure.cancel_grace()
            failure.defer()
        elif failure.is_excused(future, app):
            pending.append(failure)
        elif error := future.exception():
            _overdue.extend(leaves(error))
            errors.append(error)
    _pending[:] = pending
    return errors


def _record_failure(self: asyncio.Future[Any], exception: Any) -> None:
    # A group raises its tasks' assertions again, but without extending their tracebacks.
    may_be_dropped = _assertions(exception) and not _is_in_task_group(self)
    _set_exception(self, exception)
    # The result of `gather` takes over the exceptions of its tasks.
    is_gathering = type(self).__name__ == "_GatheringFuture"
    if isinstance(self, asyncio.Task) or is_gathering or loop.is_watched(self):
        vars(self)["_failure"] = _Failure(weakref.ref(self))
        loop.failures.append(self)
        if may_be_dropped:
            loop.assertions.append((exception, exception.__traceback__))


def _record_job_failure(self: Any, exception: BaseException | None) -> None:
    # A callback may retrieve the exception while it is being set.
    vars(self)["_failure"] = _Failure(weakref.ref(self))
    # The worker may pause before it tells the loop, so the failure is recorded only afterwards.
    _set_job_exception(self, exception)
    if exception is not None and _assertions(exception):
        loop.assertions.append((exception, exception.__traceback__))
    # `run_in_executor` passes the exception on to a future of its own.
    if exception is not None and not _has_callback(self._done_callbacks, "_chain_future."):
        loop.failures.append(self)


def _retrieving(method: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps `result` or `exception`. asyncio's own flag would not tell them from `cancel`."""

    @functools.wraps(method)
    def retrieve(self: object, *arguments: object, **options: object) -> Any:
        try:
            return method(self, *arguments, **options)
        finally:
            # The future of a job may fail during the call.
            if "_failure" in vars(self):
                vars(self).pop("_failure").retrieve()
            # The traceback would otherwise keep the future alive.
            del self

    return retrieve


def _assertions(error: BaseException) -> list[BaseException]:
    return [leaf for leaf in leaves(error) if isinstance(leaf, AssertionError)]


def _is_in_task_group(future: Any) -> bool:
    """Returns whether a `TaskGroup` of asyncio or of a library, such as anyio, awaits a task."""
    return _has_callback([callback for callback, _ in future._callbacks], "TaskGroup.")


def _has_callback(callbacks: list[object], prefix: str) -> bool:
    return any(getattr(callback, "__qualname__", "").startswith(prefix) for callback in callbacks)


def install() -> None:
    asyncio.Future.set_exception = _record_failure  # type: ignore[method-assign]
    concurrent.futures.Future.set_exception = _record_job_failure  # type: ignore[method-assign]
    for kind in asyncio.Future, concurrent.futures.Future:
        for name in "result", "exception":
            setattr(kind, name, _retrieving(getattr(kind, name)))
