"""Renders reports/async-libraries.md."""

import statistics
from collections.abc import Iterable

from benchmark import BUG_SECONDS, SEEDS, Benchmark, Bug, OtherBug
from results import Results, Search, Survey, median

# The path from the report to this folder.
_FOLDER = "../tools/libraries/async"

_METHOD = """\
# Historical bugs of asynchronous libraries

This file is the output of:

    python3 tools/libraries/async/run.py target/release/concord --seconds {seconds:g}

Each library runs unmodified, through one file in [glue]({folder}/glue) and one in
[scenarios]({folder}/scenarios). The glue offers ordinary operations, but its author had read the
reports. Each group of [bugs]({folder}/bugs.toml) was chosen before any of them ran, among libraries
that need no threads. The second group was chosen with the simulated faults in mind.

`concord simulate` runs on one thread with its default flags, except that only the CPU time limits
it. That time includes all child processes. At the limit, concord is interrupted, and its report may
take further seconds. If a run ends with another finding, a further seed gets the remaining time.
Where listed bugs mask each other, `--property` selects one.

Each bug has three searches, which start with the seeds 1, 2 and 3. Its row shows the median search,
ordered by result and then by time. So a bug counts if at least two searches succeed.

A finding counts as the reported bug if it matches the bug's signature, and if `concord rerun` does
not reproduce it on the fixed release. It counts as *shrunk* only if the shrinker has ended by
itself within {bug_seconds} CPU seconds. That does not make it minimal: a long walk with periodic
timers gets [only coarse shrinking](../docs/internals/simulator.md#findings-and-shrinking), and can
keep many steps that the bug does not need. The column *length* shows the steps that remain.

On a fixed or current release, the first finding is shrunk, and `--keep-going` gets the remaining
time. A finding is a *false alarm* unless it is a listed bug that the release still has, or matches
[another bug]({folder}/findings.toml) that [a plain program]({folder}/plain) confirms on that
release. Only the first walk of each cause is examined, so a real bug can hide a false alarm.
An error of concord counts as a false alarm too. A walk is *undecided* if a bound has ended it
without a verdict on its liveness properties.
"""


def render(benchmark: Benchmark, results: Results) -> str:
    libraries = benchmark.libraries.values()
    fixed = {name: results.fixed[name] for name in map(str, benchmark.fixed_releases)}
    current = {name: results.current[name] for name in map(str, benchmark.current_releases)}
    groups: dict[str, list[Bug]] = {}
    for bug in benchmark.bugs:
        groups.setdefault(bug.group, []).append(bug)
    known: list[Bug | OtherBug] = [*benchmark.bugs, *benchmark.other_bugs]
    links = {bug.name: _link(bug) for bug in known}
    explained = {name for survey in current.values() for name in survey.explained}
    new = [bug for bug in benchmark.other_bugs if bug.name in explained]
    seconds = min(survey.max_cpu_seconds for survey in fixed.values())
    alarms = sum(len(survey.unexplained) for survey in fixed.values())
    code = statistics.median(library.code_lines for library in libraries)
    lines = statistics.median(len(library.lines) for library in libraries)
    summary: list[list[object]] = [
        *(_group_row(group, bugs, results) for group, bugs in groups.items()),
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
    sections = {
        "Summary": _table(["measure", "result"], summary),
        **{f"Bugs of {group}": _bug_table(bugs, results) for group, bugs in groups.items()},
        "Fixed releases": _survey_table(fixed, links),
        "Current releases": _survey_table(current, links),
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


def _searches(bug: Bug, results: Results) -> list[Search]:
    return [results.bugs[bug.search_name(seed)] for seed in SEEDS]


def _group_row(group: str, bugs: list[Bug], results: Results) -> list[object]:
    outcomes = [median(_searches(bug, results)).outcome for bug in bugs]
    text = f"{outcomes.count('shrunk')} of {len(bugs)}"
    if "found" in outcomes:
        text += f"; {outcomes.count('found')} more found, whose shrinking was cut short"
    return [f"bugs of {group}, found and shrunk within {BUG_SECONDS} CPU seconds", text]


def _bug_table(bugs: list[Bug], results: Results) -> str:
    header = ["bug", "buggy", "fixed", "result", "CPU seconds", "steps to find", "length"]
    rows = [_bug_row(bug, _searches(bug, results)) for bug in bugs]
    return _table([*header, "seconds by seed", "note"], rows)


def _bug_row(bug: Bug, searches: list[Search]) -> list[object]:
    middle = median(searches)
    flags = f"`{' '.join(bug.flags)}`" if bug.flags else ""
    errors = sorted({search.error for search in searches if search.error})
    return [
        _link(bug),
        bug.buggy,
        bug.fixed or "none",
        "**missed**" if middle.outcome == "missed" else middle.outcome,
        f"{middle.cpu_seconds:.0f}",
        f"{middle.steps_to_find:,}" if middle.steps_to_find else "",
        middle.length or "",
        ", ".join(
            f"{search.cpu_seconds:.0f}" if search.outcome == "shrunk" else search.outcome
            for search in searches
        ),
        "; ".join(filter(None, [flags, *errors, bug.note])),
    ]


def _survey_table(surveys: dict[str, Survey], links: dict[str, str]) -> str:
    rows = []
    for release, survey in surveys.items():
        findings = sorted({links[name] for name in survey.explained})
        findings += [f"**{text}**" for text in survey.unexplained]
        figures = [f"{it:,.0f}" for it in (survey.cpu_seconds, survey.walks, survey.undecided)]
        rows.append([release, *figures, ", ".join(findings) or "none"])
    return _table(["release", "CPU seconds", "walks", "undecided", "findings"], rows)


def _line(cells: Iterable[object]) -> str:
    texts = (" ".join(str(cell).split()).replace("|", r"\|") for cell in cells)
    return "| " + " | ".join(texts) + " |"


def _table(header: list[str], rows: Iterable[Iterable[object]]) -> str:
    return "\n".join([_line(header), "|---" * len(header) + "|", *map(_line, rows)]) + "\n"


def _link(bug: Bug | OtherBug) -> str:
    if isinstance(bug, Bug):
        return f"[{bug.name}]({bug.report})"
    return f"[{bug.program}]({_FOLDER}/plain/{bug.program})"
