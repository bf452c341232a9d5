"""The names and addresses of the nodes."""

from __future__ import annotations

import socket
from typing import Any

from ._failures import refuse
from ._patch import replace

LOOPBACK = "127.0.0.1"
WILDCARD = "0.0.0.0"
_LOCAL = ("", "localhost", LOOPBACK, WILDCARD, "::", "::1")
_MAPPED = "::ffff:"
_PROTOCOLS = {socket.SOCK_STREAM: socket.IPPROTO_TCP, socket.SOCK_DGRAM: socket.IPPROTO_UDP}

own_node = 0
_nodes: dict[str, int] = {}


def assign(node: int, nodes: int) -> None:
    """Tells this process which node it is."""
    global own_node
    own_node = node
    _nodes.update(dict.fromkeys(_LOCAL, node))
    for index in range(nodes):
        _nodes[address(index)] = _nodes[name_of(index)] = index


def require_node(subject: str) -> None:
    """Refuses an action during the import that all nodes share."""
    if not _nodes:
        refuse(f"{subject} during an import", "import that module in `start`")


def address(node: int) -> str:
    return f"127.1.0.{node + 1}"


def node_of(host: str | bytes) -> int:
    """Returns the node with this name or address."""
    text = _text(host)
    require_node(f"using the host {text!r}")
    if text not in _nodes:
        refuse(f"the host {text!r}", "use `host.addresses`, or the names a, b and so on")
    return _nodes[text]


def resolve(host: str | bytes) -> str:
    """Returns the IPv4 address of a host. Loopback addresses and wildcards stay such."""
    text = _text(host)
    if text in _LOCAL:
        return WILDCARD if text in ("", WILDCARD, "::") else LOOPBACK
    return address(node_of(text))


def socket_address(family: int, host: str, port: int) -> tuple[Any, ...]:
    """Returns an IPv4 address and a port in the form of this family."""
    if family != socket.AF_INET6:
        return host, port
    return {LOOPBACK: "::1", WILDCARD: "::"}.get(host, _MAPPED + host), port, 0, 0


def name_of(node: int) -> str:
    return chr(ord("a") + node)


def _text(host: str | bytes) -> str:
    return (host if isinstance(host, str) else host.decode()).lower().removeprefix(_MAPPED)


def _getaddrinfo(
    host: str | bytes | None,
    port: str | bytes | int | None,
    family: int = 0,
    type: int = 0,
    proto: int = 0,
    flags: int = 0,
) -> list[tuple[Any, ...]]:
    if host is None:
        host = "" if flags & socket.AI_PASSIVE else LOOPBACK
    family = socket.AddressFamily(family or socket.AF_INET)
    target = socket_address(family, resolve(host), int(port or 0))
    return [(family, kind, it, "", target) for kind, it in _PROTOCOLS.items() if type in (0, kind)]


def _gethostname() -> str:
    return name_of(own_node) if _nodes else "localhost"


def _gethostbyaddr(host: str) -> tuple[str, list[str], list[str]]:
    return "localhost" if host in _LOCAL else name_of(node_of(host)), [], [resolve(host)]


def _getnameinfo(target: tuple[Any, ...], flags: int) -> tuple[str, str]:
    host, port = target[:2]
    return host if flags & socket.NI_NUMERICHOST else _gethostbyaddr(host)[0], str(port)


def install() -> None:
    replace(
        socket,
        getaddrinfo=_getaddrinfo,
        getnameinfo=_getnameinfo,
        gethostname=_gethostname,
        gethostbyname=resolve,
        gethostbyname_ex=_gethostbyaddr,
        gethostbyaddr=_gethostbyaddr,
    )
