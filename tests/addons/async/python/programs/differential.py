"""Small programs whose results must not depend on the runtime.

With `--real`, this prints their results on the real event loop, over loopback. Otherwise it is a
node whose call runs them, and whose view has their results.
"""

import asyncio
import contextlib
import contextvars
import json
import socket
import struct
import sys
import threading
from collections.abc import AsyncIterator, Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import concord_asyncio

LOOPBACK = "127.0.0.1"
Log = list[object]
Streams = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@contextlib.asynccontextmanager
async def connected() -> AsyncIterator[tuple[Streams, Streams]]:
    """Yields the client's and the server's end of a connection."""
    accepted: asyncio.Queue[Streams] = asyncio.Queue()
    server = await asyncio.start_server(lambda *end: accepted.put_nowait(end), LOOPBACK, 0)
    client = await asyncio.open_connection(*server.sockets[0].getsockname())
    ends = client, await accepted.get()
    yield ends
    server.close()
    for _, writer in ends:
        writer.close()


async def outcome(awaitable: Awaitable[object]) -> str:
    try:
        return repr(await awaitable)
    except (Exception, asyncio.CancelledError) as error:
        return type(error).__name__


async def callback_order(log: Log) -> None:
    async def task(name: str) -> None:
        for turn in range(2):
            log.append(f"{name} {turn}")
            await asyncio.sleep(0)

    loop = asyncio.get_running_loop()
    loop.call_later(0, log.append, "zero delay")
    loop.call_later(-3600, log.append, "negative delay")
    future = loop.create_future()
    future.add_done_callback(lambda _: log.append("future"))
    tasks = asyncio.gather(task("first"), task("second"))
    loop.call_soon(future.set_result, None)
    loop.call_soon(log.append, "cancelled").cancel()
    await tasks
    for index in range(8):
        loop.call_later(0.02, log.append, f"timer {index}")
    await asyncio.sleep(0.04)


async def cancellation(log: Log) -> None:
    async def worker(name: str, waits: Awaitable[object]) -> None:
        try:
            await waits
        finally:
            await asyncio.sleep(0)
            log.append(f"{name} cleans up")

    release = asyncio.Event()
    inner = asyncio.create_task(worker("shielded", release.wait()))
    outer = asyncio.create_task(worker("outer", asyncio.shield(inner)))
    group = asyncio.gather(*(worker(name, asyncio.sleep(60)) for name in "xy"))
    await asyncio.sleep(0)
    outer.cancel()
    group.cancel()
    log += [await outcome(outer), await outcome(group), inner.done()]
    release.set()
    log.append(await outcome(inner))


async def abandoned_generator(log: Log) -> None:
    closed = asyncio.Event()

    async def numbers() -> AsyncIterator[int]:
        try:
            yield 1
        finally:
            await asyncio.sleep(0)
            closed.set()

    log.append(await anext(numbers()))
    await closed.wait()


async def timeouts(log: Log) -> None:
    log.append(await outcome(asyncio.wait_for(asyncio.sleep(60), 0.01)))
    log.append(await outcome(asyncio.wait_for(asyncio.sleep(0.01, "in time"), 60)))
    log.append(await outcome(asyncio.wait_for(asyncio.sleep(float("inf")), 0)))
    async with connected() as ((reader, _), (_, writer)):
        log.append(await outcome(asyncio.wait_for(reader.readline(), 0.01)))
        writer.write(b"late\n")
        log.append(await outcome(asyncio.wait_for(reader.readline(), 60)))


async def queue_and_lock(log: Log) -> None:
    queue: asyncio.Queue[int] = asyncio.Queue(1)
    lock = asyncio.Lock()

    async def consume(name: str) -> None:
        for _ in range(2):
            item = await queue.get()
            async with lock:
                await asyncio.sleep(0)
                log.append(f"{name} {item}")

    await asyncio.gather(consume("x"), consume("y"), *map(queue.put, range(4)))


async def half_close(log: Log) -> None:
    async with connected() as ((reader, writer), (server_reader, server_writer)):
        writer.writelines([b"\x00\xff", b"request"])
        writer.write_eof()
        log.append(await outcome(server_reader.read()))
        server_writer.write(b"x" * 300_000)
        server_writer.close()
        log += [len(await reader.read()), await outcome(reader.readexactly(1))]


async def reset(log: Log) -> None:
    async with connected() as ((reader, writer), (_, server_writer)):
        raw = server_writer.get_extra_info("socket")
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        server_writer.transport.abort()
        log += [await outcome(reader.read()), await outcome(writer.drain()), writer.is_closing()]


async def refused_connection(log: Log) -> None:
    # The port is bound, so no other program has it, but nothing listens.
    with socket.socket() as bound:
        bound.bind((LOOPBACK, 0))
        log.append(await outcome(asyncio.open_connection(*bound.getsockname())))
        with socket.socket() as second:
            try:
                second.bind(bound.getsockname())
            except OSError as error:
                log.append(error.errno)


async def unread_data(log: Log) -> None:
    loop = asyncio.get_running_loop()
    with socket.create_server((LOOPBACK, 0)) as listener, socket.socket() as client:
        listener.setblocking(False)
        client.setblocking(False)
        await loop.sock_connect(client, listener.getsockname())
        accepted, _ = await loop.sock_accept(listener)
        await loop.sock_sendall(client, b"ab")
        log.append(await outcome(loop.sock_recv(accepted, 1)))
        accepted.close()
        log.append(await outcome(loop.sock_recv(client, 1)))
        log.append(await outcome(loop.sock_recv(client, 1)))
        log.append(await outcome(loop.sock_sendall(client, b"c")))


async def protocol_events(log: Log) -> None:
    loop = asyncio.get_running_loop()
    lost = loop.create_future()

    class Recorder(asyncio.Protocol):
        def connection_made(self, transport: asyncio.BaseTransport) -> None:
            log.append("made")

        def data_received(self, data: bytes) -> None:
            log.extend(data)

        def eof_received(self) -> None:
            log.append("eof")

        def connection_lost(self, exc: Exception | None) -> None:
            lost.set_result(exc)

    async with await loop.create_server(Recorder, LOOPBACK, 0) as server:
        _, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
        writer.write(b"abc")
        writer.close()
        log.append(await lost)


async def datagrams(log: Log) -> None:
    loop = asyncio.get_running_loop()
    received: asyncio.Queue[tuple[bytes, Any]] = asyncio.Queue()

    class Receiver(asyncio.DatagramProtocol):
        def datagram_received(self, data: bytes, addr: Any) -> None:
            received.put_nowait((data, addr))

        def error_received(self, exc: Exception) -> None:
            log.append(str(exc))

    server, _ = await loop.create_datagram_endpoint(Receiver, local_addr=(LOOPBACK, 0))
    address = server.get_extra_info("sockname")
    client, _ = await loop.create_datagram_endpoint(Receiver, remote_addr=address)
    client.sendto(bytes(70_000))
    client.sendto(b"\xffping")
    data, source = await received.get()
    log += [repr(data), source == client.get_extra_info("sockname")]
    server.sendto(b"pong", source)
    data, source = await received.get()
    log += [repr(data), source == address]
    client.close()
    server.close()


async def socket_pair(log: Log) -> None:
    first, second = socket.socketpair()
    reader, writer = await asyncio.open_connection(sock=first)
    second.sendall(b"wake")
    second.close()
    log.append(await outcome(reader.read()))
    writer.close()


async def jobs(log: Log) -> None:
    loop = asyncio.get_running_loop()
    variable = contextvars.ContextVar("variable", default="unset")
    variable.set("set")

    async def fail() -> None:
        await asyncio.to_thread(log.index, None)

    def ask_loop() -> str:
        return asyncio.run_coroutine_threadsafe(outcome(fail()), loop).result()

    log.append(await asyncio.to_thread(variable.get))
    log.append(await loop.run_in_executor(None, variable.get))
    log.append(await outcome(asyncio.to_thread(asyncio.get_running_loop)))
    log.append(await asyncio.to_thread(ask_loop))
    log.append(await asyncio.to_thread(threading.Event().wait, 0.001))
    local = threading.local()
    with ThreadPoolExecutor(1, "pool", setattr, (local, "value", 1)) as pool:
        log.append(pool.submit(lambda: [local.value, threading.current_thread().name]).result())
    log.append(vars(local))


async def cancelled_jobs(log: Log) -> None:
    loop = asyncio.get_running_loop()
    started = asyncio.Event()
    released = threading.Event()

    def block() -> None:
        loop.call_soon_threadsafe(started.set)
        log.append(released.wait())

    with ThreadPoolExecutor(1) as pool:
        futures = [pool.submit(block), pool.submit(block)]
        await started.wait()
        log.append([future.cancel() for future in futures])
        released.set()


CASES: list[Callable[[Log], Awaitable[None]]] = [
    callback_order,
    cancellation,
    abandoned_generator,
    timeouts,
    queue_and_lock,
    half_close,
    reset,
    refused_connection,
    unread_data,
    protocol_events,
    datagrams,
    socket_pair,
    jobs,
    cancelled_jobs,
]


async def run_all() -> dict[str, Log]:
    logs: dict[str, Log] = {}
    for case in CASES:
        await case(logs.setdefault(case.__name__, []))
    return logs


class Runner:
    logs: dict[str, Log] | None = None

    async def start(self, host: concord_asyncio.Host) -> None:
        pass

    async def call(self, body: object) -> None:
        self.logs = await run_all()

    def view(self) -> object:
        return self.logs


if "--real" in sys.argv:
    print(json.dumps(asyncio.run(run_all())))
else:
    concord_asyncio.run(Runner)
