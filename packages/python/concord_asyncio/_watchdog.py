"""Refuses a step that spins or blocks, before concord's own timeout, which shows no frames."""

from __future__ import annotations

import math

# These are the real functions, because this module is imported before they are replaced.
from signal import ITIMER_REAL, ITIMER_VIRTUAL, SIGALRM, SIGVTALRM, setitimer, signal
from time import process_time

from ._failures import refusal, refuse

_MAX_CPU_SECONDS = 5
_TICK_SECONDS = 2
# A process that uses less CPU time between two ticks is blocked, and not just on a busy machine.
_MIN_PROGRESS_SECONDS = 0.005

_last_cpu_time = -math.inf


def install() -> None:
    """Sets the signal handlers, which forked processes inherit."""
    subject = f"a task that runs for {_MAX_CPU_SECONDS} seconds without waiting"
    signal(SIGVTALRM, refusal(subject, "the clock stands still during a step"))
    signal(SIGALRM, _tick)


def start() -> None:
    global _last_cpu_time
    _last_cpu_time = -math.inf
    setitimer(ITIMER_VIRTUAL, _MAX_CPU_SECONDS)
    setitimer(ITIMER_REAL, _TICK_SECONDS, _TICK_SECONDS)


def stop() -> None:
    setitimer(ITIMER_VIRTUAL, 0)
    setitimer(ITIMER_REAL, 0)


def _tick(*_: object) -> None:
    global _last_cpu_time
    if process_time() - _last_cpu_time < _MIN_PROGRESS_SECONDS:
        refuse("a blocking call", "nothing else runs until a task awaits")
    _last_cpu_time = process_time()
