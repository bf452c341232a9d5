#!/usr/bin/env python3
"""Searches for historical bugs of asynchronous libraries, and writes reports/async-libraries.md.

Each result is stored when it is measured. The report is written once all results are stored.
Several drivers can run side by side if `--only` gives them different libraries.
"""

import argparse
import os
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, Generic

import markdown
from benchmark import BUG_SECONDS, SEEDS, Benchmark, read_bugs, read_other_bugs
from releases import CACHE, ROOT, read_libraries
from results import Result, Results, Store
from simulation import Concord

PARTS = ["bugs", "fixed", "current"]
QUICK_BUGS = ["anyio#728", "conf#12"]
QUICK_WALKS = 5
# Short walks are shrunk long before the time limit, so the quick check is deterministic.
QUICK_DEPTH = "--depth=30"


@dataclass(frozen=True)
class Job(Generic[Result]):
    """A measurement, and the place of its result."""

    store: Store[Result]
    name: str
    measure: Callable[[], Result]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("concord", type=Path, help="the path of concord")
    parser.add_argument("--quick", action="store_true", help="check one bug for each language")
    parser.add_argument("--part", nargs="+", choices=PARTS, default=PARTS, help="run these parts")
    parser.add_argument("--only", nargs="+", metavar="NAME", help="run these libraries or bugs")
    parser.add_argument("--seconds", type=float, default=300, help="CPU time per fixed release")
    parser.add_argument("--resume", action="store_true", help="skip the results that are stored")
    parser.add_argument("--report", action="store_true", help="only write the report")
    arguments = parser.parse_args()
    # Each start of a node program would otherwise compile the runtime again.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    concord = Concord(arguments.concord.resolve(), CACHE / ("quick" if arguments.quick else "runs"))
    benchmark = Benchmark(concord, read_libraries(), read_bugs(), read_other_bugs())
    if arguments.quick:
        checks = [check_quickly(benchmark, name) for name in QUICK_BUGS]
        return 0 if all(checks) else 1
    all_names = {*benchmark.libraries, *(bug.name for bug in benchmark.bugs)}
    names = set(arguments.only or all_names)
    if unknown := names - all_names:
        parser.error(f"unknown library or bug {min(unknown)!r}")

    results = Results(CACHE / "results")
    select = partial(select_jobs, benchmark, results, arguments.seconds)
    if not arguments.report:
        run(list(select(arguments.part, names)), arguments.resume)
    if missing := [job.name for job in select(PARTS, all_names) if job.name not in job.store]:
        print(f"The report lacks {len(missing)} of its results, such as {missing[0]}.")
        return 1 if arguments.report else 0
    (ROOT / "reports/async-libraries.md").write_text(markdown.render(benchmark, results))
    return 0


def select_jobs(
    benchmark: Benchmark, results: Results, seconds: float, parts: list[str], names: set[str]
) -> Iterator[Job[Any]]:
    bugs = [bug for bug in benchmark.bugs if names & {bug.library, bug.name}]
    if "bugs" in parts:
        for seed in SEEDS:
            for bug in bugs:
                yield Job(results.bugs, bug.search_name(seed), partial(benchmark.search, bug, seed))
    if "fixed" in parts:
        for release in replace(benchmark, bugs=bugs).fixed_releases:
            yield Job(results.fixed, str(release), partial(benchmark.survey, release, seconds))
    if "current" in parts:
        for release in benchmark.current_releases:
            if release.library.name in names:
                survey = partial(benchmark.survey, release, min(seconds, BUG_SECONDS))
                yield Job(results.current, str(release), survey)


def run(jobs: list[Job[Any]], resume: bool) -> None:
    # Old results go first. If this run is interrupted, `--resume` would otherwise keep them.
    if not resume:
        for job in jobs:
            job.store.discard(job.name)
    for job in jobs:
        if job.name not in job.store:
            job.store[job.name] = job.measure()
        print(f"{job.name}: {job.store[job.name]}", flush=True)


def check_quickly(benchmark: Benchmark, name: str) -> bool:
    """Returns whether concord finds the bug, and nothing in a few walks of the fixed release."""
    bug = next(bug for bug in benchmark.bugs if bug.name == name)
    assert bug.fixed is not None
    search = benchmark.search(replace(bug, flags=[QUICK_DEPTH]), SEEDS[0])
    flags = [QUICK_DEPTH, f"--walks={QUICK_WALKS}"]
    fixed = benchmark.concord.simulate(benchmark.release(bug, bug.fixed), flags, BUG_SECONDS)
    is_found = search.outcome != "missed"
    is_fixed = fixed.walks == QUICK_WALKS and not fixed.findings
    print(f"{name}: {'found' if is_found else f'NOT FOUND: {search}'} in {bug.buggy}")
    print(f"{name}: {'no finding' if is_fixed else f'SURPRISE: {fixed}'} in {bug.fixed}")
    return is_found and is_fixed


if __name__ == "__main__":
    sys.exit(main())
