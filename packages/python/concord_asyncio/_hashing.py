"""Hashes objects by serial number, so that the order of a set does not depend on addresses.

This covers the classes that are defined later, if their instances allow weak references.
"""

from __future__ import annotations

import weakref

from ._patch import replace_in_builtin

_address_hash = object.__hash__
_last_serial = 0


class _Entry(weakref.ref[object]):
    __slots__ = ("address", "serial")
    address: int
    serial: int


_entries: dict[int, _Entry] = {}


def install() -> None:
    replace_in_builtin(object, __hash__=_serial_hash)


def reseed(seed: int) -> None:
    """Starts a step. Its hashes do not depend on earlier work, such as the reading of a view."""
    global _last_serial
    _last_serial = seed


def _serial_hash(self: object) -> int:
    global _last_serial
    # Unlike `id`, this calls no audit hook.
    address = _address_hash(self)
    entry = _entries.get(address)
    if entry is None:
        try:
            entry = _Entry(self, _forget)
        except TypeError:
            return address
        _last_serial += 1
        entry.address, entry.serial = address, _last_serial
        _entries[address] = entry
    return entry.serial


def _forget(entry: _Entry) -> None:
    del _entries[entry.address]
