"""Counts the crash points of a step, and ends the process at the one that concord has chosen.

A point lies between two effects, or inside a write. An effect therefore calls `point` before it
happens, and `done` afterwards.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NoReturn

from concord_node import Body

from . import _failures

remaining = 0
"""The number of points up to the crash, or 0 if this step has none."""

probes: list[Callable[[], None]] = []
"""Functions that run before each point, and `note` the effects that could not call `done`."""

has_hidden_writes = False
"""Whether the program can change a file without calling `point`."""

_seed = 0
_outputs: Callable[[], Body] = dict
# The phrase for the last effect, until the point after it has been counted.
_phrase: str | None = None


def arm(points: int, seed: int, outputs: Callable[[], Body]) -> None:
    """Starts a step that crashes. `outputs` returns the other fields of its answer."""
    global remaining, _seed, _outputs, _phrase
    # The effects of earlier steps must not count.
    for probe in probes:
        probe()
    _phrase = None
    _seed = seed
    _outputs = outputs
    remaining = points


def disarm() -> None:
    global remaining
    remaining = 0


def point() -> None:
    """Passes the point after the last effect, if there is one."""
    global _phrase
    if not remaining:
        return
    for probe in probes:
        probe()
    if _phrase is not None:
        _count_down()
        if not remaining:
            _crash(_phrase)
        _phrase = None


def point_inside(data: bytes, cuts: range, write: Callable[[bytes], object], target: str) -> None:
    """Passes the point inside a write. `cuts` has the lengths of the prefixes that it can leave."""
    if remaining and cuts:
        _count_down()
        if not remaining:
            # Consecutive seeds give all cuts, on which `rerun` relies.
            length = cuts[_seed % len(cuts)]
            write(data[:length])
            _crash(f"after {length} of {len(data)} bytes to {target}")


def note(phrase: str) -> None:
    """Records an effect. The phrase completes "a crashes"."""
    global _phrase
    _phrase = phrase


def done(phrase: str) -> None:
    """Records an effect that has just happened."""
    if remaining:
        note(phrase)
        # The next call of `point` might come after a hidden write.
        if has_hidden_writes:
            point()


def _count_down() -> None:
    global remaining
    remaining -= 1


def _crash(phrase: str) -> NoReturn:
    # A file name may have lone surrogates, which concord rejects.
    _failures.exit_with(
        {"crashed": phrase.encode(errors="backslashreplace").decode(), **_outputs()}
    )
