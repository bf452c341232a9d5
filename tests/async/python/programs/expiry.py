"""An entry expires without a timer. With `--stuck`, it never expires at the second node."""

import math
import sys
import time

import concord_asyncio


class Cache:
    async def start(self, host: concord_asyncio.Host) -> None:
        is_stuck = host.node == 1 and "--stuck" in sys.argv
        lifetime = 3600 if "--stuck" in sys.argv else 3600 * host.node
        self.until = math.inf if is_stuck else time.monotonic() + lifetime

    def view(self) -> bool:
        return time.monotonic() < self.until


concord_asyncio.run(Cache)
