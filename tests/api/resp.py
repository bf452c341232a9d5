"""Sends commands to a node in the Redis protocol, and describes the types of the replies."""

import socket
from collections.abc import Iterator
from typing import BinaryIO

TYPES = {"+": "simple string", ":": "integer", "_": "null"}


def reply_facts(replies: BinaryIO, path: str) -> Iterator[str]:
    """Reads one reply of RESP2 or RESP3, and lists its type and those of its parts."""
    line = replies.readline().decode().rstrip()
    kind, rest = line[:1], line[1:]
    match kind:
        case "-":
            yield f"{path}: error {rest.split()[0]}"
        case "$" | "*" if rest == "-1":
            yield f"{path}: nil"
        case "$":
            yield f"{path}: bulk string"
            text = replies.read(int(rest) + 2).decode()
            if text.startswith("# "):  # The sections of INFO.
                names = (it.partition(":")[0] for it in text.splitlines() if ":" in it)
                yield from (f"{path}: has field {name}" for name in names)
        case "*":
            yield f"{path}: array"
            for _ in range(int(rest)):
                yield from reply_facts(replies, f"{path}[]")
        case "%":
            yield f"{path}: map"
            for _ in range(int(rest)):
                replies.readline()  # The length of the key.
                yield from reply_facts(replies, f"{path}.{replies.readline().decode().rstrip()}")
        case _:
            yield f"{path}: {TYPES.get(kind, f'unexpected reply {line!r}')}"


def encode(command: str) -> bytes:
    """Encodes a command as an inline request if it has quotes, and otherwise as an array."""
    if '"' in command:
        return f"{command}\r\n".encode()
    words = [f"${len(word)}\r\n{word}\r\n" for word in command.split()]
    return f"*{len(words)}\r\n{''.join(words)}".encode()


def session_facts(address: str, commands: list[str]) -> Iterator[str]:
    """Sends the commands on one connection, which speaks RESP2 until `HELLO 3`."""
    host, _, port = address.rpartition(":")
    protocol = "resp2"
    with socket.create_connection((host, int(port)), 300) as client, client.makefile("rb") as file:
        for command in commands:
            if command == "HELLO 3":
                protocol = "resp3"
            client.sendall(encode(command))
            yield from reply_facts(file, f"{protocol} {command} ")
