"""Finds the calls and the coroutines that may still retrieve the exception of a future."""

from __future__ import annotations

import asyncio
import contextlib
import dis
import functools
import gc
import weakref
from collections import deque
from collections.abc import Collection, Iterable, Iterator
from types import CodeType, FunctionType, MemberDescriptorType
from typing import Any

from ._failures import is_user_code

# The longest path of attributes and items from a coroutine's variable to a future.
_MAX_DEPTH = 5
_RETRIEVING_METHODS = ("result", "exception")
# These instructions hand a value on to later statements, and the next ones end its use.
_KEEPING = ("STORE_FAST", "STORE_DEREF", "GET_ITER")
_DISCARDING = ("POP_TOP", "POP_JUMP", "STORE_ATTR", "STORE_SUBSCR", "STORE_GLOBAL")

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


def find_blocker(future: asyncio.Future[Any]) -> asyncio.Future[Any] | None:
    """Finds a task whose code seems to await `future` later, and returns the future that it awaits.

    This is an estimate. Merely holding the future is not enough, since servers hold theirs forever.
    """
    for task in _tasks.all_tasks():
        coroutine = task.get_coro()
        while getattr(coroutine, "cr_frame", None):
            if is_user_code(coroutine.cr_code.co_filename) and _leads_to(coroutine, future):
                blocker: asyncio.Future[Any] | None = task._fut_waiter
                return blocker
            coroutine = coroutine.cr_await
    return None


def _leads_to(coroutine: Any, future: object) -> bool:
    frame = coroutine.cr_frame
    names = _awaited_names(frame.f_code, frame.f_lasti)
    variables = frame.f_locals
    values = [variables.get(name, frame.f_globals.get(name)) for name in names]
    # Before Python 3.13, the frame keeps this copy of its variables, which would keep sockets open.
    if isinstance(variables, dict) and frame.f_code.co_name != "<module>":
        variables.clear()
    # The iterator of a `for` statement has no name.
    values += [value for value in gc.get_referents(coroutine, frame) if _is_iterator(value)]
    for _ in range(_MAX_DEPTH):
        if any(value is future for value in values):
            return True
        names |= _names_of_methods(values, names)
        parts = {id(part): part for value in values for part in _parts(value, names)}
        values = list(parts.values())
    return False


def _names_of_methods(values: list[object], names: frozenset[str]) -> set[str]:
    """Returns the names that the named methods await, as `self.join()` may await `self.task`."""
    classes = {base for value in values for base in type(value).__mro__}
    members = (vars(base).get(name) for base in classes for name in names)
    methods = (member.__code__ for member in members if type(member) is FunctionType)
    return {name for code in methods for name in _awaited_names(code, 0)}


def _is_iterator(value: object) -> bool:
    return hasattr(type(value), "__next__") and not hasattr(type(value), "send")


def _parts(value: object, names: frozenset[str]) -> Iterator[object]:
    """Yields the items of a container, or the named attributes. It runs no code of the program."""
    kind = type(value)
    if issubclass(kind, list | tuple | set | frozenset | dict | deque) or _is_iterator(value):
        yield from gc.get_referents(value)
    elif issubclass(kind, asyncio.Queue):
        yield vars(value).get("_queue")
    elif kind not in (str, bytes, int, float):
        attributes = {}
        with contextlib.suppress(AttributeError):
            attributes = object.__getattribute__(value, "__dict__")
        for name in names:
            if name in attributes:
                yield attributes[name]
            elif isinstance(slot := vars(kind).get(name), MemberDescriptorType):
                with contextlib.suppress(AttributeError):
                    yield slot.__get__(value)


@functools.cache
def _awaited_names(code: CodeType, position: int) -> frozenset[str]:
    """Returns the variables and attributes whose values may reach an `await` or a `return`."""
    awaited: set[str] = set()
    kept: set[str] = set()
    loaded: set[str] = set()
    for instruction in dis.get_instructions(code):
        operation = instruction.opname
        operand = instruction.argval
        names: tuple[object, ...] = ()
        if "LOAD_" in operation and operation != "LOAD_CONST":
            names = operand if isinstance(operand, tuple) else (operand,)
        # The code from here on shuts tasks down, which a server may never do.
        if "cancel" in names and instruction.offset > position:
            break
        if operation == "GET_AWAITABLE" or any(name in names for name in _RETRIEVING_METHODS):
            awaited |= kept | loaded
        elif operation == "RETURN_VALUE":
            awaited |= loaded
        elif operation.startswith(_KEEPING):
            kept |= loaded
        elif operation.startswith(_DISCARDING):
            loaded.clear()
        loaded.update(name for name in names if isinstance(name, str))
    return frozenset(awaited)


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
