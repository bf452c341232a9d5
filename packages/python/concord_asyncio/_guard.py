"""Refuses whatever would escape from the simulation."""

from __future__ import annotations

import _thread
import contextlib
import enum
import importlib
import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

from ._failures import refusal, refuse
from ._patch import replace

_WRITE_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
_STREAMS = (os.devnull, "/dev/stdout", "/dev/stderr", ":memory:", "")
# The keys of these tables are audit events.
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
# Libraries run these while they are imported, to learn about the system.
_COMMANDS = {"subprocess.Popen", "os.system", "os.posix_spawn"}
# The positions of the arguments that name a changed file.
_WRITES = {
    **dict.fromkeys(["open", "os.mkdir", "os.remove", "os.rmdir"], (0,)),
    **dict.fromkeys(["os.truncate", "os.chmod", "os.chown", "os.utime", "shutil.rmtree"], (0,)),
    **dict.fromkeys(["os.setxattr", "os.removexattr"], (0,)),
    **dict.fromkeys(["os.rename", "os.link"], (0, 1)),
    "os.symlink": (1,),
}
_EVENTS = {*_ESCAPES, *_COMMANDS, *_WRITES, "os.chdir", "sqlite3.connect"}

_wait = threading.Condition.wait


class _Phase(enum.Enum):
    IMPORT = enum.auto()
    ROUTER = enum.auto()
    NODE = enum.auto()


_phase = _Phase.IMPORT
_directory = ""


def enter_router() -> None:
    """Allows everything, because this process runs no more code of the program."""
    global _phase
    _phase = _Phase.ROUTER


def enter_node(directory: str) -> None:
    """Confines the writes of this process to `directory`."""
    global _phase, _directory
    os.chdir(directory)
    _phase, _directory = _Phase.NODE, directory + os.sep


def check_database(name: str) -> None:
    """Refuses an SQLite file name or URI through which a write could escape."""
    if name.startswith("file:"):
        uri = urlsplit(name)
        if dict(parse_qsl(uri.query)).get("mode") not in ("ro", "memory"):
            _check_write(unquote(uri.path))
    else:
        _check_write(name)


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event not in _EVENTS or _phase is _Phase.ROUTER:
        return
    if event in _ESCAPES:
        refuse(_ESCAPES[event])
    elif event == "sqlite3.connect":
        check_database(os.fsdecode(arguments[0]))
    elif event in _WRITES:
        if event == "open" and not arguments[2] & _WRITE_FLAGS:
            if arguments[0] in ("/dev/random", "/dev/urandom"):
                refuse(f"reading {arguments[0]}", "use `os.urandom`")
            return
        # The import system caches bytecode.
        if not sys._getframe(1).f_code.co_filename.startswith("<frozen importlib"):
            for position in _WRITES[event]:
                _check_write(arguments[position])
    elif _phase is _Phase.NODE:
        refuse("a subprocess" if event in _COMMANDS else "changing the working directory")


def _check_write(file: Any) -> None:
    # A descriptor was checked when it was opened.
    if isinstance(file, int):
        return
    path = os.fsdecode(file)
    if path in _STREAMS:
        return
    if _phase is _Phase.IMPORT:
        refuse(f"writing {path!r} during an import", "import that module in `start`")
    if not (os.path.realpath(path) + os.sep).startswith(_directory):
        refuse(f"writing {path!r} outside the node's directory", "use `host.directory`")


def _checked(create: Callable[..., None]) -> Callable[..., None]:
    def checked(path: Any, *arguments: object, **options: object) -> None:
        _check_write(path)
        create(path, *arguments, **options)

    return checked


def _sleep(seconds: float) -> None:
    if seconds > 0:
        refuse("time.sleep", "use `await asyncio.sleep`")


def _wait_for_thread(self: threading.Condition, timeout: float | None = None) -> bool:
    if timeout is None or timeout > 0:
        refuse("waiting for a thread")
    return _wait(self, timeout)


def install() -> None:
    replace(time, sleep=_sleep)
    replace(os, fsync=lambda _: None, fdatasync=lambda _: None, sync=lambda: None)
    # These have no audit event.
    replace(os, mkfifo=_checked(os.mkfifo), mknod=_checked(os.mknod))
    # Threads have no audit event before Python 3.12.
    thread = refusal("a thread")
    replace(_thread, start_new=thread, start_new_thread=thread, start_joinable_thread=thread)
    threading.Thread.start = thread  # type: ignore[method-assign]
    threading.Condition.wait = _wait_for_thread  # type: ignore[method-assign]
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
        return refuse("a subprocess") if _phase is _Phase.NODE else fork_exec(*arguments)

    replace(spawner, fork_exec=spawn)
    with contextlib.suppress(ImportError):
        import ssl

        # OpenSSL has its own clock and its own randomness.
        for name in "wrap_bio", "wrap_socket":
            setattr(ssl.SSLContext, name, refusal("TLS", "turn it off for the check"))
    sys.addaudithook(_audit)
