"""The temporary folder that holds the directories of the nodes."""

from __future__ import annotations

import contextlib
import fcntl
import glob
import os
import shutil
import tempfile
from collections.abc import Iterator

from ._entropy import real_bytes
from ._process import private_descriptors

_PREFIX = "concord-asyncio-"
_MARKER = "locked"
_MEMORY = "/dev/shm"
# A full file system would cause false violations, and containers have a small one.
_MIN_FREE_BYTES = 2**30


@contextlib.contextmanager
def temporary_root() -> Iterator[str]:
    """Creates the folder, and removes those that killed processes have left behind."""
    parent = os.path.realpath(_parent())
    for marker in glob.glob(os.path.join(glob.escape(parent), _PREFIX + "*", _MARKER)):
        with contextlib.suppress(OSError), open(marker) as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            shutil.rmtree(os.path.dirname(marker))
    # `mkdtemp` would draw from the virtual generator, and so change it for the nodes.
    root = os.path.join(parent, _PREFIX + real_bytes(8).hex())
    os.mkdir(root, 0o700)
    with open(os.path.join(root, "new"), "w") as lock:
        # The marker must never be visible without its lock.
        fcntl.flock(lock, fcntl.LOCK_EX)
        os.rename(lock.name, os.path.join(root, _MARKER))
        private_descriptors.add(lock.fileno())
        try:
            yield root
        finally:
            shutil.rmtree(root, ignore_errors=True)


def _parent() -> str:
    """Prefers memory to a disk, where programs that save their state run much more slowly."""
    is_available = not os.environ.get("TMPDIR") and os.access(_MEMORY, os.W_OK)
    if is_available and shutil.disk_usage(_MEMORY).free >= _MIN_FREE_BYTES:
        return _MEMORY
    return tempfile.gettempdir()


def make_empty(directory: str) -> None:
    """Creates a directory, or erases its content."""
    if not os.path.isdir(directory):
        os.mkdir(directory)
    elif os.listdir(directory):
        shutil.rmtree(directory)
        os.mkdir(directory)
