#!/usr/bin/env python3
"""Searches for historical bugs of asynchronous libraries, and writes reports/async-libraries.md."""

import argparse
import shutil
import sys
from pathlib import Path

import markdown
from benchmark import BUG_SECONDS, Benchmark, Survey, read_bugs, read_other_bugs
from releases import CACHE, ROOT, Release, read_libraries
from simulation import Concord

QUICK_BUGS = ["pycrdt-websocket#142", "sharedb#327"]
QUICK_WALKS = 5


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("concord", type=Path, help="the path of concord")
    parser.add_argument("--quick", action="store_true", help="check one bug for each language")
    parser.add_argument("--only", metavar="NAME", help="print the rows of one library or bug")
    parser.add_argument("--seconds", type=float, default=300, help="CPU time per fixed release")
    parser.add_argument("--resume", action="store_true", help="reuse finished simulations")
    arguments = parser.parse_args()
    concord = Concord(arguments.concord.resolve(), CACHE / ("quick" if arguments.quick else "runs"))
    if not arguments.resume:
        shutil.rmtree(concord.runs, ignore_errors=True)
    benchmark = Benchmark(concord, read_libraries(), read_bugs(), read_other_bugs())
    if arguments.quick:
        results = [check_quickly(benchmark, name) for name in QUICK_BUGS]
        return 0 if all(results) else 1
    if arguments.only not in [None, *benchmark.libraries, *(bug.name for bug in benchmark.bugs)]:
        parser.error(f"unknown library or bug {arguments.only!r}")
    report = run(benchmark, arguments.only, arguments.seconds)
    if arguments.only is None:
        (ROOT / "reports/async-libraries.md").write_text(report)
    return 0


def run(benchmark: Benchmark, only: str | None, seconds: float) -> str:
    """Prints each row as it is measured, and returns the report."""
    bugs = [bug for bug in benchmark.bugs if only in (None, bug.library, bug.name)]
    searches = []
    for bug in bugs:
        searches.append(benchmark.search(bug))
        print(markdown.line(markdown.search_row(searches[-1])), flush=True)

    def survey(release: Release, seconds: float) -> Survey:
        result = benchmark.survey(release, seconds)
        print(markdown.line(markdown.survey_row(result)), flush=True)
        return result

    fixed = [survey(benchmark.release(bug, bug.fixed), seconds) for bug in bugs if bug.fixed]
    libraries = list(benchmark.libraries.values())
    current = [
        survey(Release(library, library.current), min(seconds, BUG_SECONDS))
        for library in libraries
        if only in (None, library.name)
    ]
    return markdown.render(libraries, searches, fixed, current, seconds)


def check_quickly(benchmark: Benchmark, name: str) -> bool:
    """Returns whether concord finds the bug, and nothing in a few walks of the fixed release."""
    bug = next(bug for bug in benchmark.bugs if bug.name == name)
    assert bug.fixed is not None
    simulate = benchmark.concord.simulate
    buggy = simulate(benchmark.release(bug, bug.buggy), [], BUG_SECONDS, shrink=False)
    fixed = simulate(benchmark.release(bug, bug.fixed), [f"--walks={QUICK_WALKS}"], BUG_SECONDS)
    is_found = any(benchmark.shows(finding, bug) for finding in buggy.findings)
    is_fixed = fixed.walks == QUICK_WALKS and not fixed.findings
    print(f"{name}: {'found' if is_found else f'NOT FOUND: {buggy}'} in {bug.buggy}")
    print(f"{name}: {'no finding' if is_fixed else f'SURPRISE: {fixed}'} in {bug.fixed}")
    return is_found and is_fixed


if __name__ == "__main__":
    sys.exit(main())
