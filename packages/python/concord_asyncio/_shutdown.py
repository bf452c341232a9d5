"""Recognizes in the source text the waits that only a shutdown can end.

Such a wait depends on a flag, an event or a future that only shutdown code changes. Shutdown code
is a signal handler, or a function such as `stop` that no other code mentions. Any use of a name
that this module does not understand counts as a change, so that doubt raises no alarm.
"""

from __future__ import annotations

import ast
import asyncio
import functools
import linecache
import math
import re
import sys
from collections.abc import Iterable, Iterator
from typing import Any

from ._failures import is_user_code

_SHUTDOWN = re.compile(r"_?(stop|a?close|shutdown|cleanup|teardown|terminate)")
_CONSTRUCTOR = re.compile(r"(asyncio\.)?(Event|Future)|.*loop(\(\))?\.create_future")
_HARMLESS_METHODS = ("wait", "is_set", "clear", "done")
_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)


class Wait:
    """The place at which a coroutine of the program is suspended."""

    def __init__(self, coroutine: Any) -> None:
        self._coroutine = coroutine
        line = coroutine.cr_frame.f_lineno
        nodes = _nodes(coroutine.cr_code.co_filename)
        awaits: list[Any] = [node for node in nodes if isinstance(node, ast.Await)]
        awaits = [node for node in awaits if node.lineno <= line <= node.end_lineno]
        self._path = list(_enclosing(awaits[0])) if len(awaits) == 1 else []

    def may_catch(self) -> bool:
        """Returns whether the function may run more code after an exception or a cancellation."""
        kinds = {type(node).__name__ for node in self._path}
        return not kinds or not kinds.isdisjoint(("Try", "TryStar", "With", "AsyncWith"))

    def is_endless(self) -> bool:
        inner = self._coroutine.cr_await
        code = getattr(inner, "cr_code", None)
        if code is asyncio.sleep.__code__:
            return bool(inner.cr_frame.f_locals["delay"] == math.inf)
        if not self._path or code and is_user_code(code.co_filename):
            return False
        match self._path[0].value:
            case ast.Call(ast.Attribute(server, "serve_forever")):
                return _name(server) not in self.receivers("close")
            case ast.Call(ast.Attribute(event, "wait")) | event:
                return _is_new(event) or self._stays(event, None)
        return False

    def endless_loop(self, may_catch: bool) -> set[str] | None:
        """Returns the names in the innermost endless loop around this wait, if there is one."""
        for child, loop in zip(self._path, self._path[1:], strict=False):
            if isinstance(loop, ast.While) and child in loop.body:
                nodes = list(ast.walk(loop))
                if not any(_may_leave(node, may_catch) for node in nodes) and self._holds(
                    loop.test
                ):
                    return set(map(_name, nodes))
        return None

    def receivers(self, method: str) -> set[str]:
        """Returns the names through which the program calls a method before its shutdown."""
        uses = [use for use in self._uses(method) if isinstance(use, ast.Attribute)]
        loops = [node.iter for use in uses for node in _enclosing(use) if isinstance(node, ast.For)]
        return {_name(node) for root in uses + loops for node in ast.walk(root)}

    def _holds(self, test: ast.expr, truth: bool = True) -> bool:
        match test:
            case ast.UnaryOp(ast.Not(), operand):
                return self._holds(operand, not truth)
            case ast.Call(ast.Attribute(event, "is_set" | "done")):
                return not truth and self._stays(event, None)
        return isinstance(test, ast.Constant) or self._stays(test, truth)

    def _stays(self, variable: ast.expr, truth: bool | None) -> bool:
        """Returns whether a flag keeps its `truth`, or for None, whether an event stays unset."""
        uses = list(self._uses(_name(variable))) if _name(variable) else []
        # Without an assignment, the variable may belong to a library.
        targets = (use for use in uses if isinstance(getattr(use, "ctx", None), ast.Store))
        is_assigned = ast.unparse(variable) in map(ast.unparse, targets)
        return is_assigned and all(_is_harmless(use, truth) for use in uses)

    def _uses(self, name: str, callees: tuple[str, ...] = ()) -> Iterator[Any]:
        """Yields the mentions of a name that can run before a shutdown."""
        return (node for node in self._mentions(name) if self._can_run(node, callees))

    def _mentions(self, name: str) -> Iterator[Any]:
        for file in self._files:
            if name in "".join(linecache.getlines(file)):
                yield from (node for node in _nodes(file) if _name(node) == name)

    @functools.cached_property
    def _files(self) -> set[str]:
        """The program and the coroutine's own library. Other libraries cannot know its names."""
        package = self._coroutine.cr_frame.f_globals.get("__name__", "").partition(".")[0]
        files = {self._coroutine.cr_code.co_filename}
        for name, module in list(sys.modules.items()):
            # The attributes of a lazy module would run its code.
            file = vars(module).get("__file__") if type(module) is type(sys) else None
            if file and ("-packages" not in file or name.partition(".")[0] == package):
                files.add(file)
        return {file for file in files if file.endswith(".py") and is_user_code(file)}

    def _can_run(self, node: Any, callees: tuple[str, ...]) -> bool:
        path = list(_enclosing(node))
        if _installs_handler(path) or any(map(self._precedes, path)):
            return False
        name = getattr(path[-1], "name", "")
        if not name:
            return True
        is_handler = any(_installs_handler(_enclosing(use)) for use in self._mentions(name))
        if is_handler or _SHUTDOWN.fullmatch(name):
            return name not in callees and any(self._uses(name, (*callees, name)))
        return True

    def _precedes(self, statement: Any) -> bool:
        """Returns whether a statement is the cleanup after this wait, or after its loop."""
        # The rest of a loop may end it, and another call may take another branch.
        if any(
            isinstance(node, ast.While) and node in self._path for node in _enclosing(statement)
        ):
            return False
        if any(isinstance(node, ast.If | ast.Match) for node in self._path):
            return False
        for node in self._path[:-1]:
            if statement in getattr(node, "finalbody", ()):
                return True
            block = getattr(node.parent, "body", None)
            if isinstance(block, list) and node in block and statement in block:
                return block.index(statement) > block.index(node)
        return False


@functools.cache
def _nodes(file: str) -> list[Any]:
    """Returns the nodes of a file's syntax tree, each with the further attribute `parent`."""
    try:
        nodes: list[Any] = list(ast.walk(ast.parse("".join(linecache.getlines(file)))))
    except (SyntaxError, ValueError):
        return []
    nodes[0].parent = None
    for node in nodes:
        for child in ast.iter_child_nodes(node):
            vars(child)["parent"] = node
    return nodes


def _enclosing(node: Any) -> Iterator[Any]:
    """Yields a node and its ancestors, up to its function or module."""
    while node:
        yield node
        node = None if isinstance(node, _FUNCTIONS) else node.parent


def _name(node: ast.AST) -> str:
    match node:
        case ast.Name(name) | ast.Attribute(_, name) | ast.arg(name) | ast.alias(name):
            return name
        case ast.keyword(str(name)) | ast.Constant(str(name)):
            return name
    return ""


def _calls(node: ast.AST | None, names: tuple[str, ...]) -> bool:
    return isinstance(node, ast.Call) and _name(node.func) in names


def _is_new(node: ast.AST | None) -> bool:
    return isinstance(node, ast.Call) and bool(_CONSTRUCTOR.fullmatch(ast.unparse(node.func)))


def _installs_handler(path: Iterable[ast.AST]) -> bool:
    calls = (node for node in path if isinstance(node, ast.Call) and len(node.args) > 1)
    return any(_calls(call, ("add_signal_handler", "signal")) for call in calls)


def _may_leave(node: ast.AST, may_catch: bool) -> bool:
    """Returns whether a node can end its loop. An exception matters only if it can be caught."""
    if isinstance(node, ast.Await):
        return may_catch and not _calls(node.value, ("sleep",))
    if isinstance(node, ast.Call | ast.Raise | ast.AsyncFor | ast.AsyncWith | ast.Subscript):
        return may_catch and not _calls(node, ("sleep", "is_set", "done"))
    return isinstance(node, ast.Break | ast.Return)


def _is_harmless(use: Any, truth: bool | None) -> bool:
    """Returns whether a mention of a flag or an event neither changes it nor hands it on."""
    match use.parent:
        case ast.Assign([target], value) | ast.AnnAssign(target, _, value) if target is use:
            if not isinstance(value, ast.Constant):
                return truth is None and _is_new(value)
            is_initial = getattr([*_enclosing(use)][-1], "name", "__init__") == "__init__"
            return is_initial or bool(value.value) == bool(truth)
        case ast.Attribute(_, method):
            return truth is None and method in _HARMLESS_METHODS
        case ast.Await():
            return True
    return truth is not None and isinstance(getattr(use, "ctx", None), ast.Load)
