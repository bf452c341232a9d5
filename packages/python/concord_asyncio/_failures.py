"""Reports exceptions and refusals, with the frames of the program and its libraries."""

from __future__ import annotations

import json
import os
import re
import sys
import traceback
from collections.abc import Callable, Container, Iterable, Iterator
from functools import cache
from types import CodeType, FrameType
from typing import NoReturn

from concord_node import Body, _reserve_stdout
from concord_node import __file__ as _node_library

_RUNTIME = os.path.dirname(__file__) + os.sep
_STANDARD_LIBRARY = os.path.dirname(os.__file__) + os.sep
_ROUTER = f"{__package__}._router"
_MAX_FRAMES = 5
_ADDRESS = re.compile(r" at 0x[0-9a-f]+")


def _refuse_program(answer: Body) -> NoReturn:
    """Gives this answer to every request, since a refused import leaves no program to run."""
    for _ in sys.stdin.buffer:
        print(json.dumps(answer), file=_reserve_stdout(), flush=True)
    os._exit(2)


exit_with: Callable[[Body], NoReturn] = _refuse_program
"""Sends a last answer, and ends the process. The process of a node replaces it."""


def unsupported(text: str) -> NoReturn:
    """Ends the check. This raises no exception, because the program could catch it."""
    exit_with({"unsupported": _with_frames(text, ((it, it.f_lineno) for it, _ in stack()))})


def refuse(subject: str, advice: str = "") -> NoReturn:
    """Ends the check, because the program does something that would escape."""
    unsupported(f"{subject} cannot be simulated" + (f"; {advice}" if advice else ""))


def refusal(subject: str, advice: str = "") -> Callable[..., NoReturn]:
    """Returns a function that refuses every call."""
    return lambda *_, **__: refuse(subject, advice)


def failure(error: BaseException) -> Body:
    """Returns the answer that reports an exception."""
    frames = reversed(list(traceback.walk_tb(error.__traceback__)))
    text = _with_frames(summary(error), frames)
    return {"assertion" if isinstance(error, AssertionError) else "error": text}


def origin(error: BaseException, creators: Iterable[tuple[str, int]]) -> str:
    """Identifies an exception without its values. `creators` are the lines behind its task."""
    frames = traceback.walk_tb(error.__traceback__)
    lines = [(frame.f_code.co_filename, line) for frame, line in frames]
    text = type(error).__name__
    if raisers := [line for line in lines if is_user_code(line[0])]:
        text += f" at {_place(*raisers[-1])}"
    if places := [_place(*line) for line in creators]:
        text += f", in a task from {' via '.join(places)}"
    return _with_frames(text, ())


def summary(error: BaseException) -> str:
    """Returns the class and the message of an exception."""
    return _with_frames(f"{type(error).__name__}: {error}", ())


def leaves(error: BaseException) -> Iterator[BaseException]:
    """Yields the members of an exception group, or else the exception itself."""
    # Python 3.10 has no such class, but libraries bring their own.
    if type(error).__name__.endswith("ExceptionGroup"):
        for member in getattr(error, "exceptions", ()):
            yield from leaves(member)
    else:
        yield error


def stack(skipped_packages: Container[str | None] = ()) -> Iterator[tuple[FrameType, CodeType]]:
    """Yields the running frames from the innermost one, without the callers of `run`.

    Each comes with its code, because every read of `f_code` calls the audit hook.
    """
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and (names := frame.f_globals).get("__name__") != _ROUTER:
        if names.get("__package__") not in skipped_packages:
            yield frame, frame.f_code
        frame = frame.f_back


@cache
def is_user_code(file: str) -> bool:
    """Returns whether a file belongs to the program or to one of its libraries."""
    if file.startswith((_RUNTIME, "<frozen ")) or file == _node_library:
        return False
    return not file.startswith(_STANDARD_LIBRARY) or "-packages" + os.sep in file


def is_importing_user_code() -> bool:
    """Returns whether the innermost running module belongs to the program or its libraries."""
    files = (code.co_filename for _, code in stack() if code.co_name == "<module>")
    return is_user_code(next(files, _RUNTIME))


def is_called_by_library(callees: Container[str]) -> bool:
    """Returns whether the code that has called these modules is installed or standard."""
    for frame, code in stack([__package__]):
        if frame.f_globals.get("__name__") not in callees:
            return "-packages" + os.sep in code.co_filename or not is_user_code(code.co_filename)
    return False


def _place(file: str, line: int) -> str:
    return f"{os.path.basename(file)}:{line}"


def _with_frames(text: str, frames: Iterable[tuple[FrameType, int]]) -> str:
    lines = [
        f"  at {frame.f_code.co_name} ({_place(frame.f_code.co_filename, line)})"
        for frame, line in frames
        if is_user_code(frame.f_code.co_filename)
    ]
    # Addresses differ between processes, and concord rejects lone surrogates.
    text = _ADDRESS.sub("", text).encode(errors="backslashreplace").decode()
    return "\n".join([text, *lines[:_MAX_FRAMES]])
