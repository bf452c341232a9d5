"""A node renews a lease `sys.argv[1]` seconds before it ends."""

import asyncio
import sys
import time

import concord_asyncio

LEASE_SECONDS = 1


class Holder:
    async def start(self, host: concord_asyncio.Host) -> None:
        for _ in range(3):
            deadline = time.monotonic() + LEASE_SECONDS
            await asyncio.sleep(LEASE_SECONDS - float(sys.argv[1]))
            assert time.monotonic() < deadline, "the lease has ended"


concord_asyncio.run(Holder)
