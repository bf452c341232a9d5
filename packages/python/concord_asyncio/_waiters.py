"""Finds the calls and the coroutines that may still retrieve the exception of a future."""

from __future__ import annotations

import asyncio
import contextlib
import dis
import functools
import gc
import inspect
import re
import sys
import weakref
from collections.abc import Collection, Iterable, Iterator
from types import CodeType, CoroutineType, FunctionType, MemberDescriptorType, MethodType
from typing import Any

from ._failures import is_user_code
from ._shutdown import Wait

_RETRIEVING_METHODS = ("result", "exception")
# These instructions hand a value on to later statements, and the next ones end its use.
_KEEPING = ("STORE_FAST", "STORE_DEREF", "GET_ITER")
_DISCARDING = ("POP_TOP", "POP_JUMP", "STORE_ATTR", "STORE_SUBSCR", "STORE_GLOBAL")
# These methods and functions describe tasks, and return nothing that can be awaited.
_INSPECTING_METHODS = {"done", "cancel", "cancelled", "keys"}
_COMPREHENSIONS = ("<genexpr>", "<listcomp>", "<setcomp>", "<dictcomp>")
_SUMMARIES = {"all", "any", "bool", "list", "repr", "sorted", "str", "sum"}
# The callbacks of `wait_for`, `wait` and task groups, whose tasks are often cancelled.
_CANCELLER = re.compile("_release_waiter|_on_completion|TaskGroup")
# Code with one of these names can get any attribute.
_REFLECTION = {"getattr", "vars", "__dict__"}
# `aclosing` and `AsyncExitStack` reach the program's code through these attributes.
_EXIT_NAMES = ("thing", "aclose", "_exit_callbacks")
# Code uses these methods without naming them. The attributes hold what a queue or a future gives.
_IMPLICIT_NAMES = {
    *("__await__", "__aiter__", "__anext__", "__iter__", "__next__"),
    *("__call__", "__getattr__", "__getitem__"),
    *("_queue", "_result"),
}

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


def find_blocker(future: asyncio.Future[Any], app: object) -> asyncio.Future[Any] | None:
    """Finds a task whose code seems to await `future` later, and returns the future that it awaits.

    This is an estimate. Merely holding the future is not enough, since servers hold theirs forever.
    """
    for task in _tasks.all_tasks():
        chain = _coroutines(task)
        for index, coroutine in enumerate(chain):
            if not (is_user_code(coroutine.cr_code.co_filename) and _leads_to(coroutine, future)):
                continue
            if not _awaits_shutdown(task, chain[index:], future, app):
                blocker: asyncio.Future[Any] | None = task._fut_waiter
                return blocker
    return None


def _coroutines(task: Any) -> list[Any]:
    chain = []
    coroutine = task.get_coro()
    while getattr(coroutine, "cr_frame", None):
        chain.append(coroutine)
        coroutine = coroutine.cr_await
    return chain


def _awaits_shutdown(task: Any, chain: list[Any], future: object, app: object) -> bool:
    """Returns whether only a shutdown lets the first of these coroutines get on to `future`."""
    may_catch = False
    # Tasks can await each other in a cycle.
    seen = set()
    while task not in seen:
        seen.add(task)
        for coroutine in chain:
            if not is_user_code(coroutine.cr_code.co_filename):
                return False
            wait = Wait(coroutine)
            may_catch |= wait.may_catch()
            if may_catch and _may_be_cancelled(task, wait.receivers("cancel"), app):
                return False
            names = wait.endless_loop(may_catch)
            if wait.is_endless() or names and not _leads_to(coroutine, future, names):
                return True
        task = task._fut_waiter
        if not isinstance(task, asyncio.Task):
            break
        chain = _coroutines(task)
    return False


def _may_be_cancelled(task: Any, names: set[str], app: object) -> bool:
    """Estimates whether a timeout, a task group or code with these names can cancel a task."""
    callbacks = (_unwrap(callback)[0] for callback, _ in task._callbacks)
    if any(_CANCELLER.search(getattr(callback, "__qualname__", "")) for callback in callbacks):
        return True
    timed = [_unwrap(timer._callback, *timer._args or ()) for timer in task._loop._scheduled]
    # The timeouts of asyncio and anyio hold their task in these attributes.
    if _reaches(task, timed, {"_task", "_host_task"}):
        return True
    values = [app]
    for other in _tasks.all_tasks():
        values += [value for each in _coroutines(other) for value in _variables(each, names)]
    return _reaches(task, values, names)


def is_awaited_by_handler(future: asyncio.Future[Any], app: object) -> bool:
    """Estimates whether a later call, message or connection can make the program await `future`."""
    if _reaches(future, [app], {"call", "receive"}):
        return True
    # A server holds its handlers. A method that nobody has registered exists only in its class.
    held = {
        id(value): value
        for holder in gc.get_objects()
        for value in gc.get_referents(holder)
        # A coroutine holds its own function too.
        if _is_handler(value)
        and not (
            type(holder) is CoroutineType and holder.cr_code is getattr(value, "__code__", None)
        )
    }
    return any(_reaches(future, [value], set()) for value in held.values())


def is_retrieved_by_timer(future: asyncio.Future[Any], timers: Iterable[Any]) -> bool:
    """Estimates whether the callback of one of these timers retrieves the result of `future`."""
    for timer in timers:
        function, *arguments = _unwrap(timer._callback, *timer._args or ())
        if type(function) is MethodType and isinstance(function.__self__, asyncio.Future):
            if function.__self__ is future and function.__name__ in _RETRIEVING_METHODS:
                return True
        elif _reaches(future, [function, *arguments], set()):
            return True
    return False


def is_awaited_by_generator(future: asyncio.Future[Any], generators: Iterable[Any]) -> bool:
    """Estimates whether one of these asynchronous generators awaits `future` once it goes on."""
    paused = (it for it in generators if it.ag_frame and is_user_code(it.ag_code.co_filename))
    return any(_leads_to(generator, future) for generator in paused)


def _unwrap(function: Any, *arguments: object) -> list[Any]:
    """Returns the function of a callback, followed by all its arguments."""
    if isinstance(function, functools.partial):
        return _unwrap(function.func, *function.args, *function.keywords.values(), *arguments)
    return [function, *arguments]


def _is_handler(value: Any) -> bool:
    if type(value) is MethodType:
        return inspect.iscoroutinefunction(value)
    is_free = type(value) is FunctionType and "." not in value.__qualname__.split("<locals>.")[-1]
    return is_free and inspect.iscoroutinefunction(value)


def _leads_to(coroutine: Any, future: object, among: set[str] | None = None) -> bool:
    """Estimates whether a coroutine awaits `future`, or does so in a loop with these names."""
    frame = _frame(coroutine)
    names = set(_awaited_names(frame.f_code))
    # The iterator of a `for` statement has no name, and neither has the exit of an `async with`.
    held = gc.get_referents(coroutine, frame)
    if among is not None:
        names &= among
    elif _reaches(future, [*_exits(held)], {*_EXIT_NAMES}):
        return True
    iterators = [*filter(_is_iterator, held)]
    return _reaches(future, _variables(coroutine, names) + iterators, names)


def _frame(coroutine: Any) -> Any:
    return coroutine.ag_frame if inspect.isasyncgen(coroutine) else coroutine.cr_frame


def _exits(held: list[Any]) -> Iterator[object]:
    """Yields the `__aexit__` methods and their objects among the values on a frame's stack."""
    for value, following in zip(held, [*held[1:], None], strict=True):
        if type(value) in (MethodType, FunctionType) and _is_exit(value):
            yield value
            # Since Python 3.14, the stack has the function and then its object.
            if type(value) is FunctionType:
                yield following


def _is_exit(function: object) -> bool:
    return getattr(function, "__name__", "") == "__aexit__"


def _variables(coroutine: Any, names: set[str]) -> list[object]:
    frame = _frame(coroutine)
    variables = frame.f_locals
    values = [variables[name] for name in names if name in variables]
    values += _global_values(frame.f_globals, [name for name in names if name not in variables])
    # Before Python 3.13, the frame keeps this copy of its variables, which would keep sockets open.
    if isinstance(variables, dict) and frame.f_code.co_name != "<module>":
        variables.clear()
    return values


def _reaches(future: object, values: list[Any], names: set[str]) -> bool:
    """Follows `names` from `values`, also through functions: `self.join` may await `self.task`."""
    names = names | _IMPLICIT_NAMES
    seen: set[FunctionType] = set()
    # This holds the values, so that their ids stay unique.
    visited: dict[int, object] = {}
    while values:
        values += [value.__self__ for value in values if type(value) is MethodType]
        while functions := _functions(values, names) - seen:
            seen |= functions
            for function in functions:
                awaited = _awaited_names(function.__code__)
                if not awaited <= names:
                    # The new names may select further attributes of a visited value.
                    values += visited.values()
                    visited.clear()
                names |= awaited
                values += _nonlocal_values(function, awaited)
        if any(value is future for value in values):
            return True
        visited.update((id(value), value) for value in values)
        parts = {id(part): part for value in values for part in _parts(value, names)}
        values = [part for key, part in parts.items() if key not in visited]
    return False


def _functions(values: list[Any], names: set[str]) -> set[FunctionType]:
    """Returns the program's functions among the values and their named methods and properties."""
    members = [member for kind in {*map(type, values)} for member in _members(kind, names)]
    functions = [layer for member in members + values for layer in _layers(member)]
    return {function for function in functions if is_user_code(function.__code__.co_filename)}


def _members(kind: type, names: set[str]) -> Iterator[object]:
    for base in kind.__mro__:
        yield from (vars(base)[name] for name in _selected(vars(base), names, base))


def _layers(value: Any) -> Iterator[FunctionType]:
    """Yields the functions that a method, a property or a decorated function runs."""
    if type(value) in (MethodType, classmethod, staticmethod):
        yield from _layers(value.__func__)
    elif type(value) is property:
        yield from _layers(value.fget)
    elif type(value) is FunctionType:
        yield value
        if (wrapped := vars(value).get("__wrapped__")) is not value:
            yield from _layers(wrapped)


def _selected(attributes: Collection[str], names: set[str], owner: type) -> set[str]:
    """Returns the attributes of a class or its instance that code with these names can get."""
    # Reflection on the classes of libraries would lead through most of the heap.
    if names & _REFLECTION and _is_of_program(owner):
        return set(attributes)
    return {name for name in names if name in attributes}


def _is_of_program(kind: type) -> bool:
    methods = (value for value in vars(kind).values() if type(value) is FunctionType)
    files = (method.__code__.co_filename for method in methods)
    return any(is_user_code(file) and "-packages" not in file for file in files)


def _nonlocal_values(function: FunctionType, names: frozenset[str]) -> list[object]:
    cells = dict(zip(function.__code__.co_freevars, function.__closure__ or (), strict=True))
    values = gc.get_referents(*(cells[name] for name in names if name in cells))
    parameters = function.__code__.co_varnames[: function.__code__.co_argcount]
    defaults = dict(zip(parameters[::-1], (function.__defaults__ or ())[::-1], strict=False))
    defaults.update(function.__kwdefaults__ or {})
    values += [defaults[name] for name in names if name in defaults]
    return values + _global_values(function.__globals__, names)


def _global_values(variables: dict[str, Any], names: Iterable[str]) -> list[object]:
    # A function may import a module itself.
    return [variables.get(name, sys.modules.get(name)) for name in names]


def _is_iterator(value: object) -> bool:
    return hasattr(type(value), "__next__") and not hasattr(type(value), "send")


def _parts(value: Any, names: set[str]) -> Iterator[object]:
    """Yields the items of a container, or the named attributes. It runs no code of the program."""
    kind = type(value)
    if kind in (str, bytes, int, float):
        return
    if issubclass(kind, Collection) or _is_iterator(value):
        yield from gc.get_referents(value)
    elif kind is functools.partial:
        yield from _unwrap(value)
    elif issubclass(kind, weakref.ref):
        yield weakref.ref.__call__(value)
    elif issubclass(kind, type):
        yield from _members(value, names)
    else:
        attributes = {}
        with contextlib.suppress(AttributeError):
            attributes = object.__getattribute__(value, "__dict__")
        yield from (attributes[name] for name in _selected(attributes, names, kind))
        for member in _members(kind, names):
            with contextlib.suppress(AttributeError):
                yield member.__get__(value) if type(member) is MemberDescriptorType else member


@functools.cache
def _awaited_names(code: CodeType) -> frozenset[str]:
    """Returns the variables and attributes whose values may reach an `await` or a `return`."""
    awaited: set[str] = set()
    kept: set[str] = set()
    loaded: list[str] = []
    is_in_len = False
    for instruction in dis.get_instructions(code):
        operation = instruction.opname
        operand = instruction.argval
        names: tuple[object, ...] = ()
        if "LOAD_" in operation and operation != "LOAD_CONST" or operation.startswith("IMPORT_"):
            names = operand if isinstance(operand, tuple) else (operand,)
        elif isinstance(operand, CodeType) and operand.co_name in _COMPREHENSIONS:
            # An element may be a coroutine that awaits a task, as in `job.wait() for job in jobs`.
            names = () if _INSPECTING_METHODS & {*operand.co_names} else operand.co_names
        if is_in_len:
            is_in_len = not operation.startswith("CALL")
            continue
        if operation == "LOAD_GLOBAL" and operand == "len":
            is_in_len = True
        elif operation == "GET_AWAITABLE" or any(name in names for name in _RETRIEVING_METHODS):
            awaited.update(kept, loaded)
        elif operation == "RETURN_VALUE":
            if not (loaded and loaded[0] in _SUMMARIES):
                awaited.update(loaded)
            loaded.clear()
        elif operation in ("IS_OP", "CONTAINS_OP") or _is_inspection(operation, operand):
            del loaded[-1:]
        elif operation.startswith(_KEEPING):
            kept.update(loaded)
        elif operation.startswith(_DISCARDING):
            loaded.clear()
        loaded += [name for name in names if isinstance(name, str)]
    return frozenset(awaited)


def _is_inspection(operation: str, operand: object) -> bool:
    return operation in ("LOAD_ATTR", "LOAD_METHOD") and operand in _INSPECTING_METHODS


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
