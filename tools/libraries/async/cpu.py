"""Measures the CPU time of a command and all its descendants. Needs Linux."""

import contextlib
import ctypes
import os
import resource
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

_PR_SET_CHILD_SUBREAPER = 36
_POLL_SECONDS = 0.2


@dataclass(frozen=True)
class Measurement:
    code: int
    stdout: str
    stderr: str
    cpu_seconds: float
    interrupted: bool


def measure(command: list[str], max_cpu_seconds: float) -> Measurement:
    """Runs the command, and sends it SIGTERM once it has used up its time."""
    # Orphans then become children of this process, so that their time counts.
    if ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        raise OSError("cannot adopt orphaned processes")
    before, interrupted = _reaped_seconds(), False
    with tempfile.TemporaryFile("w+") as stdout, tempfile.TemporaryFile("w+") as stderr:
        process = subprocess.Popen(command, stdout=stdout, stderr=stderr)
        while process.returncode is None:
            if not interrupted and _descendant_seconds(os.getpid()) >= max_cpu_seconds:
                # A background job of a shell ignores SIGINT until it has installed its handler.
                process.terminate()
                interrupted = True
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(_POLL_SECONDS)
        with contextlib.suppress(ChildProcessError):
            while True:
                os.wait()
        stdout.seek(0)
        stderr.seek(0)
        seconds = _reaped_seconds() - before
        return Measurement(process.returncode, stdout.read(), stderr.read(), seconds, interrupted)


def _reaped_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _descendant_seconds(pid: int) -> float:
    """Returns the time of a process's descendants, and of those that they have reaped."""
    seconds = 0.0
    # A process may exit at any moment, and its parent has its time at the next poll.
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            for child in (task / "children").read_text().split():
                # These fields are utime, stime, cutime and cstime.
                ticks = Path(f"/proc/{child}/stat").read_text().rpartition(")")[2].split()[11:15]
                seconds += sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")
                seconds += _descendant_seconds(int(child))
    return seconds
