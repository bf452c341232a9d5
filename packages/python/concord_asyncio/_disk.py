"""Observes the system calls that change files, for crash points and power losses.

Buffered files end in `FileIO.write`, so a crash loses their buffers by itself. Changes of names and
most changes of length have audit events, which cover every route to them.
"""

from __future__ import annotations

import fcntl
import io
import os
import posix
import stat
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

from . import _crashes, _files, _power
from ._files import locate, unguarded
from ._metadata import stamping
from ._patch import replace, replace_in_builtin

# Linux looks for a fatal signal between the pages of a write.
_PAGE = 4096

_real_write = stamping(os.write)
_real_pwrite = stamping(os.pwrite)
_raw_write = stamping(io.FileIO.write)
_raw_truncate = stamping(io.FileIO.truncate)
# An audit event comes before its operation, which may fail. This function records the outcome.
_unsettled: Callable[[], None] | None = None


@dataclass
class File:
    """A regular file or a directory of the node."""

    path: str
    inode: int
    size: int


def is_observing() -> bool:
    """Returns whether changes matter now. Otherwise, they run at their full speed."""
    return (_crashes.remaining > 0 or _power.is_tracking) and _files.is_guarded


def settle() -> None:
    """Records the last operation. This must precede the next effect, and the end of a step."""
    global _unsettled
    if _unsettled is not None:
        record = _unsettled
        _unsettled = None
        with unguarded():
            record()


def find(file: Any) -> File | None:
    """Returns the file behind a path or a descriptor, if it has a name in the node's directory."""
    try:
        status = posix.stat(file)
        if not (stat.S_ISREG(status.st_mode) or stat.S_ISDIR(status.st_mode)):
            return None
        path = locate(file, None)
        # The path of a descriptor has no links.
        if not isinstance(file, int):
            path = os.path.relpath(os.path.realpath(path))
    except OSError:
        return None
    if path.split(os.sep)[0] == os.pardir or status.st_nlink == 0:
        return None
    return find_again(File(path, status.st_ino, status.st_size))


def find_again(file: File) -> File | None:
    """Returns a file under its present name."""
    status = _status(file.path)
    if status and status.st_ino == file.inode:
        return file
    path = _files.regular_files().get(file.inode)
    return File(path, file.inode, file.size) if path else None


def sync(file: File | None) -> None:
    if file is not None:
        _begin()
        with unguarded():
            _power.sync(file.path, file.inode)
        _crashes.done(f"after syncing {file.path}")


def _begin() -> None:
    settle()
    _crashes.point()


def _status(path: str) -> os.stat_result | None:
    try:
        return posix.lstat(path)
    except OSError:
        return None


def _observe_event(event: str, arguments: tuple[Any, ...]) -> None:
    if not is_observing():
        return
    if event == "os.truncate":
        _before_resize(arguments[0])
    elif event == "open" and not isinstance(arguments[0], int):
        path, _, flags = arguments
        if flags & os.O_CREAT and not os.path.exists(path):
            _before_entry_change(os.path.realpath(os.fsdecode(path)))
        elif flags & os.O_TRUNC:
            _before_resize(path)
    elif paths := _files.changed_entries(event, arguments):
        _before_entry_change(*reversed(paths))


def _before_resize(target: Any) -> None:
    global _unsettled
    file = find(target)
    if file is None:
        return
    _begin()
    with unguarded():
        _power.preserve(file.path, file.inode)

    def record() -> None:
        status = _status(file.path)
        if status and status.st_size != file.size:
            _power.record_data(file.inode, _power.Resize(status.st_size))
            _crashes.note(f"after truncating {file.path}")

    _unsettled = record


def _before_entry_change(target: str, origin: str | None = None) -> None:
    """Observes a creation or removal of `target`, or a rename from `origin`."""
    global _unsettled
    _begin()
    path = os.path.relpath(_files.resolve_entry(target))
    source = origin and os.path.relpath(_files.resolve_entry(origin))
    old = _status(path)
    with unguarded():
        removed = _power.copy(path) if old and _power.is_tracking else None

    def record() -> None:
        new = _status(path)
        if (old and old.st_ino) == (new and new.st_ino):
            return
        parents = [_status(os.path.dirname(name) or os.curdir) for name in (path, source or path)]
        inodes = {status.st_ino for status in (new, *parents) if status}
        _power.record_entry(_power.EntryChange(path, source, removed, inodes))
        if old and old.st_nlink == 1:
            _power.forget(old.st_ino)
        if source:
            _crashes.note(f"after renaming {source} to {path}")
        elif new:
            if stat.S_ISREG(new.st_mode) and new.st_nlink == 1:
                _power.record_creation(new.st_ino)
            _crashes.note(f"after creating {path}")
        else:
            _crashes.note(f"after removing {path}")

    _unsettled = record


def _observe_write(
    descriptor: int, buffer: Any, write: Callable[[Any], int], position: int | None = None
) -> int:
    """Calls `write`, which writes at `position`, or else at the descriptor's own."""
    file = find(descriptor)
    if file is None:
        return write(buffer)
    # A buffered file passes a view of memory that it reuses.
    data = bytes(memoryview(buffer))
    flags = fcntl.fcntl(descriptor, fcntl.F_GETFL)
    if not data or not flags & (os.O_WRONLY | os.O_RDWR):
        return write(data)
    if position is None:
        position = os.lseek(descriptor, 0, os.SEEK_CUR)
    offset = file.size if flags & os.O_APPEND else position

    def write_and_record(part: bytes) -> int:
        with unguarded():
            _power.preserve(file.path, file.inode)
        count = write(part)
        with unguarded():
            _power.record_data(file.inode, _power.Write(offset, part[:count]))
            if count == len(data) and flags & (os.O_SYNC | os.O_DSYNC):
                _power.sync(file.path, file.inode)
        return count

    _begin()
    cuts = _power.Write(offset, data).cuts(file.size, _PAGE)
    _crashes.point_inside(data, cuts, write_and_record, file.path)
    count = write_and_record(data)
    _crashes.done(f"after writing to {file.path}")
    return count


def _write_file(self: io.FileIO, data: Any, /) -> int:
    if not is_observing():
        return _raw_write(self, data)
    return _observe_write(self.fileno(), data, lambda part: _raw_write(self, part))


def _truncate_file(self: io.FileIO, size: int | None = None, /) -> int:
    if is_observing():
        _before_resize(self.fileno())
    return _raw_truncate(self, size)


def _write(descriptor: int, data: Any, /) -> int:
    if not is_observing():
        return _real_write(descriptor, data)
    return _observe_write(descriptor, data, lambda part: _real_write(descriptor, part))


def _pwrite(descriptor: int, data: Any, offset: int, /) -> int:
    def write(part: Any) -> int:
        return _real_pwrite(descriptor, part, offset)

    return _observe_write(descriptor, data, write, offset) if is_observing() else write(data)


def _writev(descriptor: int, buffers: Iterable[Any], /) -> int:
    return _write(descriptor, b"".join(buffers))


def _pwritev(descriptor: int, buffers: Iterable[Any], offset: int, flags: int = 0, /) -> int:
    if flags & getattr(os, "RWF_APPEND", 0):
        offset = os.fstat(descriptor).st_size
    data = b"".join(buffers)
    count = _write(descriptor, data) if offset == -1 else _pwrite(descriptor, data, offset)
    if flags & (getattr(os, "RWF_SYNC", 0) | getattr(os, "RWF_DSYNC", 0)):
        _fsync(descriptor)
    return count


def _copy_file_range(
    src: int, dst: int, count: int, offset_src: int | None = None, offset_dst: int | None = None
) -> int:
    # `shutil` asks for megabytes, which a read would allocate.
    count = min(count, max(os.fstat(src).st_size, _PAGE))
    data = os.read(src, count) if offset_src is None else os.pread(src, count, offset_src)
    return _write(dst, data) if offset_dst is None else _pwrite(dst, data, offset_dst)


def _sendfile(out_fd: int, in_fd: int, offset: int | None, count: int) -> int:
    return _copy_file_range(in_fd, out_fd, count, offset)


def _fallocate(descriptor: int, offset: int, length: int, /) -> None:
    os.ftruncate(descriptor, max(os.fstat(descriptor).st_size, offset + length))


def _fsync(fd: Any) -> None:
    if is_observing():
        sync(find(fd if isinstance(fd, int) else fd.fileno()))


def _sync_all() -> None:
    if is_observing():
        _begin()
        with unguarded():
            _power.sync_all()
        _crashes.done("after syncing all files")


def install() -> None:
    _files.observe_event = _observe_event
    _crashes.probes.append(settle)
    replace_in_builtin(io.FileIO, write=_write_file, truncate=_truncate_file)
    replace(os, write=_write, pwrite=_pwrite, writev=_writev, pwritev=_pwritev)
    replace(os, sendfile=_sendfile, copy_file_range=_copy_file_range, posix_fallocate=_fallocate)
    replace(os, fsync=_fsync, fdatasync=_fsync, sync=_sync_all)
