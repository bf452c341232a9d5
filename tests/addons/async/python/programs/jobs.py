"""The first call starts a job that fails. The argument decides what becomes of its exception."""

import asyncio
import contextlib
import sys

import concord_asyncio


async def fail() -> None:
    raise KeyError


class Forgetting:
    async def start(self, host: concord_asyncio.Host) -> None:
        self.requests = asyncio.Queue[None]()

    async def call(self, body: str) -> None:
        if body == "submit":
            self.job = asyncio.create_task(fail())


class Waiting(Forgetting):
    """Would await the job after a request that never comes."""

    async def start(self, host: concord_asyncio.Host) -> None:
        await super().start(host)
        await self.requests.get()
        with contextlib.suppress(KeyError):
            await self.job


class Collecting(Waiting):
    async def call(self, body: str) -> None:
        await super().call(body)
        if body == "collect":
            self.requests.put_nowait(None)


APPS = {"--forget": Forgetting, "--wait": Waiting, "--collect": Collecting}
concord_asyncio.run(APPS[sys.argv[1]])
