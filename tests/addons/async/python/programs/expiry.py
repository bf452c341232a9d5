"""An entry expires without a timer. With `--stuck`, it expires only at the first node."""

import math
import sys
import time

import concord_asyncio


class Cache:
    async def start(self, host: concord_asyncio.Host) -> None:
        first, others = (3600, math.inf) if "--stuck" in sys.argv else (0, 3600)
        self.until = time.monotonic() + (others if host.node else first)

    def view(self) -> bool:
        return time.monotonic() < self.until


concord_asyncio.run(Cache)
