"""A list on pycrdt-websocket, over `websockets`. The first node is the server."""

import asyncio
import contextlib
import random
from typing import Any

import concord_asyncio
from pycrdt import Array, Doc, Provider
from pycrdt.websocket import WebsocketServer, exception_logger, yroom
from websockets.asyncio.client import connect
from websockets.asyncio.server import serve

# Otherwise native code draws the id, which no runtime can repeat.
yroom.Doc = lambda: Doc(client_id=random.getrandbits(32))


def channel(websocket: Any) -> Any:
    websocket.path = "room"
    return websocket


class App:
    async def start(self, host: concord_asyncio.Host) -> None:
        self.is_client, self.doc = host.node > 0, yroom.Doc()
        if not self.is_client:
            async with WebsocketServer(True, False, exception_logger) as server:
                self.doc = (await server.get_room("room")).ydoc
                listener = await serve(lambda peer: server.serve(channel(peer)), host.address, 80)
                await listener.serve_forever()
        while True:
            with contextlib.suppress(Exception):
                async with connect("ws://a") as websocket, Provider(self.doc, channel(websocket)):
                    await websocket.wait_closed()
            await asyncio.sleep(1)

    def call(self, body: Any) -> None:
        index, items = body["index"], self.doc.get("list", type=Array)
        items.insert(index, body["value"]) if "value" in body else items.pop(index)

    def view(self) -> str:
        return "".join(self.doc.get("list", type=Array))

    def ops(self) -> Any:
        size = len(self.view())
        inserts = [{"type": "insert", "index": i, "value": "$fresh"} for i in range(size + 1)]
        deletes = [{"type": "delete", "index": i} for i in range(size)]
        return inserts + deletes if self.is_client else []


concord_asyncio.run(App)
