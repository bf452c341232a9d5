"""The import of a program, and the end of its processes."""

import contextlib
import os
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from driver import PROGRAMS, Json, Node, Program, Tools

TEMPLATE = """
import asyncio, random, threading, uuid
import concord_asyncio
log = []
{}
class App:
    async def start(self, host): pass
    def view(self): return log
concord_asyncio.run(App)
"""


def start_after(tools: Tools, statements: str) -> Json:
    """Returns the answer to the start of a program that runs these statements at its import."""
    with contextlib.closing(Program(tools, "-c", TEMPLATE.format(statements))) as program:
        return Node(program).started


def test_import_outside_concord_changes_nothing(tools: Tools) -> None:
    source = "import sys, time; before = time.time, sys.stdout; import concord_asyncio\n"
    source += "assert before == (time.time, sys.stdout) and 'asyncio' not in sys.modules"
    tools.run(tools.python, "-c", source)


def test_run_outside_concord_is_refused(tools: Tools) -> None:
    assert "concord simulate" in tools.run(tools.python, "-c", TEMPLATE.format(""), code=1)


def test_input_for_a_missing_method_is_unsupported(tools: Tools) -> None:
    with contextlib.closing(Program(tools, "-c", TEMPLATE.format(""))) as program:
        node = Node(program)
        assert node.started["ops"] == []
        assert "needs the method `call`" in node.execute("")["unsupported"]
        answer = Node(program).step("receive", body={"json": 0}, **{"from": 1})
        assert "needs the method `receive`" in answer["unsupported"]


def test_system_without_fork_is_refused(tools: Tools) -> None:
    source = "import os; del os.fork; import concord_asyncio"
    assert "needs os.fork" in tools.run(tools.python, "-c", source, code=1, CONCORD_NODE="1")


@pytest.mark.parametrize(
    ("statement", "subject"),
    [
        ("asyncio.run(asyncio.sleep(0))", "asyncio.run"),
        ("threading.Thread(target=int).start()", "a thread"),
        ("open('shared', 'w')", "writing 'shared' during an import"),
        ("import os; os.path.exists('wal'); open('wal', 'a')", "reading and writing 'wal'"),
    ],
)
def test_escape_during_the_import_is_refused(tools: Tools, statement: str, subject: str) -> None:
    assert start_after(tools, statement)["unsupported"].startswith(subject)


def test_loop_and_seed_of_the_import_reach_the_node(tools: Tools) -> None:
    draw = "lambda: log.append(random.random() == random.Random(3).random())"
    answer = start_after(tools, f"random.seed(3); asyncio.get_event_loop().call_soon({draw})")
    assert answer["view"] == [True]


@pytest.mark.parametrize("draw", ["uuid.uuid4()", "random.random()"])
def test_random_value_of_the_import_is_a_restriction(tools: Tools, node: Node, draw: str) -> None:
    restriction = "random values from the time of import are equal on all nodes"
    assert restriction in start_after(tools, f"NAME = {draw}")["restrictions"]
    assert restriction not in node.started["restrictions"]


def test_native_code_is_a_restriction(tools: Tools, node: Node) -> None:
    # In another package, an extension of the standard library passes for a third party's.
    extension = node.evaluate("getattr(__import__('mmap'), '__file__', None)")
    if extension is None:
        pytest.skip("this interpreter has its extensions built in")
    (tools.folder / "vendor").mkdir()
    shutil.copy(extension, tools.folder / "vendor")
    started = start_after(tools, "import vendor.mmap, ctypes; ctypes.CDLL(None).abs")
    assert started["restrictions"][-1].endswith("files (ctypes, vendor)")
    assert not any("native" in it for it in node.started["restrictions"])


def test_files_are_in_memory_unless_tmpdir_is_set(tools: Tools, node: Node) -> None:
    if not os.access("/dev/shm", os.W_OK) or shutil.disk_usage("/dev/shm").free < 2**31:
        pytest.skip("this system has no large file system in memory")
    check = "lambda: log.append(os.getcwd().startswith('/dev/shm/'))"
    source = f"import os; os.environ['TMPDIR'] = ''; asyncio.get_event_loop().call_soon({check})"
    assert start_after(tools, source)["view"] == [True]
    assert node.evaluate(f"os.getcwd().startswith({str(tools.folder)!r})")


def test_files_of_a_killed_program_are_removed_later(tools: Tools, tmp_path: Path) -> None:
    tools = replace(tools, folder=tmp_path)
    killed, running = (Program(tools, PROGRAMS / "interpreter.py") for _ in range(2))
    Node(killed)
    survivor = Node(running)
    survivor.execute("os.mkdir('kept')")
    killed.process.kill()
    killed.close()
    with contextlib.closing(Program(tools, PROGRAMS / "interpreter.py")) as later:
        Node(later)
    assert survivor.evaluate("os.listdir()") == ["kept"]
    running.close()
    assert list(tmp_path.iterdir()) == []
