"""Refuses a step that spins or blocks, before concord's own timeout, which shows no frames."""

from __future__ import annotations

import math
from collections.abc import Callable

# These are the real functions, because this module is imported before they are replaced.
from signal import ITIMER_REAL, ITIMER_VIRTUAL, SIGALRM, SIGVTALRM, setitimer, signal
from time import process_time

from concord_node import Body

from ._failures import refuse

_MAX_CPU_SECONDS = 5
_TICK_SECONDS = 2
# A process that uses less CPU time between two ticks is blocked, and not just on a busy machine.
_MIN_PROGRESS_SECONDS = 0.005

_is_in_step = False
_cpu_seconds = 0
_last_cpu_time = -math.inf


def install() -> None:
    """Sets the signal handlers, which forked processes inherit."""
    signal(SIGVTALRM, _count_cpu_second)
    signal(SIGALRM, _check_progress)


def enable() -> None:
    """Starts the timers of this process. They never stop, so a step needs no system call."""
    setitimer(ITIMER_VIRTUAL, 1, 1)
    setitimer(ITIMER_REAL, _TICK_SECONDS, _TICK_SECONDS)


def run_step(handle: Callable[[Body], Body], request: Body) -> Body:
    global _is_in_step, _cpu_seconds, _last_cpu_time
    _cpu_seconds = 0
    _last_cpu_time = -math.inf
    _is_in_step = True
    answer = handle(request)
    _is_in_step = False
    return answer


def _count_cpu_second(*_: object) -> None:
    global _cpu_seconds
    _cpu_seconds += 1
    # The first of these seconds may have begun before the step.
    if _is_in_step and _cpu_seconds > _MAX_CPU_SECONDS:
        subject = f"a task that runs for {_MAX_CPU_SECONDS} seconds without waiting"
        refuse(subject, "nothing else runs until it awaits")


def _check_progress(*_: object) -> None:
    global _last_cpu_time
    if _is_in_step and process_time() - _last_cpu_time < _MIN_PROGRESS_SECONDS:
        refuse("a blocking call", "nothing else runs until a task awaits")
    _last_cpu_time = process_time()
