"""A key of a Kademlia network. The library promises no consistency, so only failures count."""

from typing import Any

import concord_asyncio
from kademlia.network import Server


class App:
    async def start(self, host: concord_asyncio.Host) -> None:
        self.server = Server()
        await self.server.listen(8468)
        await self.server.bootstrap([(host.addresses[peer], 8468) for peer in host.peers])

    async def call(self, body: Any) -> Any:
        if body["type"] == "read":
            return await self.server.get("x")
        return await self.server.set("x", body["value"])

    def ops(self) -> Any:
        return [{"type": "write", "value": "$fresh"}, {"type": "read"}]


concord_asyncio.run(App)
