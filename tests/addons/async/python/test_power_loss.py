"""The files that a power loss can leave."""

from typing import Any

import pytest
from driver import Node, Program

MACHINE = {"max_lateness": 0, "power_loss": True}
HELPERS = """
    import mmap, pathlib, shutil
    def put(name, text, flags=os.O_TRUNC):
        with open(os.open(name, os.O_WRONLY | os.O_CREAT | flags), 'w') as file: file.write(text)
    def sync(name): os.fsync(os.open(name, os.O_RDONLY))
"""
LISTING = "{str(p): p.read_text() for p in pathlib.Path().rglob('*') if p.is_file()}"
MAP = "m = mmap.mmap(os.open(f, os.O_RDWR), 0); m[:] = b'new'"
# The file `f` holds a synced "old" before each of these.
CONTENTS = {
    "put(f, 'new')": {"old", "", "\0\0\0", "new"},
    "put(f, 'new', 0)": {"old", "new"},
    "put(f, '12', os.O_APPEND)": {"old", "old1", "old12", "old\0\0"},
    "put(f, 'new'); sync(f)": {"new"},
    "put(f, 'new', os.O_SYNC)": {"new"},
    "put('t', 'new'); os.rename('t', f); sync('.')": {"", "\0\0\0", "new"},
    "put('t', 'new'); sync('t'); os.rename('t', f); sync('.')": {"new"},
    MAP: {"old", "new"},
    f"{MAP}; m.flush(); m[:] = b'end'": {"new", "end"},
}


def start(program: Program) -> Node:
    node = Node(program, machine=MACHINE)
    node.evaluate(HELPERS)
    return node


def lose_power(node: Node, seed: int = 1) -> Any:
    """Returns the content of each surviving file."""
    node.step("restart", power_loss=True, seed=seed)
    node.evaluate(HELPERS)
    return node.evaluate(LISTING)


@pytest.mark.parametrize("source", CONTENTS)
def test_only_unsynced_data_can_be_lost(program: Program, source: str) -> None:
    node = start(program)
    # Files have independent fates, so one loss shows them all.
    for_each = f"for f in map(str, range({12 * len(CONTENTS[source])})):"
    node.evaluate(f"{for_each} put(f, 'old')\nos.sync()\n{for_each} {source}")
    assert set(lose_power(node).values()) == CONTENTS[source]


def test_unsynced_directory_changes_survive_as_a_prefix(program: Program) -> None:
    outcomes = set()
    for seed in range(10):
        node = start(program)
        node.evaluate("""
            os.mkdir('d'); put('d/f', 'old'); sync('d/f'); put('t', 'new'); sync('t')
            os.rename('t', 'd/f'); shutil.rmtree('d')
        """)
        outcomes.add(tuple(sorted(lose_power(node, seed).items())))
    assert outcomes == {(("d/f", "old"), ("t", "new")), (("d/f", "new"),), ()}


def test_data_stays_unsynced_over_a_crash_but_not_over_a_power_loss(program: Program) -> None:
    node = start(program)
    node.evaluate("for f in 'abcdefgh': put(f, 'new'); sync('.')")
    node.step("restart")
    assert node.evaluate("[open(f).read() for f in 'abcdefgh']") == ["new"] * 8
    survivors = lose_power(node)
    assert "" in survivors.values()
    assert lose_power(node, seed=2) == survivors


@pytest.mark.parametrize("mode", ["DELETE", "WAL"])
def test_sqlite_keeps_its_committed_transactions(program: Program, mode: str) -> None:
    connect = "import sqlite3; db = sqlite3.connect('d/db')"
    node = start(program)
    node.evaluate(f"""
        os.mkdir('d'); put('d/db', ''); {connect}
        db.executescript('PRAGMA journal_mode={mode}; CREATE TABLE t (x); INSERT INTO t VALUES (1)')
        db.execute('INSERT INTO t VALUES (2)')
    """)
    node.step("restart", power_loss=True)
    node.evaluate(connect)
    assert node.evaluate("db.execute('SELECT x FROM t').fetchall()") == [[1]]
