"""A forked copy of the imported program, which answers one line of JSON with another."""

from __future__ import annotations

import contextlib
import gc
import json
import os
import signal
import tempfile
import traceback
from collections.abc import Callable
from typing import NoReturn

from concord_node import Body, _encode

from . import _entropy, _failures, _guard, _watchdog

Handler = Callable[[Body], Body]

private_descriptors: set[int] = set()
"""The descriptors that a child closes. It could otherwise keep a sibling from seeing its end."""


class Process:
    """A child process. It exits when its parent does, because its requests then end."""

    def __init__(self, directory: str, create_handler: Callable[[], Handler]) -> None:
        child_input, requests = os.pipe()
        answers, child_output = os.pipe()
        private_descriptors.update((requests, answers))
        # A child's collections then skip the inherited objects, and do not copy their pages.
        gc.freeze()
        self._pid = _entropy.fork()
        if self._pid == 0:
            try:
                _serve(child_input, child_output, directory, create_handler)
            except BrokenPipeError:
                pass
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(1)
        os.close(child_input)
        os.close(child_output)
        self._requests = open(requests, "wb")  # noqa: SIM115
        self._answers = open(answers, "rb")  # noqa: SIM115

    def ask(self, line: bytes) -> bytes:
        """Returns the line that answers a request."""
        with contextlib.suppress(BrokenPipeError):
            self._requests.write(line)
            self._requests.flush()
        return self._answers.readline() or encode_line({"error": "the node's process exited"})

    def kill(self) -> None:
        """Ends the process without running any of its code."""
        os.kill(self._pid, signal.SIGKILL)
        # Its locks on files must be gone before the node restarts.
        os.waitpid(self._pid, 0)
        for pipe in self._requests, self._answers:
            private_descriptors.remove(pipe.fileno())
            with contextlib.suppress(BrokenPipeError):
                pipe.close()


def encode_line(value: Body) -> bytes:
    return _encode(value).encode() + b"\n"


def _without_path(answer: Body, path: str) -> Body:
    """Makes a path relative. Network traffic keeps it, because its framing may count bytes."""
    hidden: Body = json.loads(_encode(answer).replace(path, os.curdir))
    return hidden | {name: answer[name] for name in ("sends", "connections") if name in answer}


def _serve(requests: int, answers: int, directory: str, create: Callable[[], Handler]) -> None:
    for descriptor in private_descriptors:
        os.close(descriptor)
    path = _encode(directory)[1:-1]
    with open(requests, "rb") as source, open(answers, "wb") as sink:

        def send(answer: Body) -> None:
            line = encode_line(answer)
            # The path of the directory differs between processes.
            if path.encode() in line:
                line = encode_line(_without_path(answer, path))
            sink.write(line)
            sink.flush()

        def exit_with(answer: Body) -> NoReturn:
            try:
                send(answer)
            finally:
                os._exit(0)

        _failures.exit_with = exit_with
        _guard.enter_node(directory)
        tempfile.tempdir = directory
        handle = create()
        for line in source:
            _watchdog.start()
            answer = handle(json.loads(line.decode()))
            _watchdog.stop()
            send(answer)
