"""Crashes a real process at a repeatable point."""

import os
import resource
import signal
from collections.abc import Callable


def crash_at_file_size(size: int, action: Callable[[], object]) -> None:
    """Runs the action in a child process, which the kernel kills when a file outgrows `size`."""
    child = os.fork()
    if child == 0:
        signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        resource.setrlimit(resource.RLIMIT_FSIZE, (size, size))
        try:
            action()
        finally:
            os._exit(0)
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == -signal.SIGXFSZ
