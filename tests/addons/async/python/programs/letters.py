"""Appends the letter of each call to a file. Only a restored backup can remove a middle letter."""

from pathlib import Path
from typing import Any

import concord_asyncio

FILE = Path("letters")


class App:
    async def start(self, host: concord_asyncio.Host) -> None:
        pass

    def call(self, letter: str) -> str:
        FILE.write_text(FILE.read_text() + letter)
        return FILE.read_text()


def has_no_gap(calls: list[dict[str, Any]], views: list[Any]) -> bool:
    return all(call.get("reply", "") in "abc" for call in calls)


concord_asyncio.run(App, files={"letters": ""}, history_invariants={"no_gap": has_no_gap})
