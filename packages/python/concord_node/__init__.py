"""A node library for `concord check --node`. It speaks version 1 of the node protocol.

One process serves all nodes, so handlers must keep all state in `node.durable` and `node.volatile`.
They must not use threads, clocks or random numbers; use timers, `node.now`, `node.choose` and
`node.fresh_id`.
A simulation does not copy the state, so it must not contain a global object that handlers change.
Snapshots and messages keep the order of each dict, so dicts that differ in order are distinct.
"""

from __future__ import annotations

import _thread
import gc
import inspect
import json
import math
import os
import signal
import sys
import threading
import traceback
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterable, Iterator
from dataclasses import dataclass
from functools import cache, reduce, wraps
from operator import getitem
from typing import Any, TextIO, TypeVar

Body = dict[str, Any]


@dataclass(frozen=True)
class Message:
    """A message from a node such as "a" or "n0", or a call from a client such as "c7"."""

    src: str
    dest: str
    body: Body


Handler = Callable[[Message], None]
Hook = Callable[[], None]
Invariant = Callable[[list[Any]], "bool | str"]
LocalInvariant = Callable[[Any], "bool | str"]
HistoryInvariant = Callable[[list[Body], list[Any]], "bool | str"]
_Path = list[Any]
# A simulated node: durable and volatile state, timers, time, and the count and seed of fresh ids.
_Instance = tuple[Body, Body, dict[str, float | None], float | None, int | None, int | None]
_Function = TypeVar("_Function", bound=Callable[..., Any])
_CONTAINERS = (dict, list)
_encode = json.JSONEncoder(allow_nan=False).encode
_decode = json.JSONDecoder().raw_decode


class _Needed(BaseException):
    """Ends a step that lacks a choice, the time or support. `except Exception` lets it pass."""


class Node:
    """Register handlers with the decorators, then call `run`."""

    def __init__(self, *, letter_ids: bool = False) -> None:
        """With `letter_ids`, the nodes are "a", "b", ... as in reports, and not "n0", "n1", ..."""
        self._letter_ids = letter_ids
        self.node_id = ""
        self.node_ids: list[str] = []
        # JSON data that survives a crash. It is saved before a step's messages leave.
        self.durable: dict[str, Any] = {}
        # JSON data that a crash erases.
        self.volatile: dict[str, Any] = {}

        self._handlers: dict[str, Handler] = {}
        self._timer_handlers: dict[str, Hook] = {}
        self._periodic: dict[str, float | None] = {}
        self._invariants: dict[str, Invariant] = {}
        self._local_invariants: dict[str, LocalInvariant] = {}
        self._history_invariants: dict[str, HistoryInvariant] = {}
        self._start: Hook = lambda: None
        self._observers: dict[str, Callable[[], Any]] = {}

        self._timers: dict[str, float | None] = {}
        self._resets: set[str] = set()
        self._choices: list[int] = []
        self._seed: int | None = None
        self._drawn: list[int] = []
        # The number of ids that the node has drawn, or None if the command does not count them.
        self._fresh_ids: int | None = None
        self._id_seed: int | None = None
        self._reverses_ids = False
        self._is_handling = False
        self._time: float | None = None
        self._has_read_clock = False
        self._sends: list[tuple[int, Body]] = []
        self._replies: list[tuple[int, Body]] = []
        # The subclasses of dict and list that a state has had, which may explain an exception.
        self._subclasses: set[str] = set()
        self._instances: dict[int, _Instance] = {}

        # Under concord, the program may print before `run`. An importing test keeps its output.
        if "CONCORD_NODE" in os.environ:
            _reserve_stdout()

    def on(self, body_type: str) -> Callable[[Handler], Handler]:
        """Registers the handler of calls and messages whose body has this `type`."""
        return _registrar(self._handlers, body_type)

    def on_start(self, hook: Hook) -> Hook:
        """Registers a function that runs at the first start and after each crash. It may send."""
        self._start = _synchronous(hook)
        return hook

    def on_timer(self, name: str) -> Callable[[Hook], Hook]:
        """Registers a one-shot timer, which fires once after `set_timer`."""
        return _registrar(self._timer_handlers, name)

    def every(self, name: str, ms: float | None = None) -> Callable[[Hook], Hook]:
        """Registers a periodic timer, which is set at each start and fires until `cancel_timer`."""
        self._periodic[name] = ms
        return self.on_timer(name)

    def view(self, function: Callable[[], Any]) -> Callable[[], Any]:
        """Registers a function that returns the value on which all nodes must agree."""
        self._observers["view"] = function
        return function

    def ops(self, function: Callable[[], list[Body]]) -> Callable[[], list[Body]]:
        """Registers a function that returns the calls that a client could make now."""
        self._observers["ops"] = function
        return function

    def invariant(self, name: str) -> Callable[[Invariant], Invariant]:
        """Registers a predicate on the views of all nodes; the view of a crashed node is None.

        It returns True if it holds, and otherwise False or a reason.
        """
        return _registrar(self._invariants, name)

    def local_invariant(self, name: str) -> Callable[[LocalInvariant], LocalInvariant]:
        """Registers an invariant on each view except None, which keeps a CRDT's search small."""
        return _registrar(self._local_invariants, name)

    def history_invariant(self, name: str) -> Callable[[HistoryInvariant], HistoryInvariant]:
        """Registers an invariant on the calls so far, in the order of invocation, and the views.

        A call has `id`, `node`, `body` and `invoked`; after its reply also `reply` and `returned`.
        """
        return _registrar(self._history_invariants, name)

    def send(self, dest: str, body: Body) -> None:
        """Sends a copy of `body` to a node, or to a client as the reply to its call."""
        if dest in self.node_ids:
            self._sends.append((self.node_ids.index(dest), _copy(body, "body")))
        elif isinstance(dest, str) and dest[:1] == "c" and dest[1:].isdecimal():
            self._replies.append((int(dest[1:]), _copy(body, "body")))
        else:
            raise ValueError(f"unknown recipient {_show(dest)}; the nodes are {self.node_ids}")

    def reply(self, msg: Message, body: Body) -> None:
        """Replies to `msg`. To reply in a later step, store `msg.src` and `send` to it."""
        if "msg_id" in msg.body:
            body = {**body, "in_reply_to": msg.body["msg_id"]}
        self.send(msg.src, body)

    def set_timer(self, name: str, ms: float | None = None) -> None:
        """Sets or restarts a registered timer, to fire after `ms` milliseconds.

        Without them, it has the period that `every` gave it, or else may fire at any later time.
        """
        if name not in self._timer_handlers:
            raise ValueError(f"unknown timer {name!r}; register it with `on_timer` or `every`")
        self._timers[name] = self._periodic.get(name) if ms is None else ms
        self._resets.add(name)

    def cancel_timer(self, name: str) -> None:
        """Cancels a timer, if it is set."""
        self._timers.pop(name, None)

    def choose(self, count: int) -> int:
        """Returns a number below `count`, which is at most 100. A search tries each one."""
        if not isinstance(count, int):
            raise TypeError(f"the number of choices must be an integer, not {count!r}")
        if self._choices:
            return self._choices.pop(0)
        if self._seed is None or not 1 <= count <= 100:
            raise _Needed({"choose": count})
        self._drawn.append(_random(self._seed, len(self._drawn)) % count)
        return self._drawn[-1]

    def fresh_id(self) -> str:
        """Returns an id that no node draws twice, even after a data loss. It replaces `uuid4`.

        A check covers two orders of the ids, so a later one may be smaller. Each walk has a
        random order.
        """
        if not self._is_handling:
            raise RuntimeError("only a handler that concord runs can draw a fresh id")
        drawn = self._fresh_ids
        if drawn is None:
            raise _Needed({"unsupported": "`fresh_id` needs a newer release of `concord`"})
        self._fresh_ids = drawn + 1
        index = self.node_ids.index(self.node_id)
        # The ids go down and up in turn, so that no node can rely on their order.
        rank = (drawn ^ 1) + 1
        if self._reverses_ids:
            return f"id{rank ^ 511:03}-{index ^ 7}"
        # The last dash keeps one id from being a prefix of another.
        if self._id_seed is not None:
            return f"id{_random(self._id_seed, 8 * drawn + index) % 1000:03}-{drawn}-{index}"
        return f"id{rank:03}-{index}"

    def now(self) -> float:
        """Returns the virtual milliseconds since the first start. A search has no later time."""
        if self._time is None:
            raise _Needed({"needs_time": True})
        self._has_read_clock = True
        return self._time

    def run(self) -> None:
        """Answers requests until standard input ends."""
        if not __debug__ and os.environ.get("PYTHONOPTIMIZE"):
            sys.exit("PYTHONOPTIMIZE disables the node's `assert` statements; unset it")
        output = _reserve_stdout()
        background = _BackgroundWork()
        for line in sys.stdin.buffer:
            request = json.loads(line)
            if request["protocol"] != 1:
                sys.exit(f"unsupported protocol version {request['protocol']}")
            self.node_ids = [
                chr(ord("a") + index) if self._letter_ids else f"n{index}"
                for index in range(request["nodes"])
            ]
            self._seed, self._time, self._choices, self._drawn = None, None, [], []
            is_step = request.get("invariant") is None
            answer = self._answer(request, background) if is_step else self._check(request)
            if self._drawn:
                answer["choices"] = self._drawn
            output.write(_encode(answer) + "\n")
            output.flush()

    def _check(self, request: Body) -> Body:
        name, calls, views = request["invariant"], request.get("calls"), request["views"]
        try:
            if name in self._local_invariants:
                results = (self._local_invariants[name](it) for it in views if it is not None)
                result = next((it for it in results if it is not True), True)
            elif calls is None:
                result = self._invariants[name](views)
            else:
                result = self._history_invariants[name](calls, views)
        except _Needed:
            return {"error": "an invariant cannot use a choice or the time"}
        except Exception as error:
            return _failure(error)
        if isinstance(result, str):
            return {"holds": False, "why": result}
        if isinstance(result, bool):
            return {"holds": result}
        return {"error": f"the invariant returned {_show(result)}, not True, False or a reason"}

    def _answer(self, request: Body, background: _BackgroundWork) -> Body:
        self.node_id = self.node_ids[request["node"]]
        is_live = request.get("instance") is not None
        skip = (request.get("skip") or []) if is_live else []
        self._sends, self._replies, self._resets = [], [], set()
        try:
            # The audit relies on these steps running on live objects, with no copy between them.
            for step in [*self._load(request), *request["inputs"]]:
                self._seed = step.get("seed") if is_live else None
                self._is_handling = True
                try:
                    with background:
                        self._apply(step)
                finally:
                    self._is_handling = False
            state = None if "state" in skip else self._snapshot()
            timers = state["timers"] if state else _copy(self._listed_timers(), "timers")
            self._time, self._has_read_clock = request.get("time", self._time), False
            with background:
                observed = {k: _copy(f(), k) for k, f in self._observers.items() if k not in skip}
        except _Needed as needed:
            return dict(needed.args[0])
        except Exception as error:
            is_restored = request.get("state") is not None or any(
                "durable" in step for step in request["inputs"]
            )
            if is_restored and isinstance(error, KeyError | AttributeError | TypeError):
                return _failure(error, self._subclasses)
            return _failure(error)
        if is_live:
            if self._has_read_clock:
                observed["view_reads_clock"] = True
            observed["instance"] = instance = request["instance"]
            kept = (self.durable, self.volatile, self._timers, self._time)
            self._instances[instance] = (*kept, self._fresh_ids, self._id_seed)
        if request.get("id_seed") is not None:
            observed["id_seed"] = request["id_seed"]
        optional = {
            "reset": sorted(name for name in self._resets if self._timers.get(name) is not None),
            "local_invariants": sorted(self._local_invariants),
            "history_invariants": sorted(self._history_invariants),
            "fresh_ids": self._fresh_ids,
        }
        return {
            **observed,
            **{field: value for field, value in optional.items() if value},
            "ordered": True,
            **({"state": state, "durable": state["durable"]} if state else {}),
            "timers": timers,
            "sends": self._sends,
            "replies": self._replies,
            "invariants": sorted(self._invariants),
        }

    def _load(self, request: Body) -> list[Body]:
        """Resumes or restores the node of a request. Returns its start if it is new."""
        inputs = request["inputs"]
        # An instance returns only after a step that succeeds, so requests after a failure fail too.
        instance = self._instances.pop(request.get("instance", -1), None)
        self._fresh_ids, self._id_seed = request.get("fresh_ids"), request.get("id_seed")
        self._reverses_ids = request.get("reversed_ids", False)
        if request.get("resume"):
            if instance is None:
                raise LookupError("an earlier step of this instance has failed")
            self.durable, self.volatile, self._timers, self._time = instance[:4]
            self._fresh_ids, self._id_seed = instance[4:]
        elif request.get("state") is not None:
            self._restore(request["state"])
        elif not (inputs and "durable" in inputs[0]):
            random = {"choices": request.get("choices"), "seed": request.get("seed")}
            return [{"type": "restart", "durable": {}, "time": 0.0, **random}]
        return []

    def _apply(self, step: Body) -> None:
        self._sends, self._replies, self._choices = [], [], list(step.get("choices") or [])
        self._resets, self._drawn, self._time = set(), [], step.get("time")
        if step["type"] == "restart":
            self._fresh_ids = step.get("fresh_ids", self._fresh_ids)
            self.durable, self.volatile = step.get("durable", self.durable), {}
            self._timers = dict(self._periodic)
            _require_finished(self._start())
        elif step["type"] == "timer":
            if step["name"] not in self._periodic:
                self.cancel_timer(step["name"])
            _require_finished(self._timer_handlers[step["name"]]())
        else:
            src = f"c{step['id']}" if step["type"] == "call" else self.node_ids[step["from"]]
            body = step["body"]
            if not isinstance(body, dict) or body.get("type") not in self._handlers:
                known = f"a body must be a dict whose `type` is one of {sorted(self._handlers)}"
                raise LookupError(f"no handler for {json.dumps(body)}; {known}")
            _require_finished(self._handlers[body["type"]](Message(src, self.node_id, body)))

    def _listed_timers(self) -> Any:
        if any(ms is not None for ms in self._timers.values()):
            return dict(sorted(self._timers.items()))
        return sorted(self._timers)

    def _snapshot(self) -> Any:
        timers = self._listed_timers()
        state = {"durable": self.durable, "volatile": self.volatile, "timers": timers}
        # A tuple may leave the node as a list, but a restored node must equal the original.
        snapshot = _copy(state, "state", lists=(list,))
        if snapshot != state:
            raise TypeError("not JSON data: the state differs from its copy")
        containers = _containers(state)
        subclasses = set(map(type, containers)).difference(_CONTAINERS)
        self._subclasses.update(subclass.__name__ for subclass in subclasses)
        # This test is much faster than `_find_shared`.
        if len(set(map(id, containers))) < len(containers):
            snapshot["$shared"] = list(_find_shared(state, [], {}))
        return snapshot

    def _restore(self, state: Body) -> None:
        for first, (*parent, key) in state.get("$shared", []):
            reduce(getitem, parent, state)[key] = reduce(getitem, first, state)
        self.durable, self.volatile = state["durable"], state["volatile"]
        timers = state["timers"]
        self._timers = timers if isinstance(timers, dict) else dict.fromkeys(timers)
        self._time = None


@cache
def _reserve_stdout() -> TextIO:
    """Returns the stream for answers, and sends all later prints to standard error."""
    output = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(2, 1)
    sys.stdout = sys.stderr
    return output


def _random(seed: int, index: int) -> int:
    """Returns the 32 random bits with this index. Close seeds give unrelated bits."""
    bits = (seed + 0x9E3779B9 * (index + 1)) % 2**32
    for _ in range(2):
        bits = (bits ^ bits >> 16) * 0x45D9F3B % 2**32
    return bits ^ bits >> 16


def _containers(state: Body) -> list[Any]:
    """Returns each list and dict in the state, as often as it is stored."""
    containers: list[Any] = [state]
    for container in containers:
        for item in container.values() if isinstance(container, dict) else container:
            if isinstance(item, _CONTAINERS):
                containers.append(item)
    return containers


def _find_shared(value: Any, path: _Path, seen: dict[int, _Path]) -> Iterator[list[_Path]]:
    """Yields the first and the later path of each list or dict that is stored more than once."""
    if id(value) in seen:
        yield [seen[id(value)], path]
    elif isinstance(value, dict | list):
        seen[id(value)] = path
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _find_shared(item, [*path, key], seen)


def _synchronous(function: _Function) -> _Function:
    if inspect.iscoroutinefunction(function):
        raise TypeError("a handler cannot be async: continue in the handler of a reply or timer")
    return function


def _registrar(table: dict[str, _Function], name: str) -> Callable[[_Function], _Function]:
    """Returns the decorator that adds a function to `table`."""
    if callable(name):
        raise TypeError('this decorator needs a name, as in @node.on("add") or @node.every("sync")')

    def register(function: _Function) -> _Function:
        table[name] = _synchronous(function)
        return function

    return register


def _require_finished(result: object) -> None:
    """Rejects the result of a handler whose work is still to be done, since nothing would do it."""
    if result is not None and isinstance(result, Awaitable | Generator | AsyncGenerator):
        raise TypeError(f"a handler cannot be async or a generator: it returned {_show(result)}")


class _BackgroundWork:
    """A context that ends the check if its code leaves work which no step would include."""

    def __init__(self) -> None:
        # The name of each piece of work that has started, with a test whether it is left.
        self._started: list[tuple[str, Callable[[], bool]]] = []
        # The threads that were joined or cancelled. Any other ends in time only by luck.
        self._ended: set[threading.Thread] = set()
        # Importing these modules would slow down the start of every node.
        self._futures = sys.modules.get("concurrent.futures")
        self._earlier = self._find_earlier()
        _after_call(threading.Thread, "join", self._note_join)
        _after_call(threading.Timer, "cancel", lambda timer, _: self._ended.add(timer))
        _after_call(_thread, "start_new_thread", lambda *_: self._add("a thread", lambda: True))
        _after_call(threading.Thread, "start", self._note_thread)
        if self._futures:
            _after_call(self._futures.ThreadPoolExecutor, "submit", self._note_job)
        if asyncio := sys.modules.get("asyncio"):
            _after_call(asyncio.BaseEventLoop, "create_task", self._note_job)
            for name in ["call_at", "call_soon", "call_soon_threadsafe"]:
                _after_call(asyncio.BaseEventLoop, name, self._note_callback)

    def __enter__(self) -> None:
        if self._earlier:
            self._refuse(f"{self._earlier} was started before `run`", "remove it")

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        left = [name for name, is_left in self._started if is_left()]
        self._started.clear()
        self._ended.clear()
        if _cancel_alarm():
            left.append("an alarm")
        # A step that fails, or that lacks a choice, has had no chance to end its work.
        if left and error is None:
            self._refuse(f"{left[0]} is still running after its step", "join or cancel it there")

    def _refuse(self, problem: str, remedy: str) -> None:
        text = f"{problem}, so no check can explore it; {remedy}, or use `node.set_timer`"
        raise _Needed({"unsupported": text})

    def _find_earlier(self) -> str | None:
        """Names a piece of work that is running already."""
        own = (threading.main_thread(), threading.current_thread())
        for thread in threading.enumerate():
            is_cancelled = isinstance(thread, threading.Timer) and thread.finished.is_set()
            if not (thread in own or is_cancelled or self._is_harmless(thread)):
                return _name_thread(thread)
        if self._futures:
            jobs = (it for it in gc.get_objects() if type(it) is self._futures.Future)
            if not all(job.done() for job in jobs):
                return "a job"
        return "an alarm" if _cancel_alarm() else None

    def _is_harmless(self, thread: threading.Thread) -> bool:
        module = getattr(getattr(thread, "_target", None), "__module__", None)
        # The threads of a pool only run its jobs, which are watched themselves.
        is_of_pool = self._futures is not None and module == "concurrent.futures.thread"
        return is_of_pool or module == "logging.handlers"

    def _add(self, name: str, is_left: Callable[[], bool]) -> None:
        self._started.append((name, is_left))

    def _note_thread(self, thread: threading.Thread, _: None) -> None:
        if not self._is_harmless(thread):
            self._add(_name_thread(thread), lambda: thread not in self._ended)

    def _note_join(self, thread: threading.Thread, _: None) -> None:
        if not thread.is_alive():
            self._ended.add(thread)

    def _note_job(self, _: object, job: Any) -> None:
        self._add("a task or job", lambda: not job.done())

    def _note_callback(self, loop: Any, handle: Any) -> None:
        def is_scheduled() -> bool:
            return not handle.cancelled() and handle in [*loop._ready, *loop._scheduled]

        self._add("a callback of asyncio", is_scheduled)


def _after_call(owner: Any, name: str, note: Callable[[Any, Any], None]) -> None:
    """Makes each call of a function pass its first argument and its result to `note`."""
    original = getattr(owner, name)

    @wraps(original)
    def call(*args: Any, **kwargs: Any) -> Any:
        result = original(*args, **kwargs)
        note(args[0], result)
        return result

    setattr(owner, name, call)


def _name_thread(thread: threading.Thread) -> str:
    return "a real timer" if isinstance(thread, threading.Timer) else "a thread"


def _cancel_alarm() -> bool:
    """Returns whether `signal.alarm` or `signal.setitimer` had set one."""
    return hasattr(signal, "setitimer") and signal.setitimer(signal.ITIMER_REAL, 0)[0] > 0


def _copy(value: Any, name: str, lists: tuple[type, ...] = (list, tuple)) -> Any:
    """Returns a deep copy. Rejects values that JSON would change, such as the key 1."""
    try:
        copy = _decode(_encode(value))[0]
    except RecursionError:
        raise TypeError(f"{name} is nested too deeply; the maximum is about 120 levels") from None
    except (TypeError, ValueError):
        _require_json(value, name, lists)
        raise
    # The comparison is much faster than the search for the cause of a difference.
    if copy != value:
        _require_json(value, name, lists)
    return copy


def _require_json(value: Any, path: str, lists: tuple[type, ...], *parents: int) -> None:
    """Raises an error with the path of the first part of `value` that JSON cannot carry."""
    if id(value) in parents:
        raise TypeError(f"not JSON data: {path} contains itself")
    if isinstance(value, dict):
        for key, item in value.items():
            if not _is_text(key):
                raise TypeError(f"not JSON data: a key of {path} is {_show(key)}")
            _require_json(item, f"{path}[{key!r}]", lists, *parents, id(value))
    elif isinstance(value, list | tuple) and isinstance(value, lists):
        for index, item in enumerate(value):
            _require_json(item, f"{path}[{index}]", lists, *parents, id(value))
    else:
        is_number = isinstance(value, int) or isinstance(value, float) and math.isfinite(value)
        if not (value is None or is_number or _is_text(value)):
            is_live = path.startswith("state") and not isinstance(value, float | str | tuple)
            advice = "; check live objects, such as those of a CRDT library, with concord_asyncio"
            raise TypeError(f"not JSON data: {path} is {_show(value)}{advice if is_live else ''}")


def _is_text(value: object) -> bool:
    """Returns whether `value` is a string without surrogates, which JSON would join in pairs."""
    return isinstance(value, str) and value.encode(errors="ignore").decode() == value


def _show(value: object) -> str:
    """Names a value without its address, which would differ between processes."""
    if value is None or isinstance(value, int | float | str):
        return ascii(value)
    return f"a value of type {type(value).__name__}"


def _failure(error: Exception, subclasses: Iterable[str] = ()) -> Body:
    text = _describe(error)
    for name in sorted(subclasses):
        text += f"\n  note: the state's {name} is restored as a plain dict or list"
    return {"assertion" if isinstance(error, AssertionError) else "error": text}


def _describe(error: Exception) -> str:
    """Returns the error and the innermost frames of the node's own code."""
    frames = [f for f in traceback.extract_tb(error.__traceback__) if f.filename != __file__]
    lines = [f"  at {f.name} ({os.path.basename(f.filename)}:{f.lineno})" for f in frames[::-1][:5]]
    return "\n".join([f"{type(error).__name__}: {error}", *lines])
