"""The first node holds a lease for three seconds. The other waits `sys.argv[1]` for its turn."""

import asyncio
import sys
import time
from typing import Any

import concord_asyncio

# The date at which every simulation begins.
EPOCH = 1_704_067_200


class Holder:
    until = 0.0

    async def start(self, host: concord_asyncio.Host) -> None:
        await asyncio.sleep(host.node * float(sys.argv[1]))
        # The first node may start long after the other, so its lease ends at a fixed date.
        self.until = (time.time() if host.node else EPOCH) + 3

    def view(self) -> bool:
        return time.time() < self.until


def exclusive(views: list[Any]) -> bool:
    return not all(views)


concord_asyncio.run(Holder, invariants={"exclusive": exclusive})
