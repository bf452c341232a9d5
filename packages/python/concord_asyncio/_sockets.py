"""A virtual `socket.socket` for TCP and UDP. Its buffers are unlimited, and it cannot block."""

from __future__ import annotations

import errno
import itertools
import select
import socket
import struct
import weakref
from collections import deque
from collections.abc import Iterable
from typing import Any, NamedTuple, NoReturn

from concord_node import Body

from . import _addresses, _crashes, _wire
from ._addresses import LOOPBACK, WILDCARD
from ._connections import Connection, LocalStream, Stream, os_error
from ._failures import refusal, refuse
from ._patch import replace

# Real files get lower descriptors.
FIRST_DESCRIPTOR = 900
_EPHEMERAL_PORTS = range(32768, 61000)
_MAX_DATAGRAM = 65507
_BUFFER_SIZE = 212992
_KEEPALIVE = (socket.SOL_SOCKET, socket.SO_KEEPALIVE)
_REUSEPORT = (socket.SOL_SOCKET, socket.SO_REUSEPORT)
# Operators on the members of an enum are slow.
_PEEK = int(socket.MSG_PEEK)
_DONTWAIT = int(socket.MSG_DONTWAIT)
_NONBLOCK = getattr(socket, "SOCK_NONBLOCK", 0)
_TYPE_FLAGS = _NONBLOCK | getattr(socket, "SOCK_CLOEXEC", 0)

Address = tuple[Any, ...]

# The references are weak, because a socket closes when the program drops it.
by_descriptor = weakref.WeakValueDictionary[int, "Socket"]()
_port_counter = 0

messages: list[tuple[int, Body]] = []
"""The messages of this step, each with its recipient."""


class _Route(NamedTuple):
    """The addresses of a TCP connection, and the family in which it was opened."""

    source: str
    host: str
    port: int
    family: int


# concord passes on only a port. For a connection within this node, that is a key of this table.
_local_routes: dict[int, _Route] = {}


def skip_ports(incarnation: int) -> None:
    """Keeps a restarted node off its earlier ephemeral ports, to which replies may be in flight."""
    global _port_counter
    _port_counter += 1000 * incarnation


def accept(number: int, node: int, port: int) -> None:
    """Hands a new connection to the listener on this port, or refuses it."""
    connection = Connection(number, node)
    route = _Route(_addresses.address(node), _own_address(), port, socket.AF_INET)
    if node == _addresses.own_node:
        route = _local_routes.get(port, route)
    for listener in _reachable(socket.SOCK_STREAM, route.host, route.port, route.family):
        if listener._backlog is not None:
            accepted = Socket(listener.family)
            accepted._options = listener._options.copy()
            accepted._local = (route.host, route.port)
            # concord does not tell the port of the other end.
            accepted._attach(connection, (route.source, _ephemeral_port()))
            listener._backlog.append(accepted)
            return
    connection.close(abort=True)


def deliver(node: int, datagram: Body) -> None:
    """Hands a datagram to the socket on its address and port, or refuses it."""
    hosts = datagram.get("hosts") or (_addresses.address(node), _own_address())
    source, destination = zip(hosts, datagram["ports"], strict=True)
    for receiver in _reachable(socket.SOCK_DGRAM, *destination):
        if "refused" in datagram:
            if receiver._remote == source:
                receiver._error = errno.ECONNREFUSED
        elif receiver._remote in (None, source):
            receiver._datagrams.append((_wire.decode(datagram["data"]), receiver._show(source)))
            return
    # Only a connected socket would notice this message, which stands for ICMP's "port unreachable".
    if "connected" in datagram:
        _send_datagram(destination, source, refused=True)


def send_message(node: int, body: Body) -> None:
    _crashes.point()
    messages.append((node, body))
    _crashes.done(f"after sending to {_addresses.name_of(node)}")


def _send_datagram(source: tuple[str, int], destination: tuple[str, int], **fields: object) -> None:
    body: Body = {"ports": [source[1], destination[1]], **fields}
    if LOOPBACK in (hosts := [source[0], destination[0]]):
        body["hosts"] = hosts
    send_message(_addresses.node_of(destination[0]), body)


def _route_key(route: _Route) -> int:
    """Returns the port that concord gets. Only a different local connect in progress changes it."""
    key = route.port
    if _addresses.node_of(route.host) == _addresses.own_node:
        pending = [other._route for other in by_descriptor.values() if other._is_connecting()]
        while _local_routes.get(key, route) != route and _local_routes[key] in pending:
            key = (key + 1) % 65536
        _local_routes[key] = route
    return key


def _own_address() -> str:
    return _addresses.address(_addresses.own_node)


def _bound(kind: int, port: int) -> list[Socket]:
    return [it for it in by_descriptor.values() if it._bound_port == port and it.type == kind]


def _reachable(kind: int, host: str, port: int, family: int = socket.AF_INET) -> list[Socket]:
    """Returns the sockets that may get the traffic for an address, the best match first."""
    sockets = sorted(_bound(kind, port), key=lambda bound: bound.family != family)
    return [it for name in (host, WILDCARD) for it in sockets if it._local == (name, port)]


def _ephemeral_port() -> int:
    global _port_counter
    while True:
        _port_counter += 1
        port = _EPHEMERAL_PORTS[_port_counter % len(_EPHEMERAL_PORTS)]
        if not _bound(socket.SOCK_STREAM, port) and not _bound(socket.SOCK_DGRAM, port):
            return port


class Socket:
    """Has the methods of `socket.socket`."""

    _descriptor = -1

    def __init__(
        self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None
    ) -> None:
        type = socket.SOCK_STREAM if type == -1 else type
        self.family = socket.AddressFamily(socket.AF_INET if family == -1 else family)
        self.type = socket.SocketKind(type & ~_TYPE_FLAGS)
        self.proto = max(proto, 0)
        if fileno is not None:
            refuse("a socket from a file descriptor")
        if self.family not in (socket.AF_INET, socket.AF_INET6):
            refuse(f"a socket of the family {self.family.name}", "use TCP or UDP")
        if self.type not in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
            refuse(f"a socket of the type {self.type.name}", "use TCP or UDP")
        self.timeout = 0.0 if type & _NONBLOCK else socket.getdefaulttimeout()
        self._options: dict[tuple[int, int], Any] = {}
        self._local: tuple[str, int] | None = None
        # An accepted socket has a local address, but does not occupy its port.
        self._bound_port: int | None = None
        self._remote: tuple[str, int] | None = None
        self._route: _Route | None = None
        self._stream: Stream | None = None
        self._backlog: deque[Socket] | None = None
        self._datagrams: deque[tuple[bytes, Address]] = deque()
        # The next operation of a UDP socket reports this error, and clears it.
        self._error = 0
        self._descriptor = next(
            it for it in itertools.count(FIRST_DESCRIPTOR) if it not in by_descriptor
        )
        by_descriptor[self._descriptor] = self

    def __repr__(self) -> str:
        return f"<socket fd={self._descriptor}, laddr={self._local}, raddr={self._remote}>"

    def __enter__(self) -> Socket:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        self.close()

    def poll_events(self) -> int:
        """Returns the events that `poll` reports for this socket."""
        stream = self._stream
        if stream is None:
            readable = select.POLLIN if self._backlog or self._datagrams else 0
            error = select.POLLERR if self._error else 0
            return readable | error | (select.POLLOUT if self._backlog is None else 0)
        if stream.is_broken:
            error = select.POLLERR if stream.error else 0
            return select.POLLIN | select.POLLOUT | select.POLLHUP | error
        readable = select.POLLIN if stream.unread or stream.has_ended else 0
        return readable | (select.POLLOUT if stream.is_connected else 0)

    def fileno(self) -> int:
        return self._descriptor

    def settimeout(self, timeout: float | None) -> None:
        self.timeout = timeout

    def gettimeout(self) -> float | None:
        return self.timeout

    def setblocking(self, flag: bool) -> None:
        self.timeout = None if flag else 0.0

    def getblocking(self) -> bool:
        return self.timeout != 0

    def set_inheritable(self, inheritable: bool) -> None:
        pass

    def get_inheritable(self) -> bool:
        return False

    def setsockopt(self, level: int, option: int, value: Any) -> None:
        self._require_open()
        self._options[level, option] = value
        if (level, option) == _KEEPALIVE and value and self._stream:
            self._stream.keep_alive()

    def getsockopt(self, level: int, option: int, size: int = 0) -> Any:
        self._require_open()
        value = self._options.get((level, option), 0)
        if level == socket.SOL_SOCKET:
            if option == socket.SO_ERROR:
                value = self._take_error()
            elif option == socket.SO_TYPE:
                value = self.type
            elif option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
                value = value or _BUFFER_SIZE
        if isinstance(value, int):
            return struct.pack("i", value).ljust(size, b"\0") if size else int(value)
        return value

    def getsockname(self) -> Address:
        self._require_open()
        return self._show(self._local or (WILDCARD, 0))

    def getpeername(self) -> Address:
        self._require_open()
        stream = self._stream
        if self._remote is None or stream and (stream.is_broken or not stream.is_connected):
            raise os_error(errno.ENOTCONN)
        return self._show(self._remote)

    def bind(self, address: Address) -> None:
        self._require_open()
        host, port = self._parse(address)
        if self._local is not None:
            raise os_error(errno.EINVAL)
        if host.startswith("127.1.") and _addresses.node_of(host) != _addresses.own_node:
            raise os_error(errno.EADDRNOTAVAIL)
        port = port or _ephemeral_port()
        for rival in _bound(self.type, port):
            overlaps = host == WILDCARD or rival._local in ((host, port), (WILDCARD, port))
            is_shared = self._options.get(_REUSEPORT) and rival._options.get(_REUSEPORT)
            if rival.family == self.family and overlaps and not is_shared:
                raise os_error(errno.EADDRINUSE)
        self._local, self._bound_port = (host, port), port

    def listen(self, backlog: int = 0) -> None:
        self._bind_implicitly("")
        if self._backlog is None:
            self._backlog = deque()

    def accept(self) -> tuple[Socket, Address]:
        self._require_open()
        if self._backlog is None:
            raise os_error(errno.EINVAL)
        if not self._backlog:
            self._block("accept")
        accepted = self._backlog.popleft()
        assert accepted._remote is not None
        return accepted, self._show(accepted._remote)

    def connect(self, address: Address) -> None:
        if error := self.connect_ex(address):
            raise os_error(error)

    def connect_ex(self, address: Address) -> int:
        remote = self._parse_remote(address)
        if not self._can_reach(remote[0]):
            return errno.EINVAL
        self._bind_implicitly(self._source_host(remote[0]))
        if self.type == socket.SOCK_DGRAM:
            self._remote = remote
            return 0
        if stream := self._stream:
            if stream.is_broken:
                return stream.take_error() or errno.ECONNABORTED
            return errno.EISCONN if stream.is_connected else errno.EALREADY
        if self.getblocking():
            self._block("connect")
        self._route = _Route(self._source_host(remote[0]), *remote, self.family)
        key = _route_key(self._route)
        self._attach(Connection.open(_addresses.node_of(remote[0]), key), remote)
        return errno.EINPROGRESS

    def send(self, data: Any, flags: int = 0) -> int:
        return self.sendto(data, None)

    def sendall(self, data: Any, flags: int = 0) -> None:
        self.send(data)

    def sendmsg(
        self, buffers: Iterable[Any], ancillary: object = (), flags: int = 0, address: Any = None
    ) -> int:
        return self.sendto(b"".join(buffers), address)

    def sendto(self, data: Any, *flags_and_address: Any) -> int:
        self._require_open()
        payload, address = bytes(memoryview(data)), flags_and_address[-1]
        if self.type == socket.SOCK_STREAM:
            self._connected_stream().write(payload)
            return len(payload)
        remote = self._remote if address is None else self._parse_remote(address)
        if remote is None:
            raise os_error(errno.EDESTADDRREQ)
        if len(payload) > _MAX_DATAGRAM:
            raise os_error(errno.EMSGSIZE)
        if not self._can_reach(remote[0]):
            raise os_error(errno.EINVAL)
        self._raise_error()
        fields: Body = {"data": _wire.encode(payload)}
        if remote == self._remote:
            fields["connected"] = True
        port = self._bind_implicitly("")
        _send_datagram((self._source_host(remote[0]), port), remote, **fields)
        return len(payload)

    def recv(self, size: int, flags: int = 0) -> bytes:
        return self.recvfrom(size, flags)[0]

    def recv_into(self, buffer: Any, size: int = 0, flags: int = 0) -> int:
        return self.recvfrom_into(buffer, size, flags)[0]

    def recvfrom_into(self, buffer: Any, size: int = 0, flags: int = 0) -> tuple[int, Any]:
        target = memoryview(buffer).cast("B")
        data, source = self.recvfrom(size or len(target), flags)
        target[: len(data)] = data
        return len(data), source

    def recvfrom(self, size: int, flags: int = 0) -> tuple[bytes, Any]:
        self._require_open()
        peek = bool(flags & _PEEK)
        if self.type == socket.SOCK_STREAM:
            data = self._connected_stream().read(size, peek)
            if data is not None:
                return data, None
        else:
            self._raise_error()
            if self._datagrams:
                data, source = self._datagrams[0] if peek else self._datagrams.popleft()
                return data[:size], source
        self._block("recv", flags)

    def shutdown(self, how: int) -> None:
        self._require_open()
        stream = self._connected_stream()
        if how != socket.SHUT_RD:
            stream.shutdown()
        if how != socket.SHUT_WR:
            stream.has_ended = True

    def close(self) -> None:
        if self._descriptor == -1:
            return
        by_descriptor.pop(self._descriptor, None)
        self._descriptor = -1
        if self._stream:
            linger = self._options.get((socket.SOL_SOCKET, socket.SO_LINGER), bytes(8))
            is_lingering, seconds = struct.unpack("ii", linger)
            self._stream.close(abort=bool(is_lingering) and seconds == 0)
        for waiting in self._backlog or ():
            waiting._connected_stream().close(abort=True)

    dup = refusal("socket.dup")
    detach = refusal("socket.detach")
    makefile = refusal("socket.makefile")
    recvmsg = refusal("socket.recvmsg")
    sendfile = refusal("socket.sendfile")

    def _attach(self, stream: Stream, remote: tuple[str, int]) -> None:
        self._stream, self._remote = stream, remote
        if self._options.get(_KEEPALIVE):
            stream.keep_alive()

    def _is_connecting(self) -> bool:
        stream = self._stream
        return stream is not None and not stream.is_connected and not stream.is_broken

    def _bind_implicitly(self, host: str) -> int:
        """Binds the socket unless it is bound, and returns its port."""
        self._require_open()
        if self._local is None:
            self.bind((host, 0))
        assert self._local is not None
        return self._local[1]

    def _source_host(self, destination: str) -> str:
        if self._local and self._local[0] != WILDCARD:
            return self._local[0]
        return LOOPBACK if destination == LOOPBACK else _own_address()

    def _can_reach(self, host: str) -> bool:
        return self._source_host(host) != LOOPBACK or host in (LOOPBACK, _own_address())

    def _connected_stream(self) -> Stream:
        if self._stream is None:
            raise os_error(errno.ENOTCONN)
        return self._stream

    def _take_error(self) -> int:
        if self._stream:
            return self._stream.take_error()
        error, self._error = self._error, 0
        return error

    def _raise_error(self) -> None:
        if error := self._take_error():
            raise os_error(error)

    def _require_open(self) -> None:
        if self._descriptor == -1:
            raise os_error(errno.EBADF)

    def _block(self, operation: str, flags: int = 0) -> NoReturn:
        if self.getblocking() and not flags & _DONTWAIT:
            refuse(f"a blocking socket.{operation}", "use asyncio, or `setblocking(False)`")
        raise os_error(errno.EAGAIN)

    def _show(self, address: tuple[str, int]) -> Address:
        return _addresses.socket_address(self.family, *address)

    def _parse_remote(self, address: Address) -> tuple[str, int]:
        host, port = self._parse(address)
        return LOOPBACK if host == WILDCARD else host, port

    @staticmethod
    def _parse(address: Address) -> tuple[str, int]:
        if address[1] not in range(65536):
            raise OverflowError(f"the port must be a number from 0 to 65535, not {address[1]!r}")
        return _addresses.resolve(address[0]), address[1]


def _socketpair(
    family: object = None, type: int = socket.SOCK_STREAM, proto: int = 0
) -> tuple[Socket, Socket]:
    if type & ~_TYPE_FLAGS != socket.SOCK_STREAM:
        refuse("a pair of datagram sockets")
    first, second, stream = Socket(type=type), Socket(type=type), LocalStream()
    first._attach(stream, (LOOPBACK, 0))
    second._attach(stream.peer, (LOOPBACK, 0))
    return first, second


def install() -> None:
    vars(socket).update(socket=Socket, SocketType=Socket)
    replace(socket, socketpair=_socketpair)
