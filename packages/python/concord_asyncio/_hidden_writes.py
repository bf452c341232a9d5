"""Detects the writes of memory maps, SQLite and dbm, by comparing their files at crash points."""

from __future__ import annotations

import contextlib
import importlib
import mmap
import os
from collections.abc import Callable
from typing import Any

from . import _crashes, _disk, _files, _power
from ._patch import replace

# The content of each watched file at the last crash point.
_contents: dict[str, bytes] = {}


def watch_database(name: str, suffixes: tuple[str, ...]) -> None:
    """Watches the files that a native library is about to open. They count as synced."""
    _files.check_file(name)
    _disk.settle()
    path = os.path.relpath(name)
    paths = [path + suffix for suffix in suffixes]
    for watched in paths:
        _watch(watched)
    if _power.is_tracking:
        # The library syncs its directory when it creates a file, so no older file can come back.
        for file in filter(None, map(_disk.find, [*paths, os.path.dirname(path) or os.curdir])):
            with _files.unguarded():
                _power.sync(file.path, file.inode)


def touch_watched() -> None:
    """Notes that this step may change the watched files."""
    _files.touched.update(_contents)


def _watch(path: str) -> None:
    _crashes.has_hidden_writes = True
    # The last effect has not passed its point yet, if this is the first watched file.
    _crashes.point()
    _contents[path] = _files.content_of(path) if _crashes.remaining else b""


def _compare() -> None:
    for path, old in _contents.items():
        _contents[path] = _files.content_of(path)
        # A file that is gone was removed or renamed, which has its own phrase.
        if _contents[path] not in (old, b""):
            _crashes.note(f"after writing to {path}")


def _after_point(store: Callable[..., Any]) -> Callable[..., Any]:
    def method(*arguments: object) -> Any:
        if _crashes.remaining:
            _crashes.point()
        touch_watched()
        return store(*arguments)

    return method


class _Map(mmap.mmap):
    _file: _disk.File | None = None

    def __new__(cls, fileno: int, *arguments: Any, **options: Any) -> _Map:
        self = super().__new__(cls, fileno, *arguments, **options)
        with memoryview(self) as view:
            is_writable = not view.readonly
        self._file = _disk.find(fileno)
        if self._file and is_writable:
            _disk.settle()
            _watch(self._file.path)
            with _files.unguarded():
                _power.record_mapping(self._file.path, self._file.inode)
        return self

    def flush(self, *arguments: Any, **options: Any) -> None:
        super().flush(*arguments, **options)
        if self._file and _disk.is_observing():
            _disk.sync(_disk.find_again(self._file))

    __setitem__ = _after_point(mmap.mmap.__setitem__)
    write = _after_point(mmap.mmap.write)
    write_byte = _after_point(mmap.mmap.write_byte)
    move = _after_point(mmap.mmap.move)


def _watching(open_database: Callable[..., object]) -> Callable[..., object]:
    def open_watched(name: Any, flags: str = "r", /, *arguments: object) -> object:
        if not flags.startswith("r"):
            watch_database(os.fsdecode(name), ("", ".db", ".dir", ".pag"))
        return open_database(name, flags, *arguments)

    return open_watched


def install() -> None:
    _crashes.probes.append(_compare)
    vars(mmap).update(mmap=_Map)
    for name in "_dbm", "_gdbm":
        with contextlib.suppress(ImportError):
            module = importlib.import_module(name)
            replace(module, open=_watching(module.open))
