"""A memory stream of AnyIO, between a producer that pauses and a consumer with a timeout."""

import itertools
import math
from typing import Any

import anyio
import concord_asyncio


class App:
    async def start(self, host: concord_asyncio.Host) -> None:
        self.sender, receiver = anyio.create_memory_object_stream(math.inf)
        self.items = itertools.count()
        expected = itertools.count()
        while True:
            with anyio.move_on_after(0.1):
                assert await receiver.receive() == next(expected), "an item is lost"

    async def call(self, body: Any) -> None:
        for _ in range(3):
            await anyio.sleep(body["pause"])
            if body["type"] == "send":
                await self.sender.send(next(self.items))
            else:
                self.sender.send_nowait(next(self.items))

    def ops(self) -> Any:
        choices = itertools.product(["send", "send_nowait"], [0, 0.05, 0.1, 0.2])
        return [{"type": method, "pause": pause} for method, pause in choices]


concord_asyncio.run(App)
