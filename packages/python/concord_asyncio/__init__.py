"""Runs unmodified asyncio code as a node of `concord simulate --node`.

Each start of a node is a process of its own, with a virtual clock, virtual randomness, virtual
sockets and a private working directory. One input is one step, which runs until every task waits.

Under concord, importing this package restarts the interpreter, so that the runtime is in place
before all other modules. Elsewhere, importing it has no effect.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterable, Mapping

from concord_node import HistoryInvariant, Invariant

from . import _launch
from ._program import App, Files, Host, Program

__all__ = ["App", "Host", "run"]

if "CONCORD_NODE" in os.environ and not _launch.is_restarted():
    _launch.require_runtime()


def run(
    app: Callable[[], App],
    *,
    invariants: Mapping[str, Invariant] | None = None,
    history_invariants: Mapping[str, HistoryInvariant] | None = None,
    describe: Callable[[bytes], str] | None = None,
    tolerate: Iterable[type[BaseException]] = (),
    files: Files | None = None,
) -> None:
    """Answers concord's requests until standard input ends.

    The code that runs afterwards belongs to no node, so its writes raise `PermissionError`.

    Args:
        app: The node's class. Every start of a node creates a new instance.
        invariants: Predicates on the views of all nodes. Each returns True, False or a reason.
        history_invariants: Predicates on the calls so far and the views.
        describe: Returns the text that reports show for the bytes of a segment or a datagram.
        tolerate: The exceptions with which a task or a callback may fail.
        files: The files that a node finds at its first start and after a data loss: the path of a
            folder, or a mapping from relative names to text or bytes.
    """
    if "CONCORD_NODE" not in os.environ:
        sys.exit("this program is a node; run it with `concord simulate --node COMMAND`")
    _launch.require_runtime()
    # These imports need the runtime.
    from ._failures import unsupported
    from ._router import serve
    from ._setup import end_import

    if isinstance(tolerate, type):
        unsupported("`tolerate` must be a list of exception classes")
    end_import({} if files is None else files)
    serve(Program(app, invariants or {}, history_invariants or {}, describe, tuple(tolerate)))
