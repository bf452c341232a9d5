"""Initial files, the logs of the import, and SQLite's date."""

import contextlib
import os
from dataclasses import replace
from pathlib import Path

import pytest
from driver import Node, Program, Tools
from timeline import TimedNode

TEMPLATE = """
import concord_asyncio
import logging, os
{statements}
class App:
    async def start(self, host):
        open(["etc/config", "absent"][host.node])
        logging.warning("start %d", host.incarnation)
    def call(self, source): return eval(source)
concord_asyncio.run(App, files={files!r})
"""
LOGGING = """
from logging.handlers import RotatingFileHandler
os.makedirs("logs")
logging.basicConfig(filename="all.log", format="%(message)s")
logging.root.addHandler(RotatingFileHandler("logs/small", maxBytes=10, backupCount=1))
logging.warning("import")
import pathlib, pkgutil
list(pkgutil.iter_modules(["."]))
pathlib.Path("closed.log").write_text("import")
plain = open("logs/plain", "a")
print("import", file=plain, flush=True)
logging.root.addHandler(logging.StreamHandler(plain))
"""


def launch(tools: Tools, statements: str, files: object) -> contextlib.closing[Program]:
    source = TEMPLATE.format(statements=statements, files=files)
    return contextlib.closing(Program(tools, "-c", source))


def test_missing_file_is_a_setup_error_only_at_a_first_start(tools: Tools, tmp_path: Path) -> None:
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/config").write_text("initial")
    with launch(tools, "", os.path.relpath(tmp_path, tools.folder)) as program:
        node = Node(program)
        node.evaluate("os.remove('etc/config')")
        assert node.step("restart")["error"].startswith("FileNotFoundError")
        assert Node(program).evaluate("open('etc/config').read()") == "initial"
        assert "error" in Node(program).execute("open('absent')")
        text = Node(program, index=1).started["unsupported"]
        assert "'absent' is missing" in text and "`files`" in text


@pytest.mark.parametrize(("statements", "files"), [("open('./absent')", {}), ("", {"../a": ""})])
def test_faulty_setup_names_the_option_files(tools: Tools, statements: str, files: object) -> None:
    with launch(tools, statements, files) as program:
        assert "`files`" in Node(program).started["unsupported"]


@pytest.mark.parametrize("real", [None, "other"])
def test_real_file_cannot_stand_in_for_one_of_files(
    tools: Tools, tmp_path: Path, real: str | None
) -> None:
    tools = replace(tools, folder=tmp_path)
    if real:
        (tmp_path / "peers").write_text(real)
    files = {"etc/config": "", "peers": "own"}
    with launch(tools, "os.path.exists('peers')", files) as program:
        assert "read it in `start`" in Node(program).started["unsupported"]
    with launch(tools, "PEERS = os.path.abspath('peers')", files) as program:
        assert "use a relative path" in Node(program).execute("open(PEERS)")["unsupported"]


def test_import_may_read_a_file_that_files_repeats(tools: Tools, tmp_path: Path) -> None:
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/config").write_text("initial")
    with launch(replace(tools, folder=tmp_path), "open('etc/config')", ".") as program:
        assert Node(program).evaluate("open('etc/config').read()") == "initial"


@pytest.mark.parametrize(
    ("members", "options", "advice"),
    [
        ("def __init__(self, host): pass", "", "`App()`"),
        ("async def start(self): pass", "", "`start(host)`"),
        ("def start(self, host): open('/absent/config')", "", "'/absent/config' is missing"),
        ("def start(self, host): pass", "tolerate=OSError", "a list of exception classes"),
    ],
)
def test_mistake_in_the_class_is_a_setup_error(
    tools: Tools, members: str, options: str, advice: str
) -> None:
    source = f"import concord_asyncio\nclass App:\n {members}\nconcord_asyncio.run(App, {options})"
    with contextlib.closing(Program(tools, "-c", source)) as program:
        assert advice in TimedNode(program).started["unsupported"]


def test_backend_of_anyio_is_imported_once_for_all_machines(tools: Tools, tmp_path: Path) -> None:
    (tmp_path / "anyio/_backends").mkdir(parents=True)
    (tmp_path / "anyio/_backends/_asyncio.py").touch()
    is_imported = "'anyio._backends._asyncio' in __import__('sys').modules"
    with launch(replace(tools, folder=tmp_path), "import anyio", {"etc/config": ""}) as program:
        assert not Node(program).evaluate(is_imported)
        assert TimedNode(program).evaluate(is_imported)


def test_endless_folder_of_files_is_refused(tools: Tools, tmp_path: Path) -> None:
    for name in "one", "two":
        (tmp_path / name).symlink_to(os.curdir)
    with launch(tools, "", str(tmp_path)) as program:
        assert "maximum of 1000 files" in Node(program).started["unsupported"]


def test_each_node_has_its_own_logs_from_the_import(tools: Tools, tmp_path: Path) -> None:
    with launch(replace(tools, folder=tmp_path), LOGGING, {"etc/config": b""}) as program:
        first = Node(program)
        second = Node(program, instance=1)
        first.step("restart")
        for read in "open('all.log').read()", "open('logs/plain').read()":
            assert first.evaluate(read) == "import\nstart 0\nimport\nstart 1\n"
            assert second.evaluate(read) == "import\nstart 0\n"
        assert first.evaluate("open('closed.log').read()") == "import"
        assert second.evaluate("open('logs/small.1').read()") == "import\n"
        answer = first.execute(f"open('{tmp_path}/logs/plain')")
        assert "use a relative path" in answer["unsupported"]
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("early_exit", ["", "raise SystemExit(7)"])
def test_cleanup_spares_the_users_folder(tools: Tools, tmp_path: Path, early_exit: str) -> None:
    statements = """
import atexit, readline, sqlite3, weakref
class Late:
    def __call__(self, name): pass
    def __del__(self, link=os.symlink): link("absent", "destructor")
__import__("codecs").register(Late())
atexit.register(os.symlink, "absent", "built-in")
atexit.register(os.system, "mkdir command")
atexit.register(sqlite3.connect, "database")
atexit.register(sqlite3.connect("").execute, "VACUUM INTO 'copy'")
atexit.register(os.mkdir, "atexit")
atexit.register(readline.write_history_file, "history")
weakref.finalize(os, os.mkdir, "finalize")
"""
    source = TEMPLATE.format(statements=statements + early_exit, files={})
    source += "try: os.mkdir('after')\nexcept PermissionError: raise SystemExit(7)"
    replace(tools, folder=tmp_path).run(tools.python, "-c", source, code=7, CONCORD_NODE="1")
    assert list(tmp_path.iterdir()) == []


def test_only_a_library_may_run_a_command_at_import(tools: Tools, tmp_path: Path) -> None:
    tools = replace(tools, folder=tmp_path)
    with launch(tools, "os.system('mkdir data')", {}) as program:
        assert "a subprocess" in Node(program).started["unsupported"]
    with launch(tools, "import platform; platform.architecture()", {"etc/config": ""}) as program:
        assert Node(program).evaluate("1") == 1
    assert list(tmp_path.iterdir()) == []


def test_hooks_of_forks_spare_the_users_folder(tools: Tools, tmp_path: Path) -> None:
    statements = "os.register_at_fork(after_in_child=lambda: os.mkdir('hook'))"
    with launch(replace(tools, folder=tmp_path), statements, {"etc/config": ""}) as program:
        assert Node(program).evaluate("1") == 1
    assert list(tmp_path.iterdir()) == []


def test_sqlite_has_the_virtual_date_and_randomness(node: Node) -> None:
    node.evaluate("""
        import sqlite3
        db = sqlite3.connect('')
        db.execute('PRAGMA trusted_schema = OFF')
        db.execute('CREATE TABLE t (x DEFAULT CURRENT_TIMESTAMP)')
        db.execute('CREATE INDEX i ON t (date(x))')
        db.execute('INSERT INTO t DEFAULT VALUES')
        def select(columns): return db.execute(f'SELECT {columns} FROM t').fetchone()
    """)
    node.time = 61_000
    columns = "x, time(), date('NOW', '+1 day'), strftime('%Y'), date('2000-01-01'), date(NULL)"
    dates = ["2024-01-01 00:00:00", "00:01:01", "2024-01-02", "2024", "2000-01-01", None]
    assert node.evaluate(f"select({columns!r})") == dates
    draws = [node.evaluate("select('random(), hex(randomblob(8))')", seed=n) for n in (1, 1, 2)]
    assert draws[0] == draws[1] != draws[2]
