"""Downloads through a small pool of aiohttp, some with a deadline. The first node is the server."""

import asyncio
import contextlib
from typing import Any

import concord_asyncio
from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector, web


async def serve(request: Any) -> Any:
    return web.Response(text="hello")


class App:
    async def start(self, host: concord_asyncio.Host) -> None:
        self.is_client = host.node > 0
        if self.is_client:
            self.session = ClientSession("http://a", connector=TCPConnector(limit=1))
        else:
            await asyncio.get_running_loop().create_server(web.Server(serve), host.address, 80)

    async def get(self, seconds: float | None) -> None:
        timeout = ClientTimeout(total=seconds, sock_connect=3, sock_read=3)
        with contextlib.suppress(ClientError, TimeoutError):
            async with self.session.get("/", timeout=timeout) as response:
                assert await response.text() == "hello"

    async def call(self, body: Any) -> None:
        await asyncio.gather(*(self.get(body["seconds"]) for _ in range(body["pages"])))

    def ops(self) -> Any:
        gets = [{"pages": pages, "seconds": seconds} for pages in (1, 3) for seconds in (1, None)]
        return gets if self.is_client else []


concord_asyncio.run(App)
