"""Gives SQLite the virtual date and randomness, and confines and watches its files."""

from __future__ import annotations

import contextlib
import datetime
import functools
import importlib
import os
from collections.abc import Callable
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

from . import _crashes
from ._failures import refuse
from ._hidden_writes import touch_watched, watch_database
from ._patch import replace

# The positions of the time values among the arguments of each function.
_TIME_VALUES = {
    **dict.fromkeys(["date", "time", "datetime", "julianday", "unixepoch"], range(1)),
    "strftime": range(1, 2),
    "timediff": range(2),
}
_FIRST_VERSIONS = {"unixepoch": (3, 38), "timediff": (3, 43)}
_KEYWORDS = {"current_date": "date", "current_time": "time", "current_timestamp": "datetime"}


def install() -> None:
    with contextlib.suppress(ImportError):
        _simulate(importlib.import_module("_sqlite3"))


def _watch(name: str) -> None:
    """Confines and watches the database with this file name or URI."""
    if name.startswith("file:"):
        uri = urlsplit(name)
        if dict(parse_qsl(uri.query)).get("mode") in ("ro", "memory"):
            return
        name = unquote(uri.path)
    if name not in ("", ":memory:"):
        watch_database(name, ("", "-wal"))


@functools.cache
def _now() -> str:
    """Returns the date of the running statement, during which SQLite's clock stands still."""
    return datetime.datetime.now().isoformat(timespec="milliseconds")


def _functions_of_time(sqlite: Any) -> dict[str, Callable[..., object]]:
    """Returns functions that call SQLite's own, with the virtual date in place of "now"."""
    plain_connection = functools.cache(
        functools.partial(sqlite.Connection, ":memory:", check_same_thread=False)
    )

    def evaluate(name: str, *arguments: object) -> object:
        values = list(arguments)
        for index in _TIME_VALUES[name]:
            if index > len(values):
                break
            value = str(values[index]).lower() if index < len(values) else "now"
            if value == "now":
                values[index : index + 1] = [_now()]
            elif value in ("subsec", "subsecond"):
                values.insert(index, _now())
        query = f"SELECT {name}({', '.join('?' * len(values))})"
        return plain_connection().execute(query, values).fetchone()[0]

    version = tuple(map(int, sqlite.sqlite_version.split(".")))
    return {
        name: functools.partial(evaluate, _KEYWORDS.get(name, name))
        for name in [*_TIME_VALUES, *_KEYWORDS]
        if version >= _FIRST_VERSIONS.get(name, ())
    }


def _random_integer() -> int:
    return int.from_bytes(os.urandom(8), "big", signed=True)


def _random_blob(size: Any) -> bytes:
    return os.urandom(max(1, int(size or 0)))


def _simulate(sqlite: Any) -> None:
    real_connect = sqlite.connect
    functions_of_time = _functions_of_time(sqlite)

    class Connection(sqlite.Connection):  # type: ignore[misc]
        def __init__(self, database: Any, *arguments: object, **options: object) -> None:
            _watch(os.fsdecode(database))
            super().__init__(database, *arguments, **options)
            self.set_authorizer(None)
            self.set_trace_callback(None)
            for name, function in functions_of_time.items():
                # Indexes and generated columns accept only deterministic functions.
                self.create_function(name, -1, function, deterministic=True)
            self.create_function("random", 0, _random_integer)
            self.create_function("randomblob", 1, _random_blob)

        def close(self) -> None:
            touch_watched()
            super().close()

        def set_authorizer(self, authorizer_callback: Callable[..., int] | None) -> None:
            def authorize(action: int, name: str | None, *details: object) -> object:
                # VACUUM INTO attaches its target too.
                if action == sqlite.SQLITE_ATTACH:
                    if name is None:
                        refuse("ATTACH with a computed file name", "use a string literal")
                    _watch(name)
                # An untrusted schema could not call the replaced functions.
                is_setting = action == sqlite.SQLITE_PRAGMA and details[0] is not None
                if is_setting and str(name).lower() == "trusted_schema":
                    return sqlite.SQLITE_IGNORE
                if authorizer_callback is None:
                    return sqlite.SQLITE_OK
                return authorizer_callback(action, name, *details)

            super().set_authorizer(authorize)

        def set_trace_callback(self, trace_callback: Callable[[str], object] | None) -> None:
            def begin_statement(statement: str) -> None:
                _crashes.point()
                touch_watched()
                _now.cache_clear()
                if trace_callback is not None:
                    trace_callback(statement)

            super().set_trace_callback(begin_statement)

    def connect(*arguments: object, **options: object) -> object:
        # The sixth parameter is `factory`.
        if len(arguments) < 6:
            options.setdefault("factory", Connection)
        return real_connect(*arguments, **options)

    sqlite.Connection = Connection
    replace(sqlite, connect=connect)
