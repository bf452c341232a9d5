"""Prepares a node's directory: its initial files, and the folders and logs of the import.

All nodes share one import, so its folders and log files are postponed until each start.
"""

from __future__ import annotations

import builtins
import contextlib
import io
import logging
import os
import sys
import weakref
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from concord_node import Body

from . import _files, _metadata, _power
from ._entropy import real_bytes
from ._failures import refuse, unsupported
from ._patch import replace
from ._program import Files

# Each first start writes all of them.
_MAX_FILES = 1000
_SKIPPED_FOLDERS = {".git", "node_modules"}

_real_mkdir = os.mkdir
_real_open = open
_init_handler = logging.FileHandler.__init__
_handle = logging.FileHandler.handle


@dataclass
class _Log:
    path: str
    delay: bool
    records: list[logging.LogRecord] = field(default_factory=list)


@dataclass
class _PlainLog:
    """A log from `open`. The import writes to a nameless file, which each start replaces."""

    real_path: str
    path: str
    mode: str
    raw: weakref.ref[io.FileIO]
    spool: int
    """The descriptor of the nameless file, during the import."""
    content: bytes = b""

    def end_import(self) -> None:
        # A restart does not repeat the import, and so would seem to lose the file's data.
        if _files.is_read_by_import(self.real_path):
            refuse(f"reading and writing {self.path!r} during an import", "open it in `start`")
        _files.redirected.add(self.real_path)
        self.content = os.pread(self.spool, os.fstat(self.spool).st_size, 0)
        os.close(self.spool)
        self.redirect(os.devnull)

    def redirect(self, path: str) -> None:
        with open(path, self.mode) as file:
            file.write(self.content)
            if (raw := self.raw()) and not raw.closed:
                os.dup2(file.fileno(), raw.fileno(), inheritable=False)


_initial_files: dict[str, bytes] = {}
_initial_folders: list[str] = []
_postponed_folders: list[str] = []
_postponed_logs: dict[logging.FileHandler, _Log] = {}
_plain_logs: list[_PlainLog] = []


def end_import(files: Files) -> None:
    """Reads the option `files`, and stops postponing."""
    _files.is_importing = False
    for log in _plain_logs:
        log.end_import()
    if isinstance(files, Mapping):
        for name, content in files.items():
            _add_file(name, content)
    elif isinstance(files, str | os.PathLike) and os.path.isdir(files):
        _add_folder(os.fspath(files))
    else:
        unsupported(f"`files` must be a mapping or the path of an existing folder, not {files!r}")
    # All nodes share the import, which runs in the user's folder, and may keep paths into it.
    originals = {
        os.path.abspath(os.path.join(root, name)): content
        for root in _project_roots()
        for name, content in _initial_files.items()
    }
    for path, content in originals.items():
        if not _has_content(path, content):
            _files.shadow(path)


def _has_content(path: str, content: bytes) -> bool:
    with contextlib.suppress(OSError):
        return os.path.getsize(path) == len(content) and _files.content_of(path) == content
    return False


def _project_roots() -> tuple[str, str]:
    """Returns the working directory of the import, and the script's folder."""
    return os.curdir, sys.path[0] or os.curdir


def _add_folder(root: str) -> None:
    count = 0
    for folder, folders, names in os.walk(root, followlinks=True):
        # The order of creation can decide the order of a listing.
        folders[:] = sorted(set(folders) - _SKIPPED_FOLDERS)
        count += len(folders) + len(names)
        if count > _MAX_FILES:
            unsupported(f"the folder {root!r} in `files` exceeds the maximum of {_MAX_FILES} files")
        _initial_folders.append(os.path.relpath(folder, root))
        for name in sorted(names):
            path = os.path.join(folder, name)
            if os.path.isfile(path):
                with open(path, "rb") as file:
                    _add_file(os.path.relpath(path, root), file.read())


def _add_file(name: object, content: object) -> None:
    path = os.fsdecode(name) if isinstance(name, str | os.PathLike) else ""
    parts = path.split(os.sep)
    if os.path.isabs(path) or os.pardir in parts or parts[-1] in ("", os.curdir):
        unsupported(f"invalid name {name!r} in `files`; use a relative path without `..`")
    if not isinstance(content, str | bytes):
        unsupported(f"the content of {name!r} in `files` must be text or bytes")
    _initial_files[path] = content.encode() if isinstance(content, str) else content
    _initial_folders.append(os.path.dirname(path) or os.curdir)


def prepare_directory(restart: Body, is_first: bool, machine: Body) -> None:
    """Brings the directory into the state in which the program finds it after this input."""
    with _files.unguarded():
        if is_first:
            _create_initial_files()
        _metadata.load_times(is_first)
        _power.start(bool(machine.get("power_loss")), is_first)
        if restart.get("power_loss"):
            _power.lose(restart.get("seed", 0))
    if machine:
        _metadata.start(has_new_files=is_first or bool(restart.get("power_loss")))
    _create_postponed()


def _create_initial_files() -> None:
    try:
        for folder in dict.fromkeys(_initial_folders):
            os.makedirs(folder, exist_ok=True)
        for path, content in _initial_files.items():
            with open(path, "wb") as file:
                file.write(content)
    except OSError as error:
        unsupported(f"cannot create {error.filename!r} of `files`: {error.strerror}")


def _create_postponed() -> None:
    """Creates the postponed folders and logs, as a real import would at every start."""
    for folder in _postponed_folders:
        os.makedirs(folder, exist_ok=True)
    for plain in _plain_logs:
        os.makedirs(os.path.dirname(plain.path) or os.curdir, exist_ok=True)
        plain.redirect(plain.path)
    logs = _postponed_logs.copy()
    _postponed_logs.clear()
    for handler, log in logs.items():
        handler.baseFilename = os.path.abspath(log.path)
        handler.delay = log.delay
        # The program may rely on a folder that it found at its import.
        os.makedirs(os.path.dirname(handler.baseFilename), exist_ok=True)
        if not log.delay:
            handler.stream = handler._open()
        for record in log.records:
            handler.handle(record)


def _in_project(path: Any) -> str | None:
    """Returns a path relative to the working directory or the script's folder, if it is in one."""
    for root in _project_roots():
        relative = os.path.relpath(os.fsdecode(path), root)
        if relative.split(os.sep)[0] != os.pardir:
            return relative
    return None


def _mkdir(path: Any, mode: int = 0o777, *, dir_fd: int | None = None) -> None:
    if _files.is_importing and dir_fd is None and path and (folder := _in_project(path)):
        _postponed_folders.append(folder)
    else:
        _real_mkdir(path, mode, dir_fd=dir_fd)


def _is_log(file: Any, mode: str) -> bool:
    if isinstance(file, int) or "+" in mode or os.fsdecode(file) in _files.STREAMS:
        return False
    return "a" in mode or "w" in mode and os.fsdecode(file).endswith(".log")


def _open(file: Any, mode: str = "r", *arguments: Any, **options: Any) -> Any:
    if not (_files.is_importing and _is_log(file, mode)):
        return _real_open(file, mode, *arguments, **options)
    # `tempfile` would draw from the virtual generator.
    name = os.path.join(os.environ.get("TMPDIR") or "/tmp", f"concord-{real_bytes(8).hex()}")
    with _files.unguarded():
        spool = os.open(name, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
        os.remove(name)
        options["opener"] = lambda *_: os.dup(spool)
        stream = _real_open(file, mode, *arguments, **options)
    buffer = getattr(stream, "buffer", stream)
    raw: Any = getattr(buffer, "raw", buffer)
    real_path = os.path.abspath(os.fsdecode(file))
    path = _in_project(file) or os.path.basename(real_path)
    _plain_logs.append(_PlainLog(real_path, path, raw.mode, weakref.ref(raw), spool))
    return stream


def _init_postponed(
    self: logging.FileHandler,
    filename: Any,
    mode: str = "a",
    encoding: str | None = None,
    delay: bool = False,
    errors: str | None = None,
) -> None:
    if _files.is_importing and os.fspath(filename) not in _files.STREAMS:
        path = _in_project(filename) or os.path.basename(filename)
        # No file can have this name, so a rotating handler ignores the user's real logs.
        _init_handler(self, os.path.join(os.devnull, path), mode, encoding, True, errors)
        _postponed_logs[self] = _Log(path, delay)
    else:
        _init_handler(self, filename, mode, encoding, delay, errors)


def _handle_postponed(self: logging.FileHandler, record: logging.LogRecord) -> Any:
    if not _postponed_logs or self not in _postponed_logs:
        return _handle(self, record)
    # Invariants run in a process that belongs to no node, so their records are dropped.
    if _files.is_importing:
        _postponed_logs[self].records.append(record)
    return True


def install() -> None:
    replace(builtins, open=_open)
    replace(io, open=_open)
    replace(os, mkdir=_mkdir)
    os.supports_dir_fd.add(os.mkdir)
    logging.FileHandler.__init__ = _init_postponed  # type: ignore[method-assign]
    logging.FileHandler.handle = _handle_postponed  # type: ignore[method-assign, assignment]
