"""The first node holds a lease for three seconds. The other waits `sys.argv[1]` for its turn."""

import asyncio
import sys
import time
from typing import Any

import concord_asyncio


class Holder:
    until = 0.0

    async def start(self, host: concord_asyncio.Host) -> None:
        await asyncio.sleep(host.node * float(sys.argv[1]))
        self.until = time.monotonic() + 3

    def view(self) -> bool:
        return time.monotonic() < self.until


def exclusive(views: list[Any]) -> bool:
    return not all(views)


concord_asyncio.run(Holder, invariants={"exclusive": exclusive})
