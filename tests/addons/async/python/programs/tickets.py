"""The first node issues numbered tickets to the second. Each argument seeds a bug."""

import asyncio
import contextlib
import os
import sys
from pathlib import Path

import concord_asyncio


def save(number: int) -> None:
    name = "last" if "--in-place" in sys.argv else "last.new"
    with open(name, "w") as file:
        print(number, file=file, flush=True)
        if "--no-sync" not in sys.argv:
            os.fsync(file)
    os.replace(name, "last")
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def is_taken_for_whole(part: bytes) -> bool:
    if "--one-prefix" in sys.argv:
        return part == b"ticket"
    return bool(part) and "--no-framing" in sys.argv


class Office:
    async def start(self, host: concord_asyncio.Host) -> None:
        self.last = int(Path("last").read_text())
        self.seen: set[bytes] = set()
        await asyncio.start_server(self.collect, host.address, 1)

    async def call(self, body: object) -> None:
        try:
            _, writer = await asyncio.open_connection("b", 1)
        except OSError:
            return
        self.last += 1
        if "--send-first" not in sys.argv:
            save(self.last)
        writer.write(b"ticket %d\n" % self.last)
        if "--send-first" in sys.argv:
            save(self.last)
        writer.close()

    async def collect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            ticket = await reader.readline()
            if ticket.endswith(b"\n") or is_taken_for_whole(ticket):
                assert ticket.startswith(b"ticket "), "half a ticket"
                assert ticket not in self.seen, "issued twice"
                self.seen.add(ticket)


concord_asyncio.run(Office, files={"last": "0"})
