"""A register on PySyncObj, with its own sockets and journal. Reads go through the log."""

import asyncio
import contextlib
import os
import pickle
import zlib
from typing import Any

import concord_asyncio
from pysyncobj import SyncObj, SyncObjConf, SyncObjConsumer, replicated


class Register(SyncObjConsumer):
    writes: tuple[str, ...] = ()

    @replicated
    def apply(self, value: str | None) -> str | None:
        self.writes += (value,) if value else ()
        return self.writes[-1] if self.writes else None


class App:
    async def start(self, host: concord_asyncio.Host) -> None:
        self.register, names = Register(), [f"{address}:4321" for address in host.addresses]
        conf = SyncObjConf(autoTick=False, useFork=False, journalFile="log", fullDumpFile="dump")
        # A walk has at most 2,000 steps, which idle ticks would use up.
        conf.autoTickPeriod, conf.connectionRetryTime = conf.appendEntriesPeriod, 0
        # The library cannot open an empty journal, and that bug would mask the listed ones.
        if os.path.exists("log") and os.path.getsize("log") == 0:
            os.remove("log")
        raft = SyncObj(names[host.node], names, conf, [self.register])
        while True:
            raft.doTick()
            await asyncio.sleep(conf.autoTickPeriod)

    async def call(self, body: Any) -> Any:
        results: asyncio.Queue[Any] = asyncio.Queue()
        self.register.apply(body.get("value"), callback=lambda *result: results.put_nowait(result))
        with contextlib.suppress(TimeoutError):
            value, error = await asyncio.wait_for(results.get(), 5)
            if not error:
                return {"type": f"{body['type']}_ok", "value": value}
        return {"type": "error", "code": 0}

    def view(self) -> str:
        return "".join(self.register.writes)

    def ops(self) -> Any:
        return [{"type": "write", "value": "$fresh"}, {"type": "read"}]


def agreement(views: Any) -> bool:
    return all(max(filter(None, views), key=len).startswith(view) for view in views if view)


def describe(frames: bytes) -> str:
    inflater = zlib.decompressobj()
    text = repr(pickle.loads(inflater.decompress(frames[4:])))
    return f"{text} {describe(inflater.unused_data)}" if inflater.unused_data else text


concord_asyncio.run(App, invariants={"agreement": agreement}, describe=describe)
