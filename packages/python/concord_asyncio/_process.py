"""A forked copy of the imported program, which answers one line of JSON with another."""

from __future__ import annotations

import gc
import os
import signal
import tempfile
import traceback
from collections.abc import Callable
from typing import NoReturn

from concord_node import Body, _decode, _encode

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
        self._requests = requests
        self._answers = open(answers, "rb")  # noqa: SIM115

    def ask(self, line: bytes) -> bytes:
        """Returns the line that answers a request."""
        try:  # noqa: SIM105 (`suppress` is slow.)
            write(self._requests, line)
        except BrokenPipeError:
            pass
        return self._answers.readline() or encode_line({"error": "the node's process exited"})

    def kill(self) -> None:
        """Ends the process without running any of its code."""
        os.kill(self._pid, signal.SIGKILL)
        # Its locks on files must be gone before the node restarts.
        os.waitpid(self._pid, 0)
        private_descriptors.difference_update((self._requests, self._answers.fileno()))
        os.close(self._requests)
        self._answers.close()


def encode_line(value: Body) -> bytes:
    return _encode(value).encode() + b"\n"


def decode_line(line: bytes) -> Body:
    value: Body = _decode(line.decode())[0]
    return value


def write(descriptor: int, data: bytes) -> None:
    """Writes all of `data`, without a buffer."""
    while data:
        data = data[os.write(descriptor, data) :]


def _without_path(answer: Body, path: bytes) -> Body:
    """Makes a path relative. Network traffic keeps it, because its framing may count bytes."""
    hidden = decode_line(encode_line(answer).replace(path, os.curdir.encode()))
    return hidden | {name: answer[name] for name in ("sends", "connections") if name in answer}


def _serve(requests: int, answers: int, directory: str, create: Callable[[], Handler]) -> None:
    for descriptor in private_descriptors:
        os.close(descriptor)
    path = _encode(directory)[1:-1].encode()

    def send(answer: Body) -> None:
        line = encode_line(answer)
        # The path of the directory differs between processes.
        if path in line:
            line = encode_line(_without_path(answer, path))
        write(answers, line)

    def exit_with(answer: Body) -> NoReturn:
        try:
            send(answer)
        finally:
            os._exit(0)

    with open(requests, "rb") as source:
        _failures.exit_with = exit_with
        _guard.enter_node(directory)
        tempfile.tempdir = directory
        handle = create()
        _watchdog.enable()
        for line in source:
            _watchdog.begin_step()
            answer = handle(decode_line(line))
            _watchdog.end_step()
            send(answer)
