"""The virtual clock, under all the names of the standard library."""

from __future__ import annotations

import datetime
import math
import os
import time
from collections.abc import Callable
from typing import Any

from concord_node import Body, _random

from ._failures import is_importing_user_code
from ._patch import replace, replace_in_builtin

# Programs use 0 for "long ago", so the monotonic clock must not start there.
_BOOT = 100_000.0
# The wall clock starts at 2024-01-01T00:00:00Z.
_EPOCH = 1_704_067_200.0
_MAX_UPTIME_SECONDS = 30 * 24 * 3600
# A read takes this long. It is the resolution of `datetime`.
_READ_SECONDS = 1e-6

# The monotonic clock at the protocol's time 0.
_origin = _BOOT
# The wall clock at the protocol's time 0.
_wall_origin = _EPOCH
# The monotonic clock at the start of this process.
_process_origin = _BOOT
# The time that each read takes at present.
_tick = 0.0
_is_started = False
_is_running = False

now = _BOOT
"""The monotonic clock. The runtime reads it here, which takes no time."""
step_time = _BOOT
"""The monotonic clock as concord knows it, without the time that reads have taken."""
is_read = False
"""Whether any clock has been read since this was reset."""
is_used_by_import = False
"""Whether a module of the program has read the monotonic clock while it was imported."""


def start(boot_seed: int | None, node: int) -> None:
    """Sets the clock of a node. Without a seed, it has a fixed origin, and reads take no time."""
    global _origin, _is_started, _is_running
    _is_started = True
    _is_running = boot_seed is not None
    # All nodes share the readings of the import, which another origin would put days into the past.
    if boot_seed is not None and not is_used_by_import:
        _origin += _random(boot_seed, node) % _MAX_UPTIME_SECONDS


def start_process() -> None:
    """Sets the clocks of CPU time to zero."""
    global _process_origin
    _process_origin = now


def synchronize(moment: Body) -> None:
    """Applies the `time` and the `date` of an input or a request."""
    global _wall_origin
    milliseconds = moment["time"]
    _wall_origin = _EPOCH + (moment.get("date", milliseconds) - milliseconds) / 1000
    advance(_origin + milliseconds / 1000)


def advance(deadline: float) -> None:
    """Moves the monotonic clock to `deadline`, unless it is already later."""
    global now, step_time
    if deadline > step_time:
        step_time = deadline
    if deadline > now:
        now = deadline


def begin_step() -> None:
    global _tick
    if _is_running:
        # After centuries, a float no longer resolves a microsecond.
        _tick = max(_READ_SECONDS, math.ulp(_EPOCH + now))


def end_step() -> None:
    """Stops the clock, because a replay may skip the read of a view."""
    global _tick
    _tick = 0.0


def monotonic() -> float:
    global now, is_read, is_used_by_import
    if not _is_started:
        is_used_by_import |= is_importing_user_code()
    is_read = True
    now += _tick
    return now


def _since(origin: float) -> float:
    return monotonic() - origin if _is_started else 0.0


def _process_time() -> float:
    return _since(_process_origin)


def _wall() -> float:
    return _wall_origin + _since(_origin)


def file_time_ns() -> int:
    """Returns the date of this step. Like the clock of Linux's files, it is coarse."""
    return int((_wall_origin + (step_time - _origin)) * 1000) * 10**6


def _by_id(clock: int) -> float:
    if clock in (time.CLOCK_PROCESS_CPUTIME_ID, time.CLOCK_THREAD_CPUTIME_ID):
        return _process_time()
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
        "process_time": _process_time,
        "thread_time": _process_time,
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
    replace(os, times=lambda: os.times_result((_process_time(), 0.0, 0.0, 0.0, now)))
    # The local time zone is UTC.
    local_now: object = classmethod(_local_now)
    replace_in_builtin(datetime.date, today=local_now)
    replace_in_builtin(datetime.datetime, now=classmethod(_datetime_now), utcnow=local_now)
