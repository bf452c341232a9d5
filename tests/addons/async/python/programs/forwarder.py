"""The first node sends each call as a line to the second, which appends it to its log.

It waits for an acknowledgement, and sends the line again after a reconnect. The arguments seed
bugs: `--no-framing` takes each read for one line, and `--no-deduplication` appends a line again.
"""

import asyncio
import contextlib
import sys
from typing import Any

import concord_asyncio

PORT = 7000


class Forwarder:
    async def start(self, host: concord_asyncio.Host) -> None:
        self.log: list[str] = []
        self.lines: asyncio.Queue[str] = asyncio.Queue()
        if host.node == 0:
            await self.forward()
        else:
            server = await asyncio.start_server(self.serve, port=PORT)
            await server.serve_forever()

    async def forward(self) -> None:
        line = await self.lines.get()
        while True:
            with contextlib.suppress(OSError, EOFError, asyncio.TimeoutError):
                reader, writer = await asyncio.open_connection("b", PORT)
                with contextlib.closing(writer):
                    while True:
                        writer.write(f"{line}\n".encode())
                        await asyncio.wait_for(reader.readexactly(1), 5)
                        line = await self.lines.get()
            await asyncio.sleep(1)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError, EOFError), contextlib.closing(writer):
            while data := await (
                reader.read(100) if "--no-framing" in sys.argv else reader.readuntil()
            ):
                line = data.decode().strip()
                if line not in self.log or "--no-deduplication" in sys.argv:
                    self.log.append(line)
                writer.write(b"+")

    def call(self, line: str) -> None:
        self.log.append(line)
        self.lines.put_nowait(line)

    def view(self) -> list[str]:
        return self.log


def is_prefix(views: list[Any]) -> bool:
    sent, received = views
    return bool(sent[: len(received)] == received)


concord_asyncio.run(Forwarder, invariants={"prefix": is_prefix})
