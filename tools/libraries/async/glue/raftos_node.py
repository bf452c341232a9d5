"""A register on raftos, with its own UDP socket, timers and files. Only a leader takes calls."""

import asyncio
from typing import Any

import concord_asyncio
import raftos

# raftos predates Python 3.8.
vars(asyncio)["Queue"] = lambda loop=None: asyncio.queues.Queue()
vars(asyncio.futures)["InvalidStateError"] = asyncio.InvalidStateError


class App:
    async def start(self, host: concord_asyncio.Host) -> None:
        raftos.configure({"log_path": host.directory, "on_follower": self.give_up})
        raftos.configure({"serializer": raftos.serializers.JSONSerializer})
        self.name, self.write = f"{host.address}:8000", asyncio.Future[None]()
        await raftos.register(self.name, cluster=[f"{ip}:8000" for ip in host.addresses])

    def give_up(self) -> None:
        self.write.cancel()

    async def call(self, body: Any) -> Any:
        self.write = asyncio.create_task(raftos.State.set_value("x", body["value"]))
        await asyncio.wait([self.write])
        return {"type": "error", "code": 0} if self.write.cancelled() else {"type": "write_ok"}

    def view(self) -> Any:
        log = raftos.server.Node.nodes[0].state.log
        return {"log": "".join(e["command"]["x"] for e in log.cache), "commit": log.commit_index}

    def ops(self) -> Any:
        return [{"type": "write", "value": "$fresh"}] if raftos.get_leader() == self.name else []


def commits_are_durable(views: Any) -> bool:
    """Whatever a node has committed is in its log, and no majority lacks it."""
    up = [view for view in views if view]
    for node in up:
        prefixes = [other["log"][: node["commit"]] for other in up]
        lacking = sum(prefix != node["log"][: node["commit"]] for prefix in prefixes)
        if node["commit"] > len(node["log"]) or 2 * lacking >= len(views):
            return False
    return True


concord_asyncio.run(App, invariants={"commits_are_durable": commits_are_durable})
