"""Renders reports/async-libraries.md."""

import statistics
from collections.abc import Iterable

from benchmark import BUG_SECONDS, Bug, OtherBug, Search, Survey
from releases import Library

# The path from the report to this folder.
_FOLDER = "../tools/libraries/async"

_METHOD = """\
# Historical bugs of asynchronous libraries

This file is the output of:

    python3 tools/libraries/async/run.py target/release/concord --seconds {seconds:g}

Each library runs unmodified, through one file in [glue]({folder}/glue) and one in
[scenarios]({folder}/scenarios). The glue offers ordinary operations, but its author had read the
reports. [The bugs]({folder}/bugs.toml) were chosen before any run, among libraries that need no
threads.

`concord simulate` runs on one thread with its default flags, except that only the CPU time limits
it. That time includes all child processes. At the limit, concord is interrupted, and its report may
take further seconds. If a run ends with another finding, the next seed gets the remaining time.
Where listed bugs mask each other, `--property` selects one. Other seeds can give other results.

A finding counts as the reported bug if it matches the bug's signature, and if `concord rerun` does
not reproduce it on the fixed release. It counts as *shrunk* only if the shrinker has ended by
itself within {bug_seconds} CPU seconds.

On a fixed or current release, the first finding is shrunk, and `--keep-going` gets the remaining
time. A finding is a *false alarm* unless it is a listed bug that the release still has, or matches
[another bug]({folder}/findings.toml) that [a plain program]({folder}/plain) confirms on that
release. Only the first walk of each cause is examined, so a real bug can hide a false alarm.
"""


def render(
    libraries: list[Library],
    searches: list[Search],
    fixed: list[Survey],
    current: list[Survey],
    seconds: float,
) -> str:
    new = {bug for survey in current for bug in survey.explained if isinstance(bug, OtherBug)}
    found = sum(search.finding is not None for search in searches)
    shrunk = sum(search.is_shrunk for search in searches)
    alarms = sum(len(survey.unexplained) for survey in fixed)
    code = statistics.median(library.code_lines for library in libraries)
    lines = statistics.median(len(library.lines) for library in libraries)
    summary: list[list[object]] = [
        [
            f"bugs found and shrunk within {BUG_SECONDS} CPU seconds",
            f"{shrunk} of {len(searches)}; {found - shrunk} more found, but not fully shrunk",
        ],
        [
            "false alarms on the fixed releases",
            f"{alarms} on {len(fixed)} releases, in {seconds:g} CPU seconds each",
        ],
        [
            "median lines of glue",
            f"{code:g}; {lines:g} with blank lines and comments",
        ],
        ["new findings in current releases, confirmed by a plain program", len(new)],
    ]
    surveyed = ["release", "CPU seconds", "walks", "findings"]
    sections = {
        "Summary": _table(["measure", "result"], summary),
        "Bugs": _table(
            ["bug", "buggy", "fixed", "result", "CPU seconds", "steps to find", "length", "note"],
            map(search_row, searches),
        ),
        "Fixed releases": _table(surveyed, map(survey_row, fixed)),
        "Current releases": _table(surveyed, map(survey_row, current)),
        "New findings": _table(
            ["library", "program", "bug"],
            sorted([bug.library, _link(bug), bug.summary] for bug in new),
        ),
        "Glue": _table(
            ["library", "lines of code", "note"],
            ([it.name, it.code_lines, it.note] for it in libraries),
        ),
    }
    method = _METHOD.format(seconds=seconds, bug_seconds=BUG_SECONDS, folder=_FOLDER)
    return method + "".join(f"\n## {title}\n\n{text}" for title, text in sections.items())


def search_row(search: Search) -> list[object]:
    bug, finding = search.bug, search.finding
    notes = [f"`{' '.join(bug.flags)}`"] if bug.flags else []
    if search.seeds > 1:
        notes.append(f"{search.seeds} seeds")
    if search.simulation.error:
        notes.append(search.simulation.error)
    elif not finding:
        notes.append(f"walks of the last seed: {search.simulation.walks}")
    return [
        _link(bug),
        bug.buggy,
        bug.fixed or "none",
        "shrunk" if search.is_shrunk else "found" if finding else "**missed**",
        f"{search.cpu_seconds:.0f}",
        f"{finding.steps_to_find:,}" if finding else "",
        len(finding.steps) if finding else "",
        "; ".join([*notes, bug.note] if bug.note else notes),
    ]


def survey_row(survey: Survey) -> list[object]:
    findings = sorted(set(map(_link, survey.explained)))
    findings += [f"**{text}**" for text in survey.unexplained]
    seconds = f"{survey.cpu_seconds:.0f}"
    return [survey.release, seconds, f"{survey.walks:,}", ", ".join(findings) or "none"]


def line(cells: Iterable[object]) -> str:
    return "| " + " | ".join(" ".join(str(cell).split()) for cell in cells) + " |"


def _table(header: list[str], rows: Iterable[Iterable[object]]) -> str:
    return "\n".join([line(header), "|---" * len(header) + "|", *map(line, rows)]) + "\n"


def _link(bug: Bug | OtherBug) -> str:
    if isinstance(bug, Bug):
        return f"[{bug.name}]({bug.report})"
    return f"[{bug.program}]({_FOLDER}/plain/{bug.program})"
