"""Refuses whatever would escape from the simulation."""

from __future__ import annotations

import atexit
import contextlib
import enum
import gc
import importlib
import os
import signal
import sys
import threading
from types import FrameType
from typing import Any, NoReturn

from concord_node import Body

from . import _failures, _files
from ._failures import refusal, refuse
from ._patch import replace

# The keys are audit events.
_ESCAPES = {
    "builtins.input": "reading standard input",
    "os.exec": "os.exec",
    "os.kill": "sending a signal",
    "os.killpg": "sending a signal",
    "signal.pthread_kill": "sending a signal",
    "socket.__new__": "a real socket",
    **dict.fromkeys(["socket.getaddrinfo", "socket.getnameinfo"], "a real name lookup"),
    **dict.fromkeys(["socket.gethostbyname", "socket.gethostbyaddr"], "a real name lookup"),
    **dict.fromkeys(["os.fork", "os.forkpty"], "a subprocess"),
}
# Libraries run these while they are imported, to learn about the system. The program's own
# commands are refused, since they could change the user's files.
_COMMANDS = {"subprocess.Popen", "os.system", "os.posix_spawn"}
_EVENTS = {*_ESCAPES, *_COMMANDS, *_files.EVENTS, "os.chdir", "import", "ctypes.dlsym"}

native_packages: set[str] = set()
"""The packages through which the program has loaded code that no guard can see."""


class _Phase(enum.Enum):
    IMPORT = enum.auto()
    ROUTER = enum.auto()
    NODE = enum.auto()
    EXIT = enum.auto()


_phase = _Phase.IMPORT


def enter_router() -> None:
    """Allows everything, because this process runs no code of the program while it serves."""
    global _phase
    _phase = _Phase.ROUTER


def enter_exit() -> None:
    """Denies all changes, since a node's cleanup would remove the user's files."""
    global _phase
    _phase = _Phase.EXIT
    _failures.exit_with = _deny
    # No guard sees the writes of a handler that is written in C, such as that of `readline`.
    atexit._clear()
    atexit.register(_keep_objects)


def _deny(_: Body) -> NoReturn:
    raise PermissionError(
        "after `concord_asyncio.run` and at exit, a simulated program can only read files and print"
    )


def _keep_objects() -> None:
    """Prevents the last destructors, since the interpreter drops its audit hooks before some."""
    gc.unfreeze()
    cycle = gc.get_objects()
    cycle.append(cycle)
    gc.freeze()


def enter_node(directory: str) -> None:
    """Confines the writes of this process to `directory`."""
    global _phase
    _files.confine(directory)
    _phase = _Phase.NODE


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event not in _EVENTS or _phase is _Phase.ROUTER:
        return
    if event in _ESCAPES:
        refuse(_ESCAPES[event])
    elif event == "import":
        # Only the event of an extension module has a file.
        package = arguments[0].partition(".")[0]
        is_guarded = package in sys.stdlib_module_names and package != "readline"
        if arguments[1] and not is_guarded:
            native_packages.add(package)
    elif event == "ctypes.dlsym":
        native_packages.add("ctypes")
    elif event in _files.EVENTS:
        if _files.is_guarded and not _is_of_interpreter(sys._getframe().f_back):
            _files.check_event(event, arguments)
    elif event in _COMMANDS:
        if not (_phase is _Phase.IMPORT and _failures.is_called_by_library(("os", "subprocess"))):
            refuse("a subprocess")
    elif _phase is not _Phase.IMPORT:
        refuse("changing the working directory")


def _is_of_interpreter(caller: FrameType | None) -> bool:
    """Returns whether an event comes from opening the main script, or from caching bytecode."""
    if caller is None:
        # A built-in function that a finalizer calls has no frame either.
        return _phase is not _Phase.EXIT
    return caller.f_code.co_filename.startswith("<frozen importlib")


def install() -> None:
    replace(
        signal,
        signal=lambda number, _: signal.getsignal(number),
        alarm=lambda seconds: refuse("signal.alarm") if seconds else 0,
        setitimer=lambda _, seconds, *__: refuse("signal.setitimer") if seconds else (0.0, 0.0),
    )
    for name in "raise_signal", "pause", "sigwait", "sigwaitinfo", "sigtimedwait":
        replace(signal, **{name: refusal(f"signal.{name}")})
    # `multiprocessing` starts its processes through this function, without an audit event.
    spawner = importlib.import_module("_posixsubprocess")
    fork_exec = spawner.fork_exec

    def spawn(*arguments: object) -> object:
        is_allowed = _phase in (_Phase.IMPORT, _Phase.ROUTER)
        return fork_exec(*arguments) if is_allowed else refuse("a subprocess")

    replace(spawner, fork_exec=spawn)
    with contextlib.suppress(ImportError):
        import ssl

        # OpenSSL has its own clock and its own randomness.
        for name in "wrap_bio", "wrap_socket":
            setattr(ssl.SSLContext, name, refusal("TLS", "turn it off for the check"))
    # The program may also exit during its import. This runs before every handler of `atexit`.
    threading._register_atexit(enter_exit)  # type: ignore[attr-defined]
    # These hooks would run in the router and the user's folder, at the runtime's own forks.
    replace(os, register_at_fork=lambda **_: None)
    sys.addaudithook(_audit)
