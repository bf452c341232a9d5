"""Runs a check or a simulation as a test, under pytest, unittest or any other runner."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
import warnings
from collections.abc import Sequence
from importlib import metadata
from pathlib import Path

_StrPath = str | os.PathLike[str]
_PASS, _FAIL, _INCONCLUSIVE = 0, 1, 3
# The starts of a report's lines. An omission has such a line only if it is not allowed.
_WARNING, _OMISSION, _CUT = "warning:", "not checked:", "cut short:"


def check(
    node: str | Sequence[_StrPath],
    *,
    scenario: _StrPath | None = None,
    counterexamples: _StrPath | None = None,
    cwd: _StrPath = ".",
    timeout: float | None = None,
    allow: Sequence[str] = (),
    allow_inconclusive: bool = False,
    allow_warnings: bool = False,
    args: Sequence[str] = (),
) -> None:
    """Checks a node, and prints the report of a pass.

    Args:
        node: The command that runs the node, as one string or as a list of words.
        scenario: The scenario's file.
        counterexamples: A folder for this test alone. New counterexamples are saved in it, and the
            saved ones are replayed before the search, as regression tests.
        cwd: The folder in which the node runs. The other paths are relative to it.
        timeout: The maximum time of the replay and of the search, in seconds.
        allow: The names of intended omissions, such as `["no_view"]`. Any other fails the test.
        allow_inconclusive: Whether a search that reaches a limit passes, with a warning.
        allow_warnings: Whether a search passes despite harmless warnings and waived requirements.
        args: Further arguments of the search, such as `["--bound", "crashes=2"]`.

    Raises:
        AssertionError: A property is violated, or the check is inconclusive.
        RuntimeError: The check could not run, for example because the node did not start.
    """
    __tracebackhide__ = True  # pytest then shows the caller's line in place of this function.
    tolerance = _tolerance(allow, allow_warnings)
    options = _replay(node, scenario, counterexamples, cwd, timeout, allow_inconclusive, args)
    _run("the check", ["check", *tolerance, *options], cwd, allow_inconclusive)


def simulate(
    node: str | Sequence[_StrPath],
    *,
    scenario: _StrPath | None = None,
    counterexamples: _StrPath | None = None,
    cwd: _StrPath = ".",
    timeout: float | None = None,
    allow: Sequence[str] = (),
    allow_inconclusive: bool = False,
    allow_warnings: bool = False,
    args: Sequence[str] = (),
) -> None:
    """Runs random walks, and passes if none violates a property. This proves nothing.

    The arguments and exceptions are those of `check`. The walks end after `timeout`, or as `args`
    such as `["--walks", "500"]` say. The test fails if `timeout` cuts them short, because
    `allow_inconclusive` concerns only the replay.
    """
    __tracebackhide__ = True
    tolerance = _tolerance(allow, allow_warnings)
    options = _replay(node, scenario, counterexamples, cwd, timeout, allow_inconclusive, args)
    # Walks that find nothing are always inconclusive.
    _run("the simulation", ["simulate", *tolerance, *options], cwd, success=_INCONCLUSIVE)


def _tolerance(allow: Sequence[str], allow_warnings: bool) -> list[str]:
    """Returns the options that say what a pass may lack."""
    if isinstance(allow, str):
        raise TypeError(f"allow must be a list of names, such as {[allow]}")
    # A runner hides the output of a test that passes, so nobody would see a warning.
    strict = [] if allow_warnings else ["--strict"]
    return [*strict, *(f"--allow={name}" for name in allow)]


def _replay(
    node: str | Sequence[_StrPath],
    scenario: _StrPath | None,
    counterexamples: _StrPath | None,
    cwd: _StrPath,
    timeout: float | None,
    allow_inconclusive: bool,
    args: Sequence[str],
) -> list[str]:
    """Replays the saved counterexamples, and returns the options of the search for new ones."""
    __tracebackhide__ = True
    if isinstance(args, str):
        raise TypeError(f"args must be a list of words, such as {args.split()}")
    command = node if isinstance(node, str) else shlex.join(os.fspath(word) for word in node)
    common = [f"--node={command}"]
    if scenario is not None:
        common.append(f"--scenario={os.fspath(scenario)}")
    if timeout is not None:
        common.append(f"--timeout={timeout}")
    if counterexamples is None:
        return [*common, *args]
    # This includes `.replaced`, to which a new counterexample moves an earlier one of its name.
    tree = os.walk(Path(cwd, counterexamples).absolute(), followlinks=True)
    saved = [folder for folder, _, names in tree if any(it.endswith(".json") for it in names)]
    if saved:
        replay = ["rerun", *common, "--expect=holds", "--states=changes", "--", *saved]
        _run("the replay of saved counterexamples", replay, cwd, allow_inconclusive, stacklevel=4)
    return [*common, f"--out={os.fspath(counterexamples)}", *args]


def _run(
    subject: str,
    arguments: list[str],
    cwd: _StrPath,
    allow_inconclusive: bool = False,
    *,
    success: int = _PASS,
    stacklevel: int = 3,
) -> None:
    """Runs concord, and raises an error unless it passes. `success` is the exit code of a pass."""
    __tracebackhide__ = True
    environment = {**os.environ, "CONCORD_EXIT_WITH_PARENT": "1"}
    # The test runner reports a failure, which may also be an expected one.
    environment.pop("GITHUB_ACTIONS", None)
    result = subprocess.run(
        [_find_concord(), *arguments],
        cwd=cwd,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
    )
    report = result.stdout.rstrip()
    lines = [line.strip() for line in report.splitlines()]
    is_inconclusive = result.returncode == _INCONCLUSIVE
    is_cut = is_inconclusive and any(line.startswith(_CUT) for line in lines)
    if is_inconclusive and any(line.startswith(_OMISSION) for line in lines):
        advice = "exercise what was not checked, or name it in `allow`"
        raise AssertionError(f"{subject} is inconclusive; {advice}\n{report}")
    elif result.returncode == success and is_cut:
        raise AssertionError(f"{subject} is cut short; raise the limit\n{report}")
    elif result.returncode == success:
        # A report has arrows, which the default encoding of a pipe on Windows lacks.
        encoding = sys.stdout.encoding or "utf-8"
        print(report.encode(encoding, "backslashreplace").decode(encoding))
        for line in lines:
            if line.startswith(_WARNING):
                warnings.warn(line, stacklevel=stacklevel)
    elif result.returncode == _FAIL:
        raise AssertionError(f"{subject} failed\n{report}")
    elif is_inconclusive and allow_inconclusive:
        warnings.warn(f"{subject} is inconclusive\n{report}", stacklevel=stacklevel)
    elif is_inconclusive:
        advice = "raise the limit, or pass allow_inconclusive=True"
        raise AssertionError(f"{subject} is inconclusive; {advice}\n{report}")
    else:
        raise RuntimeError(f"{subject} could not run (exit code {result.returncode})\n{report}")


def _find_concord() -> str:
    """Returns the command that `CONCORD_BIN` names, the one of the wheel, or the one in `PATH`."""
    found = shutil.which(os.environ.get("CONCORD_BIN") or _wheel_command() or "concord")
    if found is None:
        raise RuntimeError("cannot find `concord`; install it, or set CONCORD_BIN to its path")
    return os.path.abspath(found)


def _wheel_command() -> str | None:
    """Finds the wheel's command, which is not in `PATH` unless its environment is activated."""
    for distribution in metadata.distributions(name="concord-check"):
        recorded = [it.locate() for it in distribution.files or [] if it.stem == "concord"]
        # `pip install --target` moves the command after it has recorded its path.
        for path in [*recorded, distribution.locate_file("bin/concord")]:
            if os.path.isfile(str(path)):
                return str(path)
    return None
