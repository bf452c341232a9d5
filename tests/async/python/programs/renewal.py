"""The first node renews a lease `sys.argv[1]` seconds before it ends, and tells the other one."""

import asyncio
import sys
import time

import concord_asyncio

LEASE_SECONDS = 1


class Holder:
    async def start(self, host: concord_asyncio.Host) -> None:
        for _ in range(5 if host.node == 0 else 0):
            deadline = time.monotonic() + LEASE_SECONDS
            date = time.time() + LEASE_SECONDS
            await asyncio.sleep(LEASE_SECONDS - float(sys.argv[1]))
            assert time.monotonic() < deadline, "the holder has overslept"
            for peer in host.peers:
                host.send(peer, date)

    def receive(self, sender: int, date: float) -> None:
        assert time.time() < date, "the lease has ended at the peer"


concord_asyncio.run(Holder)
