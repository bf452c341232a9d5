"""The wheel, with pytest."""

import sys
from pathlib import Path

import pytest
from project import ROOT, Project, assert_test_lifecycle

OUTCOMES = """
import sys
import pytest
from concord_check import check, simulate

NODE = [sys.executable, "node.py"]
LIMITED = {"scenario": "scenario.toml", "args": ["--max-states", "5"]}

def test_inconclusive_check_fails():
    with pytest.raises(AssertionError, match="is inconclusive"):
        check(NODE, **LIMITED)

def test_allowed_inconclusive_check_warns():
    with pytest.warns(match="is inconclusive"):
        check(NODE, **LIMITED, allow_inconclusive=True)

@pytest.mark.parametrize("run, args", [(check, []), (simulate, ["--walks=5"])])
def test_omission_fails_unless_it_is_named(tmp_path, run, args):
    scenario = tmp_path / "idle.toml"
    scenario.write_text("calls = [[], []]")
    viewless = [sys.executable, "-c", "import concord_node; concord_node.Node().run()"]
    options = {"scenario": scenario, "args": args}
    others = ["no_action:deliver", "no_call"]
    with pytest.raises(AssertionError, match="no_view"):
        run(viewless, **options)
    with pytest.raises(AssertionError, match="name it in `allow`"):
        run(viewless, **options, allow=others, allow_warnings=True, allow_inconclusive=True)
    with pytest.raises(TypeError, match="list of names"):
        run(viewless, **options, allow="no_view")
    run(viewless, **options, allow=["no_view", *others])

def test_cut_simulation_fails():
    options = {"scenario": "scenario.toml", "timeout": 1, "args": ["--walks=100000000"]}
    for allow_warnings in [False, True]:
        with pytest.raises(AssertionError, match="cut short"):
            simulate(NODE, **options, allow_warnings=allow_warnings, allow_inconclusive=True)

def test_disabled_assertions_are_refused(monkeypatch):
    monkeypatch.setenv("PYTHONOPTIMIZE", "1")
    with pytest.raises(RuntimeError, match="PYTHONOPTIMIZE"):
        check(NODE, **LIMITED)

def test_missing_node_is_no_violation():
    with pytest.raises(RuntimeError, match="cannot start `missing`"):
        check("missing", allow_inconclusive=True)
"""

ASYNC_NODE = """
import asyncio
import concord_asyncio

class Counter:
    async def start(self, host):
        self.count = 0

    async def call(self, body):
        before = self.count
        await asyncio.gather(self.increment(), self.increment())
        assert self.count == before + 2, "lost update"

    async def increment(self):
        count = self.count
        await asyncio.sleep(1)
        self.count = count + 1

    def view(self):
        return 0

concord_asyncio.run(Counter)
"""

SIMULATION = """
import sys
from concord_check import simulate

def test_counter():
    command = [sys.executable, "node.py"]
    simulate(command, counterexamples="found", allow=["no_change"], args=["--walks=5"])
"""


def init(project: Project, wheel: Path, *arguments: str) -> None:
    project.run(wheel / "concord", "init", "--language=python", *arguments)


def test_pytest_finds_the_seeded_bug_with_the_installed_modules(
    project: Project, wheel: Path
) -> None:
    init(project, wheel, "--bug", "--test", "check")
    (project.folder / "check/concord_node.py").unlink()
    (project.folder / "check/concord_check.py").unlink()
    assert_test_lifecycle(
        project,
        lambda code: project.run(wheel / "pytest", "-s", code=code),
        "node.py",
        fix=("= min(", "= max("),
    )


def test_copied_helper_tells_the_outcomes_apart(project: Project, wheel: Path) -> None:
    init(project, wheel, "--test", ".")
    project.write("test_outcomes.py", OUTCOMES)
    assert "7 passed" in project.run(wheel / "pytest", "test_outcomes.py")


@pytest.mark.skipif(sys.platform == "win32", reason="the runtime needs os.fork")
def test_simulation_of_asyncio_code_replays_its_counterexample(
    project: Project, wheel: Path
) -> None:
    project.write("node.py", ASYNC_NODE)
    project.write("test_node.py", SIMULATION)
    found = project.run(wheel / "pytest", code=1)
    assert "the simulation failed" in found and "lost update" in found
    assert "the replay of saved counterexamples failed" in project.run(wheel / "pytest", code=1)

    project.edit("node.py", "= count + 1", "+= 1")
    assert "no longer" in project.run(wheel / "pytest", "-s")


def test_importing_a_node_leaves_the_streams_alone(project: Project, wheel: Path) -> None:
    init(project, wheel, ".")
    program = "import node, sys; assert sys.stdout is sys.__stdout__; print(input())"
    assert project.run(wheel / "python", "-c", program) == "not a request\n"


def test_node_may_print_before_it_runs(project: Project, wheel: Path) -> None:
    init(project, wheel, "--bug", ".")
    project.edit("node.py", "@node.on_start", 'print("starting", flush=True)\n@node.on_start')
    check = ["check", f"--node='{sys.executable}' node.py", "--scenario=scenario.toml", "node/crdt"]
    assert "violates converges" in project.run(wheel / "concord", *check, code=1)


def test_modules_are_typed(project: Project, wheel: Path) -> None:
    project.write(
        "typed.py",
        "import concord_asyncio, concord_check, concord_node\n"
        "concord_asyncio.run(0)\nconcord_check.check(1)\nconcord_node.Node().on(2)\n",
    )
    python = wheel / ("python.exe" if sys.platform == "win32" else "python")
    mypy = [sys.executable, "-m", "mypy", "--strict", f"--python-executable={python}", "typed.py"]
    errors = project.run(*mypy, code=1)
    assert errors.count("[arg-type]") == 3 and "Found 3 errors" in errors


def test_command_does_not_contain_the_builders_folder(wheel: Path) -> None:
    [command] = wheel.glob("concord*")
    contains_folder = str(ROOT).encode() in command.read_bytes()
    assert not contains_folder
