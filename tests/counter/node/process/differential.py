"""Sends random requests to `counter node --resp` and to Valkey, and compares the replies' bytes.

The generator avoids the differences that docs/spec/redis.md lists.
`DIFFERENCES` checks those.
"""

import argparse
import contextlib
import io
import json
import random
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

# A reply's bytes, or the header of an array or a map followed by its elements.
Reply = bytes | list["Reply"]
Address = tuple[str, int] | str

# These keys exist from the start, since an amount of 0 creates a key only in Valkey.
STORED_KEYS = [b"stored", b"", b"/stored//\xfe"]
KEY_BYTES = b"abA/.%-]^\\* \"'\r\n\0\xfe"
PATTERN_BYTES = b"aabbA/**??[[]]^-\\"
NOT_INTEGERS = [b"", b" 1", b"1 ", b"1.0", b"1e3", b"0x1", b"-", b"--1", b"9223372036854775808"]

MALFORMED = [
    *(b"*%s\r\n" % count for count in [b"", b"x", b"01", b"+1", b"-0", b"-01", b"-", b"1 "]),
    *(b"*1\r\n$%s\r\n" % length for length in [b"", b"x", b"04", b"+4", b"-1", b"4 "]),
    *(b"*1\r\n%c4\r\n" % kind for kind in b":*+'\\\0\r\xff"),
    b"*-9223372036854775809\r\n",
    b"*1\nPING\r\n",
    b"*1\rx",
    b"*1\r\n$4\rx",
    b"*1\r\n$4\r\nPINGxx",
    b'GET "a\r\n',
    b"GET 'a\r\n",
    b'GET "a\\"b\r\n',
]
IGNORED = [b"\r\n", b"\n", b" \t\r\n", b"*0\r\n", b"*-1\r\n", b"*-9223372036854775808\r\n"]

# Requests, with the start of the node's last reply and of Valkey's. They leave different values.
DIFFERENCES = [
    (b"INCRBY none 0\nEXISTS none", b":0", b":1"),
    (b"INCRBY big 1099511627777", b"-ERR amount", b":1099511627777"),
    *((b"INCRBY n " + amount, b":", b"-ERR value is not") for amount in [b"+1", b"01", b"-0"]),
    (b"SCAN 0 TYPE nothing", b"*2", b"-ERR unknown type"),
    (b"SCAN 12", b"-ERR invalid cursor", b"*2"),
    (b"CLIENT SETNAME 'a b'", b"+OK", b"-ERR Client names"),
    (b"CLIENT SETINFO a b", b"+OK", b"-ERR Unrecognized"),
    (b"CONFIG GET", b"*0", b"-ERR wrong number"),
    (b"AUTH default x", b"-ERR passwords", b"+OK"),
    (b"WATCH a\nMULTI\nEXEC", b"-EXECABORT", b"*0"),
    (b"MULTI\nINCR undone\nINCRBY big 1099511627777\nEXEC\nEXISTS undone", b":0", b":1"),
    (b"ECHO a\fb", b"-ERR wrong number", b"$3"),
    (b"ECHO \va", b"$2", b"$1"),
]


class Request(NamedTuple):
    """The bytes for each server. They differ only where the node accepts more spellings."""

    node: bytes
    valkey: bytes


def array(words: list[bytes]) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(it), it) for it in words)


class Generator(random.Random):
    def text(self, alphabet: bytes, max_length: int) -> bytes:
        return bytes(self.choices(alphabet, k=self.randint(0, max_length)))

    def key(self) -> bytes:
        # Few keys, so that one call of SCAN returns all of them.
        return self.choice([self.text(KEY_BYTES, 2), self.text(b"ab/", 4), *STORED_KEYS[:1]])

    def cased(self, word: bytes) -> bytes:
        mixed = bytes(self.choice([*bytes([byte]).lower(), byte]) for byte in word)
        return self.choice([word, word.lower(), mixed])

    def options(self, choices: list[list[bytes]]) -> list[bytes]:
        chosen = self.choices(choices, k=self.randint(0, 2))
        return [word for name, *values in chosen for word in [self.cased(name), *values]]

    def scan(self) -> list[bytes]:
        cursor = self.choice([b"0"] * 20 + [b"00", b"+0", b"-0", b" 0", b"", b"x", b"-1", b"0 "])
        valid = [[b"MATCH", self.text(PATTERN_BYTES, 6)] for _ in range(8)]
        valid += [[b"TYPE", self.cased(b"STRING")], [b"TYPE", b"hash"]]
        invalid = [[b"MATCH"], [b"COUNT"], [b"OTHER", b"1"], [b"NOVALUES"], [b"NOSCORES"]]
        invalid += [[b"COUNT", count] for count in [b"0", b"-1", self.choice(NOT_INTEGERS)]]
        last = self.choice(invalid) if self.random() < 0.2 else []
        return [b"SCAN", cursor, b"COUNT", b"1000", *self.options(valid), *last]

    def hello(self) -> list[bytes]:
        version = self.choice([b"2", b"3"] * 5 + [b"1", b"4", b"-1", b"03", b"+3", b"x", b""])
        options = self.options([[b"SETNAME", self.text(b"ab", 2)]])
        last = self.choice([[]] * 8 + [[b"SETNAME"], [b"AUTH", b"a"], [self.text(KEY_BYTES, 3)]])
        return self.choice([[b"HELLO"], *[[b"HELLO", version, *options, *last]] * 5])

    def valid(self) -> list[bytes]:
        """Returns a command that a transaction queues. It may still fail when it runs."""
        stored, keys = self.choice(STORED_KEYS), [self.key() for _ in range(self.randint(1, 4))]
        amount = b"%d" % self.randint(-1000, 1000)
        settings = [b"appendonly", b"AppendFsync", b"appendf[s]*", b"SAVE", b"databas?s", b"none"]
        settings += [b"MAXCLIENT?", b"timeout", b"maxmemory-policy", b"sav\\e"]
        return self.choice(
            [
                [b"INCR", self.key()],
                [b"INCRBY", self.key(), b"%d" % self.randint(1, 1 << 40)],
                [b"DECRBY", self.key(), b"%d" % -self.randint(1, 1000)],
                [b"DECR", self.key()],
                [self.choice([b"INCRBY", b"DECRBY"]), stored, amount],
                [self.choice([b"INCRBY", b"DECRBY"]), self.key(), self.choice(NOT_INTEGERS)],
                [b"GET", self.key()],
                [b"MGET", *keys],
                [b"EXISTS", *keys],
                [b"DBSIZE"],
                self.scan(),
                self.scan(),
                self.hello(),
                [b"PING", *keys[1:]],
                [b"ECHO", self.text(bytes(range(256)), 20)],
                [b"SELECT", self.choice([b"0", b"1", b"-1", b"2147483648", *NOT_INTEGERS[:2]])],
                [b"INFO", self.cased(self.choice([b"CLUSTER", b"NONE"]))],
                [b"CLIENT", self.cased(b"SETNAME"), self.text(b"ab-", 2)],
                [b"CLIENT", self.cased(b"GETNAME")],
                [b"CLIENT", self.cased(b"SETINFO"), self.cased(b"LIB-NAME"), b"test"],
                [b"CONFIG", self.cased(b"GET"), *self.sample(settings, self.randint(1, 3))],
                [b"COMMAND", self.cased(b"DOCS"), b"none"],
                [b"UNWATCH"],
            ]
        )

    def invalid(self) -> list[bytes]:
        """Returns a command that aborts a transaction."""
        junk = [self.text(KEY_BYTES, self.choice([3, 150])) for _ in range(self.randint(0, 4))]
        too_few = b"INCR,DECR,INCRBY a,DECRBY a,GET,MGET,EXISTS,SCAN,ECHO,SELECT,AUTH,WATCH,"
        too_few += b"CLIENT,CONFIG,CLIENT SETNAME,CLIENT SETINFO a"
        too_many = b"INCR a b,DECR a b,INCRBY a 1 1,DECRBY a 1 1,GET a b,DBSIZE a,ECHO a b,"
        too_many += b"SELECT 0 0,MULTI a,EXEC a,DISCARD a,UNWATCH a,CLIENT GETNAME a"
        return self.choice(
            [
                self.choice(too_few.split(b",")).split(),
                self.choice(too_many.split(b",")).split(),
                [b"NO" + self.text(KEY_BYTES, self.choice([3, 150])), *junk],
                [self.choice([b"CLIENT", b"CONFIG", b"COMMAND"]), self.key(), *junk],
            ]
        )

    def inline_word(self, word: bytes) -> bytes:
        """Spells a word with quotes and escapes, which may cover only its end."""
        cut = self.randint(0, len(word))
        plain, rest = (word[:cut], word[cut:]) if word[:cut].isalnum() else (b"", word)
        if word.isalnum() and self.random() < 0.7:
            return word
        if not set(rest) & set(b"\\\n\0\xff") and self.random() < 0.5:
            return b"%s'%s'" % (plain, rest.replace(b"'", b"\\'"))
        named = dict(zip(b'\a\b\t\n\r"\\', b'abtnr"\\', strict=True))
        spelled = b""
        for byte in rest:
            spellings = [b"\\x%02x" % byte, b"\\x%02X" % byte]
            if byte in named:
                spellings.append(b"\\%c" % named[byte])
            elif byte not in b"\0\xff":
                spellings += [b"%c" % byte] * 4
            spelled += self.choice(spellings)
        return b'%s"%s"' % (plain, spelled)

    def frame(self, words: list[bytes]) -> bytes:
        words = [self.cased(words[0]), *words[1:]]
        if self.random() < 0.6:
            return array(words)
        line = self.choice([b" ", b"  ", b"\t"]).join(map(self.inline_word, words))
        return self.choice([b"", b" "]) + line + self.choice([b"\r\n", b"\n", b" \r\n"])

    def commands(self) -> Iterator[list[bytes]]:
        for _ in range(self.randint(1, 12)):
            if self.random() < 0.7:
                stray = [self.choice([b"EXEC", b"DISCARD", b"MULTI"])]
                yield self.choices([self.valid(), self.invalid(), stray], [16, 3, 1])[0]
                continue
            yield [b"MULTI"]
            # WATCH comes first, where the transaction is surely open. Outside of one, it differs.
            if self.random() < 0.05:
                yield self.choice([[b"MULTI"], [b"WATCH", b"a"]])
            for _ in range(self.randint(0, 6)):
                yield self.invalid() if self.random() < 0.05 else self.valid()
            yield [self.choice([b"EXEC"] * 5 + [b"DISCARD"])]

    def session(self) -> list[Request]:
        """Returns requests of which the last one closes the connection."""
        requests = []
        for words in self.commands():
            data = self.frame(words)
            requests.append(Request(data, data))
            if self.random() < 0.03:
                spelling, number = self.choice([(b"+1", b"1"), (b"01", b"1"), (b"-0", b"0")])
                lines = (b"INCRBY stored %s\n" % it for it in [spelling, number])
                requests.append(Request(*lines))
            if self.random() < 0.05:
                ignored = self.choice(IGNORED)
                requests.append(Request(ignored, ignored))
        line = b"ECHO %s\r\nQUIT\r\n" % self.text(b"\"\"''\\\\\\ x4an\t", 8)
        last = self.choice([self.frame([b"QUIT"]), b"QUIT x\n", self.choice(MALFORMED), line])
        return [*requests, Request(last, last)]


def read_reply(stream: io.BytesIO) -> Reply:
    line = stream.readline()
    kind = line[:1]
    if kind in (b"$", b"=") and line != b"$-1\r\n":
        return line + stream.read(int(line[1:]) + 2)
    if kind in (b"*", b"%"):
        length = int(line[1:]) * (2 if kind == b"%" else 1)
        return normalize([line, *(read_reply(stream) for _ in range(length))])
    return line


def normalize(reply: list[Reply]) -> list[Reply]:
    """Removes the server's identity from HELLO, and the order from SCAN and CONFIG GET."""
    match reply:
        case [header, b"$6\r\nserver\r\n", _, version, _, proto, number, id_, _, *rest, _]:
            return [header, version, proto, number, id_, *rest]
        case [b"*2\r\n", bytes(cursor), [header, *keys]] if cursor.startswith(b"$"):
            return [reply[0], cursor, [header, *sorted(keys, key=repr)]]
        case [header, *items] if is_config(items):
            pairs: list[Reply] = [items[index : index + 2] for index in range(0, len(items), 2)]
            return [header, *sorted(pairs, key=repr)]
    return reply


def is_config(items: list[Reply]) -> bool:
    starts = (b"append", b"databases", b"max", b"save", b"timeout")
    first = items[0] if items else None
    return isinstance(first, bytes) and first.partition(b"\n")[2].lower().startswith(starts)


def connect(address: Address) -> socket.socket:
    client = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
    client.settimeout(60)
    client.connect(address)
    if not isinstance(address, str):
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return client


def exchange(address: Address, writes: list[bytes]) -> list[Reply]:
    """Returns all replies, up to the end of the connection."""
    received = b""
    with connect(address) as client:
        for data in writes[:-1]:
            client.sendall(data)
            # This usually lets the server read each part alone.
            time.sleep(0.0002)
        client.sendall(writes[-1])
        # Valkey resets a connection if it closes it with unread input.
        try:
            while data := client.recv(1 << 16):
                received += data
        except ConnectionResetError:
            pass
        except TimeoutError:
            sys.exit(f"error: {address} stays open after {writes!r}; it replied {received!r}")
    stream, replies = io.BytesIO(received), []
    while stream.tell() < len(received):
        replies.append(read_reply(stream))
    return replies


def split(requests: list[bytes], generator: Generator) -> list[bytes]:
    """Cuts a pipeline at random, but not after the first byte of the request that closes it."""
    data = b"".join(requests)
    limit = len(data) - len(requests[-1]) + 1
    cuts = sorted(generator.randint(0, limit) for _ in range(generator.choice([0, 0, 2, 8])))
    return [data[start:end] for start, end in zip([0, *cuts], [*cuts, len(data)], strict=True)]


def compare(node: Address, valkey: Address, seed: int, sessions: int) -> int:
    """Exits at the first difference. Returns the number of replies."""
    generator, count = Generator(seed), 0
    for address in (node, valkey):
        exchange(address, [*(array([b"INCR", key]) for key in STORED_KEYS), b"QUIT\n"])
    for number in range(sessions):
        requests = generator.session()
        found = exchange(node, split([request.node for request in requests], generator))
        expected = exchange(valkey, [b"".join(request.valkey for request in requests)])
        if found != expected:
            print(*(request.node for request in requests), sep="\n")
            for ours, theirs in zip([*found, b""], [*expected, b""], strict=False):
                if ours != theirs:
                    print(f"node:   {ours!r}\nvalkey: {theirs!r}")
            sys.exit(f"error: the replies differ in session {number} of seed {seed}")
        count += len(found)
    return count


def check_differences(node: Address, valkey: Address) -> None:
    for requests, *starts in DIFFERENCES:
        for address, start in zip((node, valkey), starts, strict=True):
            reply = exchange(address, [requests + b"\nQUIT\n"])[-2]
            first = reply[0] if isinstance(reply, list) else reply
            if not (isinstance(first, bytes) and first.startswith(start)):
                sys.exit(f"error: expected {start!r} after {requests!r}, got {reply!r}")


@contextlib.contextmanager
def running(command: list[str], folder: str) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(
        command, cwd=folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("concord", type=Path)
    parser.add_argument("valkey_server", type=Path)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--sessions", type=int, default=600)
    arguments = parser.parse_args()
    print(f"seed {arguments.seed}", flush=True)
    node_command = [str(arguments.concord.absolute()), "counter", "node", "--name", "a"]
    node_command += ["--store", "a.redb", "--listen", "127.0.0.1:0", "--resp", "127.0.0.1:0"]
    node_command += ["--durability", "on-demand"]
    # Valkey cannot pick a free port, so it listens on a file.
    valkey_command = [str(arguments.valkey_server.absolute()), "--port", "0"]
    valkey_command += ["--unixsocket", "socket", "--save", "", "--databases", "1"]
    valkey_command += ["--appendonly", "yes", "--appendfsync", "no", "--maxclients", "900"]
    with (
        tempfile.TemporaryDirectory() as folder,
        running(node_command, folder) as node_process,
        running(valkey_command, folder) as valkey_process,
    ):
        assert node_process.stdout and valkey_process.stdout
        host, _, port = json.loads(node_process.stdout.readline())["ready"]["resp"].partition(":")
        if not any(b"ready to accept" in line.lower() for line in valkey_process.stdout):
            sys.exit(f"error: {arguments.valkey_server} did not start")
        node, valkey = (host, int(port)), f"{folder}/socket"
        count = compare(node, valkey, arguments.seed, arguments.sessions)
        check_differences(node, valkey)
    print(f"{count} replies are equal")


if __name__ == "__main__":
    main()
