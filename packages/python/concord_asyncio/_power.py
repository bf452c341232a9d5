"""Remembers the unsynced changes of a node's files, and undoes some of them after a power loss.

The node's directory plays the page cache. The records outlive a process, so they are in a folder
beside it: one journal of directory changes, and a history for each inode with unsynced data.
Changes by native code have no records, and so survive. Callers must be inside `_files.unguarded`.
"""

from __future__ import annotations

import contextlib
import os
import pickle
import posix
import random
import shutil
import stat
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ._files import content_of, regular_files
from ._metadata import Times, set_times, times_of

_SECTOR = 512
_JOURNAL = "journal"

is_tracking = False
"""Whether the scenario has power losses."""

_folder = ""
# The inodes that this process has mapped, and can therefore change at any time.
_mapped: set[int] = set()


@dataclass
class Write:
    offset: int
    data: bytes

    def apply(self, content: bytearray) -> None:
        content.extend(bytes(max(0, self.offset - len(content))))
        content[self.offset : self.offset + len(self.data)] = self.data

    def cuts(self, file_size: int, block: int) -> range:
        """Returns the lengths of the possible proper prefixes, if whole blocks are atomic."""
        # In a log that is longer than a walk makes it, a block can end anywhere in a record.
        if 0 < file_size <= self.offset:
            return range(1, len(self.data))
        return range(block - self.offset % block, len(self.data), block)


@dataclass
class Resize:
    size: int

    def apply(self, content: bytearray) -> None:
        content[self.size :] = bytes(max(0, self.size - len(content)))


class _Mapping:
    """Marks the history of a file that a memory map may have changed."""


Change = Write | Resize


@dataclass
class _History:
    synced: bytes
    changes: list[Change]


@dataclass
class RemovedFile:
    """A copy of a file, directory or symbolic link that has lost its name."""

    mode: int
    times: Times
    history: _History


@dataclass
class EntryChange:
    """A creation, removal or rename."""

    path: str
    source: str | None
    """The earlier path of a renamed file."""
    removed: RemovedFile | None
    """The file that `path` named before."""
    inodes: set[int]
    """The files and directories whose sync commits this change."""


def start(is_enabled: bool, is_first: bool) -> None:
    global is_tracking, _folder
    is_tracking = is_enabled
    if is_enabled:
        _folder = os.getcwd() + ".unsynced"
        if is_first:
            sync_all()


def preserve(path: str, inode: int) -> None:
    """Saves the content of a file that is about to change, if it is synced."""
    if is_tracking and not os.path.exists(_path(inode)):
        _append(inode, content_of(path))


def record_data(inode: int, change: Change) -> None:
    """Records a change of a preserved file."""
    _append(inode, change)


def record_creation(inode: int) -> None:
    # The file system may have reused the inode of a file that native code removed.
    forget(inode)
    _append(inode, b"")


def record_mapping(path: str, inode: int) -> None:
    _mapped.add(inode)
    preserve(path, inode)
    _append(inode, _Mapping())


def record_entry(change: EntryChange) -> None:
    _append(_JOURNAL, change)


def copy(path: str) -> RemovedFile:
    """Returns the data that can bring back a file after its removal."""
    status = posix.lstat(path)
    if stat.S_ISREG(status.st_mode):
        content = content_of(path)
        history = _history(status.st_ino, content) or _History(content, [])
    else:
        target = os.readlink(os.fsencode(path)) if stat.S_ISLNK(status.st_mode) else b""
        history = _History(target, [])
    return RemovedFile(status.st_mode, times_of(status), history)


def forget(inode: int) -> None:
    """Drops the history of a file that no longer exists."""
    _mapped.discard(inode)
    _clear(inode)


def sync(path: str, inode: int) -> None:
    """Makes a file or a directory durable, with all directory changes up to its last one."""
    if not is_tracking:
        return
    _clear(inode)
    if inode in _mapped:
        record_mapping(path, inode)
    journal: list[EntryChange] = _load(_JOURNAL)
    if own := [index for index, change in enumerate(journal) if inode in change.inodes]:
        _clear(_JOURNAL)
        _append(_JOURNAL, *journal[own[-1] + 1 :])


def sync_all() -> None:
    if not is_tracking:
        return
    shutil.rmtree(_folder, ignore_errors=True)
    os.mkdir(_folder)
    if _mapped:
        for inode, path in regular_files().items():
            sync(path, inode)


def lose(seed: int) -> None:
    """Leaves the directory as a power loss could."""
    if not is_tracking:
        return
    generator = random.Random(seed)
    for inode, path in regular_files().items():
        if history := _history(inode, content_of(path)):
            _overwrite(path, _survivor(history, generator))
        elif os.path.exists(_path(inode)):
            # Native code has written to this file, and may have synced it.
            sync(path, inode)
    journal: list[EntryChange] = _load(_JOURNAL)
    kept = generator.choice([0, len(journal), generator.randint(0, len(journal))])
    # If a file of native code is in the way, this change and all earlier ones survive.
    with contextlib.suppress(OSError):
        for change in reversed(journal[kept:]):
            _undo(change, generator)
    sync_all()


def _history(inode: int, content: bytes) -> _History | None:
    """Returns the unsynced changes of a file, if they explain its present content."""
    records = _load(inode)
    if not records:
        return None
    history = _History(records[0], [record for record in records if isinstance(record, Change)])
    if _replay(history.synced, history.changes) != content:
        if not any(isinstance(record, _Mapping) for record in records):
            return None
        history.changes += [Resize(len(content)), Write(0, content)]
    return history


def _replay(synced: bytes, changes: Sequence[Change]) -> bytearray:
    content = bytearray(synced)
    for change in changes:
        change.apply(content)
    return content


def _survivor(history: _History, generator: random.Random) -> bytearray:
    """Returns a content that the disk may hold."""
    fate = generator.randrange(4)
    if fate == 0 or not history.changes:
        return bytearray(history.synced)
    if fate == 1:
        return _replay(history.synced, history.changes)
    return _prefix(history, generator) if fate == 2 else _stale_sectors(history, generator)


def _prefix(history: _History, generator: random.Random) -> bytearray:
    """Applies the first changes, and perhaps a part of the next write."""
    kept = generator.randrange(len(history.changes))
    content = _replay(history.synced, history.changes[:kept])
    torn = history.changes[kept]
    if isinstance(torn, Write) and generator.randrange(2):
        cuts = torn.cuts(len(content), _SECTOR)
        if cuts:
            Write(torn.offset, torn.data[: generator.choice(cuts)]).apply(content)
    return content


def _stale_sectors(history: _History, generator: random.Random) -> bytearray:
    """Applies all changes of the length, but only the first writes to each sector."""
    content = bytearray(history.synced)
    kept = defaultdict[int, int](lambda: generator.randint(0, len(history.changes)))
    for index, change in enumerate(history.changes):
        if isinstance(change, Resize):
            change.apply(content)
            continue
        end = change.offset + len(change.data)
        Resize(max(len(content), end)).apply(content)
        for sector in range(change.offset - change.offset % _SECTOR, end, _SECTOR):
            if index < kept[sector]:
                first = max(sector, change.offset)
                part = change.data[first - change.offset : sector + _SECTOR - change.offset]
                Write(first, part).apply(content)
    return content


def _undo(change: EntryChange, generator: random.Random) -> None:
    path = change.path
    if change.source is not None:
        if os.path.lexists(change.source):
            raise FileExistsError(change.source)
        os.rename(path, change.source)
    if change.removed is not None:
        _restore(path, change.removed, generator)
    elif change.source is None:
        remove = os.rmdir if stat.S_ISDIR(os.lstat(path).st_mode) else os.remove
        remove(path)


def _restore(path: str, file: RemovedFile, generator: random.Random) -> None:
    if stat.S_ISDIR(file.mode):
        os.mkdir(path, stat.S_IMODE(file.mode))
    elif stat.S_ISLNK(file.mode):
        os.symlink(file.history.synced, path)
    elif stat.S_ISREG(file.mode):
        with open(path, "xb") as restored:
            restored.write(_survivor(file.history, generator))
        os.chmod(path, stat.S_IMODE(file.mode))
    else:
        os.mknod(path, file.mode)
    os.utime(path, ns=(file.times.atime, file.times.mtime), follow_symlinks=False)
    set_times(posix.lstat(path).st_ino, file.times)


def _overwrite(path: str, content: bytearray) -> None:
    status = os.stat(path)
    # The program may have made the file read-only after writing it.
    mode = stat.S_IMODE(status.st_mode)
    os.chmod(path, mode | stat.S_IWUSR)
    with open(path, "wb") as file:
        file.write(content)
    os.chmod(path, mode)
    os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))


def _path(log: int | str) -> str:
    return f"{_folder}/{log}"


def _append(log: int | str, *records: object) -> None:
    if is_tracking and records:
        with open(_path(log), "ab") as file:
            file.writelines(map(pickle.dumps, records))


def _load(log: int | str) -> list[Any]:
    records = []
    with contextlib.suppress(FileNotFoundError), open(_path(log), "rb") as file:
        while file.peek(1):
            records.append(pickle.load(file))
    return records


def _clear(log: int | str) -> None:
    if is_tracking:
        with contextlib.suppress(FileNotFoundError):
            os.remove(_path(log))
