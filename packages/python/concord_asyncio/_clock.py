"""The virtual clock, under all the names of the standard library."""

from __future__ import annotations

import datetime
import os
import time
from collections.abc import Callable
from typing import Any

from ._patch import replace, replace_in_builtin

# Programs use 0 for "long ago", so the monotonic clock must not start there.
_BOOT = 100_000.0
# The wall clock starts at 2024-01-01T00:00:00Z.
_EPOCH = 1_704_067_200.0

_now = _BOOT

is_read = False
"""Whether any clock has been read since this was reset."""


def monotonic() -> float:
    global is_read
    is_read = True
    return _now


def advance(deadline: float) -> None:
    """Moves the monotonic clock to `deadline`, unless it is already later."""
    global _now
    _now = max(_now, deadline)


def from_protocol(milliseconds: float) -> float:
    """Converts the `time` of an input to the monotonic clock."""
    return _BOOT + milliseconds / 1000


def _elapsed() -> float:
    return monotonic() - _BOOT


def _wall() -> float:
    return _EPOCH + _elapsed()


def _by_id(clock: int) -> float:
    return _wall() if clock == time.CLOCK_REALTIME else monotonic()


def _in_nanoseconds(clock: Callable[..., float]) -> Callable[..., int]:
    return lambda *arguments: round(clock(*arguments) * 1e9)


def _with_default(convert: Callable[[float], object]) -> Callable[..., object]:
    return lambda seconds=None: convert(_wall() if seconds is None else seconds)


def _datetime_now(cls: Any, tz: datetime.tzinfo | None = None) -> Any:
    return cls.fromtimestamp(_wall(), tz)


def _local_now(cls: Any) -> Any:
    return cls.fromtimestamp(_wall())


def install() -> None:
    clocks: dict[str, Callable[..., float]] = {
        "time": _wall,
        "monotonic": monotonic,
        "perf_counter": monotonic,
        "process_time": _elapsed,
        "thread_time": _elapsed,
        "clock_gettime": _by_id,
    }
    for name, clock in clocks.items():
        replace(time, **{name: clock, f"{name}_ns": _in_nanoseconds(clock)})
    asctime, strftime = time.asctime, time.strftime
    replace(
        time,
        gmtime=_with_default(time.gmtime),
        localtime=_with_default(time.localtime),
        ctime=_with_default(time.ctime),
        asctime=lambda moment=None: asctime(moment or time.localtime()),
        strftime=lambda pattern, moment=None: strftime(pattern, moment or time.localtime()),
    )
    replace(os, times=lambda: os.times_result((_elapsed(), 0.0, 0.0, 0.0, _now)))
    # The local time zone is UTC.
    local_now: object = classmethod(_local_now)
    replace_in_builtin(datetime.date, today=local_now)
    replace_in_builtin(datetime.datetime, now=classmethod(_datetime_now), utcnow=local_now)
