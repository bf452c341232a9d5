"""Gives a node's files virtual times, and its directories an order that no file system affects.

A changed file gets the date of its step as its real `mtime`, which therefore survives a crash.
Its other times equal that date, except for those in a table beside the directory.
"""

from __future__ import annotations

import contextlib
import functools
import io
import os
import pickle
import posix
import stat
import sys
import zlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from . import _clock, _files
from ._patch import replace, replace_in_builtin

_SECOND = 10**9
_HOUR = 3600 * _SECOND
_STAMPED_TYPES = (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK)
_STATUS_CHANGES = {
    "path": ("chmod", "chown", "lchown", "utime"),
    "fd": ("fchmod", "fchown"),
    "dst": ("link", "rename", "replace"),
}


class Times(NamedTuple):
    atime: int
    mtime: int
    ctime: int


_real_entry_status = os.DirEntry.stat
_is_enabled = False
# The inodes whose times differ. A stamp removes the entry, so a reused inode inherits nothing.
_unequal_times: dict[int, Times] = {}
_saved_times: dict[int, Times] = {}
# The descriptors that await their stamp. Until then, `times_of` supplies the date of this step.
_written: set[int] = set()


def load_times(is_first: bool) -> None:
    if is_first:
        with contextlib.suppress(FileNotFoundError):
            os.remove(_table_path())
    elif content := _files.content_of(_table_path()):
        _saved_times.update(pickle.loads(content))
        _unequal_times.update(_saved_times)


def _table_path() -> str:
    return os.getcwd() + ".times"


def start(has_new_files: bool) -> None:
    """Begins to simulate. `has_new_files` says whether the runtime has changed the directory."""
    global _is_enabled
    if has_new_files:
        _touch_tree(os.curdir)
    _is_enabled = True


def _touch_tree(folder: str) -> None:
    _files.touched.add(folder)
    for entry in posix.scandir(folder):
        _files.touched.add(entry.path)
        if entry.is_dir(follow_symlinks=False):
            _touch_tree(entry.path)


def stamp_touched() -> None:
    """Stamps the files that this step has changed. This must precede its answer."""
    global _saved_times
    _stamp_written()
    while _files.touched:
        _stamp(_files.touched.pop())
    if _unequal_times != _saved_times:
        _saved_times = _unequal_times.copy()
        with _files.unguarded(), open(_table_path(), "wb") as table:
            pickle.dump(_saved_times, table)


def stamping(change: Callable[..., int]) -> Callable[..., int]:
    """Wraps a function that changes an open file, which then gets one stamp for the step."""

    def change_and_note(file: Any, *arguments: object) -> int:
        result = change(file, *arguments)
        descriptor = file if isinstance(file, int) else file.fileno()
        if descriptor > 2 and _is_enabled and _files.is_guarded:
            _written.add(descriptor)
        return result

    return change_and_note


def _stamping_first(close: Callable[..., object]) -> Callable[..., object]:
    """Wraps a function after which a descriptor may no longer lead to its file."""

    def stamp_and_close(*arguments: object, **options: object) -> object:
        if _written and _files.is_guarded:
            _stamp_written()
        return close(*arguments, **options)

    return stamp_and_close


def _stamp_written() -> None:
    while _written:
        _stamp(_written.pop())


def _stamp(file: str | int) -> None:
    if not _is_enabled:
        return
    is_open = isinstance(file, int)
    # The context managers for this would take longer than the two system calls.
    was_guarded = _files.is_guarded
    _files.is_guarded = False
    try:
        status = posix.stat(file, follow_symlinks=is_open)
        if _has_real_time(status) and stat.S_IFMT(status.st_mode) in _STAMPED_TYPES:
            date = _clock.file_time_ns()
            posix.utime(file, ns=(date, date), follow_symlinks=is_open)
            _unequal_times.pop(status.st_ino, None)
    except OSError:
        pass
    finally:
        _files.is_guarded = was_guarded


def _advance_ctime_in(name: str, parameter: str) -> None:
    """Wraps a function of `os` that changes the status of the file in `parameter`."""
    change = getattr(os, name)
    position = 1 if parameter == "dst" else 0
    can_follow = parameter != "dst" and name != "lchown"

    @functools.wraps(change)
    def change_and_record(*arguments: Any, **options: Any) -> None:
        change(*arguments, **options)
        if not (_is_enabled and _files.is_guarded):
            return
        # A rename can invalidate its own target, such as `old/../new`.
        with contextlib.suppress(OSError):
            status = posix.stat(
                options[parameter] if parameter in options else arguments[position],
                dir_fd=options.get("dir_fd", options.get("dst_dir_fd")),
                follow_symlinks=can_follow and options.get("follow_symlinks", True),
            )
            if not _has_real_time(status):
                atime = status.st_atime_ns if name == "utime" else times_of(status).atime
                set_times(status.st_ino, Times(atime, status.st_mtime_ns, _clock.file_time_ns()))

    replace(os, **{name: change_and_record})
    for functions in os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks:
        if change in functions:
            functions.add(getattr(os, name))


def set_times(inode: int, times: Times) -> None:
    if len(set(times)) > 1:
        _unequal_times[inode] = times
    else:
        _unequal_times.pop(inode, None)


def times_of(status: os.stat_result) -> Times:
    """Returns the virtual times for a real status, in nanoseconds."""
    if _has_real_time(status):
        return Times(*[_clock.file_time_ns()] * 3)
    times = _unequal_times.get(status.st_ino)
    mtime = status.st_mtime_ns
    return times if times and times.mtime == mtime else Times(mtime, mtime, mtime)


def _has_real_time(status: os.stat_result) -> bool:
    # `ctime` is always real, so an `mtime` near it comes from neither a stamp nor the program.
    return 0 <= status.st_ctime_ns - status.st_mtime_ns < _HOUR


def _virtual(status: os.stat_result, file: Any, dir_fd: int | None = None) -> os.stat_result:
    is_stamped = _is_enabled and stat.S_IFMT(status.st_mode) in _STAMPED_TYPES
    if not (is_stamped and _files.is_inside(file, dir_fd)):
        return status
    times = times_of(status)
    reduced: Any = status.__reduce__()
    items, attributes = reduced[1]
    for name in attributes:
        if "time" in name:
            date = getattr(times, name.split("_")[1], times.mtime)
            attributes[name] = date if name.endswith("_ns") else date / _SECOND
    # The last three items are the times in whole seconds.
    return os.stat_result(items[:-3] + tuple(date // _SECOND for date in times), attributes)


def _stat(path: Any, *, dir_fd: int | None = None, follow_symlinks: bool = True) -> os.stat_result:
    # `realpath` asks about links only, which says nothing about a file's content.
    if follow_symlinks:
        _files.note_read(path)
    return _virtual(posix.stat(path, dir_fd=dir_fd, follow_symlinks=follow_symlinks), path, dir_fd)


def _lstat(path: Any, *, dir_fd: int | None = None) -> os.stat_result:
    return _stat(path, dir_fd=dir_fd, follow_symlinks=False)


def _fstat(fd: int) -> os.stat_result:
    return _virtual(posix.fstat(fd), fd)


def _entry_status(self: os.DirEntry[Any], *, follow_symlinks: bool = True) -> os.stat_result:
    return _virtual(_real_entry_status(self, follow_symlinks=follow_symlinks), self.path)


def _position(name: str | bytes) -> tuple[int, str | bytes]:
    """Orders names by a hash, as ext4 does. A sorted listing would hide a missing `sorted`."""
    return zlib.crc32(os.fsencode(name)), name


def _listdir(path: Any = None) -> list[str]:
    # Many libraries search the script's folder for packages, which concerns none of its data.
    caller = sys._getframe(1).f_globals.get("__name__", "") if _files.is_importing else ""
    if not caller.startswith(("importlib", "pkgutil", "pkg_resources")):
        _files.note_read(path or os.curdir, is_listing=True)
    names = posix.listdir(path)
    return sorted(names, key=_position) if _is_enabled else names


class _Listing(Iterator[os.DirEntry[Any]], contextlib.AbstractContextManager[Any]):
    def __init__(self, entries: Iterable[os.DirEntry[Any]]) -> None:
        self._entries = iter(sorted(entries, key=lambda entry: _position(entry.name)))

    def __next__(self) -> os.DirEntry[Any]:
        return next(self._entries)

    def close(self, *_: object) -> None:
        self._entries = iter(())

    __exit__ = close


def _scandir(path: Any = None) -> Iterator[os.DirEntry[Any]]:
    _files.note_read(path or os.curdir, is_listing=True)
    entries = posix.scandir(path)
    return _Listing(entries) if _is_enabled else entries


def install() -> None:
    _files.before_move = stamp_touched
    replace(os, stat=_stat, lstat=_lstat, fstat=_fstat, listdir=_listdir, scandir=_scandir)
    replace_in_builtin(os.DirEntry, stat=_entry_status)
    replace_in_builtin(io.FileIO, close=_stamping_first(io.FileIO.close))
    for name in "close", "closerange", "dup2":
        replace(os, **{name: _stamping_first(getattr(os, name))})
    os.supports_dir_fd.update((os.stat, os.lstat))
    os.supports_fd.update((os.stat, os.listdir, os.scandir))
    os.supports_follow_symlinks.add(os.stat)
    for parameter, names in _STATUS_CHANGES.items():
        for name in names:
            _advance_ctime_in(name, parameter)
