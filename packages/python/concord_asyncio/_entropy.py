"""Derives all randomness from the seed of the current step."""

from __future__ import annotations

import _random
import contextlib
import hashlib
import os
import random
import sys
import uuid
import weakref
from typing import Any

from ._failures import is_importing_user_code
from ._patch import replace

real_bytes = os.urandom
_seed = random.Random.seed
_setstate = random.Random.setstate
# The generators that the program has not seeded, by address and in the order of their creation.
_unseeded: dict[int, weakref.ref[random.Random]] = {}
_identity = 0
_step_seed = 0
_draws = 0
# The state of the generator behind the functions of `random`, before and then after the import.
_shared_state: tuple[Any, ...] = ()

is_used_by_import = False
"""Whether a module of the program has drawn a random value while it was imported."""


def reseed(seed: int, node: int) -> None:
    """Starts a step. Its numbers do not depend on earlier steps, which shrinking may remove."""
    global _step_seed, _draws
    _step_seed, _draws = seed << 8 | node, 0
    for reference in list(_unseeded.values()):
        if (generator := reference()) is not None:
            # This is `_seed` without its slow checks of the argument.
            _random.Random.seed(generator, _next_seed())
            generator.gauss_next = None  # type: ignore[attr-defined]


def identify(node: int, incarnation: int) -> None:
    """Gives each start its own process id, and each node its own hardware address."""
    global _identity
    _identity = 1000 + 10 * incarnation + node
    replace(uuid, getnode=lambda: 0x02_00_00_00_00_01 + node)


def end_import() -> None:
    """Notes whether the import has used the generator behind the functions of `random`."""
    global is_used_by_import, _shared_state
    initial_state, _shared_state = _shared_state, random.getstate()
    is_used_by_import |= id(random._inst) in _unseeded and _shared_state != initial_state


def fork() -> int:
    """Forks. Unlike `os.fork`, this keeps a seed that the program has given to `random`."""
    pid = os.fork()
    if pid == 0:
        _setstate(random._inst, _shared_state)
    return pid


def _random_bytes(size: int, flags: int = 0) -> bytes:
    global is_used_by_import
    if not _identity:
        is_used_by_import |= is_importing_user_code()
    return hashlib.shake_128(b"%d" % _next_seed()).digest(size)


def _next_seed() -> int:
    global _draws
    _draws += 1
    return _step_seed << 32 | _draws


def _seed_generator(self: random.Random, a: Any = None, version: int = 2) -> None:
    address = id(self)
    if a is None:
        _unseeded[address] = weakref.ref(self, lambda _: _unseeded.pop(address, None))
        a = _next_seed()
    else:
        _unseeded.pop(address, None)
    _seed(self, a, version)


def _restore_generator(self: random.Random, state: tuple[Any, ...]) -> None:
    _unseeded.pop(id(self), None)
    _setstate(self, state)


def install() -> None:
    global _shared_state
    for module in os, sys.modules["posix"]:
        replace(module, urandom=_random_bytes, getrandom=_random_bytes)
        replace(module, getpid=lambda: _identity or 999, getppid=lambda: 1)
    random.Random.seed = _seed_generator  # type: ignore[method-assign]
    random.Random.setstate = _restore_generator  # type: ignore[method-assign]
    shared = random._inst
    replace(random, _urandom=_random_bytes, seed=shared.seed, setstate=shared.setstate)
    random.seed()
    _shared_state = random.getstate()
    # Without the system's generator, `uuid1` uses `time` and `random`.
    vars(uuid).update(_generate_time_safe=None)
    replace(uuid, getnode=lambda: 0x02_00_00_00_00_00)
    with contextlib.suppress(ImportError):
        import _ssl

        replace(_ssl, RAND_bytes=_random_bytes)
