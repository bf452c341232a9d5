"""Confines the files that SQLite opens by itself, as for ATTACH and VACUUM INTO."""

from __future__ import annotations

import contextlib
import importlib
from collections.abc import Callable
from typing import Any

from ._failures import refuse
from ._files import check_database
from ._patch import replace


def install() -> None:
    with contextlib.suppress(ImportError):
        _confine(importlib.import_module("_sqlite3"))


def _confine(sqlite: Any) -> None:
    real_connect = sqlite.connect

    class Connection(sqlite.Connection):  # type: ignore[misc]
        def __init__(self, *arguments: object, **options: object) -> None:
            super().__init__(*arguments, **options)
            self.set_authorizer(None)

        def set_authorizer(self, authorizer_callback: Callable[..., int] | None) -> None:
            def authorize(action: int, name: str | None, *details: object) -> object:
                # VACUUM INTO attaches its target too.
                if action == sqlite.SQLITE_ATTACH:
                    if name is None:
                        refuse("ATTACH with a computed file name", "use a string literal")
                    check_database(name)
                if authorizer_callback is None:
                    return sqlite.SQLITE_OK
                return authorizer_callback(action, name, *details)

            super().set_authorizer(authorize)

    def connect(*arguments: object, **options: object) -> object:
        # The sixth parameter is `factory`.
        if len(arguments) < 6:
            options.setdefault("factory", Connection)
        return real_connect(*arguments, **options)

    sqlite.Connection = Connection
    replace(sqlite, connect=connect)
