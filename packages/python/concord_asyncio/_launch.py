"""Restarts the interpreter, and installs the runtime in it before any module of the program.

A module that ran earlier would keep real functions, as after `from time import monotonic`.
"""

from __future__ import annotations

import contextlib
import gc
import importlib
import os
import sys

from concord_node import _reserve_stdout

_PACKAGE = os.path.dirname(os.path.abspath(__file__))
_ADDR_NO_RANDOMIZE = 0x0040000
# These copy what the runtime replaces, and a `.pth` file may have imported them.
_REIMPORTED = ("asyncio", "sqlite3", "ssl", *(["pathlib"] if sys.version_info < (3, 11) else []))
# The order matters, because a module copies the functions that exist when it is imported.
_PARTS = (
    "_hashing",
    "_watchdog",
    "_loading",
    "_clock",
    "_entropy",
    "_addresses",
    "_sockets",
    "_polling",
    "_files",
    "_metadata",
    "_disk",
    "_hidden_writes",
    "_setup",
    "_guard",
    "_sqlite",
    "_waiters",
    "_loop",
    "_unhandled",
    "_threads",
)

_is_installed = False


def is_restarted() -> bool:
    """Returns whether `require_runtime` has started this interpreter."""
    return "CONCORD_ASYNCIO_PATH" in os.environ


def require_runtime() -> None:
    """Returns if the runtime is installed, and otherwise runs the program again with it."""
    if _is_installed:
        return
    if not hasattr(os, "fork"):
        sys.exit("concord_asyncio needs os.fork, which this system lacks; on Windows, use WSL")
    if sys.flags.ignore_environment or sys.flags.no_site:
        sys.exit("concord_asyncio cannot run under the options -E, -I and -S of Python")
    if not __debug__ and os.environ.get("PYTHONOPTIMIZE"):
        sys.exit("PYTHONOPTIMIZE disables the node's `assert` statements; unset it")
    if is_restarted():
        sys.exit("concord_asyncio could not install its runtime")
    paths = [os.path.join(_PACKAGE, "_boot"), os.environ.get("PYTHONPATH")]
    environment = {
        **os.environ,
        "CONCORD_ASYNCIO_PATH": os.path.dirname(_PACKAGE),
        "PYTHONPATH": os.pathsep.join(filter(None, paths)),
        "PYTHONHASHSEED": "0",
        "TZ": "UTC",
    }
    _fix_addresses()
    os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], environment)


def install() -> None:
    """Replaces everything through which a program could observe the real machine."""
    global _is_installed
    _reserve_stdout()
    # Automatic collections depend on allocations, and so on whether concord has read a view.
    gc.disable()
    for name in list(sys.modules):
        if name.partition(".")[0] in _REIMPORTED:
            del sys.modules[name]
    # Without this accelerator, tasks and futures are Python classes, which `_hashing` covers.
    sys.modules["_asyncio"] = None  # type: ignore[assignment]
    for part in _PARTS:
        importlib.import_module(f"{__package__}.{part}").install()
    _is_installed = True


def _fix_addresses() -> None:
    """Asks Linux for equal addresses in every run, since functions and None hash by address."""
    with contextlib.suppress(ImportError, AttributeError, OSError):
        import ctypes

        personality = ctypes.CDLL(None).personality
        personality(personality(0xFFFFFFFF) | _ADDR_NO_RANDOMIZE)
