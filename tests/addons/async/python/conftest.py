"""The options and fixtures of the tests of `concord_asyncio`."""

import contextlib
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from driver import PROGRAMS, Node, Program, Tools


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--concord", type=Path, help="the command `concord`")
    parser.addoption("--python", default=sys.executable, help="the interpreter of the nodes")


@pytest.fixture(scope="session")
def tools(pytestconfig: pytest.Config, tmp_path_factory: pytest.TempPathFactory) -> Tools:
    concord: Path | None = pytestconfig.getoption("concord")
    assert concord is not None, "name the command with --concord"
    return Tools(
        concord.resolve(), pytestconfig.getoption("python"), tmp_path_factory.mktemp("run")
    )


@pytest.fixture(scope="session")
def program(tools: Tools) -> Iterator[Program]:
    """A running `interpreter.py`. Tests share it, since each start is independent."""
    with contextlib.closing(Program(tools, PROGRAMS / "interpreter.py")) as program:
        yield program


@pytest.fixture
def node(program: Program) -> Node:
    """The first of two nodes, just started."""
    return Node(program)
