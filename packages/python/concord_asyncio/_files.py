"""Confines the writes of a node to its directory."""

from __future__ import annotations

import contextlib
import fcntl
import os
import sys
from collections.abc import Callable, Iterator
from stat import S_ISREG
from typing import Any

from ._failures import refuse
from ._patch import replace

_WRITE_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
STREAMS = (os.devnull, "/dev/stdout", "/dev/stderr")
# For each audit event, the positions of a changed path and of its `dir_fd`. The events of the first
# table change an entry of a directory, and those of the second the file that a link leads to.
_ENTRY_CHANGES = {
    "os.mkdir": [(0, 2)],
    "os.remove": [(0, 1)],
    "os.rmdir": [(0, 1)],
    "os.rename": [(0, 2), (1, 3)],
    "os.link": [(1, 3)],
    "os.symlink": [(1, 2)],
}
_FILE_CHANGES = {
    "os.link": (0, 2),
    "os.chmod": (0, 2),
    "os.chown": (0, 3),
    "os.utime": (0, 3),
    **dict.fromkeys(["os.truncate", "os.setxattr", "os.removexattr"], (0, None)),
}
_USE_OWN_FILE = "use a relative path, which leads to the node's own file"
EVENTS = {*_ENTRY_CHANGES, *_FILE_CHANGES, "open"}

_real_open = os.open
# This is empty while the program is imported.
_directory = ""
_changed: set[str] = set()
# The absolute paths that the import has read. That of a listed folder ends with a separator.
_read_by_import: set[str] = set()

is_importing = True
"""Whether the program has yet to call `run`."""

redirected: set[str] = set()
"""The absolute paths that the import has opened as logs, of which each node has its own."""

shadowed: set[str] = set()
"""The absolute paths of the user's files, present or not, for which `files` has other contents."""

touched: set[str] = set()
"""The paths that this step may have changed. Only their last parts can be symbolic links."""

before_move: Callable[[], None] = lambda: None  # noqa: E731
"""Runs before an operation after which a path in `touched` could lead to another file."""

is_guarded = True
"""Whether changes of files come from the import or a node, and not from the runtime."""

observe_event: Callable[[str, tuple[Any, ...]], None] = lambda *_: None  # noqa: E731
"""Gets each audit event that has passed its check."""


def confine(directory: str) -> None:
    global _directory
    os.chdir(directory)
    _directory = directory + os.sep


@contextlib.contextmanager
def unguarded() -> Iterator[None]:
    """Lets the runtime itself change files, which is neither checked nor observed."""
    global is_guarded
    was_guarded = is_guarded
    is_guarded = False
    try:
        yield
    finally:
        is_guarded = was_guarded


def check_event(event: str, arguments: tuple[Any, ...]) -> None:
    """Refuses one of the audit events in `EVENTS`, if it would escape."""
    if not is_guarded:
        return
    if event == "open":
        _check_open(arguments[0], arguments[2])
    elif event == "os.symlink" or event == "os.rename" and _is_folder(arguments[0], arguments[2]):
        before_move()
    for entry in changed_entries(event, arguments):
        _check_entry(entry)
    if event in _FILE_CHANGES:
        path, base = _FILE_CHANGES[event]
        # Only a descriptor that is open for writing can truncate, and that was checked.
        if not (event == "os.truncate" and isinstance(arguments[path], int)):
            check_file(locate(arguments[path], arguments[base] if base else None))
        elif is_inside(arguments[path]):
            touched.add(_path_of(arguments[path]))
    observe_event(event, arguments)


def changed_entries(event: str, arguments: tuple[Any, ...]) -> list[str]:
    """Returns the paths that an audit event creates or removes."""
    positions = _ENTRY_CHANGES.get(event, ())
    return [locate(arguments[path], arguments[dir_fd]) for path, dir_fd in positions]


def has_changed_entry(path: str) -> bool:
    """Returns whether this process has tried to remove or rename a path, or to make it a folder."""
    return resolve_entry(path) in _changed


def note_read(file: Any, is_listing: bool = False) -> None:
    """Records what the import reads, and refuses to show a node the original of its own file."""
    is_path = isinstance(file, str | bytes | os.PathLike)
    if not ((is_importing or redirected or shadowed) and is_guarded and is_path):
        return
    path = os.path.abspath(os.fsdecode(file))
    if is_importing:
        _read_by_import.add(path + (os.sep if is_listing else ""))
    elif _directory and path in (map(os.path.dirname, redirected) if is_listing else redirected):
        refuse(f"reading {path!r}, to which an import writes,", _USE_OWN_FILE)
    elif _directory and path in shadowed:
        refuse(f"reading {path!r}, for which `files` has other contents,", _USE_OWN_FILE)


def shadow(path: str) -> None:
    """Refuses all reads of a real file with this absolute path, including those of the import."""
    if path in _read_by_import:
        subject = f"reading {path!r} during an import, while `files` has other contents for it,"
        refuse(subject, "read it in `start`, or rename the real file")
    shadowed.add(path)


def is_read_by_import(path: str) -> bool:
    """Returns whether the import has looked for the file with this absolute path."""
    return not _read_by_import.isdisjoint((path, os.path.dirname(path) + os.sep))


def is_inside(file: Any, dir_fd: int | None = None) -> bool:
    """Returns whether a path or a descriptor is in the node's directory, ignoring links."""
    path = _absolute_path_of(file) if isinstance(file, int) else locate(file, dir_fd)
    return _is_plain_name(path) or (os.path.abspath(path) + os.sep).startswith(_directory)


def resolve_entry(path: str) -> str:
    """Returns the absolute path without symbolic links, except for its last part."""
    if _is_plain_name(path):
        return _directory + path
    parent, name = os.path.split(path)
    return os.path.normpath(os.path.join(os.path.realpath(parent), name))


def regular_files() -> dict[int, str]:
    """Returns a path for each inode of the node's regular files, in the order of the paths."""
    paths = (os.path.join(folder, name) for folder, _, names in os.walk(".") for name in names)
    statuses = {os.path.normpath(path): os.lstat(path) for path in sorted(paths)}
    return {status.st_ino: path for path, status in statuses.items() if S_ISREG(status.st_mode)}


def content_of(path: str) -> bytes:
    """Returns the bytes of a file, or none if it cannot be read."""
    try:
        with open(path, "rb", buffering=0) as file:
            return file.readall()
    except OSError:
        return b""


def _check_open(file: Any, flags: int) -> None:
    # A descriptor was checked when it was opened.
    if isinstance(file, int):
        return
    path = os.fsdecode(file)
    if path in ("/dev/random", "/dev/urandom"):
        refuse(f"reading {path}", "use `os.urandom`")
    if flags & _WRITE_FLAGS and path not in STREAMS:
        check_file(path)
    note_read(path)


def check_file(path: str) -> None:
    if not (is_guarded or _directory):
        return
    is_direct = _is_plain_name(path) and not _is_link(path)
    _require_inside(path, _directory + path if is_direct else os.path.realpath(path))


def _is_folder(path: Any, dir_fd: int | None) -> bool:
    return os.access(locate(path, dir_fd) + os.sep, os.F_OK)


def _is_link(path: str) -> bool:
    # `os.path.islink` would spend time on the virtual times.
    try:
        return bool(os.readlink(path))
    except OSError:
        return False


def _is_plain_name(path: str) -> bool:
    """Returns whether a path is directly in the node's directory, which spares a slow lookup."""
    return bool(_directory) and os.sep not in path and path not in ("", os.curdir, os.pardir)


def _check_entry(path: str) -> None:
    resolved = resolve_entry(path)
    _require_inside(path, resolved)
    _changed.add(resolved)


def _require_inside(path: str, resolved: str) -> None:
    if not _directory:
        refuse(f"writing {path!r} during an import", "import that module in `start`")
    if not (resolved + os.sep).startswith(_directory):
        refuse(f"writing {path!r} outside the node's directory", "use `host.directory`")
    touched.update((resolved, resolved.rpartition(os.sep)[0]))


def locate(file: Any, dir_fd: int | None) -> str:
    """Returns a path for a descriptor, or for a path that may be relative to `dir_fd`."""
    if isinstance(file, int):
        return _path_of(file)
    # Audit events have -1 in place of None.
    base = "" if dir_fd is None or dir_fd < 0 else _path_of(dir_fd)
    return os.path.join(base, os.fsdecode(file))


def _path_of(descriptor: int) -> str:
    return os.path.relpath(_absolute_path_of(descriptor))


def _absolute_path_of(descriptor: int) -> str:
    if sys.platform == "darwin":
        path = fcntl.fcntl(descriptor, fcntl.F_GETPATH, bytes(1024)).partition(b"\0")[0]
    else:
        path = os.readlink(b"/proc/self/fd/%d" % descriptor)
    return os.fsdecode(path)


def _open(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
    # The audit event lacks `dir_fd`.
    if dir_fd is not None and flags & _WRITE_FLAGS:
        return _real_open(locate(path, dir_fd), flags, mode)
    return _real_open(path, flags, mode, dir_fd=dir_fd)


def _checked(create: Callable[..., None]) -> Callable[..., None]:
    def checked(path: Any, *arguments: object, **options: Any) -> None:
        check_event("os.mkdir", (path, None, options.get("dir_fd")))
        create(path, *arguments, **options)

    return checked


def install() -> None:
    # The last two have no audit event, and change a directory as `mkdir` does.
    replace(os, open=_open, mkfifo=_checked(os.mkfifo), mknod=_checked(os.mknod))
    os.supports_dir_fd.update((os.open, os.mkfifo, os.mknod))
