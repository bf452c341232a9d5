"""The bodies of segments and messages, and their descriptions in reports.

A segment is a string with one character for each byte. A UDP datagram is an object with `ports`
and such a string in `data`. It has `hosts` if one of them is the loopback address, and `connected`
if its socket is. If nothing listens, the answer to such a socket has `refused` in place of `data`.
A message of `Host.send` is an object with its body in `json`.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable
from typing import Any


def encode(data: bytes) -> str:
    return data.decode("latin-1")


def decode(text: str) -> bytes:
    return text.encode("latin-1")


def describe(body: Any, custom: Callable[[bytes], str] | None) -> str:
    """Returns the text that a report shows for a body."""
    if isinstance(body, str):
        return _describe_bytes(decode(body), custom)
    if "json" in body:
        return json.dumps(body["json"], ensure_ascii=False, separators=(",", ":"))
    source, destination = body["ports"]
    text = "refused" if "refused" in body else _describe_bytes(decode(body["data"]), custom)
    return f"udp {source}→{destination} {text}"


def _describe_bytes(data: bytes, custom: Callable[[bytes], str] | None) -> str:
    if custom is not None:
        # A segment need not be a whole message, so the program's parser may fail.
        with contextlib.suppress(Exception):
            return _escape(custom(data))
    return _escape(data.decode(errors="backslashreplace"))


def _escape(text: str) -> str:
    return "".join(it if it.isprintable() else ascii(it)[1:-1] for it in text)
