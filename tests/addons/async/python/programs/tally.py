"""A counter with one entry for each random replica id. The argument selects a seeded bug."""

import asyncio
import sys
import uuid
from collections import Counter
from typing import Any

import concord_asyncio


class App:
    async def start(self, host: concord_asyncio.Host) -> None:
        self.host = host
        self.id = "shared" if "--shared-id" in sys.argv else uuid.uuid4().hex
        self.counts = Counter[str]()

    def call(self, delta: int) -> None:
        self.counts[self.id] += delta
        for peer in self.host.peers:
            self.host.send(peer, self.counts)

    async def receive(self, sender: int, counts: Any) -> None:
        self.counts |= Counter(counts)
        # A timer without an effect is no reason to refuse the program.
        await asyncio.sleep(1)

    def ops(self) -> list[int]:
        return [1]

    def view(self) -> int:
        return self.counts.total()


concord_asyncio.run(App)
