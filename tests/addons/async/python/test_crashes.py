"""Crashes inside a step."""

import itertools
from collections.abc import Iterator

import pytest
from driver import Json, Node, Program

SETUP = "import io, logging, mmap, pathlib, pickle, shutil; open('old', 'w').write('data')"
CREATED = ["creating new", "writing to new"]
EFFECTS = {
    "with open('old', 'w') as file: file.write('a'); file.write('b')": [
        "truncating old",
        "writing to old",
    ],
    "pathlib.Path('new').write_text('ab'); os.replace('new', 'old')": [
        *CREATED,
        "renaming new to old",
    ],
    "pickle.dump(1, io.FileIO('new', 'x'))": CREATED,
    "shutil.copy('old', 'new')": CREATED,
    "logging.FileHandler('new').emit(logging.makeLogRecord({}))": CREATED,
    "open('old', 'a').write('ab')": ["1 of 2 bytes to old", "writing to old"],
    "fd = os.open('old', os.O_RDWR); os.writev(fd, [bytes(4000)] * 2); os.fsync(fd)": [
        "4096 of 8000 bytes to old",
        "writing to old",
        "syncing old",
    ],
    "open('old', 'r+').truncate(2); os.truncate('old', 1)": ["truncating old"] * 2,
    "os.makedirs('a/b'); shutil.rmtree('a')": [
        "creating a",
        "creating a/b",
        "removing a/b",
        "removing a",
    ],
    "os.makedirs('.', exist_ok=True); open('old', 'a'); open(os.devnull, 'w').write('ab')": [],
    "m = mmap.mmap(os.open('old', os.O_RDWR), 0); m[0] = 1; m[1] = 1; m.flush()": [
        "writing to old",
        "writing to old",
        "syncing old",
        "replying",
    ],
    "socket.socket(type=socket.SOCK_DGRAM).sendto(b'ab', ('b', 1)); host.send(0, 1)": [
        "sending to b",
        "sending to a",
    ],
}


def crashes(program: Program, setup: str, source: str) -> Iterator[tuple[Json, Node]]:
    """Yields the answer for each crash point of a call, with the crashed node."""
    for point in itertools.count(1):
        node = Node(program)
        node.evaluate(setup)
        answer = node.execute(source, crash=point)
        if "crashed" not in answer:
            assert answer.get("replies"), answer
            return
        yield answer, node


@pytest.mark.parametrize("source", EFFECTS)
def test_each_effect_is_followed_by_a_crash_point(program: Program, source: str) -> None:
    phrases = [answer["crashed"] for answer, _ in crashes(program, SETUP, source)]
    assert phrases == [f"after {effect}" for effect in EFFECTS[source]]


def test_crash_keeps_exactly_the_earlier_effects(program: Program) -> None:
    source = "with open('old', 'a') as file: file.write('12'); host.send(1, 0)"
    contents = []
    for answer, node in crashes(program, SETUP, source):
        assert len(answer["sends"]) == 1 and answer["replies"] == [] and "view" not in answer
        node.step("restart")
        contents.append(node.evaluate("open('old').read()"))
    assert contents == ["data", "data1", "data12"]


def test_unreached_crash_point_does_not_strike_later(node: Node) -> None:
    node.evaluate("host.send(1, 0)", crash=2)
    node.evaluate("host.send(1, 0)")
    node.evaluate("0", crash=1)


def test_crash_cuts_a_stream(program: Program) -> None:
    outcomes = []
    for point in 1, 2, 3:
        node = Node(program)
        node.execute("_, out = await asyncio.open_connection('b', 1)")
        node.step("connected", connection=0)
        answer = node.execute("out.write(b'xy'); out.write_eof()", crash=point)
        commands = [command.get("body", command["type"]) for command in answer["connections"]]
        outcomes.append((answer["crashed"], commands))
    assert outcomes == [
        ("after 1 of 2 bytes to b", ["x"]),
        ("after writing to b", ["xy"]),
        ("after closing a connection to b", ["xy", "shutdown"]),
    ]


def test_crash_separates_sqlite_transactions_but_splits_none(program: Program) -> None:
    connect = "import sqlite3; db = sqlite3.connect('db')"
    source = """
        host.send(1, 0)
        for _ in range(2):
            with db: db.executemany('INSERT INTO t VALUES (?)', [[1], [2]])
    """
    counts = set()
    for _, node in crashes(program, f"{connect}; db.execute('CREATE TABLE t (x)')", source):
        node.step("restart")
        node.evaluate(connect)
        counts.add(node.evaluate("db.execute('SELECT count(*) FROM t').fetchone()[0]"))
    assert counts == {0, 2, 4}
