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
# The starts of the lines that say that a run has exercised less than it seems to.
_WARNINGS = ("warning:", "never taken:")


def check(
    node: str | Sequence[_StrPath],
    *,
    scenario: _StrPath | None = None,
    counterexamples: _StrPath | None = None,
    cwd: _StrPath = ".",
    timeout: float | None = None,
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
        allow_inconclusive: Whether a search that reaches a limit passes, with a warning.
        allow_warnings: Whether a search passes despite a warning, such as an unchecked property.
        args: Further arguments of the search, such as `["--bound", "crashes=2"]`.

    Raises:
        AssertionError: A property is violated, or the check is inconclusive.
        RuntimeError: The check could not run, for example because the node did not start.
    """
    __tracebackhide__ = True  # pytest then shows the caller's line in place of this function.
    options = _replay(node, scenario, counterexamples, cwd, timeout, allow_inconclusive, args)
    # A runner hides the output of a test that passes, so nobody would see a warning.
    strict = [] if allow_warnings else ["--strict"]
    _run("the check", ["check", *strict, *options], cwd, allow_inconclusive)


def simulate(
    node: str | Sequence[_StrPath],
    *,
    scenario: _StrPath | None = None,
    counterexamples: _StrPath | None = None,
    cwd: _StrPath = ".",
    timeout: float | None = None,
    allow_inconclusive: bool = False,
    allow_warnings: bool = False,
    args: Sequence[str] = (),
) -> None:
    """Runs random walks, and passes if none violates a property. This proves nothing.

    The arguments and exceptions are those of `check`. The walks end after `timeout`, or as `args`
    such as `["--walks", "500"]` say. `allow_inconclusive` concerns only the replay.
    """
    __tracebackhide__ = True
    options = _replay(node, scenario, counterexamples, cwd, timeout, allow_inconclusive, args)
    # Walks that find nothing are always inconclusive.
    found = _run("the simulation", ["simulate", *options], cwd, success=_INCONCLUSIVE)
    if found and not allow_warnings:
        raise AssertionError("\n".join(["the simulation has warnings", *found]))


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
) -> list[str]:
    """Runs concord, and returns its warnings. `success` is the exit code of a pass."""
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
    if result.returncode == success:
        # A report has arrows, which the default encoding of a pipe on Windows lacks.
        encoding = sys.stdout.encoding or "utf-8"
        print(report.encode(encoding, "backslashreplace").decode(encoding))
        found = [it for it in map(str.strip, report.splitlines()) if it.startswith(_WARNINGS)]
        for warning in found:
            warnings.warn(warning, stacklevel=stacklevel)
        return found
    elif result.returncode == _FAIL:
        raise AssertionError(f"{subject} failed\n{report}")
    elif result.returncode == _INCONCLUSIVE and allow_inconclusive:
        warnings.warn(f"{subject} is inconclusive\n{report}", stacklevel=stacklevel)
        return []
    elif result.returncode == _INCONCLUSIVE:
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
