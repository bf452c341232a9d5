"""Converts between values and lines of JSON. The wrappers of `json` would double the cost."""

from __future__ import annotations

import json
from typing import Any

from concord_node import Body, _copy

_scan = vars(json.JSONDecoder())["scan_once"]
_encode_parts = vars(json.encoder)["c_make_encoder"](
    markers=None,
    default=json.JSONEncoder().default,
    encoder=json.encoder.encode_basestring_ascii,
    indent=None,
    key_separator=":",
    item_separator=",",
    sort_keys=False,
    skipkeys=False,
    allow_nan=False,
)


def encode_line(value: object) -> bytes:
    return "".join(_encode_parts(value, 0)).encode() + b"\n"


def decode_line(line: bytes) -> Body:
    value: Body = _scan(line.decode(), 0)[0]
    return value


def copy(value: Any, name: str) -> Any:
    """Returns a deep copy. Rejects values that JSON would change, such as the key 1."""
    if type(value) is str and value.isascii():
        return value
    try:
        result = _scan("".join(_encode_parts(value, 0)), 0)[0]
        if result == value:
            return result
    except (TypeError, ValueError, RecursionError):
        pass
    return _copy(value, name)
