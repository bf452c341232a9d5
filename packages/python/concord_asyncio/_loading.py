"""Reports a failure to load the program as an error of the setup, which is no violation."""

from __future__ import annotations

import os
import sys
import traceback
from types import TracebackType

from concord_node import Body

from . import _failures, _files

_print_exception = sys.excepthook


def is_load_error(error: BaseException, has_crashed: bool) -> bool:
    """Returns whether a node's exception comes from an import."""
    if isinstance(error, ImportError):
        return True
    if isinstance(error, SyntaxError) and (error.filename or "").endswith(".py"):
        return True
    # A module may fail on the files that a crash has left, which is a bug of the program.
    if has_crashed or isinstance(error, AssertionError):
        return False
    frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
    return any(
        frame.f_code.co_name == "<module>" and "__spec__" in frame.f_globals for frame in frames
    )


def load_failure(error: BaseException) -> Body:
    """Returns the answer that reports a failed import, with advice."""
    [text] = _failures.failure(error).values()
    advice = "fix the module, so that the interpreter of `--node` can import it"
    if isinstance(error, ModuleNotFoundError):
        advice = "install it for the interpreter of `--node`, or add its folder to PYTHONPATH"
    return {"unsupported": f"the program cannot be loaded: {text}\n{advice}"}


def wrong_signature(error: BaseException) -> Body | None:
    """Returns the answer for a class or a method that rejects the arguments of the runtime."""
    callers = [frame.f_globals for frame, _ in traceback.walk_tb(error.__traceback__)]
    is_direct = callers and callers[-1].get("__name__") == f"{__package__}._node"
    if not (is_direct and isinstance(error, TypeError) and "argument" in str(error)):
        return None
    calls = "`App()`, `start(host)`, `call(body)`, `receive(sender, body)`, `ops()` and `view()`"
    return {"unsupported": f"{error}; concord calls {calls}"}


def missing_file(error: BaseException, is_in_node: bool) -> Body | None:
    """Returns the answer for a failed import or first start, if the setup lacks a file."""
    if not isinstance(error, FileNotFoundError):
        return None
    if not isinstance(error.filename, str | bytes | os.PathLike) or not error.filename:
        return None
    path = os.path.relpath(os.fsdecode(error.filename))
    if _files.has_changed_entry(path):
        return None
    if path.split(os.sep)[0] == os.pardir:
        path = os.path.abspath(path)
        advice = "create it, or read it by a relative path and pass it"
    elif is_in_node:
        advice = "a node starts in an empty directory, so pass its files"
    else:
        advice = "put it into the folder where concord runs, or read it in `start` and pass it"
    frames = _failures.failure(error)["error"].splitlines()[1:]
    text = f"the file {path!r} is missing; {advice} in the option `files` of `run`"
    return {"unsupported": "\n".join([text, *frames])}


def _report(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
    # Once `run` has been called, an exception is the runtime's own.
    if isinstance(error, Exception) and f"{__package__}._router" not in sys.modules:
        _failures.exit_with(missing_file(error, is_in_node=False) or load_failure(error))
    _print_exception(kind, error, trace)


def install() -> None:
    sys.excepthook = _report
